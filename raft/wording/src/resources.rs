//! Texts about flavors, images, key pairs, volumes and server groups.

pub const TEXTS: &[(&str, &str)] = &[
    ("invalid_extra_spec", "`{key}={value}` is not valid, because {problem}"),
    ("memory_is_zero", "a VM needs memory"),
    ("invalid_amount", "the value must be a whole number of at most {max}"),
    ("request_groups", "request groups are not supported. Use `resources:CLASS=N` or `trait:NAME=required`"),
    ("too_many_flavors", "the cluster has reached its limit of {max} flavors. Delete one first"),
    (
        "unused_extra_spec",
        "Holm does not use this key. The supported keys are {scopes}, {keys}, and keys without `:`, which Holm \
         compares with aggregate metadata and node capabilities",
    ),
    ("operator_needs_number", "`{operator}` must be followed by a number, for example `{operator} 2`"),
    ("operator_needs_word", "`{operator}` must be followed by a word"),
    ("invalid_alternatives", "alternatives must have the form `<or> a <or> b`"),
    (
        "unknown_operator",
        "`{operator}` is not an operator. Compare numbers with {numeric}, and words with {textual} or <or>. Put a \
         space after the operator",
    ),
    (
        "numa_without_dedicated_cpus",
        "`hw:numa_nodes` has no effect on shared CPUs, which run on every NUMA node. Add `hw:cpu_policy=dedicated`, \
         or remove it",
    ),
    ("invalid_cpu_policy", "`hw:cpu_policy` must be `dedicated` or `shared`, but is `{value}`"),
    ("invalid_numa_nodes", "`hw:numa_nodes` must be 1, but is `{value}`"),
    (
        "invalid_pci_request",
        "`pci_passthrough:alias` must have the form NAME:COUNT, for example `gpu:1`, but has `{value}`",
    ),
    ("too_many_pci_devices", "`pci_passthrough:alias` requests more than {max} devices of `{alias}`"),
    ("image_empty", "is 0. An image cannot be empty"),
    ("too_many_images", "the cluster has reached its limit of {max} images. Delete one first"),
    ("image_holder", "on node {node_id}"),
    ("user_isolated_images", "the scheduler policy (isolated images)"),
    ("invalid_sha256", "must be 64 lower-case hexadecimal digits"),
    ("kernel_with_disk", "is not allowed for a kernel image"),
    ("image_disk_size", "must be between 1 byte and {max_gib} GiB, but is {bytes} bytes"),
    ("too_many_keypairs", "the cluster has reached its limit of {max} key pairs. Delete one first"),
    (
        "too_much_user_data",
        "the user data and SSH keys of all VMs would exceed the limit of {max_mib} MiB. Use `#include URL` so that \
         guests download their user data",
    ),
    (
        "user_data_too_long",
        "is {length} bytes long, but the maximum is {max}. Use `#include URL` so that the guest downloads the rest",
    ),
    (
        "user_data_without_disk",
        "cannot be used with image `{image}`, which is a kernel without a disk and has no cloud-init",
    ),
    ("lock_on_read_only_volume", "is not allowed for a read-only volume"),
    (
        "reservation_needs_device",
        "must be a disk below /dev for a persistent reservation, for example /dev/disk/by-id/…",
    ),
    ("path_of_other_volume", "already belongs to volume `{volume}`. Use that volume"),
    (
        "path_of_other_project",
        "already belongs to a volume of project `{project}`. Projects cannot share a volume",
    ),
    ("too_many_volumes", "the cluster has reached its limit of {max} volumes. Delete one first"),
    (
        "failover_needs_volume_lock",
        "`{volume}` has no lock, so after a failover the old node could still write to it. Create the volume with \
         `--lock persistent-reservation`, or keep the VM pinned",
    ),
    ("too_many_groups", "the cluster has reached its limit of {max} server groups. Delete one first"),
    ("host_limit_needs_anti_affinity", "is allowed only with the policy `anti-affinity`"),
];

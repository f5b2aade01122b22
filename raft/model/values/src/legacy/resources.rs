//! Frozen texts about flavors, images, key pairs, volumes and server groups.

pub const TEXTS: &[(&str, &str)] = &[
    ("invalid_extra_spec", "{key}={value}: {problem}"),
    ("memory_is_zero", "a guest has memory"),
    ("invalid_amount", "must be a whole number up to {max}"),
    ("request_groups", "request groups are not supported; `resources:CLASS=N` and `trait:NAME=required` are"),
    ("too_many_flavors", "at most {max} flavors"),
    (
        "unused_extra_spec",
        "nothing in Holm reads it; it reads {scopes}, {keys}, and keys without `:`, which are compared with the \
         metadata of aggregates and with what nodes report",
    ),
    ("operator_needs_number", "`{operator}` wants a number behind it, such as `{operator} 2`"),
    ("operator_needs_word", "`{operator}` wants a word behind it"),
    ("invalid_alternatives", "alternatives are written `<or> a <or> b`"),
    (
        "unknown_operator",
        "`{operator}` is no operator: numbers are compared by {numeric}, words by {textual} and <or>, with a blank \
         behind it",
    ),
    (
        "numa_without_dedicated_cpus",
        "`hw:numa_nodes`: does nothing for shared CPUs, which run on every NUMA node; add `hw:cpu_policy=dedicated`, \
         or leave it out",
    ),
    ("invalid_cpu_policy", "`hw:cpu_policy`: `{value}` is neither `dedicated` nor `shared`"),
    ("invalid_numa_nodes", "`hw:numa_nodes`: `{value}` is not supported, only 1"),
    ("invalid_pci_request", "`pci_passthrough:alias`: `{value}` is not NAME:COUNT, such as `gpu:1`"),
    ("too_many_pci_devices", "`pci_passthrough:alias`: more than {max} of `{alias}` are wanted"),
    ("image_empty", "the image is empty"),
    ("too_many_images", "at most {max} images"),
    ("image_holder", "on node {node_id}"),
    ("user_isolated_images", "the scheduler's policy (isolated images)"),
    ("invalid_sha256", "must be 64 lower-case hex digits"),
    ("kernel_with_disk", "a kernel holds none"),
    ("image_disk_size", "is {bytes} bytes, must be 1 to {max_gib} GiB"),
    ("too_many_keypairs", "at most {max} key pairs"),
    (
        "too_much_user_data",
        "user data and SSH keys of all VMs, {max_mib} MiB: let guests fetch theirs (`#include URL`)",
    ),
    ("user_data_too_long", "is {length} bytes long, at most {max} are allowed: let it fetch the rest"),
    ("user_data_without_disk", "image `{image}` is a kernel without a disk, where no cloud-init reads it"),
    ("lock_on_read_only_volume", "a read-only volume has no writer to lock out; leave `lock` out"),
    (
        "reservation_needs_device",
        "`lock: persistent-reservation` needs a disk; give its path below /dev, as /dev/disk/by-id/…",
    ),
    ("path_of_other_volume", "is volume `{volume}` already; use that one"),
    ("path_of_other_project", "is a volume of project `{project}` already, and a volume is one project's"),
    ("too_many_volumes", "at most {max} volumes"),
    (
        "failover_needs_volume_lock",
        "`availability: failover` needs volumes whose storage keeps the old writer out, and `{volume}` has `lock: \
         none`: create it with `lock: persistent-reservation`, or keep the VM pinned",
    ),
    ("too_many_groups", "at most {max} server groups"),
    ("host_limit_needs_anti_affinity", "goes with the policy `anti-affinity` only"),
];

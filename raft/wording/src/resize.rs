//! Texts about resizing a VM, and about changes of hardware that are pending.

pub const TEXTS: &[(&str, &str)] = &[
    ("resized_to", "to {vcpus|count vCPU}, {memory_mib} MiB of memory and a root disk of {disk_gib} GiB"),
    (
        "root_disk_cannot_shrink",
        "must be at least {has_gib} GiB, which is the size of the root disk of VM `{vm}`. Holm cannot shrink a disk, \
         because that would destroy the data at its end",
    ),
    (
        "no_root_disk_to_grow",
        "cannot be changed, because VM `{vm}` has no root disk. To give it a disk, create a volume and run `holm vm \
         attach {vm} VOLUME`",
    ),
    (
        "flavor_disk_unusable",
        "has a disk of {gib} GiB, but VM `{vm}` has {has_gib} GiB, and Holm cannot shrink or add a root disk. To take \
         only the flavor's vCPUs and memory, add --disk {has_gib}G",
    ),
    (
        "flavor_has_other_extra_specs",
        "has different extra specs than VM `{vm}`, and a resize cannot change them. Choose a flavor with the same \
         extra specs, or give the sizes directly",
    ),
    (
        "growth_during_failover",
        "VM `{vm}` has lost its node and is waiting for another one, so it can only be made smaller. Enlarge it \
         when it is running again",
    ),
    (
        "resize_needs_top",
        "VM `{vm}` counts against a quota of the top `{top}`, so it can only grow through the top. Run `holm vm \
         resize {vm}{project|project option}` with the same options there",
    ),
    (
        "resize_lacks_capacity",
        "the new size of VM `{vm}` does not fit on its node `{node}` ({shortage}). Choose a smaller size, free \
         some capacity there, or move the VM with `holm vm migrate {vm} --node NODE`. `holm node show {node}` shows its capacity",
    ),
    (
        "dedicated_cpus_need_vm_off",
        "VM `{vm}` has dedicated CPUs, whose number can only change while it is off. Run `holm vm stop {vm}` first",
    ),
    ("started_by_earlier_release", "an earlier release of Holm started the guest"),
    ("no_headroom", "the guest was started without enough headroom for the new size"),
    ("memory_step", "the running guest can take more memory only in steps of {step_mib} MiB"),
    ("guest_cannot_shrink", "a running guest cannot give up vCPUs or memory"),
    ("volume_needs_restart", "the volume cannot be attached or detached while the guest is running"),
    ("guest_is_paused", "the guest is paused"),
    ("guest_keeps_device", "the guest has not released the device"),
];

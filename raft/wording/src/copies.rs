//! Texts about clones, images of VMs, rebuilds and rescues.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "clone_does_not_fit",
        "a clone of VM `{source}` must be created on its node `{node}`, which cannot take it: {reason}. `holm node show {node}` \
         shows the node's status and capacity. To copy the VM to another node, use `holm image create` or `holm vm backup`",
    ),
    ("cloned_from", "from VM {source}"),
    (
        "vm_being_cloned",
        "the disks of VM `{vm}` are being copied to its clone `{clone}`. Wait with `holm operation wait {operation}`, or give up \
         the clone with `holm operation cancel {operation}`",
    ),
    ("image_without_root_disk", "VM `{vm}` has no root disk from which an image could be made"),
    (
        "image_exceeds_root_disk",
        "image `{image}` needs a disk of {needed_gib} GiB, but the root disk of VM `{vm}` has {disk_gib} GiB. Choose another \
         image, or first run `holm vm resize {vm} --disk {needed_gib}G`",
    ),
    (
        "rebuild_needs_disk_image",
        "image `{image}` is a kernel, but VM `{vm}` has its own kernel that boots a disk. Choose a disk image",
    ),
    (
        "rebuild_needs_kernel_image",
        "image `{image}` is a disk, but VM `{vm}` has a kernel command line or an initramfs, and no other kernel. Choose a kernel image",
    ),
    ("with_image", "with image {image}"),
    (
        "rescue_on_fenced_node",
        "the root disk of VM `{vm}` is on a fenced node. Start that node, and then try again",
    ),
    ("user_for_other_image", "{vm} (for its snapshots, rescue, rebuild or ISO)"),
];

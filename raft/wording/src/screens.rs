//! Texts about screens and CD drives.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "vm_has_no_screen",
        "VM `{vm}` has no screen. To give it one at its next start, run `holm vm set {vm} --screen true`",
    ),
    ("screen_not_running", "VM `{vm}` is not running, so its screen is off. Run `holm vm start {vm}`"),
    ("screen_starting", "the screen of VM `{vm}` is not ready yet. Try again in a moment"),
    ("screen_at_next_start", "VM `{vm}` gets its screen at its next start. Run `holm vm reboot {vm}`"),
    (
        "screen_until_next_start",
        "VM `{vm}` keeps its screen until its next start. To remove it now, run `holm vm reboot {vm}`",
    ),
    (
        "vm_runs_without_screen",
        "VM `{vm}` runs without its screen: {reason}. When that is fixed, run `holm vm reboot {vm}`",
    ),
    (
        "screen_failed",
        "the screen of VM `{vm}` does not work at present: {cause}. Holm keeps trying to restore it",
    ),
    (
        "screen_without_usb_driver",
        "VM `{vm}` does not read its keyboard and mouse. If it has finished booting, its kernel probably has no USB driver, as \
         in many cloud images. Install the standard kernel, or run `holm vm console {vm}`",
    ),
    (
        "screen_lacks_memory",
        "the screen of VM `{vm}` needs {mib} MiB of memory, but its node `{node}` is full. Free some memory there, or run \
         `holm vm migrate {vm}`",
    ),
    ("node_without_screens", "the node cannot provide a screen: {reason}"),
    ("screen_unavailable_on", "the VM gets no screen on node {node}: {reason}"),
    (
        "live_migration_with_screen",
        "VM `{vm}` cannot migrate while it runs, because its screen is not ready, or was started before the upgrade to \
         Holm 0.7.0. Run `holm vm migrate {vm} --cold`",
    ),
    (
        "obstacle_screen",
        "the guest's screen is not ready, or was started before the upgrade to Holm 0.7.0, which allows only a cold migration",
    ),
    (
        "move_target_without_screens",
        "the VM has a screen, which the new cell does not support yet. Upgrade that cell's nodes, and run \
         `holm cluster upgrade` there",
    ),
    ("cd_needs_screen", "needs a VM with a screen, because only that has CD drives"),
    (
        "image_not_an_iso",
        "`{image}` is not known to be an ISO. If an earlier release has imported it, import it again",
    ),
    ("vm_has_cd", "VM `{vm}` has a CD in drive {drive}. Run `holm vm eject {vm} --drive {drive}` first"),
    ("drive_is_empty", "VM `{vm}` has no ISO in drive {drive}"),
    (
        "run_has_no_drives",
        "the guest has no CD drives now, so you can change its CDs only while it is stopped. {cause}",
    ),
    ("cd_change_failed", "drive {drive} of VM `{vm}` could not be changed: {cause}. Its node keeps trying"),
    ("image_in_drive", "image `{image}` in drive {drive}"),
    ("from_drive", "from drive {drive}"),
];

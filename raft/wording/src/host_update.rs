//! Texts about the updates of hosts, and about the guests that stop for a reboot.

pub const TEXTS: &[(&str, &str)] = &[
    ("reboot_guest_not_stopped", "VM `{vm}` has not stopped"),
    (
        "reboot_guest_not_ready",
        "VM `{vm}` ran before the reboot, but does not run or is not ready. See `holm vm show {vm}`",
    ),
    ("reboot_guest_failed", "VM `{vm}` ran before the reboot, and has failed: {cause}"),
    (
        "update_host_unknown",
        "node `{node}` has not reported its operating system yet. Try again when `holm node updates` shows it",
    ),
    (
        "update_not_allowed",
        "node `{node}` does not allow updates. Set `enabled = true` under `[updates]` in its holmd.toml and restart holmd \
         there, or name only the other nodes",
    ),
    ("update_obstacle", "node `{node}` cannot be updated: {obstacle}"),
    ("update_not_resumed", "the latest rolling reboot has changed during this request. Try again"),
    (
        "update_not_installed",
        "node `{node}` has not finished installing its updates. See /var/log/holm-updates.log on its host",
    ),
    (
        "update_not_passed",
        "node `{node}` has not passed its checks after the update. See `holm node updates`",
    ),
    ("update_failed", "the update of node `{node}` failed: {reason}"),
    (
        "problem_security_updates",
        "node `{node}` has had security updates pending for more than {days} days. Install them with `holm cluster reboot \
         --update`",
    ),
    (
        "problem_unmanaged_updates",
        "node `{node}` has had security updates pending for more than {days} days. Install them on its host, or set \
         `enabled = true` under `[updates]` in its holmd.toml",
    ),
    ("problem_updates_unknown", "the updates of node `{node}` are unknown: {cause}"),
    (
        "problem_package_lists_old",
        "the package lists of node `{node}` are more than {days} days old. Run `apt-get update` on its host, or set \
         `refresh = true` under `[updates]` in its holmd.toml",
    ),
];

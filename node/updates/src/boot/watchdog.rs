//! Finds out whether a kernel that hangs during its boot would be reset.

use crate::host::Host;
use crate::process::query;

/// systemd arms a watchdog for each reboot. That of a chipset stops at the reset, but that of a BMC runs until its driver loads again.
pub fn survives_reboot(host: &Host) -> bool {
    let action = host.read("sys/module/ipmi_watchdog/parameters/action");
    // Any other driver creates watchdog0, which systemd prefers.
    let is_ipmi = host.path("dev/watchdog").exists() && !host.path("dev/watchdog0").exists();
    is_ipmi
        && action.is_ok_and(|it| ["reset", "power_cycle"].contains(&it.trim()))
        && query(host.command("systemctl").args(["show", "--value", "--property", "RebootWatchdogUSec"]))
            .is_ok_and(|it| !["", "0"].contains(&it.trim()))
}

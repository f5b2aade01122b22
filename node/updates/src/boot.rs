//! Keeps one kernel as GRUB's default, and boots another one once.
//!
//! A hook at the end of `grub.cfg` reads Holm's own environment block, so neither `update-grub` nor `GRUB_DEFAULT` changes the choice.
//! The hook begins a trial only after it has erased the request.

mod environment;
mod menu;
mod watchdog;

use self::environment::Environment;
use self::menu::Menu;
pub use self::watchdog::survives_reboot as has_boot_watchdog;
use crate::error::Error;
use crate::host::Host;
use crate::process::query;

const PASSED: &str = "run/holm-kernel-passed";
const HOOK: &str = "etc/grub.d/99_holm";
pub(crate) const TRIAL_PARAMETER: &str = "holm.trial";
/// The file systems on which GRUB can overwrite a block.
const WRITABLE: [&str; 3] = ["ext2", "xfs", "fat"];

/// The kernel that Holm keeps as the default.
pub fn default_kernel(host: &Host) -> Result<Option<String>, Error> {
    Ok(Some(Environment::read(host)?.kernel).filter(|it| !it.is_empty() && host.path(HOOK).exists()))
}

pub(crate) fn is_armed(host: &Host) -> Result<bool, Error> {
    Ok(Environment::read(host)?.is_armed)
}

/// The kernel to which the host would return.
pub fn old_kernel(host: &Host) -> Result<String, Error> {
    default_kernel(host)?
        .filter(|it| host.installed_kernels().contains(it))
        .map_or_else(|| host.running_kernel(), Ok)
}

/// Checks that a trial is possible, and changes nothing.
pub fn check(host: &Host) -> Result<(), Error> {
    let refuse = |why: String| Err(Error::BootLoader(why));
    if host.boot_parameter("BOOT_IMAGE")?.is_none() || !host.path(menu::FILE).exists() {
        return refuse("the host was not booted by GRUB".into());
    }
    if !host.path("run/systemd/system").exists() {
        return refuse("the host does not run systemd".into());
    }
    Menu::read(host)?.entry(&old_kernel(host)?)?;
    let probe =
        |target| query(host.command("grub-probe").args(["--target", target]).arg(host.path("boot/grub")));
    let (layers, system) = (probe("abstraction")?, probe("fs")?);
    match layers.split_whitespace().next().or(Some(system.trim()).filter(|it| !WRITABLE.contains(it))) {
        Some(place) => {
            refuse(format!("GRUB cannot write its environment on {}", place.replace("diskfilter", "RAID")))
        }
        None => Ok(()),
    }
}

/// Makes `kernel` the default, protects it from `autoremove`, and withdraws any trial.
pub(crate) fn pin(host: &Host, kernel: &str) -> Result<(), Error> {
    let entry = Menu::read(host)?.entry(kernel)?.path;
    // The earlier default stays protected, because a power cut can come before the next write.
    let earlier = default_kernel(host)?;
    let kept = earlier.iter().map(String::as_str).chain([kernel]);
    let patterns = String::from_iter(
        kept.map(|it| format!("  \"^linux-.*-{}(-unsigned)?$\";\n", it.replace('+', "[+]"))),
    );
    host.write(
        "etc/apt/apt.conf.d/99holm-kernel",
        &format!("// Written by Holm.\nAPT::NeverAutoRemove {{\n{patterns}}};\n"),
        0o644,
    )?;
    Environment { kernel: kernel.to_owned(), entry, is_armed: false }.write(host)?;
    let hook = include_str!("boot/grub-hook.sh");
    if host.read(HOOK)? != hook || !Menu::read(host)?.has_hook() {
        host.write(HOOK, hook, 0o755)?;
        host.run_logged(&mut host.command("update-grub"))?;
        host.sync()?;
    }
    match Menu::read(host)?.has_hook() {
        true => Ok(()),
        false => Err(Error::BootLoader(format!("update-grub has ignored /{HOOK}"))),
    }
}

/// Follows a change of the menu's structure, and replaces a default that was removed with the running kernel.
pub fn follow_menu(host: &Host) -> Result<(), Error> {
    if default_kernel(host)?.is_none() {
        return Ok(());
    }
    let kernel = old_kernel(host)?;
    if Menu::read(host)?.entry(&kernel)?.path == Environment::read(host)?.entry {
        Ok(())
    } else {
        pin(host, &kernel)
    }
}

/// Lets the next boot use `kernel`. That boot ends after `guard_s`, unless [`end_guard`] is called.
pub(crate) fn arm(host: &Host, kernel: &str, id: &str, guard_s: u64) -> Result<(), Error> {
    // With `panic`, the initramfs also reboots instead of opening a shell.
    let parameters =
        format!("panic=10 {TRIAL_PARAMETER}={id} systemd.wants=holm-kernel-trial@{guard_s}.service");
    host.write("boot/grub/holm-trial.cfg", &Menu::read(host)?.entry(kernel)?.for_trial(&parameters), 0o600)?;
    host.write("etc/holm/kernel-guard", include_str!("boot/guard.sh"), 0o644)?;
    host.write("etc/systemd/system/holm-kernel-trial@.service", include_str!("boot/guard.service"), 0o644)?;
    host.sync()?;
    Environment { is_armed: true, ..Environment::read(host)? }.write(host)
}

pub(crate) fn disarm(host: &Host) -> Result<(), Error> {
    let present = Environment::read(host)?;
    if present.is_armed { Environment { is_armed: false, ..present }.write(host) } else { Ok(()) }
}

pub(crate) fn end_guard(host: &Host) -> Result<(), Error> {
    host.write(PASSED, "", 0o644)
}

/// Whether the guard of a trial will end this boot.
pub fn is_guarded(host: &Host) -> bool {
    host.boot_parameter(TRIAL_PARAMETER).is_ok_and(|it| it.is_some()) && !host.path(PASSED).exists()
}

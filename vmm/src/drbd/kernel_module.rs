//! Finds and loads the kernel modules.

use std::path::Path;

use super::programs::Program;
use super::{Error, Unavailable, availability, proc_drbd};

const HELPER_PARAMETER: &str = "/sys/module/drbd/parameters/usermode_helper";
/// The default helper, `drbdadm`, fails without a configuration file, which aborts every resynchronisation.
/// The exit code 0 is not a valid result for a fence handler, so I/O stays held.
const HELPER: &str = "/bin/true";

/// Checks that DRBD 8.4 is loaded, or that `modprobe` would load it.
pub fn check() -> Result<(), Unavailable> {
    if let Ok(text) = std::fs::read_to_string(proc_drbd::PATH) {
        return check_loaded(&text);
    }
    let index =
        std::fs::read_to_string(format!("/lib/modules/{}/modules.dep", crate::host::kernel_release()));
    check_installed(&index.unwrap_or_default())?;
    Program::Modprobe.find().map(drop)
}

/// Loads DRBD and the loop driver, and sets DRBD's helper.
pub fn load(run_dir: &Path) -> Result<(), Error> {
    availability::check_software()?;
    for (module, sign) in [("drbd", proc_drbd::PATH), ("loop", crate::loop_device::CONTROL)] {
        if !Path::new(sign).exists() {
            Program::Modprobe.run(&[module], None)?;
        }
    }
    // drbd-utils loads the module at boot, so an argument of `modprobe` would usually have no effect.
    if std::fs::read_to_string(HELPER_PARAMETER)?.trim_end() != HELPER {
        check()?;
        availability::check_exclusive(run_dir)?;
        std::fs::write(HELPER_PARAMETER, HELPER)?;
    }
    Ok(())
}

fn check_loaded(proc_drbd: &str) -> Result<(), Unavailable> {
    match proc_drbd.split_whitespace().nth(1).unwrap_or_default() {
        version if version.starts_with("8.4.") => Ok(()),
        version => Err(Unavailable::OtherVersion { found: format!("DRBD {version}") }),
    }
}

fn check_installed(modules_dep: &str) -> Result<(), Unavailable> {
    let mut paths = modules_dep.lines().filter_map(|line| Some(line.split_once(':')?.0));
    match paths.find(|path| path.contains("/drbd.ko")) {
        Some(path) if path.starts_with("kernel/") => Ok(()),
        Some(path) => Err(Unavailable::OtherVersion { found: format!("the separately built module {path}") }),
        None => Err(Unavailable::NoModule),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_loaded_version_8_4_is_accepted() {
        assert_eq!(check_loaded("version: 8.4.11 (api:1/proto:86-101)\n"), Ok(()));
        let refused = check_loaded("version: 9.2.12 (api:2/proto:118-122)\n");
        assert_eq!(refused, Err(Unavailable::OtherVersion { found: "DRBD 9.2.12".to_owned() }));
    }

    #[test]
    fn only_the_module_of_the_kernel_is_accepted() {
        let own = "kernel/lib/lru_cache.ko:\nkernel/drivers/block/drbd/drbd.ko.xz: kernel/lib/lru_cache.ko\n";
        assert_eq!(check_installed(own), Ok(()));
        assert_eq!(check_installed("kernel/drivers/block/loop.ko:\n"), Err(Unavailable::NoModule));
        assert!(matches!(check_installed("updates/dkms/drbd.ko:\n"), Err(Unavailable::OtherVersion { .. })));
    }
}

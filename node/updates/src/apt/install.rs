//! Installs the packages that were downloaded. A repetition finishes an installation that was interrupted at any point.

use std::time::{Duration, Instant};

use super::simulation::Change;
use super::{cache, space, state};
use crate::error::Error;
use crate::host::Host;
use crate::kernel;

/// An edited configuration file stays as it is.
pub(super) const KEEP_FILES: [&str; 2] = ["--force-confdef", "--force-confold"];
/// How long another installation may take. It can be that of a daemon that has ended.
const BUSY_LIMIT: Duration = Duration::from_secs(3_600);

pub fn install(host: &Host, changes: &[Change]) -> Result<(), Error> {
    let began = Instant::now();
    while state::is_busy(host) && began.elapsed() < BUSY_LIMIT {
        std::thread::sleep(Duration::from_secs(1));
    }
    repair(host, changes)?;
    let rest = cache::simulate(host)?;
    if let Some(change) = rest.iter().find(|it| !changes.iter().any(|own| own.selector() == it.selector())) {
        return Err(Error::Unplanned(change.selector()));
    }
    space::check(host, &rest, true)?;
    let mut upgrade = cache::upgrade(host);
    upgrade
        .args(["-oDPkg::Lock::Timeout=600", "-oDPkg::Use-Pty=false"])
        .args(KEEP_FILES.map(|it| format!("-oDPkg::Options::={it}")));
    let result = host.run_logged(&mut upgrade);
    host.sync()?;
    state::check_complete(host)?;
    result?;
    let installed = state::installed(host)?;
    let others = changes.iter().filter(|it| installed.get(&it.name).is_none_or(|own| own.version != it.to));
    let others = Vec::from_iter(others.map(|it| format!("{} {}", it.name, it.to)));
    if others.is_empty() { Ok(()) } else { Err(Error::OtherVersions(others)) }
}

/// apt refuses to work after an interruption of dpkg, and does not unpack a half-installed version again.
fn repair(host: &Host, changes: &[Change]) -> Result<(), Error> {
    let (installed, archives) = (state::installed(host)?, format!("{}/archives", cache::DIR));
    let files = host.names(&archives);
    // A step can fail for a package that a later one brings. The caller checks the result.
    for change in changes.iter().filter(|it| installed.get(&it.name).is_some_and(|own| own.needs_unpacking)) {
        let start = format!("{}_{}_", change.name, change.to.replace(':', "%3a"));
        if let Some(file) = files.iter().find(|name| name.starts_with(&start)) {
            _ = host.run_logged(
                host.command("dpkg")
                    .args(["--auto-deconfigure", "--unpack"])
                    .arg(host.path(&archives).join(file)),
            );
        }
    }
    _ = host.run_logged(host.command("dpkg").args(KEEP_FILES).args(["--configure", "--pending"]));
    Ok(())
}

/// A package such as the CPU's microcode renews only the initramfs of the newest kernel, which may be one that has failed.
pub fn renew_initramfs(host: &Host, next_kernel: &str) -> Result<(), Error> {
    let is_skipped = host.installed_kernels().iter().any(|it| kernel::is_newer(it, next_kernel));
    if is_skipped && host.path("etc/initramfs-tools").exists() {
        host.run_logged(host.command("update-initramfs").args(["-u", "-k", next_kernel]))?;
        host.sync()?;
    }
    Ok(())
}

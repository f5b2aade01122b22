//! Installs the packages that a release of Holm newly needs.

use super::install::KEEP_FILES;
use super::state::{self, Link};
use crate::error::Error;
use crate::host::Host;

/// The packages that the host has had, one per line.
const SEEN: &str = "var/lib/holm-updates/added-packages";

/// Installs a package from the host's sources, and removes none for it. One that an administrator removes later stays removed.
pub fn add_once(host: &Host, package: &str, link: Link<'_>) -> Result<(), Error> {
    let seen = host.read(SEEN)?;
    if seen.lines().any(|it| it == package) {
        return Ok(());
    }
    if !state::installed(host)?.get(package).is_some_and(|it| it.is_complete) {
        let install = || {
            let mut command = state::apt_get(host);
            command.args(["install", "--no-remove", "--no-upgrade", "-oDPkg::Lock::Timeout=600", package]);
            command
        };
        // The lists can be missing, or name a version that the source no longer has.
        if link.run(install().arg("--download-only")).is_err() {
            let refreshed = state::refresh(host, link);
            link.run(install().arg("--download-only")).map_err(|error| refreshed.err().unwrap_or(error))?;
        }
        let keep = KEEP_FILES.map(|it| format!("-oDPkg::Options::={it}"));
        host.run_logged(install().arg("-oDPkg::Use-Pty=false").args(keep))?;
        host.sync()?;
    }
    host.write(SEEN, &format!("{seen}{package}\n"), 0o644)
}

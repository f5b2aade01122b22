//! Checks that an update fits on the host's file systems.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;

use nix::sys::statvfs::statvfs;

use super::cache;
use super::simulation::Change;
use crate::error::{Error, failed};
use crate::host::Host;
use crate::kernel;
use crate::process::query;

/// The margin on each file system.
const RESERVE_BYTES: u64 = 16 << 20;

pub fn check(host: &Host, changes: &[Change], is_downloaded: bool) -> Result<(), Error> {
    if changes.is_empty() {
        return Ok(());
    }
    let records = query(
        host.command("apt-cache")
            .args(cache::options(host))
            .arg("show")
            .args(changes.iter().map(Change::selector)),
    )?;
    let sum = |field: &str| -> u64 {
        records.lines().filter_map(|line| line.strip_prefix(field)?.parse::<u64>().ok()).sum()
    };
    let largest = |start: &str| {
        let files = host.names("boot").into_iter().filter(|name| name.starts_with(start));
        files
            .filter_map(|name| host.path("boot").join(name).metadata().ok())
            .map(|it| it.len())
            .max()
            .unwrap_or(0)
    };
    let kernels = changes.iter().filter_map(|it| kernel::in_package(&it.name)).count() as u64;
    // Any package can cause a new initramfs, which is written beside the old one.
    let boot = kernels * largest("vmlinuz-") + (kernels + 1) * largest("initrd.img-");
    let needs = [
        ("usr", sum("Installed-Size: ") << 10),
        ("boot", boot),
        (cache::DIR, if is_downloaded { 0 } else { sum("Size: ") }),
    ];
    let mut totals = BTreeMap::new();
    for (dir, bytes) in needs.into_iter().filter(|(_, bytes)| *bytes > 0) {
        let path = host.path(dir);
        let total =
            totals.entry(path.metadata().map_err(failed("examine", &path))?.dev()).or_insert(RESERVE_BYTES);
        *total += bytes;
        let system = statvfs(&path).map_err(|error| failed("examine", &path)(error.into()))?;
        let free = system.blocks_available() * system.fragment_size();
        if free < *total {
            return Err(Error::Space { path, free_mib: free >> 20, needed_mib: total.div_ceil(1 << 20) });
        }
    }
    Ok(())
}

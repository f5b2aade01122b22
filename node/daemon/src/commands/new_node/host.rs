//! `--prepare-host`: sets up the parts of a production host that need no decision, and names the others.
//!
//! Every step can be repeated, and none prevents the creation of the node.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, anyhow, ensure};
use holm_node_base::config::Config;
use holm_node_base::host::clock;
use holm_node_base::host::lvm::{self, Lvm};
use holm_release::Installation;
use holm_vmm::durable::{self, Sync};
use nix::sys::statfs::{BTRFS_SUPER_MAGIC, XFS_SUPER_MAGIC, statfs};

use crate::commands::output::print;
use crate::commands::{install_lvm_filter, units, watchdog};

const SHMEM: &str = "sys/kernel/mm/transparent_hugepage/shmem_enabled";
const SHMEM_RULE: &str = "etc/tmpfiles.d/holm-screens.conf";

pub fn prepare(installation: &Installation, config: &Config, data_dir: &Path) {
    let root = installation.root();
    print("Preparing this host:");
    report("LVM filter", install_lvm_filter::install(root, &[]));
    report("Huge pages for screens", huge_pages(root));
    report("Time synchronisation", time(root));
    let permissions = [
        ("Reboots", "reboot", config.reboot.enabled),
        ("Shutdowns", "shutdown", config.shutdown.enabled),
        ("Updates", "updates", config.updates.enabled),
    ];
    for (item, section, is_on) in permissions {
        let refusal =
            || format!("your settings forbid them. To allow them, set `{section}.enabled` in holmd.toml");
        report(item, is_on.then_some("allowed in holmd.toml").with_context(refusal));
    }
    report("Release key", present(installation.keys().and_then(|keys| keys.require_any())));
    report("DRBD", present(holm_vmm::drbd::check_software()));
    report("WireGuard", present(holm_net::mesh::check()));
    report("SMART", smart(root));
    report("Storage", storage(data_dir));
}

/// Comes after the start of the daemon, because the cluster's margin must fit the device.
pub fn enable_watchdog(root: &Path, run_dir: &Path, is_started: bool) {
    let enable = || {
        ensure!(
            root.join("dev/watchdog").exists(),
            "/dev/watchdog is missing. Load its driver (iTCO_wdt for Intel, sp5100_tco for AMD), and run `holmd watchdog --enable`"
        );
        // Its margin may still have to be raised in this cluster.
        let is_own = holm_vmm::watchdog::Record::read(run_dir).is_ok_and(|it| it.is_some());
        let state = fs::read_to_string(root.join("sys/class/watchdog/watchdog0/state")).unwrap_or_default();
        ensure!(
            is_own || state.trim() != "active",
            "the device is in use. Unset systemd's RuntimeWatchdogSec or stop the other program, and run `holmd watchdog --enable`"
        );
        ensure!(is_started && manages_services(root), "when holmd runs, run `holmd watchdog --enable`");
        watchdog::enable::run(run_dir).context("`holmd watchdog --enable` failed")?;
        Ok("enabled")
    };
    report("Watchdog", enable());
}

fn report(item: &str, outcome: Result<&str>) {
    print(&match outcome {
        Ok(done) => format!("  ok     {item}: {done}."),
        Err(error) => format!("  TO DO  {item}: {error:#}."),
    });
}

fn present<T>(check: Result<T, impl std::fmt::Display>) -> Result<&'static str> {
    check.map(|_| "already installed").map_err(|error| anyhow!("{error}"))
}

/// The services of this machine do not belong to an installation below another root.
fn manages_services(root: &Path) -> bool {
    root == Path::new("/") && units::systemd_runs()
}

/// Every new node gets the filter. A node without it still runs VMs with local disks.
pub fn filter_lvm(config: &Config) {
    let Some(root) = lvm::root_of(config).filter(|root| Lvm::find(root).is_some()) else { return };
    print(&match install_lvm_filter::install(&root, &[]) {
        Ok(done) => format!("LVM filter: {done}."),
        Err(error) => format!(
            "LVM filter: not installed, so the cluster refuses new VMs with two copies and new shared volumes: {error:#}."
        ),
    });
}

fn huge_pages(root: &Path) -> Result<&'static str> {
    let values = fs::read_to_string(root.join(SHMEM)).map_err(|error| {
        anyhow!("cannot read /{SHMEM}: {error}. Use a kernel with transparent huge pages")
    })?;
    if !values.contains("[never]") && !values.contains("[deny]") {
        return Ok("already on");
    }
    let (file, rule) = (root.join(SHMEM_RULE), format!("w /{SHMEM} - - - - advise\n"));
    let is_free = !file.exists() || fs::read_to_string(&file).is_ok_and(|old| old == rule);
    ensure!(
        is_free && !values.contains("[deny]"),
        "this host turns them off. To use them, put `{}` in /{SHMEM_RULE} and reboot",
        rule.trim()
    );
    fs::create_dir_all(root.join("etc/tmpfiles.d"))
        .and_then(|()| durable::replace(&file, rule.as_bytes(), 0o644, Sync::Yes))
        .and_then(|()| fs::write(root.join(SHMEM), "advise"))
        .map_err(|error| anyhow!("{error}. As root, put `{}` in /{SHMEM_RULE} and reboot", rule.trim()))?;
    Ok("turned on in /etc/tmpfiles.d/holm-screens.conf")
}

fn time(root: &Path) -> Result<&'static str> {
    if clock::is_synchronised().unwrap_or(false) {
        return Ok("already working");
    }
    let enable = || Command::new("timedatectl").args(["--no-ask-password", "set-ntp", "true"]).output();
    ensure!(
        manages_services(root) && enable().is_ok_and(|it| it.status.success()),
        "cannot start a time service. Run `apt install systemd-timesyncd`"
    );
    Ok("turned on. Run `timedatectl` later to check that it reaches a server")
}

fn smart(root: &Path) -> Result<&'static str> {
    let dirs = ["usr/local/sbin", "usr/sbin", "sbin", "usr/bin"];
    let found = dirs.iter().find(|dir| root.join(dir).join("smartctl").is_file());
    present(found.ok_or("smartctl is not installed. Run `apt install smartmontools`"))
}

/// Without `--prepare-host`, the cost of a file system without reflinks is still worth a note.
pub fn note_storage(data_dir: &Path) {
    if let Err(error) = storage(data_dir) {
        let _ = std::io::Write::write_all(&mut std::io::stderr(), format!("Note: {error:#}.\n").as_bytes());
    }
}

fn storage(data_dir: &Path) -> Result<&'static str> {
    let found = statfs(&data_dir.join("vms")).or_else(|_| statfs(data_dir));
    let kind = found.context("cannot identify the file system of the VMs")?.filesystem_type();
    ensure!(
        [XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC].contains(&kind),
        "on this file system, each snapshot and backup pauses its guest for a second or more per GiB of data, and fails if that \
         takes over a minute. To avoid this, create the node with --storage-device or --storage-file, or install its host from \
         Holm's USB stick. For an existing node, see \"Put VM disks on XFS\" in the manual"
    );
    Ok("on XFS or btrfs")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn huge_pages_replace_only_the_kernels_default() {
        for (before, after, is_ok) in [
            ("advise [never]", "advise", true),
            ("[always] never", "[always] never", true),
            ("[deny]", "[deny]", false),
        ] {
            let root = tempfile::tempdir().unwrap();
            let setting = root.path().join(SHMEM);
            fs::create_dir_all(setting.parent().unwrap()).unwrap();
            fs::write(&setting, before).unwrap();
            assert_eq!(huge_pages(root.path()).is_ok(), is_ok);
            assert_eq!(fs::read_to_string(setting).unwrap(), after);
            assert_eq!(root.path().join(SHMEM_RULE).exists(), before != after);
        }
    }
}

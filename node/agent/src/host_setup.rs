//! The gaps in this host's setup that matter for its VMs.
//!
//! They are reported as capabilities, because a condition would keep VMs away and fail `holm check`.

use std::path::Path;
use std::time::{Duration, Instant};

use holm_api::check::{SETUP_MISSING, SETUP_UNKNOWN};
use holm_model::condition::{DISK_FULL, DISK_READ_ONLY, STORAGE_UNRECOGNISED};
use holm_model::host_software::NO_BOOT_WATCHDOG;
use holm_model::limits::clip;
use holm_model::node::{HypervisorKind, LVM_GAP, LVM_UNKNOWN, NodeReport};
use holm_model::version::Feature;
use holm_model::vm::Availability;
use holm_model::{rolling_reboot, shutdown, upgrade};
use holm_node_base::app::Shared;
use holm_node_base::host::clock;
use holm_node_base::host::lvm::{self, Lvm};
use holm_release::Installation;
use holm_vmm::task::Task;

use super::host_facts::WATCHDOG;

const PERIOD: Duration = Duration::from_secs(60);
/// A disk that hangs must not hold back the report that names the problem.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

const NO_REFLINKS: &str = "the file system of the VMs cannot clone files, so snapshots and backups pause guests for a copy. \
    See \"Put VM disks on XFS\" in the manual";
const NO_TIME: &str = "the clock is not synchronised, so guests and schedules can get the wrong time. Install \
    systemd-timesyncd or chrony, and check that it reaches a time server";
const NO_WATCHDOG: &str = "no watchdog is enabled, so a failover VM that is stuck in the kernel can outlive its lease. Run \
    `holmd watchdog --enable` there";

/// The name and the value of a capability.
type Gap = (String, String);

fn missing(item: &str, text: &str) -> Gap {
    (format!("{SETUP_MISSING}{item}"), clip(text))
}

fn unknown(item: &str, text: &str) -> Gap {
    (format!("{SETUP_UNKNOWN}{item}"), clip(text))
}

#[derive(Clone, Default, PartialEq)]
struct StorageUse {
    has_disks: bool,
    /// Whether guest data is on DRBD or loop devices.
    has_devices: bool,
    /// The shared volumes that are block devices. Every connected host can damage them.
    shared: Vec<String>,
}

#[derive(Default)]
pub struct SetupProbe {
    begun: Option<(Instant, StorageUse)>,
    running: Option<Task<Vec<Gap>>>,
    /// None until the first examination has ended.
    of_storage: Option<Vec<Gap>>,
}

impl SetupProbe {
    pub async fn add_to(&mut self, app: &Shared, report: &mut NodeReport) {
        let (published, node) = (app.raft.state(), app.raft.node_id());
        let state = &published.state;
        if report.hypervisor.kind == HypervisorKind::Simulated || !state.supports(Feature::HostUpdates) {
            return;
        }
        let has_copies = state.mirrors_on(node).next().is_some();
        let has_disks = has_copies || state.vms_on(node).next().is_some();
        // The test for reflinks would fail on such storage, whatever its file system.
        let is_faulty = [DISK_FULL, DISK_READ_ONLY, STORAGE_UNRECOGNISED]
            .iter()
            .any(|it| report.conditions.contains_key(*it));
        let mut used =
            StorageUse { has_disks: has_disks && !is_faulty, has_devices: has_copies, shared: Vec::new() };
        for volume in state.volumes.values().filter(|it| state.disk_of_volume(it.id).is_none()) {
            match volume.path.starts_with("/dev/") {
                true => used.shared.push(volume.path.clone()),
                false => used.has_devices |= state.vms_on(node).any(|vm| vm.uses_volume(volume.id)),
            }
        }
        if has_disks {
            let gaps = of_maintenance(report);
            report.capabilities.extend(gaps.into_iter().chain(of_clock()));
        }
        // Once any node has a watchdog, the check of failover names the others.
        let is_guarded = |report: &NodeReport| report.capabilities.contains_key(WATCHDOG);
        if state.vms_on(node).any(|vm| vm.spec.availability == Availability::Failover)
            && !is_guarded(report)
            && !state.nodes.values().filter_map(|it| it.report.as_ref()).any(is_guarded)
        {
            report.capabilities.extend([missing("watchdog", NO_WATCHDOG)]);
        }
        self.examine_storage(app, used).await;
        // A restart of the daemon must not resolve the alert.
        let earlier = || {
            let gap = state.nodes.get(&node)?.report.as_ref()?.capabilities.get(LVM_GAP)?;
            Some(vec![(LVM_GAP.to_owned(), gap.clone())])
        };
        report.capabilities.extend(self.of_storage.clone().or_else(earlier).into_iter().flatten());
    }

    async fn examine_storage(&mut self, app: &Shared, used: StorageUse) {
        let is_due = self.begun.as_ref().is_none_or(|(at, before)| at.elapsed() >= PERIOD || *before != used);
        if is_due && self.running.is_none() {
            self.begun = Some((Instant::now(), used.clone()));
            let storage = app.hypervisor.storage();
            self.running = Some(holm_vmm::task::spawn_blocking(move || {
                let reflinks =
                    (used.has_disks && !storage.can_reflink()).then(|| missing("xfs", NO_REFLINKS));
                of_lvm(Installation::any().root(), &used).into_iter().chain(reflinks).collect()
            }));
        }
        let Some(running) = &mut self.running else { return };
        let ended = tokio::time::timeout(PROBE_TIMEOUT, running).await.ok();
        if ended.is_some() {
            self.running = None;
        } else if self.begun.as_ref().is_some_and(|(at, _)| at.elapsed() < PERIOD) {
            // The host may only be busy, which must not resolve an alert.
            return;
        }
        let text = "the check of LVM and the file system has not finished. Look for disk errors with `journalctl -k`";
        let unfinished = || vec![(LVM_UNKNOWN.to_owned(), text.to_owned())];
        self.of_storage = Some(ended.and_then(Result::ok).unwrap_or_else(unfinished));
    }
}

fn of_clock() -> Option<Gap> {
    match clock::is_synchronised() {
        Ok(is_synchronised) => (!is_synchronised).then(|| missing("time", NO_TIME)),
        Err(error) => Some(unknown(
            "time",
            &format!("cannot read the state of the clock: {error}. Run `timedatectl` there"),
        )),
    }
}

fn of_maintenance(report: &NodeReport) -> Vec<Gap> {
    let software = report.software.as_deref();
    let settings = [
        ("`reboot.enabled`", report.capabilities.contains_key(rolling_reboot::CAPABILITY)),
        ("`shutdown.enabled`", report.capabilities.contains_key(shutdown::CAPABILITY)),
        ("`updates.enabled`", software.is_none_or(|it| it.is_enabled)),
    ];
    let off = Vec::from_iter(settings.iter().filter(|(_, is_on)| !is_on).map(|(key, _)| *key)).join(", ");
    let permissions = format!(
        "maintenance needs a shell on the host. To allow it through Holm, set {off} to true in holmd.toml, and restart holmd"
    );
    // The plan of an update names the other risks, which most machines cannot avoid.
    let risk = software.and_then(|it| it.risks.iter().find(|risk| *risk != NO_BOOT_WATCHDOG));
    let obstacle = report.capabilities.get(upgrade::OBSTACLE);
    let gaps = [
        (!off.is_empty()).then(|| missing("permissions", &permissions)),
        risk.map(|risk| {
            missing("rollback", &format!("{risk}. See \"Requirements of the rollback\" in the manual"))
        }),
        obstacle.map(|why| missing("releases", &format!("Holm cannot install releases: {why}"))),
    ];
    gaps.into_iter().flatten().collect()
}

fn of_lvm(root: &Path, used: &StorageUse) -> Option<Gap> {
    let lvm = Lvm::find(root).filter(|_| used.has_devices || !used.shared.is_empty())?;
    let visibility = match lvm.visibility() {
        Ok(visibility) => visibility,
        Err(error) => {
            let text = format!(
                "cannot find out whether LVM sees the disks of guests: {error}. Run `lvm config devices` there"
            );
            return Some((LVM_UNKNOWN.to_owned(), clip(&text)));
        }
    };
    let device = match used.has_devices && !visibility.hides_guest_disks() {
        true => None,
        false => Some(used.shared.iter().find(|path| visibility.shows(root, path))?.as_str()),
    };
    Some((LVM_GAP.to_owned(), clip(&lvm::advice(device))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_lvm_is_unknown_only_where_it_matters() {
        let root = tempfile::tempdir().unwrap();
        let copies = StorageUse { has_devices: true, ..StorageUse::default() };
        assert_eq!(of_lvm(root.path(), &copies), None);
        std::fs::create_dir(root.path().join("sbin")).unwrap();
        std::os::unix::fs::symlink("/bin/false", root.path().join("sbin/lvm")).unwrap();
        assert_eq!(of_lvm(root.path(), &copies).unwrap().0, "setup_unknown_lvm");
        assert_eq!(of_lvm(root.path(), &StorageUse { has_disks: true, ..StorageUse::default() }), None);
    }
}

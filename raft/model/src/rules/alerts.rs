//! The rule for each kind of problem. Alerts and the [list of problems](crate::problems) both follow these verdicts.

mod access;
mod cells;
mod networks;
mod nodes;
mod readiness;
mod recovery;
mod releases;
mod rollouts;
mod trash;
mod updates;
mod usb;
mod verdict;
mod vms;
mod web;

pub use self::access::{failing_export, failing_sign_ins};
pub use self::cells::is_renewable;
pub use self::nodes::{DISK_MARGIN_PERCENT, details};
pub use self::recovery::recovery;
pub use self::verdict::{PLANNED_WORK_MS, Readings, Verdict};
pub use self::vms::failure;
use crate::records::alert::{AlertKey, AlertKind, Subject};
use crate::records::cell::Cell;
use crate::records::node::Node;
use crate::records::upgrade::ABANDONED;
use crate::records::vm::{Vm, VmStatus};
use crate::rules::disk_faults::missing_disk;
use crate::rules::lines::Line;
use crate::rules::lost_disks::unrestored;
use crate::rules::{backup_alerts, power_setup};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::Timestamp;
use crate::values::message::Message;

/// Decides one kind of problem for each subject of one type.
#[derive(Clone, Copy)]
enum Rule {
    Node(fn(&State, &Readings, AlertKind, &Node) -> Verdict),
    Vm(fn(&State, Timestamp, &Vm) -> Verdict),
    Cell(fn(&State, &Cell) -> Verdict),
    Lines(fn(&State, &Cell, &[Line]) -> Verdict),
    CellWarnings,
    Cluster(fn(&State) -> Vec<Message>),
    /// Lists only the subjects that have the problem.
    Listed(fn(&State) -> rollouts::Causes),
    Repository,
    WebCertificate,
}

fn rules(kind: AlertKind) -> &'static [Rule] {
    use AlertKind as Kind;
    match kind {
        Kind::NoQuorum => &[Rule::Node(nodes::without_quorum)],
        Kind::WritesStalled => &[Rule::Node(nodes::stalled)],
        Kind::NodeDown => &[Rule::Node(nodes::down)],
        Kind::NodeUnusable => &[Rule::Node(nodes::unusable)],
        Kind::OnBattery => &[Rule::Node(nodes::on_battery)],
        Kind::NodeDegraded
        | Kind::DiskFailing
        | Kind::DiskWorn
        | Kind::TaskFailing
        | Kind::UpsUnreadable
        | Kind::UpsBatteryWorn => &[Rule::Node(nodes::conditions)],
        Kind::DiskFilling => &[Rule::Node(nodes::disk_filling)],
        Kind::TrashEvicted => &[Rule::Node(trash::evicted)],
        Kind::DiskUnrecorded => &[Rule::Node(nodes::disk_unrecorded)],
        Kind::DiskMissing => &[
            Rule::Node(nodes::disk_missing),
            Rule::Vm(|state, _, vm| missing_disk(state, vm).or_else(|| unrestored(state, vm)).into()),
        ],
        Kind::VmFailed => &[Rule::Vm(vms::failed), Rule::Listed(cells::failed_vms)],
        Kind::VmFailedOver => &[Rule::Vm(vms::failing_over)],
        Kind::VmImpaired => &[Rule::Vm(vms::impaired)],
        Kind::VmLanMismatch => &[Rule::Vm(vms::lan_mismatch)],
        Kind::VmUsbUnavailable => &[Rule::Vm(usb::unavailable)],
        Kind::VmLongPause => &[Rule::Vm(vms::long_pause)],
        Kind::VmStuck => &[Rule::Vm(vms::stuck), Rule::Listed(cells::waiting_vms)],
        Kind::VmUnprotected => &[Rule::Vm(vms::unprotected)],
        Kind::FailoverImpaired => &[Rule::Vm(vms::cannot_fail_over)],
        Kind::VmNotReady => &[Rule::Vm(readiness::not_ready)],
        Kind::SnapshotsFailing => &[Rule::Vm(vms::snapshots_failing)],
        Kind::BackupTooOld => &[Rule::Vm(vms::backup_too_old)],
        Kind::BackupFailed => &[
            Rule::Repository,
            Rule::Vm(|state, _, vm| backup_alerts::of_vm(state, Kind::BackupFailed, vm).into()),
        ],
        Kind::DrillFailed => &[
            Rule::Repository,
            Rule::Vm(|state, _, vm| backup_alerts::of_vm(state, Kind::DrillFailed, vm).into()),
        ],
        Kind::BackupCheckFailed => &[Rule::Repository],
        Kind::CellDown => &[Rule::Lines(cells::down)],
        Kind::CellNodeFault => &[Rule::Lines(cells::node_faults)],
        Kind::CellUnhealthy => &[Rule::Cell(cells::unhealthy)],
        Kind::CellWarning => &[Rule::CellWarnings],
        Kind::CellIgnoresTokens => &[Rule::Cell(cells::ignores_tokens)],
        Kind::RolloutFailed => &[Rule::Listed(rollouts::failed)],
        Kind::RolloutDiskLost => &[Rule::Node(rollouts::disk_lost)],
        Kind::CellAhead => &[Rule::Listed(rollouts::ahead)],
        Kind::PowerAtRisk => &[Rule::Cluster(power_setup::risks)],
        Kind::UpgradeFailed => &[Rule::Cluster(failed_upgrade)],
        Kind::VmHypervisorFaulty => &[Rule::Vm(releases::faulty_guest)],
        Kind::HypervisorOutdated => &[Rule::Node(releases::outdated_hypervisor)],
        Kind::ReleaseIncomplete => &[Rule::Node(releases::incomplete)],
        Kind::HostUpdateFailed => &[Rule::Node(updates::failed)],
        Kind::SecurityUpdatesDue => &[Rule::Node(updates::due)],
        Kind::UpdatesUnknown => &[Rule::Node(updates::unknown)],
        Kind::LvmUnfiltered => &[Rule::Node(nodes::lvm_unfiltered)],
        Kind::NetworkNotIsolated => &[Rule::Cluster(networks::not_isolated)],
        Kind::NetworkUnencrypted => &[Rule::Cluster(networks::unencrypted)],
        Kind::ClusterOpen => &[Rule::Cluster(access::open_by_default)],
        Kind::SignInsFailing => &[Rule::Cluster(access::failing_sign_ins)],
        Kind::AuditExportFailing => &[Rule::Cluster(access::failing_export)],
        Kind::AlertsFailing => &[Rule::Cluster(failing_targets)],
        Kind::CertificateExpiring | Kind::CertificateExpired => {
            &[Rule::WebCertificate, Rule::Node(web::certificate_file)]
        }
        Kind::WebUnavailable => &[Rule::Node(web::unavailable)],
    }
}

/// Every verdict that is not [`Verdict::Clear`].
pub fn verdicts(state: &State, readings: &Readings) -> Vec<(AlertKey, Verdict)> {
    let mut found = Vec::new();
    for &kind in AlertKind::ALL {
        for rule in rules(kind) {
            rule.decide(state, readings, kind, &mut |subject, verdict| {
                if verdict != Verdict::Clear {
                    found.push(((kind, subject), verdict));
                }
            });
        }
    }
    found
}

impl Rule {
    fn decide(
        self,
        state: &State,
        readings: &Readings,
        kind: AlertKind,
        add: &mut dyn FnMut(Subject, Verdict),
    ) {
        match self {
            Self::Node(rule) => state
                .nodes
                .values()
                .for_each(|node| add(Subject::Node(node.id), rule(state, readings, kind, node))),
            Self::Vm(rule) => {
                for vm in state.vms.values() {
                    // A drill reports the problems of its temporary VM itself.
                    let is_leaving = vm.status == VmStatus::Deleting && kind != AlertKind::VmStuck
                        || state.vault.drill_vms.contains_key(&vm.id);
                    add(
                        Subject::Vm(vm.id),
                        if is_leaving { Verdict::Undecided } else { rule(state, readings.now, vm) },
                    );
                }
            }
            Self::Cell(rule) => {
                state.cells.cells.values().for_each(|cell| add(Subject::Cell(cell.id), rule(state, cell)))
            }
            Self::CellWarnings => {
                for cell in state.cells.cells.values() {
                    add(
                        Subject::Cell(cell.id),
                        cells::warnings(state, cell, readings.returned.get(&cell.id)),
                    );
                }
            }
            Self::Lines(rule) => {
                for cell in state.cells.cells.values() {
                    let lines = readings.lines.get(&cell.id).map_or(&[][..], Vec::as_slice);
                    add(Subject::Cell(cell.id), rule(state, cell, lines));
                }
            }
            Self::Cluster(rule) => {
                let causes = rule(state);
                add(Subject::Cluster, (!causes.is_empty()).then(|| codes::problem_causes(&causes)).into());
            }
            Self::Listed(rule) => {
                for (subject, causes) in rule(state) {
                    add(subject, Verdict::Problem(codes::problem_causes(&causes)));
                }
            }
            Self::WebCertificate => {
                add(Subject::Cluster, web::cluster_certificate(state, readings.now, kind));
            }
            Self::Repository => {
                for &id in state.vault.repositories.keys() {
                    add(
                        Subject::Repository(id),
                        backup_alerts::of_repository(state, readings.now, kind, id).into(),
                    );
                }
            }
        }
    }
}

/// The name of a subject, and its project if it is a VM. None if it no longer exists.
pub fn name_of(state: &State, subject: Subject) -> Option<(String, Option<String>)> {
    Some(match subject {
        Subject::Node(node) => (state.nodes.get(&node)?.name.clone(), None),
        Subject::Cell(cell) => (state.cells.cells.get(&cell)?.name.clone(), None),
        Subject::Repository(id) => (state.vault.repositories.get(&id)?.name.clone(), None),
        Subject::Cluster => (state.cluster.as_ref()?.name.clone(), None),
        Subject::Vm(vm) => match state.vms.get(&vm) {
            Some(vm) => (vm.name.clone(), Some(vm.project.clone())),
            None => {
                state.cells.vms().get(&vm).map(|vm| (vm.name().to_owned(), Some(vm.project().to_owned())))?
            }
        },
    })
}

/// Whether the hosts are about to go off for a low battery, so that an alert about it must not wait.
pub fn is_urgent(state: &State, kind: AlertKind) -> bool {
    kind == AlertKind::OnBattery && state.holding_shutdown().is_some()
}

fn failing_targets(state: &State) -> Vec<Message> {
    let targets = state.alerts.targets.values();
    targets
        .filter_map(|it| Some(codes::problem_target_failing(&it.name, &it.problem.as_ref()?.message)))
        .collect()
}

fn failed_upgrade(state: &State) -> Vec<Message> {
    let failure = state
        .upgrade_failure()
        .map(|(run, reason)| codes::problem_upgrade_failed(&run.order.release, reason));
    let fallbacks = state.nodes.values().filter_map(|node| {
        let abandoned = node.report.as_ref()?.capabilities.get(ABANDONED)?;
        Some(codes::problem_release_abandoned(&node.name, abandoned))
    });
    failure.into_iter().chain(fallbacks).collect()
}

//! Decides from the state whether the problem of an alert exists, and how its end is reported.

use std::collections::BTreeMap;

use crate::records::alert::{AlertKey, AlertKind, NO_BACKUP_TAG, Subject};
use crate::records::cell::Cell;
use crate::records::condition::ON_BATTERY;
use crate::records::node::Node;
use crate::records::shutdown::ShutdownPhase;
use crate::records::vm::{Vm, VmStatus};
use crate::rules::backup_alerts;
use crate::rules::disk_faults::{missing_besides_vms, missing_disk, obstacle_to_copy};
use crate::rules::names::qualified_name;
use crate::rules::replication::{ProtectionState, protection};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{NodeId, Timestamp};
use crate::values::message::Message;

/// How long a drain or maintenance explains a node's absence. A node that does not return must still be reported.
pub const PLANNED_WORK_MS: u64 = 3_600_000;
/// How far below the threshold the use of a disk must fall to resolve its alert.
const DISK_MARGIN_PERCENT: u8 = 2;

const NODE_KINDS: [AlertKind; 5] = [
    AlertKind::DiskMissing,
    AlertKind::NodeDown,
    AlertKind::NodeUnusable,
    AlertKind::DiskFilling,
    AlertKind::OnBattery,
];
const VM_KINDS: [AlertKind; 5] = [
    AlertKind::DiskMissing,
    AlertKind::SnapshotsFailing,
    AlertKind::VmFailed,
    AlertKind::VmUnprotected,
    AlertKind::BackupTooOld,
];

/// The leader's inputs that are not in the state.
#[derive(Clone, Debug, Default)]
pub struct Readings {
    pub now: Timestamp,
    /// The used share of the file system that stores each node's VMs. A node that was not measured is missing.
    pub disk_percent: BTreeMap<NodeId, u8>,
}

/// Whether a problem exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Problem(Message),
    /// An alert neither begins nor ends.
    Undecided,
    Clear,
}

/// The keys of all alerts that the leader can begin.
pub fn keys(state: &State) -> impl Iterator<Item = AlertKey> {
    let nodes = state.nodes.keys().flat_map(|node| NODE_KINDS.map(|kind| (kind, Subject::Node(*node))));
    let cells = state.cells.cells.keys().map(|cell| (AlertKind::CellDown, Subject::Cell(*cell)));
    let vms = state.vms.keys().flat_map(|vm| VM_KINDS.map(|kind| (kind, Subject::Vm(*vm))));
    nodes.chain(cells).chain(vms).chain(backup_alerts::keys(state))
}

pub fn verdict(state: &State, readings: &Readings, (kind, subject): AlertKey) -> Verdict {
    let verdict = match subject {
        Subject::Repository(id) => {
            backup_alerts::of_repository(state, readings.now, kind, id).map(Verdict::Problem)
        }
        Subject::Node(node) => state.nodes.get(&node).map(|node| of_node(state, readings, kind, node)),
        Subject::Cell(cell) => state.cells.cells.get(&cell).map(of_cell),
        Subject::Vm(vm) => state.vms.get(&vm).map(|vm| of_vm(state, readings.now, kind, vm)),
    };
    verdict.unwrap_or(Verdict::Clear)
}

fn of_node(state: &State, readings: &Readings, kind: AlertKind, node: &Node) -> Verdict {
    match kind {
        AlertKind::NodeDown if node.up => Verdict::Clear,
        AlertKind::NodeDown if has_planned_work(node, readings.now) => Verdict::Undecided,
        AlertKind::NodeDown if is_powering_off(state) => Verdict::Undecided,
        AlertKind::NodeDown => Verdict::Problem(codes::alert_node_down(&node.name)),
        _ if !node.up => Verdict::Undecided,
        AlertKind::NodeUnusable => match node.refusing_condition() {
            Some((_, it)) => Verdict::Problem(codes::alert_node_unusable(&node.name, &it.message)),
            None => Verdict::Clear,
        },
        AlertKind::OnBattery if state.version() >= 7 => {
            match node.conditions().find(|(name, _)| *name == ON_BATTERY) {
                Some((_, it)) => Verdict::Problem(codes::alert_on_battery(&node.name, &it.message)),
                None => Verdict::Clear,
            }
        }
        AlertKind::DiskFilling => of_disk(state, readings, node),
        AlertKind::DiskMissing if state.has_trash() => {
            missing_besides_vms(state, node.id).next().map_or(Verdict::Clear, Verdict::Problem)
        }
        _ => Verdict::Clear,
    }
}

fn of_disk(state: &State, readings: &Readings, node: &Node) -> Verdict {
    let limit = state.alerts.policy.disk_percent;
    match readings.disk_percent.get(&node.id) {
        Some(used) if *used >= limit => Verdict::Problem(codes::alert_disk_filling(&node.name, used)),
        Some(used) if *used <= limit.saturating_sub(DISK_MARGIN_PERCENT) => Verdict::Clear,
        _ => Verdict::Undecided,
    }
}

fn of_cell(cell: &Cell) -> Verdict {
    match (cell.up, cell.enabled) {
        (true, _) => Verdict::Clear,
        (false, true) => Verdict::Problem(codes::alert_cell_down(&cell.name)),
        (false, false) => Verdict::Undecided,
    }
}

fn of_vm(state: &State, now: Timestamp, kind: AlertKind, vm: &Vm) -> Verdict {
    let is_settled = vm.task_state.is_none() && vm.status != VmStatus::Build;
    match kind {
        _ if vm.status == VmStatus::Deleting => Verdict::Undecided,
        AlertKind::VmFailed if vm.status == VmStatus::Error => Verdict::Problem(failure(vm)),
        AlertKind::VmFailedOver if vm.status == VmStatus::Error => Verdict::Undecided,
        AlertKind::VmFailed | AlertKind::VmFailedOver if !is_settled => Verdict::Undecided,
        AlertKind::VmUnprotected => of_copies(state, now, vm),
        AlertKind::BackupFailed | AlertKind::DrillFailed => {
            backup_alerts::of_vm(state, kind, vm).map_or(Verdict::Clear, Verdict::Problem)
        }
        AlertKind::BackupTooOld => of_backup(state, now, vm),
        AlertKind::DiskMissing => missing_disk(state, vm).map_or(Verdict::Clear, Verdict::Problem),
        AlertKind::SnapshotsFailing if state.has_trash() => of_schedule(state, vm),
        _ => Verdict::Clear,
    }
}

fn of_schedule(state: &State, vm: &Vm) -> Verdict {
    let Some(schedule) = &vm.snapshots.schedule else { return Verdict::Clear };
    let cause = obstacle_to_copy(state, vm).or_else(|| Some(schedule.failure.as_ref()?.reason.clone()));
    cause.map_or(Verdict::Clear, |cause| Verdict::Problem(codes::alert_snapshots_failing(&name(vm), &cause)))
}

/// The message of an alert about a VM in ERROR.
pub fn failure(vm: &Vm) -> Message {
    let cause = vm.fault.as_ref().map_or_else(codes::cause_unknown, |fault| fault.message.clone());
    codes::alert_vm_failed(&name(vm), &cause)
}

fn of_copies(state: &State, now: Timestamp, vm: &Vm) -> Verdict {
    let Some(protection) = protection(state, vm) else { return Verdict::Clear };
    let members = vm.mirror.iter().flat_map(|mirror| mirror.members());
    let mut nodes = members.filter_map(|member| state.nodes.get(&member.node));
    match (protection.state, protection.reason) {
        (ProtectionState::Protected | ProtectionState::Removing, _) | (_, None) => Verdict::Clear,
        // Both copies are current. An alert about this would hide a later loss of one.
        (_, Some(reason)) if is_about_failover(&reason) => Verdict::Clear,
        (ProtectionState::Resynchronising | ProtectionState::RestartNeeded, _) => Verdict::Undecided,
        // A new VM has no copies to lose.
        _ if vm.status == VmStatus::Build && !vm.keeps_disks() => Verdict::Undecided,
        _ if nodes.any(|node| has_planned_work(node, now)) => Verdict::Undecided,
        (_, Some(reason)) => Verdict::Problem(codes::alert_vm_unprotected(&name(vm), &reason)),
    }
}

fn is_about_failover(reason: &Message) -> bool {
    reason.as_coded().is_some_and(|it| matches!(it.code(), "other_node_cannot_run" | "failover_not_in_force"))
}

fn of_backup(state: &State, now: Timestamp, vm: &Vm) -> Verdict {
    if !needs_backup(state, vm) {
        return Verdict::Clear;
    }
    let max_age_s = state.alerts.policy.backup_max_age_s;
    let is_too_old = |at: Timestamp| now.since_ms(at) > u64::from(max_age_s) * 1_000;
    match state.backups.get(&vm.id) {
        Some(at) if is_too_old(*at) => Verdict::Problem(codes::alert_backup_too_old(&name(vm), &max_age_s)),
        Some(_) => Verdict::Clear,
        // `holm vm backup` cannot save a VM without a node.
        None if vm.claim.is_none() => Verdict::Undecided,
        None if is_too_old(vm.created_at.max(state.alerts.enabled_at)) => {
            Verdict::Problem(codes::alert_no_backup(&name(vm), &NO_BACKUP_TAG))
        }
        None => Verdict::Clear,
    }
}

fn needs_backup(state: &State, vm: &Vm) -> bool {
    state.alerts.policy.backup_max_age_s > 0 && !vm.metadata.tags.contains(NO_BACKUP_TAG)
}

fn is_powering_off(state: &State) -> bool {
    state.shutdown.as_ref().is_some_and(|it| it.phase == ShutdownPhase::Off && it.powers_off)
}

fn has_planned_work(node: &Node, now: Timestamp) -> bool {
    let began =
        node.maintenance.iter().map(|work| work.since).chain(node.drain.map(|drain| drain.since)).max();
    began.is_some_and(|began| now.since_ms(began.max(node.up_changed_at)) < PLANNED_WORK_MS)
}

/// The message that resolves an alert whose verdict is [`Verdict::Clear`].
pub fn recovery(state: &State, (kind, subject): AlertKey) -> Message {
    let alert = state.alerts.firing.get(&(kind, subject));
    let former_name = alert.map_or("", |alert| &alert.name);
    match subject {
        Subject::Repository(id) if state.vault.repositories.contains_key(&id) => {
            codes::alert_repository_recovered(&former_name)
        }
        Subject::Repository(_) => codes::alert_repository_deleted(&former_name),
        Subject::Node(node) => match (state.nodes.get(&node), kind) {
            (None, _) => codes::alert_node_removed(&former_name),
            (Some(node), AlertKind::NodeDown) => codes::alert_node_back(&node.name),
            (Some(node), AlertKind::DiskFilling) => {
                codes::alert_disk_has_space(&node.name, &state.alerts.policy.disk_percent)
            }
            (Some(node), AlertKind::DiskMissing) => codes::alert_no_disk_missing(&node.name),
            (Some(node), AlertKind::OnBattery) => codes::alert_power_back(&node.name),
            (Some(node), _) => codes::alert_node_usable(&node.name),
        },
        Subject::Cell(cell) => match state.cells.cells.get(&cell) {
            None => codes::alert_cell_removed(&former_name),
            Some(cell) => codes::alert_cell_back(&cell.name),
        },
        Subject::Vm(vm) => match state.vms.get(&vm) {
            None => codes::alert_vm_deleted(&former_name),
            Some(vm) => recovery_of_vm(state, kind, vm),
        },
    }
}

fn recovery_of_vm(state: &State, kind: AlertKind, vm: &Vm) -> Message {
    let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
    match (kind, node) {
        (AlertKind::DiskMissing, _) => codes::alert_no_disk_missing(&name(vm)),
        (AlertKind::BackupFailed, _) => codes::alert_backups_not_failing(&name(vm)),
        (AlertKind::DrillFailed, _) => codes::alert_drills_not_failing(&name(vm)),
        (AlertKind::SnapshotsFailing, _) => codes::alert_snapshots_not_failing(&name(vm)),
        (AlertKind::VmUnprotected, _) if vm.spec.policies.is_replicated => {
            codes::alert_vm_protected(&name(vm))
        }
        (AlertKind::VmUnprotected, _) => codes::alert_vm_not_replicated(&name(vm)),
        (AlertKind::BackupTooOld, _) if needs_backup(state, vm) && state.backups.contains_key(&vm.id) => {
            codes::alert_backup_current(&name(vm))
        }
        (AlertKind::BackupTooOld, _) => codes::alert_backup_not_due(&name(vm)),
        (AlertKind::VmFailedOver, Some(node))
            if vm.status != VmStatus::Shutoff
                && vm.spec.size.disk_gib > 0
                && !vm.spec.policies.is_replicated =>
        {
            codes::disk_recreated(&codes::alert_vm_runs(&name(vm), &node.name))
        }
        (_, Some(node)) if vm.status != VmStatus::Shutoff => codes::alert_vm_runs(&name(vm), &node.name),
        _ => codes::alert_vm_stopped(&name(vm)),
    }
}

fn name(vm: &Vm) -> String {
    qualified_name(&vm.project, &vm.name)
}

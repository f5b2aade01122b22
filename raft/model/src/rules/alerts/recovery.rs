//! The messages that resolve alerts.

use super::vms::{name, needs_backup};
use crate::records::alert::{AlertKey, AlertKind, Subject};
use crate::records::vm::{Vm, VmStatus};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;

/// The message that resolves an alert whose problem has ended.
pub fn recovery(state: &State, (kind, subject): AlertKey) -> Message {
    let alert = state.alerts.firing.get(&(kind, subject));
    let former_name = alert.map_or("", |alert| &alert.name);
    match subject {
        Subject::Cluster => codes::problem_ended(&former_name),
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
            (Some(node), AlertKind::NodeUnusable) => codes::alert_node_usable(&node.name),
            (Some(node), _) => codes::problem_ended(&node.name),
        },
        Subject::Cell(cell) => match state.cells.cells.get(&cell) {
            None => codes::alert_cell_removed(&former_name),
            Some(cell) if kind == AlertKind::CellDown => codes::alert_cell_back(&cell.name),
            Some(cell) => codes::problem_ended(&cell.name),
        },
        Subject::Vm(vm) => match state.vms.get(&vm) {
            None if state.cells.vms().get(&vm).is_some() => codes::problem_ended(&former_name),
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
        (AlertKind::VmFailed | AlertKind::VmFailedOver, Some(node)) if vm.status != VmStatus::Shutoff => {
            codes::alert_vm_runs(&name(vm), &node.name)
        }
        (AlertKind::VmFailed | AlertKind::VmFailedOver, _) => codes::alert_vm_stopped(&name(vm)),
        _ => codes::problem_ended(&name(vm)),
    }
}

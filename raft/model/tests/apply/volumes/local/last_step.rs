//! The start of a VM, which ends the operation that has replaced its disks.

use holm_model::operation::JobResult;

use super::trash::{finish, snapshot, with_root_disk};
use super::*;

fn observe(state: &mut State, sequence: u64, observed: ObservedState) {
    let vm = &state.vms[&vm_id(1)];
    let (epoch, run) = (vm.claim.as_ref().unwrap().epoch, vm.power.run);
    let reports = vec![VmReport { vm: vm.id, epoch, run, state: observed, armed_for: None, note: None }];
    tell(state, Command::ReportVms(ReportVms { node: NodeId(1), boot_id: BOOT, sequence, reports })).unwrap();
}

/// A snapshot has been restored, and the VM has yet to start.
fn restored() -> (State, OperationId) {
    let mut state = with_root_disk();
    tell(&mut state, snapshot()).unwrap();
    finish(&mut state, JobResult::Done);
    let snapshot = *state.snapshots.keys().next().unwrap();
    let restore = RestoreSnapshot { snapshot, skip_missing_volumes: false, expected: None };
    tell(&mut state, Command::RestoreSnapshot(restore)).unwrap();
    observe(&mut state, 2, ObservedState::Stopped);
    let (operation, milestone) = (state.vms[&vm_id(1)].operation.unwrap(), Milestone::Commit);
    let commit = AdvanceOperation { operation, node: NodeId(1), milestone, losses: Vec::new() };
    tell(&mut state, Command::AdvanceOperation(commit)).unwrap();
    finish(&mut state, JobResult::Done);
    (state, operation)
}

/// `None` while the step lasts, and then whether it has succeeded.
fn has_started(state: &State, operation: OperationId) -> Option<bool> {
    let has_ended = state.vms[&vm_id(1)].recovery.starts_after.is_none();
    has_ended.then(|| state.operations[&operation].start_failure.is_none())
}

#[test]
fn operation_ends_when_the_vm_runs() {
    let (mut state, operation) = restored();
    assert_eq!(has_started(&state, operation), None);
    observe(&mut state, 3, ObservedState::Running);
    assert_eq!(has_started(&state, operation), Some(true));
}

#[test]
fn operation_fails_for_good_when_the_node_goes_down() {
    let (mut state, operation) = restored();
    set_up(&mut state, 1, false);
    assert_eq!(has_started(&state, operation), Some(false));
    set_up(&mut state, 1, true);
    observe(&mut state, 3, ObservedState::Running);
    assert_eq!(has_started(&state, operation), Some(false));
}

#[test]
fn cancellation_ends_the_wait_but_not_the_start() {
    let (mut state, operation) = restored();
    let cancel = CancelOperation { operation, force: false, damaged_input: false, expected: None };
    tell(&mut state, Command::CancelOperation(cancel)).unwrap();
    assert_eq!(has_started(&state, operation), Some(false));
    assert_eq!(state.vms[&vm_id(1)].power.want, WantPower::On);
}

//! Turns a generated step into a command for the current state: reports and releases need the state's epochs.

use holm_model::command::*;
use holm_model::vm::{StopMode, TaskState};
use holm_model::*;

use crate::steps::{Step, boot, judged, restore_request, vm_id};

/// Turns a step into a command that fits the state, unless the step asks for one that does not.
pub fn command_of(step: &Step, state: &State, n: u64) -> Command {
    let leadership = state.leadership.map(|l| l.revision).unwrap_or_default();
    match step {
        Step::Fence(node) => Command::FenceNode(FenceNode { leadership, node: *node }),
        Step::Unfence { node, stale } => {
            let fence =
                state.nodes.get(node).and_then(|node| node.fence.as_ref()).map(|fence| fence.revision);
            let fence = Revision(fence.unwrap_or_default().0.saturating_sub(u64::from(*stale)));
            let report = state.nodes.get(node).and_then(|node| node.report.as_ref());
            let boot_id = report.map_or(boot(0), |report| report.boot_id);
            Command::UnfenceNode(UnfenceNode { node: *node, boot_id, fence, found: 0 })
        }
        Step::Hardware { vm, is_complete, stale } => {
            Command::ReportHardware(crate::resize::hardware_report(state, *vm, *is_complete, *stale))
        }
        Step::EndFreeze => {
            let freeze = state.freeze.as_ref().map(|freeze| freeze.revision).unwrap_or_default();
            Command::EndFreeze(EndFreeze { leadership, freeze })
        }
        Step::ShortenLease(node) => {
            let freeze = state.freeze.as_ref().map(|freeze| freeze.revision).unwrap_or_default();
            Command::ShortenLease(ShortenLease { node: *node, freeze })
        }
        Step::Voters(voters) => Command::RecordVoters(RecordVoters { leadership, voters: voters.clone() }),
        Step::Vacate(vms) => Command::VacateVms(VacateVms {
            to: None,
            leadership,
            vms: vms.clone(),
            reason: "test".into(),
            stop: StopMode::Force,
        }),
        Step::Move { vm, to } => {
            let (_, epoch, _) = claim(state, *vm, false);
            Command::MoveVms(MoveVms {
                later: Vec::new(),
                migration: None,
                moves: vec![Relocation { vm: vm_id(*vm), epoch, to: *to, gain: 0, cold: false }],
                planned: (vm % 2 == 0).then_some(1),
                admitted: judged(*vm),
                stop: StopMode::Force,
            })
        }
        Step::Preempt { vm, victims } => Command::PreemptVms(PreemptVms {
            leadership,
            vm: vm_id(*vm),
            node: victims
                .iter()
                .find_map(|id| state.vms.get(id)?.claim.as_ref())
                .map_or(NodeId(1), |c| c.node),
            victims: victims.clone(),
            stop: StopMode::Force,
        }),
        Step::Vacated { vm } => {
            let (node, epoch, _) = claim(state, *vm, false);
            Command::Released(Released { node, vm: vm_id(*vm), epoch, cause: ReleaseCause::Vacated })
        }
        Step::StopForDrain(vms) => Command::StopForDrain(StopForDrain { leadership, vms: vms.clone() }),
        Step::Restart { vm } => {
            let (_, _, run) = claim(state, *vm, false);
            Command::RestartVm(RestartVm { leadership, vm: vm_id(*vm), run })
        }
        Step::Overdue { vm } => {
            let (_, _, run) = claim(state, *vm, false);
            let task_state = state.vms.get(&vm_id(*vm)).and_then(|vm| vm.task_state);
            let task_state = task_state.unwrap_or(TaskState::Spawning);
            Command::TaskOverdue(TaskOverdue { leadership, vm: vm_id(*vm), task_state, run })
        }
        Step::Clock { by_ms } if by_ms % 2 == 0 => {
            Command::SetAgreedClock(SetClock { leadership, by_ms: *by_ms })
        }
        Step::Restore { vm, step: 0, flag } => Command::BeginRestore(BeginRestore {
            vm: vm_id(*vm),
            request: restore_request(*flag),
            expected: None,
        }),
        Step::Restore { vm, step: step @ (1 | 2), .. } => Command::AdvanceOperation(AdvanceOperation {
            operation: operation(state, *vm),
            node: claim(state, *vm, false).0,
            milestone: if *step == 1 { Milestone::Succeed } else { Milestone::Commit },
            losses: Vec::new(),
        }),
        Step::Restore { vm, step: 3, flag } => Command::CancelOperation(CancelOperation {
            operation: operation(state, *vm),
            force: *flag,
            damaged_input: n.is_multiple_of(2),
            expected: None,
        }),
        Step::Restore { vm, flag, .. } => {
            Command::CloseRestore(CloseRestore { vm: vm_id(*vm), abandon: *flag, expected: None })
        }
        Step::Clock { by_ms } => Command::SetClock(SetClock { leadership, by_ms: *by_ms }),
        Step::Command(command) => command.clone(),
        Step::Migration(step) => crate::migrations::command(*step, state),
        Step::Copy(step) => crate::copies::command(*step, state),
        Step::Mirror(step) => crate::mirrors::command(*step, state, crate::time_of(n)),
        Step::Snapshot(step) => crate::snapshots::command(*step, state, n),
        Step::Backup(step) => crate::backups::command(*step, state, n),
        Step::Trash(step) => crate::trash::command(*step, state, n),
        Step::Place { node, vms, atomic } => Command::PlaceVms(PlaceVms {
            leadership: state.leadership.map(|l| l.revision).unwrap_or_default(),
            placements: vms
                .iter()
                .map(|v| Placement { vm: vm_id(*v), node: NodeId(*node), choice: None })
                .collect(),
            atomic: *atomic,
        }),
        Step::Report { vm, state: observed, stale, run_back } => {
            let (node, epoch, run) = claim(state, *vm, *stale);
            let boot_id =
                state.nodes.get(&node).and_then(|n| n.report.as_ref()).map_or(boot(0), |r| r.boot_id);
            let reports = vec![VmReport {
                vm: vm_id(*vm),
                epoch,
                run: run.saturating_sub(*run_back),
                state: observed.clone(),
                armed_for: state.vms.get(&vm_id(*vm)).map(|vm| vm.recovery.availability_revision),
                note: None,
            }];
            Command::ReportVms(ReportVms { node, boot_id, sequence: n, reports })
        }
        Step::Release { vm, deleted, stale } => {
            let (node, epoch, _) = claim(state, *vm, *stale);
            let cause = if *deleted {
                ReleaseCause::Deleted
            } else {
                ReleaseCause::BuildFailed { reason: "no luck".into() }
            };
            Command::Released(Released { node, vm: vm_id(*vm), epoch, cause })
        }
    }
}

pub fn claim(state: &State, vm: u8, stale: bool) -> (NodeId, Epoch, u64) {
    let back = u64::from(stale);
    state.vms.get(&vm_id(vm)).map_or((NodeId(1), Epoch(Revision(0)), 1), |vm| match &vm.claim {
        Some(claim) => (claim.node, Epoch(Revision(claim.epoch.0.0.saturating_sub(back))), vm.power.run),
        None => (NodeId(1), Epoch(Revision(back)), vm.power.run),
    })
}

/// The latest operation on a VM, which may have finished.
fn operation(state: &State, vm: u8) -> OperationId {
    let on_vm = state.operations.values().filter(|operation| operation.vm() == Some(vm_id(vm)));
    on_vm.max_by_key(|operation| operation.began).map(|operation| operation.id).unwrap_or_default()
}

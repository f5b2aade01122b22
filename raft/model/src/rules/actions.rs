//! Decides which actions a VM allows. Refusals, `allowed_actions` in REST and the manual all come from one [`TABLE`].
//!
//! A handler can still refuse an allowed action because of its arguments, a quota or the capacity of a node.

mod phase;
mod table;

pub use self::phase::VmPhase;
pub use self::table::{Row, TABLE, VmAction};
use crate::records::vm::{TaskState, Vm, VmStatus, WantPower};
use crate::rules::disk_faults::{obstacle_to_copy, obstacle_to_start, unrecognised_storage};
use crate::rules::holds;
use crate::rules::hypervisors::stranded;
use crate::rules::lost_disks::{self, is_empty, needs_node};
use crate::rules::names::qualified_name;
use crate::rules::screen::{Drive, eject_first, has_iso_disk};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;
use crate::values::reply::Reason;
use crate::values::version::Feature;

/// A fact about a VM that its basic phase leaves open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The VM should be on, or has not finished stopping.
    On,
    /// The VM should be off.
    Off,
    /// The VM should be off, or cannot start because the hypervisor of its node does not work.
    OffOrStranded,
    /// The VM should be off, or has neither a node nor disks.
    OffOrLost,
    /// The guest is running.
    Booted,
    /// The VM should be off, or has failed to build on a node.
    CanRetry,
    InError,
    /// A job has stopped the VM and will start it again.
    StartsAfterJob,
    /// A cold migration has stopped the VM and will start it again.
    StartsAfterMigration,
    /// A drain has stopped the VM, and its end will start it again.
    StartsAfterDrain,
    /// Holm will start the VM again after a failure.
    AwaitsRetry,
}

/// A fact that an action needs in every phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requirement {
    Unprotected,
    /// The VM is not protected, or it has no disk that it must keep.
    DiskUnprotected,
    /// The VM is not protected, or it has lost its disks.
    UnprotectedOrEmpty,
    NodeDown,
    InCell,
    InRescue,
    /// The VM has neither an installer nor a CD.
    NoIso,
    /// The VM has no ISO outside a CD drive.
    NoIsoDisk,
    /// Every volume that is made from an image has its data.
    VolumesFilled,
    /// No clone is copying the VM's disks.
    NoUnfinishedClone,
    /// No disk that the guest needs is missing.
    DisksPresent,
    /// The VM neither awaits its restore nor has a hold.
    NotHeld,
    /// The files of all disks are as their records describe them.
    DisksMatch,
    /// The VM's node has the file system that it expects.
    StorageRecognised,
}

impl VmAction {
    pub fn row(self) -> &'static Row {
        TABLE.iter().find(|row| row.action == self).expect("every action has a row")
    }

    pub fn as_str(self) -> &'static str {
        self.row().name
    }
}

impl Condition {
    fn holds(self, state: &State, vm: &Vm) -> bool {
        let is_off = vm.power.want == WantPower::Off;
        match self {
            Self::On => !is_off || vm.task_state == Some(TaskState::PoweringOff),
            Self::Off => is_off,
            Self::OffOrStranded => {
                is_off || state.supports(Feature::LostDisks) && stranded(state, vm).is_some()
            }
            Self::OffOrLost => is_off || needs_node(state, vm),
            Self::Booted => matches!(vm.status, VmStatus::Active | VmStatus::Paused),
            Self::CanRetry => is_off || !vm.excluded.is_empty(),
            Self::AwaitsRetry => vm.recovery.retry_at.is_some(),
            Self::InError => vm.status == VmStatus::Error,
            Self::StartsAfterJob => state.operation_on(vm).is_some_and(|operation| operation.starts_vm),
            Self::StartsAfterMigration => {
                state.supports(Feature::CancelledStarts) && Self::StartsAfterJob.holds(state, vm)
            }
            Self::StartsAfterDrain => {
                state.supports(Feature::CancelledStarts) && vm.recovery.stopped_for.is_some()
                    || state.is_off_for_shutdown(vm)
            }
        }
    }
}

impl Requirement {
    fn holds(self, state: &State, vm: &Vm) -> bool {
        match self {
            Self::Unprotected => !state.is_protected(vm),
            Self::DiskUnprotected => !state.is_protected(vm) || vm.spec.is_movable(),
            Self::UnprotectedOrEmpty => !state.is_protected(vm) || is_empty(state, vm),
            Self::NodeDown => {
                vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)).is_none_or(|node| !node.up)
            }
            Self::VolumesFilled => state.local_volumes_of(vm).all(|(volume, _)| volume.file.image.is_none()),
            Self::NoUnfinishedClone => state.cloning_of(vm).is_none(),
            Self::DisksPresent => obstacle_to_start(state, vm).is_none(),
            Self::NotHeld => hold(state, vm).is_none(),
            Self::StorageRecognised => unrecognised_storage(state, vm).is_none(),
            Self::DisksMatch => obstacle_to_copy(state, vm).is_none(),
            Self::InCell => state.top.is_some(),
            Self::NoIso => vm.isos().next().is_none(),
            Self::NoIsoDisk => !has_iso_disk(vm),
            Self::InRescue => VmPhase::additional(state, vm).any(|phase| phase == VmPhase::Rescued),
        }
    }

    fn refusal(self, state: &State, vm: &Vm, name: &str) -> Message {
        match self {
            Self::Unprotected | Self::DiskUnprotected | Self::UnprotectedOrEmpty => {
                codes::vm_protected(&name)
            }
            Self::NodeDown => {
                let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
                codes::evacuated_node_is_up(&node.map_or("", |node| node.name.as_str()))
            }
            Self::VolumesFilled => codes::vm_has_unfilled_volume(&name),
            Self::NoUnfinishedClone => {
                let copy = state.cloning_of(vm).expect("the requirement is not met");
                codes::vm_being_cloned(&name, &copy.target.name, &copy.id)
            }
            Self::DisksPresent => obstacle_to_start(state, vm).unwrap_or_default(),
            Self::NotHeld => hold(state, vm).unwrap_or_default(),
            Self::StorageRecognised => unrecognised_storage(state, vm).unwrap_or_default(),
            Self::DisksMatch => obstacle_to_copy(state, vm).unwrap_or_default(),
            Self::InCell => codes::vm_not_in_a_cell(&name),
            Self::InRescue => codes::vm_not_rescued(&name),
            Self::NoIso if vm.iso.is_none() => eject_first(vm, Drive::Second),
            Self::NoIso if !has_iso_disk(vm) => eject_first(vm, Drive::First),
            Self::NoIso | Self::NoIsoDisk => codes::vm_has_iso(&name),
        }
    }
}

fn hold(state: &State, vm: &Vm) -> Option<Message> {
    let loss = lost_disks::obstacle(state, vm).filter(|_| state.supports(Feature::AwaitedLosses));
    loss.or_else(|| holds::obstacle(state, vm))
}

impl Row {
    fn unmet_requirement(&self, state: &State, vm: &Vm) -> Option<Requirement> {
        self.requires.iter().copied().find(|requirement| !requirement.holds(state, vm))
    }

    /// The first phase of the VM that does not allow the action.
    fn forbidding_phase(&self, state: &State, vm: &Vm) -> Option<VmPhase> {
        let allows = |phase: &VmPhase| {
            self.phases.contains(phase)
                || self.conditional.iter().any(|(of, condition)| of == phase && condition.holds(state, vm))
        };
        VmPhase::additional(state, vm).chain([VmPhase::basic(vm)]).find(|phase| !allows(phase))
    }

    fn allows(&self, state: &State, vm: &Vm) -> bool {
        self.forbidding_phase(state, vm).is_none() && self.unmet_requirement(state, vm).is_none()
    }
}

/// The actions that the VM allows now, in the order of the table.
pub fn allowed<'a>(state: &'a State, vm: &'a Vm) -> impl Iterator<Item = VmAction> + 'a {
    TABLE.iter().filter(move |row| row.allows(state, vm)).map(|row| row.action)
}

/// Checks that the VM allows `action` now.
///
/// # Errors
/// [`Reason::WrongState`], which names the VM's phase and the next command.
pub fn check(state: &State, action: VmAction, vm: &Vm) -> Result<(), Reason> {
    let (row, name) = (action.row(), || qualified_name(&vm.project, &vm.name));
    // A requirement comes first, so that a user does not stop a VM only to learn that it is protected.
    let message = match (row.unmet_requirement(state, vm), row.forbidding_phase(state, vm)) {
        (Some(requirement), _) => requirement.refusal(state, vm, &name()),
        (None, Some(phase)) => refusal(state, row, vm, phase, &name()),
        (None, None) => return Ok(()),
    };
    Err(Reason::WrongState { message })
}

fn refusal(state: &State, row: &Row, vm: &Vm, phase: VmPhase, name: &str) -> Message {
    match (row.action, phase) {
        (VmAction::Start, VmPhase::Waiting) => codes::vm_already_building(&name),
        (VmAction::Start, VmPhase::Building | VmPhase::Starting | VmPhase::Running) => {
            codes::vm_already_on(&name)
        }
        (VmAction::Stop, VmPhase::Building | VmPhase::Stopped | VmPhase::Failed) => {
            codes::vm_already_off(&name)
        }
        (VmAction::ResetState, VmPhase::Running | VmPhase::Paused | VmPhase::Stopped) => {
            codes::reset_not_needed(&name)
        }
        (VmAction::Restore, VmPhase::Running) => codes::restore_needs_vm_off(&name),
        (_, VmPhase::Restoring) => {
            let advice = state.operation_on(vm).and_then(|operation| operation.advice());
            codes::restore_unfinished(&name, &advice.unwrap_or_default())
        }
        _ => codes::action_not_allowed(
            &name,
            &row.name,
            &phase.as_str(),
            &next_step(state, row, vm, phase, name),
        ),
    }
}

/// The commands that change a VM's basic phase, each with the phase that it leads to.
const TRANSITIONS: [(VmAction, VmPhase); 3] = [
    (VmAction::Resume, VmPhase::Running),
    (VmAction::Start, VmPhase::Running),
    (VmAction::Stop, VmPhase::Stopped),
];

/// The command that leads from `phase` to one that allows the action of `row`.
fn next_step(state: &State, row: &Row, vm: &Vm, phase: VmPhase, name: &str) -> Message {
    let settled = if vm.power.want == WantPower::On { VmPhase::Running } else { VmPhase::Stopped };
    match (phase, vm.operation) {
        (VmPhase::Copying | VmPhase::Replacing | VmPhase::Migrating, Some(operation)) => {
            codes::next_wait_for_operation(&operation)
        }
        (VmPhase::Rescued, _) => codes::next_run(&VmAction::Unrescue.as_str(), &name),
        (VmPhase::Waiting, _) => codes::next_explain(&name),
        (VmPhase::Building | VmPhase::Starting | VmPhase::Stopping | VmPhase::Leaving, _)
            if row.phases.contains(&settled) =>
        {
            codes::next_wait(&name)
        }
        (VmPhase::Paused, _) if row.action == VmAction::Start => {
            codes::next_run(&VmAction::Resume.as_str(), &name)
        }
        (VmPhase::Stopped, _) if row.action == VmAction::Resume => {
            codes::next_run(&VmAction::Start.as_str(), &name)
        }
        _ => {
            let helps = |(action, then): &&(VmAction, VmPhase)| {
                *action != row.action && row.phases.contains(then) && action.row().allows(state, vm)
            };
            match TRANSITIONS.iter().find(helps) {
                Some((action, _)) => codes::next_run(&action.as_str(), &name),
                None => codes::next_show(&name),
            }
        }
    }
}

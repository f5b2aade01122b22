//! The goals and steps behind `Holm-Wait`.
//!
//! The functions describe unfinished work, and never its result. The daemon puts their descriptions into its responses, and the
//! CLI uses them with earlier daemons, which lack these steps.

use serde::{Deserialize, Serialize};

use crate::operation::WaitStatus;
use crate::replication::state;
use crate::sentences::unprotected_reason;
use crate::volume::status;
use crate::{Availability, DrainAction, DrainProgress, Vm, VmStatus, Volume, text};

/// The result of an operation whose work has succeeded, but whose VM has not started afterwards.
pub const NOT_STARTED: &str = "not_started";

/// The result of a drain that has done its work, but whose node cannot be switched off.
pub const MUST_STAY_ON: &str = "must_stay_on";

/// The values of `progress.step` that clients act on. The state is `running` in all of them.
pub mod step {
    pub const WAITING_FOR_NODE: &str = "waiting_for_node";
    /// No node or cell accepts the VM. The message has the reason.
    pub const QUEUED: &str = "queued";
    /// The change takes effect when the VM is restarted or resumed. Clients stop here without an error.
    pub const NEEDS_RESTART: &str = "needs_restart";
    /// The work continues when a node or a cell returns.
    pub const NODE_DOWN: &str = "node_down";
    /// A drain cannot move its remaining VMs.
    pub const BLOCKED: &str = "blocked";
    pub const FILLING_COPY: &str = "filling_copy";
    /// The second copy needs more than time.
    pub const COPY_BLOCKED: &str = "copy_blocked";
}

/// The state in which a request about a VM is complete. Tokens contain these names, and outlive an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VmGoal {
    Running,
    Off,
    Paused,
    Gone,
    /// The VM is on or off, without a task or an error.
    Settled,
    /// As `Settled`, and the node has confirmed the VM's hardware.
    Reconfigured,
    /// As `Settled`, after a new report of the node.
    Reported,
    /// The VM is on, and has booted this system.
    Booted(System),
    /// As `Settled`, and a VM with two copies would survive the failure of a node. Releases up to 0.5.0 lack this goal.
    Protected,
    /// As `Settled`, and the node has confirmed this drive of a running guest. Releases up to 0.5.0 lack this goal.
    Cd(u8),
}

impl VmGoal {
    const NAMED: [(&str, Self); 7] = [
        ("running", Self::Running),
        ("off", Self::Off),
        ("paused", Self::Paused),
        ("deleted", Self::Gone),
        ("protected", Self::Protected),
        ("cd-1", Self::Cd(1)),
        ("cd-2", Self::Cd(2)),
    ];

    /// The goal with this name in `Holm-Goal`.
    pub fn named(name: &str) -> Option<Self> {
        Self::NAMED.into_iter().find(|(own, _)| *own == name).map(|(_, goal)| goal)
    }

    pub fn name(self) -> Option<&'static str> {
        Self::NAMED.into_iter().find(|(_, goal)| *goal == self).map(|(name, _)| name)
    }
}

/// The system that a VM boots.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum System {
    #[default]
    Own,
    Rescue,
}

/// The work that remains before `vm` can be compared with `goal`.
pub fn of_vm(vm: &Vm, goal: VmGoal) -> Option<WaitStatus> {
    let is_down = vm.node_up == Some(false);
    let work = match (goal, vm.status, vm.task_state) {
        (VmGoal::Gone, ..) => "deleting".to_owned(),
        (_, VmStatus::Deleting, _) => return None,
        // No node has to confirm the change.
        (VmGoal::Reconfigured | VmGoal::Cd(_), VmStatus::Build, _) if vm.node.is_none() => return None,
        (_, _, Some(task)) => task.to_string(),
        (_, VmStatus::Build | VmStatus::Migrating, _) => vm.status.to_string(),
        // The status is the last one that the node reported.
        (VmGoal::Running | VmGoal::Booted(_), VmStatus::Active, _) if is_down => vm.status.to_string(),
        (VmGoal::Reported, ..) if vm.node.is_some() && vm.observed.is_none() => {
            "waiting for the node's report".to_owned()
        }
        (VmGoal::Paused, VmStatus::Active, _) if vm.pause_requested => "pausing".to_owned(),
        (VmGoal::Running, VmStatus::Paused, _) if !vm.pause_requested && vm.fault.is_none() => {
            "resuming".to_owned()
        }
        (VmGoal::Reconfigured, ..) => {
            let change = vm.pending.as_ref().filter(|change| !change.has_failed())?;
            if let Some(reason) = &change.reason {
                let verb = if change.needs_restart { "reboot" } else { "resume" };
                let waiting = WaitStatus::running(
                    step::NEEDS_RESTART,
                    format!("the change is pending, because {reason}"),
                );
                return Some(
                    waiting.advise(Some(format!("To apply it, run `holm vm {verb} {}`", typed_name(vm)))),
                );
            }
            format!("changing the hardware ({})", change.changes.join(", "))
        }
        (VmGoal::Cd(drive), VmStatus::Active | VmStatus::Paused, _) => {
            vm.pending_cd(drive).filter(|change| change.failure.is_none())?;
            format!("changing the CD in drive {drive}")
        }
        (VmGoal::Protected, status, _) if status != VmStatus::Error => return of_copies(vm),
        _ => return None,
    };
    // A failover VM restarts on another node by itself.
    Some(if is_down && vm.availability_in_force != Some(Availability::Failover) {
        vm_down(vm)
    } else {
        working(vm, work)
    })
}

/// The sentences for a VM whose start has failed, if Holm will try again.
pub fn retry_notice(vm: &Vm) -> Option<String> {
    (vm.status == VmStatus::Error && vm.starts_again && vm.recovery.next_restart_at.is_some()).then(|| {
        format!("Holm will try again to start the VM. To keep it off, run `holm vm stop {}`", typed_name(vm))
    })
}

/// The name of `vm` in a command.
pub fn typed_name(vm: &Vm) -> String {
    match vm.project.as_str() {
        "default" => vm.full_name(),
        project => format!("{} --project {project}", vm.full_name()),
    }
}

fn working(vm: &Vm, mut text: String) -> WaitStatus {
    if let Some(node) = &vm.node {
        let cell = vm.cell.as_ref().map(|cell| format!("{cell}/")).unwrap_or_default();
        text += &format!(" on {cell}{node}");
    }
    if vm.node_up == Some(false) {
        text += ", which does not respond";
    }
    // The step of an earlier run does not describe this one.
    if let Some(step) = vm.observed.as_ref().filter(|it| it.run == vm.run).and_then(|it| it.step.as_ref()) {
        text += &format!(": {step}");
    }
    let fault = vm.fault.as_ref().filter(|_| vm.status == VmStatus::Build);
    if vm.fits_nowhere() {
        let reasons: Vec<_> =
            vm.refusals.iter().map(|it| format!("{}: {}: {}", it.node, it.by, it.message)).collect();
        text += &format!(", no node fits yet ({})", reasons.join("; "));
    } else if let Some(fault) = fault {
        text += &format!(": {}", fault.message);
    }
    let name = typed_name(vm);
    if vm.fits_nowhere() || (fault.is_some() && vm.node.is_none()) {
        return WaitStatus::running(step::QUEUED, text)
            .advise(Some(format!("Run `holm vm explain {name}` for advice")));
    }
    WaitStatus::running(step::WAITING_FOR_NODE, text)
        .advise(Some(format!("For details, run `holm vm show {name}`")))
}

/// The wait for `subject`, whose node is down.
pub fn node_down(subject: &str, node: &str) -> WaitStatus {
    let message =
        format!("{subject} is on node {node}, which is down. The request is queued until {node} returns");
    WaitStatus::running(step::NODE_DOWN, message)
}

/// The wait for a VM whose node or cell is down.
pub fn vm_down(vm: &Vm) -> WaitStatus {
    let subject = format!("VM `{}`", vm.name);
    if let Some(cell) = vm.cell.as_ref().filter(|_| vm.cell_up != Some(true)) {
        let message = format!(
            "{subject} is in cell {cell}, which is disconnected. The request is queued until the cell reconnects"
        );
        let next_step = "Run `holm cell list` to see the last contact with the cell";
        return WaitStatus::running(step::NODE_DOWN, message).advise(Some(next_step.to_owned()));
    }
    node_down(&subject, vm.node.as_deref().unwrap_or("?")).advise(Some(format!(
        "If the machine is off, run `holm vm evacuate {} --confirm-node-off` to take the VM from that node. The VM then \
         loses its root disk, so restore it with `holm backup restore --all`",
        typed_name(vm)
    )))
}

fn of_copies(vm: &Vm) -> Option<WaitStatus> {
    // The summary of a disconnected cell does not describe the copies.
    if vm.copies.is_none() && vm.cell_up == Some(false) {
        return Some(vm_down(vm));
    }
    let copies = vm.replication.as_deref().filter(|it| !it.survives_failure)?;
    let is_blocked = copies.refusal.is_some()
        || copies.copies.iter().any(|copy| copy.problem.is_some() || !copy.node_up)
        || [state::RESTART_NEEDED, state::IN_DOUBT, state::REMOVING].contains(&copies.state.as_str());
    let message = format!(
        "{}, but would not survive the failure of a node yet: {}",
        vm.status,
        unprotected_reason(copies)
    );
    let next_step =
        format!("The cluster keeps trying. Run `holm vm copies show {}` to check", typed_name(vm));
    Some(
        WaitStatus::running(if is_blocked { step::COPY_BLOCKED } else { step::FILLING_COPY }, message)
            .advise(Some(next_step)),
    )
}

/// The work that remains on the file of `volume`, unless that has a problem.
pub fn of_volume(volume: &Volume) -> Option<WaitStatus> {
    let busy = [status::ATTACHING, status::DETACHING, status::GROWING, status::DELETING, status::RESTORING];
    if volume.problem.is_some() || !busy.contains(&volume.status.as_str()) {
        return None;
    }
    Some(match volume.node.as_ref().filter(|_| volume.node_up == Some(false)) {
        Some(node) => volume_down(&volume.name, node),
        None => WaitStatus::running(step::WAITING_FOR_NODE, volume.status.as_str())
            .advise(Some(format!("Check it with `holm volume show {}`", volume.id))),
    })
}

pub fn volume_down(name: &str, node: &str) -> WaitStatus {
    node_down(&format!("volume `{name}`"), node).advise(Some(format!(
        "If the machine is permanently off, run `holm node remove {node} --confirm-node-off`. All data on the node is then lost"
    )))
}

/// The work that remains on the move of `vm` to another cell.
pub fn of_move(vm: &Vm) -> Option<WaitStatus> {
    let Some(moving) = &vm.cell_move else { return of_vm(vm, VmGoal::Settled) };
    moving.under_way.then(|| match vm.node_up {
        Some(false) => vm_down(vm),
        _ => WaitStatus::running("moving", format!("moving to cell {}: {}", moving.to, moving.message)),
    })
}

/// The work that remains before a cluster can be closed.
pub fn of_keys(has_authority: bool, without_key: &[&str]) -> Option<WaitStatus> {
    let message = match without_key {
        [] if has_authority => return None,
        [] => "waiting for the certificate authority".to_owned(),
        nodes => format!("waiting for a key on {}", nodes.join(", ")),
    };
    Some(WaitStatus::running("making_keys", message))
}

/// The work that remains in a rotation. `waiting` has each node that needs a new key, and whether it is up.
pub fn of_rotation(needs_authority: bool, waiting: &[(&str, bool)]) -> Option<WaitStatus> {
    let up: Vec<&str> = waiting.iter().filter(|(_, is_up)| *is_up).map(|(name, _)| *name).collect();
    Some(match &up[..] {
        _ if needs_authority => {
            WaitStatus::running("replacing_keys", "waiting for the new certificate authority")
        }
        [] => WaitStatus::running(step::NODE_DOWN, format!("{} is down", waiting.first()?.0)),
        up => WaitStatus::running("replacing_keys", format!("waiting for a new key on {}", up.join(", "))),
    })
}

/// The work that remains in a drain.
pub fn of_drain(drain: &DrainProgress) -> Option<WaitStatus> {
    let is_blocked = match &drain.migration {
        Some(options) => options.blocked,
        None => {
            let mut open = drain.left.iter().filter(|vm| vm.next != DrainAction::Kept).peekable();
            open.peek().is_some() && open.all(|vm| vm.next == DrainAction::Stuck)
        }
    };
    let step = match (drain.node_up, is_blocked) {
        (false, _) => step::NODE_DOWN,
        (true, true) => step::BLOCKED,
        (true, false) => "draining",
    };
    (!drain.done).then(|| WaitStatus::running(step, left_in_words(drain)))
}

/// Number of VMs that are left, by their next step: `3 left: 2 leaving, 1 stuck`.
pub fn left_in_words(drain: &DrainProgress) -> String {
    const ALL: [DrainAction; 6] = [
        DrainAction::Leaving,
        DrainAction::Moves,
        DrainAction::Stopping,
        DrainAction::Stops,
        DrainAction::Stuck,
        DrainAction::Kept,
    ];
    let of = |next| drain.left.iter().filter(|left| left.next == next).count();
    let words = |next| match next {
        DrainAction::Leaving => "leaving",
        DrainAction::Moves => "waiting to move",
        DrainAction::Stopping => "shutting down",
        DrainAction::Stops => "waiting to shut down",
        DrainAction::Stuck => "blocking the drain",
        DrainAction::Kept => "kept",
    };
    let counts = ALL.map(|next| (of(next), words(next)));
    let counts =
        counts.iter().filter(|(count, _)| *count > 0).map(|(count, words)| format!("{count} {words}"));
    let counts: Vec<_> = counts.collect();
    match counts.is_empty() {
        true => "no VMs left".into(),
        false => format!("{} left: {}", text::count(drain.left.len(), "VM"), counts.join(", ")),
    }
}

//! The problems of VMs.

use super::verdict::{Verdict, has_planned_work};
use crate::records::alert::{AlertKind, NO_BACKUP_TAG, Subject};
use crate::records::backup::DAY_MS;
use crate::records::cluster_policy::FAILOVER_NODES_MIN;
use crate::records::node::Node;
use crate::records::vm::{
    Availability, ObservedState, RESTART_WINDOW_MS, RESTARTS_MAX, TaskState, Vm, VmStatus, WantPower,
};
use crate::rules::backups::covers;
use crate::rules::disk_faults::obstacle_to_copy;
use crate::rules::fitness;
use crate::rules::lan_addresses;
use crate::rules::names::qualified_name;
use crate::rules::replication::{ProtectionState, protection};
use crate::rules::risk::accepts_no_backup;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::Timestamp;
use crate::values::message::Message;
use crate::values::version::Feature;

/// How long a VM that has run before may take to start, in addition to the start delays on its node.
const START_MS: u64 = 300_000;

pub fn failed(_: &State, now: Timestamp, vm: &Vm) -> Verdict {
    // The retries of a crash loop share one alert.
    let is_looping = vm.recovery.restarts >= RESTARTS_MAX
        && vm.recovery.restarts_since.is_some_and(|at| now.since_ms(at) < RESTART_WINDOW_MS);
    if is_looping && vm.is_on() && vm.status != VmStatus::Error {
        return Verdict::Undecided;
    }
    if vm.status == VmStatus::Error { Verdict::Problem(failure(vm)) } else { clear_if_settled(vm) }
}

/// Apply begins the alert with the cause, so the VM's own record is used only without an alert.
pub fn failing_over(state: &State, _: Timestamp, vm: &Vm) -> Verdict {
    match vm.status {
        VmStatus::Error => Verdict::Undecided,
        _ if vm.recovery.failing_over
            && !state.alerts.firing.contains_key(&(AlertKind::VmFailedOver, Subject::Vm(vm.id))) =>
        {
            Verdict::Expected(codes::alert_vm_failing_over(&name(vm), &cause(vm)))
        }
        _ => clear_if_settled(vm),
    }
}

/// The VM is not in the requested state, and no other problem explains that.
pub fn stuck(state: &State, now: Timestamp, vm: &Vm) -> Verdict {
    if vm.task_state == Some(TaskState::Scheduling) && !vm.refusals.is_empty() {
        return Verdict::Problem(codes::problem_vm_fits_nowhere(&name(vm)));
    }
    let Some(node) = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)) else {
        return clear_if_settled(vm);
    };
    if !node.up {
        return match (vm.power.want == WantPower::On, has_planned_work(node, now)) {
            (true, true) => Verdict::Problem(codes::problem_vm_node_off(&name(vm), &node.name)),
            (true, false) => Verdict::Undecided,
            (false, _) => Verdict::Clear,
        };
    }
    // A step gets a fault when it is overdue, or when its node reports an obstacle.
    let step_since =
        vm.recovery.task_since.filter(|_| vm.task_state.is_some() && vm.status != VmStatus::Error);
    let obstacle = vm.fault.as_ref().filter(|fault| step_since.is_some_and(|since| fault.at > since));
    let restore = state.awaited_restore(vm).filter(|(it, _)| now.since_ms(it.started_at) > DAY_MS);
    match obstacle
        .map(|fault| fault.message.clone())
        .or_else(|| why_unknown(vm))
        .or_else(|| slow_start(state, now, vm, node))
        .or_else(|| restore.map(|_| codes::problem_restore_unfinished()))
    {
        Some(cause) => Verdict::Problem(codes::problem_vm_waits(&name(vm), &cause)),
        None => clear_if_settled(vm),
    }
}

/// A start that waits for its image or its storage reports progress, and so is never overdue.
fn slow_start(state: &State, now: Timestamp, vm: &Vm, node: &Node) -> Option<Message> {
    let starts_again = vm.status != VmStatus::Error
        && (vm.task_state == Some(TaskState::PoweringOn)
            || vm.task_state == Some(TaskState::Spawning) && vm.recovery.failing_over);
    let since = vm.recovery.task_since.filter(|_| starts_again && vm.is_on())?.max(node.up_changed_at);
    let late_ms = now.since_ms(since).checked_sub(START_MS)?;
    let delays_s: u64 = state.vms_on(node.id).map(|it| u64::from(it.spec.policies.start_delay_s)).sum();
    let step = match vm.observed.as_ref().map(|it| &it.state) {
        Some(ObservedState::Progress { step }) => step.as_str().into(),
        _ => codes::problem_no_progress(),
    };
    (late_ms >= delays_s * 1_000).then(|| codes::problem_start_is_slow(&node.name, &step))
}

/// The VM should run, but its node cannot write its disks or connect it.
pub fn impaired(state: &State, _: Timestamp, vm: &Vm) -> Verdict {
    let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
    let Some(node) = node.filter(|_| vm.is_on() || vm.status == VmStatus::Error) else {
        return clear_if_settled(vm);
    };
    if !node.up || vm.status == VmStatus::Error {
        return Verdict::Undecided;
    }
    fitness::impairment(state, vm).or_else(|| lan_addresses::conflict(state, vm)).into()
}

/// A VM that is off would meet the mismatch at its next start.
pub fn lan_mismatch(state: &State, now: Timestamp, vm: &Vm) -> Verdict {
    match vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)) {
        Some(node) if node.up => lan_addresses::mismatch(state, now, vm, node).into(),
        Some(_) => Verdict::Undecided,
        None => clear_if_settled(vm),
    }
}

/// The record keeps its last status while the node cannot determine the VM's state.
fn why_unknown(vm: &Vm) -> Option<Message> {
    let ObservedState::Unknown { reason } = &vm.observed.as_ref()?.state else { return None };
    (vm.is_on() && vm.status != VmStatus::Error).then(|| reason.as_str().into())
}

pub fn cannot_fail_over(state: &State, now: Timestamp, vm: &Vm) -> Verdict {
    let problem = |cause: &Message| codes::problem_no_failover(&name(vm), cause);
    if vm.spec.availability == Availability::Failover && state.nodes.len() < FAILOVER_NODES_MIN {
        return Verdict::Problem(problem(&codes::problem_too_few_nodes(&FAILOVER_NODES_MIN)));
    }
    let Some(protection) = protection(state, vm) else { return Verdict::Clear };
    match protection.reason {
        None => Verdict::Clear,
        Some(reason) if is_about_failover(&reason) || protection.state == ProtectionState::RestartNeeded => {
            unless_planned(state, now, vm, problem(&reason))
        }
        Some(_) => Verdict::Undecided,
    }
}

pub fn unprotected(state: &State, now: Timestamp, vm: &Vm) -> Verdict {
    let Some(protection) = protection(state, vm) else { return Verdict::Clear };
    let problem = |reason: &Message| codes::alert_vm_unprotected(&name(vm), reason);
    match (protection.state, protection.reason) {
        (ProtectionState::Protected | ProtectionState::Removing, _) | (_, None) => Verdict::Clear,
        // Both copies are current. An alert about this would hide a later loss of one.
        (_, Some(reason)) if is_about_failover(&reason) => Verdict::Clear,
        (ProtectionState::Resynchronising | ProtectionState::RestartNeeded, _) => Verdict::Undecided,
        // A new VM has no copies to lose.
        _ if vm.status == VmStatus::Build && !vm.keeps_disks() => Verdict::Undecided,
        (ProtectionState::Degraded, Some(reason)) => unless_planned(state, now, vm, problem(&reason)),
        (ProtectionState::Waiting | ProtectionState::InDoubt, Some(reason)) => {
            Verdict::Problem(problem(&reason))
        }
    }
}

fn unless_planned(state: &State, now: Timestamp, vm: &Vm, message: Message) -> Verdict {
    let members = vm.mirror.iter().flat_map(|mirror| mirror.members());
    match members.filter_map(|member| state.nodes.get(&member.node)).any(|node| has_planned_work(node, now)) {
        true => Verdict::Expected(message),
        false => Verdict::Problem(message),
    }
}

fn clear_if_settled(vm: &Vm) -> Verdict {
    if vm.task_state.is_none() && vm.status != VmStatus::Build { Verdict::Clear } else { Verdict::Undecided }
}

/// The message of an alert about a VM in ERROR.
pub fn failure(vm: &Vm) -> Message {
    codes::alert_vm_failed(&name(vm), &cause(vm))
}

fn cause(vm: &Vm) -> Message {
    vm.fault.as_ref().map_or_else(codes::cause_unknown, |fault| fault.message.clone())
}

pub fn snapshots_failing(state: &State, _: Timestamp, vm: &Vm) -> Verdict {
    let Some(schedule) = &vm.snapshots.schedule else { return Verdict::Clear };
    let cause = obstacle_to_copy(state, vm).or_else(|| Some(schedule.failure.as_ref()?.reason.clone()));
    cause.map_or(Verdict::Clear, |cause| Verdict::Problem(codes::alert_snapshots_failing(&name(vm), &cause)))
}

fn is_about_failover(reason: &Message) -> bool {
    reason.as_coded().is_some_and(|it| matches!(it.code(), "other_node_cannot_run" | "failover_not_in_force"))
}

pub fn backup_too_old(state: &State, now: Timestamp, vm: &Vm) -> Verdict {
    if !needs_backup(state, vm) {
        return Verdict::Clear;
    }
    let max_age_s = state.alerts.policy.backup_max_age_s;
    let is_too_old = |at: Timestamp| now.since_ms(at) > u64::from(max_age_s) * 1_000;
    let late = |unscheduled| Verdict::Problem(late_in_schedule(state, vm).unwrap_or(unscheduled));
    match state.backups.get(&vm.id) {
        Some(at) if is_too_old(*at) => late(codes::alert_backup_too_old(&name(vm), &max_age_s)),
        Some(_) => Verdict::Clear,
        // `holm vm backup` cannot save a VM without a node.
        None if vm.claim.is_none() => Verdict::Undecided,
        None if is_too_old(vm.created_at.max(state.alerts.enabled_at)) => {
            late(codes::alert_no_backup(&name(vm), &NO_BACKUP_TAG))
        }
        None => Verdict::Clear,
    }
}

fn late_in_schedule(state: &State, vm: &Vm) -> Option<Message> {
    let schedule = state.vault.schedules.values().find(|it| covers(state, Some(&it.settings), vm))?;
    let repository = &state.vault.repositories.get(&schedule.repository)?.name;
    let max_age_s = state.alerts.policy.backup_max_age_s;
    state
        .supports(Feature::ScheduleInAlert)
        .then(|| codes::alert_scheduled_backup_late(&name(vm), &max_age_s, &schedule.name, repository))
}

pub fn long_pause(state: &State, _: Timestamp, vm: &Vm) -> Verdict {
    let causes = crate::rules::pauses::warnings(state, vm);
    (!causes.is_empty()).then(|| codes::problem_causes(&causes)).into()
}

pub fn needs_backup(state: &State, vm: &Vm) -> bool {
    state.alerts.policy.backup_max_age_s > 0
        && !vm.metadata.tags.contains(NO_BACKUP_TAG)
        && !accepts_no_backup(state, vm)
}

pub fn name(vm: &Vm) -> String {
    qualified_name(&vm.project, &vm.name)
}

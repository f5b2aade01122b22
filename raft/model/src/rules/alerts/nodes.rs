//! The problems of nodes.

use super::verdict::{Readings, Verdict, has_planned_work};
use crate::records::alert::{AlertKind, Subject};
use crate::records::condition::problem_kind;
use crate::records::node::{LVM_GAP, LVM_UNKNOWN, Node};
use crate::records::shutdown::ShutdownPhase;
use crate::rules::disk_faults::{missing_besides_vms, unexplained};
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;
use crate::values::version::Feature;

/// How far below the threshold the use of a disk must fall to resolve its alert.
pub const DISK_MARGIN_PERCENT: u8 = 2;
/// A node that responds ends its fence within this time.
const UNFENCE_MS: u64 = 60_000;
const VMS_NAMED_MAX: usize = 10;

pub fn without_quorum(_: &State, readings: &Readings, _: AlertKind, node: &Node) -> Verdict {
    (readings.without_quorum == Some(node.id)).then(|| codes::alert_no_quorum(&node.name)).into()
}

pub fn stalled(_: &State, readings: &Readings, _: AlertKind, node: &Node) -> Verdict {
    let own = readings.stalled.as_ref().filter(|(id, _)| *id == node.id);
    own.map(|(_, cause)| codes::problem_writes_stalled(&node.name, cause)).into()
}

pub fn down(state: &State, readings: &Readings, _: AlertKind, node: &Node) -> Verdict {
    match node.up {
        true => Verdict::Clear,
        false if has_planned_work(node, readings.now) => {
            Verdict::Expected(codes::problem_planned_absence(&node.name))
        }
        false if is_powering_off(state) => Verdict::Undecided,
        false => Verdict::Problem(absence(state, node)),
    }
}

/// Names the VMs that wait for the node, because they get no alert of their own.
fn absence(state: &State, node: &Node) -> Message {
    let waiting = state.vms_on(node.id).filter(|vm| vm.should_run() && !vm.yields_to_fence());
    let mut vms: Vec<Message> = waiting.map(|vm| super::vms::name(vm).into()).collect();
    if vms.is_empty() || !state.supports(Feature::FitNodes) {
        return codes::alert_node_down(&node.name);
    }
    let more = vms.split_off(vms.len().min(VMS_NAMED_MAX)).len();
    vms.extend((more > 0).then(|| codes::more(&more)));
    codes::alert_node_down_with_vms(&node.name, &vms)
}

pub fn unusable(_: &State, _: &Readings, kind: AlertKind, node: &Node) -> Verdict {
    if_up(node, causes(kind, node).next().map(|cause| codes::alert_node_unusable(&node.name, &cause)).into())
}

/// The problem lasts until the VMs have returned.
pub fn on_battery(state: &State, _: &Readings, kind: AlertKind, node: &Node) -> Verdict {
    let is_firing = state.alerts.firing.contains_key(&(kind, Subject::Node(node.id)));
    let has_stopped_vms = state.shutdown.as_ref().is_some_and(|it| {
        it.is_for_battery
            && it.phase != ShutdownPhase::Ended
            && (is_firing || it.on_battery.contains(&node.id))
    });
    match causes(kind, node).next().filter(|_| node.up) {
        Some(cause) => Verdict::Problem(codes::alert_on_battery(&node.name, &cause)),
        None if has_stopped_vms => Verdict::Problem(codes::problem_outage(&node.name)),
        None => if_up(node, Verdict::Clear),
    }
}

/// The node's conditions of this kind.
pub fn conditions(_: &State, readings: &Readings, kind: AlertKind, node: &Node) -> Verdict {
    let all: Vec<_> = causes(kind, node).chain(lasting_fence(readings, kind, node)).collect();
    if_up(node, (!all.is_empty()).then(|| codes::problem_of_node(&node.name, &all)).into())
}

pub fn disk_filling(state: &State, readings: &Readings, _: AlertKind, node: &Node) -> Verdict {
    let limit = state.alerts.policy.disk_percent;
    match readings.disk_percent.get(&node.id).filter(|_| node.up) {
        Some(used) if *used >= limit => Verdict::Problem(codes::alert_disk_filling(&node.name, used)),
        Some(used) if *used <= limit.saturating_sub(DISK_MARGIN_PERCENT) => Verdict::Clear,
        Some(_) | None => Verdict::Undecided,
    }
}

pub fn disk_missing(state: &State, _: &Readings, _: AlertKind, node: &Node) -> Verdict {
    if_up(node, missing_besides_vms(state, node.id).next().into())
}

pub fn disk_unrecorded(state: &State, _: &Readings, _: AlertKind, node: &Node) -> Verdict {
    if_up(node, unexplained(state, node.id).into_iter().next().into())
}

/// Each cause of a node's problem as a message of its own. An alert has only the first, or joins them.
pub fn details(state: &State, readings: &Readings, kind: AlertKind, node: &Node) -> Vec<Message> {
    match kind {
        AlertKind::DiskMissing => missing_besides_vms(state, node.id).collect(),
        AlertKind::DiskUnrecorded => unexplained(state, node.id),
        _ => {
            let fence =
                lasting_fence(readings, kind, node).map(|it| codes::problem_of_node(&node.name, &vec![it]));
            let own = node.conditions().filter(|(name, _)| node.up && problem_kind(name) == Some(kind));
            own.map(|(name, it)| codes::problem_condition(&node.name, &name, &it.message))
                .chain(fence)
                .collect()
        }
    }
}

fn lasting_fence(readings: &Readings, kind: AlertKind, node: &Node) -> Option<Message> {
    let has_lasted = node.fence.is_some() && readings.now.since_ms(node.up_changed_at) > UNFENCE_MS;
    (kind == AlertKind::NodeDegraded && node.up && has_lasted).then(codes::problem_still_fenced)
}

fn causes(kind: AlertKind, node: &Node) -> impl Iterator<Item = Message> {
    node.conditions().filter(move |(name, _)| problem_kind(name) == Some(kind)).map(|(_, it)| it.message)
}

/// The report of a node that is down is outdated.
fn if_up(node: &Node, verdict: Verdict) -> Verdict {
    if node.up { verdict } else { Verdict::Undecided }
}

fn is_powering_off(state: &State) -> bool {
    state.shutdown.as_ref().is_some_and(|it| it.phase == ShutdownPhase::Off && it.powers_off)
}

pub fn lvm_unfiltered(_: &State, _: &Readings, _: AlertKind, node: &Node) -> Verdict {
    let reported = |name| node.report.as_ref()?.capabilities.get(name);
    match reported(LVM_UNKNOWN) {
        Some(_) => Verdict::Undecided,
        None => reported(LVM_GAP).map(|gap| codes::problem_lvm_unfiltered(&node.name, gap)).into(),
    }
}

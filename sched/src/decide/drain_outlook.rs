//! The VMs left on nodes that are being drained, and the next step of each: the drain controller acts by this outlook,
//! and people are shown it. Drains that migrate have their own plan, in `migrating_drain.rs`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use holm_model::group::{GroupPolicy, ServerGroup};
use holm_model::node::{Drain as Request, DrainPinned, Node};
pub use holm_model::switch_off::may_run;
use holm_model::vm::{Availability, HostReason, Vm, VmStatus, WantPower};
use holm_model::{GroupId, NodeId, State, VmId};

use crate::decide::queue::run;
use crate::decide::reasons::{REASONS_MAX, Reasons};
use crate::decide::select::Batch;
use crate::decide::shape::ChosenHost;
use crate::decide::{migrating_drain, other_copy};
use crate::rules::policy::Policy;

/// A VM that still runs, or may run, on a node that is being drained.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemainingVm<'a> {
    pub vm: &'a Vm,
    pub node: NodeId,
    pub next: DrainAction,
}

/// The next step of a VM that is left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainAction {
    /// The VM is being moved, migrated or deleted.
    Leaving,
    /// The VM leaves when those before it have; `to` has room for it now.
    Moves { to: NodeId },
    /// The VM is replicated, and moves when its copy on `to` is current.
    AwaitsCopy { to: NodeId },
    /// The VM fits on no other host.
    Stuck,
    /// The VM is being shut down.
    Stopping,
    /// The VM is shut down when those before it are off.
    Stops,
    /// The VM runs on.
    Kept,
}

/// The VMs left on all nodes that are being drained, and the hosts they may go to.
pub struct DrainOutlook<'a> {
    /// The VMs that are left, in the order in which they go.
    pub left: Vec<RemainingVm<'a>>,
    /// The hosts as they will be once all VMs have left that find room.
    pub batch: Batch<'a>,
    state: &'a State,
}

impl<'a> DrainOutlook<'a> {
    /// Works out the outlook. VMs that wait for a host, and VMs that leave one already, get their room first.
    pub fn new(state: &'a State, policy: &'a Policy, withheld: &BTreeSet<NodeId>) -> Self {
        let mut batch = run(state, policy, withheld).batch;
        let groups = leaving_groups(state);
        batch.leave(groups.values().flatten().map(|vm| vm.id));
        for vm in state.vms.values().filter(|vm| vm.claim.is_some() && vm.recovery.vacate.is_some()) {
            batch.place(vm);
        }
        let mut vms: Vec<_> = draining(state)
            .filter(|(_, request)| request.migration.is_none())
            .flat_map(|(node, request)| state.vms_on(node.id).map(move |vm| (vm, node.id, request)))
            .filter(|(vm, ..)| may_run(vm) || state.migration_of(vm).is_some())
            .collect();
        vms.sort_by_key(|(vm, ..)| {
            let of = &vm.spec;
            (Reverse(of.scheduling.priority), Reverse(of.policies.start_order), vm.created_at, vm.id)
        });
        let mut known = BTreeMap::new();
        let left = vms.into_iter().map(|(vm, node, request)| {
            let group = vm.spec.scheduling.group.and_then(|group| groups.get(&group));
            let next = match known.remove(&vm.id) {
                _ if state.migration_of(vm).is_some() => DrainAction::Leaving,
                Some(next) => next,
                None if group.is_some() && vm.recovery.vacate.is_none() => {
                    let group = group.into_iter().flatten().copied();
                    known.extend(move_together(&mut batch, group.filter(|vm| vm.recovery.vacate.is_none())));
                    known.remove(&vm.id).unwrap_or(DrainAction::Stuck)
                }
                None => next(&mut batch, vm, request),
            };
            let next = match other_copy::node(state, vm) {
                Some(to) if next == DrainAction::Stuck && other_copy::awaited(state, vm).is_some() => {
                    DrainAction::AwaitsCopy { to: to.id }
                }
                _ => next,
            };
            RemainingVm { vm, node, next }
        });
        Self { left: left.collect(), state, batch }
    }

    /// Why hosts refuse a VM that is stuck or waits for its copy, with the messages of some hosts.
    pub fn reasons(&self, left: &RemainingVm<'a>) -> Reasons {
        self.reasons_of(left, REASONS_MAX)
    }

    /// [`DrainOutlook::reasons`] with the messages of about `worded` hosts.
    pub(crate) fn reasons_of(&self, left: &RemainingVm<'a>, worded: usize) -> Reasons {
        let mut reasons = self.batch.reasons_of(left.vm, worded);
        if let Some(message) = held_back(self.state, left) {
            let held = HostReason { node: left.node, by: "ServerGroup".to_owned(), message: message.into() };
            reasons.replace(held, self.batch.refusing(left.vm, left.node));
        }
        reasons
    }
}

/// The next step of each member of `group` that has not left: with its host if there is room for all, one after
/// another.
fn move_together<'a>(
    batch: &mut Batch<'a>,
    group: impl Iterator<Item = &'a Vm>,
) -> BTreeMap<VmId, DrainAction> {
    let placed: Vec<_> = group.map(|vm| (vm.id, batch.place(vm))).collect();
    // If not all fit, the room that some took is not given back: this is rare, and the next look begins anew.
    let all = placed.iter().all(|(_, chosen)| chosen.is_some());
    let next = |chosen: Option<ChosenHost>| match chosen.filter(|_| all) {
        Some(chosen) => DrainAction::Moves { to: chosen.node },
        None => DrainAction::Stuck,
    };
    placed.into_iter().map(|(vm, chosen)| (vm, next(chosen))).collect()
}

/// Groups that must stay on one host and leave it as a whole, each with its members that have a host.
fn leaving_groups(state: &State) -> BTreeMap<GroupId, Vec<&Vm>> {
    let kept_together = state.groups.values().filter(|group| group.policy == GroupPolicy::Affinity);
    let leaving = kept_together.filter_map(|group| {
        let members: Vec<_> = with_host(state, group).collect();
        (!members.is_empty() && members.iter().all(|vm| goes(state, vm))).then_some((group.id, members))
    });
    leaving.collect()
}

fn with_host<'a>(state: &'a State, group: &ServerGroup) -> impl Iterator<Item = &'a Vm> {
    let members = state.group_members.get(&group.id).into_iter().flatten();
    members.filter_map(|id| state.vms.get(id)).filter(|vm| vm.claim.is_some())
}

/// Whether the VM is leaving its host, or may leave it because the host is being drained.
fn goes(state: &State, vm: &Vm) -> bool {
    let drained = |node: NodeId| {
        state.nodes.get(&node).and_then(|node| node.drain).is_some_and(|drain| drain.migration.is_none())
    };
    let may_leave = leaves(vm) && vm.power.want == WantPower::On;
    vm.recovery.vacate.is_some() || (may_leave && vm.claim.as_ref().is_some_and(|claim| drained(claim.node)))
}

/// Says which members of its group keep a VM that could leave.
fn held_back(state: &State, left: &RemainingVm<'_>) -> Option<String> {
    let group = state.groups.get(&left.vm.spec.scheduling.group?)?;
    let stay: Vec<&str> = with_host(state, group)
        .filter(|member| member.id != left.vm.id && !goes(state, member))
        .map(|member| member.name.as_str())
        .collect();
    if group.policy != GroupPolicy::Affinity || stay.is_empty() {
        return None;
    }
    let (group, stay) = (&group.name, stay.join(", "));
    Some(format!(
        "group `{group}` must stay on one node, and {stay} cannot be moved. To let a VM move, run \
         `holm vm set NAME --availability failover`. If a VM is off, start or delete it"
    ))
}

/// The nodes that are being drained, each with its drain.
pub fn draining(state: &State) -> impl Iterator<Item = (&Node, Request)> {
    state.nodes.values().filter_map(|node| Some((node, node.drain?)))
}

/// Whether a drain is done: no VM that was to leave may still run on the node.
pub fn is_done(state: &State, node: &Node, request: Request) -> bool {
    if request.migration.is_some() {
        return migrating_drain::is_done(state, node, request);
    }
    state.vms_on(node.id).all(|vm| state.migration_of(vm).is_none() && (!may_run(vm) || is_kept(vm, request)))
}

fn is_kept(vm: &Vm, request: Request) -> bool {
    let goes =
        vm.recovery.vacate.is_some() || vm.status == VmStatus::Deleting || vm.power.want == WantPower::Off;
    request.pinned == DrainPinned::Keep && !goes && !leaves(vm)
}

/// Whether the VM may be placed elsewhere.
fn leaves(vm: &Vm) -> bool {
    vm.spec.availability == Availability::Failover && vm.spec.is_movable()
}

fn next<'a>(batch: &mut Batch<'a>, vm: &'a Vm, request: Request) -> DrainAction {
    if is_kept(vm, request) {
        DrainAction::Kept
    } else if vm.recovery.vacate.is_some() || vm.status == VmStatus::Deleting {
        DrainAction::Leaving
    } else if vm.power.want == WantPower::Off {
        DrainAction::Stopping
    } else if leaves(vm) {
        batch.place(vm).map_or(DrainAction::Stuck, |chosen| DrainAction::Moves { to: chosen.node })
    } else {
        DrainAction::Stops
    }
}

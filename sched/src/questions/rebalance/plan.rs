//! Makes the plan: the move that gains most, then the next on the hosts as that one leaves them.

use std::collections::BTreeMap;

use holm_model::migration::is_live;
use holm_model::required_node::may_move;
use holm_model::version::Feature;
use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_model::{Message, NodeId, State, VmId, codes};
use holm_wording::Worded;
use serde::{Deserialize, Serialize};

use crate::decide::hypothetical_state::complete_migrations;
use crate::decide::migration::source_refusal;
use crate::questions::rebalance::balance::{LoadModel, under_way};
use crate::rules::policy::Policy;

/// Bounds of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    pub max_moves: usize,
    /// The least that all moves together must gain, in millionths. A move that stops a guest must gain it by itself.
    pub min_gain: u64,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { max_moves: 10, min_gain: 10_000 }
    }
}

/// The VMs that a plan can move. Each migrates with its disks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// Failover VMs, and the VMs that are off and could fail over. A guest is stopped if it cannot migrate live.
    #[default]
    Failover,
    /// Pinned VMs too. No guest is stopped.
    All,
}

/// Moves, in the order in which they gain most.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// Imbalance now, in millionths; negative where hosts are to be packed and are.
    pub before: i64,
    /// Imbalance once all moves are made, in millionths.
    pub after: i64,
    pub moves: Vec<Move>,
    /// VMs that cannot be moved at all, or not to a node where they would improve the balance, and why.
    pub fixed: Vec<UnmovableVm>,
}

/// The move of one VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub vm: VmId,
    pub name: String,
    pub from: NodeId,
    pub to: NodeId,
    /// The amount by which the move lowers the imbalance after the moves before it, in millionths.
    pub gain: u64,
    /// Whether the guest is stopped for the migration, and started afterwards.
    pub cold: bool,
}

/// A VM that cannot be moved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnmovableVm {
    pub vm: VmId,
    pub name: String,
    pub node: NodeId,
    pub why: String,
    /// Whether the plan would move the VM if it could migrate.
    pub is_blocked: bool,
}

/// The plan for `state`. VMs that are migrating count on their destinations.
pub fn rebalance(state: &State, policy: &Policy, bounds: Bounds, scope: Scope) -> Plan {
    let state = &complete_migrations(state);
    let unchanged = || {
        let mut picture = LoadModel::of(state, policy);
        under_way(state).chain(moved_while_off(state)).for_each(|(vm, to)| _ = picture.make(vm, to));
        picture
    };
    let mut picture = unchanged();
    let before = picture.imbalance();
    let mut plan = Plan { before, after: before, ..Plan::default() };
    let (mut staying, mut may_stop) = (Vec::new(), Vec::new());
    for vm in state.vms.values().filter(|vm| vm.status != VmStatus::Deleting && vm.claim.is_some()) {
        let can_stop = can_migrate_cold(state, vm, scope);
        may_stop.extend(can_stop.then_some(vm));
        match check_movable(state, vm, scope) {
            Ok(()) => staying.push(vm),
            Err(why) => plan.fixed.extend(unmovable(vm, &why).filter(|_| !can_stop)),
        }
    }
    let (min_gain, mut gained) = (bounds.min_gain.max(1), 0);
    // Once the plan has reached its threshold, a move must be worth the disturbance of its guest.
    let worthwhile = min_gain.div_ceil(10);
    let movable = staying.clone();
    while plan.moves.len() < bounds.max_moves {
        let least = if gained < min_gain { 1 } else { worthwhile };
        let best = |vms: &[&Vm], least, cold| {
            let (at, to, gain) = picture.best(vms, least, cold)?;
            Some((vms[at].id, picture.hosts[to].id(), gain, cold))
        };
        let best = best(&staying, least, false).or_else(|| best(&may_stop, min_gain, true));
        let Some((id, to, gain, cold)) = best else { break };
        let vm = &state.vms[&id];
        let Some(from) = vm.claim.as_ref().map(|claim| claim.node) else { break };
        staying.retain(|other| other.id != id);
        may_stop.retain(|other| other.id != id);
        picture.make(vm, to);
        gained += gain;
        plan.moves.push(Move { vm: vm.id, name: vm.name.clone(), from, to, gain, cold });
    }
    if gained < min_gain {
        (plan.moves, picture, staying) = (Vec::new(), unchanged(), movable);
    }
    let refused = |vm| unmovable(vm, &picture.refusal(vm, worthwhile)?);
    plan.fixed.extend(staying.into_iter().filter_map(refused));
    for fixed in plan.fixed.iter_mut().filter(|_| scope == Scope::Failover) {
        let vm = &state.vms[&fixed.vm];
        // A VM that passes the check is listed only if it has no live move.
        let is_included =
            check_movable(state, vm, scope).err().is_none_or(|why| why == codes::move_cannot_migrate());
        fixed.is_blocked = is_included
            && !can_migrate_cold(state, vm, scope)
            && picture.best(&[vm], min_gain, true).is_some();
    }
    plan.after = picture.imbalance();
    plan
}

/// The VMs that get the node of an earlier move only at their next start. Without them, each plan would fill that node again.
fn moved_while_off(state: &State) -> impl Iterator<Item = (&Vm, NodeId)> {
    let unplaced = state.vms.values().filter(|vm| vm.claim.is_none() && !state.waiting.contains(&vm.id));
    unplaced.filter_map(|vm| Some((vm, vm.recovery.move_to?)))
}

/// Whether a plan may stop the guest of `vm`. A VM with snapshots is spared that.
fn can_migrate_cold(state: &State, vm: &Vm, scope: Scope) -> bool {
    scope == Scope::Failover
        && state.supports(Feature::KeptDisks)
        && is_live(vm, false)
        && may_move(state, vm).is_ok()
        && source_refusal(state, vm, true).is_none()
}

fn unmovable(vm: &Vm, why: &Message) -> Option<UnmovableVm> {
    let node = vm.claim.as_ref()?.node;
    Some(UnmovableVm { vm: vm.id, name: vm.name.clone(), node, why: why.worded(), is_blocked: false })
}

/// The plan groups VMs by their reason, so a reason does not name the VM.
fn check_movable(state: &State, vm: &Vm, scope: Scope) -> Result<(), Message> {
    let is_included = scope == Scope::All || vm.is_failover_in_force() || may_move(state, vm).is_ok();
    Err(match () {
        () if state.migration_of(vm).is_some() || vm.recovery.vacate.is_some() => {
            codes::move_already_leaving()
        }
        () if vm.spec.node.is_some() => codes::move_fixed_node(),
        () if vm.recovery.stopped_for.is_some() => codes::move_stopped_by_drain(),
        () if !is_included && vm.power.want == WantPower::On => codes::move_running_pinned(),
        () if !is_included => codes::move_pinned(),
        () if source_refusal(state, vm, false).is_some() => codes::move_cannot_migrate(),
        () => return Ok(()),
    })
}

impl Plan {
    /// How many VMs stay for each reason.
    pub fn reasons(&self) -> BTreeMap<&str, usize> {
        let mut reasons = BTreeMap::new();
        self.fixed.iter().for_each(|fixed| *reasons.entry(fixed.why.as_str()).or_default() += 1);
        reasons
    }
}

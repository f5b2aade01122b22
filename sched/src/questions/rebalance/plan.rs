//! Makes the plan: the move that gains most, then the next on the hosts as that one leaves them.

use std::collections::BTreeMap;

use holm_model::required_node::may_move;
use holm_model::vm::{Vm, VmStatus};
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
    /// The least that all moves together must gain, in millionths. A move that discards a disk must gain it by itself.
    pub min_gain: u64,
}

impl Default for Bounds {
    fn default() -> Self {
        Self { max_moves: 10, min_gain: 10_000 }
    }
}

/// How VMs get to their new nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Method {
    /// The VM is stopped, and gets a new root disk.
    #[default]
    Recreate,
    /// The VM migrates with its disks, live if it runs.
    Migrate,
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
    #[serde(skip)]
    pub method: Method,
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
}

/// A VM that cannot be moved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnmovableVm {
    pub vm: VmId,
    pub name: String,
    pub node: NodeId,
    pub why: String,
}

/// The plan for `state`, with moves that recreate VMs.
pub fn rebalance(state: &State, policy: &Policy, bounds: Bounds) -> Plan {
    rebalance_by(state, policy, bounds, Method::Recreate)
}

/// The plan for `state`. VMs that are migrating count on their destinations.
pub fn rebalance_by(state: &State, policy: &Policy, bounds: Bounds, method: Method) -> Plan {
    let state = &complete_migrations(state);
    let unchanged = || {
        let mut picture = LoadModel::of(state, policy, method);
        under_way(state).chain(moved_while_off(state)).for_each(|(vm, to)| _ = picture.make(vm, to));
        picture
    };
    let mut picture = unchanged();
    let before = picture.imbalance();
    let mut plan = Plan { before, after: before, method, ..Plan::default() };
    let mut movable: Vec<&Vm> = Vec::new();
    for vm in state.vms.values().filter(|vm| vm.status != VmStatus::Deleting) {
        if vm.claim.is_some() {
            match check_movable(state, vm, method) {
                Ok(()) => movable.push(vm),
                Err(why) => plan.fixed.extend(unmovable(vm, &why)),
            }
        }
    }
    let (min_gain, mut gained) = (bounds.min_gain.max(1), 0);
    // Once the plan has reached its threshold, a move must be worth the disturbance of its guest.
    let worthwhile = min_gain.div_ceil(10);
    let least = |vm: &Vm, usual: u64| if discards_disk(vm, method) { min_gain } else { usual };
    let mut staying = movable.clone();
    while plan.moves.len() < bounds.max_moves {
        let usual = if gained < min_gain { 1 } else { worthwhile };
        let best = picture.best(&staying, &|vm| least(vm, usual));
        let Some((at, to, gain)) = best else { break };
        let (vm, to) = (staying.remove(at), picture.hosts[to].id());
        let Some(from) = vm.claim.as_ref().map(|claim| claim.node) else { break };
        picture.make(vm, to);
        gained += gain;
        plan.moves.push(Move { vm: vm.id, name: vm.name.clone(), from, to, gain });
    }
    if gained < min_gain {
        (plan.moves, picture, staying) = (Vec::new(), unchanged(), movable);
    }
    let refused = |vm| unmovable(vm, &picture.refusal(vm, least(vm, worthwhile))?);
    plan.fixed.extend(staying.into_iter().filter_map(refused));
    plan.after = picture.imbalance();
    plan
}

/// The VMs that get the node of an earlier move only at their next start. Without them, each plan would fill that node again.
fn moved_while_off(state: &State) -> impl Iterator<Item = (&Vm, NodeId)> {
    let unplaced = state.vms.values().filter(|vm| vm.claim.is_none() && !state.waiting.contains(&vm.id));
    unplaced.filter_map(|vm| Some((vm, vm.recovery.move_to?)))
}

/// A VM that has never started counts too, because it can start before it leaves.
fn discards_disk(vm: &Vm, method: Method) -> bool {
    method == Method::Recreate && vm.spec.size.disk_gib > 0 && !vm.keeps_disks()
}

fn unmovable(vm: &Vm, why: &Message) -> Option<UnmovableVm> {
    Some(UnmovableVm { vm: vm.id, name: vm.name.clone(), node: vm.claim.as_ref()?.node, why: why.worded() })
}

/// The plan groups VMs by their reason, so a reason does not name the VM.
fn check_movable(state: &State, vm: &Vm, method: Method) -> Result<(), Message> {
    match method {
        _ if state.migration_of(vm).is_some() => Err(codes::move_already_leaving()),
        Method::Recreate => may_move(state, vm),
        Method::Migrate if vm.spec.node.is_some() => Err(codes::move_fixed_node()),
        Method::Migrate if vm.recovery.stopped_for.is_some() => Err(codes::move_stopped_by_drain()),
        Method::Migrate => {
            source_refusal(state, vm, false).map_or(Ok(()), |_| Err(codes::move_cannot_migrate()))
        }
    }
}

impl Plan {
    /// How many VMs stay for each reason.
    pub fn reasons(&self) -> BTreeMap<&str, usize> {
        let mut reasons = BTreeMap::new();
        self.fixed.iter().for_each(|fixed| *reasons.entry(fixed.why.as_str()).or_default() += 1);
        reasons
    }
}

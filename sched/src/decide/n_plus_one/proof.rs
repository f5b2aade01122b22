//! A proof that all failover VMs of a lost node find a host, whichever hosts the weighers choose, by counting room alone.
//! It costs far less than placing them. A failed proof says nothing: then the VMs are placed.
//!
//! A VM finds no host only if the VMs placed before it have filled every host that would do. To fill a host, they must
//! claim more of some class than is free there beside the VM. That amount is a share of all that they claim of the
//! class. For every such host, the least share over the classes is added up: if the sum is greater than the number of
//! classes, the VMs cannot have filled all of these hosts.

use std::collections::BTreeMap;

use holm_model::feasible::needs_of;
use holm_model::fitness::is_partial;
use holm_model::group::GroupPolicy;
use holm_model::{NodeId, ResourceClass, Resources, State};

use crate::decide::n_plus_one::demands::{Demands, ShapeId};
use crate::rules::host::Host;
use crate::rules::policy::Policy;
use crate::rules::request::{BatchPlacements, Request};

/// A whole share.
const ONE: u128 = 1 << 20;

/// Data that the proofs of all nodes share.
pub struct Proof<'a> {
    demands: &'a Demands,
    hosts: Vec<Host<'a>>,
    shapes: BTreeMap<ShapeId, EligibleHosts<'a>>,
    /// Resources that all waiting VMs claim together.
    waiting: Resources,
    /// Whether any VM waits.
    is_waited: bool,
}

/// The hosts that take VMs of one shape while they have room.
struct EligibleHosts<'a> {
    request: Request<'a>,
    /// For each of these hosts, by its index among all hosts, the free amount of each claimed class.
    free: Vec<(usize, Vec<u64>)>,
}

impl<'a> Proof<'a> {
    /// Prepares proofs about `state`, in which no more VMs that wait find a host.
    pub fn of(state: &'a State, policy: &Policy, demands: &'a Demands) -> Self {
        let hosts = Host::all(state);
        // VMs of one shape differ in their networks, so the proof counts only the hosts that have them all.
        let networks: Vec<_> = state.networks.values().filter(|it| is_partial(state, it.id)).collect();
        let shapes = demands.shapes().map(|(id, shape)| {
            let request = Request {
                networks: networks.clone(),
                ..Request::new(state, &BatchPlacements::new(), &shape.vm)
            };
            let filters = policy.applying(&request);
            let takes =
                |host: &Host<'_>| filters.iter().all(|filter| filter.passes_under_any_load(&request, host));
            let free = hosts.iter().enumerate().filter(|(_, host)| takes(host));
            let free = free.map(|(at, host)| (at, free_of(host, &request.claim))).collect();
            (id, EligibleHosts { request, free })
        });
        let shapes = shapes.collect();
        let mut waiting = Resources::default();
        let claims = state.waiting.iter().filter_map(|id| state.vms.get(id)).map(|vm| needs_of(state, vm));
        claims.for_each(|claim| waiting.add(&claim));
        Self { demands, hosts, shapes, waiting, is_waited: !state.waiting.is_empty() }
    }

    /// Whether all VMs that a fence of `node` frees find a host; if not, some of them may.
    pub fn all_fit_without(&self, node: NodeId) -> bool {
        let shapes: Vec<(&EligibleHosts<'_>, u32)> =
            self.demands.of(node).filter_map(|(id, vms)| Some((self.shapes.get(&id)?, vms))).collect();
        let mut claimed = self.waiting.clone();
        for (shape, vms) in &shapes {
            let all = shape.request.claim.0.iter();
            claimed.add(
                &all.map(|(class, amount)| (class.clone(), amount.saturating_mul((*vms).into()))).collect(),
            );
        }
        shapes.iter().all(|(shape, _)| self.is_alone(shape, node) && self.fits(shape, node, &claimed))
    }

    /// Whether the VM is the only one of its group that is placed at the same time, or the group's policy does not
    /// matter.
    fn is_alone(&self, shape: &EligibleHosts<'_>, node: NodeId) -> bool {
        let Some(group) = &shape.request.group else { return true };
        let is_soft =
            matches!(group.record.policy, GroupPolicy::SoftAffinity | GroupPolicy::SoftAntiAffinity);
        is_soft || !self.is_waited && group.members(node).here <= 1
    }

    fn fits(&self, shape: &EligibleHosts<'_>, node: NodeId, claimed: &Resources) -> bool {
        let claim = &shape.request.claim.0;
        // Amount of each class that the other VMs claim.
        let others: Vec<u128> =
            claim.iter().map(|(class, own)| u128::from(claimed.get(class).saturating_sub(*own))).collect();
        let classes = others.iter().filter(|others| **others > 0).count() as u128;
        let mut shares = 0;
        for (at, free) in &shape.free {
            if self.hosts[*at].id() == node || free.iter().zip(claim.values()).any(|(free, own)| free < own) {
                continue;
            }
            let of_class = free.iter().zip(claim.values()).zip(&others).filter(|(_, others)| **others > 0);
            let share = of_class.map(|((free, own), others)| (u128::from(free - own) + 1) * ONE / others);
            let share = share.min().unwrap_or(ONE);
            shares += share.min(ONE);
            // More than a whole share: the other VMs cannot even fill this host. A replicated VM has only one.
            if share > ONE || shares > classes * ONE {
                return true;
            }
        }
        false
    }
}

/// Free amounts on `host` of the classes of `claim`, in their order.
fn free_of(host: &Host<'_>, claim: &Resources) -> Vec<u64> {
    let free = |class: &ResourceClass| {
        let capacity = host.node.inventory.get(class).map_or(0, |inventory| inventory.capacity());
        capacity.saturating_sub(host.claimed().get(class))
    };
    claim.0.keys().map(free).collect()
}

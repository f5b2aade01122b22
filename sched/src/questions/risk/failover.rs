//! Finds the obstacle that would keep a failover VM from starting on another node.

use std::collections::BTreeMap;

use holm_model::feasible::may_be_fenced;
use holm_model::image::{Image, ImageKind};
use holm_model::names::qualified_name;
use holm_model::vm::{Vm, VmStatus};
use holm_model::{NodeId, State, VmId, usb};
use holm_wording::Worded;

use crate::questions::what_if::{Voters, what_if};

pub struct Failovers<'a> {
    state: &'a State,
    voters: &'a Voters,
    simulated: BTreeMap<NodeId, NodeLoss>,
}

struct NodeLoss {
    /// Whether the quorum or the fence is lacking.
    is_hindered: bool,
    /// The next node of each VM that fails over.
    moved: BTreeMap<VmId, NodeId>,
}

impl<'a> Failovers<'a> {
    pub fn new(state: &'a State, voters: &'a Voters) -> Self {
        Self { state, voters, simulated: BTreeMap::new() }
    }

    /// The result names no other VM, because the reader may be limited to one project.
    pub fn obstacle(&mut self, vm: &Vm) -> Option<String> {
        let (state, name) = (self.state, qualified_name(&vm.project, &vm.name));
        let claim = vm.claim.as_ref().filter(|_| vm.is_failover_in_force() && vm.status != VmStatus::Error);
        let Some(node) = claim.and_then(|claim| state.nodes.get(&claim.node)) else {
            return Some(format!(
                "the VM is not running with failover now. To see why, run `holm vm show {name}`"
            ));
        };
        if vm.spec.policies.is_replicated && !has_two_current_copies(state, vm) {
            return Some(format!(
                "the VM does not have two current copies. To see why, run `holm vm copies show {name}`"
            ));
        }
        if let Err(refusal) = may_be_fenced(state, node) {
            return Some(format!("the VM would wait for its node: {}", refusal.worded()));
        }
        let (loss, host) = (self.simulate(node.id), &node.name);
        if loss.is_hindered {
            return Some(format!(
                "the cluster would have no quorum without node `{host}`. Start the nodes that are down, or add a witness"
            ));
        }
        if !loss.moved.contains_key(&vm.id) {
            return Some(format!(
                "no other node could run the VM. To see why, run `holm cluster what-if --lose {host}`"
            ));
        }
        let image = &image_only_on(state, vm, node.id)?.name;
        Some(format!("no other node that is up has the image `{image}`. Wait until Holm has copied it"))
    }

    /// The required USB devices of `vm` that the node lacks to which it would fail over, each with the name of that node.
    pub fn lost_usb_devices(&mut self, vm: &Vm) -> Vec<(String, &'a str)> {
        let state = self.state;
        let next = vm.claim.as_ref().and_then(|claim| self.simulate(claim.node).moved.get(&vm.id));
        let Some(next) = next.and_then(|node| state.nodes.get(node)) else { return Vec::new() };
        let lost = usb::devices_of(state, vm).filter(|it| !it.is_optional && !usb::is_on(it, next));
        lost.map(|device| (device.name.clone(), next.name.as_str())).collect()
    }

    fn simulate(&mut self, node: NodeId) -> &NodeLoss {
        let (state, voters) = (self.state, self.voters);
        self.simulated.entry(node).or_insert_with(|| {
            let forecast = what_if(state, &[node], &[], voters);
            let moved = forecast.moves.iter().filter(|it| it.by_itself).map(|it| (it.vm, it.to)).collect();
            NodeLoss { is_hindered: !forecast.hindrances.is_empty(), moved }
        })
    }
}

/// Both copies count, because the only current one need not be on the VM's own node.
pub fn has_two_current_copies(state: &State, vm: &Vm) -> bool {
    vm.spec.policies.is_replicated
        && vm.mirror.as_deref().is_some_and(|mirror| {
            !mirror.needs_repair
                && mirror.members().filter(|member| state.survives_loss_of(vm, member.node)).count() == 2
        })
}

/// An image that the next start of `vm` needs, and that would be lost with `node`.
fn image_only_on<'a>(state: &'a State, vm: &Vm, node: NodeId) -> Option<&'a Image> {
    let remains = |holder: &NodeId| *holder != node && state.nodes.get(holder).is_some_and(|it| it.up);
    let images = vm.spec.images().filter_map(|id| state.images.get(&id));
    let mut needed = images.filter(|image| image.kind == ImageKind::Kernel || !vm.keeps_disks());
    needed.find(|image| !image.holders.iter().any(remains))
}

//! The rules for a node that holds the second copy of a VM's disks. The VM must be able to run there after a failover, but
//! it does not claim CPUs or memory there before.

use std::cmp::Reverse;

use holm_model::group::GroupPolicy;
use holm_model::{Message, NodeId, Resources, State, codes, feasible, replication};

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::policy::Policy;
use crate::rules::request::Request;

/// Most nodes whose refusals one message names.
const NODES_NAMED_MAX: usize = 5;

/// The filters that decide whether the VM of `request` could run on a node after a failover. Rules that tie the VM to its
/// present node, or to VMs on that node, are left out because they would refuse every other node.
pub fn filters<'p>(policy: &'p Policy, request: &Request<'_>) -> Vec<&'p dyn Filter> {
    let has_affinity =
        request.group.as_ref().is_some_and(|group| group.record.policy == GroupPolicy::Affinity);
    let mut filters = policy.applying(request);
    filters.retain(|filter| match filter.name() {
        "Replication" | "RequestedNode" | "Excluded" | "SameHost" => false,
        "ServerGroup" => !has_affinity,
        _ => true,
    });
    filters
}

/// Checks that the VM could run on `host` if the other VMs there made way for it.
///
/// # Errors
/// The refusal of the first of `filters` that refuses the host.
pub fn check(filters: &[&dyn Filter], request: &Request<'_>, host: &Host<'_>) -> Result<(), Message> {
    let emptied = host.emptied();
    // A copy on a node without the VM's networks still protects the data.
    let request = request.disconnected();
    filters.iter().try_for_each(|filter| filter.check(&request, &emptied))
}

/// The refusals of all nodes in one message.
pub fn no_node(state: &State, refusals: &[(NodeId, Message)]) -> Message {
    if refusals.is_empty() {
        return codes::copy_needs_second_node();
    }
    let named = refusals.iter().take(NODES_NAMED_MAX).filter_map(|(node, message)| {
        Some(codes::destination_refused(&state.nodes.get(node)?.name, message))
    });
    let more = (refusals.len() > NODES_NAMED_MAX).then(|| codes::more(&(refusals.len() - NODES_NAMED_MAX)));
    codes::refusals_of_nodes(&named.chain(more).collect::<Vec<Message>>())
}

/// The nodes that could hold the second copy of a VM that has not been placed yet.
#[derive(Clone, Debug, Default)]
pub struct SecondNodes {
    /// The two suitable nodes with the most free space. Whichever node runs the VM, one of them is another node.
    nodes: Vec<NodeId>,
    /// The refusals of the nodes that were examined before two were found.
    refusals: Vec<(NodeId, Message)>,
    /// The space that a copy needs.
    pub space: Resources,
}

impl SecondNodes {
    pub fn find(state: &State, policy: &Policy, hosts: &[Host<'_>], request: &Request<'_>) -> Self {
        let space = Resources::disk(replication::copy_gib(state, request.vm));
        let mut found = Self { space, ..Self::default() };
        let filters = filters(policy, request);
        let mut hosts: Vec<&Host<'_>> = hosts.iter().collect();
        hosts.sort_by_cached_key(|host| Reverse(host.free().disk_gib));
        for host in hosts {
            let verdict = check(&filters, request, host)
                .and_then(|()| replication::check_can_replicate(state, host.node))
                .and_then(|()| feasible::capacity(host.node, host.claimed(), &found.space, &request.vm.spec));
            match verdict {
                Ok(()) => found.nodes.push(host.id()),
                Err(refusal) => found.refusals.push((host.id(), refusal)),
            }
            if found.nodes.len() == 2 {
                break;
            }
        }
        found.refusals.sort_by_key(|(node, _)| *node);
        found
    }

    /// A node for the second copy if the VM runs on `first`.
    pub fn other_than(&self, first: NodeId) -> Option<NodeId> {
        self.nodes.iter().copied().find(|node| *node != first)
    }

    /// Why no other node than `first` can hold a copy.
    pub fn refusal(&self, state: &State, first: NodeId) -> Message {
        let others: Vec<_> = self.refusals.iter().filter(|(node, _)| *node != first).cloned().collect();
        codes::no_node_for_copy(&no_node(state, &others))
    }
}

//! Finds causes that keep VMs from coming back by themselves, even with enough capacity: the cluster has no majority, no
//! fence frees them, or their other copy is not current. The state tells which nodes are up, and the caller which ones vote.

use std::collections::BTreeSet;

use holm_model::feasible::may_be_fenced;
use holm_model::names::qualified_name;
use holm_model::node::Node;
use holm_model::vm::Vm;
use holm_model::{NodeId, State};
use holm_wording::Worded;

use crate::decide::relocate::moves_by_itself;

/// The nodes that vote, as far as is known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Voters {
    /// Every node of the cluster.
    #[default]
    All,
    Known(BTreeSet<NodeId>),
}

/// Number of voters, and of voters that are up.
struct Votes {
    all: usize,
    up: usize,
}

impl Votes {
    fn of(state: &State, voters: &Voters, without: &BTreeSet<NodeId>) -> Self {
        let votes = |node: &&Node| match voters {
            Voters::All => true,
            Voters::Known(known) => known.contains(&node.id),
        };
        let is_up = |node: &Node| node.up && !without.contains(&node.id);
        state.nodes.values().filter(votes).fold(Self { all: 0, up: 0 }, |votes, node| Self {
            all: votes.all + 1,
            up: votes.up + usize::from(is_up(node)),
        })
    }

    fn least(&self) -> usize {
        self.all / 2 + 1
    }
}

/// Why nothing can be decided without the nodes of `lost`; `None` if a majority is left.
pub fn without_majority(state: &State, lost: &BTreeSet<NodeId>, voters: &Voters) -> Option<String> {
    let votes = Votes::of(state, voters, lost);
    if lost.is_empty() || votes.up >= votes.least() {
        return None;
    }
    let stays = |node: &&Node| node.up && !lost.contains(&node.id);
    let stops = state.nodes.values().filter(stays).flat_map(|node| state.vms_on(node.id));
    let stops = stops.filter(|vm| moves_by_itself(vm)).count();
    let too = if stops > 0 { format!(", including {stops} on the remaining nodes") } else { String::new() };
    let Votes { all, up } = votes;
    Some(format!(
        "the cluster would lose its quorum, with only {up} of {all} voters left. No VM would start \
         elsewhere, and failover VMs would stop{too}"
    ))
}

/// Why no fence of `node` frees the VMs that fail over from it, if it has any.
pub fn without_fence(state: &State, node: &Node) -> Option<String> {
    let vms = state.vms_on(node.id).filter(|vm| moves_by_itself(vm)).count();
    let why = may_be_fenced(state, node).err().filter(|_| vms > 0 && node.fence.is_none())?.worded();
    Some(format!("{why}. The failover VMs ({vms} on `{}`) would wait for their node to return", node.name))
}

/// Causes that keep failover VMs from coming back, whichever node is lost next: a sentence each. Admission of a VM asks
/// for room only, since a VM takes no majority away.
pub fn hindrances_of_any_loss(state: &State, voters: &Voters) -> Vec<String> {
    if !state.vms.values().any(moves_by_itself) {
        return Vec::new();
    }
    let votes = Votes::of(state, voters, &BTreeSet::new());
    let majority = (votes.up <= votes.least()).then(|| {
        let (up, all) = (votes.up, votes.all);
        format!(
            "only {up} of {all} voters are up. If one more fails, the cluster loses its quorum and no VM \
             can fail over"
        )
    });
    let up = state.nodes.values().filter(|node| node.up);
    let unfenced = up.filter_map(|node| without_fence(state, node));
    majority.into_iter().chain(unfenced).chain(without_redundancy(state)).collect()
}

/// A sentence about the replicated VMs whose data depends on one node, if there are any.
fn without_redundancy(state: &State) -> Option<String> {
    let depends_on_a_node = |vm: &&Vm| {
        let members = vm.mirror.iter().flat_map(|mirror| mirror.members());
        let mut nodes = members.map(|member| member.node).peekable();
        moves_by_itself(vm)
            && vm.spec.policies.is_replicated
            && (nodes.peek().is_none() || nodes.any(|node| !state.survives_loss_of(vm, node)))
    };
    let mut vms = state.vms.values().filter(depends_on_a_node);
    let first = vms.next().map(|vm| qualified_name(&vm.project, &vm.name))?;
    let subject = match vms.count() {
        0 => format!("VM `{first}` does"),
        more => format!("VM `{first}` and {more} more do"),
    };
    Some(format!("{subject} not have two current copies. To see why, run `holm vm copies show {first}`"))
}

//! The next step that brings Raft's membership closer to the replicated state: a new node becomes a learner first, a
//! voter if [`voters`](super::voters) chooses it, and leaves when it was removed. Pure and level-triggered: it depends on the
//! present state, never on events, so whichever member leads next finishes what an earlier leader began.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::{NodeId, State};
use openraft::ChangeMembers;

use crate::membership::contacts::{Contacts, LATELY_MS};
use crate::membership::voters::{Candidate, Reachability, choose};
use crate::published::RaftStatus;
use crate::types::{Metrics, Node, is_settled, node_id};

/// Largest number of entries by which a learner may lag to become a voter, if it answered lately.
const LAG: u64 = 100;

type Change = ChangeMembers<u64, Node>;

/// One step towards the membership in the state.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// A change that keeps voters that leave as learners.
    Change(Change),
    /// This node was removed: another node must lead before it leaves.
    HandOver(NodeId),
}

/// The next step, if one is due.
pub(crate) fn next_step(
    this: NodeId,
    state: &State,
    metrics: &Metrics,
    status: &RaftStatus,
    contacts: &Contacts,
) -> Option<Step> {
    state.cluster.as_ref()?;
    let membership = metrics.membership_config.membership();
    // An unfinished change must end first.
    if !is_settled(metrics) {
        return None;
    }
    if membership.get_joint_config().len() > 1 {
        // An earlier leader ended in the middle of this change: an empty change completes it.
        return Some(Step::Change(ChangeMembers::AddVoterIds(BTreeSet::new())));
    }
    let voters: BTreeSet<u64> = membership.voter_ids().collect();
    let present: BTreeMap<u64, &Node> = membership.nodes().map(|(id, node)| (*id, node)).collect();
    let gone: BTreeSet<u64> =
        present.keys().copied().filter(|id| !state.nodes.contains_key(&node_id(*id))).collect();
    let candidate = |id: &u64| {
        let node = node_id(*id);
        let record = state.nodes.get(&node);
        let votes = voters.contains(id);
        Candidate {
            id: *id,
            zone: state.zone_of(node),
            is_witness: record.is_some_and(|node| node.witness),
            votes,
            is_removed: record.is_none(),
            standing: match () {
                () if node == this => Reachability::Steady,
                () if contacts.is_silent(node) => Reachability::Silent,
                () if !answers(node, status) || !votes && !is_close(*id, metrics) => Reachability::Away,
                () if contacts.is_steady(node) => Reachability::Steady,
                () => Reachability::Ready,
            },
        }
    };
    let candidates: Vec<Candidate<'_>> = present.keys().map(candidate).collect();
    let mut chosen = choose(this.0, &candidates);
    if gone.contains(&this.0) {
        let is_successor =
            |one: &&Candidate<'_>| one.votes && one.is_ready() && chosen.contains(&one.id) && !one.is_removed;
        if let Some(successor) = candidates.iter().find(is_successor) {
            return Some(Step::HandOver(node_id(successor.id)));
        }
        // Without it none could lead until a successor votes.
        chosen.insert(this.0);
    }
    if chosen != voters {
        return Some(Step::Change(ChangeMembers::ReplaceAllVoters(chosen)));
    }
    let leaving: BTreeSet<u64> = gone.difference(&voters).copied().collect();
    if !leaving.is_empty() {
        return Some(Step::Change(ChangeMembers::RemoveNodes(leaving)));
    }
    if let Some(node) = state.nodes.values().find(|node| !present.contains_key(&node.id.0)) {
        return Some(Step::Change(ChangeMembers::AddNodes(BTreeMap::from([(
            node.id.0,
            Node::new(node.peer_addr.clone()),
        )]))));
    }
    let moved =
        state.nodes.values().find(|node| present.get(&node.id.0).is_some_and(|at| at.addr != node.peer_addr));
    moved.map(|node| {
        let node_now = Node::new(node.peer_addr.clone());
        Step::Change(ChangeMembers::SetNodes(BTreeMap::from([(node.id.0, node_now)])))
    })
}

fn answers(node: NodeId, status: &RaftStatus) -> bool {
    status.silent_ms.get(&node).is_some_and(|silent_ms| *silent_ms < LATELY_MS)
}

/// Whether the log of a member is complete but for the latest entries.
fn is_close(id: u64, metrics: &Metrics) -> bool {
    let matched = metrics.replication.as_ref().and_then(|matched| matched.get(&id).cloned().flatten());
    matched.is_some_and(|log_id| log_id.index + LAG >= metrics.last_log_index.unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use holm_model::command::{AddNode, InitCluster};
    use holm_model::{Actor, ClusterId, Command, Entry, Proposal, Timestamp};
    use openraft::testing::log_id;
    use openraft::{Membership, StoredMembership};

    use super::*;
    use crate::types::TypeConfig;

    const LAST: u64 = 1_000;

    fn addr(node: u64) -> String {
        format!("10.0.0.{node}:1")
    }

    /// A state with nodes 1 to `count`, except those in `removed`.
    fn state(count: u64, removed: &[u64]) -> State {
        let mut state = State::default();
        let mut perform = |command| {
            let actor = Actor { name: "test".to_owned(), project: String::new() };
            let proposal = Proposal { key: None, seen: Default::default(), actor, command };
            holm_model::apply(&mut state, &Entry::new(Timestamp(1), proposal));
        };
        let node =
            |node: u64| AddNode { name: format!("n{node}"), peer_addr: addr(node), api_addr: addr(node) };
        let cluster = ClusterId(uuid::Uuid::from_u128(1));
        perform(Command::InitCluster(InitCluster { cluster, name: "c".to_owned(), first_node: node(1) }));
        (2..=count).for_each(|n| perform(Command::AddNode(node(n))));
        for id in removed {
            state.nodes.remove(&node_id(*id)).unwrap();
        }
        state
    }

    /// Metrics of leader 1 with these configurations, other nodes learners; all have matched the whole log.
    fn metrics(configs: &[&[u64]], nodes: &[u64]) -> Metrics {
        let configs = configs.iter().map(|config| config.iter().copied().collect()).collect();
        let nodes: BTreeMap<u64, Node> = nodes.iter().map(|id| (*id, Node::new(addr(*id)))).collect();
        let matched = nodes.keys().map(|id| (*id, Some(log_id::<TypeConfig>(1, 1, LAST)))).collect();
        let membership = Membership::new(configs, nodes).unwrap();
        let stored = Arc::new(StoredMembership::new(Some(log_id::<TypeConfig>(1, 1, 5)), membership));
        let mut metrics = Metrics::new_initial(1);
        metrics.membership_config = Arc::clone(&stored);
        metrics.committed_membership_config = stored;
        metrics.last_log_index = Some(LAST);
        metrics.replication = Some(matched);
        metrics
    }

    fn all_answer() -> RaftStatus {
        RaftStatus { silent_ms: (1..10).map(|id| (node_id(id), 10)).collect(), ..RaftStatus::default() }
    }

    fn step_without_answers(state: &State, metrics: &Metrics) -> Option<Step> {
        next_step(node_id(1), state, metrics, &RaftStatus::default(), &Contacts::default())
    }

    fn vote(ids: impl Into<BTreeSet<u64>>) -> Option<Step> {
        Some(Step::Change(ChangeMembers::ReplaceAllVoters(ids.into())))
    }

    fn step(state: &State, metrics: &Metrics) -> Option<Step> {
        next_step(node_id(1), state, metrics, &all_answer(), &Contacts::default())
    }

    #[test]
    fn no_step_follows_when_the_membership_matches_the_state() {
        assert_eq!(step(&state(3, &[]), &metrics(&[&[1, 2, 3]], &[1, 2, 3])), None);
    }

    #[test]
    fn a_new_node_becomes_a_learner_first() {
        let add = ChangeMembers::AddNodes([(2, Node::new(addr(2)))].into());
        assert_eq!(step(&state(2, &[]), &metrics(&[&[1]], &[1])), Some(Step::Change(add)));
    }

    #[test]
    fn a_learner_becomes_a_voter_when_it_has_caught_up_and_answers() {
        let (state, mut metrics) = (state(2, &[]), metrics(&[&[1]], &[1, 2]));
        assert_eq!(step(&state, &metrics), vote([1, 2]));
        assert_eq!(step_without_answers(&state, &metrics), None);
        metrics.replication = Some([(2, Some(log_id::<TypeConfig>(1, 1, LAST - LAG - 1)))].into());
        assert_eq!(step(&state, &metrics), None);
    }

    #[test]
    fn five_voters_are_enough() {
        assert_eq!(step(&state(6, &[]), &metrics(&[&[1, 2, 3, 4, 5]], &[1, 2, 3, 4, 5, 6])), None);
    }

    #[test]
    fn removed_voters_leave_before_removed_learners() {
        let state = state(4, &[2, 4]);
        assert_eq!(step(&state, &metrics(&[&[1, 2, 3]], &[1, 2, 3, 4])), vote([1, 3]));
        let learners = ChangeMembers::RemoveNodes([2, 4].into());
        assert_eq!(step(&state, &metrics(&[&[1, 3]], &[1, 2, 3, 4])), Some(Step::Change(learners)));
    }

    #[test]
    fn a_removed_leader_hands_over_to_another_voter() {
        let state = state(2, &[1]);
        assert_eq!(step(&state, &metrics(&[&[1, 2]], &[1, 2])), Some(Step::HandOver(NodeId(2))));
        assert_eq!(step_without_answers(&state, &metrics(&[&[1]], &[1, 2])), None);
    }

    #[test]
    fn a_learner_is_promoted_before_the_last_voter_leaves() {
        let add = |id| Some(Step::Change(ChangeMembers::AddNodes([(id, Node::new(addr(id)))].into())));
        assert_eq!(step(&state(2, &[1]), &metrics(&[&[1]], &[1, 2])), vote([1, 2]));
        assert_eq!(step(&state(2, &[1]), &metrics(&[&[1]], &[1])), add(2), "and added before that");
        let state_of_3 = state(3, &[1, 2]);
        assert_eq!(step(&state_of_3, &metrics(&[&[1, 2]], &[1, 2, 3])), vote([1, 3]));
        assert_eq!(step(&state_of_3, &metrics(&[&[1, 3]], &[1, 2, 3])), Some(Step::HandOver(NodeId(3))));
        let state_of_6 = state(6, &[1, 2, 3, 4, 5]);
        assert_eq!(step(&state_of_6, &metrics(&[&[1, 2, 3, 4, 5]], &[1, 2, 3, 4, 5, 6])), vote([1, 6]));
    }

    #[test]
    fn removed_learners_leave_even_without_a_remaining_voter() {
        let learner = Some(Step::Change(ChangeMembers::RemoveNodes([3].into())));
        assert_eq!(step_without_answers(&state(3, &[1, 3]), &metrics(&[&[1]], &[1, 2, 3])), learner);
    }

    #[test]
    fn a_node_that_moved_gets_its_new_address() {
        let mut state = state(2, &[]);
        state.nodes.get_mut(&node_id(2)).unwrap().peer_addr = "10.9.9.9:1".to_owned();
        let set = ChangeMembers::SetNodes([(2, Node::new("10.9.9.9:1"))].into());
        assert_eq!(step(&state, &metrics(&[&[1, 2]], &[1, 2])), Some(Step::Change(set)));
    }

    #[test]
    fn a_joint_membership_left_by_an_earlier_leader_is_completed() {
        let finish = ChangeMembers::AddVoterIds(BTreeSet::new());
        let mut half = metrics(&[&[1, 2], &[1, 2, 3]], &[1, 2, 3]);
        assert_eq!(step(&state(3, &[]), &half), Some(Step::Change(finish)));
        half.committed_membership_config = Arc::new(StoredMembership::default());
        assert_eq!(step(&state(3, &[]), &half), None, "not while it is under way");
    }
}

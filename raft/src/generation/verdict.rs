//! Whether a cluster needs a new generation, and whether this node is the one to open it. Pure.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use holm_model::NodeId;

use super::survey::{Member, Survey, SurveyResults};
use crate::identity::Generation;

/// What follows from what the reachable nodes have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// A majority of the voters answers: no generation is needed.
    Whole,
    /// The cluster goes on as another generation, to which this member belongs.
    Follow { generation: Generation, member: Member },
    /// This member has as much of the log, or more, and is the one to go on: never do two.
    Behind(Member),
    /// This node has got nothing of its generation yet, and so knows no other node.
    Empty,
    /// Voters are missing, and this node has as much as any that answers. `is_complete`: it has every acknowledged change.
    Lost { missing: Vec<Member>, is_complete: bool },
}

impl SurveyResults {
    /// Judges what was found.
    pub fn verdict(&self) -> Verdict {
        let own = &self.own;
        let of_others = || self.others.iter().filter_map(|(member, survey)| Some((member, survey.as_ref()?)));
        let newest = of_others()
            .filter(|(_, other)| other.generation.number > own.generation.number)
            .max_by_key(|(_, other)| other.generation);
        if let Some((member, other)) = newest {
            return Verdict::Follow { generation: other.generation, member: member.clone() };
        }
        let peers = || of_others().filter(|(_, other)| other.generation == own.generation);
        if own.voters.iter().all(BTreeSet::is_empty) {
            return Verdict::Empty;
        }
        let answering: BTreeSet<NodeId> = peers().map(|(member, _)| member.node).chain([own.node]).collect();
        if own.voters.iter().all(|voters| voters.intersection(&answering).count() > voters.len() / 2) {
            return Verdict::Whole;
        }
        // Of survivors with equal logs the first node goes on: the command may be typed on all at once.
        let rank = |survey: &Survey| (survey.last_log, Reverse(survey.node));
        let best = peers().max_by_key(|(_, other)| rank(other));
        if let Some((best, _)) = best.filter(|(_, other)| rank(other) > rank(own)) {
            return Verdict::Behind(best.clone());
        }
        let missing: BTreeSet<NodeId> = own.voters.iter().flatten().copied().collect();
        let missing: BTreeSet<NodeId> = missing.difference(&answering).copied().collect();
        // A change is acknowledged when a majority has it: fewer missing voters than a majority have none for themselves.
        let is_complete =
            own.voters.iter().all(|voters| voters.intersection(&missing).count() <= voters.len() / 2);
        let named = |node: &NodeId| {
            let known = own.members.iter().find(|member| member.node == *node).cloned();
            known.unwrap_or_else(|| Member { node: *node, name: node.to_string(), addr: String::new() })
        };
        Verdict::Lost { missing: missing.iter().map(named).collect(), is_complete }
    }
}

#[cfg(test)]
mod tests {
    use holm_model::ClusterId;
    use uuid::Uuid;

    use super::*;

    fn generation(number: u32, group: u128) -> Generation {
        Generation { number, group: ClusterId(Uuid::from_u128(group)) }
    }

    fn member(node: u64) -> Member {
        Member { node: NodeId(node), name: format!("n{node}"), addr: format!("n{node}:1") }
    }

    /// Node 1 of a cluster with `voters`, its log up to `index`; of the others only `answers` answer, with these indexes.
    fn found(voters: &[u64], index: u64, answers: &[(u64, u64)]) -> SurveyResults {
        let survey = |node, index| Survey {
            generation: generation(1, 1),
            node: NodeId(node),
            last_log: (3, index),
            members: voters.iter().copied().map(member).collect(),
            voters: vec![voters.iter().copied().map(NodeId).collect()],
            ..Survey::default()
        };
        let others = voters.iter().filter(|node| **node != 1).map(|node| {
            let answer = answers.iter().find(|(answering, _)| answering == node);
            (member(*node), answer.map(|(_, index)| survey(*node, *index)))
        });
        SurveyResults { own: survey(1, index), others: others.collect() }
    }

    fn lost(missing: &[u64], is_complete: bool) -> Verdict {
        Verdict::Lost { missing: missing.iter().copied().map(member).collect(), is_complete }
    }

    #[test]
    fn majority_that_answers_needs_no_generation() {
        assert_eq!(found(&[1], 9, &[]).verdict(), Verdict::Whole);
        assert_eq!(found(&[1, 2, 3], 9, &[(2, 8)]).verdict(), Verdict::Whole);
    }

    #[test]
    fn one_of_two_voters_has_every_acknowledged_change() {
        assert_eq!(found(&[1, 2], 9, &[]).verdict(), lost(&[2], true));
        assert_eq!(found(&[1, 2, 3, 4], 9, &[(2, 9)]).verdict(), lost(&[3, 4], true));
    }

    #[test]
    fn lost_majority_may_have_had_more_than_the_survivors() {
        assert_eq!(found(&[1, 2, 3], 9, &[]).verdict(), lost(&[2, 3], false));
        assert_eq!(found(&[1, 2, 3, 4, 5], 9, &[(5, 9)]).verdict(), lost(&[2, 3, 4], false));
    }

    #[test]
    fn survivor_with_the_longest_log_goes_on() {
        let verdict = found(&[1, 2, 3, 4, 5], 9, &[(4, 12)]).verdict();
        assert_eq!(verdict, Verdict::Behind(member(4)));
    }

    #[test]
    fn of_two_survivors_with_equal_logs_only_one_goes_on() {
        let of_first = found(&[1, 2, 3, 4, 5], 9, &[(4, 9)]);
        assert_eq!(of_first.verdict(), lost(&[2, 3, 5], false));
        let others = of_first.others.iter().filter(|(member, _)| member.node != NodeId(4)).cloned();
        let own = of_first.others.iter().find_map(|(_, survey)| survey.clone()).expect("node 4 answers");
        let first = (member(1), Some(of_first.own.clone()));
        let of_fourth = SurveyResults { own, others: others.chain([first]).collect() };
        assert_eq!(of_fourth.verdict(), Verdict::Behind(member(1)));
    }

    #[test]
    fn node_that_followed_and_got_nothing_yet_does_not_take_itself_for_the_cluster() {
        let mut found = found(&[1, 2], 0, &[]);
        found.own.voters = vec![BTreeSet::new()];
        assert_eq!(found.verdict(), Verdict::Empty);
    }

    #[test]
    fn node_of_an_earlier_generation_follows_the_newest() {
        let mut found = found(&[1, 2, 3], 9, &[(2, 9), (3, 9)]);
        found.others[1].1.as_mut().unwrap().generation = generation(2, 7);
        let follow = Verdict::Follow { generation: generation(2, 7), member: member(3) };
        assert_eq!(found.verdict(), follow);
        found.own.generation = generation(2, 6);
        assert_eq!(found.verdict(), lost(&[2, 3], false), "only a person chooses between two recoveries");
        found.own.generation = generation(3, 9);
        assert_eq!(found.verdict(), lost(&[2, 3], false));
    }
}

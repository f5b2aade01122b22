//! Chooses which members vote: five, or three where fewer can, or both of two. An even number survives no more losses than the
//! odd one below it. Voters stay as long as they answer; the places of the others go to learners that have caught up, from the
//! availability zones with the fewest voters. Pure.

use std::collections::BTreeSet;

/// A member that may vote.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate<'a> {
    pub(super) id: u64,
    pub(super) zone: &'a str,
    /// Witnesses vote where the other members alone would be an even number.
    pub(super) is_witness: bool,
    pub(super) votes: bool,
    /// Whether the node was removed from the cluster.
    pub(super) is_removed: bool,
    pub(super) standing: Reachability,
}

/// How a member stands with the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reachability {
    /// It answers, and its log is complete but for the latest entries.
    Ready,
    /// It answers, as the leader itself does, for so long that a change for the sake of zones lasts.
    Steady,
    /// It does not answer, or lags, for a short time.
    Away,
    /// It has not answered for so long that its vote goes to another.
    Silent,
}

impl Candidate<'_> {
    pub(super) fn is_ready(&self) -> bool {
        matches!(self.standing, Reachability::Ready | Reachability::Steady)
    }
}

/// The voters that `this` leader should have; the present ones where no other choice is better, or none is safe.
pub(super) fn choose(this: u64, candidates: &[Candidate<'_>]) -> BTreeSet<u64> {
    let present: Vec<&Candidate<'_>> = candidates.iter().filter(|one| one.votes).collect();
    let ids = |of: &[&Candidate<'_>]| of.iter().map(|one| one.id).collect::<BTreeSet<u64>>();
    let is_safe = |voters: &[&Candidate<'_>]| {
        let answering = voters.iter().filter(|one| one.is_ready()).count();
        answering > voters.len() / 2
    };
    let members = || candidates.iter().filter(|one| !one.is_removed);
    let mut chosen: Vec<&Candidate<'_>> =
        members().filter(|one| one.votes && one.standing != Reachability::Silent).collect();
    let silent: Vec<&Candidate<'_>> =
        members().filter(|one| one.votes && one.standing == Reachability::Silent).collect();
    let mut learners: Vec<&Candidate<'_>> = members().filter(|one| !one.votes && one.is_ready()).collect();
    let able = members().filter(|one| one.standing != Reachability::Silent).count();
    let wanted = match able {
        0..=2 => able,
        3 | 4 => 3,
        _ => 5,
    };
    if silent.len() == 1 && chosen.len().is_multiple_of(2) && learners.is_empty() {
        // Without the silent voter the others would survive no more losses, and it may come back.
        chosen.extend(silent);
        return if is_safe(&chosen) { ids(&chosen) } else { ids(&present) };
    }
    while chosen.len() > wanted {
        let leaving = chosen.iter().enumerate().filter(|(_, one)| one.id != this);
        let leaving = leaving.max_by_key(|(_, one)| {
            (one.standing == Reachability::Away, one.is_witness, crowd(&chosen, one.zone), one.id)
        });
        let Some((at, _)) = leaving else { break };
        chosen.remove(at);
    }
    let stayed = chosen.len();
    while chosen.len() < wanted {
        let next = learners.iter().enumerate();
        let next = next.min_by_key(|(_, one)| (one.is_witness, crowd(&chosen, one.zone), one.id));
        let Some((at, _)) = next else { break };
        chosen.push(learners.remove(at));
    }
    if chosen.len() == 4 && stayed < 4 {
        // The fifth has not caught up yet.
        learners.extend(chosen.pop());
    }
    if chosen.len() == present.len() && stayed == present.len() {
        spread(this, &mut chosen, &learners);
    }
    if is_safe(&present) && is_safe(&chosen) { ids(&chosen) } else { ids(&present) }
}

/// Gives the vote of one member in the most crowded zone to a learner in another one, if that spreads the voters better.
fn spread<'a, 'b>(this: u64, chosen: &mut [&'a Candidate<'b>], learners: &[&'a Candidate<'b>]) {
    if !chosen.iter().all(|one| one.is_ready()) {
        return;
    }
    let steady = learners.iter().filter(|one| one.standing == Reachability::Steady && !one.is_witness);
    let Some(next) = steady.min_by_key(|one| (crowd(chosen, one.zone), one.id)) else { return };
    let leaving = chosen.iter().enumerate().filter(|(_, one)| one.id != this);
    let Some((at, leaving)) = leaving.max_by_key(|(_, one)| (crowd(chosen, one.zone), one.id)) else {
        return;
    };
    if crowd(chosen, leaving.zone) >= crowd(chosen, next.zone) + 2 {
        chosen[at] = next;
    }
}

/// The number of voters in a zone.
fn crowd(voters: &[&Candidate<'_>], zone: &str) -> usize {
    voters.iter().filter(|one| one.zone == zone).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `1 2? 3x L4 L5* W6:bow R7`, members by id. `L` is a learner, `W` a witness that votes and `w` one that does not,
    /// `R` a voter that was removed from the cluster. `?` is away, `x` silent, `*` steady. The zone comes last.
    fn read(text: &str) -> Vec<Candidate<'_>> {
        text.split_whitespace()
            .map(|word| {
                let (word, zone) = word.split_once(':').unwrap_or((word, "default"));
                let id = word.chars().filter(char::is_ascii_digit).collect::<String>().parse().unwrap();
                Candidate {
                    id,
                    zone,
                    is_witness: word.starts_with(['W', 'w']),
                    votes: !word.starts_with(['L', 'w']),
                    is_removed: word.starts_with('R'),
                    standing: match word.chars().last() {
                        Some('?') => Reachability::Away,
                        Some('x') => Reachability::Silent,
                        Some('*') => Reachability::Steady,
                        _ => Reachability::Ready,
                    },
                }
            })
            .collect()
    }

    /// Chooses as leader 1, and checks that one more choice changes nothing.
    fn chosen(text: &str) -> Vec<u64> {
        let mut members = read(text);
        let chosen = choose(1, &members);
        for member in &mut members {
            member.votes = chosen.contains(&member.id);
        }
        assert_eq!(choose(1, &members), chosen, "{text}: the choice does not last");
        chosen.into_iter().collect()
    }

    #[test]
    fn the_number_of_voters_is_odd_unless_there_are_only_two_nodes() {
        let table = [
            ("1", vec![1]),
            ("1 L2", vec![1, 2]),
            ("1 2 L3", vec![1, 2, 3]),
            ("1 2 3 L4", vec![1, 2, 3]),
            ("1 2 3 L4 L5?", vec![1, 2, 3]),
            ("1 2 3 L4 L5", vec![1, 2, 3, 4, 5]),
            ("1 2 3 4 5 L6", vec![1, 2, 3, 4, 5]),
            ("1 2 3 4", vec![1, 2, 3]),
            ("1 2? 3 4", vec![1, 3, 4]),
            ("1 2 3 4 L5?", vec![1, 2, 3, 4]),
        ];
        for (members, expected) in table {
            assert_eq!(chosen(members), expected, "{members}");
        }
    }

    #[test]
    fn a_silent_voter_is_replaced_by_a_learner_that_has_caught_up() {
        let table = [
            ("1 2 3x L4", vec![1, 2, 4]),
            ("1 2 3x L4?", vec![1, 2, 3]),
            ("1 2 3? L4", vec![1, 2, 3]),
            ("1 2 3 4 5x L6", vec![1, 2, 3, 4, 6]),
            ("1 2 3 4x 5x L6 L7", vec![1, 2, 3, 6, 7]),
            ("1 2 4 L3", vec![1, 2, 4]),
        ];
        for (members, expected) in table {
            assert_eq!(chosen(members), expected, "{members}");
        }
    }

    #[test]
    fn silent_voters_without_a_successor_leave_only_if_the_others_then_survive_more_losses() {
        let table = [
            ("1 2x", vec![1, 2]),
            ("1 2 3x", vec![1, 2, 3]),
            ("1 2 3 4x", vec![1, 2, 3]),
            ("1 2 3 4 5x", vec![1, 2, 3, 4, 5]),
            ("1 2 3 4x 5x", vec![1, 2, 3]),
        ];
        for (members, expected) in table {
            assert_eq!(chosen(members), expected, "{members}");
        }
    }

    #[test]
    fn no_change_leaves_fewer_answering_voters_than_a_majority() {
        for members in ["1 2? 3x", "1 2? 3? 4 5x L6", "1 2x 3x L4 L5"] {
            let present: Vec<u64> = read(members).iter().filter(|one| one.votes).map(|one| one.id).collect();
            assert_eq!(chosen(members), present, "{members}");
        }
    }

    #[test]
    fn removed_voters_leave_once_the_others_can_decide_without_them() {
        let table = [
            ("1 2 R3", vec![1, 2]),
            ("1 2? R3", vec![1, 2, 3]),
            ("1 R2 3x", vec![1]),
            ("1 2 R3 L4", vec![1, 2, 4]),
            ("1 2 3 4 R5", vec![1, 2, 3]),
            ("1 2 3 4 R5 L6?", vec![1, 2, 3, 4]),
            ("1 2 R3 4x 5x", vec![1, 2]),
        ];
        for (members, expected) in table {
            assert_eq!(chosen(members), expected, "{members}");
        }
    }

    #[test]
    fn voters_spread_over_zones() {
        let table = [
            ("1:a 2:a 3x:b L4:a L5:b", vec![1, 2, 5]),
            ("1:a 2:a 3:a L4:b L5*:c", vec![1, 2, 3, 4, 5]),
            ("1:a 2:a 3:a L4*:b", vec![1, 2, 4]),
            ("1:a 2:a 3:b L4*:b", vec![1, 2, 3]),
            // The node that returned stays a learner until it has answered for long.
            ("1:a 2:a 3:a L4:b", vec![1, 2, 3]),
            ("1:a 2?:a 3:a L4*:b", vec![1, 2, 3]),
        ];
        for (members, expected) in table {
            assert_eq!(chosen(members), expected, "{members}");
        }
    }

    #[test]
    fn a_witness_votes_where_the_number_would_be_even() {
        let table = [
            ("1 2 w3", vec![1, 2, 3]),
            ("1 2 L4 w3", vec![1, 2, 4]),
            ("1 2 W3 L4", vec![1, 2, 3]),
            ("1 2 4 w3", vec![1, 2, 4]),
            ("1 2 4x w3", vec![1, 2, 3]),
            ("1 2 4 L5 w3", vec![1, 2, 3, 4, 5]),
            ("1 2 4 5 L6 W3", vec![1, 2, 3, 4, 5]),
        ];
        for (members, expected) in table {
            assert_eq!(chosen(members), expected, "{members}");
        }
    }
}

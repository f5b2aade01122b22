//! No VM runs twice: after another process has booted or resumed a guest, the previous process neither writes nor
//! resumes. A migration has two VMMs on purpose, so this rule uses the guests' own reports instead of processes.

use std::collections::{BTreeMap, BTreeSet};

use super::Verdict;
use crate::history::witness::{Start, Stint};

const NAME: &str = "runs-once";

/// Checks the stints of all VMs.
pub fn check(stints: &[Stint]) -> Verdict {
    // The current and the previous process of each VM. Older ones are not kept, because pids are reused.
    let mut latest = BTreeMap::<_, (&Stint, Option<(&str, u32, u64)>)>::new();
    let mut violations = BTreeSet::new();
    for stint in stints {
        let (current, previous) = latest.entry(stint.vm).or_insert((stint, None));
        if current.process() == stint.process() {
            continue;
        }
        let has_returned = matches!(stint.start, Start::Resumed { .. }) && *previous == Some(stint.process());
        if stint.start == Start::Interleaved || has_returned {
            violations.insert(format!(
                "{} continued in process {} on {} after process {} on {} had run it",
                stint.vm, stint.pid, stint.node, current.pid, current.node
            ));
        }
        (*previous, *current) = (Some(current.process()), stint);
    }
    match latest.len() {
        0 => Verdict::unknown(NAME, "no guest has reported"),
        vms => Verdict::of(
            NAME,
            violations.into_iter().collect(),
            format!("{} stints of {vms} guests", stints.len()),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::witness::tests::{booted, resumed, stint};

    #[test]
    fn guest_may_resume_in_place_and_then_move() {
        assert!(
            check(&[stint(1, booted(0), 5), stint(1, resumed(5), 7), stint(2, resumed(7), 9)]).is_valid()
        );
        assert!(!check(&[]).is_valid());
    }

    #[test]
    fn equal_pids_on_two_hosts_are_two_processes() {
        let on_other_host = Stint { pid: 1, ..stint(2, booted(5), 7) };
        assert!(!check(&[stint(1, booted(0), 5), on_other_host, stint(1, Start::Interleaved, 6)]).is_valid());
    }

    #[test]
    fn equal_pids_in_two_boots_are_two_processes() {
        let after_reboot = Stint { since_ns: 9, ..stint(1, resumed(7), 9) };
        assert!(check(&[stint(1, booted(0), 5), stint(2, booted(5), 7), after_reboot]).is_valid());
    }

    #[test]
    fn source_must_not_continue_after_the_destination() {
        for start in [Start::Interleaved, resumed(5)] {
            assert!(
                !check(&[stint(1, booted(0), 5), stint(2, resumed(5), 7), stint(1, start, 6)]).is_valid()
            );
        }
    }
}

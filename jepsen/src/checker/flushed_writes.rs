//! No flushed write is lost: whenever a guest boots or resumes, its disk has every block that it synced before, and a
//! resumed guest's memory matches its disk. A failover VM may boot from an empty disk once for each time that a fence
//! took it from its node.

use std::collections::BTreeMap;

use holm_api::{Event, EventKind};

use super::Verdict;
use crate::history::witness::{Disk, Start, Stint};

const NAME: &str = "flushed-writes";

/// Checks the stints of all VMs. `events` are those of the cluster.
pub fn check(stints: &[Stint], events: &[Event]) -> Verdict {
    let mut fences = BTreeMap::<&str, u32>::new();
    for event in events.iter().filter(|event| event.kind == EventKind::Vm && event.what == "failing-over") {
        *fences.entry(&event.id).or_default() += 1;
    }
    let (mut latest, mut violations) = (BTreeMap::new(), Vec::new());
    let (mut inspected, mut replaced) = (0, 0);
    for Stint { vm, node, start, synced, .. } in stints {
        let expected: &mut u64 = latest.entry(vm).or_default();
        if let Start::Booted(disk) | Start::Resumed { disk, .. } = *start {
            let Disk { found, missing } = disk;
            let is_new_disk = matches!(start, Start::Booted(_)) && found == 0 && *expected > 0;
            inspected += 1;
            match fences.get_mut(vm.to_string().as_str()) {
                Some(left @ 1..) if is_new_disk => {
                    *left -= 1;
                    replaced += 1;
                }
                _ if found < *expected || missing > 0 => violations.push(format!(
                    "{vm} had synced block {expected}, but its disk on {node} ends at {found} and lacks {missing} before it"
                )),
                _ => {}
            }
            if let Start::Resumed { counter, .. } = *start
                && counter < found
            {
                violations.push(format!(
                    "{vm} resumed on {node} at block {counter}, but its disk has block {found}"
                ));
            }
            // Each loss is reported once.
            *expected = found.min(*expected);
        }
        *expected = synced.unwrap_or(*expected);
    }
    if stints.iter().all(|stint| stint.synced.is_none()) {
        return Verdict::unknown(NAME, "no guest has written a block");
    }
    Verdict::of(
        NAME,
        violations,
        format!("{inspected} boots and resumes, {replaced} disks replaced after a fence"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::testing::event;
    use crate::history::witness::tests::{VM, booted, resumed, stint};

    fn is_valid_after_block_5(start: Start) -> bool {
        check(&[stint(1, booted(0), 5), stint(2, start, 9)], &[]).is_valid()
    }

    #[test]
    fn disk_must_have_every_synced_block() {
        assert!(is_valid_after_block_5(resumed(5)));
        assert!(is_valid_after_block_5(booted(6)), "a guest can be killed before it reports a block");
        assert!(!is_valid_after_block_5(resumed(4)));
        assert!(!is_valid_after_block_5(booted(0)));
        assert!(!is_valid_after_block_5(Start::Booted(Disk { found: 5, missing: 1 })));
    }

    #[test]
    fn memory_must_not_be_older_than_the_disk() {
        assert!(!is_valid_after_block_5(Start::Resumed { disk: Disk { found: 5, missing: 0 }, counter: 3 }));
    }

    #[test]
    fn each_fence_excuses_one_empty_disk() {
        let fence = [event(5, &VM.to_string(), "failing-over", "")];
        let stints = [stint(1, booted(0), 5), stint(2, booted(0), 3), stint(3, booted(0), 1)];
        assert!(check(&stints[..2], &fence).is_valid());
        assert!(!check(&stints, &fence).is_valid());
        assert!(!check(&[stint(1, booted(0), 5), stint(2, booted(4), 9)], &fence).is_valid());
    }
}

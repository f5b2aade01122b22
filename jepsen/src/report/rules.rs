//! The rule of each checker in a sentence: a reader of a report should argue about the rule, not about the data. The
//! file of the checker explains it in detail.

/// The rule that this checker judges by.
pub fn of(checker: &str) -> &'static str {
    match checker {
        "acknowledged" => {
            "What was acknowledged is there, what was deleted is not, and every node says the same."
        }
        "capacity" => "At no revision do the VMs placed on a node need more than it has.",
        "claims" => "What a node counts as used is the sum over the VMs it holds, and no more than it has.",
        "disk-contents" => {
            "Every disk, snapshot, backup and trash item holds the data that the commands explain, and every loss is reported."
        }
        "disturbed" => "Enough migrations succeeded, and enough faults hit one while it was running.",
        "epochs" => "Every process of a VM runs where the cluster placed it, at the epoch of that placement.",
        "equal-copies" => "In the end, both copies of a disk are equal and have every flushed block.",
        "events" => {
            "Every node's stream gave the same events in the same order, without a gap or a repetition."
        }
        "failover" => {
            "No VM has two processes at once; none stops without a fault that explains it; each runs in the end."
        }
        "faults" => "Every fault took hold and was healed, as many as were asked for.",
        "flushed-writes" => {
            "A guest finds every block that it has synced, unless a fence has replaced its disk."
        }
        "fresh" => "No read misses a write that was acknowledged before the read began.",
        "given-back" => "A VM that its host gave back does not start there again.",
        "green-is-safe" => {
            "When the check is green, every VM that should run has one live VMM with its disks."
        }
        "heals" => "The cluster comes back whole from every fault, within the time it has.",
        "identity" => "A store that was lost does not begin anew under the id of its node.",
        "kept" => "What was acknowledged is there in the end, at every node.",
        "kept-backups" => {
            "Once a fault is undone, every backup that retention would have kept without it restores."
        }
        "kept-markers" => "Every marker that a guest has written is in a disk, a snapshot or the trash.",
        "leaders" => "A term has one leader, and terms only rise.",
        "lifetimes" => {
            "No VM has two processes at once, none is interrupted but by power, and what is ACTIVE runs."
        }
        "linearizable" => {
            "Each key behaves as one register on which every operation acts at one moment of its time."
        }
        "migrations" => {
            "A migration ends as its result says, with one running guest and no remains on any node."
        }
        "once" => "A request acts once, however often it is sent under its key.",
        "patience" => "No VM that waits for room is given up before its time.",
        "power" => "A VM that was asked to be on is on in the end, whatever was asked in between.",
        "quota" => "At no revision does a project have more VMs than its quota.",
        "reads" => {
            "A read finds what was created before and not deleted since, and a VM seen gone stays gone."
        }
        "replicas" => "All nodes have the same state at the same log index.",
        "runs-once" => "A guest never continues after another process has begun to run its VM.",
        "self-repair" => {
            "A VM with two copies runs despite one fault, and is protected again without an operator."
        }
        "serializable" => "Transactions are as if made one after another, in an order that agrees with time.",
        "settled" => "In the end every VM is ACTIVE, or in ERROR with a reason, and nothing is under way.",
        "no-vm-errors" => "Faults of network, power and daemons leave no VM in ERROR.",
        "states" => {
            "Every state in which a VM was seen can follow from what its client asked for until then."
        }
        "unique" => "No two things of a kind ever have the same id.",
        "untouched" => "A guest is not touched by a host whose replica has not seen why it runs.",
        "vacuity" => "Every kind of operation succeeded at every node: the run put the promises to the test.",
        "top-knows" => {
            "The top of a small site alerts the cause of a fault with its VM, and its advice repairs it. A bad uplink still works."
        }
        "works-or-alerts" => {
            "Every VM runs once, writes and reaches its LAN. If Holm cannot repair that, an alert names the VM."
        }
        "no-leftovers" => "No daemon ended by itself, and nothing was left running in the end.",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::of;

    #[test]
    fn every_checker_has_a_description_of_its_rule() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/checker");
        let mut count = 0;
        let entries = fs::read_dir(folder).expect("the checkers' folder").flatten();
        for file in entries.filter(|entry| entry.path().is_file()) {
            let text = fs::read_to_string(file.path()).expect("a source file");
            let Some((_, rest)) = text.split_once("const NAME: &str = \"") else { continue };
            let (name, _) = rest.split_once('"').expect("a closed string");
            assert_ne!(of(name), "", "{name}");
            count += 1;
        }
        assert!(count > 20, "{count} checkers");
    }
}

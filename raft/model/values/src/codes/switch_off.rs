//! Codes about whether a node may go off.

codes! {
    off_safe(node);
    off_after_maintenance(node);
    off_not_needed(node);
    off_unsafe(node);
    off_needed(node);
    off_would_be_safe(node);
    off_would_be_unsafe(node);
    off_state_outdated();
    off_still_votes();
    off_too_few_voters(node, voters);
    off_voter_down(voter, node);
    off_witness_down(witness, node);
    off_voter_in_maintenance(voter, node);
    off_only_copy(vm, node);
    off_guests(node, count, vms);
    off_orphan_runs(node);
}

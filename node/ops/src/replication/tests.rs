//! The status of copies and the warnings about them, from built states.

use holm_model::mirror::record::CopyState;

use super::test_states::{DB, cluster, with_copies};
use super::*;

/// Whether `db` survives a failure, its state, and the states of its copies.
fn shown(state: &State) -> String {
    let shown = status::of_vm(state, &state.vms[&DB]).unwrap();
    let copies: Vec<_> = shown.copies.iter().map(|copy| copy.state.as_str()).collect();
    format!("{} {}: {}", shown.survives_failure, shown.state, copies.join(", "))
}

#[test]
fn only_provably_complete_copies_are_shown_as_current() {
    use CopyState::{Dropped, Joining, Unverified, Verified};
    for (states, expected) in [
        ([Verified, Verified], "true protected: current, current"),
        ([Verified, Joining], "false resynchronising: current, resynchronising"),
        ([Unverified, Dropped], "false resynchronising: current, outdated"),
        ([Unverified, Unverified], "false resynchronising: unverified, unverified"),
    ] {
        assert_eq!(shown(&with_copies(states)), expected);
    }
    let mut state = with_copies([Verified, Verified]);
    state.nodes.get_mut(&NodeId(2)).unwrap().up = false;
    assert_eq!(shown(&state), "false degraded: current, current");
    state.vms.get_mut(&DB).unwrap().mirror.as_mut().unwrap().record.in_doubt = true;
    assert_eq!(shown(&state), "false in_doubt: unverified, unverified");
}

#[test]
fn only_replicated_vms_have_a_status_and_a_warning() {
    let (plain, replicated) = (cluster(), with_copies([CopyState::Verified; 2]));
    assert_eq!(status::of_vm(&plain, &plain.vms[&DB]), None);
    assert_eq!(plain_text_warning(&plain, &plain.vms[&DB]), None);
    assert!(
        plain_text_warning(&replicated, &replicated.vms[&DB]).unwrap().ends_with("run `holm access close`")
    );
}

#[test]
fn removal_of_the_current_copy_names_the_command_that_keeps_the_other() {
    let state = with_copies([CopyState::Verified, CopyState::Dropped]);
    let [first, second, third] = [1, 2, 3].map(|node| removal_warnings(&state, NodeId(node)).concat());
    assert!(first.ends_with("run `holm vm copies keep db --node n2 --accept-data-loss`"), "{first}");
    assert!(second.starts_with("VM db has lost its copy on n2. It has only the copy on n1"), "{second}");
    assert_eq!(third, "");
}

#[test]
fn recreated_disk_is_reported_as_ineffective_only_with_two_copies() {
    let warning = |state: State, disk_loss| {
        let mut vm = state.vms[&DB].clone();
        vm.spec.policies.disk_loss = disk_loss;
        disk_loss_warning(&vm)
    };
    let replicated = || with_copies([CopyState::Verified; 2]);
    assert!(warning(replicated(), DiskLoss::Recreate).unwrap().contains("has no effect"));
    assert_eq!(warning(replicated(), DiskLoss::Refuse), None);
    assert_eq!(warning(cluster(), DiskLoss::Recreate), None);
}

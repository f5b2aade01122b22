//! Whether a node of the site may go off.

use holm_model::command::*;
use holm_model::node::DrainPinned;
use holm_model::vm::WantPower;
use holm_model::*;
use holm_wording::Worded;

use super::site::*;

const DRAIN: DrainRequest = DrainRequest { stop_timeout_s: 60, pinned: DrainPinned::Keep, migration: None };

fn voting(mut site: Site) -> Site {
    site.state.voters = [A, B, C].into_iter().collect();
    site
}

fn maintain(site: &mut Site, node: NodeId, on: bool) {
    let drain = on.then_some(DRAIN);
    site.done(Command::SetNodeMaintenance(SetNodeMaintenance {
        node,
        on,
        reason: None,
        drain,
        expected: None,
    }));
}

/// The codes of the summary and the obstacles.
fn advice(site: &Site, node: NodeId) -> Vec<String> {
    let advice = switch_off::advice(&site.state, &site.state.nodes[&node]);
    std::iter::once(&advice.summary).chain(&advice.obstacles).map(code).collect()
}

#[test]
fn advice_is_withdrawn_while_another_voter_is_down() {
    let mut site = voting(Site::empty());
    assert_eq!(advice(&site, B), ["off_after_maintenance"]);
    maintain(&mut site, B, true);
    assert_eq!(advice(&site, B), ["off_safe"]);
    site.set_up(C, false);
    assert_eq!(advice(&site, B), ["off_unsafe", "off_voter_down"]);
    site.set_up(C, true);
    assert_eq!(advice(&site, B), ["off_safe"]);
}

#[test]
fn missing_witness_is_named() {
    let mut site = voting(Site::empty());
    site.set_up(C, false);
    site.state.nodes.get_mut(&C).unwrap().witness = true;
    assert_eq!(
        switch_off::advice(&site.state, &site.state.nodes[&B]).obstacles[0].worded(),
        "the witness `c` is down. Without `b`, the cluster has no majority, and all failover VMs stop. Start `c` first"
    );
}

#[test]
fn voter_in_maintenance_counts_as_off() {
    let mut site = voting(Site::empty());
    maintain(&mut site, B, true);
    maintain(&mut site, C, true);
    assert_eq!(advice(&site, C), ["off_unsafe", "off_voter_in_maintenance"]);
}

#[test]
fn advice_depends_on_the_set_of_voters() {
    let mut site = Site::empty();
    maintain(&mut site, B, true);
    for (voters, expected) in [
        (vec![], "reboot_voters_unknown"),
        (vec![A], "off_safe"),
        (vec![A, B], "off_too_few_voters"),
        (vec![A, B, NodeId(9)], "reboot_voters_changing"),
    ] {
        site.state.voters = voters.into_iter().collect();
        assert_eq!(advice(&site, B).last().unwrap(), expected);
    }
}

#[test]
fn only_node_may_go_off() {
    let mut site = Site::empty();
    site.done(remove(B, false));
    site.done(remove(C, false));
    maintain(&mut site, A, true);
    assert_eq!(advice(&site, A), ["off_safe"]);
}

#[test]
fn running_guest_keeps_its_node_on() {
    let mut site = voting(Site::protected());
    assert_eq!(advice(&site, A), ["off_unsafe", "off_guests"]);
    assert_eq!(advice(&site, B), ["off_after_maintenance"]);
    assert!(switch_off::forecast(&site.state, &site.state.nodes[&A], &[DB].into()).obstacles.is_empty());
    site.settle_after(power(WantPower::Off));
    assert_eq!(advice(&site, A), ["off_after_maintenance"]);
}

#[test]
fn only_current_copy_keeps_its_node_on() {
    let mut site = voting(Site::protected());
    site.fence(B);
    site.settle();
    site.boot(B);
    assert_eq!(advice(&site, A), ["off_unsafe", "off_only_copy", "off_guests"]);
    assert_eq!(advice(&site, B), ["off_after_maintenance"]);
    site.settle();
    assert_eq!(advice(&site, A), ["off_unsafe", "off_guests"]);
}

#[test]
fn removal_names_the_voter_that_delays_it() {
    let mut site = voting(Site::empty());
    site.set_up(C, false);
    let obstacles = switch_off::after_removal(&site.state, site.state.nodes.get(&B), true);
    assert_eq!(obstacles.iter().map(code).collect::<Vec<_>>(), ["off_still_votes", "off_voter_down"]);
}

#[test]
fn drained_vms_are_remembered_until_the_next_drain() {
    let mut site = Site::protected();
    site.done(Command::SetNodeDrain(SetNodeDrain { node: A, drain: Some(DRAIN), expected: None }));
    site.fence(A);
    site.settle();
    assert_eq!(site.node(), Some(B));
    maintain(&mut site, A, true);
    maintain(&mut site, A, false);
    assert!(site.state.nodes[&A].drained_vms.contains(&DB));
    maintain(&mut site, A, true);
    assert!(site.state.nodes[&A].drained_vms.is_empty());
}

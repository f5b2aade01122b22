//! Upgrades from a release: the order of the turns, the return after a failure, and the reasons to wait.

mod guests;
mod site;

use holm_model::command::{BeginReboot, SetFreeze, UpgradeReport, UpgradeStep};
use holm_model::rolling_reboot::RebootOptions;
use holm_model::upgrade::NodeStage::{Committed, Passed, Pending, Staged, Trying, Unconfirmed, Undone};
use holm_model::upgrade::UpgradePhase as Phase;
use holm_model::workflow::Ending;
use holm_model::{Command, Message, NodeId, Reason, Reply, begin_generation};

use self::site::{Site, change, code};

#[test]
fn nodes_switch_in_turn_under_a_freeze_and_the_leader_is_last() {
    let mut site = Site::trying();
    for (node, stages) in
        [(2, [Staged, Trying, Staged]), (3, [Staged, Passed, Trying]), (1, [Trying, Passed, Passed])]
    {
        assert_eq!((site.turn(), site.stages()), (Some(node), stages));
        assert_eq!(site.freeze_left_s(), Some(205), "node {node}");
        site.start_release(node);
        site.wait(9);
        assert_eq!(site.turn(), Some(node), "the node must settle first");
        site.wait(1);
    }
    assert_eq!((site.run().phase, site.freeze_left_s().is_some()), (Phase::Soaking, true));
}

#[test]
fn cell_requests_the_default_interval_during_a_trial() {
    for (mut site, expected) in
        [(Site::staging(), Some(120)), (Site::trying(), None), (Site::soaking(), None)]
    {
        site.cluster.state.fleet.link_interval_s = Some(120);
        assert_eq!(holm_sched::cell_summary(&site.cluster.state).interval_s, expected);
    }
}

#[test]
fn freeze_covers_a_hang_at_any_moment_of_the_soak() {
    let mut site = Site::soaking();
    let lease_s = u64::from(site.run().order.options.lease_s());
    for second in 0..299 {
        site.wait(1);
        assert!(site.freeze_left_s() > Some(lease_s), "after {second} s");
    }
}

#[test]
fn upgrade_never_limits_the_freeze_of_an_operator() {
    let mut site = Site::soaking();
    assert_eq!(site.cluster.state.lease_extension_ms(), Some(125_000));
    site.cluster.done(Command::SetFreeze(SetFreeze { for_ms: Some(200_000), reason: None }));
    site.wait(100);
    assert_eq!((site.freeze_left_s(), site.cluster.state.lease_extension_ms()), (Some(205), None));
}

#[test]
fn dead_node_fails_the_soak_and_gets_no_turn_to_return() {
    let mut site = Site::soaking();
    let now = site.cluster.now;
    let mut node = site.cluster.state.nodes[&NodeId(3)].clone();
    (node.up, node.up_changed_at) = (false, now);
    site.cluster.state.nodes.insert(node.id, node);
    site.wait(100);
    assert_eq!((site.stages(), site.turn()), ([Passed, Passed, Unconfirmed], Some(2)));
}

#[test]
fn nodes_commit_only_after_the_soak() {
    let mut site = Site::soaking();
    site.wait(299);
    let early = change(UpgradeStep::Report { node: NodeId(2), report: UpgradeReport::Committed });
    assert_eq!(site.cluster.apply(early), Reply::Rejected(Reason::StaleReport));
    assert_eq!(site.run().phase, Phase::Soaking);

    site.wait(1);
    assert_eq!(site.run().phase, Phase::Committing);
    assert_eq!(site.refusal_of(change(UpgradeStep::Cancel)), "upgrade_committing");
    for node in 1..=3 {
        assert_eq!(site.ending(), None);
        site.report(node, UpgradeReport::Committed);
    }
    assert_eq!((site.ending(), site.stages()), (Some(Ending::Succeeded), [Committed; 3]));
}

#[test]
fn failed_trial_returns_the_passed_nodes_and_raises_an_alert() {
    let mut site = Site::trying();
    site.pass(2);
    site.report(3, UpgradeReport::Undone("the daemon crashed".into()));
    assert_eq!((site.run().phase, site.turn()), (Phase::Returning, Some(2)));
    assert_eq!((site.freeze_left_s(), site.has_alert()), (Some(205), true));

    site.return_to_old_release(2);
    assert_eq!((site.failure().as_str(), site.stages()), ("upgrade_node_failed", [Staged, Undone, Undone]));
    assert_eq!((site.freeze_left_s(), site.has_alert()), (None, true));

    site.step(UpgradeStep::Cancel);
    assert!(!site.has_alert());
    assert_eq!(site.refusal_of(change(UpgradeStep::Cancel)), "upgrade_not_running");
}

#[test]
fn cancellation_returns_the_nodes_in_turn_without_an_alert() {
    let mut site = Site::soaking();
    site.step(UpgradeStep::Cancel);
    for node in [2, 3, 1] {
        assert_eq!(site.turn(), Some(node));
        site.return_to_old_release(node);
    }
    assert_eq!((site.ending(), site.has_alert()), (Some(Ending::Cancelled("test".into())), false));
}

#[test]
fn failure_in_staging_changes_no_node_and_raises_no_alert() {
    let mut site = Site::staging();
    site.report(1, UpgradeReport::Staged);
    site.report(2, UpgradeReport::Undone("the signature is not trusted".into()));
    assert_eq!((site.failure().as_str(), site.stages()), ("upgrade_node_failed", [Staged, Undone, Pending]));
    assert!(!site.run().has_switched() && site.cluster.state.freeze.is_none() && !site.has_alert());
}

#[test]
fn staging_has_a_time_limit() {
    let mut site = Site::staging();
    site.wait(599);
    assert_eq!(site.ending(), None);
    site.wait(1);
    assert_eq!((site.failure().as_str(), site.has_alert()), ("reboot_timed_out", false));
}

#[test]
fn closed_window_and_hold_delay_the_first_trial_without_a_limit() {
    let delays: [fn(&mut Site, bool); 2] = [
        |site, is_on| site.facts.is_upgrade_window_closed = is_on,
        |site, is_on| site.step(UpgradeStep::Hold(is_on)),
    ];
    for delay in delays {
        let mut site = Site::staging();
        delay(&mut site, true);
        site.stage_all();
        site.wait(86_400);
        assert_eq!((site.run().phase, site.ending(), site.freeze_left_s()), (Phase::Waiting, None, None));
        delay(&mut site, false);
        site.wait(0);
        assert_eq!((site.run().phase, site.turn()), (Phase::Trying, Some(2)));
    }
}

#[test]
fn silent_node_times_out_and_may_confirm_its_return_later() {
    let mut site = Site::trying();
    site.facts.silent_ms.insert(NodeId(2), 60_000);
    site.wait(99);
    assert_eq!(site.run().phase, Phase::Trying);
    site.wait(1);
    assert_eq!((site.run().phase, site.turn(), site.has_alert()), (Phase::Returning, Some(2), true));
    site.wait(100);
    assert_eq!((site.failure().as_str(), site.stages()), ("reboot_timed_out", [Staged, Unconfirmed, Staged]));

    site.report(2, UpgradeReport::Undone("the daemon hung".into()));
    assert_eq!(site.stages(), [Staged, Undone, Staged]);
}

#[test]
fn rolling_reboot_is_refused_during_trials() {
    let options = RebootOptions {
        return_vms: true,
        timeout_s: 600,
        settle_s: 0,
        max_pause_ms: 2_000,
        allows_restart: false,
    };
    for mut site in [Site::trying(), Site::soaking()] {
        let reboot = Command::BeginReboot(BeginReboot { nodes: vec![NodeId(3)], options, update: None });
        assert_eq!(site.refusal_of(reboot), "upgrade_running");
    }
}

#[test]
fn recovery_ends_the_upgrade() {
    for is_complete in [true, false] {
        let mut site = Site::trying();
        let (now, source) = (site.cluster.now, Message::from("a backup"));
        begin_generation(&mut site.cluster.state, now, &source, is_complete, &Default::default());
        assert_eq!((site.run().is_running(), site.turn()), (false, None));
        let (_, reason) = site.cluster.state.upgrade_failure().expect("a trial had begun");
        assert_eq!(code(reason), "upgrade_cluster_recovered");
    }
}

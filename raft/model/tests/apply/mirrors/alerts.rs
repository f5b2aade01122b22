//! Alerts about the nodes and the VM of the site, and the progress of their delivery.

use holm_model::alert::AlertKind::{BackupTooOld, DiskFilling, NodeDown, VmFailedOver, VmUnprotected};
use holm_model::alert::{AlertKey, AlertKind, Channel, RESOLVED_MAX, Subject, Webhook, WebhookFormat};
use holm_model::alerts::{Readings, Verdict};
use holm_model::command::*;
use holm_model::secret::Secret;
use holm_model::*;
use holm_wording::Worded;

use super::healthy::leadership;
use super::site::*;

fn target(name: &str, replace: bool) -> Command {
    let url = Secret::new(b"http://127.0.0.1:9/".to_vec());
    let channel = Box::new(Channel::Webhook(Webhook { url, format: WebhookFormat::Json, token: None }));
    Command::CreateAlertTarget(CreateAlertTarget { name: name.into(), channel, replace })
}

pub fn watched() -> Site {
    let mut site = Site::protected();
    site.done(target("ops", false));
    site
}

fn of_db(kind: AlertKind) -> AlertKey {
    (kind, Subject::Vm(DB))
}

/// The text of the problem, `undecided` or `clear`.
fn verdict_at(site: &Site, key: AlertKey, disk_percent: &[(NodeId, u8)]) -> String {
    let readings = Readings {
        now: site.now,
        disk_percent: disk_percent.iter().copied().collect(),
        ..Readings::default()
    };
    match alerts::verdicts(&site.state, &readings)
        .into_iter()
        .find(|it| it.0 == key)
        .map_or(Verdict::Clear, |it| it.1)
    {
        Verdict::Expected(_) => "expected".into(),
        Verdict::Problem(message) => message.worded(),
        Verdict::Undecided => "undecided".into(),
        Verdict::Clear => "clear".into(),
    }
}

fn verdict(site: &Site, key: AlertKey) -> String {
    verdict_at(site, key, &[])
}

/// Raises or resolves the alert that B is down.
fn change(site: &mut Site, is_raised: bool) {
    let one = vec![((NodeDown, Subject::Node(B)), codes::alert_node_down(&"b"))];
    let (raise, resolve) = if is_raised { (one, Vec::new()) } else { (Vec::new(), one) };
    site.done(Command::ChangeAlerts(ChangeAlerts { leadership: leadership(&site.state), raise, resolve }));
}

fn awaited(site: &Site, target: &str) -> Vec<u64> {
    let alerts = &site.state.alerts;
    alerts.awaited_by(alerts.targets.get(target).unwrap()).iter().map(|alert| alert.id).collect()
}

fn delivery(site: &Site) -> Command {
    let target = site.state.alerts.targets.get("ops").unwrap();
    let delivered = Some(Delivered { through: site.state.revision, dropped: target.dropped });
    let report = ReportDelivery { target: "ops".into(), revision: target.revision, delivered, problem: None };
    Command::ReportDelivery(report)
}

#[test]
fn failover_raises_its_alert_in_the_entry_of_the_fence() {
    let mut site = watched();
    site.fence(A);
    let alert = site.state.alerts.firing.get(&of_db(VmFailedOver)).unwrap();
    assert_eq!(
        alert.message.worded(),
        "VM db is failing over: its node `a` did not respond and was fenced. Run `holm vm show db`"
    );
    assert_eq!(verdict(&site, of_db(VmFailedOver)), "undecided");
    site.settle();
    assert_eq!(verdict(&site, of_db(VmFailedOver)), "clear");
    assert_eq!(alerts::recovery(&site.state, of_db(VmFailedOver)).worded(), "VM db runs again, on node b");
}

#[test]
fn end_of_a_failover_reports_a_recreated_disk() {
    let mut site = watched();
    site.fence(A);
    site.settle();
    let id = site.state.vms.values().next().unwrap().id;
    site.state.vms.get_mut(&id).unwrap().spec.policies.is_replicated = false;
    assert_eq!(
        alerts::recovery(&site.state, of_db(VmFailedOver)).worded(),
        "VM db runs again, on node b. The VM's disk is recreated from its image"
    );
}

#[test]
fn fence_keeps_the_time_at_which_its_node_went_down() {
    let mut site = watched();
    site.set_up(A, false);
    let down_at = holm_model::Timestamp(0);
    site.state.nodes.get_mut(&A).unwrap().up_changed_at = down_at;
    site.fence(A);
    assert!(site.state.nodes[&A].fenced_at > Some(down_at));
    assert_eq!(site.state.nodes[&A].up_changed_at, down_at);
}

#[test]
fn cluster_without_a_target_records_no_alert() {
    let mut site = Site::protected();
    site.fence(A);
    assert_eq!(site.state.alerts, Default::default());
}

#[test]
fn lost_copy_is_a_problem_until_it_has_caught_up() {
    let mut site = watched();
    assert_eq!(verdict(&site, of_db(VmUnprotected)), "clear");
    site.fence(B);
    site.settle();
    assert!(verdict(&site, of_db(VmUnprotected)).starts_with("VM db has lost its second copy: "));
    site.boot(B);
    assert_eq!(verdict(&site, of_db(VmUnprotected)), "undecided");
    site.settle();
    assert_eq!(verdict(&site, of_db(VmUnprotected)), "clear");
}

#[test]
fn cordoned_node_still_has_its_copy() {
    let mut site = watched();
    let mut node = site.state.nodes[&B].clone();
    node.enabled = false;
    site.state.nodes.insert(B, node);
    assert_eq!(site.protection(), replication::ProtectionState::Degraded);
    assert!(verdict(&site, of_db(AlertKind::FailoverImpaired)).starts_with("VM db cannot fail over: "));
    assert_eq!(verdict(&site, of_db(VmUnprotected)), "clear");
}

#[test]
fn maintenance_explains_an_absence_for_one_hour() {
    let mut site = watched();
    let mut node = site.state.nodes[&B].clone();
    node.maintenance = Some(node::Maintenance { since: site.now, reason: None });
    node.enabled = false;
    site.state.nodes.insert(B, node);
    site.set_up(B, false);
    let keys = [(NodeDown, Subject::Node(B)), of_db(VmUnprotected)];
    assert_eq!(keys.map(|key| verdict(&site, key)), ["expected", "expected"]);
    site.now = site.now.after_ms(HOUR_MS);
    assert!(verdict(&site, keys[0]).starts_with("node b is down."));
    assert!(verdict(&site, keys[1]).starts_with("VM db has lost its second copy"));
}

#[test]
fn disk_must_fall_below_its_threshold_by_a_margin() {
    let (site, key) = (watched(), (DiskFilling, Subject::Node(A)));
    assert!(verdict_at(&site, key, &[(A, 85)]).starts_with("node a is low on disk space: 85% is used."));
    assert_eq!([84, 83].map(|used| verdict_at(&site, key, &[(A, used)])), ["undecided", "clear"]);
    assert_eq!(verdict(&site, key), "undecided");
}

#[test]
fn backup_is_due_two_days_after_the_last_one() {
    let mut site = watched();
    site.now = site.now.after_ms(48 * HOUR_MS);
    assert_eq!(verdict(&site, of_db(BackupTooOld)), "clear");
    site.now = site.now.after_ms(1);
    assert!(verdict(&site, of_db(BackupTooOld)).starts_with("VM db needs a backup: none is recorded."));
    site.done(Command::RecordBackup(RecordBackup { vm: DB }));
    assert_eq!(verdict(&site, of_db(BackupTooOld)), "clear");
    site.now = site.now.after_ms(49 * HOUR_MS);
    assert!(
        verdict(&site, of_db(BackupTooOld))
            .starts_with("VM db needs a backup: its last one is older than 2 days.")
    );
    site.done(Command::SetAlertPolicy(SetAlertPolicy { backup_max_age_s: Some(0), ..Default::default() }));
    assert_eq!(verdict(&site, of_db(BackupTooOld)), "clear");
}

#[test]
fn change_during_a_delivery_stays_undelivered() {
    let mut site = watched();
    change(&mut site, true);
    let sent = delivery(&site);
    change(&mut site, false);
    site.done(sent);
    assert_eq!(awaited(&site, "ops"), [1]);
    site.done(delivery(&site));
    assert_eq!(awaited(&site, "ops"), [0; 0]);
}

#[test]
fn new_target_receives_only_firing_alerts() {
    let mut site = watched();
    for is_raised in [true, false, true] {
        change(&mut site, is_raised);
    }
    site.done(target("new", false));
    assert_eq!((awaited(&site, "ops"), awaited(&site, "new")), (vec![2, 1], vec![2]));
}

#[test]
fn replaced_target_keeps_its_undelivered_alerts() {
    let mut site = watched();
    change(&mut site, true);
    change(&mut site, false);
    let to_former_address = delivery(&site);
    site.done(target("ops", true));
    assert_eq!(site.send(to_former_address), Err(Reason::StaleReport));
    assert_eq!(awaited(&site, "ops"), [1]);
}

#[test]
fn alerts_that_leave_the_history_undelivered_are_counted() {
    let mut site = watched();
    let dropped = |site: &Site| site.state.alerts.targets.get("ops").unwrap().dropped;
    for since in 0..RESOLVED_MAX as u64 + 3 {
        site.done(Command::ReportQuorumLoss(ReportQuorumLoss { node: B, since: Timestamp(since) }));
    }
    assert_eq!((awaited(&site, "ops").len(), dropped(&site)), (1_000, 3));
    site.done(delivery(&site));
    assert_eq!(dropped(&site), 0);
}

#[test]
fn repeated_report_of_a_quorum_loss_records_one_alert() {
    let mut site = watched();
    for _ in 0..2 {
        site.done(Command::ReportQuorumLoss(ReportQuorumLoss { node: B, since: Timestamp(5) }));
    }
    assert_eq!(awaited(&site, "ops"), [1]);
}

#[test]
fn active_vm_whose_state_is_unknown_is_stuck() {
    let (mut site, key) = (watched(), of_db(AlertKind::VmStuck));
    assert_eq!(verdict(&site, key), "clear");
    let observed = site.state.vms.get_mut(&DB).unwrap().observed.as_mut().unwrap();
    observed.state = holm_model::vm::ObservedState::Unknown { reason: "its VMM hangs".into() };
    assert_eq!(verdict(&site, key), "VM db is stuck: its VMM hangs. Run `holm vm show db`");
}

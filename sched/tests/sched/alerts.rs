//! Tests that alerts begin and end only after the policy's delay.

use holm_model::Command;
use holm_model::alert::{Channel, Webhook};
use holm_model::alerts::Readings;
use holm_model::cell::CellProblems;
use holm_model::command::CreateAlertTarget;
use holm_model::lines::{Fault, FaultKind, Line, Statement};
use holm_model::secret::Secret;
use holm_sched::controllers::AlertWatch;

use crate::cells;
use crate::cluster::{Cluster, MEDIUM, SMALL_VM};

fn watched() -> Cluster {
    with_target(Cluster::of(&[MEDIUM; 2]))
}

fn with_target(mut cluster: Cluster) -> Cluster {
    let url = Secret::new(b"http://127.0.0.1:9/".to_vec());
    let channel = Box::new(Channel::Webhook(Webhook { url, format: Default::default(), token: None }));
    cluster.done(Command::CreateAlertTarget(CreateAlertTarget {
        name: "ops".into(),
        channel,
        replace: false,
    }));
    cluster
}

/// Applies the changes that are due at `steady_ms`, and returns the number of firing alerts.
fn firing_at(cluster: &mut Cluster, watch: &mut AlertWatch, steady_ms: u64) -> usize {
    let readings = Readings { now: cluster.now, ..Readings::default() };
    if let Some(command) = watch.decide(&cluster.state, &readings, steady_ms) {
        cluster.done(command);
    }
    cluster.state.alerts.firing.len()
}

#[test]
fn alert_begins_and_ends_after_the_delay() {
    let (mut cluster, mut watch) = (watched(), AlertWatch::default());
    cluster.set_up(2, false);
    assert_eq!([0, 14_999, 15_000].map(|ms| firing_at(&mut cluster, &mut watch, ms)), [0, 0, 1]);
    cluster.set_up(2, true);
    assert_eq!([16_000, 30_999, 31_000].map(|ms| firing_at(&mut cluster, &mut watch, ms)), [1, 1, 0]);
}

#[test]
fn short_outages_raise_no_alert() {
    let (mut cluster, mut watch) = (watched(), AlertWatch::default());
    for step in 0..10 {
        cluster.set_up(2, step % 2 == 1);
        assert_eq!(firing_at(&mut cluster, &mut watch, step * 10_000), 0);
    }
}

#[test]
fn new_leader_does_not_repeat_an_alert() {
    let (mut cluster, mut watch) = (watched(), AlertWatch::default());
    cluster.set_up(2, false);
    assert_eq!([0, 15_000].map(|ms| firing_at(&mut cluster, &mut watch, ms)), [0, 1]);
    let mut next = AlertWatch::default();
    assert_eq!([0, 60_000].map(|ms| firing_at(&mut cluster, &mut next, ms)), [1, 1]);
    assert_eq!(cluster.state.alerts.last_id, 1);
}

#[test]
fn site_that_was_off_gets_time_for_its_missed_backups() {
    let (mut cluster, mut watch) = (watched(), AlertWatch::default());
    let vm = cluster.vm(SMALL_VM);
    cluster.state.backups.insert(vm, cluster.now);
    cluster.now = cluster.now.after_ms(3 * 86_400_000);
    assert_eq!([0, 119_999, 120_000].map(|ms| firing_at(&mut cluster, &mut watch, ms)), [0, 0, 1]);
}

/// The minutes in which a top raises an alert while a cell reports these numbers of problems and warnings.
fn minutes_with_alerts(version: u32, minutes: u32, counts: fn(u32) -> (u32, u32)) -> Vec<u32> {
    let (mut top, mut watch) = (with_target(cells::top()), AlertWatch::default());
    top.state.cluster.as_mut().unwrap().version = version;
    let (began, mut raised) = (top.now, Vec::new());
    for minute in 0..minutes {
        let ((failing, warnings), ms) = (counts(minute), u64::from(minute) * 60_000);
        let (mut report, before) = (cells::report(&top, cells::BERLIN, 0, 0), top.state.alerts.last_id);
        let headlines = (0..failing + warnings).take(10).map(|n| format!("problem {n}")).collect();
        report.summary.as_mut().unwrap().problems =
            Some(CellProblems { failing, warnings, headlines, nodes_down: Vec::new() });
        top.now = began.after_ms(ms);
        top.done(Command::ReportCell(report));
        firing_at(&mut top, &mut watch, ms);
        raised.extend((top.state.alerts.last_id > before).then_some(minute));
    }
    assert!(top.state.alerts.resolved.is_empty());
    raised
}

#[test]
fn changing_problems_of_a_cell_do_not_flood_its_top() {
    assert_eq!(minutes_with_alerts(9, 150, |_| (0, 500)), [2]);
    assert_eq!(minutes_with_alerts(9, 150, |minute| (0, minute + 1)), [2, 64, 126]);
    assert_eq!(minutes_with_alerts(9, 15, |minute| (minute + 1, 0)), [1, 7, 13]);
    assert_eq!(minutes_with_alerts(8, 15, |minute| (minute + 1, 1)), [1]);
}

/// The kinds of the alerts that a top raises for a cell with a warning, whose link drops in each of the first periods.
fn alerts_with_dropouts(away_s: u64, period_s: u64, periods: u64) -> Vec<(&'static str, u64)> {
    let (mut top, mut watch, mut raised) = (with_target(cells::top()), AlertWatch::default(), Vec::new());
    let began = top.now;
    for second in 0..period_s * periods + 1_000 {
        let (mut report, before) = (cells::report(&top, cells::BERLIN, 0, 0), top.state.alerts.last_id);
        report.up = second % period_s >= away_s || second >= period_s * periods;
        report.summary.as_mut().unwrap().problems =
            Some(CellProblems { warnings: 1, headlines: vec!["low".into()], ..Default::default() });
        top.now = began.after_ms(second * 1_000);
        top.done(Command::ReportCell(report));
        firing_at(&mut top, &mut watch, second * 1_000);
        raised.extend(
            top.state.alerts.firing.values().filter(|it| it.id > before).map(|it| (it.kind.as_str(), second)),
        );
    }
    assert_eq!(top.state.alerts.firing.len(), 1, "only the warning remains");
    raised
}

#[test]
fn absence_pauses_the_timer_of_a_warning() {
    assert_eq!(alerts_with_dropouts(13, 90, 20), [("cell-warning", 146), ("cell-down", 270)]);
}

#[test]
fn link_that_keeps_dropping_is_one_alert() {
    assert_eq!(alerts_with_dropouts(45, 120, 8), [("cell-down", 15), ("cell-warning", 210)]);
}

#[test]
fn line_that_keeps_dropping_sends_no_further_alerts() {
    let (mut top, mut watch) = (with_target(cells::top()), AlertWatch::default());
    let (mut report, began) = (cells::report(&top, cells::BERLIN, 0, 0), top.now);
    report.up = false;
    report.summary.as_mut().unwrap().roster = Some(Default::default());
    top.done(Command::ReportCell(report));
    let faults = vec![Fault { kind: FaultKind::NoQuorum, cause: "alone".into() }];
    let line = Line {
        id: Default::default(),
        node: Default::default(),
        name: "n1".into(),
        statement: Statement { faults, vms: None },
    };
    for second in 0..3_600 {
        top.now = began.after_ms(second * 1_000);
        let lines = (second % 400 < 200).then(|| (cells::BERLIN, vec![line.clone()])).into_iter().collect();
        if let Some(command) =
            watch.decide(&top.state, &Readings { now: top.now, lines, ..Readings::default() }, second * 1_000)
        {
            assert_eq!(second, 15, "{command:?}");
            top.done(command);
        }
    }
    assert_eq!(top.state.alerts.firing.len(), 2);
}

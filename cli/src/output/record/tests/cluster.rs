//! The output for the cluster, its policy and its events.

use holm_api::sentences::freeze_state;
use holm_api::{Cluster, Event, EventKind, Freeze, Member, Role, Upgrade};

use super::*;

#[test]
fn leases_and_freezes_are_printed_in_all_formats() {
    let over = Freeze { over: true, ..freeze() };
    insta::assert_snapshot!(all_formats(&[cluster_policy()]) + &all_formats(&[freeze(), over]));
}

#[test]
fn a_freeze_lasts_as_long_as_the_cluster_says_whatever_the_clock_here() {
    let an_hour_ahead = Now(NOW.0 + 3_600_000);
    let freeze = Freeze { left_ms: Some(600_000), ..freeze() };
    assert!(freeze_state(&freeze, an_hour_ahead).starts_with("active for another 10m"));
    let ended = Freeze { left_ms: Some(0), ..freeze };
    assert!(freeze_state(&ended, NOW).starts_with("over"));
}

#[test]
fn clusters_are_printed_in_all_formats() {
    let member = |id, name: &str, role, silent_ms, matched_index| Member {
        id,
        name: name.into(),
        role,
        up: id != 3,
        peer_addr: format!("10.0.0.{id}:7461"),
        api_addr: format!("10.0.0.{id}:7460"),
        silent_ms,
        matched_index,
    };
    let cluster = Cluster {
        shutdown: None,
        hosts: None,
        release_upgrade: None,
        id: id(1),
        name: "river".into(),
        created_at: at("08:00:00"),
        version: 1,
        upgrade: Some(Upgrade { version: 2, waits_for: vec![laggard()] }),
        leader: Some(node_ref(1, "n1")),
        term: 4,
        members: vec![
            member(1, "n1", Role::Leader, None, None),
            member(2, "n2", Role::Voter, Some(120), Some(90)),
            member(3, "n3", Role::Learner, Some(95_000), Some(71)),
        ],
        node: node_ref(1, "n1"),
        applied_index: 90,
        last_log_index: 90,
        snapshot_index: 50,
        reboot: None,
        recovery: None,
        freeze: None,
        revision: 84,
    };
    let table = |cluster: Cluster| cluster.detail(Output::new(Format::Table).now);
    let leaderless = table(Cluster { leader: None, ..cluster.clone() });
    assert!(["leader", "current", "behind"].iter().all(|word| !leaderless.contains(word)), "{leaderless}");
    let unheard =
        table(Cluster { members: vec![member(2, "n2", Role::Voter, None, Some(0))], ..cluster.clone() });
    assert!(!unheard.contains("behind"), "{unheard}");
    insta::assert_snapshot!(all_formats(&[cluster]));
}

#[test]
fn events_are_printed_in_all_formats() {
    let event = |revision, what: &str, message: &str| Event {
        revision,
        n: 0,
        at: at("11:59:30"),
        kind: EventKind::Vm,
        id: id(0x17).to_string(),
        name: "web".into(),
        what: what.into(),
        message: message.into(),
        actor: "admin".into(),
        message_code: None,
        message_args: None,
        summary: None,
    };
    let events = [event(40, "created", ""), event(41, "placed", "on n1 at epoch 41")];
    insta::assert_snapshot!(
        all_formats(&events) + "--- stream\n" + &events.map(|event| event_line(&event)).concat()
    );
}

#[test]
fn finding_of_0_5_0_gets_its_headline() {
    let finding = serde_json::json!({
        "check": "disks", "level": "wrong", "message": "volume `data` has no file",
        "problem": {
            "kind": "disk-missing", "severity": "critical", "check": "disks", "subject_kind": "vm", "subject_id": "1",
            "name": "db", "headline": "VM db is missing a disk", "message": "", "action": {"command": [], "page": []},
        },
    });
    let finding: holm_api::check::Finding = serde_json::from_value(finding).unwrap();
    assert_eq!(finding.row(NOW)[2], "VM db is missing a disk: volume `data` has no file");
}

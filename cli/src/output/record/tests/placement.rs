//! The output for scheduling decisions.

use holm_api::{
    Decision, Eviction, Explanation, HostVerdict, PlannedPlacement, Refusal, RefusedVm, Replay, Verdict,
    VmStatus, Weight,
};

use super::*;

/// An explanation for a waiting VM, without the hosts.
fn waiting() -> Explanation {
    Explanation {
        cells: Vec::new(),
        steps: Vec::new(),
        vm: "web".into(),
        vm_id: id(0x17),
        status: VmStatus::Build,
        task_state: Some(holm_api::vm::TaskState::Scheduling),
        node: None,
        summary: "1 of 2 nodes would take it; it is placed with the next decision".into(),
        hosts: vec![],
        migration: None,
        placements: vec![],
        refused: vec![],
        decision: Some(decision()),
        eviction: Some(Eviction { node: "n1".into(), victims: vec!["batch".into()] }),
        advice: advice(),
        warnings: vec!["it asks for a node near `10.0.0.0/8`, which nobody looks at".into()],
        dry_run: false,
    }
}

#[test]
fn explanations_are_printed_in_all_formats() {
    let weight = |weigher: &str, score: f64| Weight {
        weigher: weigher.into(),
        score,
        raw: 7000,
        normalised: score,
        multiplier: 1.0,
    };
    let host = |node: &str, node_id, verdict, by: Option<&str>, message: Option<&str>, score| HostVerdict {
        node: node.into(),
        node_id,
        verdict,
        by: by.map(Into::into),
        message: message.map(Into::into),
        also: by
            .map(|_| Refusal { by: "Capacity".into(), message: "VCPU: 4 wanted, 2 free of 8".into() })
            .into_iter()
            .collect(),
        score,
        weights: score.map(|score| weight("Ram", score)).into_iter().collect(),
    };
    let hosts = vec![
        host("n1", 1, Verdict::Fits, None, None, Some(0.875)),
        host("n2", 2, Verdict::Refuses, Some("ComputeStatus"), Some("the node is down"), None),
    ];
    let explanation = Explanation { hosts, ..waiting() };
    let planned = |vm: &str, node: Option<&str>| PlannedPlacement {
        vm: vm.into(),
        node: node.map(Into::into),
        why: node.is_none().then(|| "no node fits it (1 × Capacity, 1 × ComputeStatus)".into()),
    };
    let dry = Explanation {
        decision: None,
        placements: vec![planned("web-1", Some("n1")), planned("web-2", None)],
        refused: vec![RefusedVm {
            name: "web-3".into(),
            code: holm_api::Code::QuotaExceeded,
            detail: "the quota of project `default` would be exceeded: VMS: 1 more wanted, 2 of 2 in use"
                .into(),
        }],
        dry_run: true,
        ..explanation.clone()
    };
    let output = Output { format: Format::Table, now: NOW, width: None };
    insta::assert_snapshot!(all_formats(&[explanation]) + "--- dry run\n" + &output.render_one(&dry));
}

#[test]
fn explain_shows_the_best_of_a_hundred_hosts_and_groups_refusals_by_filter() {
    let host = |n: u64, fits: bool| HostVerdict {
        node: format!("lab-{n:03}"),
        node_id: n,
        verdict: if fits { Verdict::Fits } else { Verdict::Refuses },
        by: (!fits).then(|| if n.is_multiple_of(9) { "ComputeStatus" } else { "Capacity" }.to_owned()),
        message: (!fits).then(|| format!("VCPU: 12 wanted, {n} free")),
        also: vec![],
        score: fits.then_some(2.0 - n as f64 / 100.0),
        weights: vec![],
    };
    let hosts = (0..30).map(|n| host(n, true)).chain((30..100).map(|n| host(n, false))).collect();
    let explanation = Explanation { hosts, ..waiting() };
    let output = Output { format: Format::Table, now: NOW, width: None };
    let brief = output.render_one(&explanation);
    let full = output.render_one(&explain::InFull(&explanation));
    assert!(full.contains("lab-099  refuses"), "{full}");
    let json = Output { format: Format::Json, now: NOW, width: None };
    assert_eq!(json.render_one(&explain::InFull(&explanation)), json.render_one(&explanation));
    insta::assert_snapshot!(brief);
}

/// Replays of two decisions, one that chose a host and one that found none, both with another result on the present
/// state.
#[test]
fn replay_shows_whether_the_decision_is_the_same() {
    let none = Decision { chosen: None, candidates: 0, scores: vec![], evicted: vec![], ..decision() };
    let same = Replay {
        vm: "web".into(),
        same: true,
        differences: vec![],
        decision: none.clone(),
        again: none.clone(),
    };
    let differences = vec!["node: none then, n1 now".into(), "nodes that fitted: 0 then, 2 now".into()];
    let another = Replay { same: false, differences, again: decision(), ..same.clone() };
    let output = Output { format: Format::Table, now: NOW, width: None };
    insta::assert_snapshot!([same, another].map(|replay| output.render_one(&replay)).join("\n"));
}

//! The output for the scheduler policy, quotas, what-if questions and rebalancing.

use holm_api::{
    AllocationCandidates, Candidate, ClassSummary, Move, NPlusOneVerdict, NodeLoss, PlannedMove,
    PlannedPlacement, ProviderSummary, Quota, QuotaClass, Rebalance, StayReason, UnmovableVms, WhatIf,
};

use super::*;

#[test]
fn policy_and_quota_are_printed_in_all_formats() {
    let used = |used, limit| QuotaClass { used, limit };
    let classes = [("VCPU".to_owned(), used(2, Some(8))), ("VMS".to_owned(), used(1, None))];
    let quota = Quota {
        borrowed: Default::default(),
        lent: Default::default(),
        project: "default".into(),
        classes: classes.into(),
    };
    insta::assert_snapshot!(all_formats(&[policy()]) + &all_formats(&[quota]));
}

#[test]
fn answers_to_what_if_questions_are_printed_in_all_formats() {
    let moved = |vm: &str, to: Option<&str>| Move {
        vm: vm.into(),
        vm_id: id(0x17),
        from: "n1".into(),
        to: to.map(Into::into),
        by_itself: to.is_some(),
        stays: None,
        refusals: if to.is_some() { vec![] } else { building().refusals },
        refused: if to.is_some() { [].into() } else { [("Capacity".to_owned(), 2)].into() },
    };
    let pinned = Move {
        stays: Some(StayReason::StopsOrKept),
        refusals: vec![],
        refused: [].into(),
        ..moved("old", None)
    };
    let what_if = WhatIf {
        lose: vec![],
        drain: vec!["n1".into()],
        summary: "1 of 2 VMs would fit nowhere; 1 stay with their node".into(),
        hindrances: vec![],
        vms: vec![moved("web", Some("n2")), moved("db", None), pinned],
        waiting: vec![PlannedPlacement { vm: "late".into(), node: None, why: None }],
        advice: advice(),
        lost_copies: vec![],
        fits: 1,
        stranded: 1,
        revision: 40,
    };
    insta::assert_snapshot!(all_formats(&[what_if]));
    let loss = NodeLoss {
        node: "n1".into(),
        node_id: 1,
        vms: 3,
        stuck: vec!["db".into()],
        missing: [("VCPU".to_owned(), 2)].into(),
    };
    let verdict = NPlusOneVerdict {
        policy: holm_api::NPlusOne::Warn,
        holds: false,
        summary: "the cluster cannot do without 1 of its nodes".into(),
        vms: 9,
        waiting: vec![],
        losses: vec![loss],
        sentences: vec![
            "without node `n1`, 1 of its 3 failover VMs would fit nowhere; they claim 2 VCPU".into(),
        ],
        revision: 40,
    };
    insta::assert_snapshot!("n_plus_one", all_formats(&[verdict]));
    let candidates = AllocationCandidates {
        flavor: Some("small".into()),
        requested: [("VCPU".to_owned(), 1)].into(),
        claim: [("VCPU".to_owned(), 1)].into(),
        candidates: vec![Candidate {
            node: "n1".into(),
            node_id: 1,
            score: 2.5,
            allocations: [("VCPU".to_owned(), 1)].into(),
            free: [("VCPU".to_owned(), 7)].into(),
            count: 7,
            summary: ProviderSummary {
                resources: [("VCPU".to_owned(), ClassSummary { capacity: 16, used: 9 })].into(),
                traits: vec!["CUSTOM_SSD".into()],
            },
        }],
        more: 3,
        refusals: building().refusals,
        refused: [("Capacity".to_owned(), 4)].into(),
        advice: advice(),
        warnings: vec!["no node has the trait `CUSTOM_A`".into()],
        revision: 40,
    };
    let amounts = AllocationCandidates { flavor: None, more: 0, candidates: vec![], ..candidates.clone() };
    let output = Output { format: Format::Table, now: NOW, width: None };
    let amounts = output.render_one(&amounts);
    insta::assert_snapshot!("candidates", all_formats(&[candidates]) + "--- of amounts\n" + &amounts);
}

#[test]
fn rebalances_are_printed_in_all_formats() {
    let moved = PlannedMove {
        vm: "web".into(),
        vm_id: id(0x17),
        from: "n1".into(),
        to: "n2".into(),
        gain: 8.35,
        downtime: Some("a pause of up to 2 seconds".into()),
        operation: None,
    };
    let why = "it runs and is pinned, and there is no live migration: stop it first";
    let plan = Rebalance {
        supports_whole_plan: false,
        operation: None,
        imbalance: 35.36,
        imbalance_after: 27.01,
        moves: vec![moved],
        planned: 1,
        under_way: 0,
        staying: vec![UnmovableVms { why: why.into(), count: 2, vms: vec!["a".into(), "b".into()] }],
        applied: false,
        refused: vec![],
        revision: 40,
    };
    let begun = Rebalance { applied: true, planned: 12, under_way: 3, ..plan.clone() };
    insta::assert_snapshot!(all_formats(&[plan]));
    let detail = begun.detail(NOW);
    assert!(
        detail.contains("1 of 12 moves started. Run the command again when these moves have finished"),
        "{detail}"
    );
    // A plan without moves: nothing would arrive to wait for.
    let none = Rebalance { moves: vec![], under_way: 0, ..begun };
    let detail = none.detail(NOW);
    assert!(
        detail.contains(
            "12 moves, not started, because waiting VMs need the free capacity first (see `holm vm list`)"
        ),
        "{detail}"
    );
}

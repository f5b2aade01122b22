//! JSON shapes of events, explanations and placement records.

use std::collections::BTreeMap;

use holm_api::*;
use insta::assert_json_snapshot;

use crate::{advice, at, id, over};

#[test]
fn shapes_of_event_explanation_and_delete_are_stable() {
    let event = Event {
        revision: 4,
        n: 0,
        at: at(0),
        kind: EventKind::Vm,
        id: id(1).to_string(),
        name: "web".to_owned(),
        what: "placed".to_owned(),
        message: "on n1".to_owned(),
        actor: "controller/placement".to_owned(),
        message_code: None,
        message_args: None,
        summary: None,
    };
    let fits = HostVerdict {
        node: "n1".to_owned(),
        node_id: 1,
        verdict: Verdict::Fits,
        by: None,
        message: None,
        also: vec![],
        score: Some(1.5),
        weights: vec![Weight {
            weigher: "Ram".to_owned(),
            score: 1.5,
            raw: 4096,
            normalised: 0.75,
            multiplier: 2.0,
        }],
    };
    let refuses = HostVerdict {
        node: "n2".to_owned(),
        node_id: 2,
        verdict: Verdict::Refuses,
        by: Some("ComputeStatus".to_owned()),
        message: Some("the node is down".to_owned()),
        also: vec![Refusal {
            by: "Taints".to_owned(),
            message: "taint `gpu:NoSchedule`: not tolerated".to_owned(),
        }],
        score: None,
        weights: vec![],
    };
    let explanation = Explanation {
        cells: Vec::new(),
        steps: Vec::new(),
        vm: "web".to_owned(),
        vm_id: id(1),
        status: VmStatus::Build,
        task_state: Some(vm::TaskState::Scheduling),
        node: None,
        summary: "waiting; 1 of 2 nodes fit now, n1 best".to_owned(),
        hosts: vec![fits, refuses],
        decision: None,
        eviction: Some(Eviction { node: "n1".to_owned(), victims: vec!["batch".to_owned()] }),
        advice: vec![advice()],
        migration: None,
        placements: vec![PlannedPlacement { vm: "web-1".to_owned(), node: Some("n1".to_owned()), why: None }],
        refused: Vec::new(),
        warnings: Vec::new(),
        dry_run: true,
    };
    let deleted =
        Deleted { id: id(1).to_string(), name: Some("web".to_owned()), revision: 12, ..Deleted::default() };
    assert_json_snapshot!((event, explanation, deleted));
}

#[test]
fn shapes_of_placement_records_are_stable() {
    let n1 = NodeRef { id: 1, name: "n1".to_owned() };
    let aggregate = Aggregate {
        id: id(6),
        name: "rack-a".to_owned(),
        nodes: vec![n1.clone()],
        availability_zone: Some("rack-a".to_owned()),
        metadata: BTreeMap::from([("availability_zone".to_owned(), "rack-a".to_owned())]),
        inventory: BTreeMap::from([("VCPU".to_owned(), over())]),
        created_at: at(0),
        revision: 3,
    };
    let zone = AvailabilityZone {
        name: "rack-a".to_owned(),
        available: true,
        nodes: vec![n1],
        aggregates: vec!["rack-a".to_owned()],
        vms: 2,
    };
    let member = GroupMember { id: id(1), name: "web".to_owned(), node: Some("n1".to_owned()) };
    let group = ServerGroup {
        id: id(7),
        name: "web".to_owned(),
        project: "default".to_owned(),
        policy: GroupPolicy::AntiAffinity,
        max_server_per_host: Some(2),
        members: vec![member],
        created_at: at(0),
        revision: 4,
    };
    let policy = SchedulerPolicy {
        filters: vec!["ComputeStatus".to_owned()],
        weighers: BTreeMap::from([("Ram".to_owned(), -1.5)]),
        max_instances_per_host: 50,
        max_io_ops_per_host: 8,
        isolated_images: vec![],
        isolated_nodes: vec![],
        restrict_isolated_hosts_to_isolated_images: true,
        reserve_after_s: 30,
        build_timeout_s: 600,
        n_plus_one: NPlusOne::Warn,
        preemption: false,
        warnings: vec![],
        known_filters: BTreeMap::from([("ComputeStatus".to_owned(), true)]),
        known_weighers: BTreeMap::from([("Ram".to_owned(), 1.0)]),
        required_filters: vec!["ComputeStatus".to_owned(), "Reserved".to_owned()],
        always_filters: vec!["Reserved".to_owned()],
        revision: 5,
    };
    let used = |used, limit| QuotaClass { used, limit };
    let classes = [("VCPU".to_owned(), used(2, Some(8))), ("VMS".to_owned(), used(1, None))];
    let quota = Quota {
        borrowed: Default::default(),
        lent: Default::default(),
        project: "default".to_owned(),
        classes: BTreeMap::from(classes),
    };
    let moved = Move {
        vm: "web".to_owned(),
        vm_id: id(1),
        from: "n1".to_owned(),
        to: Some("n2".to_owned()),
        by_itself: true,
        stays: None,
        refusals: vec![],
        refused: BTreeMap::new(),
    };
    let what_if = WhatIf {
        lose: vec!["n1".to_owned()],
        drain: vec![],
        summary: "all 1 VMs would fit elsewhere".to_owned(),
        hindrances: vec![],
        vms: vec![moved],
        waiting: vec![PlannedPlacement { vm: "late".to_owned(), node: None, why: None }],
        advice: vec![],
        lost_copies: vec![],
        fits: 1,
        stranded: 0,
        revision: 9,
    };
    assert_json_snapshot!((aggregate, zone, group, policy, quota, what_if));
}

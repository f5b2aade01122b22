//! The findings of `holm check` for fixed responses.

mod cells;
#[path = "../../../api/tests/shapes/fixtures.rs"]
#[allow(dead_code)] // Other crates use the others.
mod fixtures;
mod host_setup;
mod observations;
mod problems;
mod replication;
mod screens;

use holm_api::check::*;
use holm_api::{AccessMode, AccessStatus, Availability, Checkpoint, Cluster, Health, Member, Role, Upgrade};
use holm_check::*;

use crate::fixtures::{
    NOW, active, at, cluster_policy, drained_node, fence, freeze, id, laggard, node, node_ref, simulated,
    troubled_node, unreachable_and_simulated,
};

fn member(id: u64, name: &str) -> Member {
    Member {
        id,
        name: name.into(),
        role: if id == 1 { Role::Leader } else { Role::Voter },
        up: true,
        peer_addr: String::new(),
        api_addr: String::new(),
        silent_ms: None,
        matched_index: None,
    }
}

fn access(mode: AccessMode) -> AccessStatus {
    AccessStatus { mode, fingerprint: None, needs_new_authority: false, nodes: vec![], revision: 9 }
}

fn answer(name: &str) -> NodeResponse {
    let health = Health {
        live: true,
        ready: true,
        reason: None,
        node: name.into(),
        node_id: 1,
        leader: Some("n1".into()),
        version: env!("CARGO_PKG_VERSION").into(),
        uptime_s: 60,
        revision: 9,
        removed: false,
        slow_link_s: None,
        moved_from: None,
    };
    NodeResponse { health, clock_ahead_ms: Some(100) }
}

fn checkpoint(node: &str, log_index: u64, hash: &str) -> Checkpoint {
    Checkpoint { node: node.into(), node_id: 1, log_index, revision: 9, state_hash: hash.into() }
}

/// Answers of three nodes without any fault.
fn healthy() -> Observations {
    let names = ["n1", "n2", "n3"];
    Observations {
        observer: "this command".into(),
        observer_version: env!("CARGO_PKG_VERSION"),
        endpoints: vec![("http://10.0.0.1:7460".into(), Ok(()))],
        contacted: vec![answer("n1").health],
        quorum: Ok(()),
        cluster: Some(Cluster {
            shutdown: None,
            hosts: None,
            release_upgrade: None,
            id: id(1),
            name: "river".into(),
            created_at: at("08:00:00"),
            version: 1,
            upgrade: None,
            leader: Some(node_ref(1, "n1")),
            term: 2,
            members: (1..).zip(names).map(|(id, name)| member(id, name)).collect(),
            node: node_ref(1, "n1"),
            applied_index: 20,
            last_log_index: 20,
            snapshot_index: 0,
            reboot: None,
            recovery: None,
            freeze: None,
            revision: 9,
        }),
        nodes: (1..).zip(names).map(|(id, name)| node(id, name)).collect(),
        responses: names.iter().map(|name| ((*name).to_owned(), Ok(answer(name)))).collect(),
        checkpoints: names.iter().map(|name| checkpoint(name, 20, "ab")).collect(),
        warnings: vec![],
        access: Some(access(AccessMode::Closed)),
        problems: Some(ProblemList::default()),
        served: None,
        unread: Vec::new(),
        cells: Vec::new(),
        time_zone_problems: Vec::new(),
        backup_warnings: Vec::new(),
        vms: vec![active()],
        policy: Some(cluster_policy()),
        now: NOW,
    }
}

fn of(observed: &Observations, check: &str) -> Vec<(Level, String)> {
    let findings = evaluate(observed).into_iter().filter(|finding| finding.check == check);
    findings.map(|finding| (finding.level, finding.message)).collect()
}

fn answer_of<'a>(observed: &'a mut Observations, name: &str) -> &'a mut NodeResponse {
    let found = observed.responses.iter_mut().find(|(node, _)| node == name);
    found.and_then(|(_, answer)| answer.as_mut().ok()).expect("it answers")
}

#[test]
fn healthy_cluster_has_only_ok_findings() {
    let findings = evaluate(&healthy());
    assert!(findings.iter().all(|finding| finding.level == Level::Ok), "{findings:#?}");
    assert_eq!(
        of(&healthy(), "quorum"),
        [(Level::Ok, "3 of 3 voters respond. The cluster can tolerate the loss of 1 more".into())]
    );
    assert_eq!(of(&healthy(), "states"), [(Level::Ok, "equal on 3 nodes at index 20".into())]);
}

#[test]
fn the_quorum_check_counts_a_silent_node_as_lost() {
    let mut observed = healthy();
    observed.responses[2].1 = Err("connection refused".into());
    assert_eq!(
        of(&observed, "nodes"),
        [(Level::Wrong, "n3 does not respond at 10.0.0.3:7460: connection refused".into())]
    );
    assert_eq!(
        of(&observed, "quorum"),
        [(
            Level::Note,
            "2 of 3 voters respond. The cluster stops accepting changes if one more fails".into()
        )]
    );
    observed.endpoints.push(("http://10.0.0.3:7460".into(), Err("connection refused".into())));
    let wrong: Vec<_> =
        evaluate(&observed).into_iter().filter(|finding| finding.level == Level::Wrong).collect();
    assert_eq!(wrong.len(), 1, "one cause is one thing wrong: {wrong:#?}");
}

#[test]
fn an_upgrade_that_is_not_at_its_end_is_noted_with_the_next_step() {
    let mut observed = healthy();
    let cluster = observed.cluster.as_mut().unwrap();
    cluster.upgrade = Some(Upgrade { version: 2, waits_for: vec![laggard()] });
    let waits = "the cluster version is 1. Version 2 becomes available when every node supports it: n3 runs \
                 an older release: upgrade it";
    assert_eq!(of(&observed, "versions"), [(Level::Note, waits.into())]);
    observed.cluster.as_mut().unwrap().upgrade = Some(Upgrade { version: 2, waits_for: vec![] });
    let ready = "the cluster version is 1. Every node supports version 2. Run `holm cluster upgrade` to \
                 finish the upgrade";
    assert_eq!(of(&observed, "versions"), [(Level::Note, ready.into())]);
}

#[test]
fn warnings_of_the_scheduler_are_printed() {
    let mut observed = healthy();
    let warning = "N+1: without node `n1`, 1 of its 3 failover VMs would fit nowhere";
    observed.warnings = vec![warning.into()];
    let findings = evaluate(&observed);
    let last = findings.last().unwrap();
    assert_eq!((last.check.as_str(), last.level, last.message.as_str()), ("scheduler", Level::Note, warning));
}

#[test]
fn without_a_quorum_it_says_which_nodes_are_needed() {
    let mut observed = healthy();
    observed.quorum = Err("no leader".into());
    observed.responses[1].1 = Err("connection refused".into());
    observed.responses[2].1 = Err("connection refused".into());
    let message = "1 of 3 voters respond, but a quorum needs 2. Start holmd on n2, n3. If these nodes are \
                   running with new addresses, run `holmd set-address` on each node. If they are \
                   permanently lost, run `holmd recover` on a node that responds";
    assert_eq!(of(&observed, "quorum"), [(Level::Wrong, message.into())]);
    assert_eq!(of(&observed, "leader")[0].0, Level::Note);
}

#[test]
fn two_leaders_and_two_versions_are_named() {
    let mut observed = healthy();
    answer_of(&mut observed, "n3").health.leader = Some("n2".into());
    answer_of(&mut observed, "n3").health.version = "0.0.9".into();
    assert_eq!(
        of(&observed, "leader"),
        [(
            Level::Wrong,
            "the nodes disagree about the leader: n1 according to n1, n2, but n2 according to n3".into()
        )]
    );
    let own = env!("CARGO_PKG_VERSION");
    assert_eq!(of(&observed, "versions"), [(Level::Wrong, format!("0.0.9 on n3; {own} on n1, n2"))]);
}

#[test]
fn states_that_differ_at_one_index_are_the_worst() {
    let mut observed = healthy();
    observed.checkpoints[1].state_hash = "cd".into();
    assert_eq!(
        of(&observed, "states"),
        [(
            Level::Wrong,
            "the cluster state at log index 20 differs between n1, n3 and n2. Stop holmd on these nodes, \
             and do not delete their data"
                .into()
        )]
    );
    observed.checkpoints[1].log_index = 21;
    assert_eq!(of(&observed, "states")[0].0, Level::Note);
}

#[test]
fn clocks_are_compared_with_each_other_first() {
    let mut observed = healthy();
    answer_of(&mut observed, "n2").clock_ahead_ms = Some(5_200);
    assert_eq!(
        of(&observed, "clocks"),
        [(Level::Wrong, "n2 is 5 s ahead of n1. Set up time synchronisation".into())]
    );
    for name in ["n1", "n2", "n3"] {
        answer_of(&mut observed, name).clock_ahead_ms = Some(-9_000);
    }
    assert_eq!(
        of(&observed, "clocks"),
        [(Level::Note, "the clocks of the nodes agree, but this machine's clock differs by 9 s".into())]
    );
}

#[test]
fn simulated_hypervisors_conditions_and_cordons_are_notes() {
    let mut observed = healthy();
    observed.nodes[2] = troubled_node();
    assert_eq!(
        of(&observed, "hypervisors"),
        [(Level::Note, "VMs on n3 are simulated and run no guests: /dev/kvm is missing".into())]
    );
    assert_eq!(of(&observed, "conditions"), [(Level::Note, "n3: DiskLow: 2 GiB left for the log".into())]);
    observed.nodes[2].up = true;
    let mut harmless = observed.nodes[2].conditions["DiskLow"].clone();
    harmless.message = "restart the daemon to use it".into();
    let harmless = [("BinaryReplaced", harmless.clone()), ("KvmMissing", harmless)];
    observed.nodes[2].conditions = harmless.map(|(name, condition)| (name.into(), condition)).into();
    assert_eq!(
        of(&observed, "conditions"),
        [(Level::Note, "n3: BinaryReplaced: restart the daemon to use it".into())],
        "a hypervisor that cannot work is a fault"
    );
    observed.nodes[2].up = false;
    assert_eq!(
        of(&observed, "nodes"),
        [(Level::Wrong, "n3 responds to this command, but not to the leader".into())]
    );
    observed.nodes[2].up = true;
    assert_eq!(of(&observed, "nodes"), [(Level::Note, "n3 is cordoned: disk replaced on Friday".into())]);
    for node in &mut observed.nodes {
        node.hypervisor = Some(simulated());
    }
    assert_eq!(
        of(&observed, "hypervisors"),
        [(Level::Note, "VMs on n1, n2, n3 are simulated and run no guests: /dev/kvm is missing".into())]
    );
}

#[test]
fn missing_firmware_and_landlock_are_one_note_each_for_all_nodes() {
    let mut observed = healthy();
    assert_eq!(of(&observed, "guests"), []);
    for node in &mut observed.nodes {
        node.capabilities.insert("firmware".into(), "none".into());
        node.capabilities.insert("landlock".into(), "yes".into());
    }
    observed.nodes[1].capabilities.insert("landlock".into(), "needs Linux 6.2 or later".into());
    let told = of(&observed, "guests");
    assert_eq!(told.iter().map(|(level, _)| *level).collect::<Vec<_>>(), [Level::Note; 2]);
    assert!(told[0].1.starts_with("n2: ") && told[0].1.ends_with("needs Linux 6.2 or later"), "{told:?}");
    assert!(told[1].1.starts_with("n1, n2, n3: ") && told[1].1.contains("CLOUDHV.fd"), "{told:?}");
    assert!(evaluate(&observed).iter().all(|it| it.check != "guests" || !it.tip), "the page hides tips");
}

#[test]
fn node_whose_vmms_run_as_root_is_named_with_the_cause() {
    let mut observed = healthy();
    observed.nodes[0].capabilities.insert("vm_users".into(), "yes".into());
    observed.nodes[1].capabilities.insert("vm_users".into(), "holmd lacks CAP_MKNOD".into());
    let told = of(&observed, "guests");
    assert!(
        matches!(&told[..], [(Level::Note, text)] if text.starts_with("n2: Cloud Hypervisor runs as root, because holmd lacks")),
        "{told:?}"
    );
}

#[test]
fn fence_is_a_note() {
    let mut observed = healthy();
    observed.nodes[2].fence = Some(fence());
    (observed.nodes[2].up, observed.nodes[2].up_changed_at) = (false, at("11:58:00"));
    assert_eq!(
        of(&observed, "failover"),
        [(Level::Note, "n3 has been fenced for 90s. It lost 2 VMs to failover".into())]
    );
}

#[test]
fn check_names_the_way_out_when_too_many_nodes_are_silent_to_be_fenced() {
    let mut observed = healthy();
    let there = |name: &str, node: u64| holm_api::Vm {
        name: name.into(),
        node_id: Some(node),
        availability_in_force: Some(Availability::Failover),
        ..active()
    };
    observed.vms = vec![there("a", 2), there("b", 3)];
    for node in &mut observed.nodes[1..] {
        (node.up, node.up_changed_at) = (false, at("11:59:20"));
    }
    let message = "no response from n2, n3 for more than 20 s, but Holm fences at most 1 at a time. Check \
                   the network. If the machines are off, run `holm vm evacuate NAME --confirm-node-off`";
    assert_eq!(of(&observed, "failover"), [(Level::Wrong, message.into())]);
    observed.nodes[1].up_changed_at = at("11:59:40");
    observed.nodes[2].up_changed_at = at("11:59:40");
    assert_eq!(of(&observed, "failover")[0].0, Level::Ok, "not yet");
}

#[test]
fn check_explains_what_a_freeze_suspends() {
    let mut observed = healthy();
    observed.cluster.as_mut().unwrap().freeze = Some(freeze());
    let message = "the failover freeze (new switch) is active for another 18m. No node is fenced, and \
                   failover VMs keep running on nodes that lose contact. If a node fails during the freeze, \
                   its VMs fail over only after the freeze ends";
    assert_eq!(of(&observed, "failover"), [(Level::Note, message.into())]);
}

#[test]
fn check_names_nodes_without_a_watchdog_where_others_have_one() {
    let mut observed = healthy();
    observed.vms = vec![holm_api::Vm {
        availability: Availability::Failover,
        availability_in_force: Some(Availability::Failover),
        node_id: Some(2),
        ..active()
    }];
    assert_eq!(of(&observed, "failover")[0].0, Level::Ok, "an operator who uses none has decided so");
    observed.nodes[0].capabilities.insert("watchdog".into(), "4 s".into());
    let message = "no watchdog is enabled on n2. A failover VM there can outlive its lease if both holmd \
                   and its shim are suspended. Run `holmd watchdog --enable` there";
    assert_eq!(of(&observed, "failover"), [(Level::Note, message.into())]);
    observed.nodes[1].capabilities.insert("watchdog".into(), "4 s".into());
    assert_eq!(of(&observed, "failover")[0].0, Level::Ok);
}

#[test]
fn vms_on_a_node_that_is_not_heard_from_are_not_called_ok() {
    let mut observed = healthy();
    observed.vms = vec![active(), unreachable_and_simulated()];
    let message = "1 UNREACHABLE, on nodes that do not respond: db";
    assert_eq!(of(&observed, "vms"), [(Level::Note, message.into())]);

    observed.vms = vec![active()];
    observed.responses[0].1 = Err("no answer within 3 s".into());
    assert_eq!(of(&observed, "vms")[0].0, Level::Ok, "the cluster hears from its node");
    observed.quorum = Err("no quorum".into());
    let message = "1 UNREACHABLE, on nodes that do not respond: web";
    assert_eq!(of(&observed, "vms"), [(Level::Note, message.into())]);
}

#[test]
fn a_node_that_is_being_drained_is_a_note_and_no_fault() {
    let mut observed = healthy();
    observed.nodes[1] = drained_node();
    assert_eq!(of(&observed, "nodes"), [(Level::Note, "n2 is being drained, with 3 VMs left".into())]);
}

#[test]
fn an_open_cluster_is_a_note_with_the_way_to_close_it() {
    let mut observed = healthy();
    assert_eq!(of(&observed, "access")[0].0, Level::Ok);
    observed.access = Some(access(AccessMode::Open));
    let message = "the cluster is open. Anyone who can reach a node has full control, and connections are \
                   not encrypted. To close it, run `holm access close`";
    assert_eq!(of(&observed, "access"), [(Level::Note, message.into())]);
    for node in &mut observed.nodes {
        node.api_addr = "127.0.0.1:17460".into();
    }
    assert_eq!(of(&observed, "access"), [(Level::Note, message.into())]);
    for node in &mut observed.nodes {
        node.capabilities.insert("open_access".into(), "owner-only".into());
    }
    assert_eq!(of(&observed, "access"), [(Level::Ok, "open, but only to its owner and root".into())]);
    observed.access = None;
    assert_eq!(of(&observed, "access"), [], "an older cluster says nothing of it");
}

#[test]
fn check_on_a_removed_node_says_how_to_rejoin() {
    let mut observed = healthy();
    observed.contacted[0].removed = true;
    observed.quorum = Err("this node was removed from the cluster".into());
    let findings = evaluate(&observed);
    let of = |check: &str| findings.iter().find(|finding| finding.check == check).expect("it is judged");
    assert_eq!((of("membership").level, of("quorum").level), (Level::Wrong, Level::Note));
    let message = &of("membership").message;
    assert!(message.contains("`holmd reset`") && message.contains("`holmd join`"), "{message}");
}

#[test]
fn check_says_how_nodes_with_new_addresses_find_each_other() {
    let mut observed = healthy();
    observed.quorum = Err("no leader".into());
    observed.contacted[0].moved_from = Some("10.0.0.1:7461".into());
    for (_, answer) in &mut observed.responses {
        *answer = Err("cannot connect".into());
    }
    let (_, message) = of(&observed, "quorum").remove(0);
    assert!(message.contains("`holmd set-address --member NAME=HOST:PORT`"), "{message}");
    assert!(!message.contains("Start holmd on"), "{message}");
}

#[test]
fn vms_that_wait_for_a_report_after_a_recovery_are_wrong() {
    let mut observed = healthy();
    let recovered =
        |observed: &mut Observations, recovery| observed.cluster.as_mut().unwrap().recovery = Some(recovery);
    recovered(&mut observed, holm_api::ClusterRecovery::default());
    assert_eq!(of(&observed, "recovery"), []);
    observed.vms[0].name = "till".into();
    let unreported_nodes = vec![holm_api::UnreportedNode { node: "n3".into(), advice: "Start it".into() }];
    let blocked_vms = vec![observed.vms[0].id];
    recovered(&mut observed, holm_api::ClusterRecovery { unreported_nodes, blocked_vms });
    assert_eq!(
        of(&observed, "recovery"),
        [
            (Level::Wrong, "n3 has not reported since the recovery. Start it".into()),
            (Level::Wrong, "1 VM cannot start until these nodes have reported or are removed: till".into()),
        ]
    );
}

#[test]
fn address_of_a_removed_node_in_a_login_is_not_a_fault() {
    let mut observed = healthy();
    let member = format!("https://{}", observed.nodes[0].api_addr);
    observed.endpoints =
        vec![("https://192.0.2.9:7460".into(), Err("connection refused".into())), (member, Ok(()))];
    assert_eq!(of(&observed, "endpoints")[0].0, Level::Wrong);
    observed.forget_former_members();
    assert_eq!(of(&observed, "endpoints"), [(Level::Ok, "1 of 1 respond".into())]);
}

#[test]
fn backup_warning_is_only_a_note() {
    let observed = Observations { backup_warnings: vec!["unconfirmed".into()], ..healthy() };
    assert_eq!(of(&observed, "backups"), [(Level::Note, "unconfirmed".into())]);
}

#[test]
fn check_by_a_node_names_it_and_omits_endpoints() {
    let mut observed = Observations { observer: "n2".into(), endpoints: Vec::new(), ..healthy() };
    observed.nodes[2].up = false;
    assert_eq!(of(&observed, "endpoints"), []);
    assert_eq!(of(&observed, "nodes"), [(Level::Wrong, "n3 responds to n2, but not to the leader".into())]);
}

#[test]
fn list_that_cannot_be_read_is_not_ok() {
    let observed = Observations { unread: vec![("vms", "timed out".into())], ..healthy() };
    assert_eq!(
        of(&observed, "vms"),
        [(Level::Wrong, "could not find out: timed out. Repeat the check".into())]
    );
}

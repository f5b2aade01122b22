//! Rules when the daemon is killed, when another program removes them, and when the kernel refuses them.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::time::Duration;

use holm_model::security_group::{Remote, TCP};
use holm_net::managers::Managers;
use holm_net::resolvers::Resolvers;
use holm_net::{Networks, Problem, Settings, Watch, groups, tap_name};

use super::calls::Result::{self, Allowed, Refused};
use super::calls::{Call, check, observe};
use super::records::{Records, group, ingress, number};
use super::site::Site;
use super::table::{DATABASE, STORAGE, TABLE, TILLS, calls, database_rules, shop};
use crate::namespace::{Namespace, PATIENCE, is_possible, until};
use crate::node::{Node, nat, port};

/// Makes a run of this test program act as the daemon with this run directory.
const AS_DAEMON: &str = "HOLM_TEST_DAEMON_RUN_DIR";

/// The shop after a change of two groups, with many rules that make the transaction long.
fn changed_shop() -> Records {
    let mut records = shop();
    let mut rules = database_rules();
    rules[0] = ingress(TCP, Some(22), Remote::Group(group(TILLS)));
    rules.extend((10_000..10_300).map(|port| ingress(TCP, Some(port), Remote::Any)));
    records.set_rules(DATABASE, rules);
    let mut rules: Vec<_> = records.state.security_groups[&group(STORAGE)].rules.values().cloned().collect();
    rules[0].ports = Some((80, 80));
    records.set_rules(STORAGE, rules);
    records
}

fn changed(call: &Call, before: Result) -> Result {
    match (call.from, call.to, call.port) {
        ("till1" | "till2", "db", 5432) | ("pc1" | "pc2", "nas", 22) => Refused,
        ("till1", "db", 22) | ("pc1", "nas", 80) => Allowed,
        _ => before,
    }
}

/// Changes the rules of node 1 back and forth, until the process is killed.
fn act_as_daemon(run_dir: PathBuf) -> ! {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let _runtime = runtime.enter();
    let mut networks = Networks::open(Settings {
        run_dir,
        cluster: holm_model::ClusterId(uuid::Uuid::nil()),
        owner: 0,
        address: [192, 0, 2, 1].into(),
        resolvers: Resolvers::default(),
        managers: Managers("/nonexistent".into()),
    });
    let both = [changed_shop().wanted(0), shop().wanted(0)];
    loop {
        for wanted in &both {
            println!("changing");
            assert_eq!(networks.follow(1, wanted.clone()).problems, [].into());
        }
    }
}

#[test]
fn killed_daemon_leaves_the_old_or_the_new_rules() {
    if let Some(run_dir) = std::env::var_os(AS_DAEMON) {
        act_as_daemon(run_dir.into());
    }
    if !is_possible("killed_daemon_leaves_the_old_or_the_new_rules", &[]) {
        return;
    }
    let mut site = Site::new(shop(), 0);
    let (all, old): (Vec<Call>, Vec<Result>) = calls(&TABLE).into_iter().unzip();
    let new: Vec<Result> = all.iter().zip(&old).map(|(call, before)| changed(call, *before)).collect();
    let (mut kills, mut seen) = (0, [0, 0]);
    while kills < 10 || seen.contains(&0) {
        assert!(kills < 100, "every kill left the same rules: {seen:?}");
        let mut daemon = site.host("node1").command(std::env::current_exe().unwrap().to_str().unwrap());
        daemon.args([
            "--nocapture",
            "--exact",
            "groups::failures::killed_daemon_leaves_the_old_or_the_new_rules",
        ]);
        let mut daemon =
            daemon.env(AS_DAEMON, site.run_dirs[0].path()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(daemon.stdout.take().unwrap()).lines().map_while(|line| line.ok());
        let mut changes = lines.filter(|line| line.ends_with("changing"));
        changes.nth(2 + kills % 2).expect("the daemon changes the rules");
        // Each kill comes at another moment of the change.
        std::thread::sleep(Duration::from_millis(kills as u64 * 7 % 60));
        daemon.kill().and_then(|()| daemon.wait()).expect("the daemon is killed");
        let observed = observe(&site, &all, &[&old, &new]);
        let which = [&old, &new].iter().position(|table| **table == observed);
        seen[which.unwrap_or_else(|| panic!("neither {old:?} nor {new:?}: {observed:?}"))] += 1;
        kills += 1;
    }
    println!("{kills} kills left the old rules {} times and the new rules {} times", seen[0], seen[1]);
    site.restart_daemon(0);
    site.follow();
    check(&site, &calls(&TABLE), "after a restart");
}

#[test]
fn rules_that_another_program_removes_are_restored() {
    if !is_possible("rules_that_another_program_removes_are_restored", &["nft"]) {
        return;
    }
    let mut site = Site::new(shop(), 0);
    let table = format!("{}_groups", site.nodes[0].host.scope.table());
    for damage in [
        "flush ruleset".to_owned(),
        format!("flush table bridge {table}; flush table inet {table}"),
        format!("insert rule bridge {table} to_guest accept"),
        format!("flush chain bridge {table} to_guest; delete chain bridge {table} to_guest"),
    ] {
        site.host("node1").sh(&format!("nft '{damage}'"));
        site.follow();
        check(&site, &calls(&TABLE), &damage);
    }
    let generation = |site: &Site| site.host("node1").run(holm_net::nft::Nftables::generation).unwrap();
    let before = generation(&site);
    site.follow();
    assert_eq!(generation(&site), before, "correct rules are left alone");
}

#[test]
fn flushed_rules_are_noticed_without_a_pass() {
    if !is_possible("flushed_rules_are_noticed_without_a_pass", &["nft"]) {
        return;
    }
    let mut site = Site::new(shop(), 0);
    let node = site.host("node1").clone();
    let is_removed = |watch: Watch| node.run(|| watch.is_removed());
    node.sh("nft 'add table bridge other; delete table bridge other'");
    assert!(!is_removed(site.watch(0)), "tables of other programs do not count");

    node.sh("nft flush ruleset");
    let watch = site.watch(0);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    node.run(|| runtime.block_on(async { tokio::time::timeout(PATIENCE, watch.removed()).await })).unwrap();

    site.follow();
    assert!(!is_removed(site.watch(0)));
}

#[test]
fn flushed_isolation_is_noticed_without_a_pass() {
    if !is_possible("flushed_isolation_is_noticed_without_a_pass", &["nft"]) {
        return;
    }
    let (node, run_dir) = (Node::new("192.0.2.1"), tempfile::tempdir().unwrap());
    let (mut networks, mut wanted) = (node.networks(run_dir.path()), nat(vec![port(2)]));
    wanted.networks[0].isolation = Some(Default::default());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    node.namespace.run(|| runtime.block_on(async { networks.follow(1, wanted) }));
    let is_removed = || node.namespace.run(|| networks.watch_rules().is_removed());
    assert!(!is_removed());
    node.namespace.sh("nft flush ruleset");
    assert!(is_removed());
}

/// The kernel refuses changes of a table that belongs to another process.
fn occupy_table(site: &Site, node: usize, family: &str) -> Child {
    let Node { namespace, host } = &site.nodes[node];
    let owner =
        namespace.command("nft").arg("-i").stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    writeln!(
        owner.stdin.as_ref().unwrap(),
        "add table {family} {}_groups {{ flags owner; }}",
        host.scope.table()
    )
    .unwrap();
    until("the table exists", || namespace.sh("nft list tables").contains("_groups"));
    owner
}

#[test]
fn node_without_a_guard_neither_forwards_nor_is_trusted() {
    if !is_possible("node_without_a_guard_neither_forwards_nor_is_trusted", &["nft"]) {
        return;
    }
    let mut site = Site::new(Records::new(), 0);
    let mut owner = occupy_table(&site, 2, "inet");
    site.records = shop();
    let problems = [0, 1, 2].map(|node| site.look(node).problems.len());
    assert_eq!(problems, [0, 0, 1]);
    let through =
        [("client", "node2", TCP, 8080, Allowed, Allowed), ("pc2", "node3", TCP, 8080, Refused, Refused)];
    check(&site, &calls(&through), "while node 3 has no guard");
    site.records.unfiltered = Some(2);
    site.look(0);
    let from =
        [("kiosk", "node1", TCP, 8080, Refused, Refused), ("node3", "node1", TCP, 8080, Refused, Refused)];
    check(&site, &calls(&[from, through].concat()), "after node 3 has reported that it cannot filter");
    owner.kill().and_then(|()| owner.wait()).expect("the owner ends");
}

#[test]
fn refused_rules_block_only_the_interfaces_with_groups() {
    if !is_possible("refused_rules_block_only_the_interfaces_with_groups", &["nft"]) {
        return;
    }
    let mut site = Site::new(Records::new(), 0);
    let scope = site.nodes[0].host.scope;
    let mut owner = occupy_table(&site, 0, "bridge");
    site.records.set_rules(DATABASE, database_rules());
    site.records.set_rules(TILLS, Vec::new());
    site.records.set_groups("db", &[DATABASE]);
    let outcome = site.look(0);
    assert!(matches!(Vec::from_iter(&outcome.problems)[..], [Problem::GroupsRefused { .. }]), "{outcome:?}");
    let is_offered = |vm| outcome.taps.contains_key(&tap_name(scope, port(number(vm)).vm, 0));
    assert_eq!((is_offered("db"), is_offered("till1"), outcome.is_settled), (false, true, false));
    let rows = |of_db| {
        let (tcp, udp) = (TCP, holm_model::security_group::UDP);
        calls(&[
            ("client", "node1", tcp, 8080, of_db, of_db),
            ("db", "client", udp, 123, of_db, of_db),
            ("till1", "db", udp, 123, Refused, Refused),
            ("till2", "till1", tcp, 22, Allowed, Allowed),
        ])
    };
    check(&site, &rows(Refused), "while the rules are refused");
    owner.kill().and_then(|()| owner.wait()).expect("the owner ends");
    until("the rules are loaded", || site.look(0).is_settled);
    check(&site, &rows(Allowed), "after the rules were loaded");
}

#[test]
fn probe_needs_permission_and_leaves_no_table() {
    if !is_possible("probe_needs_permission_and_leaves_no_table", &["nft"]) {
        return;
    }
    let host = Namespace::new();
    host.run(groups::probe).expect("this kernel can filter");
    assert_eq!(host.sh("nft list tables"), "");
    let as_nobody = host.run(|| {
        // SAFETY: a plain system call. Unlike the C library's wrapper, it changes only this thread, which ends here.
        assert_eq!(unsafe { nix::libc::syscall(nix::libc::SYS_setuid, 65534) }, 0);
        groups::probe()
    });
    assert_eq!(as_nobody.map_err(|error| error.kind()), Err(std::io::ErrorKind::PermissionDenied));
}

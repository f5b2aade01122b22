//! Commands that reach a cell through its top.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;

use holm_testing::{send_signal, skip, skips_without, until_some};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::slow_link::SlowLink;
use crate::cluster::{Cluster, noise};
use crate::program::outcome;
use crate::program::test_server::{Act, TestServer};

const SMALL: &str = "--image small --memory 64M --disk 1G";

fn there(line: &str) -> String {
    format!("--in-cell berlin {line}")
}

fn addresses(cluster: &Cluster) -> Vec<String> {
    cluster.dev.nodes().iter().map(|node| node["api"].as_str().unwrap().to_owned()).collect()
}

/// Joins the cell `berlin`, and uploads an image to it.
fn join(top: &Cluster, nodes: u8, namespace: Option<File>) -> Cluster {
    let cell = Cluster { namespace, ..Cluster::down().unwrap() };
    cell.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    cell.good(&format!("cell join {} --name berlin", top.good("cell token create").trim()));
    top.put("small.raw", noise(64 << 10));
    top.good(&there("image import @/small.raw --name small"));
    cell
}

fn audit_record(cluster: &Cluster, start: &str, end: &str) -> Value {
    until_some(&format!("the audit log has {start}…{end}"), || {
        let is_wanted = |what: &str| what.starts_with(start) && what.ends_with(end);
        cluster.list("access audit").into_iter().find(|it| it["what"].as_str().is_some_and(is_wanted))
    })
}

#[test]
fn commands_act_on_the_cell_and_keep_the_quotas() {
    let Some(mut top) = Cluster::up(1) else { return };
    let cell = join(&top, 1, None);
    assert_eq!([top.good("image list -o name"), cell.good("image list -o name")], ["", "small\n"]);
    top.bad("--in-cell paris vm delete till", &["has no cell `paris`", "`holm cell list`"]);
    top.bad(&there("vm show till"), &["`holm --in-cell berlin vm list"]);
    top.bad(&there("cell leave"), &["on a node of the cell"]);

    top.good("image import @/v1.raw --name v1");
    top.good("quota set MEMORY_MB=128");
    top.good("vm create till --image v1 --memory 64M --disk 1G --cell berlin");
    top.bad(&there(&format!("vm create extra {SMALL}")), &["`holm quota lend berlin"]);
    top.bad(&there("vm resize till --memory 256M"), &["quota"]);
    top.good(&there("vm resize till --memory 128M"));
    assert_eq!(cell.vm("till")["flavor"]["memory_mib"], 128);

    let text = "holm check, then `holm vm reboot till`";
    assert!(top.command(&there("vm set till --description")).arg(text).output().unwrap().status.success());
    assert!(top.good(&there("vm show till")).contains(text));

    fs::create_dir(top.path("saved")).unwrap();
    top.good(&there("vm backup till --to @/saved"));
    audit_record(&top, "GET /v1/cells/berlin/api/v1/vms/", "/backup");
    audit_record(&top, "POST /v1/cells/berlin/api/v1/vms/", "/backup/stored");
    assert!(!top.good("access audit").contains("PUT /v1/cells/berlin/api/v1/uploads"));

    top.good("vm set till --protect");
    for line in ["vm delete till".to_owned(), there("vm delete till")] {
        top.bad(&line, &["protect"]);
    }
    let refused = top.list("access audit --refused");
    assert!(refused.iter().any(|it| it["status"] == 409), "{refused:?}");
    assert!(refused.iter().all(|it| it["status"] != 409 || it["reason"].is_string()), "{refused:?}");
    top.good("vm set till --unprotect");

    let deleted = String::from_utf8(top.run("vm delete till").stderr).unwrap();
    assert!(deleted.contains("`holm --in-cell berlin trash restore till`"), "{deleted}");

    let records = top.list("access audit --vm till@berlin --project default");
    for summary in ["Delete VM till@berlin", "Change VM till@berlin: description"] {
        let found: Vec<_> = records.iter().filter(|it| it["summary"] == summary).collect();
        assert!(!found.is_empty() && found.iter().all(|it| it["from"] != "top"), "{records:?}");
    }

    top.variables.push(("HOLM_IN_CELL", "berlin".to_owned()));
    assert_eq!(top.json("cluster status")["id"], cell.json("cluster status")["id"]);
    top.bad("rollout list", &["unset HOLM_IN_CELL"]);
}

#[tokio::test]
async fn top_of_an_earlier_release_is_refused_before_any_change() {
    let top = TestServer::start(|_, _| Act::problem(404, "no_such_route", "no such route")).await;
    let endpoint = top.address.to_string();
    let (code, _, errors) =
        outcome(&["--endpoint", &endpoint, "--in-cell", "berlin", "vm", "delete", "till"]).await;
    assert!(code == 1 && errors.contains("upgrade every node of the top"), "{errors}");
    assert_eq!(top.got().len(), 1);
}

#[tokio::test]
async fn write_outlasts_an_election_and_uses_the_revision_of_the_cell() {
    let probes = std::sync::atomic::AtomicUsize::new(0);
    let top = TestServer::start(move |_, got| match got.target.strip_prefix("/v1/cells/berlin/api") {
        Some("/v1/whoami") => Act::json(200, &json!({})),
        Some("/health") => match probes.fetch_add(1, std::sync::atomic::Ordering::SeqCst) {
            0 => Act::problem(503, "unavailable", "cell `berlin` does not respond"),
            _ => Act::health(41),
        },
        _ => Act::problem(409, "wrong_state", "the cell has responded"),
    })
    .await;
    let endpoint = top.address.to_string();
    let (_, _, errors) =
        outcome(&["--endpoint", &endpoint, "--in-cell", "berlin", "site", "cancel", "shop"]).await;
    assert!(errors.contains("the cell has responded"), "{errors}");
    assert_eq!(top.got().last().unwrap().header("holm-seen"), Some("41"));
}

#[test]
fn cell_without_incoming_connections_is_managed_from_its_top() {
    if skips_without("remote cell", &["ip"]) {
        return;
    }
    let Some(mut top) = Cluster::up(1) else { return };
    let started = SlowLink::start(&addresses(&top)).map_err(|error| skip("remote cell", error));
    let Ok((_link, namespace)) = started else { return };
    // Root on the node's socket needs no login.
    let root = format!("--endpoint unix:{}/api.sock", top.dev.nodes()[0]["run_dir"].as_str().unwrap());
    top.good(&format!("{root} access close"));
    let [reader, operator, anna] =
        ["rita --role reader", "otto --role operator --project default", "anna --role administrator"]
            .map(|words| top.good(&format!("{root} access token create {words}")).trim().to_owned());
    let log_in = |top: &mut Cluster, login: String| {
        top.variables =
            vec![("HOLM_TOKEN", login), ("HOLM_ENDPOINTS", format!("https://{}", addresses(top)[0]))];
    };
    log_in(&mut top, anna);
    let cell = join(&top, 3, Some(namespace));
    // The cell's namespace has only a loopback device, so no connection can lead into it.
    let network = |cluster: &Cluster| fs::read_link(format!("/proc/{}/ns/net", cluster.dev.pid(0))).unwrap();
    assert_ne!(network(&top), network(&cell));
    let good = |line: &str| top.good(&there(line));
    // The exit code also depends on the free space of the test's disk.
    until_some("the check finds a quorum", || {
        let findings: Vec<Value> = serde_json::from_slice(&top.run(&there("check -o json")).stdout).ok()?;
        findings.into_iter().find(|it| it["check"] == "quorum" && it["level"] == "ok")
    });

    let leader = cell.list("node list").iter().position(|node| node["role"] == "leader").unwrap();
    let node = format!("n{}", leader + 1);
    good(&format!("vm create till {SMALL} --node {node}"));
    good("vm set till --any-node");
    let write = |text: &[u8; 4]| {
        File::options().write(true).open(cell.disk("till")).unwrap().write_all_at(text, 0).unwrap();
    };
    let read = |vm: &str| {
        let mut text = [0; 4];
        File::open(cell.disk(vm)).unwrap().read_exact_at(&mut text, 0).unwrap();
        text
    };
    write(b"mond");
    fs::create_dir(top.path("nas")).unwrap();
    let sheet = good("backup repository create nas @/nas");
    assert!(sheet.contains("  holm backup restore --all"), "{sheet}");
    good("backup create till");
    write(b"tues");
    good("vm delete till");
    good("trash restore till");
    good("backup restore till --name copy --off");
    assert_eq!([read("till"), read("copy")], [*b"tues", *b"mond"]);
    good("vm delete copy");

    let on_top = audit_record(&top, "POST /v1/cells/berlin/api/v1/trash/", "/restore");
    let in_cell = audit_record(&cell, "POST /v1/trash/", "/restore");
    assert_eq!(
        [&on_top["actor"], &in_cell["actor"], &in_cell["from"]].map(Value::as_str),
        ["anna", "anna", "top"].map(Some)
    );
    assert!(!cell.good("access audit").contains("/v1/from-top/news"));

    good(&format!("node maintenance {node} on --migrate --max-pause 1m"));
    send_signal(cell.dev.pid(leader), Signal::SIGKILL);
    assert_ne!(top.json(&there("vm show till"))["node"], node.as_str());
    until_some("the top knows the dead node", || {
        (top.json("cell show berlin")["problems"]["nodes_down"][0] == node.as_str()).then_some(())
    });
    cell.good("dev up");
    until_some("the node has returned", || {
        (top.json(&there(&format!("node show {node}")))["up"] == true).then_some(())
    });
    let ended = good(&format!("node maintenance {node} off"));
    let advised = ended.split('`').find_map(|part| part.strip_prefix("holm ")).unwrap();
    top.good(advised);
    assert!(cell.vm("till")["node"] == node.as_str() && read("till") == *b"tues");

    for (login, refused, reason) in
        [(reader, "vm delete till", "role operator"), (operator, "node list", "all projects")]
    {
        log_in(&mut top, login);
        top.bad(&there(refused), &[reason]);
        assert_eq!(top.good(&there("vm list -o name")), "till\n");
        top.good("vm show till");
    }
}

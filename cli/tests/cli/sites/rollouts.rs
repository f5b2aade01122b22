//! Rollouts from a top to real cells.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::SystemTime;

use holm_testing::{send_signal, skip, skips_without, until_some};
use nix::sys::signal::Signal;
use serde_json::Value;

use super::slow_link::SlowLink;
use crate::cluster::{Cluster, noise};

pub(super) const TILL: &str = "version: 1
name: shop
variables: {image: v1, memory: 64M, store: none}
images: [{name: '${image}', source: '${image}.raw'}]
vms:
  - name: till-${cell}
    image: ${image}
    memory: ${memory}
    disk: 1G
    description: ${store}
";

pub(super) fn join(top: &Cluster, name: &str, namespace: Option<std::fs::File>) -> Cluster {
    let cell = Cluster { namespace, ..Cluster::down().unwrap() };
    cell.good("dev up --nodes 1 --hypervisor simulated");
    cell.good(&format!("cell join {} --name {name}", top.good("cell token create").trim()));
    until_link(top, name, true);
    cell
}

fn join_slowly(top: &Cluster, name: &str) -> Option<(Cluster, Arc<SlowLink>)> {
    let addresses: Vec<String> =
        top.dev.nodes().iter().map(|node| node["api"].as_str().unwrap().to_owned()).collect();
    if skips_without("slow link", &["ip"]) {
        return None;
    }
    let (link, namespace) = SlowLink::start(&addresses).map_err(|error| skip("slow link", error)).ok()?;
    Some((join(top, name, Some(namespace)), link))
}

pub(super) fn until_link(top: &Cluster, cell: &str, up: bool) {
    until_some("the top sees the link", || {
        (top.json(&format!("cell show {cell}"))["up"] == up).then_some(())
    });
}

pub(super) fn until_stage(top: &Cluster, cell: &str, stage: &str) -> Value {
    until_some(&format!("{cell} is {stage}"), || {
        let status = top.json("rollout status");
        let row = status["cells"].as_array().unwrap().iter().find(|it| it["cell"] == cell).unwrap().clone();
        assert!(stage == "failed" || row["stage"] != "failed", "{row}");
        (row["stage"] == stage).then_some(row)
    })
}

pub(super) fn events(cell: &Cluster, what: &str) -> usize {
    let events = cell.list("events").into_iter();
    events.filter(|event| event["name"] == "shop" && event["what"] == what).count()
}

#[test]
#[ignore = "slow: takes minutes, and slows the other tests down"]
fn ten_cells_converge_once_despite_a_bad_link_an_absent_cell_and_the_loss_of_the_tops_leader() {
    let Some(top) = Cluster::up(3) else { return };
    let Some((slow, link)) = join_slowly(&top, "shop0") else { return };
    let cells: Vec<_> =
        [slow].into_iter().chain((1..10).map(|n| join(&top, &format!("shop{n}"), None))).collect();
    // Only the random half has to cross the link.
    top.put("v1.raw", [noise(2 << 20), vec![7; 2 << 20]].concat());
    top.put("site.yaml", TILL);
    let rows: String = (0..10).rev().map(|n| format!("shop{n};Store {n}\r\n")).collect();
    top.put("sites.csv", format!("\u{feff}cell;store\r\n{rows}"));
    send_signal(cells[9].dev.pid(0), Signal::SIGKILL);
    until_link(&top, "shop9", false);

    top.good("rollout start -f @/site.yaml --cells @/sites.csv --waves 1,50%,100% --soak 2s");
    until_stage(&top, "shop8", "succeeded");
    let leader = top.list("node list").iter().position(|node| node["role"] == "leader").unwrap();
    send_signal(top.dev.pid(leader), Signal::SIGKILL);
    (0..9).for_each(|n| drop(until_stage(&top, &format!("shop{n}"), "succeeded")));
    top.bad("rollout wait", &["is incomplete", "cell shop9"]);
    let result = top.good("rollout status");
    assert!(
        result.contains("9 of 10 succeeded, 1 away") && result.contains("not all cells have finished"),
        "{result}"
    );

    cells[9].good("dev up");
    until_stage(&top, "shop9", "succeeded");
    for (n, cell) in cells.iter().enumerate() {
        let vms = cell.list("vm list");
        assert!(
            vms.len() == 1 && vms[0]["status"] == "ACTIVE" && vms[0]["description"] == format!("Store {n}"),
            "{vms:?}"
        );
        assert_eq!([events(cell, "requested"), events(cell, "applying")], [1, 1]);
    }
    let (cuts, bytes) = (link.cuts.load(SeqCst), link.bytes.load(SeqCst));
    println!("the link was cut {cuts} times, and carried {bytes} bytes");
    assert!(cuts >= 4 && bytes < 4 << 20, "{cuts} cuts, {bytes} bytes");
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn cell_applies_its_file_in_its_window_while_its_link_is_down() {
    let Some(top) = Cluster::up(1) else { return };
    let Some((cell, link)) = join_slowly(&top, "ship") else { return };
    top.put("v1.raw", vec![7; 1 << 20]);
    top.put("site.yaml", TILL);
    let minute = (SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() + 90) / 60;
    let time = |minute: u64| format!("{:02}:{:02}", minute / 60 % 24, minute % 60);
    top.good(&format!(
        "rollout start -f @/site.yaml --window {}-{} --time-zone UTC",
        time(minute),
        time(minute + 60)
    ));
    until_stage(&top, "ship", "waiting");
    link.is_down.store(true, SeqCst);
    assert!(cell.list("vm list").is_empty());
    until_some("the cell has applied the file", || {
        (cell.json("site show shop")["stage"] == "succeeded").then_some(())
    });
    until_stage(&top, "ship", "waiting");
    link.is_down.store(false, SeqCst);
    until_stage(&top, "ship", "succeeded");
}

#[test]
fn plan_names_the_obstacles_a_failure_stops_the_rollout_and_an_undo_returns() {
    let Some(top) = Cluster::up(1) else { return };
    let cells = ["north", "south"].map(|name| join(&top, name, None));
    let images = || {
        [&cells[0], &cells[1]].map(|cell| {
            cell.list("vm list")
                .iter()
                .map(|vm| vm["image"]["name"].as_str().unwrap().to_owned())
                .collect::<String>()
        })
    };
    top.put("site.yaml", TILL);
    top.put("sites.csv", "cell,memory\nnorth,64M\nsouth,512G\n");
    top.bad("rollout plan -f @/site.yaml --cells @/sites.csv", &["the plan cannot be carried out"]);
    top.bad("rollout start -f @/site.yaml --cells @/sites.csv", &["In cell south", "does not fit"]);
    top.good("rollout start -f @/site.yaml");
    top.good("rollout wait");

    top.good("image import @/v2.raw");
    top.good("cell label south region=south");
    top.good("image push v2 --selector region=south");
    assert_eq!([&cells[0], &cells[1]].map(|cell| cell.list("image list").len()), [1, 2]);

    // A simulated guest fails every readiness check.
    top.put("broken.yaml", format!("{TILL}    readiness: {{port: 80, timeout: 1s}}\n"));
    top.good("rollout start -f @/broken.yaml --set image=v2 --allow-rebuild");
    top.bad("rollout wait", &["rollout 2 is failed\n"]);
    assert!(until_stage(&top, "north", "failed")["message"].as_str().unwrap().contains("old root disk"));
    assert_eq!((images(), events(&cells[1], "requested")), (["v1", "v1"].map(String::from), 1));

    top.put(
        "larger.yaml",
        TILL.replace("disk: 1G", "disk: 2G")
            + "  - {name: 'new-${cell}', image: v2, memory: 64M, disk: 1G}\n",
    );
    top.good("rollout start -f @/larger.yaml --set image=v2 --allow-rebuild --soak 1h");
    until_stage(&top, "north", "succeeded");
    top.good("rollout pause");
    top.good("rollout resume");
    assert_eq!(images(), ["v2v2", "v1"]);
    top.good("rollout undo");
    top.good("rollout wait");
    assert_eq!(images(), ["v1", "v1"]);
}

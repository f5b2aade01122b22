//! Power failures of three nodes, with the real server of Network UPS Tools and its driver `dummy-ups`.

use std::fs;
use std::process::Command;

use holm_harness::ups::Ups;
use serde_json::{Value, json};

use crate::daemon::Daemon;
use crate::rolling_reboot::skipped;

const SHUTDOWN: &str = "/v1/cluster/shutdown";

/// Only `n1` names the UPS, with `more` settings, in which `{ups}` is its name. It has the VM `web`, and the VM `idle`, which is off.
async fn site(test: &str, more: &str) -> Option<(Ups, Vec<Daemon>)> {
    let ups = (!skipped(test)).then(|| Ups::start(test))??;
    let more = more.replace("{ups}", &ups.name);
    let settings = |name: &str| {
        if name == "n1" { format!("[ups]\nname = '{}'\n{more}\n", ups.name) } else { String::new() }
    };
    let nodes = Daemon::three_with_power_off(settings).await;
    for name in ["web", "idle"] {
        nodes[0]
            .post("/v1/vms", json!({"name": name, "flavor": "tiny", "image": "guest", "node": "n1"}))
            .await
            .expect(202);
        nodes[0].until_status(name, "ACTIVE").await;
    }
    nodes[0].post("/v1/vms/idle/stop", json!({})).await.expect(202);
    nodes[0].until_status("idle", "SHUTOFF").await;
    Some((ups, nodes))
}

async fn until_phase(daemon: &Daemon, phase: &str) -> Value {
    let is_reached =
        async |daemon: &Daemon| Some(daemon.try_get(SHUTDOWN).await?.json).filter(|it| it["phase"] == phase);
    daemon.until(&format!("the shutdown is {phase}"), is_reached).await
}

#[tokio::test(flavor = "multi_thread")]
async fn low_battery_powers_all_hosts_off_and_the_vms_that_ran_return() {
    let Some((ups, mut nodes)) = site("a low battery", "").await else { return };
    let target = json!({"name": "ops", "url": "http://127.0.0.1:9/"});
    nodes[0].post("/v1/alert-targets", target).await.expect(201);
    nodes[0].patch("/v1/alert-policy", json!({"delay_s": 0})).await.expect(200);
    ups.set("OB DISCHRG");
    let has_alert = async |daemon: &Daemon| {
        daemon.get("/v1/alerts").await.json.to_string().contains("on-battery").then_some(())
    };
    nodes[1].until("an alert reports the battery", has_alert).await;
    nodes[1].get(SHUTDOWN).await.expect(404);

    ups.set("OB DISCHRG LB");
    let shutdown = until_phase(&nodes[1], "off").await;
    assert_eq!((&shutdown["to_start"], &shutdown["problems"]), (&json!(["web"]), &json!([])));
    assert_eq!(nodes[1].get("/v1/vms/web").await.json["status"], "SHUTOFF");
    nodes[0]
        .until("all hosts power off", async |_| nodes.iter().all(|node| node.reboots() == 1).then_some(()))
        .await;
    nodes.iter_mut().for_each(Daemon::kill);

    ups.set("OL CHRG LB");
    nodes.iter_mut().for_each(Daemon::boot);
    until_phase(&nodes[0], "ended").await;
    nodes[0].until_status("web", "ACTIVE").await;
    assert_eq!(nodes[0].get("/v1/vms/idle").await.json["status"], "SHUTOFF");
    assert_eq!(nodes.iter().map(Daemon::reboots).collect::<Vec<_>>(), [1, 1, 1]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers or retries"]
async fn node_without_a_quorum_powers_off_alone_and_its_vm_returns() {
    let Some((ups, mut nodes)) = site("a low battery without a quorum", "").await else { return };
    nodes[1..].iter_mut().for_each(Daemon::kill);
    ups.set("OB LB");
    nodes[0].until("the host powers off", async |node| (node.reboots() == 1).then_some(())).await;
    nodes[0].kill();

    drop(ups);
    // A host keeps this directory in memory.
    fs::remove_dir_all(nodes[0].run_dir()).unwrap();
    nodes.iter_mut().for_each(Daemon::boot);
    let has_restarted = async |daemon: &Daemon| {
        let log = daemon.try_get("/v1/vms/web/log").await?;
        (String::from_utf8_lossy(&log.bytes).matches("Holm simulated guest").count() == 2).then_some(())
    };
    nodes[0].until("the VM runs again", has_restarted).await;
    assert_eq!(nodes[0].get("/v1/vms/idle").await.json["status"], "SHUTOFF");
}

async fn until_shown(daemon: &Daemon, path: &str, text: &str) {
    let is_shown =
        async |daemon: &Daemon| daemon.try_get(path).await?.json.to_string().contains(text).then_some(());
    daemon.until(&format!("{path} shows {text}"), is_shown).await;
}

async fn guest_boots(daemon: &Daemon) -> usize {
    String::from_utf8_lossy(&daemon.get("/v1/vms/web/log").await.bytes)
        .matches("Holm simulated guest")
        .count()
}

#[tokio::test(flavor = "multi_thread")]
async fn forced_shutdown_ends_the_login_and_a_failed_cycle_leaves_the_hosts_on() {
    let settings = "cycle_command = ['false']\nusername = 'holm'\npassword = 'open sesame'";
    let Some((ups, nodes)) = site("a failed cycle", settings).await else { return };
    nodes[0].until("the node is logged in", async |_| (ups.logins() == 1).then_some(())).await;
    ups.set("FSD OB");
    until_shown(&nodes[1], SHUTDOWN, "false exited with status 1").await;
    nodes[0].until("the node has logged out", async |_| (ups.logins() == 0).then_some(())).await;
    nodes[0].delete(SHUTDOWN).await.expect(409);

    ups.set("FSD OL RB");
    until_phase(&nodes[0], "ended").await;
    nodes[0].until_status("web", "ACTIVE").await;
    assert_eq!(nodes.iter().map(Daemon::reboots).collect::<Vec<_>>(), [0, 0, 0]);
    until_shown(&nodes[1], "/v1/nodes/n1", "UpsBatteryWorn").await;
    until_shown(&nodes[1], "/v1/nodes/n1", "UpsForcedShutdown").await;
    drop(ups);
    until_shown(&nodes[1], "/v1/nodes/n1", "UpsUnreadable").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers or retries"]
async fn hosts_that_boot_on_a_low_battery_start_no_vm_until_the_ups_has_cycled() {
    let Some((ups, mut nodes)) = site("a boot on a low battery", "cycle_command = ['true']").await else {
        return;
    };
    nodes.iter_mut().for_each(Daemon::kill);
    ups.set("OB LB");
    let status =
        || Command::new("/usr/bin/upsc").args([ups.name.as_str(), "ups.status"]).output().unwrap().stdout;
    nodes[0].until("the UPS is low", async |_| status().starts_with(b"OB").then_some(())).await;
    nodes.iter_mut().for_each(Daemon::boot);
    nodes[0].until("the host powers off", async |node| (node.reboots() == 1).then_some(())).await;

    ups.set("OL");
    until_shown(&nodes[0], "/v1/nodes/n1", r#""power_supply":"mains""#).await;
    assert_eq!(guest_boots(&nodes[0]).await, 1);
    nodes.iter_mut().for_each(Daemon::kill);
    nodes.iter_mut().for_each(Daemon::boot);
    until_phase(&nodes[0], "ended").await;
    nodes[0].until_status("web", "ACTIVE").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cycle_that_the_driver_rejects_leaves_the_hosts_on() {
    let settings = "cycle_command = ['upscmd', '-u', 'holm', '-p', 'open sesame', '{ups}', 'load.off']";
    let Some((ups, mut nodes)) = site("a rejected cycle", settings).await else { return };
    ups.set("OB LB");
    until_shown(&nodes[1], SHUTDOWN, "the command was rejected").await;
    ups.set("OL");
    until_phase(&nodes[0], "ended").await;
    assert_eq!(nodes.iter().map(Daemon::reboots).collect::<Vec<_>>(), [0, 0, 0]);
    nodes[0].until_condition("UpsCycleUnavailable", false).await;

    // A command that the UPS does not list is reported on mains.
    let file = nodes[0].data_dir().join("holmd.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("load.off", "shutdown.return")).unwrap();
    nodes[0].stop();
    nodes[0].restart().await;
    until_shown(&nodes[1], "/v1/nodes/n1", "the UPS does not offer this command").await;
}

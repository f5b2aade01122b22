//! Power failures of three nodes, with the real server of Network UPS Tools and its driver `dummy-ups`.

use std::fs;
use std::process::{Child, Command, Stdio};

use holm_testing::skips_without;
use serde_json::{Value, json};

use crate::daemon::{Daemon, address};
use crate::rolling_reboot::skipped;

const SHUTDOWN: &str = "/v1/cluster/shutdown";

struct Ups {
    name: String,
    dir: tempfile::TempDir,
    processes: Vec<Child>,
}

impl Ups {
    fn start(test: &str) -> Option<Self> {
        if skips_without(test, &["/lib/nut/dummy-ups", "/lib/nut/upsd"]) {
            return None;
        }
        let (dir, host) = (tempfile::tempdir().unwrap(), address());
        let driver = format!(
            "[ups]\ndriver = dummy-ups\nport = {}/ups.dev\nmode = dummy-loop\npollinterval = 1\n",
            dir.path().display()
        );
        for (file, text) in [
            ("ups.conf", driver),
            ("upsd.conf", format!("LISTEN {host} 13493\n")),
            ("upsd.users", String::new()),
        ] {
            fs::write(dir.path().join(file), text).unwrap();
        }
        let mut ups = Self { name: format!("ups@{host}:13493"), dir, processes: Vec::new() };
        ups.set("OL");
        for (program, arguments) in [("/lib/nut/dummy-ups", &["-a", "ups"][..]), ("/lib/nut/upsd", &[])] {
            let mut command = Command::new(program);
            command.args(arguments).args(["-u", "root", "-D"]).stdout(Stdio::null()).stderr(Stdio::null());
            command
                .envs(["NUT_CONFPATH", "NUT_STATEPATH", "NUT_ALTPIDPATH"].map(|name| (name, ups.dir.path())));
            ups.processes.push(command.spawn().expect("NUT starts"));
        }
        Some(ups)
    }

    fn set(&self, status: &str) {
        fs::write(self.dir.path().join("next"), format!("ups.status: {status}\nTIMER 1\n")).unwrap();
        fs::rename(self.dir.path().join("next"), self.dir.path().join("ups.dev")).unwrap();
    }
}

impl Drop for Ups {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill().and_then(|()| process.wait());
        }
    }
}

/// Only `n1` reads the UPS. It has the VM `web`, and the VM `idle`, which is off.
async fn site(test: &str) -> Option<(Ups, Vec<Daemon>)> {
    let ups = (!skipped(test)).then(|| Ups::start(test))??;
    let settings =
        |name: &str| if name == "n1" { format!("[ups]\nname = '{}'\n", ups.name) } else { String::new() };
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
    let Some((ups, mut nodes)) = site("a low battery").await else { return };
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
async fn node_without_a_quorum_powers_off_alone_and_its_vm_returns() {
    let Some((ups, mut nodes)) = site("a low battery without a quorum").await else { return };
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

//! Interfaces that are attached to and detached from running simulated VMs.

use holm_testing::Sweep;
use hyper::Method;
use serde_json::{Value, json};

use crate::daemon::Daemon;
use crate::killed_at_steps::{finish, write};

const WEB: &str = "/v1/vms/web";
const INTERFACES: &str = "/v1/vms/web/interfaces";
const BACKEND: &str = "/v1/vms/web/interfaces/backend";

/// Starts the VM `web` on the network `front`, and creates the network `backend`.
async fn start_web(daemon: &Daemon) {
    daemon.make_guest().await;
    for name in ["front", "backend"] {
        daemon.post("/v1/networks", json!({"name": name})).await.expect(201);
    }
    let web = json!({"name": "web", "image": "guest", "memory_mib": 256, "disk_gib": 0, "networks": [{"network": "front"}]});
    daemon.post("/v1/vms", web).await.expect(202);
    daemon.until_status("web", "ACTIVE").await;
}

async fn until_web(daemon: &Daemon, what: &str, is_met: fn(&Value) -> bool) -> Value {
    daemon.until(what, async |daemon| Some(daemon.get(WEB).await.json).filter(is_met)).await
}

async fn until_settled(daemon: &Daemon) -> Value {
    until_web(daemon, "the VM has settled", |vm| vm["pending"].is_null() && vm["task_state"].is_null()).await
}

fn of_ports(vm: &Value, field: &str) -> Value {
    vm["ports"].as_array().into_iter().flatten().map(|port| port[field].clone()).collect()
}

/// The MAC addresses that the hypervisor has given to the guest.
fn macs_of_guest(daemon: &Daemon, vm: &Value) -> Value {
    let file = daemon.data_dir().join("vms").join(vm["id"].as_str().expect("an id")).join("simulated.json");
    let run: Value = serde_json::from_slice(&std::fs::read(file).expect("a run")).expect("JSON");
    run["hardware"][0]["interfaces"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn running_vm_gains_and_loses_interfaces_without_a_restart() {
    let daemon = Daemon::first().await;
    start_web(&daemon).await;
    daemon.post(INTERFACES, json!({"network": "backend"})).await.expect(202);
    let web = until_settled(&daemon).await;
    assert_eq!(of_ports(&web, "network"), json!(["front", "backend"]));
    assert_eq!(macs_of_guest(&daemon, &web), of_ports(&web, "mac"));

    daemon.delete(&format!("{INTERFACES}/front")).await.expect(202);
    let after = until_settled(&daemon).await;
    assert_eq!(macs_of_guest(&daemon, &after), json!([web["ports"][1]["mac"]]));
    assert_eq!((&after["ports"][0]["ip"], &after["run"]), (&web["ports"][1]["ip"], &json!(1)));
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_interface_changes_are_listed_until_the_node_has_made_them() {
    let mut daemons = Daemon::three().await;
    let create = json!({"name": "web", "flavor": "tiny", "image": "guest", "node": "n3", "networks": [{"network": "front"}]});
    for name in ["front", "backend"] {
        daemons[0].post("/v1/networks", json!({"name": name})).await.expect(201);
    }
    daemons[0].post("/v1/vms", create).await.expect(202);
    let mac = daemons[0].until_status("web", "ACTIVE").await["ports"][0]["mac"].clone();
    daemons[2].signal(nix::sys::signal::Signal::SIGSTOP);
    daemons[0].post(INTERFACES, json!({"network": "backend"})).await.expect(202);
    let web = daemons[0].delete(&format!("{INTERFACES}/front")).await.expect(202).json;
    let detach = format!("detach interface {}", mac.as_str().expect("a MAC"));
    assert_eq!(web["pending"]["changes"], json!(["attach interface on network backend", detach]));

    daemons[2].signal(nix::sys::signal::Signal::SIGCONT);
    let web = until_settled(&daemons[0]).await;
    assert_eq!(macs_of_guest(&daemons.remove(2), &web), of_ports(&web, "mac"));
}

#[tokio::test(flavor = "multi_thread")]
async fn interface_change_is_completed_wherever_the_daemon_is_killed() {
    let mut daemon = Daemon::first_with_steps().await;
    start_web(&daemon).await;
    let attempt = async |step: u32| {
        let mut was_killed = false;
        for (count, method, path, body) in [
            (2, Method::POST, INTERFACES, json!({"network": "backend"})),
            (1, Method::DELETE, BACKEND, Value::Null),
        ] {
            daemon.kill_before_step(step);
            let advance = async |daemon: &Daemon| {
                let web = daemon.try_get(WEB).await?.json;
                if web["ports"].as_array()?.len() != count {
                    write(daemon, method.clone(), path, body.clone()).await;
                    return None;
                }
                Some(web["pending"].is_null())
            };
            was_killed |= finish(&mut daemon, advance).await;
            let web = daemon.get(WEB).await.expect(200).json;
            assert_eq!(macs_of_guest(&daemon, &web), of_ports(&web, "mac"), "step {step}");
            assert_eq!(web["run"], 1, "step {step}");
        }
        was_killed
    };
    Sweep::of_at_least(1).run(attempt).await;
}

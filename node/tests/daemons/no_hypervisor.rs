//! Nodes with `hypervisor.kind = "auto"` whose hypervisor is missing.

use holm_harness::process::Process;
use serde_json::{Value, json};

use crate::daemon::Daemon;

async fn create(node: &Daemon, name: &str, availability: &str) -> Value {
    let vm = json!({
        "name": name, "flavor": "tiny", "image": "guest", "availability": availability, "restart_policy": "always"
    });
    node.post("/v1/vms", vm).await.expect(202);
    node.until_status(name, "ACTIVE").await
}

/// The live VMM of `vm` on `node`.
fn vmm(node: &Daemon, vm: &Value) -> Option<Process> {
    let file = node.data_dir().join("vms").join(vm["id"].as_str()?).join("shim.json");
    let record: Value = serde_json::from_slice(&std::fs::read(file).ok()?).ok()?;
    let found = Process::find(i32::try_from(record["vmm"]["pid"].as_i64()?).ok()?)?;
    (record["vmm"]["start_ticks"] == found.start_ticks).then_some(found)
}

async fn until_runs(node: &Daemon, vm: &Value) {
    let name = vm["name"].as_str().expect("a name");
    node.until(&format!("{name} has a VMM"), async |node| vmm(node, vm)).await;
    assert_eq!(node.until_status(name, "ACTIVE").await["node"], json!(node.name));
}

async fn until_fault(node: &Daemon, kind: &str) {
    node.until(&format!("{kind} reports KvmMissing"), async |node| {
        let record = node.try_get(&format!("/v1/nodes/{}", node.name)).await?.json;
        (record["hypervisor"]["kind"] == kind && record["conditions"]["KvmMissing"].is_object()).then_some(())
    })
    .await;
}

async fn until_stranded(node: &Daemon, name: &str) {
    node.until(&format!("{name} is in ERROR because of the hypervisor"), async |node| {
        let vm = node.get(&format!("/v1/vms/{name}")).await.json;
        let names_cause = vm["fault"].to_string().contains("n1: its hypervisor cannot run VMs");
        (vm["status"] == "ERROR" && vm["task_state"].is_null() && names_cause).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vms_leave_or_await_a_lost_hypervisor() {
    let mut n1 = Daemon::auto("n1", &["init"], true).await;
    let n2 = Daemon::auto("n2", &["join", "--seed", &n1.peer], true).await;
    let witness = Daemon::auto("n3", &["join", "--seed", &n1.peer, "--witness"], false).await;
    n1.until("all three vote", async |node| {
        let members = node.get("/v1/cluster").await.json["members"].clone();
        members.as_array()?.iter().all(|it| it["role"] == "voter" || it["role"] == "leader").then_some(())
    })
    .await;
    n1.make_guest().await;
    let roomy = json!({"inventory": {"VCPU": {"total": 64, "allocation_ratio": 1}}});
    n1.patch("/v1/nodes/n1", roomy).await.expect(200);
    n1.patch("/v1/nodes/n2", json!({"enabled": false})).await.expect(200);
    let fails_over = create(&n1, "fails-over", "failover").await;
    let migrates = create(&n1, "migrates", "pinned").await;
    let waits = create(&n1, "waits", "pinned").await;
    let survives = create(&n1, "survives", "pinned").await;
    let survivor = vmm(&n1, &survives).expect("the guest runs");

    n1.stop();
    n1.remove_hypervisor();
    // A node that was upgraded from an earlier release has no marker.
    std::fs::remove_file(n1.data_dir().join("real-hypervisor")).expect("the node has a marker");
    for vm in [&fails_over, &migrates, &waits] {
        vmm(&n1, vm).expect("the guest runs").kill().expect("its VMM can be killed");
    }
    n1.start_auto().await;
    until_fault(&n1, "cloud-hypervisor").await;
    for name in ["fails-over", "migrates", "waits"] {
        until_stranded(&n2, name).await;
    }

    n2.patch("/v1/nodes/n2", json!({"enabled": true})).await.expect(200);
    until_runs(&n2, &fails_over).await;
    n2.post("/v1/vms/migrates/migrate", json!({})).await.expect(202);
    until_runs(&n2, &migrates).await;
    until_runs(&n1, &survives).await;

    n1.install_hypervisor();
    until_runs(&n1, &waits).await;
    assert!(survivor.is_alive());
    assert!(vmm(&n1, &fails_over).is_none() && vmm(&n1, &migrates).is_none());
    assert_eq!(witness.get("/v1/nodes/n3").await.json["conditions"]["KvmMissing"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_existing_vms_stay_simulated() {
    let mut n1 = Daemon::auto("n1", &["init"], false).await;
    until_fault(&n1, "cloud-hypervisor").await;
    n1.stop();
    n1.restart().await;
    n1.until("it simulates", async |node| {
        (node.try_get("/v1/nodes/n1").await?.json["hypervisor"]["kind"] == "simulated").then_some(())
    })
    .await;
    n1.make_guest().await;
    create(&n1, "old", "pinned").await;
    n1.stop();
    // An earlier release has simulated without a setting, and has written no marker.
    std::fs::remove_file(n1.data_dir().join("real-hypervisor")).expect("the node has a marker");
    n1.start_auto().await;
    until_fault(&n1, "simulated").await;

    n1.post("/v1/vms/old/stop", json!({})).await.expect(202);
    n1.until_status("old", "SHUTOFF").await;
    n1.post("/v1/vms/old/start", json!({})).await.expect(202);
    assert_eq!(n1.until_status("old", "ACTIVE").await["hypervisor"]["kind"], "simulated");

    n1.delete("/v1/vms/old").await.expect(202);
    until_fault(&n1, "cloud-hypervisor").await;
}

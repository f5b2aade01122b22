//! A daemon whose simulated disk wears out, fails and is replaced.

use serde_json::{Value, json};

use crate::daemon::Daemon;

/// Lets the stand-in for smartctl describe an NVMe disk.
fn set_disk(daemon: &Daemon, serial: &str, log: &Value) {
    let output =
        json!({"model_name": "Acme", "serial_number": serial, "nvme_smart_health_information_log": log});
    let new = daemon.data_dir().join("smartctl.new");
    std::fs::write(&new, format!("echo '{output}'; exit 8")).expect("a script");
    std::fs::rename(new, daemon.data_dir().join("smartctl")).expect("renamed");
}

/// Waits until the node's record has a value at `pointer`, and returns the record.
async fn node_with(daemon: &Daemon, pointer: &str) -> Value {
    daemon
        .until(pointer, async |daemon| {
            let node = daemon.try_get("/v1/nodes/n1").await?.json;
            node.pointer(pointer).is_some().then_some(node)
        })
        .await
}

#[tokio::test]
async fn failing_disk_is_reported_across_restarts_until_it_is_replaced() {
    let worn = |errors: u64| json!({"critical_warning": 4, "percentage_used": 100, "media_errors": errors});
    let mut daemon = Daemon::first().await;
    set_disk(&daemon, "A1", &worn(2));
    let node = node_with(&daemon, "/conditions/DiskWorn").await;
    assert_eq!(node["conditions"]["DiskFailing"], Value::Null);
    daemon
        .until("the counters are stored", async |daemon| {
            daemon.data_dir().join("smart.json").exists().then_some(())
        })
        .await;

    daemon.kill();
    set_disk(&daemon, "A1", &worn(3));
    daemon.restart().await;
    let failing = node_with(&daemon, "/conditions/DiskFailing").await["conditions"]["DiskFailing"].clone();
    assert_eq!(
        failing["message"],
        "disk /dev/simulated (Acme, serial number A1) reports that the number of media errors has risen. Back up or move \
         the node's VMs, and replace the disk"
    );

    daemon.kill();
    daemon.restart().await;
    daemon
        .until("the rise is stored", async |daemon| {
            let stored = std::fs::read_to_string(daemon.data_dir().join("smart.json")).ok()?;
            stored.contains("\"latest\": 3").then_some(())
        })
        .await;
    set_disk(&daemon, "A1", &Value::Null);
    let node = node_with(&daemon, "/capabilities/no_smart_data").await;
    assert_eq!(node["conditions"]["DiskFailing"]["message"], failing["message"]);

    set_disk(&daemon, "B2", &worn(7));
    let node = node_with(&daemon, "/conditions/DiskWorn").await;
    assert_eq!(node["conditions"]["DiskFailing"], Value::Null);
    assert_eq!(node["capabilities"]["no_smart_data"], Value::Null);
}

//! A daemon whose simulated disk wears out, fails and is replaced.

use serde_json::{Value, json};

use crate::daemon::Daemon;

/// Lets the stand-in for smartctl describe an NVMe disk.
fn set_disk(daemon: &Daemon, serial: &str, log: &Value) {
    let output =
        json!({"model_name": "Acme", "serial_number": serial, "nvme_smart_health_information_log": log});
    print_as_smartctl(daemon, &output);
}

fn print_as_smartctl(daemon: &Daemon, output: &Value) {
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

/// The id, the name, the flags, the normalised value and the raw value. No threshold is reached.
type Attribute = (u8, &'static str, u16, u8, u64);

/// Waits until the node has read a SATA disk with this attribute, and has judged it as expected.
async fn expect_wear(daemon: &Daemon, model: &str, (id, name, flags, value, raw): Attribute, is_worn: bool) {
    let row = json!({"id": id, "name": name, "value": value, "worst": value, "thresh": 0, "when_failed": "",
        "flags": {"value": flags, "prefailure": flags & 1 == 1}, "raw": {"value": raw, "string": raw.to_string()}});
    let serial = format!("{id}-{value}-{raw}");
    print_as_smartctl(
        daemon,
        &json!({"model_name": model, "serial_number": serial, "smart_status": {"passed": true},
        "ata_smart_attributes": {"table": [row]}}),
    );
    let is_judged = async |daemon: &Daemon| {
        let conditions = daemon.get("/v1/nodes/n1").await.json["conditions"].clone();
        assert_eq!(conditions["DiskFailing"], Value::Null);
        let message = conditions["DiskWorn"]["message"].as_str();
        message.map_or(!is_worn, |message| is_worn && message.contains(&serial)).then_some(())
    };
    daemon.until(&format!("{model} with {name} at {value} is worn: {is_worn}"), is_judged).await;
}

#[tokio::test]
async fn sata_life_indicators_are_judged_by_their_normalised_value() {
    let (wear, wearout, left) = ("Wear_Leveling_Count", "Media_Wearout_Indicator", "SSD_Life_Left");
    let (used, remaining) = ("Percent_Lifetime_Used", "Remaining_Lifetime_Perc");
    let daemon = Daemon::first().await;
    // Worn and healthy disks alternate, so that each verdict is a change.
    for (worn_model, worn, healthy_model, healthy) in [
        ("Samsung 860", (177, wear, 0x13, 1, 2714), "Samsung 860", (177, wear, 0x13, 2, 2650)),
        ("Samsung 840", (177, wear, 0x13, 0, 3390), "Unlisted SandForce", (177, wear, 0, 0, 4)),
        ("Intel S3500", (233, wearout, 0x32, 1, 0), "WD Blue", (230, wearout, 0x32, 1, 0x0114_0028_0114)),
        ("SK hynix", (173, wear, 0x33, 1, 3100), "Unlisted SandForce", (233, wearout, 0x32, 0, 7311)),
        ("Crucial M500", (202, used, 0x31, 0, 104), "ATP", (202, used, 0, 1, 1)),
        ("Kingston A400", (231, left, 0, 1, 1), "Kingston, counting up", (231, left, 0, 1, 99)),
        ("Kingston A400 at 0", (231, left, 0, 0, 0), "Kingston, new", (231, left, 0, 0, 100)),
        ("Seagate Nytro", (231, left, 0x13, 1, 0), "SandForce", (231, left, 0x13, 100, 0)),
        ("Transcend", (169, remaining, 0, 1, 1), "Innodisk", (169, remaining, 0, 0, 100)),
        ("Micron M600", (202, used, 0x30, 1, 99), "Hard disk", (202, "Data_Address_Mark_Errs", 0x32, 1, 500)),
    ] {
        expect_wear(&daemon, worn_model, worn, true).await;
        expect_wear(&daemon, healthy_model, healthy, false).await;
    }
}

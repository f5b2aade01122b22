//! Moves between cells that must bring an image along, meet conflicts, or cannot succeed.

use holm_vmm::test_guest;
use hyper::Method;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::cells::{MoveState, disk_of, listed, top_with_cells, until_listed, vm};
use crate::daemon::Daemon;

/// Waits until the move of `web` has ended and its cell has completed every step. Returns its record.
pub async fn until_settled(top: &Daemon, cells: &[Daemon]) -> Value {
    let state = MoveState::default();
    top.until("the move has ended", async |top| {
        let web = state.read("ended", top, cells).await?;
        let is_from_cell = !web["node_id"].is_null();
        (is_from_cell && web["cell_move"]["under_way"] != true && web["task_state"].is_null()).then_some(web)
    })
    .await
}

pub async fn move_to_hamburg(top: &Daemon, cells: &[Daemon]) -> Value {
    top.until("the top lists the VM", async |top| {
        (top.get("/v1/vms?name=web").await.json["items"][0]["status"] == "ACTIVE").then_some(())
    })
    .await;
    top.post("/v1/vms/web/move", json!({"cell": "hamburg"})).await.expect(202);
    until_settled(top, cells).await
}

async fn import(cell: &Daemon, query: &str, bytes: Vec<u8>) -> Value {
    cell.send(Method::POST, &format!("/v1/images?{query}"), &[], bytes.into()).await.expect(201).json
}

/// A disk of 1 MiB with a boot sector.
fn disk(fill: u8) -> Vec<u8> {
    let mut bytes = vec![0; 1 << 20];
    bytes[510..512].copy_from_slice(&[0x55, 0xaa]);
    bytes[4096..].fill(fill);
    bytes
}

#[tokio::test(flavor = "multi_thread")]
async fn running_vm_runs_after_a_move_that_began_while_the_top_listed_it_as_off() {
    let (mut top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let berlin = &cells[0];
    let mut body = vm("web");
    body["cell"] = json!("berlin");
    top.post("/v1/vms", body).await.expect(202);
    loop {
        berlin.until_status("web", "ACTIVE").await;
        berlin.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
        until_listed(&top, &[listed("web", "berlin", "SHUTOFF")]).await;
        top.kill();
        berlin.post("/v1/vms/web/start", json!({})).await.expect(202);
        berlin.until_status("web", "ACTIVE").await;
        berlin.signal(Signal::SIGSTOP);
        top.restart().await;
        let asked = top.post("/v1/vms/web/move", json!({"cell": "hamburg"})).await;
        berlin.signal(Signal::SIGCONT);
        // On a slow machine, the top may have marked a cell as away first.
        if asked.status != 409 {
            assert_eq!(asked.expect(202).json["status"], "SHUTOFF");
            let web = until_settled(&top, &cells).await;
            assert_eq!(web["status"], "ACTIVE", "{web}");
            if web["cell"] == "hamburg" {
                break;
            }
        }
    }
    until_listed(&top, &[listed("web", "hamburg", "ACTIVE")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn move_carries_images_that_only_the_former_cell_has() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let [berlin, hamburg] = &cells[..] else { unreachable!() };
    let mut kernel = test_guest::elf(test_guest::Variant::Banner);
    kernel.extend(b"differs from the kernel of the top");
    let kernel = import(berlin, "name=linux&kind=kernel", kernel).await;
    let image = import(berlin, "name=till&kind=raw-disk&property=owner%3Dshop%20%26%20bar", disk(1)).await;
    let other = import(hamburg, "name=till&kind=raw-disk", disk(2)).await;
    let body = json!({"name": "web", "memory_mib": 16, "image": "till", "kernel": "linux"});
    berlin.post("/v1/vms", body).await.expect(202);

    let web = move_to_hamburg(&top, &cells).await;
    assert_eq!((&web["cell"], &web["status"]), (&json!("hamburg"), &json!("ACTIVE")), "{web}");
    let name = format!("till-{}", &image["sha256"].as_str().expect("a digest")[..8]);
    assert_eq!((&web["image"]["name"], &web["kernel"]["name"]), (&json!(name), &json!("linux")));
    assert_eq!(web["move_changes"], json!([format!("image `till` is named `{name}` in the new cell")]));
    for (name, expected) in [(name.as_str(), &image), ("linux", &kernel), ("till", &other)] {
        let there = hamburg.get(&format!("/v1/images/{name}")).await.expect(200).json;
        assert_eq!((&there["sha256"], &there["properties"]), (&expected["sha256"], &expected["properties"]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn move_drops_only_the_conflicting_settings_and_names_them() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    for cell in &cells {
        import(cell, "name=guest&kind=kernel", test_guest::elf(test_guest::Variant::Banner)).await;
        for (name, subnet) in [("front", "10.71.0.0/24"), ("back", "10.72.0.0/24")] {
            cell.post("/v1/networks", json!({"name": name, "kind": "nat", "subnet": subnet}))
                .await
                .expect(201);
        }
    }
    let web = json!({"name": "web", "memory_mib": 16, "image": "guest", "publish": ["8080:80", "22:22"],
        "allow_reserved_ports": true,
        "networks": [{"network": "front", "ip": "10.71.0.50", "mac": "52:54:00:00:00:01"},
                     {"network": "back", "ip": "10.72.0.50", "mac": "52:54:00:00:00:02"}]});
    cells[0].post("/v1/vms", web).await.expect(202);
    let db = json!({"name": "db", "memory_mib": 16, "image": "guest", "publish": ["8080:81"],
        "networks": [{"network": "front", "ip": "10.71.0.50"}]});
    cells[1].post("/v1/vms", db).await.expect(202);

    let web = move_to_hamburg(&top, &cells).await;
    assert_eq!((&web["cell"], &web["status"]), (&json!("hamburg"), &json!("ACTIVE")), "{web}");
    let ports = web["ports"].as_array().expect("a list").iter();
    let ports: Vec<_> = ports.map(|port| json!([port["ip"], port["mac"], port["publish"]])).collect();
    assert_eq!(ports[0], json!(["10.71.0.51", "52:54:00:00:00:01", ["22:22"]]));
    assert_eq!(ports[1], json!(["10.72.0.50", "52:54:00:00:00:02", []]));
    let changes = [
        "address 10.71.0.50 on network `front` is now 10.71.0.51 (10.71.0.50 already belongs to VM `db`)",
        "published port 8080:80 is closed (8080 is a node port that is already published for VM `db`)",
    ];
    assert_eq!(web["move_changes"], json!(changes));

    // The list has the addresses and hypervisors of VMs that were moved, and of those that were not.
    for (name, ip) in [("web", "10.71.0.51"), ("db", "10.71.0.50")] {
        let path = format!("/v1/vms?name={name}");
        top.until("the VM is listed in full", async |top| {
            let listed = top.get(&path).await.json["items"][0].take();
            (listed["ports"][0]["ip"] == ip && listed["hypervisor"]["kind"] == "simulated").then_some(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn vm_runs_again_in_its_cell_if_its_disk_cannot_be_read() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let mut body = vm("web");
    (body["cell"], body["disk_gib"]) = (json!("berlin"), json!(1));
    let id = top.post("/v1/vms", body).await.expect(202).json["id"].clone();
    top.until_status("web", "ACTIVE").await;
    holm_harness::make_unreadable(&disk_of(&cells[0], &id));

    let web = move_to_hamburg(&top, &cells).await;
    assert_eq!((&web["cell"], &web["status"]), (&json!("berlin"), &json!("ACTIVE")), "{web}");
    let message = web["cell_move"]["message"].as_str().expect("a reason");
    assert!(message.starts_with("the VM's disk cannot be copied: "), "{message}");
    cells[1].get("/v1/vms/web").await.expect(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn refusal_to_send_an_image_is_shown_as_a_sentence() {
    let (top, _cells) = top_with_cells(&["berlin"]).await;
    let image = top.get("/v1/images/guest").await.expect(200).json;
    let file = top.data_dir().join("images").join(image["sha256"].as_str().expect("a digest"));
    std::fs::remove_file(file).expect("the top had the image");
    let mut body = vm("web");
    body["on_no_host"] = json!("fail");
    top.post("/v1/vms", body).await.expect(202);
    let web = top.until_status("web", "ERROR").await;
    let message = web["fault"]["message"].as_str().expect("a reason");
    assert!(
        message.ends_with("this node does not have the file of image `guest`") && !message.contains('{'),
        "{message}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_vm_moves_once_it_has_its_disk_and_keeps_its_instance_id() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let berlin = &cells[0];
    import(berlin, "name=guest&kind=kernel", test_guest::elf(test_guest::Variant::Banner)).await;
    let first = "01a2aeb5-937b-7740-a424-6ccb5b4200f8";
    let restore = json!({"source": first, "taken_at": "2027-01-31T02:00:00.000Z", "disk_sha256": "none",
        "origin": {"instance_id": first}});
    let body = json!({"name": "web", "memory_mib": 16, "disk_gib": 1, "image": "guest", "restore": restore});
    berlin.post("/v1/vms", body).await.expect(202);
    until_listed(&top, &[listed("web", "berlin", "SHUTOFF")]).await;
    top.post("/v1/vms/web/move", json!({"cell": "hamburg"})).await.expect(202);
    let web = until_settled(&top, &cells).await;
    assert!(web["cell_move"]["message"].as_str().is_some_and(|why| why.contains("is unfinished")), "{web}");

    let packed = zstd::bulk::compress(b"receipts", 1).expect("packed");
    let headers = [("holm-sha256", "none"), ("content-type", "application/octet-stream")];
    top.send(Method::PUT, "/v1/vms/web/disk", &headers, packed.into()).await.expect(204);
    top.post("/v1/vms/web/start", json!({})).await.expect(202);
    let web = move_to_hamburg(&top, &cells).await;
    assert_eq!((&web["cell"], &web["status"]), (&json!("hamburg"), &json!("ACTIVE")), "{web}");
    assert_eq!((&web["origin"]["instance_id"], &web["restore"]), (&json!(first), &Value::Null));
    assert_eq!(web["origin"]["predecessors"][0]["vm"], web["id"], "its backups from berlin stay its own");
}

#[tokio::test(flavor = "multi_thread")]
async fn vm_moves_only_without_volumes_and_snapshots_and_keeps_its_hardware() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let berlin = &cells[0];
    import(berlin, "name=guest&kind=kernel", test_guest::elf(test_guest::Variant::Banner)).await;
    berlin.post("/v1/volumes", json!({"name": "data", "size_gib": 1})).await.expect(201);
    let restore = json!({"source": "01a2aeb5-937b-7740-a424-6ccb5b4200f8", "taken_at": "2027-01-31T02:00:00.000Z",
        "disk_sha256": null, "profile": "original"});
    let body = json!({"name": "web", "memory_mib": 16, "disk_gib": 1, "image": "guest", "volumes": ["data"], "restore": restore});
    berlin.post("/v1/vms", body).await.expect(202);
    until_listed(&top, &[listed("web", "berlin", "SHUTOFF")]).await;
    let refusal = async |next_step: &str| {
        top.post("/v1/vms/web/move", json!({"cell": "hamburg"})).await.expect(202);
        let web = until_settled(&top, &cells).await;
        assert!(web["cell_move"]["message"].as_str().is_some_and(|why| why.contains(next_step)), "{web}");
        assert_eq!(web["cell"], "berlin");
    };
    refusal("`holm vm backup`").await;

    berlin.post("/v1/vms/web/detach", json!({"volume": "data"})).await.expect(202);
    let is_idle = async |cell: &Daemon| {
        let web = cell.get("/v1/vms/web").await.json;
        (web["pending"].is_null() && web["operation"].is_null()).then_some(())
    };
    berlin.until("the volume is detached", is_idle).await;
    berlin.post("/v1/vms/web/snapshots", json!({"name": "before"})).await.expect(202);
    berlin.until("the snapshot is taken", is_idle).await;
    refusal("holm snapshot").await;

    let snapshot = "/v1/vms/web/snapshots/before";
    berlin.send(Method::DELETE, snapshot, &[], Vec::<u8>::new().into()).await.expect(202);
    berlin
        .until("the snapshot is gone", async |cell| (cell.get(snapshot).await.status == 404).then_some(()))
        .await;
    berlin.post("/v1/vms/web/start", json!({})).await.expect(202);
    assert_eq!(move_to_hamburg(&top, &cells).await["cell"], "hamburg");
    let backup = cells[1].get("/v1/vms/web/backup").await.expect(200).bytes;
    assert!(String::from_utf8_lossy(&backup).contains(r#""profile":"original""#));
}

//! Local volumes on real daemons: their whole life, refusals, rights, cells, and files that differ from their records.

mod killed;

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use hyper::{Method, StatusCode};
use serde_json::{Value, json};

use crate::cells::{self, top_with_cells};
use crate::daemon::{Daemon, HttpResponse};

const DATA: &str = "/v1/volumes/data";
const DELETE_DATA: &str = "/v1/volumes/data?delete_data=true";
const CONTENT: &[u8] = b"the guest's data";

/// One node with 100 GiB, on which the VM `web` runs.
async fn with_vm(daemon: Daemon) -> Daemon {
    let disk = json!({"total": 100, "reserved": 0, "allocation_ratio": 1});
    daemon.patch("/v1/nodes/n1", json!({"inventory": {"DISK_GB": disk}})).await.expect(200);
    daemon.make_guest().await;
    start(&daemon, "web", &[]).await;
    daemon
}

async fn start(daemon: &Daemon, name: &str, volumes: &[&str]) {
    daemon
        .post("/v1/vms", json!({"name": name, "flavor": "tiny", "image": "guest", "volumes": volumes}))
        .await
        .expect(202);
    daemon.until_status(name, "ACTIVE").await;
}

/// Creates a volume, and returns the path that its file will have.
async fn create(daemon: &Daemon, name: &str, size_gib: u64) -> PathBuf {
    let volume =
        daemon.post("/v1/volumes", json!({"name": name, "size_gib": size_gib})).await.expect(201).json;
    daemon.data_dir().join(format!("vms/volumes/{}.img", volume["id"].as_str().expect("it has an id")))
}

async fn change(daemon: &Daemon, vm: &str, action: &str, volume: &str) -> HttpResponse {
    daemon.post(&format!("/v1/vms/{vm}/{action}"), json!({"volume": volume})).await
}

async fn resize(daemon: &Daemon, size_gib: u64) -> HttpResponse {
    daemon.post("/v1/volumes/data/resize", json!({"size_gib": size_gib})).await
}

async fn until_data_is(daemon: &Daemon, status: &str) -> Value {
    let has_status =
        async |daemon: &Daemon| Some(daemon.get(DATA).await.json).filter(|data| data["status"] == status);
    daemon.until(&format!("the volume is {status}"), has_status).await
}

async fn until_gone(daemon: &Daemon, path: &str) {
    let is_gone =
        async |daemon: &Daemon| (daemon.get(path).await.status == StatusCode::NOT_FOUND).then_some(());
    daemon.until(&format!("{path} is gone"), is_gone).await;
}

async fn allocated_gib(daemon: &Daemon) -> u64 {
    daemon.get("/v1/nodes/n1").await.json["inventory"]["DISK_GB"]["used"]
        .as_u64()
        .expect("the node has a disk")
}

fn write(file: &Path) {
    std::fs::OpenOptions::new().write(true).open(file).unwrap().write_all_at(CONTENT, 4096).unwrap();
}

#[track_caller]
fn assert_file(file: &Path, size_gib: u64) {
    let (file, mut content) = (std::fs::File::open(file).unwrap(), [0; CONTENT.len()]);
    file.read_exact_at(&mut content, 4096).unwrap();
    assert_eq!((file.metadata().unwrap().len(), &content[..]), (size_gib << 30, CONTENT));
}

#[tokio::test]
async fn volume_keeps_its_data_from_attachment_to_deletion() {
    let daemon = with_vm(Daemon::first().await).await;
    let file = create(&daemon, "data", 10).await;
    assert_eq!((daemon.get(DATA).await.json["node"].clone(), allocated_gib(&daemon).await), (Value::Null, 0));

    change(&daemon, "web", "attach", "data").await.expect(202);
    let data = until_data_is(&daemon, "in-use").await;
    assert_eq!(
        (&data["kind"], &data["node"], &data["vms"]),
        (&json!("local"), &json!("n1"), &json!(["web"]))
    );
    assert_eq!(
        (&data["serial"], &data["guest_path"]),
        (&json!("data"), &json!("/dev/disk/by-id/virtio-data"))
    );
    let disks = daemon.get("/v1/disks").await.expect(200).json["items"].clone();
    assert_eq!((&disks[0]["owner"], &disks[0]["nodes"]), (&json!("data"), &json!(["n1"])));
    assert_eq!(daemon.get("/v1/vms/web").await.json["disks"], disks);
    write(&file);
    resize(&daemon, 20).await.expect(202);
    until_data_is(&daemon, "in-use").await;
    assert_file(&file, 20);

    change(&daemon, "web", "detach", "data").await.expect(202);
    until_data_is(&daemon, "available").await;
    resize(&daemon, 30).await.expect(202);
    until_data_is(&daemon, "available").await;
    assert_file(&file, 30);

    start(&daemon, "db", &["data"]).await;
    assert_eq!(daemon.delete("/v1/vms/db").await.expect(202).json["kept_volumes"], json!(["data"]));
    until_gone(&daemon, "/v1/vms/db").await;
    assert_file(&file, 30);
    assert_eq!(allocated_gib(&daemon).await, 30);

    daemon.delete(DELETE_DATA).await.expect(202);
    until_gone(&daemon, DATA).await;
    assert_eq!((file.exists(), allocated_gib(&daemon).await), (false, 0));
}

#[tokio::test]
async fn refused_requests_change_nothing() {
    let daemon = with_vm(Daemon::first().await).await;
    create(&daemon, "data", 40).await;
    create(&daemon, "large", 61).await;
    start(&daemon, "db", &["data"]).await;
    daemon.put("/v1/quotas/default", json!({"limits": {"DISK_GB": 170}})).await.expect(200);
    let records = async || {
        let (volumes, vms) = (daemon.get("/v1/volumes").await.json, daemon.get("/v1/vms").await.json);
        let of_vms: Vec<Value> =
            vms["items"].as_array().unwrap().iter().map(|vm| vm["volumes"].clone()).collect();
        (volumes["items"].clone(), of_vms, allocated_gib(&daemon).await)
    };
    let before = records().await;
    let new = async |name: &str, size_gib: u64| {
        daemon.post("/v1/volumes", json!({"name": name, "size_gib": size_gib})).await
    };
    for (refused, code, words) in [
        (resize(&daemon, 39).await, "invalid_field", "must be at least 40 GiB"),
        (resize(&daemon, 101).await, "limit_reached", "n1"),
        (resize(&daemon, 110).await, "quota_exceeded", "uses 101 of 170"),
        (change(&daemon, "web", "attach", "large").await, "limit_reached", "n1"),
        (change(&daemon, "web", "attach", "data").await, "in_use", "in use by db"),
        (change(&daemon, "web", "detach", "data").await, "wrong_state", "not attached"),
        (new("more", 70).await, "quota_exceeded", "uses 101 of 170"),
        (new("data", 1).await, "name_taken", "`data` is taken"),
        (daemon.delete(DELETE_DATA).await, "in_use", "in use by db"),
        (daemon.delete("/v1/volumes/large").await, "invalid_field", "--delete-data"),
    ] {
        let detail = refused.json["detail"].to_string();
        assert!(refused.json["code"] == code && detail.contains(words), "{code}, {words}: {}", refused.json);
    }
    assert_eq!(records().await, before);
}

#[tokio::test]
async fn operators_manage_only_local_volumes() {
    let daemon = with_vm(Daemon::first().await).await;
    let shared = daemon.path().join("shared.img");
    std::fs::write(&shared, [0; 4096]).unwrap();
    daemon.post("/v1/volumes", json!({"name": "shared", "path": shared})).await.expect(201);
    let token =
        daemon.post("/v1/access-tokens", json!({"name": "eve", "role": "operator"})).await.expect(201).json;
    let bearer = format!("Bearer {}", token["token"].as_str().unwrap());
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    for (method, path, body, status) in [
        (Method::POST, "/v1/volumes", json!({"name": "data", "size_gib": 1}), 201),
        (Method::POST, "/v1/volumes/data/resize", json!({"size_gib": 2}), 202),
        (Method::DELETE, DELETE_DATA, json!({}), 202),
        (Method::POST, "/v1/volumes", json!({"name": "other", "path": daemon.path().join("other.img")}), 403),
        (Method::DELETE, "/v1/volumes/shared", json!({}), 403),
        (Method::POST, "/v1/vms/web/attach", json!({"volume": "shared"}), 202),
    ] {
        daemon.send(method, path, &headers, body.to_string().into()).await.expect(status);
    }
    for (action, status) in [("attach", "in-use"), ("detach", "available")] {
        change(&daemon, "web", action, "shared").await.expect(202);
        let has_status = async |daemon: &Daemon| {
            (daemon.get("/v1/volumes/shared").await.json["status"] == status).then_some(())
        };
        daemon.until(status, has_status).await;
    }
    daemon.delete("/v1/volumes/shared").await.expect(202);
    assert!(shared.exists());
}

#[tokio::test]
async fn missing_file_fails_the_start_and_unknown_file_is_kept() {
    let mut daemon = with_vm(Daemon::first().await).await;
    let file = create(&daemon, "data", 1).await;
    start(&daemon, "db", &["data"]).await;
    write(&file);
    daemon.post("/v1/vms/db/stop", json!({"force": true})).await.expect(202);
    daemon.until_status("db", "SHUTOFF").await;
    daemon.stop();
    let unknown = file.with_file_name("00000000-0000-0000-0000-000000000001.img");
    std::fs::rename(&file, &unknown).unwrap();
    daemon.restart().await;

    until_data_is(&daemon, "missing").await;
    daemon.post("/v1/vms/db/start", json!({})).await.expect(409);
    let fault = daemon.get("/v1/vms/db").await.json["fault"].to_string();
    assert!(
        fault.contains("the file of volume `data` is missing from node `n1`") && !file.exists(),
        "{fault}"
    );
    let is_reported = async |daemon: &Daemon| {
        daemon.get("/v1/nodes/n1").await.json["conditions"]
            .to_string()
            .contains(unknown.to_str()?)
            .then_some(())
    };
    daemon.until("the unknown file is reported", is_reported).await;

    std::fs::rename(&unknown, &file).unwrap();
    let is_started = async |daemon: &Daemon| {
        daemon.post("/v1/vms/db/start", json!({})).await.status.is_success().then_some(())
    };
    daemon.until("the VM may start", is_started).await;
    daemon.until_status("db", "ACTIVE").await;
    assert_file(&file, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn top_attaches_only_the_volumes_of_the_cell() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    top.post("/v1/vms", cells::vm("web")).await.expect(202);
    top.until_status("web", "ACTIVE").await;
    create(&cells[0], "data", 1).await;
    create(&top, "data", 2).await;
    let hint = change(&top, "web", "attach", "data").await.expect(409).json["hint"].to_string();
    assert!(hint.contains("cell `berlin`") && hint.contains("`holm volume create data --size 2G`"), "{hint}");
    top.delete(DELETE_DATA).await.expect(202);
    for (action, status) in [("attach", "in-use"), ("detach", "available")] {
        assert_eq!(change(&top, "web", action, "data").await.expect(202).json["cell"], "berlin");
        until_data_is(&cells[0], status).await;
    }
}

#[tokio::test]
async fn shared_volume_cannot_be_in_the_data_directory() {
    let (daemon, outside) = (Daemon::first().await, tempfile::tempdir().unwrap());
    let link = outside.path().join("link");
    std::os::unix::fs::symlink(daemon.data_dir(), &link).unwrap();
    for path in [
        daemon.data_dir().join("node.json"),
        link.join("node.json"),
        link.join("vms/new/root.img"),
        "/var/lib/holm/a".into(),
    ] {
        let refused = daemon.post("/v1/volumes", json!({"name": "data", "path": path})).await;
        assert!(
            refused.json["detail"].as_str().unwrap().contains("where Holm keeps its own data"),
            "{}",
            refused.json
        );
    }
    daemon
        .post("/v1/volumes", json!({"name": "data", "path": outside.path().join("disk")}))
        .await
        .expect(201);
}

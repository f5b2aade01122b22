//! Clones, images of VMs, rebuilds and rescues on real daemons. The tests write the disk files in place of a guest.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use hyper::Method;
use serde_json::{Value, json};

use crate::cells::{listed, top_with_cells, until_listed};
use crate::daemon::Daemon;
use crate::snapshots::{SNAPSHOTS, assert_succeeded, perform, until_ended, used_gib};

const JSON: (&str, &str) = ("content-type", "application/json");

/// Imports a disk image of 1 MiB that begins with `text`.
pub async fn import(daemon: &Daemon, name: &str, text: &str) {
    let mut disk = vec![7; 1 << 20];
    disk[..text.len()].copy_from_slice(text.as_bytes());
    let path = format!("/v1/images?name={name}&kind=raw-disk&property=os_admin_user%3Ddebian");
    daemon.send(Method::POST, &path, &[], disk.into()).await.expect(201);
}

/// Creates the running VM `web` on `n1` with the volume `data`. Both disks begin with `old`.
pub async fn create_web(first: &Daemon) -> Value {
    import(first, "debian", "deb").await;
    set_capacity(first, 100).await;
    first.post("/v1/volumes", json!({"name": "data", "size_gib": 1})).await.expect(201);
    let web = json!({
        "name": "web", "image": "debian", "memory_mib": 64, "disk_gib": 1, "node": "n1", "volumes": ["data"],
        "publish": ["18080:80"], "user_data": "#cloud-config\n{}\n",
    });
    first.post("/v1/vms", web).await.expect(202);
    let web = first.until_status("web", "ACTIVE").await;
    write(first, "web", "old").await;
    web
}

async fn set_capacity(daemon: &Daemon, gib: u64) {
    let all = |total| json!({"total": total, "reserved": 0, "allocation_ratio": 1});
    let inventory = json!({"inventory": {"DISK_GB": all(gib), "VCPU": all(64)}});
    daemon.patch("/v1/nodes/n1", inventory).await.expect(200);
}

/// The files of the root disk and of the volumes of a VM on the node of `daemon`.
async fn disks(daemon: &Daemon, vm: &str) -> Vec<PathBuf> {
    let id = |record: &Value| record["id"].as_str().expect("a record has an id").to_owned();
    let (root, vm) =
        (daemon.data_dir().join("vms"), daemon.get(&format!("/v1/vms/{vm}")).await.expect(200).json);
    let mut disks = vec![root.join(id(&vm)).join("root.img")];
    for name in vm["volumes"].as_array().expect("a list").iter().filter_map(Value::as_str) {
        let volume = daemon.get(&format!("/v1/volumes/{name}")).await.expect(200).json;
        disks.push(root.join(format!("volumes/{}.img", id(&volume))));
    }
    disks
}

/// Writes three letters to the beginning of each disk of a VM.
pub async fn write(daemon: &Daemon, vm: &str, text: &str) {
    for path in disks(daemon, vm).await {
        let disk = File::options().write(true).create(true).truncate(false).open(path).expect("a disk opens");
        disk.set_len(1 << 30)
            .and_then(|()| disk.write_all_at(text.as_bytes(), 0))
            .expect("it can be written");
    }
}

pub async fn read(daemon: &Daemon, vm: &str) -> Vec<String> {
    disks(daemon, vm).await.iter().map(|path| beginning(path)).collect()
}

/// The first three letters of a sparse file of 1 GiB.
fn beginning(path: &Path) -> String {
    let (disk, mut text) = (File::open(path).expect("the disk exists"), [0; 3]);
    let meta = disk.metadata().expect("the disk has a size");
    assert!(meta.len() == 1 << 30 && meta.blocks() * 512 < 16 << 20, "{path:?}: {meta:?}");
    disk.read_exact_at(&mut text, 0).expect("the disk can be read");
    String::from_utf8_lossy(&text).into_owned()
}

/// The paths of all files and directories of the node's VMs and volumes.
pub fn files(daemon: &Daemon) -> Vec<PathBuf> {
    let (mut found, mut next) = (vec![daemon.data_dir().join("vms")], 0);
    while let Some(dir) = found.get(next).cloned() {
        found.extend(fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()));
        next += 1;
    }
    // A simulated VM gets its empty lock file only when its disks are first replaced.
    found.retain(|path| !path.ends_with("lock"));
    found.retain(|path| !path.starts_with(daemon.data_dir().join("vms/trash")));
    found.sort();
    found
}

pub async fn until_only(daemon: &Daemon, before: &(Vec<PathBuf>, Value)) {
    let is_clean = async |daemon: &Daemon| ((files(daemon), used_gib(daemon).await) == *before).then_some(());
    daemon.until("the files and the space of the clone are gone", is_clean).await;
}

#[tokio::test]
async fn clone_has_the_data_of_its_source_and_its_own_identity() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    let web = create_web(&first).await;
    assert_succeeded(&perform(&second, SNAPSHOTS, json!({"name": "a"})).await);
    write(&first, "web", "new").await;

    let headers = [JSON, ("idempotency-key", "once")];
    let send =
        async || second.send(Method::POST, "/v1/vms/web/clone", &headers, r#"{"name": "web2"}"#.into()).await;
    let begun = send().await.expect(202).json;
    assert_eq!(send().await.expect(202).json["id"], begun["id"]);
    for missing in ["published port 18080:80", "restriction to node n1", "the snapshots", "the user data"] {
        assert!(begun["warnings"].to_string().contains(missing), "{missing}: {begun}");
    }
    let clone = second.until_status("web2", "ACTIVE").await;
    assert_eq!((&clone["node"], &clone["requested_node"]), (&json!("n1"), &Value::Null));
    assert_eq!((&clone["volumes"], &clone["origin"]["instance_id"]), (&json!(["web2-data"]), &Value::Null));
    assert_eq!(clone["ports"][0]["network"], web["ports"][0]["network"]);
    for field in ["mac", "ip", "publish"] {
        assert_ne!(clone["ports"][0][field], web["ports"][0][field], "{field}");
    }
    assert_eq!(read(&first, "web2").await, ["new", "new"]);
    write(&first, "web2", "own").await;
    assert_eq!(read(&first, "web").await, ["new", "new"]);

    let body = json!({"name": "web3", "snapshot": "a", "stopped": true, "run_user_data": true});
    assert_succeeded(&perform(&second, "/v1/vms/web/clone", body).await);
    let stopped = second.until_status("web3", "SHUTOFF").await;
    assert_eq!((&stopped["run"], &stopped["origin"]), (&json!(0), &Value::Null));
    assert_eq!(read(&first, "web3").await, ["old", "old"]);
    assert_succeeded(&perform(&second, "/v1/vms/web3/clone", json!({"name": "web4"})).await);
    assert_eq!(read(&first, "web4").await, ["old", "old"]);
}

#[tokio::test]
async fn refused_requests_change_nothing() {
    let daemon = Daemon::first().await;
    create_web(&daemon).await;
    let small = json!({"name": "small", "image": "guest", "memory_mib": 64, "off": true});
    daemon.make_guest().await;
    daemon.post("/v1/vms", small).await.expect(202);
    daemon.until_status("small", "SHUTOFF").await;
    let records = async || (daemon.get("/v1/vms").await.json["items"].clone(), files(&daemon));
    let before = records().await;
    let refuse = async |path: &str, body: Value, code: &str| {
        let problem = daemon.post(&format!("/v1/vms/{path}"), body).await.json;
        assert_eq!(problem["code"], code, "{path}: {problem}");
    };
    refuse("web/clone", json!({"name": "small"}), "name_taken").await;
    refuse("web/clone", json!({"name": "a b"}), "invalid_field").await;
    refuse("web/clone", json!({"name": "web2", "snapshot": "none"}), "unknown_reference").await;
    refuse("none/clone", json!({"name": "web2"}), "not_found").await;
    refuse("web/image", json!({"name": "debian"}), "name_taken").await;
    refuse("small/image", json!({"name": "empty"}), "wrong_state").await;
    refuse("small/rebuild", json!({"image": "debian"}), "invalid_field").await;
    refuse("web/rebuild", json!({"image": "none"}), "unknown_reference").await;
    refuse("web/unrescue", json!({}), "wrong_state").await;
    // The clone's root disk would fit, but not its volume.
    set_capacity(&daemon, 3).await;
    refuse("web/clone", json!({"name": "web2"}), "limit_reached").await;
    set_capacity(&daemon, 2).await;
    refuse("web/clone", json!({"name": "web2"}), "limit_reached").await;
    refuse("web/rescue", json!({}), "limit_reached").await;
    set_capacity(&daemon, 100).await;
    daemon.put("/v1/quotas/default", json!({"limits": {"DISK_GB": 3}})).await.expect(200);
    refuse("web/clone", json!({"name": "web2"}), "quota_exceeded").await;
    assert_eq!((records().await, used_gib(&daemon).await), (before, json!(2)));

    daemon.patch("/v1/vms/web", json!({"protected": true})).await.expect(200);
    assert_eq!(daemon.post("/v1/vms/web/rebuild", json!({})).await.status, 409);
    assert_eq!(read(&daemon, "web").await, ["old", "old"]);
    assert_eq!(daemon.get("/v1/operations").await.json["items"], json!([]));
}

#[tokio::test]
async fn failed_clone_leaves_no_vm_volume_or_file() {
    let daemon = Daemon::first().await;
    create_web(&daemon).await;
    // A file that is larger than its record does not fit into the clone's disk.
    let root = File::options().write(true).open(&disks(&daemon, "web").await[0]);
    root.and_then(|root| root.set_len(2 << 30)).expect("the disk can grow");
    let before = (files(&daemon), used_gib(&daemon).await);
    let begun = daemon.post("/v1/vms/web/clone", json!({"name": "web2"})).await;
    // The request is refused if the node has already reported the file's size.
    if begun.json["message_code"] != "root_disk_larger" {
        let failed = until_ended(&daemon, &begun.expect(202).json).await;
        assert_eq!(failed["result"]["code"], "failed", "{failed}");
    }
    until_only(&daemon, &before).await;
    daemon.get("/v1/vms/web2").await.expect(404);
    daemon.get("/v1/volumes/web2-data").await.expect(404);
}

#[tokio::test]
async fn unfinished_clone_holds_its_source_until_it_is_cancelled() {
    let daemon = Daemon::first().await;
    create_web(&daemon).await;
    let before = (files(&daemon), used_gib(&daemon).await);
    // The node cannot copy a VM whose state it cannot read, and keeps trying.
    let mark = disks(&daemon, "web").await[0].with_file_name("epoch.json");
    let epoch = fs::read(&mark).expect("the VM has an epoch");
    fs::write(&mark, "unreadable").expect("a file can be written");
    let begun = daemon.post("/v1/vms/web/clone", json!({"name": "web2"})).await.expect(202).json;
    assert_eq!(daemon.delete("/v1/vms/web").await.json["message_code"], "vm_being_cloned");
    assert_eq!(daemon.get("/v1/vms/web2").await.json["status"], "BUILD");

    let cancel = format!("/v1/operations/{}/cancel", begun["id"].as_str().expect("an operation has an id"));
    daemon.post(&cancel, json!({})).await.expect(200);
    fs::write(&mark, epoch).expect("a file can be written");
    until_only(&daemon, &before).await;
    daemon.get("/v1/vms/web2").await.expect(404);
    daemon.get("/v1/volumes/web2-data").await.expect(404);
}

#[tokio::test]
async fn image_of_a_vm_is_sparse_and_reaches_other_nodes() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    create_web(&first).await;
    assert_succeeded(&perform(&first, SNAPSHOTS, json!({"name": "a"})).await);
    write(&first, "web", "new").await;
    assert_succeeded(
        &perform(&second, "/v1/vms/web/image", json!({"name": "golden", "snapshot": "a"})).await,
    );
    let on_both = async |daemon: &Daemon| {
        Some(daemon.get("/v1/images/golden").await.json).filter(|image| !image["holders"][1].is_null())
    };
    let image = second.until("both nodes have the image", on_both).await;
    assert_eq!(image["properties"]["os_admin_user"], "debian");
    for node in [&first, &second] {
        let file = node.data_dir().join("images").join(image["sha256"].as_str().expect("a digest"));
        assert_eq!(beginning(&file), "old");
    }
}

#[tokio::test]
async fn copies_belong_to_the_project_of_their_vm() {
    let daemon = Daemon::first().await;
    import(&daemon, "debian", "deb").await;
    daemon.patch("/v1/images/debian", json!({"properties": {"holm:shared": "true"}})).await.expect(200);
    daemon.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    let vm = json!({"name": "till", "image": "debian", "memory_mib": 64}).to_string();
    let vm = daemon.send(Method::POST, "/v1/vms", &[JSON, ("holm-project", "shop")], vm.into()).await;
    let id = vm.expect(202).json["id"].as_str().expect("a VM has an id").to_owned();
    daemon.until_status(&id, "ACTIVE").await;
    for (action, collection) in [("image", "images"), ("clone", "vms")] {
        assert_succeeded(&perform(&daemon, &format!("/v1/vms/{id}/{action}"), json!({"name": "copy"})).await);
        let path = format!("/v1/{collection}/copy");
        daemon.get(&path).await.expect(404);
        daemon.send(Method::GET, &path, &[("holm-project", "shop")], "".into()).await.expect(200);
    }
}

#[tokio::test]
async fn rebuild_replaces_only_the_root_disk_and_a_snapshot_undoes_it() {
    let daemon = Daemon::first().await;
    let web = create_web(&daemon).await;
    import(&daemon, "alpine", "alp").await;
    assert_succeeded(&perform(&daemon, SNAPSHOTS, json!({"name": "a"})).await);
    assert_succeeded(&perform(&daemon, "/v1/vms/web/rebuild", json!({"image": "alpine"})).await);
    let rebuilt = daemon.until_status("web", "ACTIVE").await;
    assert_eq!(
        (read(&daemon, "web").await, &rebuilt["image"]["name"]),
        (vec!["alp".into(), "old".into()], &json!("alpine"))
    );
    for field in ["id", "epoch", "ports", "volumes"] {
        assert_eq!(rebuilt[field], web[field], "{field}");
    }
    assert!(rebuilt["origin"]["instance_id"].is_string(), "{rebuilt}");

    assert_succeeded(&perform(&daemon, &format!("{SNAPSHOTS}/a/restore"), json!({})).await);
    let restored = daemon.until_status("web", "ACTIVE").await;
    assert_eq!((&restored["image"], &restored["origin"]), (&web["image"], &Value::Null));
    assert_eq!(read(&daemon, "web").await, ["old", "old"]);
}

#[tokio::test]
async fn rescue_survives_the_daemon_and_keeps_the_disks() {
    let mut daemon = Daemon::first().await;
    create_web(&daemon).await;
    import(&daemon, "alpine", "alp").await;
    let until_run = async |daemon: &Daemon, run: u64| {
        let runs = async |daemon: &Daemon| {
            Some(daemon.get("/v1/vms/web").await.json)
                .filter(|vm| vm["run"] == run && vm["task_state"].is_null())
        };
        daemon.until("the VM has booted", runs).await
    };
    daemon.post("/v1/vms/web/rescue", json!({"image": "alpine"})).await.expect(202);
    daemon.kill();
    daemon.restart().await;
    let rescued = until_run(&daemon, 2).await;
    assert_eq!((&rescued["status"], &rescued["rescue"]["name"]), (&json!("ACTIVE"), &json!("alpine")));
    assert_eq!(daemon.delete("/v1/images/alpine").await.json["code"], "in_use");
    assert_eq!(used_gib(&daemon).await, 3);

    daemon.post("/v1/vms/web/unrescue", json!({})).await.expect(202);
    assert_eq!((&until_run(&daemon, 3).await["rescue"], used_gib(&daemon).await), (&Value::Null, json!(2)));
    assert_eq!(read(&daemon, "web").await, ["old", "old"]);
}

#[tokio::test]
async fn top_rebuilds_the_vm_of_a_cell_and_names_the_command_for_a_copy() {
    let (top, _cells) = top_with_cells(&["berlin"]).await;
    let vm = json!({"name": "till", "flavor": "tiny", "image": "guest", "cell": "berlin"});
    top.post("/v1/vms", vm).await.expect(202);
    until_listed(&top, &[listed("till", "berlin", "ACTIVE")]).await;
    for (action, command) in
        [("clone", "holm vm clone till copy"), ("image", "holm image create copy --vm till")]
    {
        let problem =
            top.post(&format!("/v1/vms/till/{action}"), json!({"name": "copy"})).await.expect(409).json;
        assert_eq!(
            problem["hint"],
            format!("on a node of cell `berlin`, run `{command}`. You can add --in-cell berlin instead")
        );
    }
    assert_succeeded(&perform(&top, "/v1/vms/till/rebuild", json!({})).await);
    top.until_status("till", "ACTIVE").await;
    let rescued = top.post("/v1/vms/till/rescue", json!({})).await.expect(202).json;
    assert_eq!((&rescued["cell"], &rescued["rescue"]["name"]), (&json!("berlin"), &json!("guest")));
}

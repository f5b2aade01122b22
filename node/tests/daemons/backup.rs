//! All machines are gone: a cluster is restored from its backup alone, with another name and other addresses.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use holm_backup::Backup;
use serde_json::{Value, json};

use crate::daemon::Daemon;

const LISTS: [&str; 6] = ["vms", "flavors", "images", "networks", "projects", "volumes"];

/// The records of a cluster that do not change while it is restored.
pub async fn records(node: &Daemon) -> Vec<Value> {
    let mut all = Vec::new();
    for list in LISTS {
        let items = node.get(&format!("/v1/{list}")).await.expect(200).json["items"].clone();
        let items = items.as_array().cloned().unwrap_or_default();
        all.extend(items.into_iter().map(|item| json!([list, item["id"], item["name"], item["node"]])));
    }
    all
}

/// Saves a backup of the cluster in `dir`; returns its file, and that of its passphrase.
pub async fn save(node: &Daemon, dir: &Path) -> [PathBuf; 2] {
    let snapshot = node.get("/v1/cluster/backup").await.expect(200).bytes;
    let (sealed, _) =
        Backup::seal_with_work(&snapshot, SystemTime::now(), "a good one", 8).expect("it can be saved");
    let files = [dir.join("backup"), dir.join("passphrase")];
    std::fs::write(&files[0], sealed).expect("a file can be written");
    std::fs::write(&files[1], "a good one\n").expect("a file can be written");
    files
}

#[tokio::test]
async fn cluster_is_restored_on_new_hardware_from_its_backup_alone() {
    let dir = tempfile::tempdir().expect("a directory can be made");
    let old = Daemon::first().await;
    old.make_guest().await;
    for name in ["web", "db"] {
        old.post("/v1/vms", json!({"name": name, "flavor": "tiny", "image": "guest"})).await.expect(202);
        old.until_status(name, "ACTIVE").await;
    }
    let before = records(&old).await;
    let [backup, passphrase] = save(&old, dir.path()).await;
    drop(old);

    let wrong = dir.path().join("wrong");
    std::fs::write(&wrong, "a bad one").expect("a file can be written");
    let refusal = Daemon::refusal_to_restore(&backup, &wrong);
    assert!(refusal.contains("the passphrase is wrong"), "{refusal}");

    let new = Daemon::restored("new", &backup, &passphrase).await;
    assert_eq!(records(&new).await, before);
    let (vm, nodes) = (new.get("/v1/vms/web").await.json, new.get("/v1/nodes").await.json);
    assert_eq!(vm["node"], "n1", "it waits for a statement about its machine: {vm}");
    assert_eq!(nodes["items"].as_array().map(Vec::len), Some(2), "{nodes}");
    new.post("/v1/vms", json!({"name": "later", "flavor": "tiny", "image": "guest"})).await.expect(202);
}

#[tokio::test]
async fn restored_cluster_shows_dead_nodes_as_down_and_accepts_the_documented_steps() {
    let dir = tempfile::tempdir().expect("a directory can be made");
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    first.make_guest().await;
    first
        .post("/v1/vms", json!({"name": "web", "flavor": "tiny", "image": "guest", "node": "n1"}))
        .await
        .expect(202);
    let web = first.until_status("web", "ACTIVE").await;
    let [backup, passphrase] = save(&first, dir.path()).await;
    drop((first, second));

    let new = Daemon::restored("new", &backup, &passphrase).await;
    let nodes = new.get("/v1/nodes").await.json["items"].clone();
    assert_eq!(json!([nodes[0]["up"], nodes[1]["up"], nodes[2]["up"]]), json!([false, false, true]));
    let kernel = holm_vmm::test_guest::elf(holm_vmm::test_guest::Variant::Banner);
    let imported =
        new.send(hyper::Method::POST, "/v1/images?name=guest&kind=kernel", &[], kernel.into()).await;
    assert!(imported.status.is_success(), "{}", imported.json);
    new.delete("/v1/nodes/n1?confirm_node_off=true").await.expect(202);

    let refusal = new.post("/v1/vms/web/start", json!({})).await.expect(409).json["detail"].to_string();
    assert!(refusal.contains("`holm node remove n2 --confirm-node-off`"), "{refusal}");
    assert_eq!(new.get("/v1/cluster").await.json["recovery"]["blocked_vms"], json!([web["id"]]));
    new.delete("/v1/nodes/n2?confirm_node_off=true").await.expect(202);
    new.post("/v1/vms/web/start", json!({})).await.expect(202);
    assert_eq!(new.until_status("web", "ACTIVE").await["node"], "new");
}

#[tokio::test]
async fn first_report_of_a_returning_node_names_the_vm_that_a_lost_change_started_there() {
    let dir = tempfile::tempdir().expect("a directory can be made");
    let mut old = Daemon::first().await;
    old.make_guest().await;
    let [backup, passphrase] = save(&old, dir.path()).await;
    old.post("/v1/vms", json!({"name": "later", "flavor": "tiny", "image": "guest"})).await.expect(202);
    let later = old.until_status("later", "ACTIVE").await;
    let new = Daemon::restored("new", &backup, &passphrase).await;

    let mut follow = old.command_for(&old.data_dir(), &["recover", "--follow", &new.peer]);
    let followed = tokio::task::spawn_blocking(move || follow.output());
    let reported = async |new: &Daemon| {
        (new.get("/v1/cluster").await.json["recovery"]["unreported_nodes"] == json!([])).then_some(())
    };
    new.until("the old node has reported", reported).await;
    let orphans = new.get("/v1/nodes/n1").await.json["orphans"].to_string();
    assert!(orphans.contains(later["id"].as_str().expect("an id")), "{orphans}");
    assert!(followed.await.expect("it ends").expect("holmd can be run").status.success());
}

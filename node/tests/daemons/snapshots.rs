//! Snapshots on real daemons. The tests write the disk files of simulated VMs in place of a guest.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::Duration;

use hyper::Method;
use serde_json::{Value, json};

use crate::cells::{import_guest, listed, top_with_cells, until_listed};
use crate::daemon::Daemon;

pub const SNAPSHOTS: &str = "/v1/vms/web/snapshots";

/// The files of the running VM `web` on `n1`.
pub struct Web {
    pub dir: PathBuf,
    pub disks: Vec<PathBuf>,
}

impl Web {
    pub async fn create(first: &Daemon) -> Self {
        first.make_guest().await;
        set_disk_capacity(first, 100).await;
        let vm = json!({"name": "web", "image": "guest", "memory_mib": 64, "disk_gib": 1, "node": "n1"});
        let vm = first.post("/v1/vms", vm).await.expect(202).json;
        first.until_status("web", "ACTIVE").await;
        let dir = first.data_dir().join("vms").join(vm["id"].as_str().expect("a VM has an id"));
        let web = Self { disks: vec![dir.join("root.img")], dir };
        web.write("old");
        web
    }

    /// Attaches a new local volume of 1 GiB.
    pub async fn add_volume(&mut self, daemon: &Daemon, name: &str) {
        let volume = daemon.post("/v1/volumes", json!({"name": name, "size_gib": 1})).await.expect(201).json;
        reconfigure(daemon, "/v1/vms/web/attach", json!({"volume": name})).await;
        let path = daemon
            .data_dir()
            .join(format!("vms/volumes/{}.img", volume["id"].as_str().expect("a volume has an id")));
        daemon.until("the volume has its file", async |_| path.exists().then_some(())).await;
        self.disks.push(path);
        self.write("old");
    }

    /// Writes three letters to the beginning of each disk.
    pub fn write(&self, text: &str) {
        for path in &self.disks {
            let disk = File::options().write(true).create(true).truncate(false).open(path);
            disk.and_then(|disk| disk.write_all_at(text.as_bytes(), 0)).expect("a disk can be written");
        }
    }

    pub fn read(&self) -> Vec<String> {
        let read = |path| {
            let mut text = [0; 3];
            File::open(path).and_then(|disk| disk.read_exact_at(&mut text, 0)).expect("a disk can be read");
            String::from_utf8_lossy(&text).into_owned()
        };
        self.disks.iter().map(read).collect()
    }

    /// The number of directories of snapshots, complete or not.
    pub fn stored_snapshots(&self) -> usize {
        fs::read_dir(self.dir.join("snapshots")).map_or(0, Iterator::count)
    }
}

/// Changes the hardware of `web`, and waits until its node has confirmed that.
async fn reconfigure(daemon: &Daemon, path: &str, body: Value) {
    let response = daemon.post(path, body).await;
    assert!(response.status.is_success(), "{}", response.json);
    let confirmed =
        async |daemon: &Daemon| daemon.get("/v1/vms/web").await.json["pending"].is_null().then_some(());
    daemon.until("the change is confirmed", confirmed).await;
}

async fn set_disk_capacity(daemon: &Daemon, gib: u64) {
    let inventory = json!({"inventory": {"DISK_GB": {"total": gib, "reserved": 0, "allocation_ratio": 1}}});
    daemon.patch("/v1/nodes/n1", inventory).await.expect(200);
}

async fn set_quota(daemon: &Daemon, gib: u64) {
    daemon.put("/v1/quotas/default", json!({"limits": {"DISK_GB": gib}})).await.expect(200);
}

pub async fn used_gib(daemon: &Daemon) -> Value {
    daemon.get("/v1/nodes/n1").await.expect(200).json["inventory"]["DISK_GB"]["used"].clone()
}

/// Begins an operation, and returns it when it has ended.
pub async fn perform(daemon: &Daemon, path: &str, body: Value) -> Value {
    until_ended(daemon, &daemon.post(path, body).await.expect(202).json).await
}

pub async fn until_ended(daemon: &Daemon, begun: &Value) -> Value {
    let path = format!("/v1/operations/{}", begun["id"].as_str().expect("an operation has an id"));
    let ended = async |daemon: &Daemon| {
        Some(daemon.get(&path).await.expect(200).json).filter(|now| now["state"] != "running")
    };
    daemon.until("the operation has ended", ended).await
}

#[track_caller]
pub fn assert_succeeded(operation: &Value) {
    assert_eq!(operation["state"], "succeeded", "{operation}");
}

/// The name and the state of each snapshot.
pub fn summary(list: &Value) -> Option<Vec<String>> {
    let line = |item: &Value| Some(format!("{} {}", item["name"].as_str()?, item["state"].as_str()?));
    list["items"].as_array()?.iter().map(line).collect()
}

async fn until_snapshots(daemon: &Daemon, expected: &[&str]) {
    let matches =
        async |daemon: &Daemon| (summary(&daemon.get(SNAPSHOTS).await.json)? == expected).then_some(());
    daemon.until(&format!("the snapshots are {expected:?}"), matches).await;
}

#[tokio::test]
async fn snapshot_is_taken_restored_and_deleted_through_any_node() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    let web = Web::create(&first).await;
    let cost = second.post(&format!("{SNAPSHOTS}?dry_run=true"), json!({})).await.expect(200).json;
    assert_eq!((&cost["node"], &cost["space_gib"]), (&json!("n1"), &json!(1)));
    assert_eq!(cost["copy_bytes"] == 0, cost["instant"] == true, "{cost}");
    assert_eq!((used_gib(&first).await, web.stored_snapshots()), (json!(1), 0));

    assert_succeeded(&perform(&second, SNAPSHOTS, json!({"name": "a"})).await);
    web.write("new");
    assert_succeeded(&perform(&second, SNAPSHOTS, json!({})).await);
    assert_eq!(
        summary(&second.get("/v1/snapshots").await.json).expect("a list"),
        ["a ready", "snap-1 ready"]
    );
    assert_eq!(used_gib(&first).await, 3);

    for (name, run, text) in [("a", 2, "old"), ("snap-1", 3, "new"), ("a", 4, "old")] {
        assert_succeeded(&perform(&second, &format!("{SNAPSHOTS}/{name}/restore"), json!({})).await);
        assert_eq!(first.until_status("web", "ACTIVE").await["run"], run);
        assert_eq!(web.read(), [text]);
        // A restored disk must not share its file with the snapshot.
        web.write("bad");
    }

    second.delete(&format!("{SNAPSHOTS}/a")).await.expect(202);
    until_snapshots(&second, &["snap-1 ready"]).await;
    assert_eq!((used_gib(&first).await, web.stored_snapshots()), (json!(2), 1));
    second.delete("/v1/vms/web").await.expect(202);
    first.until("the VM's space is free", async |first| (used_gib(first).await == 0).then_some(())).await;
    assert_eq!(web.stored_snapshots(), 0);
}

#[tokio::test]
async fn restore_keeps_grown_sizes_and_changes_only_attached_volumes_of_the_snapshot() {
    let daemon = Daemon::first().await;
    let mut web = Web::create(&daemon).await;
    web.add_volume(&daemon, "kept").await;
    web.add_volume(&daemon, "detached").await;
    assert_succeeded(&perform(&daemon, SNAPSHOTS, json!({"name": "a"})).await);
    web.add_volume(&daemon, "newer").await;
    reconfigure(&daemon, "/v1/vms/web/detach", json!({"volume": "detached"})).await;
    reconfigure(&daemon, "/v1/volumes/kept/resize", json!({"size_gib": 2})).await;
    web.write("new");

    let restore = format!("{SNAPSHOTS}/a/restore");
    let refusal = daemon.post(&restore, json!({})).await.expect(409).json;
    assert_eq!(refusal["message_args"]["volumes"], json!(["detached"]));
    let restored = perform(&daemon, &restore, json!({"skip_missing_volumes": true})).await;
    assert_succeeded(&restored);
    let details = &restored["details"];
    assert_eq!(
        (&details["skipped_volumes"], &details["newer_volumes"]),
        (&json!("detached"), &json!("newer"))
    );
    assert_eq!(web.read(), ["old", "old", "new", "new"]);
    assert_eq!(fs::metadata(&web.disks[1]).expect("the volume has a file").len(), 2 << 30);

    daemon.until_status("web", "ACTIVE").await;
    fs::remove_file(&web.disks[1]).expect("the volume has a file");
    // The request is refused if the node has already reported the loss.
    let answer = daemon.post(SNAPSHOTS, json!({"name": "b"})).await;
    if answer.status != 409 {
        let failed = until_ended(&daemon, &answer.expect(202).json).await;
        assert_eq!(failed["result"]["code"], "failed", "a lost volume must not be stored as a blank one");
    }
    assert_eq!(
        (daemon.get("/v1/vms/web").await.json["snapshots"].clone(), web.stored_snapshots()),
        (json!(["a"]), 1)
    );
}

#[tokio::test]
async fn support_takes_five_snapshots_through_any_node_and_destroys_nothing() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    Web::create(&first).await;
    let token =
        first.post("/v1/access-tokens", json!({"name": "desk", "role": "support"})).await.expect(201).json;
    let bearer = format!("Bearer {}", token["token"].as_str().unwrap());
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    let post = async |path: &str, body: Value| {
        second.send(Method::POST, path, &headers, body.to_string().into()).await
    };
    for _ in 0..5 {
        let begun = post(SNAPSHOTS, json!({})).await.expect(202).json;
        assert_succeeded(&until_ended(&first, &begun).await);
    }
    for (path, body) in [
        (SNAPSHOTS, json!({})),
        ("/v1/vms/web/snapshots/snap-1/restore", json!({})),
        ("/v1/trash/web/restore", json!({"replace_disk": true})),
        ("/v1/trash/web/restore", json!({"image": "guest"})),
        ("/v1/trash/web/restore", json!({"kernel": "guest"})),
    ] {
        post(path, body).await.expect(403);
    }
    assert_succeeded(&perform(&first, SNAPSHOTS, json!({})).await);
    post("/v1/vms/web/reboot", json!({"hard": true})).await.expect(202);
}

#[tokio::test]
async fn refused_snapshot_changes_nothing() {
    let daemon = Daemon::first().await;
    let web = Web::create(&daemon).await;
    let headers = [("content-type", "application/json"), ("idempotency-key", "once")];
    let send = async || {
        daemon.send(Method::POST, SNAPSHOTS, &headers, r#"{"name": "a"}"#.into()).await.expect(202).json
    };
    assert_eq!(send().await["id"], send().await["id"]);
    until_snapshots(&daemon, &["a ready"]).await;
    let refuse = async |body: Value, code: &str| {
        for query in ["", "?dry_run=true"] {
            let problem = daemon.post(&format!("{SNAPSHOTS}{query}"), body.clone()).await.json;
            assert_eq!(problem["code"], code, "{problem}");
        }
    };
    refuse(json!({"name": "a"}), "name_taken").await;
    refuse(json!({"name": "../a"}), "invalid_field").await;
    refuse(json!({"max_pause_s": 0}), "invalid_field").await;
    set_disk_capacity(&daemon, 2).await;
    refuse(json!({}), "limit_reached").await;
    set_disk_capacity(&daemon, 100).await;
    set_quota(&daemon, 2).await;
    refuse(json!({}), "quota_exceeded").await;
    daemon.post(&format!("{SNAPSHOTS}/b/restore"), json!({})).await.expect(404);
    for (every_s, keep, field) in [(59, 1, "every_s"), (60, 0, "keep"), (60, 91, "keep")] {
        let problem =
            daemon.put("/v1/vms/web/snapshot-schedule", json!({"every_s": every_s, "keep": keep})).await;
        assert_eq!(problem.expect(422).json["field"], field);
    }
    let vm = daemon.get("/v1/vms/web").await.json;
    assert_eq!(
        (&vm["snapshots"], &vm["snapshot_schedule"], &vm["run"]),
        (&json!(["a"]), &Value::Null, &json!(1))
    );
    assert_eq!((used_gib(&daemon).await, web.stored_snapshots()), (json!(2), 1));
}

#[tokio::test]
async fn restore_of_lost_files_fails_and_keeps_the_disk() {
    let daemon = Daemon::first().await;
    let web = Web::create(&daemon).await;
    assert_succeeded(&perform(&daemon, SNAPSHOTS, json!({"name": "a"})).await);
    web.write("new");
    fs::remove_dir_all(web.dir.join("snapshots")).expect("the snapshot has files");
    let failed = perform(&daemon, &format!("{SNAPSHOTS}/a/restore"), json!({})).await;
    assert_eq!(failed["result"]["code"], "failed", "{failed}");
    daemon.until_status("web", "ACTIVE").await;
    assert_eq!(web.read(), ["new"]);
    daemon.delete(&format!("{SNAPSHOTS}/a")).await.expect(202);
    until_snapshots(&daemon, &[]).await;
}

#[tokio::test]
async fn schedule_takes_one_snapshot_after_downtime_and_shows_its_failure() {
    let mut daemon = Daemon::first().await;
    let web = Web::create(&daemon).await;
    assert_succeeded(&perform(&daemon, SNAPSHOTS, json!({"name": "mine"})).await);
    daemon.put("/v1/vms/web/snapshot-schedule", json!({"every_s": 3_600, "keep": 1})).await.expect(200);
    let return_on_day = async |daemon: &mut Daemon, day: u64| {
        daemon.stop();
        daemon.set_wall_clock_ahead(Duration::from_secs(day * 86_400));
        daemon.restart().await;
    };
    return_on_day(&mut daemon, 1).await;
    until_snapshots(&daemon, &["mine ready", "auto-1 ready"]).await;
    return_on_day(&mut daemon, 2).await;
    until_snapshots(&daemon, &["mine ready", "auto-2 ready"]).await;

    set_quota(&daemon, 3).await;
    return_on_day(&mut daemon, 3).await;
    let failure = async |daemon: &Daemon| {
        daemon.get("/v1/snapshot-schedules").await.json["items"][0]["failure"].as_str().map(str::to_owned)
    };
    assert!(daemon.until("the schedule fails", failure).await.contains("quota"));
    daemon.delete("/v1/vms/web/snapshot-schedule").await.expect(202);
    until_snapshots(&daemon, &["mine ready", "auto-2 ready"]).await;
    assert_eq!(web.stored_snapshots(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn top_takes_restores_and_deletes_a_snapshot_in_a_cell() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    import_guest(&cells[0]).await;
    let vm = json!({"name": "web", "image": "guest", "memory_mib": 64, "disk_gib": 1});
    cells[0].post("/v1/vms", vm).await.expect(202);
    until_listed(&top, &[listed("web", "berlin", "ACTIVE")]).await;
    assert_succeeded(&perform(&top, SNAPSHOTS, json!({"name": "a"})).await);
    assert_succeeded(&perform(&top, &format!("{SNAPSHOTS}/a/restore"), json!({})).await);
    top.put("/v1/vms/web/snapshot-schedule", json!({"every_s": 86_400, "keep": 7})).await.expect(200);
    assert_eq!(top.get("/v1/vms/web").await.json["snapshot_schedule"]["keep"], 7);
    top.delete(&format!("{SNAPSHOTS}/a")).await.expect(202);
    until_snapshots(&top, &[]).await;
}

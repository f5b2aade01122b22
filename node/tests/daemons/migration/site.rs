//! Three nodes with the simulated VM `web`, which begins on `n2`. The tests write its disk files in place of a guest.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use serde_json::{Value, json};

use crate::daemon::Daemon;
use crate::snapshots::{assert_succeeded, perform};

pub const WEB: &str = "/v1/vms/web";
pub const MIGRATE: &str = "/v1/vms/web/migrate";
/// The positions of `n2` and `n3` in [`Site::nodes`]. Requests go to `n1`, which no test kills.
pub const N2: usize = 1;
pub const N3: usize = 2;
/// The lowest bandwidth limit, at which [`Site::fill`] keeps a migration busy for minutes.
pub const SLOW_BYTES_PER_S: u64 = 64 * 1024;

pub struct Site {
    pub nodes: Vec<Daemon>,
    /// The VM's directory, and its disks, relative to a node's directory of VMs.
    dir: String,
    disks: Vec<String>,
}

impl Site {
    pub async fn new() -> Self {
        Self::on(Daemon::three().await, json!({"node": "n2"})).await
    }

    /// Creates the VM with the additional `fields`.
    pub async fn on(nodes: Vec<Daemon>, fields: Value) -> Self {
        let space = json!({"inventory": {"DISK_GB": {"total": 100, "reserved": 0, "allocation_ratio": 1}}});
        for node in &nodes {
            nodes[0].patch(&format!("/v1/nodes/{}", node.name), space.clone()).await.expect(200);
        }
        let mut vm = json!({"name": "web", "image": "guest", "memory_mib": 64, "disk_gib": 1});
        vm.as_object_mut().expect("an object").extend(fields.as_object().expect("an object").clone());
        let dir = text(&nodes[0].post("/v1/vms", vm).await.expect(202).json["id"]);
        let site = Self { nodes, disks: vec![format!("{dir}/root.img")], dir };
        let node = site.position(&site.until_settled("ACTIVE").await);
        site.write(node, "old");
        site
    }

    pub fn api(&self) -> &Daemon {
        &self.nodes[0]
    }

    /// The position of the VM's node.
    pub fn position(&self, vm: &Value) -> usize {
        self.nodes.iter().position(|node| vm["node"] == *node.name).expect("the VM has a node")
    }

    /// Attaches a new local volume while the VM is on `n2`.
    pub async fn add_volume(&mut self) {
        let volume =
            self.api().post("/v1/volumes", json!({"name": "data", "size_gib": 1})).await.expect(201).json;
        let attached = self.api().post(&format!("{WEB}/attach"), json!({"volume": "data"})).await;
        assert!(attached.status.is_success(), "{}", attached.json);
        self.disks.push(format!("volumes/{}.img", text(&volume["id"])));
        self.until_settled("ACTIVE").await;
        self.write(N2, "old");
    }

    pub async fn act(&self, action: &str, status: &str) {
        let response = self.api().post(&format!("{WEB}/{action}"), json!({})).await;
        assert!(response.status.is_success(), "{}", response.json);
        self.until_settled(status).await;
    }

    pub fn path(&self, node: usize, file: &str) -> PathBuf {
        self.vms(node).join(&self.dir).join(file)
    }

    fn vms(&self, node: usize) -> PathBuf {
        self.nodes[node].data_dir().join("vms")
    }

    /// Writes three letters to the beginning of each disk.
    pub fn write(&self, node: usize, letters: &str) {
        for disk in &self.disks {
            let file =
                File::options().write(true).create(true).truncate(false).open(self.vms(node).join(disk));
            file.and_then(|file| file.write_all_at(letters.as_bytes(), 0)).expect("a disk can be written");
        }
    }

    /// Adds data to the root disk, and returns it.
    pub fn fill(&self, node: usize, mib: usize) -> Vec<u8> {
        let data = (1..=251).collect::<Vec<u8>>().repeat((mib << 20) / 251);
        let file = File::options().write(true).open(self.path(node, "root.img"));
        file.and_then(|file| file.write_all_at(&data, 4096)).expect("a disk can be written");
        data
    }

    #[track_caller]
    pub fn assert_disks(&self, node: usize, letters: &str) {
        for disk in &self.disks {
            let mut found = [0; 3];
            File::open(self.vms(node).join(disk))
                .and_then(|file| file.read_exact_at(&mut found, 0))
                .expect(disk);
            assert_eq!(String::from_utf8_lossy(&found), letters, "{disk}");
        }
    }

    /// The simulated driver's record of the latest run.
    pub fn guest(&self, node: usize) -> Option<Value> {
        serde_json::from_slice(&fs::read(self.path(node, "simulated.json")).ok()?).ok()
    }

    /// Changes that record, as an event on the host would change a real guest.
    pub fn change_guest(&self, node: usize, field: &str, value: &str) {
        let Some(mut guest) = self.guest(node) else { return };
        guest[field] = value.into();
        fs::write(self.path(node, "changed"), guest.to_string()).expect("a file can be written");
        fs::rename(self.path(node, "changed"), self.path(node, "simulated.json"))
            .expect("a file can be replaced");
    }

    /// Whether a guest exists on `node` that no migration holds.
    pub fn runs(&self, node: usize) -> bool {
        self.guest(node).is_some_and(|guest| guest["ended"].is_null() && guest["migration"].is_null())
    }

    /// Begins a migration, and returns the path of its operation.
    pub async fn begin(&self, request: Value) -> String {
        format!("/v1/operations/{}", text(&self.api().post(MIGRATE, request).await.expect(202).json["id"]))
    }

    /// Begins a migration from `n2` to `n3` that takes minutes, and waits until data has arrived.
    pub async fn begin_slowly(&self, cold: bool) -> String {
        self.fill(N2, 16);
        let request = json!({"node": "n3", "cold": cold, "bandwidth_bytes_per_s": SLOW_BYTES_PER_S});
        let operation = self.begin(request).await;
        let has_begun = async |_: &Daemon| self.path(N3, "epoch.json").exists().then_some(());
        self.api().until("the copy has begun", has_begun).await;
        operation
    }

    pub async fn until_ended(&self, operation: &str) -> Value {
        let ended = async |api: &Daemon| {
            Some(api.get(operation).await.expect(200).json).filter(|now| now["state"] != "running")
        };
        self.api().until("the migration has ended", ended).await
    }

    /// The request for a migration to `to`. A busy machine must not make Holm refuse the pause.
    pub fn request(&self, to: usize, cold: bool) -> Value {
        match cold {
            true => json!({"node": self.nodes[to].name, "cold": true}),
            false => json!({"node": self.nodes[to].name, "max_pause_ms": 60_000}),
        }
    }

    /// Migrates the VM, and returns it when only `to` has its files.
    pub async fn migrate(&self, to: usize, cold: bool, status: &str) -> Value {
        assert_succeeded(&perform(self.api(), MIGRATE, self.request(to, cold)).await);
        self.until_only_on(to, status).await
    }

    /// Waits until the VM has `status` and nothing is being done to it.
    pub async fn until_settled(&self, status: &str) -> Value {
        let is_idle =
            |vm: &Value| ["task_state", "operation", "pending"].iter().all(|field| vm[field].is_null());
        let settled = async |api: &Daemon| {
            Some(api.get(WEB).await.json).filter(|vm| vm["status"] == status && is_idle(vm))
        };
        self.api().until(&format!("the VM is {status}"), settled).await
    }

    /// Waits until the VM has `status` on `node`, without a seal, and the other nodes have nothing of it.
    pub async fn until_only_on(&self, node: usize, status: &str) -> Value {
        let vm = self.until_settled(status).await;
        assert_eq!(self.position(&vm), node, "{vm}");
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            self.until_clean(other).await;
        }
        let is_unsealed = async |_: &Daemon| (!self.path(node, "sealed.json").exists()).then_some(());
        self.api().until("the seal is gone", is_unsealed).await;
        assert_eq!(self.runs(node), status != "SHUTOFF", "{:?}", self.guest(node));
        vm
    }

    /// Waits until `node` has no file of the VM, and no space is reserved there.
    pub async fn until_clean(&self, node: usize) {
        let name = &self.nodes[node].name;
        let is_clean = async |api: &Daemon| {
            let has_files = self.disks.iter().any(|disk| self.vms(node).join(disk).exists())
                || self.path(node, "epoch.json").exists();
            let used =
                api.get(&format!("/v1/nodes/{name}")).await.json["inventory"]["DISK_GB"]["used"].as_u64();
            (!has_files && used.unwrap_or(0) == 0).then_some(())
        };
        self.api().until(&format!("{name} has nothing of the VM"), is_clean).await;
    }
}

fn text(value: &Value) -> String {
    value.as_str().expect("the field is a string").to_owned()
}

#[track_caller]
pub fn assert_failed(operation: &Value, words: &[&str]) {
    let message = operation["result"]["message"].as_str().unwrap_or_default();
    assert!(operation["state"] == "failed" && words.iter().all(|word| message.contains(word)), "{operation}");
}

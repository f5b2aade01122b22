//! Brings VMs into each phase. A new phase does not compile until it has its steps here.
//!
//! Simulated guests leave a transitional phase at once. To hold a VM there, the test makes its files unreadable, because the
//! node then waits instead of acting.

use std::path::PathBuf;

use holm_model::actions::{VmAction, VmPhase};
use hyper::Method;
use serde_json::{Value, json};

use super::requests::send;
use crate::daemon::Daemon;
use crate::migration_requests::until_usable;

/// The VM on which all actions are tried that its phase cannot allow.
pub const SHARED_VM: &str = "refuses";
const VCPUS: usize = 200;

/// A VM gets its disks when it is built, and does not leave its node while it has snapshots.
pub fn can_have_snapshots(phase: VmPhase) -> bool {
    !matches!(phase, VmPhase::Waiting | VmPhase::Unplaced | VmPhase::Building | VmPhase::Leaving)
}

/// A cluster of one node, with the image and the volumes that the requests name.
pub struct Site<'a>(&'a Daemon);

impl<'a> Site<'a> {
    pub async fn prepare(daemon: &'a Daemon) -> Self {
        Self(daemon).enlarge("n1").await;
        let mut disk = vec![0; 1 << 20];
        disk[510..512].copy_from_slice(&[0x55, 0xaa]);
        daemon.send(Method::POST, "/v1/images?name=disk&kind=raw-disk", &[], disk.into()).await.expect(201);
        for name in ["attached", "spare"] {
            let path = daemon.path().join(name);
            std::fs::write(&path, [0; 512]).expect("a file can be written");
            daemon
                .post("/v1/volumes", json!({"name": name, "path": path, "read_only": true}))
                .await
                .expect(201);
        }
        Self(daemon)
    }

    /// Creates the VMs `names`, and brings them into `phase`. Returns the second node, if the phase needs one.
    pub async fn bring_into(&self, phase: VmPhase, names: &[&str]) -> Option<Daemon> {
        let (daemon, mut other_node) = (self.0, None);
        match phase {
            VmPhase::Waiting | VmPhase::Unplaced | VmPhase::Building => {
                self.set_enabled(false).await;
                let on_no_host = if phase == VmPhase::Unplaced { "fail" } else { "queue" };
                self.create(names, on_no_host).await;
            }
            _ => self.run(names, can_have_snapshots(phase)).await,
        }
        match phase {
            VmPhase::Waiting | VmPhase::Unplaced | VmPhase::Running => {}
            VmPhase::Building => {
                self.hold(names).await;
                self.set_enabled(true).await;
            }
            VmPhase::Starting => self.hold_and(VmAction::Reboot, names).await,
            VmPhase::Paused => self.perform(VmAction::Pause, names).await,
            VmPhase::Stopping => self.begin_endless_stop(names).await,
            VmPhase::Stopped => self.perform(VmAction::Stop, names).await,
            VmPhase::Failed => {
                self.begin_endless_stop(names).await;
                self.perform(VmAction::ResetState, names).await;
            }
            VmPhase::Leaving => {
                self.hold(names).await;
                daemon.put("/v1/scheduler", json!({"preemption": true})).await.expect(200);
                let large = json!({"name": "large", "image": "disk", "vcpus": VCPUS, "memory_mib": 16, "priority": 1});
                daemon.post("/v1/vms", large).await.expect(202);
            }
            VmPhase::Deleting => self.hold_and(VmAction::Delete, names).await,
            VmPhase::Rescued => {
                self.perform(VmAction::Rescue, names).await;
                self.until(names, "rescued and running", |vm| vm["task_state"].is_null()).await;
            }
            VmPhase::Restoring => {
                self.perform(VmAction::Stop, names).await;
                self.until(names, "off", |vm| vm["phase"] == "stopped").await;
                self.perform(VmAction::Restore, names).await;
            }
            VmPhase::Copying => self.hold_and(VmAction::Snapshot, names).await,
            VmPhase::Replacing => self.hold_and(VmAction::Rebuild, names).await,
            VmPhase::Migrating => other_node = Some(self.queue_migrations(names).await),
        }
        self.until(names, phase.as_str(), |vm| vm["phase"] == phase.as_str()).await;
        other_node
    }

    /// Adds a node, and queues the migrations of `names` behind one that is too slow to finish.
    async fn queue_migrations(&self, names: &[&str]) -> Daemon {
        self.run(&["slow"], false).await;
        std::fs::write(self.folder("slow").await.join("root.img"), vec![7; 32 << 20])
            .expect("a file can be written");
        let other_node = Daemon::joined("n2", self.0).await;
        until_usable(self.0, "n2").await;
        self.enlarge("n2").await;
        for name in ["slow"].iter().chain(names) {
            let slowly = json!({"bandwidth_bytes_per_s": 64 << 10});
            self.0.post(&format!("/v1/vms/{name}/migrate"), slowly).await.expect(202);
        }
        other_node
    }

    async fn enlarge(&self, node: &str) {
        let total = |total: usize| json!({"total": total, "reserved": 0, "allocation_ratio": 1});
        let inventory = json!({"VCPU": total(VCPUS), "MEMORY_MB": total(1 << 20), "DISK_GB": total(1 << 20)});
        self.0.patch(&format!("/v1/nodes/{node}"), json!({"inventory": inventory})).await.expect(200);
    }

    async fn folder(&self, name: &str) -> PathBuf {
        let vm = self.0.get(&format!("/v1/vms/{name}")).await.expect(200).json;
        self.0.data_dir().join("vms").join(vm["id"].as_str().expect("a VM has an id"))
    }

    async fn create(&self, names: &[&str], on_no_host: &str) {
        for name in names {
            let vm = json!({
                "name": name, "image": "disk", "memory_mib": 32, "disk_gib": 1, "networks": [], "volumes": ["attached"],
                "preemptible": true, "on_no_host": on_no_host,
            });
            self.0.post("/v1/vms", vm).await.expect(202);
        }
    }

    /// Creates running VMs. With `takes_snapshots`, those on which the test restores a snapshot get one.
    async fn run(&self, names: &[&str], takes_snapshots: bool) {
        self.create(names, "queue").await;
        self.until(names, "running", |vm| vm["phase"] == "running").await;
        for name in names
            .iter()
            .filter(|name| takes_snapshots && [SHARED_VM, VmAction::RestoreSnapshot.as_str()].contains(name))
        {
            let taken = self.0.post(&format!("/v1/vms/{name}/snapshots"), json!({"name": "first"})).await;
            assert!(taken.status.is_success(), "{}", taken.json);
        }
        self.until(names, "running", |vm| vm["phase"] == "running").await;
    }

    async fn set_enabled(&self, enabled: bool) {
        self.0.patch("/v1/nodes/n1", json!({"enabled": enabled})).await.expect(200);
    }

    async fn hold(&self, names: &[&str]) {
        for name in names {
            let folder = self.folder(name).await;
            std::fs::create_dir_all(&folder).expect("a folder can be created");
            std::fs::write(folder.join("epoch.json"), "unreadable").expect("a file can be written");
        }
    }

    async fn hold_and(&self, action: VmAction, names: &[&str]) {
        self.hold(names).await;
        self.perform(action, names).await;
    }

    async fn begin_endless_stop(&self, names: &[&str]) {
        self.hold(names).await;
        for name in names {
            self.0.post(&format!("/v1/vms/{name}/stop"), json!({})).await.expect(202);
        }
    }

    async fn perform(&self, action: VmAction, names: &[&str]) {
        for name in names {
            let outcome = send(self.0, action, name).await;
            assert!(outcome.status < 300, "{action:?}: {outcome:?}");
        }
    }

    async fn until(&self, names: &[&str], what: &str, is_met: impl Fn(&Value) -> bool) {
        for name in names {
            let path = format!("/v1/vms/{name}");
            let met = async |daemon: &Daemon| is_met(&daemon.get(&path).await.json).then_some(());
            self.0.until(&format!("VM {name} is {what}"), met).await;
        }
    }
}

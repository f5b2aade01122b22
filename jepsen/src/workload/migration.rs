//! Creates VMs whose stand-in guests keep writing to their disks, and requests and cancels their migrations.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use holm_api::vm::{Availability, DiskLoss, RestartPolicy};
use holm_api::{ClusterPolicy, CreateVm, MigrateVm, Operation, PatchClusterPolicy, Vm, VmStatus};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use uuid::Uuid;

use super::{Target, may_try_again};
use crate::checker::failover::LeaseTiming;
use crate::harness::client::Call as Request;
use crate::harness::vms::tiny_vm;
use crate::harness::{Client, Cluster, wait_for};
use crate::history::{Journal, Outcome, Recorder};

/// The shortest lease and margin that the product allows.
pub const LEASE: LeaseTiming = LeaseTiming { ttl_ms: 8_400, margin_ms: 2_000 };
/// An isolated node starts its pinned VMs this soon, so a short fault is enough to test the seal.
const AUTOSTART_WAIT_MS: u64 = 300;
/// A busy machine must not make a migration fail because of its pause.
const MAX_PAUSE_MS: u64 = 10_000;
/// This limit makes the copies long enough to be hit.
const BYTES_PER_S: u64 = 16 << 20;
const LIMIT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(100);
const ATTEMPTS: usize = 50;
const IMAGE: &str = "guest";
const FLAVOR: &str = "with-disk";
/// This VM also has a local volume and a snapshot, which must move with it.
pub const VM_WITH_VOLUME: &str = "pinned-0";

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", content = "value", rename_all = "kebab-case")]
pub enum Call {
    Migrate { vm: String, to: String, cold: bool },
    Cancel(Uuid),
}

/// Creates two pinned and two failover VMs, whose guests get the kernel command line `cmdline`, and waits until they run.
///
/// # Errors
/// If a request fails, or a VM does not start.
pub async fn prepare(cluster: &Cluster, cmdline: &str) -> Result<()> {
    let mut client = cluster.daemons[0].client();
    let policy = PatchClusterPolicy {
        lease_ttl_ms: Some(LEASE.ttl_ms),
        margin_ms: Some(LEASE.margin_ms),
        autostart_wait_ms: Some(AUTOSTART_WAIT_MS),
        migrations_per_node: Some(2),
        migration_bandwidth_bytes_per_s: Some(BYTES_PER_S),
        ..PatchClusterPolicy::default()
    };
    client.call::<ClusterPolicy>(Request::patch("/v1/policy", &policy)).await?;
    for daemon in &cluster.daemons {
        // The nodes' file systems are small, and the VMs' disks are almost empty.
        let inventory = json!({"inventory": {"DISK_GB": {"reserved": 0, "allocation_ratio": 100}, "VCPU": {"allocation_ratio": 100}}});
        client.call::<Value>(Request::patch(format!("/v1/nodes/{}", daemon.name), &inventory)).await?;
    }
    client.import_kernel(IMAGE, cluster.test_guest("banner")?).await?;
    client
        .post::<Value>("/v1/flavors", json!({"name": FLAVOR, "vcpus": 1, "memory_mib": 64, "disk_gib": 1}))
        .await?;
    client.post::<Value>("/v1/volumes", json!({"name": "data", "size_gib": 1})).await?;
    let mut names = Vec::new();
    for availability in [Availability::Pinned, Availability::Failover] {
        for number in 0..2 {
            let name = format!("{}-{number}", availability.as_str());
            let vm = CreateVm {
                flavor: FLAVOR.to_owned(),
                cmdline: Some(cmdline.to_owned()),
                availability: Some(availability),
                disk_loss: if availability == Availability::Failover {
                    DiskLoss::Recreate
                } else {
                    DiskLoss::Refuse
                },
                restart_policy: Some(RestartPolicy::Always),
                volumes: (name == VM_WITH_VOLUME).then(|| "data".to_owned()).into_iter().collect(),
                ..tiny_vm(&name, IMAGE)
            };
            client
                .call::<Vm>(Request::post("/v1/vms", &vm))
                .await
                .with_context(|| format!("creating {name}"))?;
            names.push(name);
        }
    }
    for name in &names {
        client.wait_status(name, VmStatus::Active, LIMIT).await?;
    }
    let snapshot: Operation = client.post(&format!("/v1/vms/{VM_WITH_VOLUME}/snapshots"), json!({})).await?;
    let result = result_of(cluster, snapshot.id, LIMIT).await?.result.context("it has finished")?;
    anyhow::ensure!(result.code == "succeeded", "the snapshot failed: {}", result.message);
    Ok(())
}

/// Waits until an operation has finished.
///
/// # Errors
/// If it takes longer than `limit`.
pub async fn result_of(cluster: &Cluster, operation: Uuid, limit: Duration) -> Result<Operation> {
    wait_for(&format!("the operation {operation} to finish"), limit, || async {
        let read: Operation = cluster.daemons[0].client().get(&format!("/v1/operations/{operation}")).await?;
        Ok(read.result.is_some().then_some(read))
    })
    .await
}

/// A client that records its requests.
pub struct Migrator {
    targets: Vec<Target>,
    recorder: Recorder<Call, Uuid>,
}

impl Migrator {
    pub fn new(targets: Vec<Target>, journal: Arc<Journal>) -> Self {
        Self { targets, recorder: Recorder::new(journal) }
    }

    /// Requests a migration through the node `through`. A success contains the id of the operation.
    pub async fn migrate(&self, through: usize, vm: &str, to: &str, cold: bool) -> Outcome<Uuid> {
        let body = MigrateVm {
            node: Some(to.to_owned()),
            cold,
            max_pause_ms: (!cold).then_some(MAX_PAUSE_MS),
            ..MigrateVm::default()
        };
        let call = Call::Migrate { vm: vm.to_owned(), to: to.to_owned(), cold };
        self.send(through, call, Request::post(format!("/v1/vms/{vm}/migrate"), &body)).await
    }

    /// Requests a cancellation, which is refused after the hand-over.
    pub async fn cancel(&self, through: usize, operation: Uuid) {
        let request = Request::post(format!("/v1/operations/{operation}/cancel"), &json!({}));
        self.send(through, Call::Cancel(operation), request).await;
    }

    /// Repeats a request under one idempotency key until the cluster responds to it.
    async fn send(&self, through: usize, call: Call, request: Request) -> Outcome<Uuid> {
        let (target, request) = (&self.targets[through], request.key(Uuid::new_v4().to_string()));
        let mut attempts = 0;
        loop {
            let id = self.recorder.invoke(0, &target.node, call.clone());
            let reply = Client::new(target.address).call::<Operation>(request.clone()).await;
            let outcome = Outcome::of(reply, |reply| reply.body.id);
            self.recorder.complete(id, outcome.clone());
            attempts += 1;
            if !may_try_again(&outcome) || attempts == ATTEMPTS {
                return outcome;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

//! One VM with two copies, whose stand-in guest appends numbered blocks to its disk and reports each one after its flush.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use holm_api::{Operation, VmStatus};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use uuid::Uuid;

use super::Target;
use super::migration::{LEASE, Migrator};
use crate::harness::client::Call as Request;
use crate::harness::site::Site;
use crate::harness::uml::REPORT_TERMINAL;
use crate::harness::wait::wait_for;
use crate::harness::{Client, cluster};
use crate::history::witness::{Stint, Witness};
use crate::history::{Journal, Outcome};

pub const VM: &str = "db";
/// The bandwidth of a resynchronisation that no fault is aimed at.
pub const FAST_RESYNC_BYTES_PER_S: u64 = 1 << 30;
/// The time limit for the cluster to react to a fault, or to recover from it.
pub const LIMIT: Duration = Duration::from_secs(120);
const BLOCKS_PER_S: u64 = 20;
/// With this bandwidth, a migration takes about a second, so a fault can hit it.
const MIGRATION_BYTES_PER_S: u64 = 1 << 20;

/// The parts of the VM's record that the test uses.
#[derive(Debug, Deserialize)]
pub struct Status {
    pub id: Uuid,
    pub status: VmStatus,
    pub task_state: Option<String>,
    pub node: Option<String>,
    pub replication: Replication,
}

#[derive(Debug, Deserialize)]
pub struct Replication {
    pub survives_failure: bool,
    pub reason: Option<String>,
    pub port: Option<u16>,
    pub copies: Vec<DiskCopy>,
}

#[derive(Debug, Deserialize)]
pub struct DiskCopy {
    pub node: String,
    pub state: String,
    pub problem: Option<String>,
}

/// The VM, as the cluster and its guest report it.
pub struct Workload {
    target: Target,
    migrator: Migrator,
    witness: Mutex<Witness>,
}

impl Workload {
    /// Creates the VM, whose guest reports to `witness`.
    ///
    /// # Errors
    /// If a request fails.
    pub async fn create(site: &Site, witness: Witness, journal: Arc<Journal>) -> Result<Self> {
        let mut client = site.client();
        let target = Target { node: "witness".to_owned(), address: client.address() };
        let migrator = Migrator::new(vec![target.clone()], journal);
        let workload = Self { target, migrator, witness: Mutex::new(witness) };
        let policy = json!({
            "lease_ttl_ms": LEASE.ttl_ms,
            "margin_ms": LEASE.margin_ms,
            "migration_bandwidth_bytes_per_s": MIGRATION_BYTES_PER_S,
            "resync_bandwidth_bytes_per_s": FAST_RESYNC_BYTES_PER_S,
        });
        workload.set_policy(policy).await?;
        for host in &site.hosts {
            let inventory = json!({"inventory": {"DISK_GB": {"reserved": 0}, "MEMORY_MB": {"reserved": 0}, "VCPU": {"reserved": 0}}});
            workload.change(Request::patch(format!("/v1/nodes/{}", host.name), &inventory)).await?;
        }
        client.import_kernel("guest", cluster::test_guest(site.scratch.path(), "banner")?).await?;
        let flavor = json!({"name": "small", "vcpus": 1, "memory_mib": 64, "disk_gib": 1});
        workload.change(Request::post("/v1/flavors", &flavor)).await?;
        let cmdline = format!(
            "stand-in.witness={REPORT_TERMINAL} stand-in.append=1 stand-in.rate={BLOCKS_PER_S} stand-in.memory_kib=1024"
        );
        let vm = json!({"name": VM, "flavor": "small", "image": "guest", "cmdline": cmdline, "restart_policy": "always", "copies": 2});
        workload.change(Request::post("/v1/vms", &vm)).await?;
        Ok(workload)
    }

    fn client(&self) -> Client {
        Client::new(self.target.address)
    }

    /// Repeats a request under one idempotency key until it succeeds.
    async fn change(&self, request: Request) -> Result<()> {
        let request = request.key(Uuid::new_v4().to_string());
        let send = || async { Ok(Some(self.client().raw(request.clone()).await?)) };
        wait_for("a request to succeed", LIMIT, send).await.map(drop)
    }

    /// Changes the cluster's policy.
    ///
    /// # Errors
    /// If the cluster does not accept the change in time.
    pub async fn set_policy(&self, patch: Value) -> Result<()> {
        self.change(Request::patch("/v1/policy", &patch)).await
    }

    /// Reads the VM's record.
    ///
    /// # Errors
    /// If there is no quorum.
    pub async fn status(&self) -> Result<Status> {
        self.client().get(&format!("/v1/vms/{VM}")).await
    }

    /// Requests a live migration, and returns its operation.
    ///
    /// # Errors
    /// If the request is refused.
    pub async fn migrate(&self, to: &str) -> Result<Uuid> {
        match self.migrator.migrate(0, VM, to, false).await {
            Outcome::Ok(operation) => Ok(operation),
            refused => anyhow::bail!("the migration to {to} did not begin: {refused:?}"),
        }
    }

    /// Reads an operation.
    ///
    /// # Errors
    /// If there is no quorum.
    pub async fn operation(&self, id: Uuid) -> Result<Operation> {
        self.client().get(&format!("/v1/operations/{id}")).await
    }

    /// Stops the VM.
    ///
    /// # Errors
    /// If it does not stop in time.
    pub async fn stop(&self) -> Result<()> {
        self.change(Request::post(format!("/v1/vms/{VM}/stop"), &json!({}))).await?;
        self.client().wait_status(VM, VmStatus::Shutoff, LIMIT).await.map(drop)
    }

    /// Everything that the guests have reported.
    ///
    /// # Errors
    /// If a report cannot be read.
    pub fn stints(&self) -> Result<Vec<Stint>> {
        Ok(self.witness.lock().stints()?.to_vec())
    }

    /// The latest process that has flushed a block, and the number of that block.
    ///
    /// # Errors
    /// If no guest has flushed one.
    pub fn last_write(&self) -> Result<(Stint, u64)> {
        let mut witness = self.witness.lock();
        let last = witness.stints()?.iter().rev().find_map(|stint| Some((stint.clone(), stint.synced?)));
        last.context("no guest has flushed a block")
    }

    /// Waits until the guest has flushed `count` more blocks.
    ///
    /// # Errors
    /// If that takes longer than `limit`.
    pub async fn wait_for_writes(&self, count: u64, limit: Duration) -> Result<()> {
        let (_, before) = self.last_write()?;
        // After a loss the numbers begin again at a lower one. The checker reports that loss.
        let has_written = || async { Ok((self.last_write()?.1.abs_diff(before) >= count).then_some(())) };
        wait_for(&format!("the guest to flush {count} blocks"), limit, has_written).await
    }
}

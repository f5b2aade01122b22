//! Finds the current step of a migration. The progress that the API reports is too old for this.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use holm_api::Vm;
use uuid::Uuid;

use super::aim::{Side, Step};
use crate::harness::client::Call;
use crate::harness::{Cluster, Process};

const POLL: Duration = Duration::from_millis(1);
/// Before the hand-over, the API only shows whether the migration has ended. It is read less often than the files.
const READ_INTERVAL: Duration = Duration::from_millis(200);
const READ_LIMIT: Duration = Duration::from_secs(5);
/// The fault is injected after this time, even if its step has not begun.
const STEP_LIMIT: Duration = Duration::from_secs(60);
/// The longest time for which the leader is held while the hand-over is awaited.
const HOLD_LIMIT: Duration = Duration::from_secs(2);

/// A running migration. Its nodes are indexes of the cluster's daemons.
#[derive(Clone, Debug)]
pub struct Migration {
    pub vm: Uuid,
    pub operation: Uuid,
    pub is_live: bool,
    pub source: usize,
    pub destination: usize,
    pub bystander: usize,
    pub source_vmm: Option<Process>,
}

impl Migration {
    pub(super) fn node(&self, side: Side) -> usize {
        match side {
            Side::Source => self.source,
            Side::Destination => self.destination,
            Side::Bystander => self.bystander,
        }
    }

    /// Returns when `step` has begun or the migration is over.
    pub(super) async fn wait_for(&self, cluster: &Cluster, step: Step) {
        let (began, mut read_at) = (Instant::now(), Instant::now());
        while began.elapsed() < STEP_LIMIT {
            let on_hosts = self.step_on_hosts(cluster);
            if on_hosts >= step {
                return;
            }
            if on_hosts == Step::HandingOver || read_at.elapsed() >= READ_INTERVAL {
                if self.step(cluster, self.bystander).await.is_none_or(|now| now >= step) {
                    return;
                }
                read_at = Instant::now();
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits briefly for a step that precedes the commit, without using the API.
    pub(super) async fn wait_without_leader(&self, cluster: &Cluster, step: Step) {
        let began = Instant::now();
        while self.step_on_hosts(cluster) < step && began.elapsed() < HOLD_LIMIT {
            tokio::time::sleep(POLL).await;
        }
    }

    /// The step according to the hosts and the replica of `reader`. None if the migration is over.
    pub(super) async fn step(&self, cluster: &Cluster, reader: usize) -> Option<Step> {
        let on_hosts = self.step_on_hosts(cluster);
        let call = Call::get(format!("/v1/vms/{}?consistency=stale", self.vm)).limit(READ_LIMIT);
        let Ok(reply) = cluster.daemons[reader].client().call::<Vm>(call).await else {
            return Some(on_hosts);
        };
        let has_moved = reply.body.node.as_ref() == Some(&cluster.daemons[self.destination].name);
        match (has_moved, reply.body.migration.is_some()) {
            (false, true) => Some(on_hosts),
            (true, true) => Some(Step::Arriving),
            (true, false) => self.directory(cluster, self.source).exists().then_some(Step::CleaningUp),
            (false, false) => None,
        }
    }

    /// The latest step that the files and processes prove. They do not show the commit.
    fn step_on_hosts(&self, cluster: &Cluster) -> Step {
        let has = |node, file| self.directory(cluster, node).join(file).exists();
        let has_receiver = self.is_live && has(self.destination, "shim.json");
        let is_ready = match self.is_live {
            true => self.source_vmm.as_ref().is_some_and(Process::is_stopped),
            false => has(self.destination, "root.img") && !has(self.destination, "incomplete.json"),
        };
        if is_ready || !has(self.source, "root.img") || has_receiver && !self.has_source_vmm() {
            Step::HandingOver
        } else if has_receiver && has(self.source, "sealed.json") {
            Step::LastRound
        } else if has_receiver {
            Step::CopyingMemory
        } else if has(self.destination, "epoch.json") {
            Step::CopyingDisks
        } else {
            Step::Beginning
        }
    }

    fn has_source_vmm(&self) -> bool {
        self.source_vmm.as_ref().is_some_and(Process::is_alive)
    }

    fn directory(&self, cluster: &Cluster, node: usize) -> PathBuf {
        cluster.daemons[node].vm_root().join(self.vm.to_string())
    }
}

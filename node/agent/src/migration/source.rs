//! The inputs of a migration on its source, and the steps that cold and live migrations share.

use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::operation::{COLD_RETRY_MS, Migration, Progress, Step};
use holm_model::vm::Vm;
use holm_model::{DiskId, Epoch, Message, NodeId, OperationId, VmId, codes};
use holm_node_base::app::Shared;
use holm_node_base::app::transfers::Channel;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::peer::bulk::{self, Pacer};
use holm_raft::ProgressTracker;
use holm_vmm::hypervisor::Observation;
use holm_vmm::link::Link;
use holm_vmm::storage::{self, Placement};
use holm_vmm::transfer::{self, Departure, Sender};

use super::greeting::{self, Request, Response};
use super::incoming::PREPARATION_LIMIT;
use super::reservation::{self, Names, POLL, until_observed};

/// A copy fails after this long without progress.
pub const STALL_LIMIT: Duration = Duration::from_millis(COLD_RETRY_MS);
/// The time limit for a change of the VM's directory.
const SEAL_LIMIT: Duration = Duration::from_secs(60);

/// The reason why a copy has ended.
pub enum CopyError {
    /// Another connection may succeed.
    Interrupted(Message),
    Failed(Message),
}

impl From<CopyError> for Message {
    fn from(error: CopyError) -> Self {
        let (CopyError::Interrupted(reason) | CopyError::Failed(reason)) = error;
        reason
    }
}

/// One migration on its source.
pub struct Source {
    pub app: Shared,
    pub operation: OperationId,
    pub migration: Migration,
    pub vm: Vm,
    /// The epochs of the claim and of the reservation.
    pub from: Epoch,
    pub to: Epoch,
    pub names: Names,
    volumes: Vec<DiskId>,
    destination: NodeId,
    tracker: ProgressTracker,
}

impl Source {
    /// None if the reservation `to` has ended.
    pub fn read(app: &Shared, vm: VmId, to: Epoch) -> Option<Self> {
        let published = app.raft.state();
        let state = &published.state;
        let (record, reserved) = reservation::find(state, vm, to)?;
        let (operation, migration) = state.migration_of(record)?;
        Some(Self {
            app: app.clone(),
            operation: operation.id,
            migration: *migration,
            vm: record.clone(),
            from: record.claim.as_ref()?.epoch,
            to,
            names: Names::of(state, vm)?,
            volumes: state
                .local_volumes_of(record)
                .filter(|_| record.mirror.is_none())
                .map(|(_, disk)| disk.id)
                .collect(),
            destination: reserved.node,
            tracker: app.raft.track_progress(operation.id, Progress::at(Step::CopyingDisks)),
        })
    }

    /// Reports the beginning of `step`.
    pub fn step(&self, step: Step) {
        self.tracker.update(|progress| *progress = Progress::at(step));
    }

    /// Waits until the VM's worker has removed the seal of an earlier migration. Only a cold one may find its own (rule 21j).
    pub async fn until_unsealed(&self) -> Result<(), Message> {
        let is_ready = |observed: &Observation| match observed {
            Observation::Known(here) => {
                here.sealed_for.is_none_or(|to| to == self.to && !self.migration.is_live)
            }
            Observation::Absent => true,
            Observation::Unknown { .. } => false,
        };
        match until_observed(&self.app, self.vm.id, SEAL_LIMIT, is_ready).await {
            true => Ok(()),
            false => {
                Err(self.not_sealed("the VM's state is unknown, or an earlier migration still holds it"))
            }
        }
    }

    /// Seals the epoch durably (rule 21c).
    pub async fn seal(&self) -> Result<(), Message> {
        match tokio::time::timeout(SEAL_LIMIT, self.app.hypervisor.seal(self.vm.id, self.from, self.to)).await
        {
            Ok(sealed) => sealed.map_err(|error| self.not_sealed(&chain(&error))),
            Err(_) => Err(self.not_sealed("the disk does not respond")),
        }
    }

    fn not_sealed(&self, cause: &str) -> Message {
        codes::transfer_not_sealed(&self.names.vm, &self.names.source, &cause)
    }

    /// The bandwidth limit of the request, or else the present limit of the policy.
    pub fn pacer(&self) -> Pacer {
        let policy = self.app.raft.state().state.policy.migration_rate_bytes_per_s;
        Pacer::new(self.migration.request.rate_bytes_per_s.or(policy))
    }

    /// Connects to the destination, and waits until it is ready for `channel`.
    pub async fn connect(
        &self,
        channel: Channel,
        request: Request,
        pacer: &Pacer,
    ) -> Result<Link, CopyError> {
        let Self { app, destination, to, .. } = self;
        let address = app.raft.state().state.nodes.get(destination).map(|node| node.api_addr.clone());
        let path = format!("/v1/from-nodes/{destination}/incoming/{}/{to}/{}", self.vm.id, channel.as_str());
        let connected = async {
            let mut link =
                bulk::open(app.raft.trust(), *destination, &address.unwrap_or_default(), &path, pacer)
                    .await?;
            greeting::send(&mut link, &request).await?;
            let response: Response =
                tokio::time::timeout(PREPARATION_LIMIT * 4, greeting::receive(&mut link)).await??;
            Ok::<_, std::io::Error>(response.map(|()| link))
        };
        let Names { vm, destination, .. } = &self.names;
        match connected.await {
            Ok(Ok(link)) => Ok(link),
            Ok(Err(cause)) => Err(CopyError::Failed(codes::transfer_not_accepted(vm, destination, &cause))),
            Err(error) => {
                Err(CopyError::Interrupted(codes::transfer_unreachable(vm, destination, &chain(&error))))
            }
        }
    }

    /// Begins the transfer of the disks.
    pub async fn open_disks(
        &self,
        link: Link,
        progress: &Arc<storage::Progress>,
    ) -> Result<Sender, CopyError> {
        let placement =
            Placement { vm: self.vm.id, epoch: self.from, cluster: self.app.raft.identity().cluster };
        let departure = Departure {
            placement,
            volumes: self.volumes.clone(),
            is_running: self.migration.is_live,
            is_replicated: self.vm.mirror.is_some(),
        };
        let storage = self.app.hypervisor.storage();
        self.check_disks().await.map_err(CopyError::Failed)?;
        let sender =
            self.copy_disks(progress, Sender::open(&storage, departure, link, Arc::clone(progress))).await?;
        // The sender has the files open now, and notices if one of them changes its identity.
        self.check_disks().await.map_err(CopyError::Failed)?;
        Ok(sender)
    }

    /// Checks that the VM would arrive with all its data.
    pub async fn check_disks(&self) -> Result<(), Message> {
        let failed =
            |cause: Message| codes::transfer_of_disks_failed(&self.names.vm, &self.names.destination, &cause);
        let published = self.app.raft.state();
        // The destination of a VM with two copies has its own files.
        match published.state.vms.get(&self.vm.id).filter(|vm| vm.mirror.is_none()) {
            Some(vm) => self.app.check_disks(&published.state, vm).await.map_err(failed),
            None => Ok(()),
        }
    }

    /// Performs one call of the transfer of the disks, and reports its progress.
    pub async fn copy_disks<T>(
        &self,
        progress: &storage::Progress,
        call: impl Future<Output = Result<T, transfer::Error>>,
    ) -> Result<T, CopyError> {
        tokio::select! {
            done = call => done.map_err(|error| self.disk_error(&error)),
            stalled = self.report(Step::CopyingDisks, progress) => Err(CopyError::Failed(stalled)),
        }
    }

    pub fn disk_error(&self, error: &transfer::Error) -> CopyError {
        let Names { vm, destination, .. } = &self.names;
        match error.is_interruption() {
            true => CopyError::Interrupted(codes::transfer_interrupted(vm, destination, &chain(error))),
            false => CopyError::Failed(codes::transfer_of_disks_failed(vm, destination, &chain(error))),
        }
    }

    /// Reports the progress of `step`. Returns only when it has not changed for [`STALL_LIMIT`].
    pub async fn report(&self, step: Step, progress: &storage::Progress) -> Message {
        let (mut last, mut since) = (progress.bytes(), Instant::now());
        while since.elapsed() < STALL_LIMIT {
            let (done_bytes, total_bytes) = progress.bytes();
            if last != (done_bytes, total_bytes) {
                (last, since) = ((done_bytes, total_bytes), Instant::now());
            }
            let total_bytes = (total_bytes > 0).then_some(total_bytes);
            self.tracker.update(|shown| *shown = Progress { step, done_bytes, total_bytes });
            tokio::time::sleep(POLL).await;
        }
        codes::transfer_stalled(&self.names.vm, &self.names.destination, &STALL_LIMIT.as_secs())
    }
}

//! Performs the steps that [the plan](super::plan) chooses for a migrating VM.

use std::time::{Duration, Instant};

use holm_model::command::{Command, FailMigration, FinishMigration};
use holm_model::operation::Arrival;
use holm_model::vm::StopMode;
use holm_model::{Epoch, OperationId, Reply, VmId};
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::Error;

use super::executor::{Executor, Failure, RetryState};
use super::migration::Names;
use super::mirror::gate::{self, Use};
use super::plan::Migrating;

/// A receiver that cannot be resumed for this long is ended, so that the VM boots from its disks.
const RESUME_LIMIT: Duration = Duration::from_secs(60);
/// How long one attempt to resume waits for the copies of a replicated VM.
const MIRROR_PATIENCE: Duration = Duration::from_secs(20);

impl Executor {
    /// Call this before a start. A start before the end of a migration must be reported when a quorum is reachable. The mark
    /// need not be durable, because a power cut leads to another start.
    pub(super) fn note_start_during_migration(&self, vm: VmId) -> Result<(), Failure> {
        let published = self.app.raft.state();
        let migration =
            published.state.vms.get(&vm).and_then(|record| Migrating::of(&published.state, record));
        if !migration.is_some_and(|migration| migration.is_handed_over) {
            return Ok(());
        }
        let path = self.app.hypervisor.storage().guest_lost_path(vm);
        std::fs::write(&path, "").map_err(|source| Error::Io { what: "cannot write", path, source }.into())
    }

    /// Waits for the transfers of `vm` whose reservation has ended, because they may still change its directory or stop its VMM.
    pub(super) async fn until_transfers_end(&self, vm: VmId) {
        let published = self.app.raft.state();
        let (applied, record) = (published.state.revision, published.state.vms.get(&vm));
        let current = record.and_then(|record| record.destination.as_ref()).map(|to| to.epoch);
        self.app.transfers.until_gone(vm, |to| to.0 <= applied && Some(to) != current).await;
    }

    pub(super) async fn resume_incoming(
        &self,
        vm: VmId,
        epoch: Epoch,
        keep_paused: bool,
        retry: &mut RetryState,
    ) -> Result<(), Failure> {
        let since =
            retry.resuming.filter(|(of, _)| *of == epoch).map_or_else(Instant::now, |(_, since)| since);
        retry.resuming = Some((epoch, since));
        let resumed = match gate::enter(&self.app, vm, Use::Run, MIRROR_PATIENCE).await {
            Ok(_turn) => self.app.hypervisor.resume_incoming(vm, epoch, keep_paused).await,
            Err(reason) => Err(Error::NotYet(reason)),
        };
        match resumed {
            Ok(pause) => {
                retry.migration_pause = pause;
                tracing::info!(%vm, %epoch, ?pause, "resumed a guest that has migrated to this node");
                Ok(())
            }
            Err(error) if since.elapsed() >= RESUME_LIMIT => {
                tracing::warn!(%vm, error = %chain(&error), "cannot resume a migrated guest, so the VM boots again");
                Ok(self.app.hypervisor.stop(vm, StopMode::Force).await?)
            }
            Err(error) => Err(error.into()),
        }
    }

    pub(super) async fn finish_migration(
        &self,
        operation: OperationId,
        mut arrival: Arrival,
        retry: &RetryState,
    ) -> Result<(), Failure> {
        if let Arrival::Resumed { pause_ms } = &mut arrival {
            *pause_ms = retry.migration_pause.and_then(|pause| u64::try_from(pause.as_millis()).ok());
        }
        let node = self.app.raft.node_id();
        self.submit(Command::FinishMigration(FinishMigration { operation, node, arrival })).await
    }

    pub(super) async fn fail_migration(
        &self,
        vm: VmId,
        operation: OperationId,
        restart: bool,
    ) -> Result<(), Failure> {
        let Some(names) = Names::of(&self.app.raft.state().state, vm) else { return Ok(()) };
        self.submit(Command::FailMigration(FailMigration {
            operation,
            reason: names.guest_ended(restart),
            restart,
        }))
        .await
    }

    async fn submit(&self, command: Command) -> Result<(), Failure> {
        match propose(&self.app.raft, command).await {
            Some(Reply::Done(_)) => Ok(()),
            _ => Err(Failure::NotConfirmed),
        }
    }
}

//! Moves a running guest with its disks. The attempt is never repeated, because the guest continues after any failure.

use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::migration::{refuse_long_pause, suggested_pause_s};
use holm_model::operation::Step;
use holm_model::{Message, codes};
use holm_node_base::app::transfers::Channel;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::peer::bulk::Pacer;
use holm_vmm::hypervisor::{self, InstanceState, Observation, Outgoing, SendOptions};
use holm_vmm::link::Link;
use holm_vmm::storage::Progress;
use holm_vmm::transfer::Sender;
use tokio_util::sync::CancellationToken;

use super::greeting::Request;
use super::reservation::{Names, POLL, until_observed};
use super::rounds::{Rounds, Verdict, has_time_for_round};
use super::source::{CopyError, STALL_LIMIT, Source};
use crate::plan::has_reset;

/// The time for which a destination may be unreachable at the beginning, as it is while its daemon restarts.
const CONNECT_LIMIT: Duration = Duration::from_secs(5);
/// The least time between two rounds while the memory is copied, and between two connection attempts.
const INTERVAL: Duration = Duration::from_millis(250);
/// A VMM closes its connections a moment before its end can be observed.
const EXIT_DELAY: Duration = Duration::from_millis(500);

/// One attempt, from the moment in which the destination has accepted the disks.
struct Attempt<'a> {
    source: &'a Source,
    disks: Sender,
    rounds: Rounds,
    pacer: Pacer,
}

/// Returns when the source VMM is stopped, the epoch is sealed, and the destination holds the paused guest with its disks.
/// Keep the result until the hand-over, because freeing its reflinks competes with that for the disk.
pub async fn send(source: &Source) -> Result<Sender, Message> {
    // A guest that is being sent cannot be shut down in order.
    let shutdown = async {
        while !source.app.held() {
            tokio::time::sleep(POLL).await;
        }
    };
    tokio::select! {
        biased;
        () = shutdown => Err(codes::transfer_host_shutting_down(&source.names.vm, &source.names.source)),
        sent = Box::pin(attempt(source)) => sent,
    }
}

/// Whether the failure of [`send`] came from a guest that must be started again.
pub async fn has_guest_reset(source: &Source) -> bool {
    let is_final = |observed: &Observation| matches!(observed, Observation::Known(here) if here.sealed_for.is_some() || matches!(here.state, InstanceState::Ended(_)));
    until_observed(&source.app, source.vm.id, EXIT_DELAY, is_final).await;
    matches!(source.app.hypervisor.observe(source.vm.id).await, Observation::Known(here) if has_reset(&here.state))
}

async fn attempt(source: &Source) -> Result<Sender, Message> {
    source.until_unsealed().await?;
    check_devices(source).await.map_err(|error| guest_error(source, &error))?;
    check_expected_pause(source).await?;
    let (progress, pacer) = (Arc::<Progress>::default(), source.pacer());
    let disks = source.open_disks(connect(source, &pacer).await?, &progress).await?;
    let rounds = Rounds::new(Duration::from_millis(source.migration.request.max_pause_ms));
    let mut attempt = Attempt { source, disks, rounds, pacer };
    let round_time = loop {
        let round = source.copy_disks(&progress, attempt.disks.round()).await?;
        if attempt.has_converged()? {
            break round.elapsed;
        }
    };
    let mut guest = attempt.open_guest().await?;
    let deadline = attempt.rounds.pause_deadline();
    let (memory, paused) = (Arc::<Progress>::default(), CancellationToken::new());
    let moved = async {
        let send_memory = async {
            tokio::select! {
                sent = guest.send_memory(Arc::clone(&memory)) => sent.map_err(|error| guest_error(source, &error))?,
                stalled = source.report(Step::CopyingMemory, &memory) => return Err(stalled),
            }
            paused.cancel();
            source.step(Step::HandingOver);
            // An earlier seal would shorten the pause, but a sealed guest cannot shut down in order with its host.
            source.seal().await
        };
        tokio::try_join!(send_memory, attempt.keep_disks_close(round_time, &memory, &paused))?;
        attempt.disks.finish().await.map_err(|error| source.disk_error(&error))?;
        guest.send_state().await.map_err(|error| guest_error(source, &error))
    };
    let overrun = async {
        paused.cancelled().await;
        tokio::time::sleep(deadline).await;
        codes::transfer_pause_overrun(&source.names.vm, &source.names.destination, &millis(deadline))
    };
    tokio::select! {
        moved = moved => moved?,
        reason = overrun => return Err(reason),
    }
    Ok(attempt.disks)
}

/// Refuses a guest before its disks are sent. The record can be outdated, for example in a recovered cluster.
async fn check_devices(Source { app, vm, .. }: &Source) -> Result<(), hypervisor::Error> {
    let (screen, usb) = (app.hypervisor.screen_status(vm.id).await?, app.hypervisor.usb_status(vm.id).await?);
    holm_vmm::screen::offer(screen.as_ref(), usb.as_ref()).map(drop)
}

/// Refuses a pause that would be too long, before any data is sent. The copy reports a disk that cannot be read.
async fn check_expected_pause(source: &Source) -> Result<(), Message> {
    let Source { app, vm, names, migration, .. } = source;
    if vm.mirror.is_some() {
        return Ok(());
    }
    let disks: Vec<_> = app.raft.state().state.local_disks_of(vm).iter().map(|disk| disk.id).collect();
    let (storage, id) = (app.hypervisor.storage(), vm.id);
    let cost = holm_vmm::task::spawn_blocking(move || storage.cost(id, &disks)).await;
    let expected_ms = cost.ok().and_then(Result::ok).and_then(|cost| cost.migration_pause_ms());
    let refuse = |ms| refuse_long_pause(&names.vm, &names.source, ms, migration.request.max_pause_ms);
    expected_ms.and_then(refuse).map_or(Ok(()), Err)
}

async fn connect(source: &Source, pacer: &Pacer) -> Result<Link, Message> {
    let began = Instant::now();
    loop {
        match source.connect(Channel::Disks, Request::default(), pacer).await {
            Err(CopyError::Interrupted(_)) if began.elapsed() < CONNECT_LIMIT => {
                tokio::time::sleep(INTERVAL).await
            }
            connected => return Ok(connected?),
        }
    }
}

impl Attempt<'_> {
    /// Evaluates the round that has just ended. The error refuses a pause that would be too long.
    fn has_converged(&mut self) -> Result<bool, Message> {
        let pause = match self.rounds.after(self.disks.estimate_pause()) {
            Verdict::Proceed => return Ok(true),
            Verdict::Repeat => return Ok(false),
            Verdict::Refuse(pause) => pause,
        };
        let Source { app, names, migration, .. } = self.source;
        let can_reflink = app.hypervisor.storage().can_compare_extents();
        let refusal =
            if can_reflink { codes::transfer_writes_too_fast } else { codes::transfer_without_reflinks };
        let suggested_s = suggested_pause_s(millis(pause));
        Err(refusal(&names.vm, &names.source, &millis(pause), &migration.request.max_pause_ms, &suggested_s))
    }

    /// Has the destination start a receiver for the guest.
    async fn open_guest(&self) -> Result<Box<dyn Outgoing>, Message> {
        let Source { app, vm, names, .. } = self.source;
        let failed = |error| guest_error(self.source, &error);
        self.source.step(Step::CopyingMemory);
        let has_multi_queue_nics = app.hypervisor.has_multi_queue_nics(vm.id).await.map_err(failed)?;
        let options = SendOptions { downtime_ms: millis(self.rounds.downtime(self.disks.estimate_pause())) };
        let link = self.source.connect(Channel::Guest, Request { has_multi_queue_nics }, &self.pacer).await?;
        let opened = tokio::time::timeout(STALL_LIMIT, app.hypervisor.send(vm.id, options, link)).await;
        opened
            .map_err(|_| codes::transfer_stalled(&names.vm, &names.destination, &STALL_LIMIT.as_secs()))?
            .map_err(failed)
    }

    /// Makes further rounds until the guest is `paused`. A round cannot be interrupted, so it would prolong a pause that began
    /// meanwhile. One begins only if the memory leaves time for it, or if the last round would otherwise take too long.
    async fn keep_disks_close(
        &mut self,
        mut round_time: Duration,
        memory: &Progress,
        paused: &CancellationToken,
    ) -> Result<(), Message> {
        loop {
            let before = memory.bytes();
            if paused.run_until_cancelled(tokio::time::sleep(INTERVAL)).await.is_none() {
                return Ok(());
            }
            if has_time_for_round(before, memory.bytes(), INTERVAL, round_time)
                || !self.rounds.fits(self.disks.estimate_pause())
            {
                round_time =
                    self.disks.round().await.map_err(|error| self.source.disk_error(&error))?.elapsed;
                if !paused.is_cancelled() {
                    self.has_converged()?;
                }
            }
        }
    }
}

fn guest_error(source: &Source, error: &hypervisor::Error) -> Message {
    let Names { vm, destination, .. } = &source.names;
    codes::transfer_of_guest_failed(vm, destination, &chain(error))
}

fn millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}

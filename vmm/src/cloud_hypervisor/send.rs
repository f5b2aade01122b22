//! The source's half of the relay. It calls the VMM directly, so it works with the shims of earlier releases.
//!
//! The relay responds to the VMM in place of a receiver. It never responds to `Complete`, because the VMM would then
//! discard the guest. Closing the socket at any earlier point cancels the migration, and the guest continues.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use holm_model::VmId;
use holm_model::hypervisor_versions::{self, sender_fault};
use holm_wording::Worded;

use super::departure::Sending;
use super::relay_socket::{RelaySocket, check_peer};
use super::{CloudHypervisor, moving_screen, pause_limit, reconfigure};
use crate::hypervisor::{Error, ExitCause, InstanceState, Observation, Outgoing, SendOptions};
use crate::link::Link;
use crate::migration::channel::{Message, Offer, STEP_PATIENCE, ToDestination, failure, within};
use crate::migration::memory::{self, CHUNK_BYTES, Chunk, PART_BYTES, PAUSE_MARGIN, Passes};
use crate::shim::client::{self, Connection, TIMEOUT};
use crate::shim::protocol::{Op, Status};
use crate::shim::vmm_log::VmmLog;
use crate::storage::Progress;
use crate::vm_dir::ShimRecord;
use crate::vm_files::{io_error, lock_ends};
use crate::vm_state::Phase;
use crate::vmm_process::address_width;
use crate::vmm_process::client::{CallError, call_directly};
use crate::vmm_process::config::RunSpec;
use crate::vmm_process::handle::Handle;
use crate::vmm_process::migration_stream::{Command, Request, Stream, send_call};
use crate::{screen, seal};

/// The longest silence on the link while zeros are skipped or a response is delayed.
const SILENCE_LIMIT: Duration = Duration::from_millis(250);
const DELAY_MIN: Duration = Duration::from_millis(5);
/// A VMM refuses a migration for a moment after an earlier one was cancelled.
const SEND_ATTEMPTS: u32 = 10;
const SEND_RETRY: Duration = Duration::from_millis(100);
/// How often the lock is awaited to see whether a VMM that has left the migration exits.
const EXIT_WAITS: u32 = 3;

struct Sender {
    driver: CloudHypervisor,
    vm: VmId,
    record: ShimRecord,
    vmm: Handle,
    pause_limit: Duration,
    /// 0 if it is unknown. Of memory that it shares with a screen or a USB controller, the VMM sends only what was touched.
    first_pass_bytes: u64,
    /// The writable shared volumes whose data may be in this host's page cache.
    cached_volumes: Vec<PathBuf>,
    destination: ToDestination,
    /// Empty while a call uses the socket, so that an error or a dropped call closes it.
    stage: Option<(Stream, Stage)>,
    has_screen: bool,
    /// Keeps the USB controller unplugged.
    _release: Option<Connection>,
    _sending: Sending,
}

/// The step at which the VMM waits.
enum Stage {
    Config,
    /// The guest is paused, and this is the state of its devices.
    State(Vec<u8>),
}

/// One pass over the guest's memory, as far as it has come.
struct Pass {
    is_first: bool,
    began: Instant,
    /// 0 if it is unknown.
    expected_bytes: u64,
    /// The size of the parts so far, including the present one. The VMM does not announce the size of a pass.
    known_bytes: u64,
    done_bytes: u64,
    /// The bytes without the skipped zeros, and the time that the link has needed for them.
    sent_bytes: u64,
    on_link: Duration,
}

impl Pass {
    fn new(is_first: bool, first_pass_bytes: u64) -> Self {
        Self {
            is_first,
            began: Instant::now(),
            expected_bytes: if is_first { first_pass_bytes } else { 0 },
            known_bytes: 0,
            done_bytes: 0,
            sent_bytes: 0,
            on_link: Duration::ZERO,
        }
    }

    /// How much longer the pass must appear to take. That is delayed until near its end, since further data may make up for it.
    fn missing(&self, limit: Duration) -> Duration {
        let wanted = memory::first_pass_duration(self.known_bytes, self.sent_bytes, self.on_link, limit);
        let is_slowed = self.is_first
            && memory::is_near_end(self.expected_bytes.saturating_sub(self.known_bytes), self.expected_bytes);
        if is_slowed { wanted.saturating_sub(self.began.elapsed()) } else { Duration::ZERO }
    }

    fn note_sent(&mut self, payload: &[u8], since: Instant) {
        self.sent_bytes += payload.len() as u64;
        self.on_link += since.elapsed();
    }
}

/// Why the relay has stopped.
enum Setback {
    /// The VMM has left the migration.
    Vmm(io::Error),
    Other(Error),
}

impl From<io::Error> for Setback {
    fn from(error: io::Error) -> Self {
        Self::Vmm(error)
    }
}

impl From<Error> for Setback {
    fn from(error: Error) -> Self {
        Self::Other(error)
    }
}

impl CloudHypervisor {
    pub(super) async fn send_vm(
        &self,
        vm: VmId,
        options: SendOptions,
        link: Link,
    ) -> Result<Box<dyn Outgoing>, Error> {
        let dir = self.dir(vm);
        let unreadable = || io_error("cannot read", dir.path());
        let not_running = || Error::Refused("the VM is not running".to_owned());
        let sending = self.departures.begin(vm)?;
        let run = reconfigure::present_run(&dir)?.ok_or_else(not_running)?;
        let record = dir.shim().map_err(unreadable())?.ok_or_else(not_running)?;
        let vmm = self.vmm_of(&record).map_err(unreadable())?.ok_or_else(not_running)?;
        // The cluster's record of the version can be outdated.
        let version = self.version_of(&run, &record).await;
        if let Some(fault) = sender_fault(version.as_deref().unwrap_or(hypervisor_versions::UNKNOWN)) {
            return Err(failure(format!("{}. Use --cold", fault.worded())));
        }
        let status = client::call(&record.control_socket, Op::Watch, TIMEOUT).await;
        let status = status.map_err(|e| failure(format!("the VM's shim is not responding: {e}")))?;
        let controller = screen::offer(status.screen.as_ref(), status.usb.as_ref())?;
        check_sendable(&run, &status, controller.is_some())?;
        self.refuse_failed_device(vm).await?;
        let (hardware, profile) = (Some((run.hardware(), run.headroom())), run.start.profile);
        let offer = Offer { vm, run: record.run, is_simulated: false, hardware, profile, controller };
        let cached = run.start.volumes.iter().filter(|volume| !volume.read_only && !volume.is_direct());
        let has_screen = offer.has_screen();
        // The guest keeps its keyboard if the destination refuses it.
        let destination = ToDestination::open(link, offer).await?;
        let release = match controller {
            Some(_) => Some(moving_screen::release_controller(&record.control_socket).await?),
            None => None,
        };
        let mut sender = Sender {
            destination,
            has_screen,
            _release: release,
            driver: self.clone(),
            vm,
            record,
            vmm,
            pause_limit: Duration::from_millis(options.downtime_ms),
            first_pass_bytes: if controller.is_some() { 0 } else { run.hardware().memory_mib << 20 },
            cached_volumes: cached.map(|volume| volume.path.clone()).collect(),
            stage: None,
            _sending: sending,
        };
        let socket = RelaySocket::create(&self.run_dir(vm), run.vmm_user)?;
        let outcome = sender.relay_config(socket, options.downtime_ms / u64::from(PAUSE_MARGIN)).await;
        sender.explain(outcome).await?;
        Ok(Box::new(sender))
    }
}

fn check_sendable(run: &RunSpec, status: &Status, has_controller: bool) -> Result<(), Error> {
    let obstacle = match status.phase {
        _ if !run.start.pci_devices.is_empty() => "the guest has a passed-through device. Use --cold",
        _ if run.start.rescue.is_some() => "the VM runs a rescue system. End the rescue first",
        _ if status.screen.is_none() && run.start.extras.isos().iter().any(Option::is_some) => {
            "the guest has an ISO. Eject it first"
        }
        _ if status.awaits_thaw => {
            "the guest's file systems are frozen for a backup or snapshot. Try again later"
        }
        _ if status.pause_failure.is_some() => "the guest is frozen by a failed pause. Check its storage",
        Phase::Running => return Ok(()),
        Phase::Paused if status.paused_by_user && has_controller => {
            "a paused guest cannot release its USB controller. Resume it, or use --cold"
        }
        Phase::Paused if status.paused_by_user => return Ok(()),
        Phase::Paused => "the guest is paused for a backup or snapshot. Try again later",
        _ => "the guest is starting or stopping",
    };
    Err(failure(obstacle))
}

impl Outgoing for Sender {
    fn send_memory(&mut self, progress: Arc<Progress>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let Some((stream, Stage::Config)) = self.stage.take() else { return Err(out_of_order()) };
            let outcome = self.relay_memory(stream, &progress).await;
            self.explain(outcome).await
        })
    }

    fn send_state(&mut self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let Some((stream, Stage::State(state))) = self.stage.take() else { return Err(out_of_order()) };
            let outcome = self.relay_state(stream, &state).await;
            self.explain(outcome).await
        })
    }
}

fn out_of_order() -> Error {
    Error::Refused("the migration is not at this step".to_owned())
}

impl Sender {
    async fn relay_config(&mut self, socket: RelaySocket, target_ms: u64) -> Result<(), Setback> {
        let listener = socket.listen()?;
        let (api, call) = (self.record.api_socket.clone(), send_call(&socket.path(), target_ms));
        let requested = async {
            for attempt in 1.. {
                match call_directly(&api, &call).await {
                    Err(CallError::Refused(_)) if attempt < SEND_ATTEMPTS => {
                        tokio::time::sleep(SEND_RETRY).await
                    }
                    Err(error) => return Err(io::Error::other(format!("{}: {error}", call.name()))),
                    Ok(_) => break,
                }
            }
            listener.accept().await
        };
        let (connection, _) = within(STEP_PATIENCE, requested).await?;
        let mut stream = Stream::new(check_peer(connection, self.vmm.pid())?);
        let start = expect(stream.request().await?, &[Command::Start])?;
        self.destination.call(&Message::Start, &start.options).await?;
        stream.confirm().await?;
        let config = expect(stream.request().await?, &[Command::Config])?;
        self.destination
            .call(&Message::Config, &address_width::pinned(stream.payload(config).await?))
            .await?;
        self.stage = Some((stream, Stage::Config));
        Ok(())
    }

    async fn relay_memory(&mut self, mut stream: Stream, progress: &Progress) -> Result<(), Setback> {
        let (mut passes, shim_socket) = (Passes::default(), self.record.control_socket.clone());
        let mut pass = Pass::new(true, 0);
        loop {
            stream.confirm().await?;
            let request = expect(stream.request().await?, &[Command::Memory, Command::State])?;
            let payload = stream.payload(request).await?;
            if request.command == Command::State {
                self.destination.post(&Message::Paused, &[]).await?;
                // The last copy of the disks can take minutes, and only the wait after `Complete` has no time limit.
                stream.confirm().await?;
                expect(stream.request().await?, &[Command::Complete, Command::CompletePaused])?;
                self.stage = Some((stream, Stage::State(payload)));
                return Ok(());
            }
            let table = memory::parse_table(&payload);
            let (ranges, bytes) = table.ok_or_else(|| io::Error::other("malformed table of memory"))?;
            let place = passes.add(&ranges, bytes);
            // A pass that the VMM sends with a paused guest is the last one.
            if let Some(reason) = passes.reason_to_give_up()
                && pause_limit::paused_for(&shim_socket).await.is_none()
            {
                return Err(failure(reason).into());
            }
            if place.begins_pass {
                pass = Pass::new(place.is_in_first_pass, self.first_pass_bytes);
            }
            pass.known_bytes += bytes;
            if bytes != PART_BYTES {
                pass.expected_bytes = pass.known_bytes;
            }
            progress.done_bytes.store(pass.done_bytes, Ordering::Relaxed);
            progress.total_bytes.store(pass.expected_bytes, Ordering::Relaxed);
            let overrun = pause_limit::overrun(&shim_socket, self.pause_limit);
            tokio::select! {
                relayed = self.relay_part(&mut stream, &ranges, &mut pass, progress) => relayed?,
                error = overrun => return Err(error.into()),
            }
        }
    }

    /// Returns when the whole part has arrived.
    async fn relay_part(
        &mut self,
        stream: &mut Stream,
        ranges: &[memory::Range],
        pass: &mut Pass,
        progress: &Progress,
    ) -> Result<(), Setback> {
        let (mut buffer, mut chunk, mut posted) = (vec![0; CHUNK_BYTES], Chunk::default(), Instant::now());
        let (part_bytes, sent_before) = (pass.known_bytes - pass.done_bytes, pass.sent_bytes);
        for range in ranges {
            for offset in (0..range.bytes).step_by(CHUNK_BYTES) {
                let piece_bytes = (range.bytes - offset).min(CHUNK_BYTES as u64);
                let memory = &mut buffer[..piece_bytes as usize];
                stream.read(memory).await?;
                chunk.add(range.address + offset, memory, pass.is_first);
                progress.done_bytes.fetch_add(piece_bytes, Ordering::Relaxed);
                pass.done_bytes += piece_bytes;
                if chunk.content_bytes() >= CHUNK_BYTES || posted.elapsed() >= SILENCE_LIMIT {
                    let ((ranges, payload), began) = (std::mem::take(&mut chunk).encode(), Instant::now());
                    self.destination.post(&Message::Memory { ranges }, &payload).await?;
                    posted = Instant::now();
                    pass.note_sent(&payload, began);
                }
                let (missing, left_bytes) =
                    (pass.missing(self.pause_limit), pass.known_bytes - pass.done_bytes);
                self.delay(memory::delay_after_piece(missing, piece_bytes, left_bytes, part_bytes)).await?;
            }
        }
        let ((ranges, payload), began) = (chunk.encode(), Instant::now());
        self.destination.call(&Message::Memory { ranges }, &payload).await?;
        // The round trip after nothing but zeros says nothing about the link's rate.
        if !payload.is_empty() || pass.sent_bytes > sent_before {
            pass.note_sent(&payload, began);
        }
        // Only now is the link's rate known for a part that has fitted into its buffers.
        Ok(self.delay(pass.missing(self.pause_limit).min(memory::DELAY_MAX)).await?)
    }

    /// Waits without a silence on the link. A delay below the timer's precision is left to the later ones.
    async fn delay(&mut self, duration: Duration) -> Result<(), Error> {
        let began = Instant::now();
        while let Some(rest) = duration.checked_sub(began.elapsed()).filter(|rest| *rest >= DELAY_MIN) {
            tokio::time::sleep(rest.min(SILENCE_LIMIT)).await;
            if rest > SILENCE_LIMIT {
                self.destination.call(&Message::Wait, &[]).await?;
            }
        }
        Ok(())
    }

    async fn relay_state(&mut self, stream: Stream, state: &[u8]) -> Result<(), Setback> {
        seal::require(&self.driver.dir(self.vm), self.record.epoch)?;
        for path in &self.cached_volumes {
            let synced = async { tokio::fs::File::open(path).await?.sync_data().await };
            within(STEP_PATIENCE, synced).await.map_err(io_error("cannot flush the volume", path))?;
        }
        self.destination.post(&Message::State, state).await?;
        // The destination restores the devices meanwhile.
        match self.has_screen {
            true => {
                let display = moving_screen::save_display(&self.record.control_socket).await?;
                self.destination.call(&Message::Display, &display).await?
            }
            false => self.destination.await_answers(0).await?,
        }
        self.driver.stop_source(self.vm, &self.record, &self.vmm, stream).await?;
        let paused_for = pause_limit::paused_for(&self.record.control_socket).await;
        let paused_for_us = paused_for.map(|duration| duration.as_micros() as u64);
        Ok(self.destination.call(&Message::Complete { paused_for_us }, &[]).await?)
    }

    /// Finds out why the VMM has left the migration. If it exits, its end can be observed when this returns.
    async fn explain(&mut self, outcome: Result<(), Setback>) -> Result<(), Error> {
        let error = match outcome {
            Ok(()) => return Ok(()),
            Err(Setback::Other(error)) => return Err(error),
            Err(Setback::Vmm(error)) => error,
        };
        let dir = self.driver.dir(self.vm);
        for _ in 0..EXIT_WAITS {
            if lock_ends(&dir).await.unwrap_or(true) {
                break;
            }
        }
        let state = match self.driver.observe_vm(self.vm).await {
            Observation::Known(instance) => Some(instance.state),
            Observation::Absent | Observation::Unknown { .. } => None,
        };
        Err(failure(match state {
            Some(InstanceState::Ended(ExitCause::GuestReset)) => {
                "the guest rebooted during the migration".into()
            }
            Some(InstanceState::Ended(ExitCause::GuestOff)) => {
                "the guest powered off during the migration".into()
            }
            Some(InstanceState::Ended(ExitCause::Failed { reason })) => reason,
            Some(InstanceState::Ended(_)) => "the VM was stopped during the migration".into(),
            _ => {
                let output = VmmLog::at(dir.file("vmm.log")).last_output();
                format!("Cloud Hypervisor on the source did not continue the migration ({error}){output}")
            }
        }))
    }
}

fn expect(request: Request, allowed: &[Command]) -> io::Result<Request> {
    match allowed.contains(&request.command) {
        true => Ok(request),
        false => Err(io::Error::other(format!("unexpected request {:?}", request.command))),
    }
}

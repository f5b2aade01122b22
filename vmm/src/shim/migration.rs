//! The shim's part in a live migration. The daemon relays the guest. The shim ensures that a receiver does not outlast
//! an incomplete migration, and that a stopped source does not continue, whatever happens to the daemon.

use std::os::fd::OwnedFd;
use std::time::{Duration, Instant};

use super::protocol::MigrationTimes;
use super::run::Run;
use crate::host;
use crate::vm_state::{ExitCause, Input, Phase};

/// How long a new receiver waits for its daemon.
const HOLD_PATIENCE: Duration = Duration::from_secs(30);

/// A request of the daemon, see [`Op`](super::protocol::Op).
#[derive(Debug)]
pub enum Request {
    HoldReceiver,
    KeepIncoming { paused_at_ns: Option<u64> },
    ResumeIncoming { paused: bool },
    HoldSource { socket: Option<OwnedFd> },
    ReleaseSource,
}

#[derive(Default)]
pub struct Migration {
    /// The time by which a client must hold the receiver.
    pub deadline: Option<Instant>,
    holder: Option<u64>,
    /// When the source paused the guest that has arrived here.
    arrival_paused_at_ns: Option<u64>,
    is_sending: bool,
    /// The socket on which a stopped source awaits the response to `Complete`.
    source_socket: Option<OwnedFd>,
    pub times: MigrationTimes,
}

impl Migration {
    pub fn of_receiver(now: Instant) -> Self {
        Self { deadline: Some(now + HOLD_PATIENCE), ..Self::default() }
    }

    pub fn holds_source(&self) -> bool {
        self.source_socket.is_some()
    }

    /// Whether the VMM is sending its guest, or is stopped after that.
    pub fn is_leaving(&self) -> bool {
        self.is_sending || self.holds_source()
    }

    /// Ends the measurement of the pause, if the guest runs here for the first time.
    pub fn guest_runs(&mut self) {
        if let Some(at_ns) = self.arrival_paused_at_ns.take() {
            self.times.pause_us = Some(host::boottime_ns().saturating_sub(at_ns) / 1000);
        }
    }
}

impl Run {
    pub(super) fn serve_migration(&mut self, client: u64, request: Request, now: Instant) {
        match request {
            Request::HoldReceiver => (self.migration.holder, self.migration.deadline) = (Some(client), None),
            Request::KeepIncoming { paused_at_ns } if self.phase == Phase::Receiving => {
                self.migration.arrival_paused_at_ns = paused_at_ns;
                self.step(Input::Received);
            }
            Request::ResumeIncoming { paused } if self.phase == Phase::Incoming => {
                self.migration.arrival_paused_at_ns.take_if(|_| paused);
                let effects = self.pause.adopt(paused);
                self.step(Input::HandedOver);
                self.perform(effects, now);
            }
            Request::KeepIncoming { .. } | Request::ResumeIncoming { .. } => {}
            Request::HoldSource { socket } => self.migration.source_socket = socket,
            Request::ReleaseSource => self.migration.source_socket = None,
        }
        let status = self.status(now);
        self.control.answer(client, &status);
    }

    /// Kills an incomplete receiver whose daemon is gone.
    pub(super) fn end_abandoned_receiver(&mut self, now: Instant) {
        let is_unclaimed = self.migration.deadline.take_if(|at| now >= *at).is_some();
        let is_dropped = self.migration.holder.take_if(|client| !self.control.has(*client)).is_some();
        if self.phase == Phase::Receiving && (is_unclaimed || is_dropped) {
            let reason = "the migration ended before the guest had arrived".to_owned();
            self.step(Input::Abort(ExitCause::Failed { reason }));
        }
    }

    /// Follows the events of a VMM that sends its guest.
    pub(super) fn follow_migration(&mut self, event: &str) {
        match event {
            "migration-started" => {
                (self.migration.is_sending, self.migration.times.paused_at_ns) = (true, None)
            }
            "migration-failed" | "migration-finished" => self.migration.is_sending = false,
            "pausing" if self.migration.is_sending => {
                self.migration.times.paused_at_ns = Some(host::boottime_ns())
            }
            // The VMM cannot reboot now. It would hang until the migration ends, and then exit.
            "rebooting" if self.migration.is_sending => self.step(Input::Abort(ExitCause::GuestReset)),
            _ => {}
        }
    }
}

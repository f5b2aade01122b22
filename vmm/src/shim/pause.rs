//! A guest that stands still while somebody copies its disk. It runs on when the client that asked is gone, however that
//! ended, and when the time that it gave is over: a guest is never left paused.

use std::time::{Duration, Instant};

use super::protocol::Status;
use super::run::Run;
use super::setup::note;
use crate::vm_state::{Input, Phase};
use crate::vmm_process::client::{Call, CallError};

/// The client for which the guest is paused.
pub struct Paused {
    client: u64,
    pub until: Instant,
}

/// Pause before a guest that the VMM did not let run on is asked for again.
const RESUME_PERIOD: Duration = Duration::from_secs(1);

impl Run {
    /// Notes that the VMM did not let the guest run on.
    pub(super) fn resume_failed(&mut self, error: &CallError, now: Instant) {
        note(&format!("vm.resume: {error}"));
        // A guest that runs needs nothing; one that is to power off may stand still.
        let may_stand = matches!(self.phase, Phase::Paused | Phase::Stopping(_));
        self.resume_at = may_stand.then(|| now + RESUME_PERIOD);
    }

    /// Asks the VMM to pause the guest.
    pub(super) fn pause_for(&mut self, client: u64, limit: Duration, now: Instant) {
        // The late answer to an earlier client would count for this one, and the guest would run on while its disk is copied.
        let is_late = self.api.is_pending(&Call::Pause) || self.api.is_pending(&Call::Resume);
        let refusal = match (&self.phase, &self.paused) {
            (Phase::Running, None) if is_late => {
                Some("Cloud Hypervisor has not yet ended an earlier pause of the guest: try again")
            }
            (Phase::Running, None) => None,
            (Phase::Running | Phase::Paused, _) => Some("the guest is paused already"),
            _ => Some("the guest does not run"),
        };
        if let Some(refusal) = refusal {
            let status = Status { error: Some(refusal.to_owned()), ..self.status(now) };
            return self.control.answer(client, &status);
        }
        self.resume_at = None;
        self.paused = Some(Paused { client, until: now + limit });
        self.api.submit(Call::Pause, now);
    }

    /// Tells the client whether the guest stands still.
    pub(super) fn pause_answered(&mut self, failed: Option<CallError>, now: Instant) {
        if failed.is_none() {
            self.step(Input::Paused);
        }
        let Some(Paused { client, .. }) = self.paused else { return };
        if let Some(failed) = &failed {
            self.paused = None;
            if !matches!(failed, CallError::Refused(_)) {
                // The connection to the VMM broke, which may have paused the guest before.
                self.api.submit(Call::Resume, now);
            }
        }
        let error = failed.map(|error| format!("vm.pause: {error}"));
        let status = Status { error, ..self.status(now) };
        self.control.answer(client, &status);
    }

    /// Lets the guest run on if its client is gone or its time is over, or if it is to power off, for which it must run. Tries again
    /// if the VMM refused.
    pub(super) fn end_pause(&mut self, now: Instant) {
        if self.resume_at.is_some_and(|at| now >= at) {
            self.resume_at = None;
            self.api.submit(Call::Resume, now);
        }
        let Some(Paused { client, until }) = &self.paused else { return };
        let (client, is_there) = (*client, self.control.has(*client));
        if is_there && now < *until && matches!(self.phase, Phase::Running | Phase::Paused) {
            return;
        }
        self.paused = None;
        self.api.submit(Call::Resume, now);
        let status = self.status(now);
        self.control.answer(client, &status);
    }
}

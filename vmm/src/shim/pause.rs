//! Pauses the guest while a client copies its disk, by the steps of [`PauseState`](super::pause_state::PauseState). The
//! guest is resumed when the client is gone, when its time is over, and after a failed pause. None of this needs the daemon.
//! A user's pause lasts until the user ends it or the VM is stopped.

use std::time::{Duration, Instant};

use super::pause_state::Effect;
use super::protocol::Status;
use super::run::{Run, SLOW_CALL};
use super::setup::note;
use crate::vm_state::Phase;
use crate::vmm_process::client::{Call, CallError};

impl Run {
    /// Begins a pause for `client`, or refuses it.
    pub(super) fn pause_for(&mut self, client: u64, limit: Duration, now: Instant) {
        let refusal = match self.phase {
            Phase::Running | Phase::Paused if self.pause.can_join() => {
                let effects = self.pause.join(client, now + limit);
                return self.perform(effects, now);
            }
            Phase::Running if self.pause.is_idle() => {
                let effects = self.pause.begin(client, now + limit);
                return self.perform(effects, now);
            }
            Phase::Running | Phase::Paused if self.pause.is_idle() || self.pause.is_held() => {
                "the guest is already paused"
            }
            Phase::Running | Phase::Paused => "an earlier pause of the guest has not ended yet. Try again",
            _ => "the guest is not running",
        };
        self.perform(vec![Effect::Answer { client, error: Some(refusal.to_owned()) }], now);
    }

    /// Begins or ends a user's pause.
    pub(super) fn set_paused(&mut self, client: u64, paused: bool, now: Instant) {
        let effects = match self.phase {
            Phase::Running | Phase::Paused => self.pause.set_by_user(paused),
            _ => vec![Effect::Answer { client, error: Some("the guest is not running".to_owned()) }],
        };
        self.perform(effects, now);
    }

    /// Takes the response to `vm.pause` or `vm.resume`.
    pub(super) fn pause_answered(&mut self, call: Call, error: Option<CallError>, now: Instant) {
        let earlier = self.pause.failure().map(str::to_owned);
        let effects = self.pause.answered(call, error.map(|error| error.to_string()), now);
        self.probe_screen(now);
        if self.pause.failure() != earlier.as_deref() {
            note(self.pause.failure().unwrap_or("the guest is no longer frozen"));
        }
        self.perform(effects, now);
    }

    /// Ends the pause if its client is gone, its time is over or the guest is to power off, and repeats a failed call.
    pub(super) fn continue_pause(&mut self, now: Instant) {
        let mut effects = match (&self.phase, self.pause.client()) {
            (Phase::Ending(_) | Phase::Ended(_), _) => self.pause.abandon(),
            // The guest must run in order to power off.
            (Phase::Stopping(_), _) => self.pause.release_all("the VM is being stopped"),
            (_, Some(client)) if !self.control.has(client) => self.pause.release("the client disconnected"),
            _ => Vec::new(),
        };
        effects.extend(self.pause.tick(now));
        if self.slow_pause_at.take_if(|at| now >= *at).is_some() && self.pause.is_pausing() {
            effects.push(Effect::Publish);
        }
        self.perform(effects, now);
    }

    pub(super) fn perform(&mut self, effects: Vec<Effect>, now: Instant) {
        for effect in effects {
            match effect {
                Effect::Call(call) => {
                    if call == Call::Pause {
                        self.slow_pause_at = Some(now + SLOW_CALL);
                    }
                    self.api.submit(call, now);
                }
                Effect::Phase(input) => self.step(input),
                Effect::Answer { client, error } => {
                    let status = Status { error, ..self.status(now) };
                    self.control.answer(client, &status);
                }
                Effect::Publish => self.publish(now),
            }
        }
    }
}

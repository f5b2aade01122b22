//! The steps of one pause, without I/O: an event goes in, and the effects for the shim to perform come out.
//!
//! ```text
//! Idle ──► Pausing ── succeeded ──► Held ── client gone, time over, stop ──► Resuming ── succeeded ──► Idle
//!           ▲   │ failed                                                      ▲   │ failed
//!           │   ▼                                                             │   ▼
//!          Waiting                                                           Waiting
//! ```
//!
//! Cloud Hypervisor parks the vCPUs first and then drains the disks, for at most 30 s each. If a step fails, it rolls
//! nothing back, still reports `Running`, and therefore refuses `vm.resume`. The only way to make the guest run again is
//! to repeat `vm.pause` until it succeeds. A pause without a client is resumed as soon as it has succeeded.
//!
//! A user's pause is a second reason to stay in `Held`. It has no time limit, and the guest resumes only when both the
//! user and the client have released it.

use std::time::{Duration, Instant};

use crate::vm_state::Input;
use crate::vmm_process::client::Call;

/// Time between a failed call and its repetition.
pub const RETRY_PERIOD: Duration = Duration::from_secs(1);

/// An action for the shim to perform.
#[derive(Debug, PartialEq, Eq)]
pub enum Effect {
    Call(Call),
    /// Gives this input to the table of phases.
    Phase(Input),
    /// Sends the status to a client. Without an error, the guest is now paused for that client.
    Answer {
        client: u64,
        error: Option<String>,
    },
    /// Sends the status to all watching clients.
    Publish,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum Step {
    #[default]
    Idle,
    Pausing,
    Held,
    Resuming,
    /// `call` failed and is repeated at `until`.
    Waiting {
        call: Call,
        until: Instant,
    },
}

/// The client that requested the pause.
#[derive(Debug)]
struct Holder {
    client: u64,
    until: Instant,
}

#[derive(Debug, Default)]
pub struct PauseState {
    step: Step,
    holder: Option<Holder>,
    failure: Option<String>,
    by_user: bool,
}

impl PauseState {
    /// Whether no pause is in progress. Only then may another begin: a late response must not count for a later client.
    pub fn is_idle(&self) -> bool {
        self.step == Step::Idle
    }

    /// Whether the guest is paused for a client.
    pub fn is_held(&self) -> bool {
        self.step == Step::Held
    }

    /// Whether a `vm.pause` has not been answered yet.
    pub fn is_pausing(&self) -> bool {
        self.step == Step::Pausing
    }

    pub fn is_wanted_by_user(&self) -> bool {
        self.by_user
    }

    /// Whether a client can share a user's pause.
    pub fn can_join(&self) -> bool {
        self.by_user && self.holder.is_none() && matches!(self.step, Step::Pausing | Step::Held)
    }

    /// Lets `client` hold the user's pause until `until`.
    pub fn join(&mut self, client: u64, until: Instant) -> Vec<Effect> {
        self.holder = Some(Holder { client, until });
        Vec::from_iter(self.is_held().then_some(Effect::Answer { client, error: None }))
    }

    /// Begins or ends a user's pause.
    pub fn set_by_user(&mut self, paused: bool) -> Vec<Effect> {
        self.by_user = paused;
        let mut effects = vec![Effect::Publish];
        if paused && self.is_idle() {
            effects.push(self.send(Call::Pause));
        }
        effects.extend(self.resume_if_released());
        effects
    }

    /// Takes over a guest that has arrived paused, and resumes it unless a user wants it paused.
    pub fn adopt(&mut self, by_user: bool) -> Vec<Effect> {
        self.step = Step::Held;
        self.set_by_user(by_user)
    }

    pub fn client(&self) -> Option<u64> {
        self.holder.as_ref().map(|holder| holder.client)
    }

    /// The latest failed call, until the guest runs again.
    pub fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// The time at which [`tick`](Self::tick) has work to do.
    pub fn deadline(&self) -> Option<Instant> {
        match &self.step {
            Step::Waiting { until, .. } => Some(*until),
            _ => self.holder.as_ref().map(|holder| holder.until),
        }
    }

    /// Begins a pause that `client` may hold until `until`. The state must be idle.
    pub fn begin(&mut self, client: u64, until: Instant) -> Vec<Effect> {
        self.holder = Some(Holder { client, until });
        vec![self.send(Call::Pause)]
    }

    /// Takes the response to `vm.pause` or `vm.resume`.
    pub fn answered(&mut self, call: Call, error: Option<String>, now: Instant) -> Vec<Effect> {
        match (&self.step, error) {
            (Step::Pausing, None) => self.paused(),
            (Step::Resuming, None) => self.resumed(),
            (Step::Pausing | Step::Resuming, Some(error)) => {
                let failure = format!("{}: {error}", call.name());
                self.failure = Some(failure.clone());
                self.step = Step::Waiting { call, until: now + RETRY_PERIOD };
                let mut effects = vec![Effect::Phase(Input::Paused), Effect::Publish];
                effects.extend(self.dismiss(&failure));
                // If only the connection broke, the call may have taken effect, and its repetition would always fail.
                effects.push(Effect::Call(Call::Info));
                effects
            }
            _ => Vec::new(),
        }
    }

    /// Takes the state `Running` from `vm.info`.
    pub fn reported_running(&mut self) -> Vec<Effect> {
        match self.step {
            // The vCPUs may be parked although this is the reported state.
            Step::Pausing | Step::Waiting { call: Call::Pause, .. } => Vec::new(),
            // In `Held`, the guest reset itself just before it was paused.
            Step::Held | Step::Waiting { .. } => self.resumed(),
            Step::Idle | Step::Resuming => vec![Effect::Phase(Input::Resumed)],
        }
    }

    /// Takes the state `Paused` from `vm.info`.
    pub fn reported_paused(&mut self) -> Vec<Effect> {
        match self.step {
            Step::Waiting { call: Call::Pause, .. } => self.paused(),
            _ => vec![Effect::Phase(Input::Paused)],
        }
    }

    /// Ends the client's hold. A `vm.pause` that is in progress cannot be cancelled, so the resume follows its success.
    pub fn release(&mut self, reason: &str) -> Vec<Effect> {
        let mut effects = Vec::from_iter(self.dismiss(reason));
        effects.extend(self.resume_if_released());
        effects
    }

    /// Ends the holds of both the client and the user.
    pub fn release_all(&mut self, reason: &str) -> Vec<Effect> {
        self.by_user = false;
        self.release(reason)
    }

    /// Gives up the pause, because the VMM is being ended.
    pub fn abandon(&mut self) -> Vec<Effect> {
        let effects = Vec::from_iter(self.dismiss("the VM is being stopped"));
        *self = Self::default();
        effects
    }

    /// Repeats a failed call, or ends a hold whose time is over.
    pub fn tick(&mut self, now: Instant) -> Vec<Effect> {
        if self.deadline().is_none_or(|at| now < at) {
            return Vec::new();
        }
        match &self.step {
            Step::Waiting { call, .. } => vec![self.send(call.clone())],
            Step::Pausing => self.release("vm.pause: no response within the time limit of the pause"),
            _ => self.release("the pause reached its time limit"),
        }
    }

    fn send(&mut self, call: Call) -> Effect {
        self.step = if call == Call::Pause { Step::Pausing } else { Step::Resuming };
        Effect::Call(call)
    }

    fn resume_if_released(&mut self) -> Option<Effect> {
        (self.is_held() && self.holder.is_none() && !self.by_user).then(|| self.send(Call::Resume))
    }

    fn paused(&mut self) -> Vec<Effect> {
        self.step = Step::Held;
        let mut effects = vec![Effect::Phase(Input::Paused)];
        // The guest is no longer frozen by a failure, but paused as the user wants.
        if self.by_user && self.failure.take().is_some() {
            effects.push(Effect::Publish);
        }
        effects.extend(self.client().map(|client| Effect::Answer { client, error: None }));
        effects.extend(self.resume_if_released());
        effects
    }

    fn dismiss(&mut self, reason: &str) -> Option<Effect> {
        let Holder { client, .. } = self.holder.take()?;
        Some(Effect::Answer { client, error: Some(reason.to_owned()) })
    }

    fn resumed(&mut self) -> Vec<Effect> {
        let mut effects = Vec::from_iter(self.dismiss("the guest has resumed"));
        *self = Self { by_user: self.by_user, ..Self::default() };
        effects.push(Effect::Phase(Input::Resumed));
        if self.by_user {
            effects.push(self.send(Call::Pause));
        }
        effects
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);
    const DRAIN: &str = "timed out draining block requests";

    fn pausing() -> (PauseState, Instant) {
        let (mut state, now) = (PauseState::default(), Instant::now());
        assert_eq!(state.begin(1, now + LIMIT), [Effect::Call(Call::Pause)]);
        (state, now)
    }

    fn refusal(text: &str) -> Effect {
        Effect::Answer { client: 1, error: Some(text.to_owned()) }
    }

    #[test]
    fn failed_pause_is_repeated_until_it_succeeds_and_then_resumed() {
        let (mut state, mut now) = pausing();
        for attempt in 0..3 {
            let effects = state.answered(Call::Pause, Some(DRAIN.into()), now);
            assert!(effects.contains(&Effect::Phase(Input::Paused)));
            assert_eq!(
                effects.contains(&refusal("vm.pause: timed out draining block requests")),
                attempt == 0
            );
            assert_eq!(state.reported_running(), [], "the vCPUs are parked");
            assert_eq!(state.tick(now), []);
            now += RETRY_PERIOD;
            assert_eq!(state.tick(now), [Effect::Call(Call::Pause)]);
            assert_eq!(state.failure(), Some("vm.pause: timed out draining block requests"));
        }
        let effects = state.answered(Call::Pause, None, now);
        assert_eq!(effects, [Effect::Phase(Input::Paused), Effect::Call(Call::Resume)]);
        assert_eq!(state.answered(Call::Resume, None, now), [Effect::Phase(Input::Resumed)]);
        assert_eq!((state.is_idle(), state.failure(), state.deadline()), (true, None, None));
    }

    #[test]
    fn late_success_is_resumed_and_reaches_no_client() {
        let (mut state, now) = pausing();
        let late = refusal("vm.pause: no response within the time limit of the pause");
        assert_eq!(state.tick(now + LIMIT), [late]);
        assert!(!state.is_idle(), "a second client is refused");
        let effects = state.answered(Call::Pause, None, now + LIMIT);
        assert_eq!(effects, [Effect::Phase(Input::Paused), Effect::Call(Call::Resume)]);
    }

    #[test]
    fn call_that_took_effect_before_its_connection_broke_is_not_repeated() {
        let (mut state, now) = pausing();
        assert!(state.answered(Call::Pause, Some("broke".into()), now).contains(&Effect::Call(Call::Info)));
        assert_eq!(state.reported_paused(), [Effect::Phase(Input::Paused), Effect::Call(Call::Resume)]);
        state.answered(Call::Resume, Some("broke".into()), now);
        assert_eq!(state.reported_running(), [Effect::Phase(Input::Resumed)]);
        assert!(state.is_idle());
    }

    #[test]
    fn recovery_of_a_failed_pause_keeps_a_users_pause() {
        let (mut state, now) = (PauseState::default(), Instant::now());
        assert_eq!(state.set_by_user(true), [Effect::Publish, Effect::Call(Call::Pause)]);
        state.answered(Call::Pause, Some(DRAIN.into()), now);
        assert_eq!(state.tick(now + RETRY_PERIOD), [Effect::Call(Call::Pause)]);
        assert_eq!(state.answered(Call::Pause, None, now), [Effect::Phase(Input::Paused), Effect::Publish]);
        assert_eq!((state.is_held(), state.failure(), state.deadline()), (true, None, None));
    }

    #[test]
    fn guest_resumes_only_when_both_user_and_client_have_released_it() {
        let (mut state, now) = pausing();
        state.answered(Call::Pause, None, now);
        assert_eq!(state.set_by_user(true), [Effect::Publish]);
        assert_eq!(state.release("gone"), [refusal("gone")]);
        assert_eq!(state.join(1, now + LIMIT), [Effect::Answer { client: 1, error: None }]);
        assert_eq!(state.set_by_user(false), [Effect::Publish]);
        assert_eq!(state.release("gone"), [refusal("gone"), Effect::Call(Call::Resume)]);
    }

    #[test]
    fn users_pause_that_arrives_during_a_resume_follows_it() {
        let (mut state, now) = pausing();
        state.answered(Call::Pause, None, now);
        state.release("gone");
        assert_eq!(state.set_by_user(true), [Effect::Publish]);
        let effects = state.answered(Call::Resume, None, now);
        assert_eq!(effects, [Effect::Phase(Input::Resumed), Effect::Call(Call::Pause)]);
    }

    #[test]
    fn failed_resume_is_repeated() {
        let (mut state, now) = pausing();
        state.answered(Call::Pause, None, now);
        assert_eq!(state.release("gone"), [refusal("gone"), Effect::Call(Call::Resume)]);
        state.answered(Call::Resume, Some("busy".into()), now);
        assert_eq!(state.reported_paused(), [Effect::Phase(Input::Paused)]);
        assert_eq!(state.tick(now + RETRY_PERIOD), [Effect::Call(Call::Resume)]);
    }

    #[test]
    fn client_is_notified_when_a_reset_ends_its_pause() {
        let (mut state, now) = pausing();
        state.answered(Call::Pause, None, now);
        assert_eq!(
            state.reported_running(),
            [refusal("the guest has resumed"), Effect::Phase(Input::Resumed)]
        );
    }
}

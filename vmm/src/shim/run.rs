//! One run of one VM, from the fork of the VMM to the record of its exit: the shim's loop. Events and answers become
//! inputs of [`Phase::next`], and the shim performs the action that it returns.

use std::io::Read;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use holm_model::VmId;
use nix::sys::signalfd::SignalFd;

use super::agent::Agent;
use super::console::Console;
use super::control::{Control, PROBE_PATIENCE, ShimRequest};
use super::ending::{clean_up, describe_exit, exit_of, record_exit};
use super::lease_guard::LeaseGuard;
use super::log_writer::LogWriter;
use super::migration::Migration;
use super::pause_state::PauseState;
use super::poll::{PollSet, Token};
use super::protocol::{PendingCall, Status, VERSION};
use super::reset_counter::ResetCounter;
use super::screen::{REPLUG_CLIENT, Screen};
use super::setup::{self, note};
use super::vmm_log::VmmLog;
use crate::vm_dir::{SharedLock, ShimRecord, VmDir};
use crate::vm_state::{Action, ExitCause, Input, Phase};
use crate::vmm_process::client::{self, Call, CallResponse, Client, State};
use crate::vmm_process::events::Parser;
use crate::vmm_process::process::Vmm;

/// A call is reported as unanswered after this long.
pub(super) const SLOW_CALL: Duration = Duration::from_secs(1);
/// An answer of the VMM counts as fresh for this long.
const FRESH: Duration = Duration::from_secs(1);
/// Time between SIGTERM and SIGKILL of a VMM that is being ended, to write its disks.
const TERM_PATIENCE: Duration = Duration::from_secs(3);
/// How often the power button is pressed: a guest that still boots misses it, and one that goes off ignores it.
const PRESS_PERIOD: Duration = Duration::from_secs(5);
/// Time from the loss of the API connection during a start to giving the start up, unless the VMM's exit explains the
/// loss first.
const LOST_PATIENCE: Duration = Duration::from_secs(2);
/// Time from the start to the locking of memory, which reads the whole program from disk and must not delay the guest's
/// first byte. A run with a lease locks memory earlier: a kill must not wait for a disk.
pub(super) const LOCK_MEMORY_DELAY: Duration = Duration::from_secs(1);

/// A run under way.
pub struct Run {
    pub(super) dir: VmDir,
    pub(super) run_dir: PathBuf,
    pub(super) record: ShimRecord,
    /// The VM's lock, which the VMM holds too.
    pub(super) lock: SharedLock,
    pub(super) phase: Phase,
    pub(super) vmm: Vmm,
    pub(super) lease: LeaseGuard,
    pub(super) log_writer: LogWriter,
    pub(super) api: Client,
    pub(super) events: Option<std::io::PipeReader>,
    pub(super) event_parser: Parser,
    /// The guest did something before the answer to `vm.boot` was read.
    pub(super) news_at_start: bool,
    pub(super) console: Console,
    pub(super) control: Control,
    pub(super) signals: SignalFd,
    pub(super) vmm_log: VmmLog,
    pub(super) resets: ResetCounter,
    pub(super) grace: Duration,
    /// How long the guest may take to power off when the host goes down.
    pub(super) host_stop_grace: Duration,
    pub(super) agent: Agent,
    pub(super) screen: Screen,
    pub(super) grace_until: Option<Instant>,
    /// When the power button is pressed again.
    pub(super) press_at: Option<Instant>,
    pub(super) kill_at: Option<Instant>,
    /// When a start whose connection broke is given up.
    pub(super) lost_at: Option<Instant>,
    pub(super) last_word: Option<Instant>,
    /// When memory is to be locked; `None` once it is.
    pub(super) lock_memory_at: Option<Instant>,
    pub(super) pause: PauseState,
    /// When watching clients are notified that `vm.pause` takes long, since the guest does not run meanwhile.
    pub(super) slow_pause_at: Option<Instant>,
    /// Whether the guest was asked to release a device since it last booted.
    pub(super) has_asked_for_device: bool,
    pub(super) migration: Migration,
    /// The VM, if its disks are replicated.
    pub(super) replicated_vm: Option<VmId>,
    /// When the replicated disks are demoted, because the lease has ended.
    pub(super) step_down_at: Option<Instant>,
}

impl Run {
    /// Runs until the VMM is gone and its end is on disk. The lock ends with this process, so where the lock is free
    /// there is no shim either.
    pub(super) fn serve(mut self) -> ! {
        while !matches!(self.phase, Phase::Ended(_)) {
            self.turn();
        }
        self.finish();
        std::process::exit(0)
    }

    fn turn(&mut self) {
        let ready = self.wait();
        // The lease is checked before anything else: this process, or its host, may have slept meanwhile.
        self.end_with_lease();
        // A killed VMM also closes its connections, which must not be taken for a failure.
        if ready.iter().any(|token| matches!(token, Token::VmmExit | Token::Api | Token::ControlClient(_))) {
            self.notice_kill();
        }
        for token in ready {
            self.handle(token);
        }
        self.keep_time();
    }

    fn wait(&self) -> Vec<Token> {
        let mut set = PollSet::default();
        self.lease.register(&mut set);
        set.add(Token::Signal, self.signals.as_fd(), true, false);
        if !matches!(self.phase, Phase::Ended(_)) {
            set.add(Token::VmmExit, self.vmm.exit_fd(), true, false);
        }
        self.log_writer.register(&mut set);
        if let Some(events) = &self.events {
            set.add(Token::Events, events.as_fd(), true, false);
        }
        if let Some((connection, write)) = self.api.interest() {
            set.add(Token::Api, connection, true, write);
        }
        // This follows the events, so that an earlier reboot does not count as the repair of a death.
        if let Some(screen) = &self.screen.supervisor {
            screen.register(&mut set);
        }
        self.console.register(&mut set);
        self.control.register(&mut set);
        self.agent.register(&mut set);
        let deadlines = [
            self.grace_until,
            self.press_at,
            self.kill_at,
            self.lost_at,
            self.step_down_at,
            self.lock_memory_at,
            self.pause.deadline(),
            self.agent.deadline(),
            self.screen_deadline(),
            self.slow_pause_at,
            self.migration.deadline,
            self.control.deadline(),
            self.console.deadline(),
        ];
        let now = Instant::now();
        let timeout = match deadlines.into_iter().flatten().min() {
            _ if self.api.is_stuck() => Some(Duration::ZERO),
            next => next.map(|at| at.saturating_duration_since(now)),
        };
        set.wait(timeout)
    }

    fn handle(&mut self, token: Token) {
        match token {
            // The lease and the agent are checked after each wait.
            Token::Lease | Token::Agent => {}
            Token::LogWriter => self.log_writer.serve(),
            Token::Signal => {
                if matches!(self.signals.read_signal(), Ok(Some(_))) {
                    self.grace = self.host_stop_grace;
                    self.step(Input::HostStopping);
                }
            }
            Token::Screen => self.screen.serve(Instant::now()),
            Token::VmmExit => self.vmm_exited(),
            Token::Events => self.read_events(),
            Token::Api => self.pump_api(),
            Token::Terminal => self.console.serve_terminal(&mut self.log_writer),
            Token::ConsoleListener => self.console.accept(),
            Token::ConsoleClient(id) => self.console.serve_client(id),
            Token::ControlListener => self.control.accept(),
            Token::ControlClient(id) => self.serve_control(id),
        }
    }

    fn keep_time(&mut self) {
        let now = Instant::now();
        if self.api.is_stuck() {
            self.pump_api();
        }
        if self.grace_until.is_some_and(|at| now >= at) {
            self.grace_until = None;
            self.step(Input::GraceOver);
        }
        if self.press_at.is_some_and(|at| now >= at) {
            self.press_at = None;
            if matches!(self.phase, Phase::Stopping(_)) {
                self.press_power_button(now);
            }
        }
        if self.kill_at.is_some_and(|at| now >= at) {
            self.kill_at = None;
            self.vmm.signal(libc::SIGKILL);
        }
        if self.lost_at.is_some_and(|at| now >= at) {
            self.lost_at = None;
            let reason = "Cloud Hypervisor closed its API connection while the VM was starting";
            self.step(Input::StartFailed { reason: reason.to_owned() });
        }
        if self.control.deadline().is_some_and(|at| now >= at) {
            let status = self.status(now);
            self.control.answer_probes(&status, now, false);
        }
        self.console.feed_guest(now);
        self.continue_pause(now);
        self.continue_agent(now);
        self.continue_screen(now);
        self.end_abandoned_receiver(now);
        if self.step_down_at.is_some_and(|at| now >= at) {
            self.step_down();
        }
        if self.lock_memory_at.is_some_and(|at| now >= at) {
            self.lock_memory_at = None;
            setup::lock_memory();
        }
    }

    /// Gives `input` to the table of phases and performs the action that it returns.
    pub(super) fn step(&mut self, input: Input) {
        let before = self.phase.clone();
        let (phase, action) = before.clone().next(input);
        self.phase = phase;
        let now = Instant::now();
        if self.phase == Phase::Running {
            self.migration.guest_runs();
        }
        match action {
            // The guest may run on another node by now, so it must not continue in order to shut down.
            Action::PressPowerButton | Action::EndVmm if self.migration.holds_source() => {
                self.vmm.signal(libc::SIGKILL);
            }
            Action::Nothing | Action::RecordExit => {}
            Action::PressPowerButton => {
                // A paused guest is resumed first, so that it receives the first press.
                self.continue_pause(now);
                self.press_power_button(now);
                self.grace_until = Some(now + self.grace);
            }
            Action::KillVmm => self.vmm.signal(libc::SIGKILL),
            Action::EndVmm => {
                self.vmm.signal(libc::SIGTERM);
                self.kill_at = Some(now + TERM_PATIENCE);
            }
        }
        if self.phase != before && !matches!(self.phase, Phase::Ended(_)) {
            self.publish(now);
        }
    }

    /// Sends the status to all watching clients.
    pub(super) fn publish(&mut self, now: Instant) {
        let status = self.status(now);
        self.control.publish(&status);
    }

    fn press_power_button(&mut self, now: Instant) {
        self.api.submit(Call::PowerButton, now);
        self.press_at = Some(now + PRESS_PERIOD);
    }

    fn serve_control(&mut self, id: u64) {
        let now = Instant::now();
        let status = self.status(now);
        for demand in self.control.serve_client(id, &status, now) {
            match demand {
                ShimRequest::Probe => self.probe(now),
                ShimRequest::Screen { client, request } => self.serve_screen(client, request, now),
                ShimRequest::Kill => self.step(Input::Kill),
                ShimRequest::Stop { timeout } => self.stop(timeout, now),
                ShimRequest::Arm { client, lease } => {
                    let error = self.arm(lease).err();
                    let status = Status { error, ..self.status(now) };
                    self.control.answer(client, &status);
                }
                ShimRequest::Disarm { client } => {
                    let error = self.disarm().err();
                    let status = Status { error, ..self.status(now) };
                    self.control.answer(client, &status);
                }
                ShimRequest::Pause { client, limit } => self.pause_for(client, limit, now),
                ShimRequest::SetPaused { client, paused } => self.set_paused(client, paused, now),
                ShimRequest::Forward { client, endpoint, body } => self.forward(client, endpoint, body, now),
                ShimRequest::Agent { client, request } => self.call_agent(client, request, now),
                ShimRequest::Migration { client, request } => self.serve_migration(client, request, now),
            }
        }
    }

    /// A second request may shorten the time the guest has, never lengthen it.
    fn stop(&mut self, timeout: Duration, now: Instant) {
        match &mut self.grace_until {
            Some(until) => *until = (*until).min(now + timeout),
            None => {
                self.grace = timeout;
                self.step(Input::Stop);
            }
        }
    }

    /// Asks the VMM for its state, if the phase depends on it and the last answer is neither fresh nor long overdue.
    fn probe(&mut self, now: Instant) {
        if matches!(self.phase, Phase::Ended(_)) {
            // The client gets its answer by the end of this process, or when its patience is over.
            return;
        }
        self.probe_screen(now);
        let fresh = self.last_word.is_some_and(|at| now.saturating_duration_since(at) < FRESH);
        let overdue = self.api.unanswered(now).is_some_and(|(_, waited)| waited >= PROBE_PATIENCE);
        let asks = matches!(self.phase, Phase::Running | Phase::Paused | Phase::Stopping(_));
        if fresh || overdue || !asks || self.migration.holds_source() {
            let status = self.status(now);
            self.control.answer_probes(&status, now, true);
        } else {
            self.api.submit(Call::Info, now);
        }
    }

    fn pump_api(&mut self) {
        let now = Instant::now();
        while let Some(CallResponse { call, result }) = self.api.pump(now) {
            if result.is_ok() {
                self.last_word = Some(now);
            }
            match (call, result) {
                (Call::Create(_), Ok(_)) => self.api.submit(Call::Boot, now),
                (Call::Boot, Ok(_)) => {
                    self.step(Input::Booted);
                    if std::mem::take(&mut self.news_at_start) {
                        self.api.submit(Call::Info, now);
                    }
                }
                (call @ (Call::Create(_) | Call::Boot), Err(client::CallError::Refused(why))) => {
                    let reason = format!("Cloud Hypervisor refused {}: {why}", call.name());
                    self.step(Input::StartFailed { reason });
                }
                (Call::Info, result) => {
                    if let Some(state) = result.ok().and_then(|body| client::state_of(&body)) {
                        self.observed(state, now);
                    }
                    let status = self.status(now);
                    self.control.answer_probes(&status, now, true);
                }
                // Usually the VMM is exiting, and its exit status says more.
                (call @ (Call::Create(_) | Call::Boot), Err(e)) => {
                    note(&format!("{}: {e}", call.name()));
                    self.lost_at = Some(now + LOST_PATIENCE);
                }
                (call @ (Call::Pause | Call::Resume), result) => self.pause_answered(call, result.err(), now),
                (Call::PowerButton, Err(e)) => note(&format!("vm.power-button: {e}")),
                (Call::ReceiveMigration(_), Err(client::CallError::Refused(why))) => {
                    let reason = format!("Cloud Hypervisor could not receive the guest: {why}");
                    self.step(Input::Abort(ExitCause::Failed { reason }));
                }
                // The daemon reports when the guest has arrived, and the VMM's exit explains a broken connection.
                (Call::Ping | Call::PowerButton | Call::ReceiveMigration(_) | Call::SendMigration(_), _) => {}
                (Call::Forward { client: REPLUG_CLIENT, .. }, result) => self.replug_answered(result, now),
                (Call::Forward { client, .. }, result) => self.forward_answered(client, result, now),
            }
        }
    }

    /// Takes over the state that the VMM reports.
    fn observed(&mut self, state: State, now: Instant) {
        let effects = match state {
            State::Running => self.pause.reported_running(),
            State::Paused => self.pause.reported_paused(),
            // The VMM outlives its guest, so a VM that was on and is `Created` again has powered itself off.
            State::Created | State::Shutdown => return self.step(Input::GuestOff),
            State::BreakPoint => return,
        };
        self.perform(effects, now);
    }

    fn read_events(&mut self) {
        let mut buffer = [0; 4096];
        let Some(events) = &mut self.events else { return };
        let read = match events.read(&mut buffer) {
            Ok(n) if n > 0 => n,
            Err(e)
                if matches!(e.kind(), std::io::ErrorKind::WouldBlock | std::io::ErrorKind::Interrupted) =>
            {
                return;
            }
            Ok(_) | Err(_) => {
                self.events = None;
                return;
            }
        };
        let now = Instant::now();
        for event in self.event_parser.push(&buffer[..read]) {
            if event.source == "vm" {
                self.follow_migration(&event.event);
                self.screen.follow(&event.event, now);
            }
            match (event.source.as_str(), event.event.as_str()) {
                ("vm", "rebooting") => {
                    self.console.guest_was_reset();
                    if let Some(reason) = self.resets.count(now) {
                        self.step(Input::ResetLoop { reason });
                    }
                    if let Some(response) = self.agent.reset() {
                        self.respond_for_agent(response, now);
                    }
                    // A reset makes a paused guest run.
                    if !self.pause.is_idle() {
                        self.api.submit(Call::Info, now);
                    }
                }
                ("vm", "device-removed") => self.publish(now),
                // A reset also removes the devices that the guest did not release.
                ("vm", "rebooted") if self.has_asked_for_device => {
                    self.has_asked_for_device = false;
                    self.publish(now);
                }
                // Before the boot is answered, `vm.info` would report a VM that was never on.
                ("vm", "shutdown" | "paused" | "resumed") if self.phase == Phase::Starting => {
                    self.news_at_start = true;
                }
                ("vm", "shutdown" | "paused" | "resumed") => self.api.submit(Call::Info, now),
                _ => {}
            }
        }
    }

    fn vmm_exited(&mut self) {
        let exit = match self.vmm.try_wait() {
            Ok(None) => return,
            Ok(Some(status)) => Ok(status),
            Err(e) => Err(e),
        };
        // At host shutdown the VMM may be told to end a moment before the shim is.
        if matches!(self.signals.read_signal(), Ok(Some(_))) {
            self.step(Input::HostStopping);
        }
        let reason = match exit {
            // The VMM was ended on purpose: its last words explain nothing, and they lie on a disk that may hang.
            _ if matches!(self.phase, Phase::Ending(_) | Phase::Stopping(_)) => String::new(),
            Ok(status) => describe_exit(status, &self.vmm_log.last_words()),
            Err(e) => format!("Cloud Hypervisor exited, and its exit status cannot be read: {e}"),
        };
        self.step(Input::VmmExited { reason });
    }

    pub(super) fn status(&self, now: Instant) -> Status {
        let unanswered = self.api.unanswered(now).filter(|(_, waited)| *waited >= SLOW_CALL);
        Status {
            v: VERSION,
            epoch: self.record.epoch,
            run: self.record.run,
            phase: self.phase.clone(),
            vmm_pid: self.vmm.pid(),
            armed: self.lease.armed(),
            resets: self.resets.total(),
            unanswered: unanswered.map(|(call, waited)| PendingCall {
                call: call.to_owned(),
                for_ms: u64::try_from(waited.as_millis()).unwrap_or(u64::MAX),
            }),
            recovers_pause: true,
            pause_failure: self.pause.failure().map(str::to_owned),
            paused_by_user: self.pause.is_wanted_by_user(),
            awaits_thaw: self.agent.awaits_thaw(now),
            migration: self.migration.times,
            screen: self.screen.status(),
            usb: self.screen.usb_status(),
            reply: None,
            error: None,
        }
    }

    /// Has the log writer record the exit, and answers clients meanwhile: the disk may hang.
    fn finish(&mut self) {
        let keepers = self.screen.end();
        self.console.drain(&mut self.log_writer);
        self.lease.disarm();
        // An earlier attempt may have failed because the VMM still had the devices open.
        self.step_down();
        keepers.into_iter().for_each(|mut it| it.await_keepers());
        if let Phase::Ended(cause) = &self.phase {
            let exit = exit_of(&self.record, cause.clone());
            self.log_writer.end(exit.clone());
            let written = loop {
                match self.log_writer.ended() {
                    Some(written) => break written,
                    None => self.turn(),
                }
            };
            if !written {
                record_exit(&self.dir, &exit);
            }
        }
        clean_up(&self.run_dir, &self.record);
        let status = self.status(Instant::now());
        self.control.publish(&status);
        self.control.answer_probes(&status, Instant::now(), true);
    }
}

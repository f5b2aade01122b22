//! The screen of a run in the shim's loop: the daemon's requests, and the calls to the VMM after a restart of its process.

mod children;
mod replug;
mod supervisor;

use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::Instant;

use serde_json::json;

use self::replug::Step;
use self::supervisor::{Medium, Supervisor};
use super::protocol::{Endpoint, Iso, Reply};
use super::run::{Run, SLOW_CALL};
use super::setup::note;
use crate::hypervisor::{CD_DRIVES, Cd, ScreenStatus};
use crate::vm_state::Phase;
use crate::vmm_process::client::{Call, CallError};
use crate::vmm_process::config::RunSpec;
use crate::vmm_process::config::screen::UserDevice;

/// The client in whose name the shim makes its own calls for the screen. Real clients count from 1.
pub const REPLUG_CLIENT: u64 = 0;

/// Empty for a run that was started without a screen.
#[derive(Default)]
pub struct Screen {
    pub supervisor: Option<Supervisor>,
    missing: Option<String>,
    /// The clients that wait for a change of CD.
    clients: Vec<u64>,
}

impl Screen {
    /// Starts the process, and adds its devices to `spec`. After a failure, the guest starts without them. Blocks.
    pub fn start(spec: &mut RunSpec, run_dir: &Path) -> Self {
        let Some(rom) = spec.screen_rom.clone() else { return Self::default() };
        let started = rom.and_then(|rom| {
            let config = spec.vm_config.with_screen(run_dir)?;
            let supervisor = Supervisor::start(spec, &rom, run_dir)?;
            spec.vm_config = config;
            Ok(supervisor)
        });
        match started {
            Ok(supervisor) => Self { supervisor: Some(supervisor), ..Self::default() },
            Err(why) => {
                note(&format!("the VM starts without its screen: {why}"));
                Self { missing: Some(why), ..Self::default() }
            }
        }
    }

    pub fn status(&self) -> Option<ScreenStatus> {
        let missing =
            self.missing.clone().map(|why| ScreenStatus { missing: Some(why), ..ScreenStatus::default() });
        self.supervisor.as_ref().map(Supervisor::status).or(missing)
    }

    pub fn serve(&mut self, now: Instant) {
        if let Some(screen) = &mut self.supervisor {
            screen.serve(now);
        }
    }

    pub fn ping(&mut self, now: Instant) {
        if let Some(screen) = &mut self.supervisor {
            screen.ping(now);
        }
    }

    /// Takes an event of the VM.
    pub fn follow(&mut self, event: &str, now: Instant) {
        match (&mut self.supervisor, event) {
            (Some(screen), "rebooting") => screen.guest_reboots(now),
            (Some(screen), "rebooted") => screen.guest_rebooted(),
            (Some(screen), "device-removed") => screen.replug.check_at(now),
            _ => {}
        }
    }

    /// Whether a call must wait. New memory is announced to each device, and after a failure there, the guest would never get it.
    pub fn delays(&self, endpoint: Endpoint, body: &str) -> bool {
        endpoint == Endpoint::Resize
            && self.supervisor.as_ref().is_some_and(Supervisor::has_dead_device)
            && body.contains("desired_ram")
    }

    pub fn end(&mut self) {
        if let Some(screen) = self.supervisor.take() {
            screen.end();
        }
    }
}

impl Run {
    pub(super) fn screen_deadline(&self) -> Option<Instant> {
        let screen = self.screen.supervisor.as_ref()?;
        let replug_at = screen.replug.deadline().filter(|_| screen.is_ready() && self.can_replug());
        replug_at.into_iter().chain([screen.deadline()]).min()
    }

    pub(super) fn continue_screen(&mut self, now: Instant) {
        let can_replug = self.can_replug();
        let Some(screen) = &mut self.screen.supervisor else { return };
        screen.tick(now);
        if !screen.is_ready() {
            return;
        }
        if can_replug && let Some(step) = screen.replug.tick(now) {
            self.replug(step, now);
        }
        for client in std::mem::take(&mut self.screen.clients) {
            self.reply(client, Reply::Done(String::new()), now);
        }
    }

    /// Tests a process that may be holding up the guest. An idle one is not woken.
    pub(super) fn probe_screen(&mut self, now: Instant) {
        let Some(screen) = &mut self.screen.supervisor else { return };
        let is_vmm_slow = self.api.unanswered(now).is_some_and(|(_, waited)| waited >= SLOW_CALL);
        if is_vmm_slow || self.pause.failure().is_some() {
            screen.ping(now);
        }
    }

    pub(super) fn set_cd(
        &mut self,
        client: u64,
        drive: usize,
        iso: Option<Iso>,
        file: Option<OwnedFd>,
        now: Instant,
    ) {
        let is_valid = drive < CD_DRIVES && iso.is_some() == file.is_some();
        let Some(screen) = self.screen.supervisor.as_mut().filter(|_| is_valid) else {
            return self.reply(
                client,
                Reply::Refused("the VM's shim lacks the drive or the ISO".to_owned()),
                now,
            );
        };
        let medium = iso.zip(file).map(|(iso, file)| Medium {
            cd: Cd::inserted(iso.path),
            file: file.into(),
            size_bytes: iso.size_bytes,
        });
        screen.set_cd(drive, medium, now);
        self.screen.clients.retain(|waiting| self.control.has(*waiting));
        self.screen.clients.push(client);
    }

    pub(super) fn replug_answered(&mut self, result: Result<Vec<u8>, CallError>, now: Instant) {
        let body =
            result.inspect_err(|error| note(&format!("cannot replace the USB controller: {error}"))).ok();
        if let Some(screen) = &mut self.screen.supervisor
            && let Some(step) = screen.replug.answered(body.as_deref(), now)
        {
            self.replug(step, now);
        }
    }

    /// A guest that is asked to power off may need its keyboard to confirm that.
    fn can_replug(&self) -> bool {
        matches!(self.phase, Phase::Running | Phase::Stopping(_)) && self.pause.is_idle()
    }

    fn replug(&mut self, step: Step, now: Instant) {
        let (endpoint, body) = match step {
            Step::Info => (Endpoint::Info, String::new()),
            Step::Remove(id) => (Endpoint::RemoveDevice, json!({"id": id}).to_string()),
            Step::Add(slot) => {
                (Endpoint::AddUserDevice, json!(UserDevice::usb(&self.run_dir, slot)).to_string())
            }
        };
        self.api.submit(Call::Forward { client: REPLUG_CLIENT, endpoint, body }, now);
    }
}

//! The screen and the USB controller of a run in the shim's loop: the daemon's requests, and the calls to the VMM after a restart of its process.

mod children;
mod host_devices;
mod keeper;
mod replug;
mod supervisor;

use std::fs::File;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::Instant;

use holm_model::usb::{Attachment, Controller};
use serde_json::json;

use self::replug::Step;
use self::supervisor::{Medium, Supervisor};
use super::protocol::{Endpoint, Iso, Reply};
use super::run::{Run, SLOW_CALL};
use super::setup::note;
use crate::hypervisor::{CD_DRIVES, Cd, ScreenStatus};
use crate::usb::{UsbStatus, WantedDevice};
use crate::vm_state::Phase;
use crate::vmm_process::client::{Call, CallError};
use crate::vmm_process::config::RunSpec;
use crate::vmm_process::config::screen::UserDevice;

/// The client in whose name the shim makes its own calls for the screen. Real clients count from 1.
pub const REPLUG_CLIENT: u64 = 0;

/// A request of the daemon, see [`Op`](super::protocol::Op).
#[derive(Debug)]
pub enum Request {
    Ping,
    SetCd { drive: usize, iso: Option<Iso>, file: Option<OwnedFd> },
    SetUsb { devices: Vec<WantedDevice> },
    ReleaseUsb,
    CopyDisplay { is_load: bool, file: Option<OwnedFd> },
}

/// Empty for a run that was started without a screen and without USB devices.
#[derive(Default)]
pub struct Screen {
    pub supervisor: Option<Supervisor>,
    missing: Option<String>,
    /// Why the run has no controller for its USB devices.
    usb_failure: Option<UsbStatus>,
    /// The clients that wait for a change of CD.
    clients: Vec<u64>,
    /// The client for which the controller is unplugged, and whether it has got its reply.
    releaser: Option<(u64, bool)>,
}

impl Screen {
    /// Starts the process, and adds its devices to `spec`. After a failure, the guest starts without them. Blocks.
    pub fn start(spec: &mut RunSpec, run_dir: &Path) -> Self {
        let mut screen = Self::default();
        if let Some(rom) = spec.screen_rom.clone() {
            let started =
                rom.and_then(|path| read_rom(spec, &path)).and_then(|rom| begin(spec, Some(&rom), run_dir));
            screen.missing = started.map(|it| screen.supervisor = Some(it)).err();
            screen.missing.iter().for_each(|why| note(&format!("the VM starts without its screen: {why}")));
        }
        if screen.supervisor.is_none() && spec.needs_usb_controller() {
            match begin(spec, None, run_dir) {
                Ok(supervisor) => screen.supervisor = Some(supervisor),
                Err(cause) => {
                    note(&format!("the VM starts without its USB devices: {cause}"));
                    let failed =
                        |it: &WantedDevice| (it.clone(), Attachment::Failed { cause: cause.clone() });
                    let devices = spec.start.extras.usb.iter().map(failed).collect();
                    screen.usb_failure =
                        Some(UsbStatus { controller: Controller::Unknown, rom_bytes: None, devices });
                }
            }
        }
        screen
    }

    pub fn status(&self) -> Option<ScreenStatus> {
        let missing =
            self.missing.clone().map(|why| ScreenStatus { missing: Some(why), ..ScreenStatus::default() });
        self.supervisor.as_ref().and_then(Supervisor::status).or(missing)
    }

    pub fn usb_status(&self) -> Option<UsbStatus> {
        self.supervisor.as_ref().map(Supervisor::usb_status).or_else(|| self.usb_failure.clone())
    }

    pub fn serve(&mut self, now: Instant) {
        if let Some(screen) = &mut self.supervisor {
            screen.serve(now);
        }
    }

    /// Takes an event of the VM.
    pub fn follow(&mut self, event: &str, now: Instant) {
        match (&mut self.supervisor, event) {
            (Some(screen), "rebooting") => screen.guest_reboots(now),
            (Some(screen), "rebooted") => screen.guest_rebooted(),
            (Some(screen), "device-removed") => screen.replug.check_at(now),
            (Some(screen), "migration-failed") if self.releaser.is_none() => screen.replug.end_release(now),
            _ => {}
        }
    }

    /// Whether a call must wait. New memory is announced to each device, and after a failure there, the guest would never get it.
    pub fn delays(&self, endpoint: Endpoint, body: &str) -> bool {
        endpoint == Endpoint::Resize
            && self.supervisor.as_ref().is_some_and(Supervisor::has_dead_device)
            && body.contains("desired_ram")
    }

    pub fn end(&mut self) -> Option<children::Children> {
        self.supervisor.take().map(supervisor::Supervisor::end)
    }
}

fn read_rom(spec: &RunSpec, path: &Path) -> Result<Vec<u8>, String> {
    let mut rom = std::fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    // An arriving guest has placed the ROM already.
    if let Some(size) = spec.incoming.as_ref().and_then(|incoming| incoming.controller?.rom_bytes) {
        if rom.len() as u64 > size {
            return Err(format!(
                "{} is larger than the ROM with which the guest was started",
                path.display()
            ));
        }
        rom.resize(size as usize, 0);
    }
    Ok(rom)
}

fn begin(spec: &mut RunSpec, rom: Option<&[u8]>, run_dir: &Path) -> Result<Supervisor, String> {
    let config = match rom {
        Some(_) => spec.vm_config.with_screen(run_dir)?,
        None => spec.vm_config.with_usb_controller(run_dir)?,
    };
    let supervisor = Supervisor::start(spec, rom, run_dir)?;
    spec.vm_config = config;
    Ok(supervisor)
}

impl Run {
    pub(super) fn serve_screen(&mut self, client: u64, request: Request, now: Instant) {
        let refused = |why: &str| Reply::Refused(why.to_owned());
        let reply = match (request, &mut self.screen.supervisor) {
            (Request::Ping, screen) => return screen.iter_mut().for_each(|screen| screen.ping(now)),
            (Request::SetCd { drive, iso, file }, _) => return self.set_cd(client, drive, iso, file, now),
            (_, None) => refused("the run has no USB controller"),
            (Request::SetUsb { devices }, Some(screen)) => {
                screen.set_usb(&devices, now);
                Reply::Done(String::new())
            }
            (Request::ReleaseUsb, Some(screen)) => {
                self.screen.releaser = Some((client, false));
                return screen.replug.begin_release(now);
            }
            (Request::CopyDisplay { file: None, .. }, _) => refused("the file for the display is missing"),
            (Request::CopyDisplay { is_load, file: Some(file) }, Some(Supervisor { resources, .. })) => {
                let file = File::from(file);
                let copied =
                    if is_load { resources.load_display(&file) } else { resources.save_display(&file) };
                copied.map_or_else(|error| refused(&error.to_string()), |()| Reply::Done(String::new()))
            }
        };
        self.reply(client, reply, now);
    }

    /// Responds when the controller is unplugged, and has it plugged in again when that client has left.
    fn continue_release(&mut self, now: Instant) {
        let (Some(screen), Some((client, has_reply))) = (&mut self.screen.supervisor, self.screen.releaser)
        else {
            return;
        };
        if !self.control.has(client) {
            self.screen.releaser = None;
            screen.replug.end_release(now);
        } else if !has_reply && screen.replug.is_released() {
            self.screen.releaser = Some((client, true));
            self.reply(client, Reply::Done(String::new()), now);
        }
    }

    pub(super) fn screen_deadline(&self) -> Option<Instant> {
        let screen = self.screen.supervisor.as_ref()?;
        let replug_at = screen.replug.deadline().filter(|_| screen.is_ready() && self.can_replug());
        replug_at.into_iter().chain([screen.deadline()]).min()
    }

    pub(super) fn continue_screen(&mut self, now: Instant) {
        self.continue_release(now);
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

    fn set_cd(&mut self, client: u64, drive: usize, iso: Option<Iso>, file: Option<OwnedFd>, now: Instant) {
        let is_valid = drive < CD_DRIVES && iso.is_some() == file.is_some();
        let Some(screen) = self.screen.supervisor.as_mut().filter(|it| is_valid && it.status().is_some())
        else {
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
        matches!(self.phase, Phase::Running | Phase::Stopping(_))
            && self.pause.is_idle()
            && !self.migration.is_leaving()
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

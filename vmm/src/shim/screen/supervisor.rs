//! Keeps one process of the screen running, and owns everything that must outlive it: the sockets, the pixels, the CDs and
//! the devices of the host. A VM without a screen has the same process for its USB controller.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::path::Path;
use std::time::{Duration, Instant};

use holm_model::usb::{Attachment, Controller};
use holm_screen::process::{Control, DISPLAY_SOCKET, INSPECTION_PERIOD, Resources, Status, USB_SOCKET};

use super::children::Children;
use super::host_devices::HostDevices;
use super::replug::Replug;
use crate::confinement::grant;
use crate::hypervisor::{CD_DRIVES, Cd, ScreenStatus};
use crate::screen::{self, Confinement};
use crate::shim::poll::{PollSet, Token};
use crate::shim::setup::note;
use crate::usb::{UsbStatus, WantedDevice};
use crate::vmm_process::config::RunSpec;

const START_PATIENCE: Duration = Duration::from_secs(15);
const REPLY_PATIENCE: Duration = Duration::from_secs(4);
/// A process that [is held](Children::is_held) blocks its guest for at most [`INSPECTION_PERIOD`] plus this time.
const HELD_PATIENCE: Duration = Duration::from_secs(1);
/// The delay doubles with each death. It stays short, because a guest that accesses its display meanwhile is blocked.
const FIRST_DELAY: Duration = Duration::from_millis(50);
const LONGEST_DELAY: Duration = Duration::from_secs(2);
/// A process that has lived this long resets the delay.
const STABLE_AGE: Duration = Duration::from_secs(60);
/// After this time without a process, the guest continues without its display, and starts are tried rarely.
const OUTAGE_LIMIT: Duration = Duration::from_secs(4);
const OUTAGE_DELAY: Duration = Duration::from_secs(30);
/// The time in which a new process reports a VMM that was waiting for it.
const CONNECT_DELAY: Duration = Duration::from_millis(300);

pub struct Medium {
    pub cd: Cd,
    pub file: File,
    pub size_bytes: u64,
}

pub struct Supervisor {
    children: Children,
    pub resources: Resources,
    host_devices: HostDevices,
    is_in_firmware: bool,
    /// `None` between two processes.
    control: Option<Control>,
    /// When a process that owes a reply is killed, or when the next one starts.
    deadline: Option<Instant>,
    inspect_at: Instant,
    started_at: Instant,
    down_since: Option<Instant>,
    delay: Duration,
    has_lost_display: bool,
    media: [Option<Medium>; CD_DRIVES],
    /// Contains only the CDs that a process has confirmed.
    status: ScreenStatus,
    pub replug: Replug,
}

impl Supervisor {
    /// Blocks until the first process is confined and has its CDs. Without a ROM, it serves only the USB controller.
    pub fn start(spec: &RunSpec, rom: Option<&[u8]>, run_dir: &Path) -> Result<Self, String> {
        let mut screen =
            Self::new(spec, rom, run_dir).map_err(|error| format!("cannot prepare the devices: {error}"))?;
        for (medium, path) in screen.media.iter_mut().zip(spec.start.extras.isos()) {
            let Some(path) = path.filter(|_| rom.is_some()) else { continue };
            let (file, size_bytes) = screen::open_iso(&path)
                .map_err(|error| format!("cannot open {}: {error}", path.display()))?;
            *medium = Some(Medium { cd: Cd::inserted(path), file, size_bytes });
        }
        screen.spawn(Instant::now());
        while let (Some(deadline), None) = (screen.deadline, &screen.status.failure) {
            let mut set = PollSet::default();
            screen.register(&mut set);
            set.wait(Some(deadline.saturating_duration_since(Instant::now())));
            let now = Instant::now();
            screen.serve(now);
            screen.tick(now);
        }
        screen.status.failure.take().map_or(Ok(()), Err)?;
        screen.set_usb(&spec.start.extras.usb, Instant::now());
        Ok(screen)
    }

    fn new(spec: &RunSpec, rom: Option<&[u8]>, run_dir: &Path) -> io::Result<Self> {
        let resources = Resources::new(rom.unwrap_or_default(), |name| screen::bind(run_dir, name))?;
        let resources = if rom.is_some() { resources } else { resources.without_screen() };
        for name in [DISPLAY_SOCKET, USB_SOCKET] {
            grant(&run_dir.join(name), spec.vmm_user, true)?;
        }
        let confinement = Confinement { run_dir: run_dir.to_owned(), user: spec.vmm_user };
        Ok(Self {
            children: Children::new(confinement, spec.vmm_cpus.clone())?,
            resources,
            host_devices: HostDevices::default(),
            is_in_firmware: false,
            control: None,
            deadline: None,
            inspect_at: Instant::now() + INSPECTION_PERIOD,
            started_at: Instant::now(),
            down_since: None,
            delay: FIRST_DELAY,
            has_lost_display: false,
            media: Default::default(),
            status: ScreenStatus::default(),
            replug: if spec.incoming.is_some() { Replug::after_arrival() } else { Replug::default() },
        })
    }

    /// None without a screen.
    pub fn status(&self) -> Option<ScreenStatus> {
        self.resources.rom_bytes().map(|_| ScreenStatus {
            has_lost_display: self.has_lost_display,
            has_lost_usb: self.replug.lacks_slot(),
            ..self.status.clone()
        })
    }

    pub fn usb_status(&self) -> UsbStatus {
        let mut devices = self.host_devices.status();
        let lost =
            self.replug.lacks_slot().then_some("the guest has lost its USB controller until it reboots");
        if let Some(cause) = self.status.failure.as_deref().or(lost) {
            let failed = Attachment::Failed { cause: cause.to_owned() };
            devices.iter_mut().for_each(|(_, attachment)| *attachment = failed.clone());
        }
        let is_held = self.is_in_firmware || self.replug.is_ignored() || self.replug.lacks_slot();
        let controller = if is_held { Controller::Held } else { Controller::Removable };
        UsbStatus { controller, rom_bytes: self.resources.rom_bytes(), devices }
    }

    pub fn set_usb(&mut self, wanted: &[WantedDevice], now: Instant) {
        self.host_devices.want(wanted);
        self.connect_host_devices(now);
    }

    fn connect_host_devices(&mut self, now: Instant) {
        if self.host_devices.connect(&mut self.children, self.control.as_mut(), now) {
            self.deadline = self.deadline.or(Some(now + REPLY_PATIENCE));
        }
    }

    /// Whether a process runs, and has confirmed all requests.
    pub fn is_ready(&self) -> bool {
        self.deadline.is_none()
    }

    /// Whether the VMM has a device whose connection is broken.
    pub fn has_dead_device(&self) -> bool {
        self.has_lost_display || !self.replug.is_settled()
    }

    pub fn deadline(&self) -> Instant {
        self.deadline.into_iter().chain(self.host_devices.deadline()).fold(self.inspect_at, Instant::min)
    }

    pub fn register<'a>(&'a self, set: &mut PollSet<'a>) {
        set.add(Token::Screen, self.children.signals(), true, false);
        self.host_devices.register(set);
        if let Some(control) = &self.control {
            set.add(Token::Screen, control.as_fd(), true, false);
        }
    }

    /// Reads one status only, so that a flood cannot delay the lease.
    pub fn serve(&mut self, now: Instant) {
        self.children.reap();
        self.host_devices.serve(now);
        match self.control.as_ref().map(Control::receive) {
            Some(Ok(Some(status))) => self.take(status, now),
            Some(Err(_)) => self.fail("has ended", now),
            Some(Ok(None)) | None => {}
        }
    }

    pub fn tick(&mut self, now: Instant) {
        self.inspect(now);
        self.connect_host_devices(now);
        if self.deadline.is_none_or(|at| now < at) {
            return;
        }
        if self.control.is_some() {
            return self.fail("did not respond", now);
        }
        self.status.restarts += 1;
        self.spawn(now);
        self.connect_host_devices(now);
    }

    /// Has the process killed unless it responds.
    pub fn ping(&mut self, now: Instant) {
        if self.is_ready() {
            let sent = self.control.as_mut().map(Control::ping);
            self.await_reply(sent, now);
        }
    }

    fn inspect(&mut self, now: Instant) {
        if now < self.inspect_at {
            return;
        }
        self.inspect_at = now + INSPECTION_PERIOD;
        if self.children.is_held() {
            // Under a tracer of system calls, it still responds.
            self.ping(now);
            self.deadline = self.deadline.map(|at| at.min(now + HELD_PATIENCE));
        }
    }

    /// The change is complete when the supervisor [is ready](Self::is_ready) again.
    pub fn set_cd(&mut self, drive: usize, medium: Option<Medium>, now: Instant) {
        let sent = self.control.as_mut().map(|control| load(control, drive, medium.as_ref()));
        if let Some(old) = std::mem::replace(&mut self.media[drive], medium) {
            self.children.close(old.file);
        }
        self.await_reply(sent, now);
    }

    pub fn guest_reboots(&mut self, now: Instant) {
        self.replug.guest_reboots(now);
        if self.down_since.is_some() {
            // The VMM waits for a process.
            (self.down_since, self.delay) = (Some(now), FIRST_DELAY);
            if self.control.is_none() {
                self.deadline = Some(now);
            }
        }
    }

    /// A reboot completes only with a connected display.
    pub fn guest_rebooted(&mut self) {
        self.has_lost_display = false;
    }

    /// The files stay open until the shim exits, because closing one can wait for a disk.
    pub fn end(self) -> Children {
        std::mem::forget(self.media);
        drop((self.control, self.host_devices));
        self.children
    }

    fn await_reply(&mut self, sent: Option<io::Result<u64>>, now: Instant) {
        match sent {
            Some(Ok(_)) => self.deadline = self.deadline.or(Some(now + REPLY_PATIENCE)),
            Some(Err(error)) => self.fail(&format!("did not take a request: {error}"), now),
            None => {}
        }
    }

    fn spawn(&mut self, now: Instant) {
        self.started_at = now;
        let spawned = self.resources.prepare().and_then(|(mut control, child_end)| {
            for (drive, medium) in self.media.iter().enumerate() {
                load(&mut control, drive, medium.as_ref())?;
            }
            self.children.spawn(&child_end).map(|()| control)
        });
        match spawned {
            Ok(control) => (self.control, self.deadline) = (Some(control), Some(now + START_PATIENCE)),
            Err(error) => self.fail(&format!("cannot start: {error}"), now),
        }
    }

    fn take(&mut self, status: Status, now: Instant) {
        (self.status.has_usb_driver, self.is_in_firmware) = (status.has_driver, status.is_in_firmware);
        if status.is_usb_connected {
            self.replug.connected();
        }
        if !self.control.as_ref().is_some_and(|control| control.is_current(&status)) {
            return;
        }
        (self.deadline, self.status.failure) = (None, None);
        if self.down_since.take().is_some() {
            self.replug.check_at(now + CONNECT_DELAY);
        }
        for (drive, medium) in self.media.iter_mut().enumerate() {
            self.status.cds[drive] = medium.as_mut().map(|medium| {
                medium.cd.is_ejected_by_guest = !status.has_cd[drive];
                medium.cd.clone()
            });
        }
    }

    fn fail(&mut self, how: &str, now: Instant) {
        let failure = match self.children.kill().as_str() {
            "" => format!("the screen's process {how}"),
            words => format!("the screen's process {how}. Its last output was: {words}"),
        };
        if self.status.failure.as_ref() != Some(&failure) {
            note(&failure);
        }
        (self.control, self.status.failure, self.status.has_usb_driver) = (None, Some(failure), false);
        self.replug.process_died();
        self.host_devices.process_died();
        if now >= self.started_at + STABLE_AGE {
            self.delay = FIRST_DELAY;
        }
        if now >= *self.down_since.get_or_insert(now) + OUTAGE_LIMIT {
            let has_display = self.resources.rom_bytes().is_some();
            if has_display && !self.has_lost_display {
                note("the guest continues without its display");
            }
            self.resources.disconnect_display();
            (self.has_lost_display, self.delay) = (has_display, OUTAGE_DELAY);
        }
        self.deadline = Some(now + self.delay);
        self.delay = (2 * self.delay).min(LONGEST_DELAY);
    }
}

fn load(control: &mut Control, drive: usize, medium: Option<&Medium>) -> io::Result<u64> {
    match medium.filter(|medium| !medium.cd.is_ejected_by_guest) {
        Some(medium) => control.insert(drive, medium.file.as_fd(), medium.size_bytes),
        None => control.eject(drive),
    }
}

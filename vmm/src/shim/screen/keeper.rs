//! The process that finds one named USB device, takes it from the host, and hands it to the confined process.
//!
//! It is separate from the shim and from the other devices, because even opening a device can wait for it. It never reads data
//! from the guest. When the shim closes its connection or dies, it returns the device to the host's driver.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::{Duration, Instant};

use holm_model::limits::clip;
use holm_model::usb::{Attachment, Refusal, Selector};
use holm_screen::process::{Cable, CableEvent, descriptors, return_to_host};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::MsgFlags;

use crate::usb::{self, FoundDevice, SYSFS, Uevents};

/// The time in which the host's drivers bind, and an equal device on the same hub appears.
const SETTLE_TIME: Duration = Duration::from_millis(700);
/// A faulty device can appear and leave forever.
const SETTLE_TIME_MAX: Duration = Duration::from_secs(5);
/// The host reports no event when it stops using a device.
const RETRY_PERIOD: Duration = Duration::from_secs(3);
const RELEASE_PATIENCE: Duration = Duration::from_secs(10);

struct Keeper {
    /// It brings the cable to each new confined process, and takes each new [`Attachment`].
    shim: OwnedFd,
    cable: Option<Cable>,
    reported: Attachment,
    /// Without them, the keeper polls.
    uevents: Option<Rc<Uevents>>,
}

/// The shim has closed its connection.
struct Ended;

/// A device that no other VM can take.
struct Held {
    lock: File,
    node: PathBuf,
    port: String,
    configuration: u8,
}

pub fn run(shim: OwnedFd, selector: &Selector) {
    // The name distinguishes this process from its shim in a list of processes.
    let _ = nix::sys::prctl::set_name(c"holm-usb");
    let uevents = Uevents::listen().ok().map(Rc::new);
    let mut keeper = Keeper { shim, cable: None, reported: Attachment::Pending, uevents };
    while let Ok(held) = keeper.search(selector) {
        let served = keeper.serve(&held);
        return_to_host(held.lock.as_fd(), held.configuration);
        drop(held);
        let paused = served.and_then(|pause| keeper.sleep(pause));
        if paused.is_err() {
            return;
        }
    }
}

impl Keeper {
    fn search(&mut self, selector: &Selector) -> Result<Held, Ended> {
        let uevents = self.uevents.clone();
        loop {
            self.settle()?;
            let obstacle = match take(selector) {
                Ok(held) => return Ok(held),
                Err(obstacle) => obstacle,
            };
            let needs_event = matches!(obstacle, Attachment::Missing | Attachment::Ambiguous);
            self.report(obstacle);
            let Some(uevents) = uevents.as_ref().filter(|_| needs_event) else {
                self.sleep(RETRY_PERIOD)?;
                continue;
            };
            while !uevents.take() {
                self.wait(Some(uevents.as_fd()), None)?;
            }
            self.sleep(SETTLE_TIME)?;
        }
    }

    /// Waits until no device has appeared or got a driver for a moment.
    fn settle(&mut self) -> Result<(), Ended> {
        let until = Instant::now() + SETTLE_TIME_MAX;
        while self.uevents.as_ref().is_some_and(|it| it.take()) && Instant::now() < until {
            self.sleep(SETTLE_TIME)?;
        }
        Ok(())
    }

    /// Returns when the confined process no longer has the device, with the time to wait before the next search.
    fn serve(&mut self, held: &Held) -> Result<Duration, Ended> {
        let mut cable = self.next_cable()?;
        loop {
            // A descriptor would keep the transfers of a process that has died, so each one gets its own.
            match open(&held.node) {
                Ok(device) => drop(cable.plug(device.as_fd())),
                Err(error) => {
                    self.cable = Some(cable);
                    return Ok(self.fail(&error));
                }
            }
            let pause = self.follow(&cable, held).inspect_err(|Ended| release(&cable))?;
            if let Some(pause) = pause {
                self.cable.get_or_insert(cable);
                return Ok(pause);
            }
            self.report(Attachment::Pending);
            cable = self.next_cable()?;
        }
    }

    /// None if the confined process has ended.
    fn follow(&mut self, cable: &Cable, held: &Held) -> Result<Option<Duration>, Ended> {
        loop {
            match cable.event() {
                Ok(Some(CableEvent::Attached)) => {
                    self.report(Attachment::Attached { port: held.port.clone() })
                }
                Ok(Some(CableEvent::Detached)) => {
                    self.report(Attachment::Missing);
                    return Ok(Some(SETTLE_TIME));
                }
                Ok(Some(CableEvent::Refused(errno))) => {
                    return Ok(Some(self.fail(&io::Error::from_raw_os_error(errno.into()))));
                }
                Ok(None) if self.cable.is_none() => self.wait(Some(cable.as_fd()), None)?,
                Ok(None) | Err(_) => return Ok(None),
            }
        }
    }

    fn fail(&mut self, error: &io::Error) -> Duration {
        self.report(failure("the host cannot hand it over", error));
        RETRY_PERIOD
    }

    fn next_cable(&mut self) -> Result<Cable, Ended> {
        loop {
            match self.cable.take() {
                Some(cable) => return Ok(cable),
                None => self.wait(None, None)?,
            }
        }
    }

    fn sleep(&mut self, time: Duration) -> Result<(), Ended> {
        let until = Instant::now() + time;
        while let Some(left) = until.checked_duration_since(Instant::now()) {
            self.wait(None, Some(left))?;
        }
        Ok(())
    }

    /// Waits for `other` or for the shim, and keeps a new cable.
    fn wait(&mut self, other: Option<BorrowedFd>, limit: Option<Duration>) -> Result<(), Ended> {
        await_any(other.into_iter().chain([self.shim.as_fd()]), limit);
        match descriptors::if_ready(descriptors::receive(&self.shim, &mut [0], MsgFlags::MSG_DONTWAIT)) {
            Ok(Some((_, mut cables))) => self.cable = Some(cables.pop().ok_or(Ended)?.into()),
            Ok(None) => {}
            Err(_) => return Err(Ended),
        }
        Ok(())
    }

    fn report(&mut self, attachment: Attachment) {
        if attachment != self.reported
            && let Ok(bytes) = serde_json::to_vec(&attachment)
            && descriptors::send(&self.shim, &bytes, &[]).is_ok()
        {
            self.reported = attachment;
        }
    }
}

fn take(selector: &Selector) -> Result<Held, Attachment> {
    let sysfs = Path::new(SYSFS);
    let found = usb::find(sysfs, selector).map_err(|error| failure("cannot list the devices", &error))?;
    let device: &FoundDevice = selector.choose(&found)?;
    // The claim of another VM looks like that of a program, and only the lock tells them apart.
    if let Some(refusal) = device.plugged.refusal.filter(|it| *it != Refusal::OpenInProgram) {
        return Err(Attachment::Refused(refusal));
    }
    let node = device.node().ok_or(Attachment::Missing)?;
    let lock = open(&node).map_err(|error| failure(&format!("cannot open {}", node.display()), &error))?;
    lock.try_lock().map_err(|_| Attachment::Refused(Refusal::OtherVm))?;
    if let Some(refusal) = device.plugged.refusal.or_else(|| usb::open_use(sysfs, device)) {
        return Err(Attachment::Refused(refusal));
    }
    let configuration = device.configuration().unwrap_or(1);
    Ok(Held { lock, node, port: device.plugged.port.clone(), configuration })
}

fn open(node: &Path) -> io::Result<File> {
    File::options().read(true).write(true).open(node)
}

fn failure(what: &str, error: &io::Error) -> Attachment {
    Attachment::Failed { cause: clip(&format!("{what}: {error}")) }
}

/// Waits until the confined process has closed the device.
fn release(cable: &Cable) {
    cable.end();
    let until = Instant::now() + RELEASE_PATIENCE;
    while let (Ok(None | Some(CableEvent::Attached)), Some(left)) =
        (cable.event(), until.checked_duration_since(Instant::now()))
    {
        await_any([cable.as_fd()], Some(left));
    }
}

/// It can return early.
fn await_any<'a>(readable: impl IntoIterator<Item = BorrowedFd<'a>>, limit: Option<Duration>) {
    let mut set = Vec::from_iter(readable.into_iter().map(|it| PollFd::new(it, PollFlags::POLLIN)));
    let limit = limit.and_then(|it| PollTimeout::try_from(it.as_millis() + 1).ok());
    let _ = poll(&mut set, limit.unwrap_or(PollTimeout::NONE));
}

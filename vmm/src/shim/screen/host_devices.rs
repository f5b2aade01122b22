//! Keeps one [keeper](super::keeper) running for each USB device that the guest should have.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::time::{Duration, Instant};

use holm_model::usb::{Attachment, VM_DEVICES_MAX};
use holm_screen::process::{Cable, Control, descriptors};
use holm_screen::xhci::SOCKETS;
use nix::sys::socket::MsgFlags;

use super::children::Children;
use crate::shim::poll::{PollSet, Token};
use crate::shim::setup::note;
use crate::usb::WantedDevice;

const _: () = assert!(VM_DEVICES_MAX <= SOCKETS);
const RESTART_DELAY: Duration = Duration::from_secs(1);
const REPORT_BYTES_MAX: usize = 8 << 10;

#[derive(Default)]
pub struct HostDevices {
    sockets: [Option<Socket>; SOCKETS],
    restart_at: Option<Instant>,
}

struct Socket {
    wanted: WantedDevice,
    /// Closing it ends the keeper.
    keeper: Option<OwnedFd>,
    has_cable: bool,
    attachment: Attachment,
}

impl HostDevices {
    /// A device that is still wanted stays attached. Call [`Self::connect`] afterwards.
    pub fn want(&mut self, wanted: &[WantedDevice]) {
        for socket in &mut self.sockets {
            socket.take_if(|socket| !wanted.contains(&socket.wanted));
        }
        for device in wanted {
            let is_new = self.sockets.iter().flatten().all(|socket| socket.wanted != *device);
            if let Some(free) = self.sockets.iter_mut().find(|socket| is_new && socket.is_none()) {
                let attachment = Attachment::Pending;
                *free = Some(Socket { wanted: device.clone(), keeper: None, has_cable: false, attachment });
            }
        }
    }

    pub fn status(&self) -> Vec<(WantedDevice, Attachment)> {
        self.sockets.iter().flatten().map(|it| (it.wanted.clone(), it.attachment.clone())).collect()
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.restart_at
    }

    pub fn register<'a>(&'a self, set: &mut PollSet<'a>) {
        for keeper in self.sockets.iter().flatten().filter_map(|socket| socket.keeper.as_ref()) {
            set.add(Token::Screen, keeper.as_fd(), true, false);
        }
    }

    pub fn process_died(&mut self) {
        self.sockets.iter_mut().flatten().for_each(|socket| socket.has_cable = false);
    }

    /// Reads one report of each keeper.
    pub fn serve(&mut self, now: Instant) {
        let mut report = [0; REPORT_BYTES_MAX];
        for socket in self.sockets.iter_mut().flatten() {
            let Some(keeper) = &socket.keeper else { continue };
            let received = descriptors::receive_bytes(keeper, &mut report, MsgFlags::MSG_DONTWAIT);
            let Some(length) = descriptors::if_ready(received).transpose() else { continue };
            match length.and_then(|length| Ok(serde_json::from_slice(&report[..length])?)) {
                Ok(attachment) => socket.attachment = attachment,
                Err(_) => self.restart_at = socket.fail("its process has ended", now),
            }
            note(&format!("USB device {}: {:?}", socket.wanted.name, socket.attachment));
        }
    }

    /// Starts the keepers that are due, and connects them to the confined process. Returns whether that has got a request.
    pub fn connect(
        &mut self,
        children: &mut Children,
        mut control: Option<&mut Control>,
        now: Instant,
    ) -> bool {
        self.restart_at.take_if(|at| now >= *at);
        let mut has_sent = false;
        for (index, socket) in self.sockets.iter_mut().enumerate() {
            let Some(socket) = socket else { continue };
            let mut connect = || -> io::Result<()> {
                if socket.keeper.is_none() && self.restart_at.is_none() {
                    socket.keeper = Some(children.spawn_keeper(&socket.wanted.selector)?);
                }
                if let (Some(keeper), Some(control), false) = (&socket.keeper, &mut control, socket.has_cable)
                {
                    let (one, other) = Cable::pair()?;
                    control.connect(index, &one)?;
                    has_sent = true;
                    descriptors::send(keeper, &[0], &[other.as_fd()])?;
                    socket.has_cable = true;
                }
                Ok(())
            };
            if let Err(error) = connect() {
                self.restart_at = socket.fail(&format!("cannot start its process: {error}"), now);
            }
        }
        has_sent
    }
}

impl Socket {
    /// Returns the time of the next attempt.
    fn fail(&mut self, cause: &str, now: Instant) -> Option<Instant> {
        (self.keeper, self.has_cable) = (None, false);
        self.attachment = Attachment::Failed { cause: cause.to_owned() };
        Some(now + RESTART_DELAY)
    }
}

//! The supervisor's connection to one process. Both run the same program, so the messages have no version.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::{Duration, Instant};

use nix::sys::socket::MsgFlags;
use serde::{Deserialize, Serialize};

use super::cable::Cable;
use super::{descriptors, wait};
use crate::xhci::DRIVES;

/// How often the supervisor checks in `/proc` whether the process is traced or frozen. This wakes only the supervisor.
pub const INSPECTION_PERIOD: Duration = Duration::from_secs(3);
pub(super) const MAX_MESSAGE_BYTES: usize = 256;

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// Carries the descriptor of the image.
    Insert {
        drive: usize,
        size_bytes: u64,
    },
    Eject {
        drive: usize,
    },
    /// Carries the cable.
    Connect {
        socket: usize,
    },
    Ping,
}

/// The process reports this when it has started, after requests, and after a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The number of the last completed request.
    pub handled: u64,
    /// Whether the guest polls the keyboard.
    pub has_driver: bool,
    /// Whether a VMM uses the USB controller of this process.
    pub is_usb_connected: bool,
    /// Whether the guest's firmware drives that controller.
    pub is_in_firmware: bool,
    pub has_cd: [bool; DRIVES],
}

/// Each request returns its number without blocking. The process ends when this is dropped.
#[derive(Debug)]
pub struct Control {
    socket: OwnedFd,
    sent: u64,
}

impl Control {
    pub(super) fn new(socket: OwnedFd) -> Self {
        Self { socket, sent: 0 }
    }

    /// Drives count from 0.
    pub fn insert(&mut self, drive: usize, file: BorrowedFd, size_bytes: u64) -> io::Result<u64> {
        self.send(&Request::Insert { drive: existing(drive)?, size_bytes }, &[file])
    }

    pub fn eject(&mut self, drive: usize) -> io::Result<u64> {
        self.send(&Request::Eject { drive: existing(drive)? }, &[])
    }

    /// Replaces the cable of a socket, which must be below [`SOCKETS`](crate::xhci::SOCKETS).
    pub fn connect(&mut self, socket: usize, cable: &Cable) -> io::Result<u64> {
        self.send(&Request::Connect { socket }, &[cable.as_fd()])
    }

    /// The response shows that the process can take the lock of its devices.
    pub fn ping(&mut self) -> io::Result<u64> {
        self.send(&Request::Ping, &[])
    }

    fn send(&mut self, request: &Request, files: &[BorrowedFd]) -> io::Result<u64> {
        descriptors::send(&self.socket, &serde_json::to_vec(request)?, files)?;
        self.sent += 1;
        Ok(self.sent)
    }

    /// Whether `status` includes the effects of all requests.
    pub fn is_current(&self, status: &Status) -> bool {
        status.handled == self.sent
    }

    /// The next status, without blocking. After an error, the process has ended or must be killed.
    pub fn receive(&self) -> io::Result<Option<Status>> {
        let mut bytes = [0; MAX_MESSAGE_BYTES];
        let received = descriptors::receive_bytes(&self.socket, &mut bytes, MsgFlags::MSG_DONTWAIT);
        match descriptors::if_ready(received)? {
            None => Ok(None),
            Some(0) => Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the screen process has ended")),
            Some(length) => Ok(Some(serde_json::from_slice(&bytes[..length])?)),
        }
    }

    /// Blocks until a status confirms the request.
    pub fn wait(&self, request: u64, limit: Duration) -> io::Result<Status> {
        let start = Instant::now();
        while let Some(left) = limit.checked_sub(start.elapsed()) {
            wait::for_any(&mut [wait::readable(self)], Some(left))?;
            if let Some(status) = self.receive()?.filter(|status| status.handled >= request) {
                return Ok(status);
            }
        }
        Err(io::Error::new(io::ErrorKind::TimedOut, "the screen process does not respond"))
    }
}

impl AsFd for Control {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

fn existing(drive: usize) -> io::Result<usize> {
    if drive >= DRIVES {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, format!("a VM has only {DRIVES} CD drives")));
    }
    Ok(drive)
}

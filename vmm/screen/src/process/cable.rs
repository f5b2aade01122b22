//! The connection over which a privileged process hands the devices for one socket to the confined one.
//!
//! No third process ever holds such a descriptor, because closing the last one can wait for the device.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};

use nix::sys::socket::{MsgFlags, Shutdown};

use super::descriptors;

/// The state of the latest device. The confined process has closed its descriptor before it reports the last two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CableEvent {
    Attached,
    /// The device is gone, or the cable has ended.
    Detached,
    /// The device could not be claimed, with this `errno`.
    Refused(u8),
}

/// Either end.
#[derive(Debug)]
pub struct Cable(OwnedFd);

impl Cable {
    pub fn pair() -> io::Result<(Self, Self)> {
        descriptors::pair().map(|(one, other)| (Self(one), Self(other)))
    }

    /// Hands over an open device of usbfs. Call it again only after the previous one was detached or refused.
    pub fn plug(&self, device: BorrowedFd) -> io::Result<()> {
        descriptors::send(self, &[0], &[device]).map(drop)
    }

    /// Makes the other process detach its device and close the cable.
    pub fn end(&self) {
        // It cannot fail for a Unix socket.
        let _ = nix::sys::socket::shutdown(self.0.as_raw_fd(), Shutdown::Write);
    }

    /// The next event, without blocking. After an error, the other process has closed the cable.
    pub fn event(&self) -> io::Result<Option<CableEvent>> {
        let mut bytes = [0; 2];
        match (
            descriptors::if_ready(descriptors::receive_bytes(self, &mut bytes, MsgFlags::MSG_DONTWAIT))?,
            bytes,
        ) {
            (None, _) => Ok(None),
            (Some(2), [0, _]) => Ok(Some(CableEvent::Attached)),
            (Some(2), [1, _]) => Ok(Some(CableEvent::Detached)),
            (Some(2), [_, errno]) => Ok(Some(CableEvent::Refused(errno))),
            (Some(_), _) => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    pub(super) fn report(&self, event: CableEvent) {
        let bytes = match event {
            CableEvent::Attached => [0, 0],
            CableEvent::Detached => [1, 0],
            CableEvent::Refused(errno) => [2, errno],
        };
        // The next `take_device` notices that the other process has ended.
        let _ = descriptors::send(self, &bytes, &[]);
    }

    /// The next device, without blocking. After an error, the cable has ended.
    pub(super) fn take_device(&self) -> io::Result<Option<OwnedFd>> {
        let received = descriptors::if_ready(descriptors::receive(self, &mut [0], MsgFlags::MSG_DONTWAIT))?;
        received
            .map(|(_, mut files)| files.pop().ok_or_else(|| io::ErrorKind::UnexpectedEof.into()))
            .transpose()
    }
}

impl From<OwnedFd> for Cable {
    fn from(socket: OwnedFd) -> Self {
        Self(socket)
    }
}

impl AsFd for Cable {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

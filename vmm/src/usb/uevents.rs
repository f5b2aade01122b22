//! The kernel's notices about devices. They need no udev, and serve only as a reason to read sysfs again.

use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd, RawFd};

use nix::errno::Errno;
use nix::sys::socket::{self, AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType};

const KERNEL_GROUP: u32 = 1;
const USB: &[u8] = b"SUBSYSTEM=usb";

pub struct Uevents(OwnedFd);

impl Uevents {
    pub fn listen() -> io::Result<Self> {
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let socket = socket::socket(
            AddressFamily::Netlink,
            SockType::Datagram,
            flags,
            SockProtocol::NetlinkKObjectUEvent,
        )?;
        socket::bind(socket.as_raw_fd(), &NetlinkAddr::new(0, KERNEL_GROUP))?;
        Ok(Self(socket))
    }

    /// Reads all notices that have arrived, and returns whether a USB device may have changed.
    pub fn take(&self) -> bool {
        let (mut notice, mut has_changed) = ([0; 4096], false);
        loop {
            has_changed |= match socket::recv(self.0.as_raw_fd(), &mut notice, MsgFlags::empty()) {
                Ok(length) => notice[..length].split(|byte| *byte == 0).any(|pair| pair == USB),
                // Notices were lost.
                Err(Errno::ENOBUFS) => true,
                Err(_) => return has_changed,
            };
        }
    }
}

impl AsFd for Uevents {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl AsRawFd for Uevents {
    fn as_raw_fd(&self) -> RawFd {
        self.0.as_raw_fd()
    }
}

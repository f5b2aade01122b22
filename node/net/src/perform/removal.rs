//! Removes an interface without waiting until the kernel has freed it. The interface is gone after about a millisecond, but the
//! response takes tens of milliseconds, for which a starting VM would wait.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use netlink_packet_route::RouteNetlinkMessage as Message;
use nix::errno::Errno;
use nix::libc;
use nix::net::if_::if_nametoindex;

use crate::netlink::Netlink;

const POLL: Duration = Duration::from_micros(500);

/// Returns when the interface no longer exists. The kernel completes the removal before it accepts any other change.
pub(super) fn remove(name: &str) -> io::Result<()> {
    let number = match if_nametoindex(name) {
        Err(Errno::ENODEV) => return Ok(()),
        number => number?,
    };
    let (mut netlink, (sender, response)) = (Netlink::open()?, mpsc::channel());
    thread::Builder::new()
        .name("remove-link".to_owned())
        .spawn(move || sender.send(netlink.change(Message::DelLink(super::link(number)), 0)).is_ok())?;
    loop {
        match response.recv_timeout(POLL) {
            Ok(Err(error)) if error.raw_os_error() == Some(libc::ENODEV) => return Ok(()),
            Ok(result) => return result,
            Err(RecvTimeoutError::Timeout) if if_nametoindex(name) == Err(Errno::ENODEV) => return Ok(()),
            Err(RecvTimeoutError::Timeout) => {}
            Err(error @ RecvTimeoutError::Disconnected) => return Err(io::Error::other(error)),
        }
    }
}

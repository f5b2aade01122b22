//! Notices changes of the host's interfaces and IPv4 addresses, such as a lost carrier or a new bridge.

use std::io;

use netlink_sys::{Socket, SocketAddr};
use nix::libc;
use tokio::io::unix::AsyncFd;

/// A subscription to the kernel's notifications.
pub struct LinkWatch(Option<AsyncFd<Socket>>);

impl LinkWatch {
    /// Subscribes. If the kernel refuses that, the watch logs it and reports no changes.
    pub fn open() -> Self {
        let socket = subscribe().inspect_err(|error| {
            tracing::warn!(%error, "cannot watch the interfaces of this host, so their changes are noticed late");
        });
        Self(socket.ok())
    }

    /// Completes if anything has changed since it last completed.
    pub async fn changed(&self) {
        let Some(socket) = &self.0 else { return std::future::pending().await };
        let Ok(mut ready) = socket.readable().await else { return std::future::pending().await };
        // The content does not matter, and neither do notifications that did not fit into the queue.
        let discard_one = || match socket.get_ref().recv(&mut [0], 0) {
            Ok(_) => true,
            Err(error) => error.raw_os_error() == Some(libc::ENOBUFS),
        };
        while discard_one() {}
        ready.clear_ready();
    }
}

fn subscribe() -> io::Result<AsyncFd<Socket>> {
    let socket = Socket::new(libc::NETLINK_ROUTE)?;
    socket.bind(&SocketAddr::new(0, (libc::RTMGRP_LINK | libc::RTMGRP_IPV4_IFADDR) as u32))?;
    socket.set_nonblocking(true)?;
    // SAFETY: The socket owns its descriptor, and is never replaced.
    Ok(unsafe { AsyncFd::register(socket) }?)
}

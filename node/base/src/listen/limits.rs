//! Limits that keep one client from harming the others.

use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// Bounds on the clients of one listener.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Time for the head of a request; a slower client is disconnected, and so is an idle one.
    pub head: Duration,
    /// Most open connections. A further one takes the place of an idle one, and waits while all are busy.
    pub connections: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { head: Duration::from_secs(30), connections: 2048 }
    }
}

impl Limits {
    /// The limits where this process may open as many files as the host allows, which it does from now on. The connections of
    /// both services take half of them at most: the log of the cluster must never lack one.
    pub fn of_this_host() -> Self {
        let files = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(_, most)| {
            setrlimit(Resource::RLIMIT_NOFILE, most, most)?;
            Ok(most)
        });
        let limits = Self::default();
        let connections = files.map_or(limits.connections, |files| {
            usize::try_from(files / 4).map_or(limits.connections, |most| most.min(limits.connections))
        });
        Self { connections, ..limits }
    }
}

/// Largest head of a request, in bytes: its first line and its headers. `hyper` accepts up to twice as much if it arrives at once.
pub const HEAD_BYTES: usize = 64 << 10;

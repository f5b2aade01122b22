//! The connection by which the daemon holds back a shim that it has started ahead of its run.
//!
//! The shim stops twice: before it touches the VM's directory, and before it records the run. Each time, it sends a byte and
//! waits for one. If the connection closes instead, the shim ends, and the run has not begun.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The shim's end.
pub(super) struct Gate(UnixStream);

impl Gate {
    pub fn on_stdin() -> Result<Self, String> {
        let socket = io::stdin().as_fd().try_clone_to_owned();
        Ok(Self(socket.map_err(|e| format!("cannot use the connection to holmd: {e}"))?.into()))
    }

    /// Blocks until the daemon lets the shim continue.
    pub fn pass(&self) -> Result<(), String> {
        let mut socket = &self.0;
        let passed = socket.write_all(&[0]).and_then(|()| socket.read_exact(&mut [0]));
        passed.map_err(|_| "holmd cancelled the start before the guest ran".to_owned())
    }
}

/// The daemon's end.
pub struct Opener(tokio::net::UnixStream);

impl Opener {
    /// Also returns the standard input for the shim.
    pub fn pair() -> io::Result<(Self, OwnedFd)> {
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_nonblocking(true)?;
        Ok((Self(tokio::net::UnixStream::from_std(ours)?), theirs.into()))
    }

    /// Waits until the shim has stopped, and lets it continue. Fails if the shim has ended.
    pub async fn open(&mut self) -> io::Result<()> {
        self.0.read_u8().await?;
        self.0.write_u8(0).await
    }
}

//! One command to the guest's agent, on a connection of its own. Nothing here blocks.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::sys::socket::{AddressFamily, SockFlag, SockType, UnixAddr, connect, socket};

use crate::confinement::sockets::Pinned;
use crate::guest_agent::{PORT, REPLY_BYTES_MAX};

/// A guest without a vsock driver never responds.
const CONNECT_PATIENCE: Duration = Duration::from_secs(3);

pub struct AgentCall {
    stream: UnixStream,
    /// The command and its time limit, until the guest has accepted the connection.
    unsent: Option<(&'static str, Duration)>,
    received: Vec<u8>,
    pub deadline: Instant,
}

#[derive(Debug, PartialEq, Eq)]
pub enum CallError {
    /// The agent has not received the command.
    Unreached,
    /// The command may have an effect.
    NoReply,
}

impl AgentCall {
    pub fn begin(path: &Path, command: &'static str, patience: Duration, now: Instant) -> io::Result<Self> {
        let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
        let descriptor = socket(AddressFamily::Unix, SockType::Stream, flags, None)?;
        let pinned = Pinned::open(path)?;
        connect(descriptor.as_raw_fd(), &UnixAddr::new(&pinned.path())?)?;
        let mut stream = UnixStream::from(descriptor);
        stream.write_all(format!("CONNECT {PORT}\n").as_bytes())?;
        Ok(Self {
            stream,
            unsent: Some((command, patience)),
            received: Vec::new(),
            deadline: now + CONNECT_PATIENCE,
        })
    }

    pub fn descriptor(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }

    /// The agent's reply, or `None` while the call continues.
    pub fn advance(&mut self, now: Instant) -> Option<Result<String, CallError>> {
        let error = if self.unsent.is_some() { CallError::Unreached } else { CallError::NoReply };
        let line = match self.read_line() {
            Ok(Some(line)) => line,
            Ok(None) if now < self.deadline => return None,
            Ok(None) | Err(_) => return Some(Err(error)),
        };
        let Some((command, patience)) = self.unsent.take() else { return Some(Ok(line)) };
        self.deadline = now + patience;
        let request = format!("{{\"execute\":\"{command}\"}}\n");
        // The buffer of the socket is empty, so the write is complete or fails.
        (!line.starts_with("OK ") || self.stream.write_all(request.as_bytes()).is_err()).then_some(Err(error))
    }

    fn read_line(&mut self) -> io::Result<Option<String>> {
        let mut buffer = [0; 4096];
        while self.received.len() <= REPLY_BYTES_MAX {
            let read = match self.stream.read(&mut buffer) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(length) => &buffer[..length],
                Err(e) if matches!(e.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {
                    return Ok(None);
                }
                Err(e) => return Err(e),
            };
            let end = read.iter().position(|byte| *byte == b'\n');
            self.received.extend(&read[..end.unwrap_or(read.len())]);
            if end.is_some() {
                return Ok(Some(String::from_utf8_lossy(&std::mem::take(&mut self.received)).into_owned()));
            }
        }
        Err(io::ErrorKind::InvalidData.into())
    }
}

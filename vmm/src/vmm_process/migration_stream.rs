//! Cloud Hypervisor's migration protocol, and the API calls that begin it.
//!
//! A request is a header of 16 bytes and a payload. The length of `Memory` covers only its table of ranges, and the
//! pages follow uncounted. Every request gets a response of 16 bytes, which carries no reason for a refusal.

use std::io;
use std::path::Path;

use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;

use super::client::Call;
use crate::migration::channel::{MAX_PAYLOAD_BYTES, STEP_PATIENCE, within};

/// The VMM's own time limit, which must never be reached. The relay decides when to give up.
const VMM_TIMEOUT_S: u64 = 30 * 24 * 60 * 60;
const STATUS_OK: u16 = 1;

/// The call that makes a VMM connect to `socket` and send its guest.
pub fn send_call(socket: &Path, downtime_ms: u64) -> Call {
    let body = json!({
        "destination_url": format!("unix:{}", socket.display()),
        "downtime_ms": downtime_ms.max(1),
        "timeout_s": VMM_TIMEOUT_S,
        "timeout_strategy": "Cancel",
        "connections": 1,
    });
    Call::SendMigration(body.to_string())
}

/// The call that makes a VMM listen on `socket`. The VMM responds to no other call until the migration has ended.
pub fn receive_call(socket: &Path) -> Call {
    Call::ReceiveMigration(json!({"receiver_url": format!("unix:{}", socket.display())}).to_string())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    Start = 1,
    Config = 2,
    State = 3,
    Memory = 4,
    /// Ends the migration of a running guest. A receiver would resume it.
    Complete = 5,
    CompletePaused = 8,
}

#[derive(Clone, Copy, Debug)]
pub struct Request {
    pub command: Command,
    /// Contains the version of the protocol in `Start`.
    pub options: [u8; 6],
    pub length: usize,
}

impl Request {
    pub fn new(command: Command, length: usize) -> Self {
        Self { command, options: [0; 6], length }
    }
}

/// The migration socket of a VMM. Every operation has a deadline.
pub struct Stream(BufReader<UnixStream>);

impl Stream {
    pub fn new(socket: UnixStream) -> Self {
        Self(BufReader::with_capacity(64 << 10, socket))
    }

    pub fn into_socket(self) -> UnixStream {
        self.0.into_inner()
    }

    /// Reads the next header from a source.
    pub async fn request(&mut self) -> io::Result<Request> {
        use Command::*;
        let (code, options, length) = self.header().await?;
        let known = [Start, Config, State, Memory, Complete, CompletePaused];
        match (known.into_iter().find(|command| *command as u16 == code), usize::try_from(length)) {
            (Some(command), Ok(length @ ..=MAX_PAYLOAD_BYTES)) => Ok(Request { command, options, length }),
            _ => Err(io::Error::other(format!("unsupported request {code} of {length} bytes"))),
        }
    }

    /// Reads the payload of a request that [`request`](Self::request) returned.
    pub async fn payload(&mut self, request: Request) -> io::Result<Vec<u8>> {
        let mut payload = vec![0; request.length];
        self.read(&mut payload).await.map(|()| payload)
    }

    pub async fn read(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        within(STEP_PATIENCE, self.0.read_exact(buffer)).await.map(drop)
    }

    /// Lets a source continue with its next request.
    pub async fn confirm(&mut self) -> io::Result<()> {
        self.write_header(STATUS_OK, [0; 6], 0).await
    }

    /// Sends a request to a receiver, and returns whether it was accepted.
    pub async fn call(&mut self, request: Request, payload: &[u8]) -> io::Result<bool> {
        self.write_header(request.command as u16, request.options, request.length).await?;
        within(STEP_PATIENCE, self.0.write_all(payload)).await?;
        Ok(self.header().await?.0 == STATUS_OK)
    }

    async fn header(&mut self) -> io::Result<(u16, [u8; 6], u64)> {
        let mut header = [0; 16];
        self.read(&mut header).await?;
        let [low, high, a, b, c, d, e, f, length @ ..] = header;
        Ok((u16::from_le_bytes([low, high]), [a, b, c, d, e, f], u64::from_le_bytes(length)))
    }

    async fn write_header(&mut self, code: u16, options: [u8; 6], length: usize) -> io::Result<()> {
        let header = [&code.to_le_bytes()[..], &options, &(length as u64).to_le_bytes()].concat();
        within(STEP_PATIENCE, self.0.write_all(&header)).await
    }
}

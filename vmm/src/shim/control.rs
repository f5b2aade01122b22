//! `shim.sock`: takes requests line by line, remembers which client waits for what, and sends status lines. A
//! client that is slow or sends rubbish is dropped; the shim waits for none.

use std::io::{self, IoSliceMut, Write};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::time::{Duration, Instant};

use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg};

use super::agent::AgentRequest;
use super::poll::{PollSet, Token};
use super::protocol::{Endpoint, Op, Request, Status, TAG_NOT_UNDERSTOOD, VERSION};
use super::{migration, screen};
use crate::lease::Lease;
use crate::vm_state::Phase;

/// Clients at once. The daemon has two or three.
const MAX_CLIENTS: usize = 32;
/// Longest request. The largest real one lists the USB devices.
const LINE_LIMIT: usize = 16 << 10;
/// How long a status request waits for the VMM's answer before the status says that it is missing.
pub const PROBE_PATIENCE: Duration = Duration::from_secs(2);

/// The control socket and its clients.
pub struct Control {
    listener: UnixListener,
    clients: Vec<Client>,
    next_id: u64,
}

struct Client {
    id: u64,
    stream: UnixStream,
    received: Vec<u8>,
    /// The latest descriptor that came with a request.
    descriptor: Option<OwnedFd>,
    waits_for: Option<Wait>,
    watches: bool,
}

/// The event that a client waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wait {
    Probe { until: Instant },
    Start,
}

/// A request that the shim itself has to act on.
#[derive(Debug)]
pub enum ShimRequest {
    /// Ask the VMM how it is.
    Probe,
    Stop {
        timeout: Duration,
    },
    Kill,
    /// Bind the run to `lease`, and answer `client` when that is in force or refused.
    Arm {
        client: u64,
        lease: Lease,
    },
    /// Free the run from its lease, and answer `client`.
    Disarm {
        client: u64,
    },
    /// Pause the guest while `client` is there, and answer it.
    Pause {
        client: u64,
        limit: Duration,
    },
    /// Begin or end a user's pause, and respond to `client`.
    SetPaused {
        client: u64,
        paused: bool,
    },
    /// Call the VMM, and send its response to `client`.
    Forward {
        client: u64,
        endpoint: Endpoint,
        body: String,
    },
    Agent {
        client: u64,
        request: AgentRequest,
    },
    Migration {
        client: u64,
        request: migration::Request,
    },
    Screen {
        client: u64,
        request: screen::Request,
    },
}

impl Control {
    /// Serves `listener`.
    pub fn new(listener: UnixListener) -> io::Result<Self> {
        listener.set_nonblocking(true)?;
        Ok(Self { listener, clients: Vec::new(), next_id: 0 })
    }

    /// Registers the listener and the clients.
    pub fn register<'a>(&'a self, set: &mut PollSet<'a>) {
        set.add(Token::ControlListener, self.listener.as_fd(), true, false);
        for client in &self.clients {
            set.add(Token::ControlClient(client.id), client.stream.as_fd(), true, false);
        }
    }

    /// When the next client must get its answer, with or without the VMM's.
    pub fn deadline(&self) -> Option<Instant> {
        self.clients
            .iter()
            .filter_map(|c| match c.waits_for {
                Some(Wait::Probe { until }) => Some(until),
                Some(Wait::Start) | None => None,
            })
            .min()
    }

    /// Accepts new clients.
    pub fn accept(&mut self) {
        while let Ok((stream, _)) = self.listener.accept() {
            if self.clients.len() >= MAX_CLIENTS || stream.set_nonblocking(true).is_err() {
                continue;
            }
            self.next_id += 1;
            self.clients.push(Client {
                id: self.next_id,
                stream,
                received: Vec::new(),
                descriptor: None,
                waits_for: None,
                watches: false,
            });
        }
    }

    /// Reads requests of one client; answers those that it can at once, and returns the demands that the shim
    /// has to act on.
    pub fn serve_client(&mut self, id: u64, status: &Status, now: Instant) -> Vec<ShimRequest> {
        let Some(client) = self.clients.iter_mut().find(|c| c.id == id) else { return Vec::new() };
        let (lines, mut open) = client.read_lines();
        let mut demands = Vec::new();
        for line in lines {
            open &= match serde_json::from_slice::<Request>(&line) {
                Ok(Request { op, .. }) => client.take(op, status, now, &mut demands),
                Err(e) => {
                    let error = Some(format!("{TAG_NOT_UNDERSTOOD} by protocol version {VERSION}: {e}"));
                    client.send(&Status { error, ..status.clone() })
                }
            };
        }
        if !open {
            self.clients.retain(|c| c.id != id);
        }
        demands
    }

    /// Sends the status to clients that watch, and to clients that waited for the start if it is over.
    pub fn publish(&mut self, status: &Status) {
        let started = status.phase != Phase::Starting;
        self.clients.retain_mut(|client| {
            let due = client.watches || (started && client.waits_for == Some(Wait::Start));
            if started && client.waits_for == Some(Wait::Start) {
                client.waits_for = None;
            }
            !due || client.send(status)
        });
    }

    /// Whether the client is still connected.
    pub fn has(&self, client: u64) -> bool {
        self.clients.iter().any(|one| one.id == client)
    }

    /// Answers one client.
    pub fn answer(&mut self, client: u64, status: &Status) {
        self.clients.retain_mut(|one| one.id != client || one.send(status));
    }

    /// Answers clients that waited for the VMM's answer: all of them when it came, else the clients whose
    /// time is over.
    pub fn answer_probes(&mut self, status: &Status, now: Instant, answered: bool) {
        self.clients.retain_mut(|client| match client.waits_for {
            Some(Wait::Probe { until }) if answered || now >= until => {
                client.waits_for = None;
                client.send(status)
            }
            _ => true,
        });
    }
}

impl Client {
    fn take(&mut self, op: Op, status: &Status, now: Instant, demands: &mut Vec<ShimRequest>) -> bool {
        let client = self.id;
        let for_screen = |demands: &mut Vec<_>, request| {
            demands.push(ShimRequest::Screen { client, request });
            true
        };
        let mut migrate = |request| {
            demands.push(ShimRequest::Migration { client, request });
            true
        };
        match op {
            Op::HoldReceiver => migrate(migration::Request::HoldReceiver),
            Op::KeepIncoming { paused_at_ns } => migrate(migration::Request::KeepIncoming { paused_at_ns }),
            Op::ResumeIncoming { paused } => {
                self.watches = true;
                migrate(migration::Request::ResumeIncoming { paused })
            }
            Op::HoldSource => migrate(migration::Request::HoldSource { socket: self.descriptor.take() }),
            Op::ReleaseSource => migrate(migration::Request::ReleaseSource),
            Op::Status => {
                self.waits_for = Some(Wait::Probe { until: now + PROBE_PATIENCE });
                demands.push(ShimRequest::Probe);
                true
            }
            Op::AwaitStart if status.phase != Phase::Starting => self.send(status),
            Op::AwaitStart => {
                self.waits_for = Some(Wait::Start);
                true
            }
            Op::Watch => {
                self.watches = true;
                self.send(status)
            }
            Op::Stop { timeout_s } => {
                demands.push(ShimRequest::Stop { timeout: Duration::from_secs(timeout_s.into()) });
                self.send(status)
            }
            Op::Kill => {
                demands.push(ShimRequest::Kill);
                self.send(status)
            }
            Op::Arm { file, lease } => {
                demands.push(ShimRequest::Arm { client: self.id, lease: Lease { file, id: lease } });
                true
            }
            Op::Disarm => {
                demands.push(ShimRequest::Disarm { client: self.id });
                true
            }
            Op::Pause { limit_ms } => {
                demands.push(ShimRequest::Pause { client: self.id, limit: Duration::from_millis(limit_ms) });
                true
            }
            Op::Freeze { limit_ms } => {
                let request = AgentRequest::Freeze { limit: Duration::from_millis(limit_ms) };
                demands.push(ShimRequest::Agent { client, request });
                true
            }
            Op::PingScreen => for_screen(demands, screen::Request::Ping) && self.send(status),
            Op::SetCd { drive, iso } => {
                for_screen(demands, screen::Request::SetCd { drive, iso, file: self.descriptor.take() })
            }
            Op::SetUsb { devices } => for_screen(demands, screen::Request::SetUsb { devices }),
            Op::ReleaseUsb => for_screen(demands, screen::Request::ReleaseUsb),
            Op::SaveDisplay | Op::LoadDisplay => {
                let (is_load, file) = (op == Op::LoadDisplay, self.descriptor.take());
                for_screen(demands, screen::Request::CopyDisplay { is_load, file })
            }
            Op::GuestInterfaces => {
                demands.push(ShimRequest::Agent { client, request: AgentRequest::Interfaces });
                true
            }
            Op::SetPaused { paused } => {
                self.watches = true;
                demands.push(ShimRequest::SetPaused { client: self.id, paused });
                true
            }
            Op::Forward { endpoint, body } => {
                demands.push(ShimRequest::Forward { client: self.id, endpoint, body });
                true
            }
        }
    }

    /// Whole lines received, and whether the client is still there.
    fn read_lines(&mut self) -> (Vec<Vec<u8>>, bool) {
        let mut buffer = [0; 1024];
        let open = loop {
            match self.read(&mut buffer) {
                Ok(0) => break false,
                Ok(n) => self.received.extend_from_slice(&buffer[..n]),
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => break e.kind() == io::ErrorKind::WouldBlock,
            }
            if self.received.len() > LINE_LIMIT {
                break false;
            }
        };
        let mut lines = Vec::new();
        while let Some(end) = self.received.iter().position(|b| *b == b'\n') {
            lines.push(self.received.drain(..=end).collect());
        }
        (lines, open)
    }

    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (mut data, mut space) = ([IoSliceMut::new(buffer)], nix::cmsg_space!(RawFd));
        let flags = MsgFlags::MSG_CMSG_CLOEXEC;
        let message = recvmsg::<()>(self.stream.as_raw_fd(), &mut data, Some(&mut space), flags)?;
        for control in message.cmsgs()? {
            let ControlMessageOwned::ScmRights(descriptors) = control else { continue };
            for descriptor in descriptors {
                // SAFETY: the kernel has just created this descriptor for this process.
                self.descriptor = Some(unsafe { OwnedFd::from_raw_fd(descriptor) });
            }
        }
        Ok(message.bytes)
    }

    /// Sends a line; false when it does not fit the socket, because the client does not read.
    fn send(&mut self, status: &Status) -> bool {
        let Ok(mut line) = serde_json::to_vec(status) else { return false };
        line.push(b'\n');
        self.stream.write_all(&line).is_ok()
    }
}

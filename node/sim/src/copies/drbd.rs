//! The simulated DRBD 8.4 on three hosts, with protocol C, `on-io-error=detach` and `on-no-data-accessible=suspend-io`.
//!
//! A copy's content is reduced to whether it has every acknowledged write. Its UUIDs are reduced to whether it has
//! begun a new data generation since the last resynchronisation. Methods that return `None` were refused.

mod handshake;

use super::record::NodeId;
use super::status::DiskState::{self, Consistent, Diskless, Inconsistent, Outdated, Unknown, UpToDate};
use super::status::{Link, Status};

/// The raw file and the metadata of a copy. Both remain unchanged while the copy is detached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Files {
    /// The copy has every flushed write.
    pub complete: bool,
    /// Some flushed writes are only in the host's cache.
    pub cached: bool,
    /// The disk state after the next attach.
    pub state: DiskState,
    /// The copy has begun a new data generation.
    pub ahead: bool,
    /// The copy was detached or lost power while it was primary.
    pub crashed: bool,
}

impl Files {
    const EMPTY: Self =
        Self { complete: false, cached: false, state: Inconsistent, ahead: false, crashed: false };
}

/// The resource on one host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Device {
    pub status: Status,
    pub files: Option<Files>,
    discard: bool,
    /// The peer has begun a new data generation for this diskless primary.
    overtaken: bool,
    /// I/O was resumed without a disk. DRBD accepts no data until the resource is secondary.
    pub refuses_data: bool,
}

impl Device {
    const DOWN: Self =
        Self { status: Status::DOWN, files: None, discard: false, overtaken: false, refuses_data: false };
}

/// The resources on all hosts, by node number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Drbd(pub [Device; 3]);

impl Drbd {
    /// Two equal, connected copies on the first two hosts. The first is primary.
    pub fn mirrored() -> Self {
        let device = |primary, peer| {
            let link = Link::Connected(NodeId(peer as u64));
            let status = Status { primary, link, disk: UpToDate, peer_disk: UpToDate, ..Status::DOWN };
            Device {
                status,
                files: Some(Files { complete: true, state: Consistent, ..Files::EMPTY }),
                ..Device::DOWN
            }
        };
        Self([device(true, 1), device(false, 0), Device::DOWN])
    }

    pub fn status(&self, n: usize) -> Status {
        self.0[n].status
    }

    /// The host to which `n` is connected.
    pub fn peer(&self, n: usize) -> Option<usize> {
        self.status(n).link.peer().filter(|_| self.status(n).connected()).map(|node| node.0 as usize)
    }

    pub fn complete(&self, n: usize) -> bool {
        self.0[n].files.is_some_and(|files| files.complete)
    }

    pub fn ahead(&self, n: usize) -> bool {
        self.0[n].files.is_some_and(|files| files.ahead)
    }

    /// The host whose copy serves the reads of `n`.
    pub fn source(&self, n: usize) -> Option<usize> {
        [Some(n), self.peer(n)].into_iter().flatten().find(|host| self.status(*host).disk == UpToDate)
    }

    /// Acknowledges a flushed write on every attached copy that `n` reaches. The flush does not wait for the peer's.
    pub fn write(&mut self, n: usize, synchronous: bool) {
        let peer = self.peer(n);
        for host in 0..3 {
            let reached = (host == n || Some(host) == peer) && self.status(host).disk != Diskless;
            self.edit(host, |files| {
                files.complete &= reached;
                files.cached = reached && host != n && !synchronous;
            });
        }
    }

    /// Attaches the files of a host that is not connected. A primary refuses an older data generation.
    pub fn attach(&mut self, n: usize) -> Option<()> {
        let device = &mut self.0[n];
        (!device.overtaken && !device.refuses_data).then_some(())?;
        let (state, primary) = (device.files.get_or_insert(Files::EMPTY).state, device.status.primary);
        device.status.fencing = !primary;
        self.set_disk(n, if primary && state == Consistent { UpToDate } else { state });
        Some(())
    }

    /// Detaches a disk after an error. I/O continues on the other copy, which begins a new data generation.
    pub fn detach(&mut self, n: usize) {
        self.mark_crashed(n);
        self.set_disk(n, Diskless);
        if let Some(peer) = self.peer(n) {
            self.outlive(peer, n);
        }
    }

    pub fn power_off(&mut self, n: usize) {
        self.mark_crashed(n);
        if let Some(peer) = self.peer(n) {
            self.lose_link(peer);
        }
        self.edit(n, |files| (files.complete, files.cached) = (files.complete && !files.cached, false));
        self.0[n] = Device { files: self.0[n].files, ..Device::DOWN };
    }

    pub fn connect(&mut self, n: usize, peer: NodeId, discard: bool) {
        (self.0[n].status.link, self.0[n].discard) = (Link::Connecting(peer), discard);
    }

    pub fn break_link(&mut self, n: usize) {
        if let Some(peer) = self.peer(n) {
            self.lose_link(n);
            self.lose_link(peer);
        }
    }

    pub fn disconnect(&mut self, n: usize) {
        self.break_link(n);
        (self.0[n].status.link, self.0[n].discard) = (Link::StandAlone, false);
    }

    /// A secondary disconnects without `--force`. It marks itself `Outdated`, and the primary continues.
    pub fn leave(&mut self, n: usize) -> Option<()> {
        let peer = self.peer(n)?;
        (self.status(n).mirrored() && !self.status(n).primary && self.status(peer).primary).then_some(())?;
        self.set_disk(n, Outdated);
        self.outlive(peer, n);
        self.disconnect(n);
        Some(())
    }

    pub fn promote(&mut self, n: usize, two_primaries: bool) -> Option<()> {
        let status = self.status(n);
        if let Some(peer) = self.peer(n) {
            (status.has_data() && (two_primaries || !self.status(peer).primary)).then_some(())?;
            self.0[n].status.primary = true;
            self.outlive(n, peer);
            self.outlive(peer, n);
        } else {
            let fenced = !status.fencing || matches!(status.peer_disk, Inconsistent | Outdated);
            (fenced && matches!(status.disk, Consistent | UpToDate)).then_some(())?;
            self.0[n].status.primary = true;
            self.set_disk(n, UpToDate);
            self.edit(n, |files| files.ahead = true);
        }
        self.0[n].discard = false;
        Some(())
    }

    pub fn demote(&mut self, n: usize) -> Option<()> {
        let device = &mut self.0[n];
        (!device.status.held).then_some(())?;
        (device.status.primary, device.overtaken, device.refuses_data) = (false, false, false);
        Some(())
    }

    pub fn resume(&mut self, n: usize) {
        if std::mem::take(&mut self.0[n].status.held) {
            let attached = self.status(n).disk != Diskless;
            self.edit(n, |files| files.ahead |= attached);
            self.0[n].refuses_data = !attached;
        }
    }

    /// Begins a new data generation on `n` if a primary can write to it but not to `other`.
    fn outlive(&mut self, n: usize, other: usize) {
        let (own, lost) = (self.status(n), self.status(other));
        if own.disk == UpToDate && matches!(lost.disk, Diskless | Outdated) && (own.primary || lost.primary) {
            self.edit(n, |files| files.ahead = true);
            self.0[other].overtaken = lost.primary;
        }
    }

    fn lose_link(&mut self, n: usize) {
        let status = &mut self.0[n].status;
        status.link = status.link.peer().map_or(Link::StandAlone, Link::Connecting);
        if !matches!(status.peer_disk, Inconsistent | Outdated) {
            status.peer_disk = Unknown;
        }
        let attached = status.primary && status.disk != Diskless;
        status.held = attached && status.fencing && status.peer_disk == Unknown;
        if attached && !status.held && status.disk == UpToDate {
            self.edit(n, |files| files.ahead = true);
        }
    }

    fn set_disk(&mut self, n: usize, state: DiskState) {
        self.0[n].status.disk = state;
        if state != Diskless {
            self.edit(n, |files| files.state = if state == UpToDate { Consistent } else { state });
        }
        if let Some(peer) = self.peer(n) {
            self.0[peer].status.peer_disk = state;
        }
    }

    fn mark_crashed(&mut self, n: usize) {
        let writing = self.status(n).primary && self.status(n).disk != Diskless;
        self.edit(n, |files| files.crashed |= writing);
    }

    fn edit(&mut self, n: usize, change: impl FnOnce(&mut Files)) {
        self.0[n].files.as_mut().map(change);
    }
}

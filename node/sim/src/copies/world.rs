//! One state of the model, and the safety checks on it.

use super::drbd::Drbd;
use super::plan::Step;
use super::record::{AttachmentId, Command, CopyState, Generation, Member, NodeId, Record, Ticket};
use super::status::{DiskState, Observation};

/// A broken promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Violation {
    /// No copy has every flushed write.
    WriteLost,
    /// A copy that lacks a flushed write was promoted, or serves a guest.
    StaleCopyUsed,
    /// The VM does not run with two verified copies after the faults have ended.
    NoRepair,
    /// The VM does not run although one node with a complete copy should be enough.
    NoFailover,
}

/// The condition of a host's storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Storage {
    Working,
    Failed,
    Hanging,
}

/// A host, apart from its DRBD resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Host {
    pub on: bool,
    /// The daemon and the shim are dead, although the host is on.
    pub unattended: bool,
    pub storage: Storage,
    pub leased: bool,
    pub guest: bool,
    pub peer_overdue: bool,
    /// The daemon has stopped waiting for its peer to step down.
    pub peer_keeps_role: bool,
    /// The replica's record. It is `None` until the process has caught up.
    pub replica: Option<Record>,
    /// A step that was decided and is not yet performed.
    pub decided: Option<Step>,
    /// Proposals that may still be committed, even after the host has lost power.
    pub proposals: [Option<Command>; 2],
    pub attachment: AttachmentId,
    pub ticket: Ticket,
}

/// Three hosts, their DRBD resources and the Raft log, which is reduced to its latest record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct World {
    pub record: Record,
    /// An earlier record.
    pub backup: Record,
    pub hosts: [Host; 3],
    pub drbd: Drbd,
    pub link_cut: bool,
    /// The owner must give up its peer.
    pub isolating: bool,
    /// The host that alone has the latest write, although DRBD's metadata does not show it.
    pub unmarked: Option<usize>,
    pub stale_promoted: bool,
}

impl Host {
    pub fn has_daemon(&self) -> bool {
        self.on && !self.unattended
    }
}

/// The id of a host's node.
pub fn node(n: usize) -> NodeId {
    NodeId(n as u64)
}

impl World {
    /// The VM runs on A, with verified copies on A and B.
    pub fn running() -> Self {
        let attachment = AttachmentId(0);
        let member = |n| Member { node: node(n), state: CopyState::Verified, attachment: Some(attachment) };
        let record = Record {
            generation: Generation(0),
            members: [member(0), member(1)],
            owner: Some(node(0)),
            destination: None,
            run: true,
            clean: false,
            in_doubt: false,
            admission: None,
        };
        let host = Host {
            on: true,
            unattended: false,
            storage: Storage::Working,
            leased: true,
            guest: false,
            peer_overdue: false,
            peer_keeps_role: false,
            replica: Some(record),
            decided: None,
            proposals: [None; 2],
            attachment,
            ticket: Ticket(0),
        };
        // Tickets are unique across hosts.
        let hosts = [0, 1, 2].map(|n| Host { guest: n == 0, ticket: Ticket(n << 16), ..host });
        let drbd = Drbd::mirrored();
        Self {
            record,
            backup: record,
            hosts,
            drbd,
            link_cut: false,
            isolating: false,
            unmarked: None,
            stale_promoted: false,
        }
    }

    /// The observations of the agent on `n`.
    pub fn observe(&self, n: usize) -> Observation {
        let (host, drbd) = (&self.hosts[n], self.drbd.status(n));
        Observation {
            node: node(n),
            drbd,
            attachment: (drbd.disk != DiskState::Diskless).then_some(host.attachment),
            ticket: host.ticket,
            leased: host.leased,
            guest: host.guest,
            has_files: self.drbd.0[n].files.is_some(),
            storage_usable: host.storage == Storage::Working,
            attach_refused: self.drbd.0[n].refuses_data,
            peer_overdue: host.peer_overdue,
            peer_keeps_role: host.peer_keeps_role,
        }
    }

    /// Whether a guest on `n` can complete I/O.
    pub fn serves(&self, n: usize) -> bool {
        let status = self.drbd.status(n);
        let hanging = |host: usize| self.hosts[host].storage == Storage::Hanging;
        let blocked = status.held || hanging(n) || self.drbd.peer(n).is_some_and(hanging);
        self.hosts[n].guest && status.primary && status.has_data() && !blocked
    }

    /// Whether `n` would read from a copy that lacks a flushed write.
    pub fn reads_stale(&self, n: usize) -> bool {
        self.drbd.source(n).is_some_and(|source| !self.drbd.complete(source))
    }

    /// The safety violation in this state, if there is one.
    pub fn violation(&self) -> Option<Violation> {
        if self.stale_promoted || (0..3).any(|n| self.serves(n) && self.reads_stale(n)) {
            Some(Violation::StaleCopyUsed)
        } else {
            (!(0..3).any(|n| self.drbd.complete(n))).then_some(Violation::WriteLost)
        }
    }
}

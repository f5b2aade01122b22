//! A node's observations of DRBD and of its own host. The node must take them after it has read the record.

use super::record::{AttachmentId, NodeId, Ticket};

/// DRBD's state of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DiskState {
    Diskless,
    Inconsistent,
    Outdated,
    /// Only a peer's disk has this state.
    Unknown,
    Consistent,
    UpToDate,
}

/// DRBD's state of the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Link {
    /// DRBD does not connect until it is told to.
    StandAlone,
    /// DRBD can connect to this node at any moment.
    Connecting(NodeId),
    /// The nodes are connected, and may be resynchronising.
    Connected(NodeId),
}

impl Link {
    /// The node for which the connection is configured.
    pub fn peer(self) -> Option<NodeId> {
        match self {
            Self::StandAlone => None,
            Self::Connecting(node) | Self::Connected(node) => Some(node),
        }
    }
}

/// The status of a DRBD resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Status {
    pub primary: bool,
    pub link: Link,
    pub disk: DiskState,
    pub peer_disk: DiskState,
    /// I/O is held because the peer was lost (`suspended:fencing`).
    pub held: bool,
    /// The fencing policy is `resource-and-stonith`, and not `dont-care`.
    pub fencing: bool,
}

impl Status {
    /// A resource that is not configured.
    pub const DOWN: Self = Self {
        primary: false,
        link: Link::StandAlone,
        disk: DiskState::Diskless,
        peer_disk: DiskState::Unknown,
        held: false,
        fencing: true,
    };

    /// Whether the nodes are connected.
    pub fn connected(&self) -> bool {
        matches!(self.link, Link::Connected(_))
    }

    /// Whether the nodes are connected and both copies are `UpToDate`.
    pub fn mirrored(&self) -> bool {
        self.connected() && self.disk == DiskState::UpToDate && self.peer_disk == DiskState::UpToDate
    }

    /// Whether an `UpToDate` copy is reachable. Otherwise DRBD holds a primary's I/O.
    pub fn has_data(&self) -> bool {
        self.disk == DiskState::UpToDate || self.peer_disk == DiskState::UpToDate
    }
}

/// The local input of a node's decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Observation {
    pub node: NodeId,
    pub drbd: Status,
    /// The id of the attachment, unless the resource is diskless.
    pub attachment: Option<AttachmentId>,
    /// The ticket for this process's next admission.
    pub ticket: Ticket,
    /// The node has a valid lease.
    pub leased: bool,
    /// The guest runs, and its VMM has not been killed.
    pub guest: bool,
    /// The copy's files exist.
    pub has_files: bool,
    /// The storage accepts writes and has free space.
    pub storage_usable: bool,
    /// DRBD has refused to attach the files to this primary.
    pub attach_refused: bool,
    /// DRBD has been trying to connect for longer than a timeout. Safety does not depend on its length.
    pub peer_overdue: bool,
    /// The connected peer has stayed primary for longer than a timeout, as it does when its daemon and its shim are dead.
    pub peer_keeps_role: bool,
}

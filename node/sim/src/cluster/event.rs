//! Events that can happen next, and their heap: ordered by time, then by the order in which they were scheduled.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use holm_model::{Command, Reply, Revision, VmId};
use holm_node_agent::plan::Step;
use holm_raft::leases::{Heartbeat, HeartbeatReply};
use holm_vmm::hypervisor::ExitCause;

/// Index of a node, from 0; the product's node id is one more.
pub type NodeIndex = usize;
/// Milliseconds since the simulation began.
pub type Ms = u64;

/// One process of a node's daemon. Events of an earlier process are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process {
    pub node: NodeIndex,
    pub number: u64,
}

/// The content of a message.
#[derive(Clone, Debug)]
pub enum Message {
    /// The leader of `term` has committed entries up to `committed`.
    Committed {
        term: u64,
        committed: u64,
    },
    /// The answer to `Committed`.
    Heard {
        term: u64,
    },
    Heartbeat {
        process: Process,
        sent_ns: u64,
        beat: Heartbeat,
    },
    Answer {
        process: Process,
        sent_ns: u64,
        answer: HeartbeatReply,
    },
    Propose {
        origin: Origin,
        /// Revision that the proposer had applied; it may be old when the proposal arrives.
        seen: Revision,
        command: Box<Command>,
    },
    Proposed {
        origin: Origin,
        index: u64,
        reply: Box<Reply>,
    },
    Read {
        process: Process,
        id: u64,
    },
    ReadIndex {
        process: Process,
        id: u64,
        index: u64,
    },
}

/// The process that waits for a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    pub process: Process,
    pub id: u64,
}

/// An event of the simulation.
#[derive(Clone, Debug)]
pub enum Event {
    Deliver {
        from: NodeIndex,
        to: NodeIndex,
        message: Message,
    },
    /// The periodic heartbeat of a daemon.
    Beat(Process),
    Look(Process),
    Lead(Process),
    /// A worker looks at its VM, or its step has ended.
    Work(Process, VmId),
    Performed(Process, VmId, Step),
    GaveUpWaiting(Process, u64),
    /// The shim of a run has finished its exec.
    ShimReady {
        node: NodeIndex,
        vm: VmId,
        start: u64,
    },
    /// A shim checks its lease.
    LeaseDue {
        node: NodeIndex,
        vm: VmId,
        start: u64,
    },
    Killed {
        node: NodeIndex,
        vm: VmId,
        start: u64,
        cause: ExitCause,
    },
    GuestEnds {
        node: NodeIndex,
        vm: VmId,
        start: u64,
        cause: ExitCause,
    },
    /// The time of a leader's quorum round is over.
    Round {
        process: Process,
        term: u64,
        round: RoundPurpose,
    },
    Commit {
        term: u64,
    },
    Election,
    Client,
    Operator,
    Fault,
    Restart(NodeIndex),
    Heal,
}

/// The purpose of a quorum round.
#[derive(Clone, Debug)]
pub enum RoundPurpose {
    Grant { asker: Process, sent_ns: u64, beat: Heartbeat },
    Read { asker: Process, id: u64 },
    Tick,
}

/// Scheduled events.
#[derive(Debug, Default)]
pub struct EventQueue {
    heap: BinaryHeap<Reverse<(Ms, u64)>>,
    events: std::collections::BTreeMap<u64, Event>,
    next: u64,
}

impl EventQueue {
    /// Schedules `event` for the time `at`.
    pub fn push(&mut self, at: Ms, event: Event) {
        self.heap.push(Reverse((at, self.next)));
        self.events.insert(self.next, event);
        self.next += 1;
    }

    /// Removes the next event, and returns it with its time.
    pub fn pop(&mut self) -> Option<(Ms, Event)> {
        let Reverse((at, number)) = self.heap.pop()?;
        let event = self.events.remove(&number).expect("every number in the heap has its event");
        Some((at, event))
    }
}

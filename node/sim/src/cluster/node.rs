//! One node's daemon in memory: its replica, its lease holder, its workers, the answers that it waits for, and its
//! leadership if it believes to have one. All of it ends with the process.

use std::collections::BTreeMap;

use holm_model::{NodeId, Revision, State, VmId};
use holm_node_agent::plan::Step;
use holm_node_base::lease::Holder;
use holm_raft::leases::ledger::Ledger;

use super::event::{Ms, NodeIndex, Process};

/// A daemon's process, or the state of the last one.
#[derive(Debug)]
pub struct Daemon {
    pub up: bool,
    pub process: Process,
    pub paused_until: Ms,
    /// Time until which its replica applies nothing.
    pub lags_until: Ms,
    pub started_at: Ms,
    pub state: State,
    pub applied: u64,
    /// The highest index that it knows to be committed.
    pub known: u64,
    pub term: u64,
    pub leader: Option<NodeIndex>,
    pub caught_up: bool,
    pub holder: Holder,
    /// Workers, by VM.
    pub workers: BTreeMap<VmId, Worker>,
    pub waiting: BTreeMap<u64, ReplyTarget>,
    /// Reads that wait for an index to be applied.
    pub reads: Vec<(u64, u64)>,
    pub next_id: u64,
    pub lead: Option<LeaderState>,
}

/// The worker of one VM.
#[derive(Debug)]
pub struct Worker {
    pub busy: bool,
    /// Whether a look is scheduled already.
    pub woken: bool,
    pub seen: Option<Revision>,
    pub last: Option<Step>,
    pub backoff: Ms,
}

impl Default for Worker {
    fn default() -> Self {
        Self { busy: false, woken: false, seen: None, last: None, backoff: BACKOFF }
    }
}

/// Pause after a step that failed or repeats.
pub const BACKOFF: Ms = 250;

/// The purpose for which an answer is awaited.
#[derive(Clone, Debug)]
pub enum ReplyTarget {
    /// A worker's report or release.
    Worker(VmId),
    NodeReport,
    Unfence,
    ShortenLease,
    Controller,
    Fence(Revision, NodeId),
    CatchUp,
    /// The read before a step.
    Confirm(VmId, Step),
    /// The read before a build is given up.
    GiveUp(VmId, Step),
    LookFenced,
    Client(u64),
    Operator,
}

/// A leadership, as the process believes it.
#[derive(Debug)]
pub struct LeaderState {
    pub term: u64,
    /// Time at which its own BeginLeadership was applied.
    pub begun_at: Option<Ms>,
    pub ledger: Ledger,
    /// Time at which each node was last heard.
    pub heard: Vec<Option<Ms>>,
    /// Proposals of controllers whose outcome is still awaited.
    pub outstanding: Vec<u64>,
    pub outstanding_until: Ms,
}

impl Daemon {
    /// A daemon that starts with the state of a replica.
    pub fn new(process: Process, now: Ms, state: State, applied: u64, holder: Holder) -> Self {
        Self {
            up: true,
            process,
            paused_until: 0,
            lags_until: 0,
            started_at: now,
            state,
            applied,
            known: applied,
            term: 0,
            leader: None,
            caught_up: false,
            holder,
            workers: BTreeMap::new(),
            waiting: BTreeMap::new(),
            reads: Vec::new(),
            next_id: 0,
            lead: None,
        }
    }

    /// The product's id of this node.
    pub fn id(&self) -> NodeId {
        id(self.process.node)
    }

    /// Whether the state says that this node is fenced.
    pub fn fenced(&self) -> bool {
        self.state.nodes.get(&self.id()).is_some_and(|node| node.fence.is_some())
    }
}

/// The product's id of node `ix`.
pub fn id(ix: NodeIndex) -> NodeId {
    NodeId(ix as u64 + 1)
}

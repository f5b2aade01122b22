//! An operation: one request to one node, with its outcome as far as the client knows it. Faults use the same clock.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::harness::client::{Error, Reply};

/// The outcome of an operation, as far as its client knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", content = "answer", rename_all = "kebab-case")]
pub enum Outcome<A> {
    /// The operation took effect.
    Ok(A),
    /// The operation did not take effect and never will.
    Fail(Refusal),
    /// The operation may have taken effect, or may yet: a time-out, a lost connection, an answer that says so.
    Info(String),
}

/// Why the operation had no effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// Code of the problem; `not_sent` if there was no connection.
    pub code: String,
    pub detail: String,
}

impl<A> Outcome<A> {
    /// Makes an outcome of the client's result; `answer` picks the parts of a success that checkers need.
    pub fn of<T>(result: Result<Reply<T>, Error>, answer: impl FnOnce(Reply<T>) -> A) -> Self {
        match result {
            Ok(reply) => Self::Ok(answer(reply)),
            Err(Error::Refused(problem)) => {
                Self::Fail(Refusal { code: problem.code.as_str().to_owned(), detail: problem.detail })
            }
            Err(Error::NotSent(detail)) => Self::Fail(Refusal { code: "not_sent".to_owned(), detail }),
            Err(Error::Unknown(detail)) => Self::Info(detail),
        }
    }

    pub fn ok(&self) -> Option<&A> {
        match self {
            Self::Ok(answer) => Some(answer),
            Self::Fail(_) | Self::Info(_) => None,
        }
    }

    pub fn is_info(&self) -> bool {
        matches!(self, Self::Info(_))
    }
}

/// One operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation<C, A> {
    /// Position among the operations, by their beginning.
    pub id: usize,
    /// The client's process; an unknown outcome ends it and the client goes on as another.
    pub process: u64,
    /// The node that got the request.
    pub node: String,
    pub call: C,
    pub outcome: Outcome<A>,
    /// Nanoseconds since the run began.
    pub invoked_ns: u64,
    pub completed_ns: u64,
}

/// Kinds of faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// SIGKILL, and a start after the other nodes have continued without the daemon.
    Kill,
    /// SIGKILL, and a start at once.
    Restart,
    /// A minority is cut off from the other nodes, in both directions.
    PartitionHalves,
    /// The leader alone is cut off.
    PartitionLeader,
    /// One node receives nothing from the others, or they receive nothing from it.
    PartitionOneWay,
    /// Every node reaches a majority, but each another one.
    PartitionRing,
    /// One node is cut off, and its daemon killed and started meanwhile.
    PartitionKill,
    /// One node is cut off and loses power; it boots while still cut off, and waits for a quorum in vain.
    PartitionPower,
    /// SIGSTOP of one daemon, and SIGCONT later.
    Pause,
    /// Every link loses packets.
    Loss,
    /// Every node can send only little, and late.
    Slow,
    /// One node loses power: its processes end and everything that was not durable is lost; then it boots.
    PowerOne,
    /// Most nodes lose power at one moment: no quorum is left until they are back.
    PowerMost,
    /// All nodes lose power at one moment.
    PowerAll,
    /// One node's store is lost.
    Wipe,
    /// SIGKILL of daemon, shims and VMMs of one host; the host keeps running.
    KillHost,
    /// SIGKILL of the shim of some VM.
    KillShim,
    /// SIGKILL of the VMM of some VM.
    KillVmm,
    /// SIGSTOP of the VMM of some VM, and SIGCONT later.
    PauseVmm,
    /// Two halves are separated, and one node reaches both.
    PartitionBridge,
    /// The disk of one node is full.
    DiskFull,
    /// Writes to one node's disk are slow, again and again.
    DiskSlow,
    /// Writes to one node's disk hang for seconds.
    DiskHung,
    /// Bytes of one node's log have changed.
    Damage,
    /// The end of one node's log is gone.
    Truncate,
    /// One node leaves for good, and another takes its place.
    Replace,
    /// Every daemon is stopped and started, one after another.
    Rolling,
    /// One node's wall clock is set, forwards or back.
    ClockJump,
    /// Clients do not reach some nodes, or do not get their answers; the nodes reach each other.
    PartitionClients,
    /// SIGSTOP of one daemon for longer than a lease, SIGCONT for moments, and SIGSTOP again.
    PauseAgain,
    /// SIGSTOP of daemon, shims and VMMs of one host, and SIGCONT later.
    PauseHost,
    /// The two nodes with a VM's copies lose each other, but reach all other nodes.
    PartitionCopies,
    /// Every access to the disk with one node's VMs fails, until the host has restarted.
    DiskFailed,
    /// One daemon starts without the file system of its VMs, which is mounted again later.
    Unmount,
    /// The file of a root disk, a volume or a snapshot disappears, and may be put back later.
    DiskFileLost,
    /// Another file among those of one node's VMs disappears permanently.
    OtherFileLost,
    /// Most nodes are killed, one node continues with `holmd recover`, and the others follow it.
    Recover,
    /// An earlier cluster backup is restored, and all nodes rejoin with their newer files.
    Rewind,
}

/// A fault, from its beginning until it was healed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    pub kind: FaultKind,
    pub node: String,
    pub was_leader: bool,
    pub began_ns: u64,
    /// Whether the fault took hold, verified by how the process ended.
    pub took_hold: bool,
    /// Time at which the node served again.
    pub healed_ns: Option<u64>,
    /// VMs whose own processes the fault ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vms: Vec<Uuid>,
}

impl Fault {
    /// A fault that begins, and has not taken hold yet.
    pub fn new(kind: FaultKind, node: String, was_leader: bool, began_ns: u64) -> Self {
        Self { kind, node, was_leader, began_ns, took_hold: false, healed_ns: None, vms: Vec::new() }
    }
}

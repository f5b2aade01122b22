//! The history of the `disks` test. It is a series of batches, each with steps that run at the same time on different VMs and
//! volumes, and with the records and files that the cluster had afterwards.

mod call;
mod world;

use serde::{Deserialize, Serialize};

pub use self::call::Call;
pub use self::world::{Content, Disk, GIB, Observation, Saved, Snapshot, TrashItem, Vm, Volume, World};
use super::Outcome;

/// One batch of steps.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Batch {
    /// The files that the tester changed before the steps, as a guest or as a fault.
    pub changes: Vec<Change>,
    pub trouble: Option<Trouble>,
    pub steps: Vec<Step>,
    pub observation: Observation,
}

/// The new content of a file. None if the file was taken away.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Change {
    pub file: String,
    pub content: Option<Content>,
}

/// One command, from its request until its operation has ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Step {
    /// The number of the operation in the journal.
    pub op: usize,
    pub call: Call,
    /// Only a backup has an answer, which is the data in its files.
    pub outcome: Outcome<Option<Saved>>,
    pub completed_ns: u64,
}

/// The fault during a batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trouble {
    /// A fault that lets steps fail, and has no other effect.
    Disturbed,
    /// The node lacked the file system of its VMs until `until_ns`. `created` lists the disks that it made without it.
    Unmounted { node: String, until_ns: u64, was_reported: bool, created: Vec<String> },
    /// The node's file system was full. `stuck` is a VM whose deletion did not end meanwhile.
    Full { node: String, stuck: Option<String> },
    /// The cluster has returned to an earlier state. The batch has no steps.
    Rewound,
    /// The steps are the commands that `holm check` has advised after a rewind.
    Resolved,
}

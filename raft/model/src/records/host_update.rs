//! The part of a [rolling reboot](crate::rolling_reboot) that updates the hosts. All nodes download before the first turn.
//!
//! ```text
//!   step:            rebooting         recovering, returning
//!   stage:  prepared ─► installed ─► booted ─► approved ─► passed
//!              └────────────┴─► failed ◄─ rejected ◄─┘
//! ```
//!
//! A host returns from a bad kernel by itself, so this record only moves the guests and collects the results.

use std::collections::BTreeMap;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::values::id::NodeId;
use crate::values::message::Message;

/// The largest number of packages of one system.
pub const PACKAGES_MAX: usize = 8_000;

/// For each system, the version of each package, and whether the update has installed it.
/// A system is a release of a distribution for one architecture.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Versions(pub OrdMap<String, BTreeMap<String, (String, bool)>>);

impl Versions {
    /// Adds the packages for which no update has installed a version yet.
    pub fn add(&mut self, other: &Self) {
        for (system, packages) in &other.0 {
            let own = self.0.entry(system.clone()).or_default();
            for (name, version) in packages.iter().take(PACKAGES_MAX) {
                if own.get(name).is_none_or(|(_, is_new)| !is_new && version.1) {
                    own.insert(name.clone(), version.clone());
                }
            }
        }
    }
}

/// The request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateOrder {
    /// Hosts record it outside the state, so a restored cluster must not use it again.
    pub id: Uuid,
    /// Whether a kernel that has failed before gets another trial.
    pub retries_kernel: bool,
    /// The kernels that have failed in other cells.
    pub failed_kernels: Vec<String>,
    /// Whether the first turn waits for the top.
    pub is_waiting: bool,
    /// The only versions that the hosts may get. Without them, they get the newest ones.
    pub proved: Option<Versions>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostUpdate {
    pub order: UpdateOrder,
    /// A node without an entry is still downloading.
    pub nodes: BTreeMap<NodeId, NodeUpdate>,
    /// The versions that the hosts have after the update. Empty if the order has named them.
    pub versions: Versions,
    /// Whether the run has failed because a proved version is not available.
    pub lacks_versions: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeUpdate {
    pub stage: UpdateStage,
    pub work: UpdateWork,
    /// Why the kernel was rejected.
    pub reason: Option<Message>,
}

/// The changes of one host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateWork {
    pub needs_turn: bool,
    /// None if the host runs its own command.
    pub packages: Option<u32>,
    /// The kernel that the host will boot, if that is another one.
    pub kernel: Option<String>,
    /// The updates that are left out, with the reasons.
    pub omissions: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpdateStage {
    /// The packages are downloaded.
    Prepared,
    Installed,
    /// The host has rebooted, and has passed its own checks.
    Booted {
        is_on_trial: bool,
    },
    /// The guests have passed. Only the node can still reject the kernel.
    Approved,
    Passed,
    /// The guests leave or stop, and the host then reboots with its old kernel.
    Rejected,
    /// The host does not reboot again.
    Failed,
}

/// The reports of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpdateReport {
    Prepared {
        work: UpdateWork,
        versions: Versions,
    },
    /// The sources lack a proved version.
    Unavailable(String),
    Installed,
    Booted {
        is_on_trial: bool,
    },
    Passed,
    Rejected(String),
    Failed(String),
}

impl UpdateReport {
    /// The stage to which this report leads from `stage`. None if it is outdated. Reports can be lost while a host has no quorum.
    pub fn next_stage(&self, stage: Option<UpdateStage>) -> Option<UpdateStage> {
        use UpdateStage as Stage;
        Some(match (self, stage) {
            (_, Some(Stage::Passed | Stage::Failed)) => return None,
            (Self::Prepared { .. }, None) => Stage::Prepared,
            (Self::Unavailable(_), None) | (Self::Failed(_), _) => Stage::Failed,
            (Self::Installed, Some(Stage::Prepared)) => Stage::Installed,
            (&Self::Booted { is_on_trial }, Some(Stage::Prepared | Stage::Installed)) => {
                Stage::Booted { is_on_trial }
            }
            (Self::Passed, Some(Stage::Approved)) => Stage::Passed,
            (Self::Rejected(_), Some(stage)) if stage != Stage::Rejected => Stage::Rejected,
            _ => return None,
        })
    }
}

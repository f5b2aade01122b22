//! The command about an [upgrade](crate::upgrade).

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::records::upgrade::{UpgradeOrder, UpgradePhase};
use crate::values::id::{NodeId, Revision};
use crate::values::message::Message;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeUpgrade {
    pub id: Uuid,
    pub step: UpgradeStep,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpgradeStep {
    /// Begins an upgrade in place of any that has ended.
    Begin(Box<UpgradeOrder>),
    /// Returns the nodes to their old releases, or acknowledges the failure of an upgrade that has ended.
    Cancel,
    /// The rollout was paused or resumed.
    Hold(bool),
    /// `expected` is the revision of the record on which the leader has based its decision.
    Decide {
        leadership: Revision,
        expected: Revision,
        decision: UpgradeDecision,
    },
    Report {
        node: NodeId,
        report: UpgradeReport,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpgradeDecision {
    Enter(UpgradePhase),
    /// Freezes failover, and gives the node its turn to begin or to leave its trial.
    Switch(NodeId),
    /// Renews the freeze, because a daemon on trial can hang at any time.
    Freeze,
    /// Records that the node whose turn it is has a problem, or is healthy again.
    Settle {
        is_healthy: bool,
    },
    /// Ends the turn of a healthy node.
    Pass,
    /// Stops waiting for the return of a node.
    GiveUp(NodeId),
    Fail(Message),
    End,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpgradeReport {
    Staged,
    Ready,
    /// Also from a node that has got the release without a trial, for example from a package.
    Committed,
    /// The node runs its old release, and will make no further trial. The reason is empty if the cluster requested the return.
    Undone(String),
}

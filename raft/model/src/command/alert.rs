//! Commands about alerts, their targets and their delivery.

use serde::{Deserialize, Serialize};

use crate::records::alert::{AlertKey, Channel};
use crate::values::id::{NodeId, Revision, Timestamp, VmId};
use crate::values::message::Message;

/// Adds a receiver of alerts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateAlertTarget {
    pub name: String,
    pub channel: Box<Channel>,
    /// Whether an existing target of this name gets the channel, and keeps its undelivered alerts.
    pub replace: bool,
}

/// Removes a receiver of alerts. The alerts end with the last one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteAlertTarget {
    pub name: String,
    pub expected: Option<Revision>,
}

/// Changes the given fields of the [`AlertPolicy`](crate::alert::AlertPolicy).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetAlertPolicy {
    pub delay_s: Option<u32>,
    pub group_s: Option<u32>,
    pub disk_percent: Option<u8>,
    pub backup_max_age_s: Option<u32>,
}

/// The leader begins and resolves alerts. A change that has already happened is ignored.
/// A [renewable](crate::alerts::is_renewable) alert is replaced if it is raised with another message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeAlerts {
    pub leadership: Revision,
    pub raise: Vec<(AlertKey, Message)>,
    pub resolve: Vec<(AlertKey, Message)>,
}

/// A node that has a quorum again reports the time at which it had lost it. This records a resolved alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportQuorumLoss {
    pub node: NodeId,
    pub since: Timestamp,
}

/// The result of an attempt to send alerts to a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportDelivery {
    pub target: String,
    /// The revision of the target that the sender used.
    pub revision: Revision,
    /// None if the attempt failed.
    pub delivered: Option<Delivered>,
    pub problem: Option<String>,
}

/// The contents of a delivered message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivered {
    /// The message had all changes up to this revision.
    pub through: Revision,
    /// The number of dropped alerts that the message reported.
    pub dropped: u64,
}

/// A client has stored a complete backup of a VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordBackup {
    pub vm: VmId,
}

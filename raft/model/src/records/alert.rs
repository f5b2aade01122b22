//! Alerts, the targets that receive them, and the policy that decides when they begin.
//!
//! Each target stores the revision up to which it has received the changes of alerts. Any leader can therefore continue
//! the delivery, and a change is delivered at least once.

use serde::{Deserialize, Serialize};

pub use crate::records::problem_kind::AlertKind;
use crate::values::id::{ClusterId, NodeId, RepositoryId, Revision, Timestamp, VmId};
use crate::values::message::Message;
use crate::values::secret::Secret;

/// Most targets of a cluster.
pub const TARGETS_MAX: usize = 16;
/// Most recipients of one email target.
pub const RECIPIENTS_MAX: usize = 16;
/// Longest URL, password or token of a target, in bytes.
pub const TEXT_MAX: usize = 2_048;
/// Most resolved alerts that the state keeps.
pub const RESOLVED_MAX: usize = 1_000;
/// Longest [`AlertPolicy::delay_s`] and [`AlertPolicy::group_s`].
pub const WAIT_S_MAX: u32 = 86_400;
/// Longest [`AlertPolicy::backup_max_age_s`].
pub const BACKUP_AGE_S_MAX: u32 = 365 * 86_400;
/// A VM with this tag needs no backup.
pub const NO_BACKUP_TAG: &str = "no-backup";

/// The record that an alert is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    Node(NodeId),
    Cell(ClusterId),
    Vm(VmId),
    Repository(RepositoryId),
    /// From cluster version 8.
    Cluster,
}

/// At most one alert is firing for each key.
pub type AlertKey = (AlertKind, Subject);

/// One problem, from its beginning to its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    pub id: u64,
    pub kind: AlertKind,
    pub subject: Subject,
    /// The name of the subject when the alert began.
    pub name: String,
    /// The project of a VM.
    pub project: Option<String>,
    /// The description of a VM.
    pub description: String,
    /// The problem and the next step.
    pub message: Message,
    pub since: Timestamp,
    pub resolution: Option<Resolution>,
    /// The revision at which the alert began, or was resolved.
    pub revision: Revision,
}

/// The end of an alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolution {
    pub at: Timestamp,
    pub message: Message,
}

/// A receiver of alerts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertTarget {
    pub name: String,
    pub channel: Channel,
    pub created_at: Timestamp,
    /// The revision that created the target. Alerts that were resolved earlier are not sent to it.
    pub created: Revision,
    /// The revision of the latest change to `channel`.
    pub revision: Revision,
    /// The target has received all changes up to this revision.
    pub delivered: Revision,
    pub delivered_at: Option<Timestamp>,
    /// The number of resolved alerts that left the state before the target received them, and that it has not been told about.
    pub dropped: u64,
    /// Why the latest attempt failed, or which recipients it did not reach.
    pub problem: Option<DeliveryProblem>,
}

impl AlertTarget {
    /// Whether the target has yet to receive the latest change of `alert`.
    pub fn awaits(&self, alert: &Alert) -> bool {
        alert.revision > self.delivered && (alert.resolution.is_none() || alert.revision > self.created)
    }
}

/// A failure to deliver alerts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryProblem {
    pub since: Timestamp,
    /// The text that the sending node reported.
    pub message: String,
}

/// How alerts reach a target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Channel {
    Webhook(Webhook),
    Email(Email),
}

/// An HTTP receiver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    /// The URL in UTF-8. For most services it is the only credential.
    pub url: Secret,
    pub format: WebhookFormat,
    /// A bearer token.
    pub token: Option<Secret>,
}

/// The body of a webhook's request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum WebhookFormat {
    /// One JSON object with a field for each detail.
    #[default]
    Json,
    /// The message format of Slack's incoming webhooks.
    Slack,
}

/// Recipients of email, and the server that accepts it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Email {
    pub to: Vec<String>,
    pub from: String,
    pub host: String,
    pub port: u16,
    pub tls: SmtpTls,
    /// The user name and the password in UTF-8.
    pub login: Option<(String, Secret)>,
}

/// The encryption of a connection to an SMTP server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum SmtpTls {
    /// The server must offer STARTTLS.
    Starttls,
    /// The connection uses TLS from its first byte.
    Implicit,
    None,
}

/// The thresholds and delays of alerts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertPolicy {
    /// How long a problem must last before its alert begins, and be absent before the alert is resolved.
    pub delay_s: u32,
    /// How long changes are collected for one message.
    pub group_s: u32,
    /// The used share of a node's disk at which an alert begins.
    pub disk_percent: u8,
    /// 0 turns alerts about backups off.
    pub backup_max_age_s: u32,
}

impl Default for AlertPolicy {
    fn default() -> Self {
        Self { delay_s: 15, group_s: 15, disk_percent: 85, backup_max_age_s: 2 * 86_400 }
    }
}

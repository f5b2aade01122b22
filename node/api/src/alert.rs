//! Alerts, the targets that receive them, and the body of a webhook's request.

use std::fmt;

pub use holm_model::alert::{SmtpTls, WebhookFormat};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::query::{Consistency, ListQuery, list_query};
use crate::time::Timestamp;

/// Longest time for which a node tries to send a test message, in seconds.
pub const TEST_TIMEOUT_S: u64 = 30;

/// A problem that Holm reports to the alert targets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Alert {
    /// Null in a test, and in the message that a node sends while it has no quorum.
    pub id: Option<u64>,
    /// The kind of problem, such as `node-down`, or `test`. The manual lists them, and later releases can add kinds.
    pub kind: String,
    pub state: AlertState,
    /// A few words, as in `holm check`. Those of a resolved alert are in the past tense.
    #[serde(default)]
    pub headline: String,
    /// `node`, `cell`, `vm`, `backup-repository` or `cluster`.
    pub subject_kind: String,
    pub subject_id: String,
    /// Name of the node, the cell or the VM when the alert began.
    pub name: String,
    /// Project of the VM.
    pub project: Option<String>,
    /// Description of the VM, as plain text. It can be empty.
    pub description: String,
    /// The problem and the next step, as plain text.
    pub message: String,
    pub since: Timestamp,
    pub resolved_at: Option<Timestamp>,
    /// How the problem ended, as plain text.
    pub resolution: Option<String>,
    /// The places in the web page for the commands in `resolution` and `message`. Alert targets do not receive them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next_actions: Vec<crate::check::NextAction>,
}

/// Whether the problem of an alert still exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum AlertState {
    Firing,
    Resolved,
}

impl fmt::Display for AlertState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Firing => "firing",
            Self::Resolved => "resolved",
        })
    }
}

list_query! {
    /// Query parameters for the list of alerts.
    pub struct AlertListQuery {
        /// Returns only alerts in this state.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[param(inline)]
        pub state: Option<AlertState>,
    }
}

/// One message to a target. This is the body of a webhook's request in the format `json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertNotice {
    /// The same in each repetition of a message.
    pub id: String,
    pub cluster: String,
    /// The node that sent the message.
    pub node: String,
    /// One line for people, which is also the subject of an email.
    pub summary: String,
    /// The alerts that began or ended since the previous message, oldest first.
    pub alerts: Vec<Alert>,
    /// The number of further alerts that did not fit into the message, or that are no longer stored.
    pub omitted: u64,
}

/// A receiver of alerts. Responses never contain its secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AlertTarget {
    /// Name of the target, which is also its id.
    pub id: String,
    pub name: String,
    /// `webhook` or `email`.
    pub kind: String,
    /// The scheme, host and port of a webhook, or the host and port of the SMTP server.
    pub server: String,
    /// Null for email.
    pub format: Option<WebhookFormat>,
    /// Recipients of email.
    pub to: Vec<String>,
    pub from: Option<String>,
    pub tls: Option<SmtpTls>,
    pub user: Option<String>,
    /// Number of alerts that are waiting to be sent.
    pub undelivered: u64,
    /// When the target last accepted a message about alerts.
    pub delivered_at: Option<Timestamp>,
    /// Why the latest attempt failed, or which recipients it did not reach.
    pub problem: Option<String>,
    pub problem_since: Option<Timestamp>,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// Body of `POST /v1/alert-targets`. Set either `url` or `to`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateAlertTarget {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// The `http` or `https` URL of a webhook. A user and password in it are sent with basic authentication.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The body of the webhook's requests. The default is `json`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<WebhookFormat>,
    /// A bearer token for the webhook.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// Up to 16 email addresses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub to: Vec<String>,
    /// The SMTP server, as `HOST` or `HOST:PORT`. The default port is 587, or 465 or 25 if `tls` is `implicit` or `none`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// The sender's address. The default is `user` if that is an address, and otherwise the first recipient.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The default is `implicit` for port 465, `none` for a server on loopback, and otherwise `starttls`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<SmtpTls>,
    /// The user name for the SMTP server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The password of `user`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// Replaces the settings of an existing target with this name. Its undelivered alerts are kept.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replace: bool,
}

/// Query parameters for the test of a target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields, default)]
#[into_params(parameter_in = Query)]
pub struct TestAlertTargetQuery {
    /// Name or id of the node that sends the message. The default is the leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
}

/// The result of a test message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AlertTest {
    pub target: String,
    /// The node that sent the message.
    pub node: String,
    /// Null if the server accepted the message for all recipients.
    pub problem: Option<String>,
}

/// The thresholds and delays of alerts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AlertPolicy {
    /// How long a problem must last before its alert begins, and be absent before the alert is resolved.
    pub delay_s: u32,
    /// How long changes are collected for one message.
    pub group_s: u32,
    /// The used share of a node's disk at which an alert begins.
    pub disk_percent: u8,
    /// The age of a VM's last backup at which an alert begins. 0 means never.
    pub backup_max_age_s: u32,
}

/// Body of `PATCH /v1/alert-policy`. Omitted fields keep their values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatchAlertPolicy {
    /// At most one day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 86_400)]
    pub delay_s: Option<u32>,
    /// At most one day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 86_400)]
    pub group_s: Option<u32>,
    /// From 1 to 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 100)]
    pub disk_percent: Option<u8>,
    /// At most one year. 0 turns alerts about backups off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 31_536_000)]
    pub backup_max_age_s: Option<u32>,
}

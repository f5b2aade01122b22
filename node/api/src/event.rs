//! Events of the cluster, in order of (revision, n). As a stream, each is one server-sent event whose id is the
//! revision, so that a client that reconnects resumes by itself (`Last-Event-ID`).

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time::Timestamp;

/// A change in the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Event {
    pub revision: u64,
    /// Position among the events of this revision, from 0.
    pub n: u32,
    pub at: Timestamp,
    pub kind: EventKind,
    /// Id of the record that changed.
    pub id: String,
    /// Name of the record at the time.
    pub name: String,
    /// The change as a past participle, such as `created`, `placed` or `deleted`.
    pub what: String,
    /// The change as a sentence, such as "VM web was created". Absent in the responses of releases up to 0.5.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// Further details, which can be empty.
    pub message: String,
    /// Stable code of the message. Absent if the text has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message_code: Option<String>,
    /// The arguments of `message_code`, by name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub message_args: Option<serde_json::Value>,
    /// The user or component that caused the event.
    pub actor: String,
}

/// Kind of record that an event is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum EventKind {
    Cluster,
    Node,
    Flavor,
    Image,
    Vm,
    Aggregate,
    ServerGroup,
    Scheduler,
    Quota,
    Volume,
    Project,
}

impl EventKind {
    /// The kind as it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Node => "node",
            Self::Flavor => "flavor",
            Self::Image => "image",
            Self::Vm => "vm",
            Self::Aggregate => "aggregate",
            Self::ServerGroup => "server-group",
            Self::Scheduler => "scheduler",
            Self::Quota => "quota",
            Self::Volume => "volume",
            Self::Project => "project",
        }
    }
}

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The latest events of one VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VmHistory {
    /// Oldest first. The revisions are those of the cluster that runs the VM.
    pub items: Vec<Event>,
    /// The events that are missing, each with the reason.
    pub gaps: Vec<String>,
}

impl VmHistory {
    /// The actor of a change that a top has only observed. No token can have this name.
    pub const UNKNOWN_ACTOR: &str = "(unknown)";
}

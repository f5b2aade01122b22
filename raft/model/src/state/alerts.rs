//! The alerts of a cluster. They are tracked only while a target exists.

use imbl::{OrdMap, Vector};
use serde::{Deserialize, Serialize};

use crate::records::alert::{Alert, AlertKey, AlertPolicy, AlertTarget};
use crate::records::trash::Evictions;
use crate::state::table::Table;
use crate::values::id::{NodeId, Revision, Timestamp};
use crate::values::shared::Shared;

/// Alerts, their targets and their policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alerts {
    pub targets: Table<String, AlertTarget>,
    pub policy: AlertPolicy,
    /// When the first of the current targets was created. A VM without a backup is given time from then.
    pub enabled_at: Timestamp,
    pub firing: Table<AlertKey, Alert>,
    /// The latest resolved alerts, oldest first.
    pub resolved: Vector<Shared<Alert>>,
    pub last_id: u64,
    /// The highest revision of any alert.
    pub changed: Revision,
    /// The evidence for `trash-evicted`, which is also recorded without a target. From cluster version 11.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub evictions: OrdMap<NodeId, Evictions>,
}

impl Alerts {
    pub fn is_enabled(&self) -> bool {
        !self.targets.is_empty()
    }

    /// The firing alerts, followed by the resolved ones.
    pub fn all(&self) -> impl Iterator<Item = &Alert> {
        self.firing.values().chain(self.resolved.iter().map(|alert| &**alert))
    }

    /// The alerts whose latest change `target` has yet to receive.
    pub fn awaited_by(&self, target: &AlertTarget) -> Vec<&Alert> {
        if self.changed <= target.delivered {
            return Vec::new();
        }
        self.all().filter(|alert| target.awaits(alert)).collect()
    }
}

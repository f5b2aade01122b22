//! The messages between a top and a cell about site files. Either side may run 0.4.0, which ignores the fields that have
//! defaults here, and lacks [`SITE_STATES`] and [`UNDO_PLAN`].

use std::collections::BTreeSet;

use holm_api::site::ApplySite;
use holm_model::Revision;
use holm_model::backup::TimeWindow;
use holm_model::cell::AsOf;
use holm_model::site::{Progress, Ticket};
use holm_site_file::Approval;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::host_exchange::UpdateReply;
use super::wanted_image::WantedImage;

pub const SITE_STATES: &str = "/v1/from-top/site-states";
pub const UNDO_PLAN: &str = "/v1/from-top/undo-plan";

/// A site file for one cell.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SiteOrder {
    pub request: ApplySite,
    pub images: Vec<WantedImage>,
    /// An empty time zone stands for that of the cell's host.
    pub window: Option<TimeWindow>,
    /// The approvals of the rollouts that the cell has missed.
    #[serde(default)]
    pub approvals: Vec<Approval>,
    /// How long before this rollout the first of the missed ones started that can destroy disks.
    #[serde(default)]
    pub missed_lead_ms: u64,
    /// Whether an undo continues although earlier disks are gone.
    #[serde(default)]
    pub accepts_data_loss: bool,
    /// None if the top ran 0.4.0 when the rollout began.
    #[serde(default)]
    pub approved_at: Option<ApprovedAt>,
    /// For an undo, as [`UndoQuery::of_missed_rollout`].
    #[serde(default)]
    pub of_missed_rollout: BTreeSet<String>,
}

/// Revisions of the cell that the top knew when rollouts started. They show whether the cell was restored after an approval.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ApprovedAt {
    pub own: Revision,
    /// For the missed rollouts that may rebuild or replace VMs.
    pub missed: Vec<Revision>,
}

/// Requests a cell's progress with a ticket. The order comes only when the cell has responded with null.
#[derive(Clone, Serialize, Deserialize)]
pub struct SiteCall {
    pub ticket: Ticket,
    pub site: String,
    pub is_held: bool,
    pub is_undo: bool,
    /// Whether the cell must drop the order, unless it has begun.
    pub is_replaced: bool,
    pub order: Option<SiteOrder>,
    #[serde(default)]
    pub expected: Expected,
    /// Whether later waves wait for this cell, so that a changed VM that has stopped is a failure.
    #[serde(default)]
    pub is_soaking: bool,
    /// Whether the soak is over, so that the cell also repeats the readiness checks.
    #[serde(default)]
    pub wants_evidence: bool,
    /// The time since the rollout started. The clocks of the two clusters can differ.
    #[serde(default)]
    pub age_ms: Option<u64>,
}

/// The ticket that the top has last seen in the cell. The cell takes a new one only in its place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Expected {
    /// The top does not read the cell's state, so the ticket with the higher counter wins.
    #[default]
    Unknown,
    Nothing,
    Ticket(Ticket),
}

impl Expected {
    pub fn of(seen: Option<Ticket>) -> Self {
        seen.map_or(Self::Nothing, Self::Ticket)
    }
}

/// The response to a [`SiteCall`]. Release 0.4.0 reads and writes it as a plain [`Progress`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteReply {
    #[serde(flatten)]
    pub progress: Progress,
    /// The cell has neither the call's ticket nor the expected one, and is unchanged. The progress has no meaning then.
    #[serde(default)]
    pub is_conflict: bool,
    /// Set for a success, if the call wants it and the cell has recorded its changed VMs.
    #[serde(default)]
    pub evidence: Option<Evidence>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<UpdateReply>,
}

impl From<Progress> for SiteReply {
    fn from(progress: Progress) -> Self {
        Self { progress, is_conflict: false, evidence: None, update: None }
    }
}

/// The value of a cell's success for the later waves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Evidence {
    /// The changed VMs run and are ready.
    Proved,
    /// No change needed a running VM.
    Unneeded,
    /// The cell proves nothing, for this reason.
    Nothing(String),
    /// The top must repeat the call later, for this reason.
    Pending(String),
}

/// The body of [`SITE_STATES`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatesQuery {
    /// The ids of the rollouts whose disks the cell must hold in its trash. A top before 0.6.0 does not send them.
    #[serde(default)]
    pub open_rollouts: Option<BTreeSet<Uuid>>,
}

/// The response to [`SITE_STATES`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteStates {
    /// The moment of the cell's own state.
    pub as_of: AsOf,
    /// The first revision of the cell's generation. It also differs between two restores of one backup.
    pub began: Revision,
    pub sites: Vec<SiteState>,
}

/// The present state of one site file in a cell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteState {
    pub project: String,
    pub site: String,
    /// The last ticket that the cell has taken, from any top.
    pub ticket: Option<Ticket>,
    /// The progress with that ticket.
    pub progress: Progress,
    /// Whether the file was applied in the cell itself after that ticket.
    pub is_applied_locally: bool,
    /// Whether the work has failed only because the cell was restored or recovered.
    pub is_interrupted: bool,
    /// The first local edits, such as `VM db: memory`.
    pub local_edits: Vec<String>,
    pub local_edit_count: usize,
}

/// The body of [`UNDO_PLAN`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UndoQuery {
    /// A ticket of the rollout.
    pub ticket: Ticket,
    pub site: String,
    pub accepts_data_loss: bool,
    #[serde(default)]
    pub approved_at: Option<ApprovedAt>,
    /// Whether the top knows that the cell has applied the rollout.
    #[serde(default)]
    pub has_succeeded: bool,
    /// As [`SiteCall::age_ms`].
    #[serde(default)]
    pub age_ms: Option<u64>,
    /// The keys of the VMs whose disks the rollout has only taken over from an earlier one, which the cell had missed.
    #[serde(default)]
    pub of_missed_rollout: BTreeSet<String>,
}

#[cfg(test)]
mod tests {
    use holm_model::site::Stage;
    use serde_json::{from_value, json, to_value};

    use super::*;

    #[test]
    fn messages_of_0_4_0_are_understood_in_both_directions() {
        let ticket =
            json!({"top": uuid::Uuid::nil(), "rollout": 2, "issued": {"generation": 0, "revision": 9}});
        let order = json!({"request": {"source": {"text": ""}}, "images": [], "window": null});
        let call = json!({
            "ticket": ticket, "site": "shop", "is_held": false, "is_undo": false, "is_replaced": false, "order": order,
        });
        let call: SiteCall = from_value(call).unwrap();
        assert_eq!((call.expected, call.ticket.id), (Expected::Unknown, None));

        let progress = Progress::new(Stage::Succeeded, "done");
        let old: SiteReply = from_value(to_value(&progress).unwrap()).unwrap();
        assert_eq!(old, SiteReply::from(progress.clone()));
        let new = SiteReply { evidence: Some(Evidence::Proved), ..old };
        assert_eq!(from_value::<Progress>(to_value(new).unwrap()).unwrap(), progress);
    }
}

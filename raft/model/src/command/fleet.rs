//! Commands about site files, rollouts and the distribution of images.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::site::SiteChange;
use crate::records::backup::Limits;
use crate::records::cell::AsOf;
use crate::records::host_update::Versions;
use crate::records::rollout::{Follow, PresentState, Proof};
use crate::records::site::Progress;
use crate::values::defaults::is_default;
use crate::values::id::{ClusterId, ImageId, NodeId, SnapshotId, Timestamp};
use crate::values::secret::Secret;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FleetChange {
    /// Changes the site file with this name in the actor's project.
    Site {
        name: String,
        change: SiteChange,
    },
    /// Returns a VM's root disk to a snapshot, and leaves its volumes as they are.
    RevertRoot(SnapshotId),
    StartRollout(NewRollout),
    Rollout {
        number: u32,
        change: RolloutChange,
    },
    /// None removes a label.
    LabelCell {
        cell: ClusterId,
        labels: BTreeMap<String, Option<String>>,
    },
    PushImage {
        image: ImageId,
        cells: Vec<ClusterId>,
        is_wanted: bool,
    },
    /// These images came from the top, and are needed now.
    KeepFetched(Vec<ImageId>),
    /// A node gives up its copy. It may delete the file only after this was accepted.
    EvictImage {
        image: ImageId,
        node: NodeId,
    },
    SetLink(Limits),
    /// Stores a cell's present state. A cell that is behind gets new tickets.
    Observe {
        cell: ClusterId,
        observation: PresentState,
    },
    /// In a cell, stores the ids of the rollouts that are open on its top now. None if the top does not report them.
    SetOpenRollouts(Option<BTreeSet<Uuid>>),
    /// As `SetLink`, and also sets the time between two heartbeats to the top.
    SetLinkWithInterval {
        limits: Limits,
        interval_s: u32,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewRollout {
    pub site: String,
    pub order: Secret,
    /// The cells of each wave.
    pub waves: Vec<Vec<ClusterId>>,
    pub soak_ms: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<Uuid>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follow: Option<Follow>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy_of: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renamed_from: Option<String>,
}

impl NewRollout {
    pub fn new(site: String, order: Secret, waves: Vec<Vec<ClusterId>>, soak_ms: u64) -> Self {
        Self { site, order, waves, soak_ms, id: None, follow: None, copy_of: None, renamed_from: None }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RolloutChange {
    Pause,
    /// Tries the failed cells again, or leaves them out.
    Resume {
        skips_failed: bool,
    },
    Undo {
        is_urgent: bool,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        accepts_data_loss: bool,
    },
    /// Makes the move that `rules::rollouts::next_move` gives.
    Advance,
    Report {
        cell: ClusterId,
        issued: AsOf,
        progress: Progress,
    },
    /// The result of a check that was requested after the end of this soak.
    Prove {
        cell: ClusterId,
        soak_since: Timestamp,
        proof: Proof,
        /// Identifies the problems that `proof` describes.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        problems: BTreeSet<String>,
        /// The packages of a cell in the first wave of an update.
        #[serde(default, skip_serializing_if = "is_default")]
        versions: Versions,
    },
    /// Ends a rollout or an undo. The cells that have not begun drop their orders.
    Cancel,
    /// Stores the problems that a cell has before it gets the order.
    NoteProblems {
        cell: ClusterId,
        problems: BTreeSet<String>,
    },
    /// Stops waiting for the problems that the cells have reported. It also resumes a paused or failed rollout.
    AcceptProblems {
        skips_failed: bool,
    },
    /// As `Report`, for a cell that cannot begin. The rollout pauses instead of failing.
    PauseFor {
        cell: ClusterId,
        issued: AsOf,
        progress: Progress,
    },
}

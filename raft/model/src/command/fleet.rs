//! Commands about site files, rollouts and the distribution of images.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::site::SiteChange;
use crate::records::backup::Limits;
use crate::records::cell::AsOf;
use crate::records::site::Progress;
use crate::values::id::{ClusterId, ImageId, NodeId, SnapshotId};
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
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewRollout {
    pub site: String,
    pub order: Secret,
    /// The cells of each wave.
    pub waves: Vec<Vec<ClusterId>>,
    pub soak_ms: u64,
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
    },
    /// Makes the move that `rules::rollouts::next_move` gives.
    Advance,
    Report {
        cell: ClusterId,
        issued: AsOf,
        progress: Progress,
    },
}

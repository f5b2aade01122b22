//! Site files, rollouts, and the images that travel between a top and its cells.

use std::collections::{BTreeMap, BTreeSet};

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::records::backup::Limits;
use crate::records::rollout::{PresentState, Rollout};
use crate::records::site::Site;
use crate::state::table::Table;
use crate::values::id::{ClusterId, ImageId, Timestamp};
use crate::values::secret::Digest;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fleet {
    /// By project and name.
    pub sites: Table<(String, String), Site>,
    pub rollouts: Table<u32, Rollout>,
    /// The labels of cells.
    pub labels: OrdMap<ClusterId, BTreeMap<String, String>>,
    /// On a top, the images that cells are to hold in advance.
    pub pushes: OrdSet<(ImageId, ClusterId)>,
    /// In a cell, the images that came from the top, and when each was last needed.
    pub fetched: OrdMap<ImageId, Timestamp>,
    /// The use of the site's link by backups and images together.
    pub link: Limits,
    /// On a top, the present state of each cell.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub observations: Table<ClusterId, PresentState>,
    /// The numbers and ids of removed rollouts. A cell that has one of them is not ahead.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub retired: OrdMap<u32, Option<Uuid>>,
    /// In a cell, the ids of the rollouts that its top last reported as open. None if the top does not report them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_rollouts: Option<BTreeSet<Uuid>>,
    /// The time between two heartbeats to the top, unless it is the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link_interval_s: Option<u32>,
    /// On a top, the digests of the repository keys that a stolen machine of each cell had. They outlast the cell's removal.
    #[serde(default, skip_serializing_if = "OrdSet::is_empty")]
    pub stolen_keys: OrdSet<(ClusterId, Digest)>,
}

impl Fleet {
    pub fn site(&self, project: &str, name: &str) -> Option<&Site> {
        self.sites.get(&(project.to_owned(), name.to_owned()))
    }
}

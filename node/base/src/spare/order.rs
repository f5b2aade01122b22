//! A top's order to a machine, and the machine's reports.
//!
//! ```text
//!   holmd adopt --plan ─► the top's record ─► holmd adopt ─► the daemon ─► the end of the record
//!   changes nothing       locks out the old   creates the    joins, or restores
//!                         machines            node           the VMs
//! ```
//!
//! The machine reports before each step, and stops if the top no longer wants it. It may run a later release than the top, so these
//! types only gain fields with defaults.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use holm_api::cell_adoption::AdoptCellSpare;
use holm_model::cell::Top;
use holm_model::{ClusterId, VmId, VolumeId};
use holm_vmm::durable::{self, Sync};
use serde::{Deserialize, Serialize};

pub const REPORT_PATH: &str = "/v1/from-cells/adoption";
/// The warning of a plan that loses a disk.
pub const INCOMPLETE: &str =
    "the operation fails if a disk cannot be restored, but the rest of the site returns";
/// In the data directory, until the top has recorded the end.
const FILE: &str = "adoption.json";

#[derive(Clone, Serialize, Deserialize)]
pub struct Order {
    pub request: AdoptCellSpare,
    /// With the secret of this adoption.
    pub top: Top,
    /// The id of an existing cell. For a cell that the top has removed, the plan supplies it.
    pub cell: Option<ClusterId>,
    pub node: String,
    pub join_token: Option<String>,
    /// The findings of the top, for the record of the operation.
    pub warnings: Vec<String>,
    /// The VMs and the newest volumes that the top knows in the lost cell, with their qualified names. Both are empty if the
    /// administrator drops the changes of a thief.
    pub vms: BTreeMap<VmId, String>,
    pub volumes: BTreeMap<VolumeId, String>,
}

/// The work that is left for the daemon.
#[derive(Clone, Serialize, Deserialize)]
pub struct Pending {
    pub order: Order,
    pub site: Option<LostSite>,
    pub warnings: Vec<String>,
}

/// The facts of a backup that the restore itself erases.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct LostSite {
    /// The name of the repository to restore from.
    pub repository: String,
    /// After a theft, the new repository gets the name of that one, which site files use.
    pub original_name: String,
    /// The other repositories to which the site wrote.
    pub other_repositories: Vec<String>,
    pub protected_vms: Vec<VmId>,
    /// The labels that all hosts had in common.
    pub labels: BTreeMap<String, String>,
    /// The aggregates that contained all hosts.
    pub aggregates: Vec<String>,
}

/// The response is whether the top still wants this adoption.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub secret: String,
    /// None until the node exists.
    pub cluster: Option<ClusterId>,
    pub step: String,
    pub warnings: Vec<String>,
    pub end: Option<Result<(), String>>,
}

impl Pending {
    pub fn read(data_dir: &Path) -> io::Result<Option<Self>> {
        durable::read_json(&data_dir.join(FILE))
    }

    pub fn write(&self, data_dir: &Path) -> io::Result<()> {
        durable::replace(&data_dir.join(FILE), &serde_json::to_vec(self)?, 0o600, Sync::Yes)
    }

    pub fn remove(data_dir: &Path) -> io::Result<()> {
        match std::fs::remove_file(data_dir.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| durable::sync_parent(&data_dir.join(FILE))),
        }
    }
}

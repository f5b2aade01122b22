//! The machines that have dialled a top, and their adoption.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::backups::S3Settings;
use crate::spare::Spare;
use crate::time::Timestamp;

/// The public settings with which a new machine finds and trusts its fleet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FleetSettings {
    pub top: TopContact,
    /// The release keys of the responding node.
    pub release_keys: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TopContact {
    /// Each as `HOST:PORT`.
    pub addresses: Vec<String>,
    /// The fingerprint of the top's certificate authority. Null for an open top.
    pub fingerprint: Option<String>,
}

/// Body of `POST /v1/cell-spares/adopt`. Set one of `name`, `add_to` and `replaces`.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AdoptCellSpare {
    /// From the label or the screen of the machine.
    pub code: String,
    /// The name of a new cell.
    pub name: Option<String>,
    /// The labels of the new cell.
    pub labels: BTreeMap<String, String>,
    /// The cell that gets the machine as a further node.
    pub add_to: Option<String>,
    /// With `add_to`, the node votes but runs no VMs.
    pub witness: bool,
    /// The cell that the machine restores from its backups. One that the top has removed needs `location`.
    pub replaces: Option<String>,
    /// Confirms that all machines of that cell are off and will stay off.
    pub confirm_node_off: bool,
    /// Locks out the cell's machines even if they respond. It needs `location`, `new_location`, `new_passphrase` and new credentials.
    pub stolen: bool,
    /// The location of the backup repository. The default is the one that the cell has reported.
    pub location: Option<String>,
    /// The passphrase of the repository. The top passes it on, and does not store it.
    pub passphrase: Option<String>,
    /// The top does not store these either.
    pub s3: Option<S3Settings>,
    /// The id of a backup of the cluster state. With `stolen`, all later backups are ignored. The default is the newest intact one.
    pub backup: Option<String>,
    /// With `stolen`, an empty place in the same store for a new repository.
    pub new_location: Option<String>,
    /// With `stolen`, the passphrase of the new repository. The thief may know the old one.
    pub new_passphrase: Option<String>,
    /// With `stolen`, the `digest` of the backups that a dry run has shown. The request fails if the repository now has others.
    pub expected_digest: Option<String>,
    /// The machine's network device for each device of the cell's `bridge` networks that it lacks.
    pub devices: BTreeMap<String, String>,
    /// The serial number of a further disk. The machine erases all its data, and stores VM disks on it.
    pub erase_disk: Option<String>,
    /// The image of the release to install. The default is that of the top's release.
    pub image: Option<String>,
    /// Checks the machine and the backups, but changes neither the top nor the cell.
    pub dry_run: bool,
}

impl AdoptCellSpare {
    /// Whether it only shows the result of a replacement, for which the site need not be off.
    pub fn is_rehearsal(&self) -> bool {
        self.replaces.is_some() && self.dry_run && !self.confirm_node_off
    }
}

/// A machine that has passed its checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellAdoption {
    pub cell: String,
    pub spare: Spare,
    pub plan: CellAdoptionPlan,
    /// Null for a dry run.
    pub operation: Option<Uuid>,
}

/// The result of the checks on the machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CellAdoptionPlan {
    /// The name of the new node.
    pub node: String,
    /// Its IP address at the site.
    pub address: String,
    pub release: String,
    /// Where it stores VM disks.
    pub storage: String,
    /// Null unless the machine replaces a site.
    pub restore: Option<SiteBackups>,
    pub warnings: Vec<String>,
}

/// The backups from which a site returns. All later changes are lost.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteBackups {
    pub location: String,
    /// The id of the cell that has made them.
    pub cell_id: Uuid,
    /// The SHA-256 of the key of this repository, and then those of the other repositories of the cell.
    pub key_digests: Vec<String>,
    /// Changes when a backup is added that the restore could use.
    pub digest: String,
    /// When the cluster state was saved.
    pub taken_at: Timestamp,
    /// The data of all VMs before compression.
    pub download_bytes: u64,
    /// The time of each VM's newest backup, by the VM's name. Null if the VM has none, and is lost.
    #[schema(value_type = BTreeMap<String, Option<String>>)]
    pub vms: BTreeMap<String, Option<Timestamp>>,
    /// The ids of the VMs and volumes that existed at the time of these backups.
    pub ids: BTreeSet<Uuid>,
}

//! A move is a restore in the new cell: the copy stays off until its disk has arrived, and its guest keeps its instance id.
//! A cell before cluster version 6 can record neither, and a move never raises a cell's version.

use holm_api::restore::{CLUSTER_VERSION, UNKNOWN_DIGEST};
use holm_api::{BeginRestore, Cluster, CreateVm, Origin, Vm, VmBackup};
use uuid::Uuid;

use crate::cells::client::{CellClient, RequestError};

impl CellClient {
    pub(super) async fn tracks_restores(&self) -> Result<bool, RequestError> {
        Ok(self
            .find::<Cluster>("/v1/cluster")
            .await?
            .is_some_and(|cluster| cluster.version >= CLUSTER_VERSION))
    }
}

/// The arrival of a VM in its new cell.
pub struct Arrival<'a> {
    /// The VM in its former cell.
    pub record: &'a Vm,
    pub recipe: &'a VmBackup,
    /// Whether the new cell tracks restores.
    pub is_tracked: bool,
}

impl Arrival<'_> {
    /// Adds the restore to the request that creates the copy. Every attempt must send the same request.
    pub fn hold(&self, request: CreateVm) -> CreateVm {
        CreateVm {
            restore: self.request(Origin::default()),
            user_data: request.user_data.clone().filter(|_| !self.loses_instance_id()),
            ..request
        }
    }

    /// The restore for a `copy` that has its final MAC addresses.
    pub fn restore(&self, copy: &Vm) -> Option<BeginRestore> {
        let is_new_machine = self.needs_new_network(copy);
        self.request(Origin {
            instance_id: if is_new_machine { Some(Uuid::now_v7()) } else { self.recipe.instance_id },
            skips_user_data: is_new_machine,
            predecessors: self.recipe.predecessors_of_successor(true),
        })
    }

    /// Describes the effect of the move on the guest's cloud-init, if it has one.
    pub fn change(&self, copy: &Vm) -> Option<String> {
        let needs_new_network = self.needs_new_network(copy);
        let change = if self.loses_instance_id() || self.is_tracked && needs_new_network {
            "cloud-init treats the guest as a new machine. It configures the network, creates new SSH host keys and locks \
             the password of the default user. The old user data is not run again"
        } else if needs_new_network {
            "the guest's network configuration still uses its former MAC address. Correct it with `holm vm console`"
        } else {
            return None;
        };
        Some(change.to_owned())
    }

    fn loses_instance_id(&self) -> bool {
        !self.is_tracked && self.recipe.instance_id.is_some()
    }

    /// Whether the guest may have stored a network configuration that does not fit `copy`.
    fn needs_new_network(&self, copy: &Vm) -> bool {
        let has_booted = self.record.run > 0 || self.record.origin.is_some();
        let fits = self.recipe.fits_interfaces(copy.ports.iter().map(|port| Some(port.mac.as_str())));
        has_booted && (!fits || self.recipe.has_shifted_interfaces)
    }

    fn request(&self, origin: Origin) -> Option<BeginRestore> {
        self.is_tracked.then(|| BeginRestore {
            unattended: None,
            source: self.record.id,
            taken_at: self.record.created_at.clone(),
            place: None,
            packed_bytes: None,
            off: false,
            disk_sha256: Some(UNKNOWN_DIGEST.to_owned()),
            origin,
            volumes: Vec::new(),
            profile: Some(self.recipe.profile.unwrap_or_default()),
        })
    }
}

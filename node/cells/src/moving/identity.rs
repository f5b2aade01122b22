//! A move is a restore in the new cell: the copy stays off until its disk has arrived, and its guest keeps its instance id.

use holm_api::restore::UNKNOWN_DIGEST;
use holm_api::{BeginRestore, Origin, Vm, VmBackup};
use uuid::Uuid;

const NEW_MACHINE: &str = "cloud-init treats the guest as a new machine. It configures the network, creates new SSH host keys \
                           and locks the password of the default user. The old user data is not run again";
const NO_SEED: &str = "the guest has no seed, so it keeps its network settings. Check on its console that they fit its new interfaces";

/// The arrival of a VM in its new cell.
pub struct Arrival<'a> {
    /// The VM in its former cell.
    pub record: &'a Vm,
    pub recipe: &'a VmBackup,
}

impl Arrival<'_> {
    /// The description from which the new cell creates the copy. Its time is fixed, so every attempt means the same restore.
    pub fn description(&self) -> VmBackup {
        VmBackup {
            taken_at: self.record.created_at.clone(),
            was_on: self.has_booted(),
            ..self.recipe.clone()
        }
    }

    /// The request that continues the restore of `copy`, or begins it again if an earlier attempt has sent the disk.
    pub fn restore(&self, copy: &Vm) -> BeginRestore {
        let is_new_machine = self.needs_new_network(copy);
        BeginRestore {
            source: self.record.id,
            taken_at: self.record.created_at.clone(),
            place: None,
            packed_bytes: None,
            off: false,
            disk_sha256: Some(UNKNOWN_DIGEST.to_owned()),
            origin: Origin {
                instance_id: if is_new_machine { Some(Uuid::now_v7()) } else { self.recipe.instance_id },
                skips_user_data: is_new_machine,
                predecessors: self.recipe.predecessors_of_successor(true),
            },
            volumes: Vec::new(),
            profile: Some(self.recipe.profile.unwrap_or_default()),
        }
    }

    /// Describes the effect of the move on the guest's cloud-init, if it has one.
    pub fn change(&self, copy: &Vm) -> Option<String> {
        let change = if self.record.no_seed { NO_SEED } else { NEW_MACHINE };
        self.needs_new_network(copy).then(|| change.to_owned())
    }

    fn has_booted(&self) -> bool {
        // A VM that has only replaced another has an origin too. One that has moved is its own predecessor.
        let has_used_disk = |it: &Origin| {
            it.instance_id.is_some()
                || it.skips_user_data
                || it.predecessors.iter().any(|it| it.vm == self.record.id)
        };
        self.record.run > 0 || self.record.origin.as_ref().is_some_and(has_used_disk)
    }

    /// Whether the guest may have stored a network configuration that does not fit `copy`.
    fn needs_new_network(&self, copy: &Vm) -> bool {
        let fits = self.recipe.fits_interfaces(copy.ports.iter().map(|port| Some(port.mac.as_str())));
        self.has_booted() && (!fits || self.recipe.has_shifted_interfaces)
    }
}

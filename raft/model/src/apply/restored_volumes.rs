//! The local volumes of a restore. A VM that a restore creates gets new volumes with the serial numbers of the backup. An
//! existing VM must have a volume for each one in the backup, unless that volume exists and cannot be attached.
//!
//! The volumes of a new VM hold no data until the restore succeeds, so until then they are deleted with their VM.

use std::collections::BTreeSet;

use sha2::{Digest as _, Sha256};

use crate::apply::context::{Cx, invalid, wrong_state};
use crate::command::{CreateLocalVolume, DeleteVolume};
use crate::records::vm::{RestoredVolume, Vm};
use crate::records::volume::{SERIAL_MAX, Volume};
use crate::values::id::{VmId, VolumeId};
use crate::values::reply::Reason;
use crate::values::secret::Digest;
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    /// Makes sure that each volume of a backup fits into a volume of `vm`. The caller stores the VM.
    ///
    /// After an evacuation, the VM's former volume is on another node and still has its name. The user can neither attach it nor
    /// create it again, so the VM gets a new volume with the same serial number.
    pub(super) fn provide_volumes(&mut self, vm: &mut Vm, saved: &[RestoredVolume]) -> Result<(), Reason> {
        let is_replaced = |one: &&RestoredVolume| {
            let mut volumes = self.state.volumes_of(&vm.project);
            self.state.volume_for_restore(vm, one, saved).is_none()
                && volumes.any(|volume| volume.name == one.name && !self.can_attach_local(vm, volume))
        };
        // A second copy needs capacity on another node, which only an attachment checks.
        let may_replace = self.supports(Feature::KeptSerials) && vm.mirror.is_none();
        let replaced: Vec<_> = saved.iter().filter(|_| may_replace).filter(is_replaced).cloned().collect();
        self.check_takes_volumes(vm, saved, &replaced)?;
        let mut new = self.volumes_to_restore(vm, &replaced);
        // An earlier restore of this VM may have created the unavailable volume.
        new.iter_mut().for_each(|new| new.id = volume_id(vm.id, &format!("{}/{}", new.name, self.revision)));
        self.check_volumes_for(vm, &new)?;
        if !new.is_empty() {
            self.create_volumes_for(vm, &new);
        }
        // The VM keeps these volumes if the restore is abandoned, so they are not marked as awaiting data.
        for (new, one) in new.iter().zip(&replaced) {
            self.keep_serial(new.id, &one.serial);
        }
        Ok(())
    }

    fn can_attach_local(&self, vm: &Vm, volume: &Volume) -> bool {
        volume.is_local()
            && volume.check_usable().is_ok()
            && self.check_no_other_writer(volume, Some(vm.id)).is_ok()
            && self.check_volume_node(vm, volume).is_ok()
    }

    fn check_takes_volumes(
        &self,
        vm: &Vm,
        saved: &[RestoredVolume],
        replaced: &[RestoredVolume],
    ) -> Result<(), Reason> {
        for one in saved.iter().filter(|one| !replaced.contains(one)) {
            let Some(volume) = self.state.volume_for_restore(vm, one, saved) else {
                return Err(wrong_state(codes::restore_lacks_volume(&vm.name, &one.name, &one.size_gib)));
            };
            volume.check_usable().map_err(wrong_state)?;
            if volume.refuses_restore() {
                return Err(wrong_state(codes::restore_over_excluded_volume(&volume.name)));
            }
            if self.state.disk_of_volume(volume.id).is_some_and(|disk| disk.size_gib < one.size_gib) {
                return Err(wrong_state(codes::restore_volume_too_small(&volume.name, &one.size_gib)));
            }
        }
        Ok(())
    }

    /// The volumes that the new VM `vm` needs for a backup. Each keeps its name unless that is taken.
    pub(super) fn volumes_to_restore(&self, vm: &Vm, saved: &[RestoredVolume]) -> Vec<CreateLocalVolume> {
        if saved.is_empty() {
            return Vec::new();
        }
        let existing: BTreeSet<&String> =
            self.state.volumes_of(&vm.project).map(|volume| &volume.name).collect();
        let mut new: Vec<CreateLocalVolume> = Vec::new();
        for one in saved {
            let is_free = |name: &String| {
                !existing.contains(name)
                    && new.iter().all(|other| other.name != *name)
                    && (*name == one.name || saved.iter().all(|other| other.name != *name))
            };
            let mut names =
                std::iter::once(one.name.clone()).chain((1..).map(|number| prefixed(vm, &one.name, number)));
            let name = names.find(is_free).expect("the number of volumes is limited");
            new.push(CreateLocalVolume {
                id: volume_id(vm.id, &one.serial),
                name,
                size_gib: one.size_gib,
                no_backup: false,
            });
        }
        new
    }

    /// Creates the checked result of [`Self::volumes_to_restore`]. The caller stores the VM.
    pub(super) fn create_restored_volumes(
        &mut self,
        vm: &mut Vm,
        new: &[CreateLocalVolume],
        saved: &[RestoredVolume],
    ) {
        self.create_volumes_for(vm, new);
        for (new, saved) in new.iter().zip(saved) {
            self.await_data(new.id, &saved.serial);
        }
    }

    /// Marks a new volume that is to get the data and the serial number of another.
    pub(super) fn await_data(&mut self, id: VolumeId, serial: &str) {
        self.keep_serial(id, serial).file.awaits_restore = true;
    }

    pub(super) fn keep_serial(&mut self, id: VolumeId, serial: &str) -> &mut Volume {
        let volume = self.state.volumes.get_mut(&id).expect("the volume has just been created");
        volume.kept_serial = Some(serial.to_owned()).filter(|serial| *serial != volume.serial());
        volume
    }

    /// Records that the files of the volumes in `saved` have arrived.
    pub(super) fn finish_restored_volumes(&mut self, vm: &Vm, saved: &[RestoredVolume]) {
        let filled = saved.iter().filter_map(|one| Some(self.state.volume_for_restore(vm, one, saved)?.id));
        let filled: Vec<VolumeId> = filled.collect();
        let sizes = self.state.local_volumes_of(vm).map(|(volume, disk)| (volume.id, disk.size_gib));
        for (id, size_gib) in sizes.collect::<Vec<_>>() {
            let volume = self.state.volumes.get_mut(&id).expect("the volumes of a VM exist");
            if filled.contains(&id) {
                (volume.file.confirmed_gib, volume.revision) = (size_gib, self.revision);
                volume.file.image = None;
            }
            volume.file.awaits_restore = false;
        }
    }

    /// Deletes the volumes that an unfinished restore or clone created for a VM whose record has just been removed.
    pub(super) fn delete_unrestored_volumes(&mut self, vm: &Vm) {
        for &id in &vm.spec.volumes {
            if self.state.volumes.get(&id).is_some_and(|volume| volume.file.awaits_restore) {
                let deleted = self.delete_volume_data(&DeleteVolume { id, expected: None });
                deleted.expect("only its VM used the volume");
            }
        }
    }

    /// Refuses volumes that a guest could not tell apart. Only a restored volume can have the serial number of another.
    pub(super) fn check_serials_differ(&self, field: &str, volumes: &[VolumeId]) -> Result<(), Reason> {
        let volumes: Vec<_> = volumes.iter().filter_map(|id| self.state.volumes.get(id)).collect();
        for restored in volumes.iter().filter(|volume| volume.kept_serial.is_some()) {
            let serial = restored.serial();
            if let Some(other) =
                volumes.iter().find(|other| other.id != restored.id && other.serial() == serial)
            {
                return Err(invalid(
                    field,
                    codes::volumes_share_serial(&restored.name, &other.name, &serial),
                ));
            }
        }
        Ok(())
    }
}

/// Checks the description of a backup's volumes.
pub(super) fn check_saved_volumes(saved: &[RestoredVolume]) -> Result<(), Reason> {
    const FIELD: &str = "restore.volumes";
    if saved.len() > limits::VM_VOLUMES_MAX {
        return Err(invalid(FIELD, codes::too_many_entries(&saved.len(), &limits::VM_VOLUMES_MAX)));
    }
    let (mut names, mut serials) = (BTreeSet::new(), BTreeSet::new());
    for volume in saved {
        limits::name(FIELD, &volume.name)?;
        limits::text(FIELD, &volume.serial, SERIAL_MAX)?;
        limits::name(FIELD, &volume.serial)?;
        if volume.sha256.parse::<Digest>().is_err() {
            return Err(invalid(FIELD, codes::not_a_disk_digest()));
        }
        if !names.insert(&volume.name) || !serials.insert(&volume.serial) {
            return Err(invalid(FIELD, codes::listed_twice(&volume.name)));
        }
    }
    Ok(())
}

/// `VM-VOLUME`, followed by `number` from 2 on.
pub(super) fn prefixed(vm: &Vm, volume: &str, number: usize) -> String {
    let suffix = if number > 1 { format!("-{number}") } else { String::new() };
    let stem = format!("{}-{volume}", vm.name);
    stem.chars().take(limits::NAME_MAX - suffix.len()).chain(suffix.chars()).collect()
}

/// The id of a new volume of `vm`. `key` distinguishes its volumes.
pub(super) fn volume_id(vm: VmId, key: &str) -> VolumeId {
    let digest = Sha256::new().chain_update(vm.0).chain_update(key).finalize();
    let bytes = digest[..16].try_into().expect("SHA-256 has 32 bytes");
    VolumeId(uuid::Builder::from_custom_bytes(bytes).into_uuid())
}

//! Decides whether the acceptance of a risk still applies. The scheduler assesses the risks, because that needs placement.

use crate::records::accepted_risk::{AcceptedRisk, DataAtRisk, Exposure, Extent, LossKind, Weakness};
use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::id::DiskId;

/// The recorded acceptance, which may have lapsed.
pub fn acceptance<'a>(state: &'a State, vm: &Vm, loss: LossKind) -> Option<&'a AcceptedRisk> {
    state.accepted_risks.get(&vm.id)?.get(&loss)
}

/// Whether the `present` risk of `vm` is in any respect worse than the accepted one.
pub fn has_lapsed(accepted: &AcceptedRisk, vm: &Vm, present: &Exposure) -> bool {
    let known = &accepted.exposure;
    // A weak backup is not worse than no backup.
    let counts = |weakness: &Weakness| {
        known.data != DataAtRisk::All || matches!(weakness, Weakness::NoFailover | Weakness::MissingUsbDevice)
    };
    present.data > known.data
        || present.weaknesses.difference(&known.weaknesses).any(counts)
        || has_new_volume(accepted, vm)
        || loses_more(known, present)
}

/// Whether more data would be lost within the same level of [`DataAtRisk`].
fn loses_more(known: &Exposure, present: &Exposure) -> bool {
    let Some((before, now)) = known.extent.as_ref().zip(present.extent.as_ref()) else {
        return known.data == DataAtRisk::SomeDisks && present.needs_extent();
    };
    let goes_further_back = before.backup_at.zip(now.backup_at).is_some_and(|(before, now)| now < before);
    now.disks.iter().any(|(disk, size_gib)| !covers(before, *disk, *size_gib))
        || present.data == known.data && goes_further_back
}

fn covers(extent: &Extent, disk: DiskId, size_gib: u64) -> bool {
    extent.disks.get(&disk).is_some_and(|accepted_gib| size_gib <= *accepted_gib)
}

/// Whether a lost disk has grown, or another volume was left out of backups.
fn has_outgrown(state: &State, vm: &Vm, extent: &Extent) -> bool {
    let is_excluded = |id| state.local_volumes_of(vm).any(|(volume, disk)| disk.id == id && volume.no_backup);
    let disks = state.local_disks_of(vm);
    let mut lost = disks.iter().filter(|it| extent.disks.contains_key(&it.id) || is_excluded(it.id));
    lost.any(|it| !covers(extent, it.id, it.size_gib))
}

/// Whether an administrator has accepted that `vm` has no backup, or only an old one. A later backup ends this, because it shows
/// that backups are wanted again. The loss of the old backup and more data to lose end it too.
pub fn accepts_no_backup(state: &State, vm: &Vm) -> bool {
    acceptance(state, vm, LossKind::Site).is_some_and(|accepted| {
        let Exposure { data, weaknesses, extent } = &accepted.exposure;
        (*data == DataAtRisk::All || weaknesses.contains(&Weakness::OldBackup))
            && accepted.last_backup_at == state.backups.get(&vm.id).copied()
            && !has_new_volume(accepted, vm)
            && !extent.as_ref().is_some_and(|it| has_outgrown(state, vm, it))
    })
}

fn has_new_volume(accepted: &AcceptedRisk, vm: &Vm) -> bool {
    vm.spec.volumes.iter().any(|volume| !accepted.volumes.contains(volume))
}

//! Tells the disks in a VM's backups apart.
//!
//! A root disk has the id of its VM, even after it was lost and created again. A series identifies the contents instead. It
//! begins with each new or replaced disk, and a restore of its newest backup continues it.

use std::collections::{BTreeMap, BTreeSet};

use crate::records::backup::{Backup, Retirement};
use crate::records::vm::Vm;
use crate::rules::backups::{is_backup_of, known_time, newest};
use crate::state::replicated::State;
use crate::values::id::DiskId;
use crate::values::secret::Digest;
use crate::values::version::Feature;

pub fn of_disk(state: &State, disk: DiskId) -> DiskId {
    state.vault.series.get(&disk).map_or(disk, |series| series.id)
}

/// An image has a series too, so that backups which lack it do not displace the last one that has it.
pub fn of_image(sha256: &str) -> Option<DiskId> {
    sha256.get(..32)?.parse().ok().map(DiskId)
}

/// The series of the root disk, the volumes and the images, in this order. Before cluster version 8, each disk had only one.
pub fn in_backup(backup: &Backup) -> Vec<DiskId> {
    match backup.vm().map(DiskId::from) {
        Some(root) if backup.content.series.is_empty() && !backup.content.chunk_bytes.is_empty() => {
            let volumes = backup.content.chunk_bytes.keys().copied().filter(|disk| *disk != root);
            std::iter::once(root).chain(volumes).collect()
        }
        _ => backup.content.series.clone(),
    }
}

/// The newest of `backups` that is intact and has the present contents of `disk`.
pub fn last_with<'a>(
    state: &State,
    disk: DiskId,
    backups: impl Iterator<Item = &'a Backup>,
) -> Option<&'a Backup> {
    let series = of_disk(state, disk);
    newest(state, backups.filter(|it| it.damage.is_none() && in_backup(it).contains(&series)))
}

/// The series of a backup that is restored to `vm`, with none in place of each that has a later backup.
pub(crate) fn continued_by(state: &State, backup: &Backup, vm: &Vm) -> Vec<Option<DiskId>> {
    let time_of = |it: &Backup| known_time(state, it);
    let is_later = |other: &&Backup| match other.repository == backup.repository {
        true => other.sequence > backup.sequence,
        false if state.supports(Feature::BackupDates) => time_of(other) > time_of(backup),
        false => other.content.taken_at > backup.content.taken_at,
    };
    let own =
        state.vault.catalog.values().filter(|it| is_backup_of(state, it, vm) || it.content.volume.is_some());
    let later: BTreeSet<DiskId> = own.filter(is_later).flat_map(in_backup).collect();
    in_backup(backup).into_iter().map(|series| Some(series).filter(|it| !later.contains(it))).collect()
}

/// Why a user has given up the root disk in `backup`.
pub fn retirement(state: &State, backup: &Backup) -> Option<Retirement> {
    state.vault.retired.get(in_backup(backup).first()?).copied()
}

/// Whether the VM has taken older data in place of that in `backup`, which must then not count as its newest.
pub fn is_displaced(state: &State, backup: &Backup) -> bool {
    retirement(state, backup) == Some(Retirement::Displaced)
}

pub(crate) fn of_root_image(state: &State, vm: &Vm) -> Option<DiskId> {
    of_image(&state.images.get(&vm.spec.image)?.sha256)
}

/// Whether `series` in `backup` is the root disk or the image that a rebuild of `vm` has replaced.
fn is_released(state: &State, vm: &Vm, backup: &Backup, series: DiskId) -> bool {
    let Some(Retirement::Rebuilt { image }) = retirement(state, backup) else { return false };
    // The last backup of a replaced VM stays in any case.
    if let Some(id) = backup.vm().filter(|id| state.vault.replaced.contains_key(id))
        && state.vault.newest_intact(backup.repository, Some(id)).is_some_and(|it| it.id == backup.id)
    {
        return false;
    }
    in_backup(backup).first() == Some(&series) || image == Some(series) && image != of_root_image(state, vm)
}

/// The newest of the `backups` of `vm` for each series that must outlast the retention.
pub fn last_backups(state: &State, vm: &Vm, backups: &[&Backup]) -> BTreeSet<Digest> {
    let mut oldest_first = backups.to_vec();
    oldest_first.sort_by_key(|backup| backup.sequence);
    let mut last: BTreeMap<DiskId, &Backup> = BTreeMap::new();
    for backup in oldest_first {
        last.extend(in_backup(backup).into_iter().map(|series| (series, backup)));
    }
    last.retain(|series, backup| !is_released(state, vm, backup, *series));
    last.into_values().map(|backup| backup.id).collect()
}

/// Whether the backup is its schedule's last one of a disk that its VM no longer has, or that backups now leave out.
pub fn is_last_of_disk(state: &State, backup: &Backup) -> bool {
    let heir = || state.vms.values().find(|vm| is_backup_of(state, backup, vm));
    let Some(vm) = backup.vm().and_then(|id| state.vms.get(&id).or_else(heir)) else { return false };
    let saved = vm.spec.volumes.iter().filter(|id| state.volumes.get(*id).is_none_or(|it| !it.no_backup));
    let disks = saved.map(|volume| DiskId::from(*volume)).chain([vm.id.into()]);
    let images = vm.spec.images().filter_map(|id| of_image(&state.images.get(&id)?.sha256));
    let present: Vec<DiskId> = disks.map(|disk| of_disk(state, disk)).chain(images).collect();
    let is_later = |other: &&Backup| {
        other.sequence > backup.sequence
            && other.content.schedule == backup.content.schedule
            && is_backup_of(state, other, vm)
    };
    let continues = |series: &DiskId| {
        state.vault.in_repository(backup.repository).filter(is_later).any(|it| in_backup(it).contains(series))
    };
    in_backup(backup).iter().any(|series| {
        !present.contains(series) && !is_released(state, vm, backup, *series) && !continues(series)
    })
}

/// The newest backup of a root disk that no user has given up, if the VM's present one was made from its image.
pub fn lost_root<'a>(state: &'a State, vm: &Vm) -> Option<&'a Backup> {
    let present = state
        .vault
        .series
        .get(&DiskId::from(vm.id))
        .filter(|it| !it.is_restored && vm.spec.size.disk_gib > 0)?;
    let is_earlier = |it: &&Backup| {
        is_backup_of(state, it, vm)
            && retirement(state, it).is_none()
            && in_backup(it).first().is_some_and(|root| *root != present.id)
    };
    newest(state, state.vault.catalog.values().filter(is_earlier))
}

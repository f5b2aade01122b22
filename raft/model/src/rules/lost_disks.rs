//! Decides whether a VM awaits its restore, and which backup has its data.

use crate::records::backup::{Backup, SiteEnd};
use crate::records::operation::OperationState;
use crate::records::trash::{Cause, Stage, TrashItem};
use crate::records::vm::{DiskLoss, Vm, VmStatus, WantPower};
use crate::records::volume::{Volume, choice_of};
use crate::rules::backups::{is_backup_of, newest, newest_of_each};
use crate::rules::disk_series::{in_backup, is_displaced, last_with, of_disk};
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{DiskId, RepositoryId};
use crate::values::message::Message;
use crate::values::version::Feature;

/// Whether the VM has lost its disks, and no user has given them up.
pub fn awaits_restore(state: &State, vm: &Vm) -> bool {
    state.vault.lost.contains_key(&vm.id)
}

/// Whether a restore must first place the VM.
pub fn needs_node(state: &State, vm: &Vm) -> bool {
    state.supports(Feature::BackupSeries)
        && vm.claim.is_none()
        && !vm.keeps_disks()
        && (!vm.waits() || awaits_restore(state, vm) && state.awaited_restore(vm).is_none())
}

/// Whether the VM lacks its data and has no other, so that a restore overwrites nothing.
pub fn is_empty(state: &State, vm: &Vm) -> bool {
    match state.vault.lost.get(&vm.id) {
        Some(loss) => !loss.has_new_disk && (vm.claim.is_none() || vm.power.want == WantPower::Off),
        // A restored state can be older than the VM's first placement.
        None => {
            needs_node(state, vm)
                && vm.status == VmStatus::Error
                && !state.vault.series.contains_key(&DiskId::from(vm.id))
                && state.local_volumes_of(vm).all(|(_, disk)| disk.nodes.is_empty())
        }
    }
}

/// Whether `backup` is of a disk that `vm` got in place of the one that it awaits.
pub fn is_of_new_disk(state: &State, vm: &Vm, backup: &Backup) -> bool {
    let loss = state.vault.lost.get(&vm.id);
    loss.is_some_and(|loss| in_backup(backup).first().is_some_and(|root| loss.new_series.contains(root)))
}

/// The newest intact backup with the data of `vm`, or else the newest damaged one.
pub fn backup_of<'a>(state: &'a State, vm: &Vm, repository: Option<RepositoryId>) -> Option<&'a Backup> {
    let is_own = |it: &&Backup| {
        repository.is_none_or(|id| id == it.repository)
            && is_backup_of(state, it, vm)
            && !is_of_new_disk(state, vm, it)
            && !is_displaced(state, it)
    };
    let own: Vec<&Backup> = state.vault.catalog.values().filter(is_own).collect();
    let has_intact = own.iter().any(|it| it.damage.is_none());
    let best = own.into_iter().filter(|it| it.damage.is_none() || !has_intact);
    if state.supports(Feature::BackupDates) {
        return newest(state, best);
    }
    // Apply has stored this choice in faults.
    newest_of_each(best).into_values().max_by_key(|it| it.content.taken_at)
}

/// The sentence that leads to the backup that `vm` has.
pub fn advice(state: &State, vm: &Vm) -> Message {
    let (name, project) = (&vm.name, &vm.project);
    match backup_of(state, vm, None) {
        Some(it) if it.damage.is_some() => codes::advice_salvage_backup(&it.short_id(), project),
        Some(it) if stays_empty(state, vm) => codes::advice_restore_backup(&it.short_id(), name, project),
        Some(it) => codes::advice_replace_from_backup(&it.short_id(), name, project),
        None if state.vault.exported_at.contains_key(&vm.id) => codes::advice_restore_files(name, project),
        None => codes::advice_no_backup(),
    }
}

/// The sentence that leads to a backup of this volume. A restore of the whole VM helps only if it would include the volume.
pub fn advice_for_volume(state: &State, vm: &Vm, volume: &Volume) -> Message {
    let series = of_disk(state, volume.id.into());
    let has_files = state.vault.exported_at.contains_key(&vm.id);
    let is_in_latest = backup_of(state, vm, None).map_or(!has_files, |it| in_backup(it).contains(&series));
    if !state.supports(Feature::ChosenDisks) || !volume.no_backup && is_in_latest {
        return advice(state, vm);
    }
    let (name, choice, project) = (&volume.name, choice_of(Some(&volume.name)), &vm.project);
    let all = || state.vault.catalog.values();
    let own = last_with(state, volume.id.into(), all().filter(|it| is_backup_of(state, it, vm)));
    match (own, last_with(state, volume.id.into(), all()), volume.no_backup) {
        (Some(it), _, true) => {
            codes::advice_excluded_volume(name, &it.short_id(), &vm.name, &choice, project)
        }
        (Some(it), _, false) => codes::advice_single_volume(&it.short_id(), &vm.name, &choice, project),
        (None, Some(it), _) => codes::advice_volume_of_other_vm(&it.short_id(), project),
        (None, None, true) => codes::advice_excluded_volume_unsaved(name, project),
        (None, None, false) if has_files => codes::advice_volume_from_files(&vm.name, &choice, project),
        (None, None, false) => codes::advice_volume_unsaved(),
    }
}

/// Whether the VM is empty, and is not about to get a new disk.
pub fn stays_empty(state: &State, vm: &Vm) -> bool {
    is_empty(state, vm) && (!vm.waits() || vm.power.want == WantPower::Off)
}

/// The root disk that `vm` has lost, if its node has returned with it. No backup is newer.
pub fn left_disk<'a>(state: &'a State, vm: &Vm) -> Option<&'a TrashItem> {
    let lost = state.vault.lost.get(&vm.id)?.revision?;
    let is_own = |item: &&TrashItem| {
        (item.cause, item.stage) == (Cause::Left, Stage::Stored)
            && item.keeps
            && item.began == lost
            && item.root().is_some()
            && item.vm.as_ref().is_some_and(|it| it.id == vm.id)
    };
    state.trash.values().find(is_own)
}

/// The latest root disk that a migration of `vm` has left in the trash.
pub fn migrated_disk<'a>(state: &'a State, vm: &Vm) -> Option<&'a TrashItem> {
    let is_own = |item: &&TrashItem| {
        item.cause == Cause::Migrated
            && item.root().is_some()
            && item.vm.as_ref().is_some_and(|it| it.id == vm.id)
    };
    let latest = state.trash.values().filter(is_own).max_by_key(|item| item.began);
    latest.filter(|_| state.supports(Feature::AwaitedLosses))
}

/// Describes the loss that `vm` has had, with the ways out. None if it awaits no data.
pub fn describe(state: &State, vm: &Vm) -> Option<Message> {
    state.vault.lost.get(&vm.id).filter(|loss| loss.had_data && vm.status != VmStatus::Deleting)?;
    let name = qualified_name(&vm.project, &vm.name);
    let next = || match left_disk(state, vm) {
        Some(item) if stays_empty(state, vm) => codes::advice_left_disk(&name, &item.id.to_string()),
        Some(item) => codes::advice_left_disk_as_copy(&item.id.to_string()),
        None => match migrated_disk(state, vm) {
            Some(item) => codes::advice_migrated_disk(&advice(state, vm), &item.id.to_string()),
            None => advice(state, vm),
        },
    };
    Some(match state.awaited_restore(vm).filter(|_| !needs_node(state, vm)) {
        Some((operation, _)) => codes::lost_vm_restoring(&name, &operation.id),
        None if stays_empty(state, vm) => codes::lost_vm_empty(&name, &next()),
        None => codes::lost_vm_new_disk(&name, &next()),
    })
}

/// Whether a start would give the VM empty disks in place of lost data. `recreate` permits that only for the root disk.
pub fn must_stay_off(state: &State, vm: &Vm) -> bool {
    let needs_root = vm.spec.size.disk_gib > 0 && vm.spec.policies.disk_loss != DiskLoss::Recreate;
    state.vault.lost.get(&vm.id).is_some_and(|loss| loss.had_data && !loss.has_new_disk)
        && (needs_root || state.local_volumes_of(vm).any(|(it, _)| it.file.lacks_data && !it.no_backup))
}

/// The refusal of a start of a VM that [must stay off](must_stay_off). An unfinished restore has its own.
pub fn obstacle(state: &State, vm: &Vm) -> Option<Message> {
    (must_stay_off(state, vm) && state.awaited_restore(vm).is_none()).then(|| describe(state, vm))?
}

/// The problem of a lost VM that a backup can solve.
pub fn unrestored(state: &State, vm: &Vm) -> Option<Message> {
    describe(state, vm)
        .filter(|_| state.vault.exported_at.contains_key(&vm.id) || backup_of(state, vm, None).is_some())
}

/// A site restore succeeds only if no VM awaits its data.
pub fn site_state(end: &SiteEnd) -> OperationState {
    match end {
        SiteEnd::Finished { awaiting } if awaiting.is_empty() => OperationState::Succeeded,
        SiteEnd::Finished { .. } | SiteEnd::Failed { .. } | SiteEnd::Recovered => OperationState::Failed,
        SiteEnd::Cancelled { .. } => OperationState::Cancelled,
    }
}

//! The records about backups in the shapes of the REST API.

use holm_api::{backups as api, text};
use holm_model::alert::{AlertKind, NO_BACKUP_TAG};
use holm_model::backup::{Backup, Location, Repository, Schedule};
use holm_model::backups::covers;
use holm_model::version::Feature;
use holm_model::vm::Vm;
use holm_model::{State, Timestamp, backup_alerts, disk_series, lost_disks};
use holm_node_base::host::time_window::is_known_zone;
use holm_wording::Worded;

use super::calendar;
use crate::{timestamp, vm_name};

pub fn repository(state: &State, it: &Repository, now: Timestamp) -> api::BackupRepository {
    let bucket = if let Location::Bucket(bucket) = &it.location { Some(bucket) } else { None };
    let backups = || state.vault.in_repository(it.id);
    api::BackupRepository {
        id: it.id.0,
        name: it.name.clone(),
        location: it.location.place(),
        endpoint: bucket.map(|bucket| bucket.endpoint.clone()),
        region: bucket.map(|bucket| bucket.region.clone()),
        read_only: it.writer.is_none(),
        earlier_versions: it.location.reads_earlier_versions(),
        bandwidth_bytes_per_s: it.limits.bytes_per_s,
        window: it.limits.window.as_ref().map(|window| api::BackupWindow {
            from: calendar::show_minute(window.from_minute),
            to: calendar::show_minute(window.to_minute),
            time_zone: Some(window.time_zone.clone()),
        }),
        protection: it.protection.filter(|_| bucket.is_some()),
        backups: backups().count() as u64,
        damaged_backups: backups().filter(|backup| backup.damage.is_some()).count() as u64,
        stored_bytes: it.stored_bytes,
        checked_at: it.checked_at.map(timestamp),
        pruned_at: it.pruned_at.map(timestamp),
        problems: repository_problems(state, it, now),
        grace_s: if !state.supports(Feature::BackupSeries) { 0 } else { it.grace_s() },
        sheet_confirmed: it.is_sheet_confirmed,
        off_site: it.off_site,
        deleted_backups: state.vault.removed_from(it.id).count() as u64,
        unlisted_backups: it.unlisted.len() as u64,
        time_zone_problems: unknown_zones(state, it),
        warnings: warnings(state, it),
        node_problems: Vec::new(),
        created_at: timestamp(it.created_at),
        revision: it.revision.0,
    }
}

pub fn schedule(state: &State, it: &Schedule) -> api::BackupSchedule {
    let (settings, repository) = (&it.settings, &state.vault.repositories[&it.repository]);
    api::BackupSchedule {
        id: it.name.clone(),
        name: it.name.clone(),
        repository: repository.name.clone(),
        at: settings.at_minutes.iter().copied().map(calendar::show_minute).collect(),
        time_zone: settings.time_zone.clone(),
        project: settings.project.clone(),
        vms: settings.vms.iter().map(|vm| vm_name(state, *vm)).collect(),
        keep: settings.keep,
        max_pause_s: settings.max_pause_s,
        check_bytes: settings.check_bytes,
        drill_every_s: settings.drill_every_s,
        next_run_at: repository.writer.and(calendar::slot_after(settings, it.last_slot)).map(timestamp),
        last_run: it.last_run.map(|operation| operation.0),
        completed_at: it.completed_at.map(timestamp),
        retry_at: it.retry.as_ref().map(|retry| timestamp(retry.at)),
        warnings: state
            .vms
            .values()
            .filter_map(|vm| holm_model::pauses::of_backups(state, it, vm))
            .map(|it| it.worded())
            .collect(),
        created_at: timestamp(it.created_at),
        revision: it.revision.0,
    }
}

pub fn backup(state: &State, it: &Backup) -> api::Backup {
    let (content, repository) = (&it.content, &state.vault.repositories[&it.repository]);
    let removed = state.vault.removed.get(&(it.repository, it.id));
    api::Backup {
        id: it.id.to_string(),
        repository: repository.name.clone(),
        sequence: it.sequence,
        vm: content.vm.as_ref().map(|vm| vm.name.clone()),
        vm_id: it.vm().map(|vm| vm.0),
        volume: content.volume.as_ref().map(|volume| volume.name.clone()),
        project: content.project().map(str::to_owned),
        vm_was_deleted: state.vault.was_deleted(it),
        schedule: content.schedule.clone(),
        taken_at: timestamp(content.taken_at),
        data_bytes: content.data_bytes,
        read_bytes: content.read_bytes,
        uploaded_bytes: content.uploaded_bytes,
        left_out: content.left_out.clone(),
        frozen: content.is_frozen,
        freeze_problem: content.freeze_problem.clone(),
        damage: it.damage.clone(),
        store_unreadable: repository.problems.is_unreadable,
        last_of_disk: removed.is_none() && disk_series::is_last_of_disk(state, it),
        removal: removed.map(|it| api::BackupRemoval {
            cause: it.cause,
            recoverable_until: timestamp(it.grace_ends_at(repository)),
        }),
    }
}

pub fn status(state: &State, vm: &Vm) -> api::BackupStatus {
    let is_covered = |it: &&Schedule| {
        covers(state, Some(&it.settings), vm)
            && !(it.settings.vms.is_empty() && vm.metadata.tags.contains(NO_BACKUP_TAG))
    };
    api::BackupStatus {
        id: vm.id.0,
        name: vm.name.clone(),
        project: vm.project.clone(),
        schedules: state.vault.schedules.values().filter(is_covered).map(|it| it.name.clone()).collect(),
        last_backup_at: state.backups.get(&vm.id).copied().map(timestamp),
        last_drill_at: state.vault.results.get(&vm.id).and_then(|it| it.drill_passed_at).map(timestamp),
        problems: vm_problems(state, vm)
            .into_iter()
            .chain(lost_disks::unrestored(state, vm).map(|it| it.worded()))
            .collect(),
        lost_disk_backup: disk_series::lost_root(state, vm)
            .or_else(|| super::choice::of_earlier_local_vm(state, vm))
            .map(|backup| backup.id.to_string()),
    }
}

pub fn all_warnings(state: &State) -> Vec<String> {
    state.vault.repositories.values().flat_map(|it| warnings(state, it)).collect()
}

/// The first two cases follow the cancellation of a site's replacement.
fn advice_after_theft(state: &State, stolen: &Repository) -> String {
    let is_empty = |id| state.vault.in_repository(id).next().is_none();
    let due = state.vault.schedules.values().find(|it| it.repository == stolen.id || is_empty(it.repository));
    match due.map(|it| (&it.name, it.repository == stolen.id)) {
        Some((schedule, true)) => format!(
            "Run `holm backup repository create NAME LOCATION` and `holm backup schedule set {schedule} --repository NAME`"
        ),
        Some((schedule, false)) => {
            format!("Its successor is empty, so run `holm backup schedule run {schedule}`")
        }
        None => format!(
            "When you no longer need the earlier ones, run `holm backup repository delete {}`",
            stolen.name
        ),
    }
}

/// The risks that block nothing, each with the next step.
fn warnings(state: &State, it: &Repository) -> Vec<String> {
    let (name, mut warnings) = (&it.name, Vec::new());
    if it.trusted_after_theft.is_some() {
        let advice = advice_after_theft(state, it);
        return vec![format!(
            "a thief has the key of repository {name}, so Holm ignores its later backups. {advice}"
        )];
    }
    if !state.supports(Feature::BackupSeries) {
        warnings.push(format!("repository {name} has no grace period, and an empty disk can displace the backups of a lost one, until you \
             run `holm cluster upgrade`"));
    } else if !it.is_sheet_confirmed {
        let when = if it.writer.is_none() { " after you have taken the repository over" } else { "" };
        warnings.push(format!("nobody has confirmed the recovery sheet of repository {name}. Enter its passphrase in `holm backup repository \
             set {name} --test-passphrase`, or issue a new sheet with `holm backup repository sheet {name}`{when}"));
    }
    if let Some(first) = it.unlisted.get_min().filter(|_| !it.problems.is_ahead) {
        let first = &first.to_string()[..8];
        warnings.push(format!("repository {name} has {} that the cluster does not list, such as {first}. Holm keeps the data. Run `holm backup \
             repository scan {name}`. If its file is lost, give it up with `holm backup delete {first} --force`",
            text::count(it.unlisted.len(), "backup")));
    }
    warnings
}

pub fn unknown_zones(state: &State, it: &Repository) -> Vec<String> {
    let window =
        it.limits.window.iter().map(|window| ("the window of repository", &it.name, &window.time_zone));
    let schedules =
        state.vault.schedules_of(it.id).map(|it| ("backup schedule", &it.name, &it.settings.time_zone));
    let problem = |(kind, name, zone)| {
        format!(
            "{kind} {name} uses UTC, because its time zone {zone} is unknown. Set it again with --time-zone"
        )
    };
    window.chain(schedules).filter(|(_, _, zone)| !is_known_zone(zone)).map(problem).collect()
}

fn repository_problems(state: &State, it: &Repository, now: Timestamp) -> Vec<String> {
    let kinds = [AlertKind::BackupFailed, AlertKind::BackupCheckFailed, AlertKind::DrillFailed];
    kinds
        .into_iter()
        .filter_map(|kind| Some(backup_alerts::of_repository(state, now, kind, it.id)?.worded()))
        .chain(unknown_zones(state, it))
        .collect()
}

fn vm_problems(state: &State, vm: &Vm) -> Vec<String> {
    let kinds = [AlertKind::BackupFailed, AlertKind::DrillFailed];
    kinds.into_iter().filter_map(|kind| Some(backup_alerts::of_vm(state, kind, vm)?.worded())).collect()
}

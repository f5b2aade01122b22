//! The problems of repositories, and of the backups and drills of VMs.

use crate::records::alert::{AlertKind, NO_BACKUP_TAG};
use crate::records::backup::{DAY_MS, NO_DRILL_TAG, Repository, Schedule};
use crate::records::vm::Vm;
use crate::rules::backups::{drill_candidate, volumes};
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{RepositoryId, Timestamp, VolumeId};
use crate::values::message::Message;

/// Every schedule runs daily, so work is overdue when it has missed a whole further day.
const GRACE_MS: u64 = 2 * DAY_MS;

pub fn of_repository(state: &State, now: Timestamp, kind: AlertKind, id: RepositoryId) -> Option<Message> {
    let Repository { name, writer, problems, checked_at, .. } = state.vault.repositories.get(&id)?;
    let overdue = |every_ms: u64, latest: &dyn Fn(&Schedule) -> Option<Timestamp>, schedule: &Schedule| {
        now.since_ms(latest(schedule).unwrap_or_default().max(schedule.created_at)) > every_ms + GRACE_MS
    };
    let of_volume = |(id, cause): (&VolumeId, &String)| {
        let volume = state.volumes.get(id).filter(|it| !it.is_lost() && volumes::needs_backup(state, it))?;
        Some(codes::alert_volume_backup_failed(&qualified_name(&volume.project, &volume.name), name, cause))
    };
    let mut schedules = state.vault.schedules_of(id);
    match kind {
        AlertKind::BackupFailed if writer.is_none() => {
            schedules.next().map(|_| codes::alert_repository_read_only(name))
        }
        AlertKind::BackupFailed => match (&problems.backup, &problems.prune) {
            (Some(cause), _) => Some(codes::alert_backups_failed(name, cause)),
            (None, Some(cause)) => Some(codes::alert_prune_failed(name, cause)),
            (None, None) => schedules
                .find(|it| overdue(0, &|it| it.completed_at, it))
                .map(|it| codes::alert_schedule_overdue(&it.name))
                .or_else(|| problems.volumes.iter().find_map(of_volume)),
        },
        AlertKind::BackupCheckFailed if problems.is_ahead => Some(codes::alert_store_ahead(name)),
        AlertKind::BackupCheckFailed => match &problems.check {
            Some(cause) => Some(codes::alert_check_failed(name, cause)),
            None => schedules
                .find(|it| overdue(DAY_MS, &|_| *checked_at, it))
                .map(|_| codes::alert_check_overdue(name)),
        },
        AlertKind::DrillFailed => {
            let is_overdue = |it: &&Schedule| {
                let every_ms = u64::from(it.settings.drill_every_s) * 1_000;
                every_ms > 0
                    && overdue(every_ms, &|it| it.drilled_at, it)
                    && drill_candidate(state, it).is_some()
            };
            schedules.find(is_overdue).map(|it| codes::alert_drill_overdue(&it.name))
        }
        _ => None,
    }
}

pub fn of_vm(state: &State, kind: AlertKind, vm: &Vm) -> Option<Message> {
    let (results, name) = (state.vault.results.get(&vm.id)?, qualified_name(&vm.project, &vm.name));
    if kind == AlertKind::DrillFailed {
        let cause = results.drill_failure.as_ref().filter(|_| !vm.metadata.tags.contains(NO_DRILL_TAG))?;
        return Some(codes::alert_drill_failed(&name, cause));
    }
    let is_named = state.vault.schedules.values().any(|it| it.settings.vms.contains(&vm.id));
    if vm.metadata.tags.contains(NO_BACKUP_TAG) && !is_named {
        return None;
    }
    results.failures.iter().find_map(|(id, cause)| {
        Some(codes::alert_vm_backup_failed(&name, &state.vault.repositories.get(id)?.name, cause))
    })
}

//! The detached volumes of a site restore. They follow the VMs, whose restores bring back their own volumes.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::Code;
use holm_api::backups::RestoreBackup;
use holm_model::backup::{Backup, SavedVolume, SiteRestore, SiteVm, SiteVmState, VOLUME_PREFIX};
use holm_model::backups::volumes::{
    best, is_vacant, needs_backup, node_of, position_in, restore_in, vm_with, was_used,
};
use holm_model::backups::{known_time, newest};
use holm_model::disk_series::of_disk;
use holm_model::names::qualified_name;
use holm_model::version::Feature;
use holm_model::volume::Volume;
use holm_model::{DiskId, Outcome, State};
use holm_node_base::app::App;
use holm_node_ops::backups::{catalog, volumes};
use holm_node_ops::{Failure, Intent, Result};

/// The volumes that the restore must restore or name. Of several with one name, the first counts.
pub fn all(state: &State, site: &SiteRestore) -> Vec<SiteVm> {
    let is_usable = |it: &&Backup| {
        site.project().is_none_or(|only| catalog::belongs_to(state, only, it))
            && site.repository.is_none_or(|id| id == it.repository)
    };
    let backups: Vec<&Backup> = state.vault.catalog.values().filter(is_usable).collect();
    let recorded = state.volumes.values().filter(|it| site.covers(&it.project));
    let mut found: Vec<SiteVm> = recorded
        .filter_map(|it| outdated(state, site, it, &backups).or_else(|| of_volume(state, it, &backups)))
        .collect();
    found.extend(without_record(state, site, &backups));
    let mut names = BTreeSet::new();
    found.retain(|it| names.insert((it.project.clone(), it.name.clone())));
    found
}

/// A VM's newest backup can be from before the volume was detached, and then brings back older data.
fn outdated(state: &State, site: &SiteRestore, volume: &Volume, backups: &[&Backup]) -> Option<SiteVm> {
    let vm = vm_with(state, volume).filter(|_| !volume.no_backup)?;
    let restored = site.vms.values().find(|it| it.vm == Some(vm.id) && it.state == SiteVmState::Restored)?;
    let source = state.vault.catalog.get(&restored.backup?)?;
    // Older data begins a new series.
    let has_earlier_series =
        |it: &SavedVolume| it.serial == volume.serial() && source.content.series.contains(&it.series);
    let is_own = |it: &Backup| {
        position_in(state, volume, it).is_some()
            || it.content.volume.as_deref().is_some_and(has_earlier_series)
    };
    let own = backups.iter().copied().filter(|it| it.damage.is_none() && is_own(it));
    let id = newest(state, own.chain([source])).filter(|it| it.content.volume.is_some())?.short_id();
    let cause = format!(
        "VM {} has returned with older data for it. To get the newer data, run `holm backup restore {id} --name {}-newer`",
        vm.name, volume.name
    );
    Some(SiteVm { state: SiteVmState::NewDisk, ..failed(entry(&volume.project, &volume.name), &cause) })
}

/// None for a volume that has its data, or that is not meant to have a backup.
fn of_volume(state: &State, volume: &Volume, backups: &[&Backup]) -> Option<SiteVm> {
    let (Volume { name, project, .. }, series) = (volume, of_disk(state, volume.id.into()));
    let has_successor = state.volumes.values().any(|it| {
        it.id != volume.id && node_of(state, it).is_some() && of_disk(state, it.id.into()) == series
    });
    if volume.no_backup || has_successor {
        return None;
    }
    let entry = entry(project, name);
    if !is_vacant(state, volume) {
        let node = state.nodes.get(&node_of(state, volume).filter(|_| needs_backup(state, volume))?)?;
        let cause = if node.up {
            volume.problem(&node.name).map(|_| {
                format!("its file has a problem. See `holm volume show {name} --project {project}`")
            })?
        } else {
            format!(
                "it is on node `{0}`, which is down. Start that node. If the machine is permanently lost, run \
                 `holm node remove {0} --confirm-node-off`",
                node.name
            )
        };
        return Some(failed(entry, &cause));
    }
    let own: Vec<&Backup> =
        backups.iter().copied().filter(|it| position_in(state, volume, it).is_some()).collect();
    if own.is_empty() {
        let cause = format!(
            "it has no backup. To give its data up, run `holm volume delete {name} --delete-data --project {project}`"
        );
        return was_used(volume).then(|| SiteVm { state: SiteVmState::NoBackup, ..failed(entry, &cause) });
    }
    Some(with_backup(state, entry, &own))
}

/// The volumes that only their backups know, the newest first.
fn without_record(state: &State, site: &SiteRestore, backups: &[&Backup]) -> Vec<SiteVm> {
    let mut by_series: BTreeMap<DiskId, Vec<&Backup>> = BTreeMap::new();
    for (backup, saved) in backups.iter().filter_map(|it| Some((*it, it.content.volume.as_ref()?))) {
        by_series.entry(saved.series).or_default().push(backup);
    }
    // A later backup of the cluster state lacks a volume whose restore has failed, although no user has deleted it.
    let earlier = state.vault.site_restores.values().filter(|it| it.id != site.id && !it.vms.is_empty());
    let owed = earlier.max_by_key(|it| it.began).into_iter().flat_map(|it| it.vms.values());
    let owed: Vec<_> = owed.filter(|it| it.state.lacks_data()).filter_map(|it| it.backup).collect();
    let mut found = Vec::new();
    for (series, own) in by_series {
        let latest = newest(state, backups.iter().copied().filter(|it| it.content.series.contains(&series)));
        // If the volume was last saved with a VM, it shares the fate of that VM.
        let Some((latest, saved)) = latest.and_then(|it| Some((it, it.content.volume.as_ref()?))) else {
            continue;
        };
        if state.volumes.values().any(|it| position_in(state, it, latest).is_some()) {
            continue;
        }
        let (name, project, id) = (&saved.name, &saved.project, latest.short_id());
        let is_owed = own.iter().any(|it| owed.contains(&(it.repository, it.id)));
        let skipped = |why: &str, option: &str| SiteVm {
            state: SiteVmState::Skipped,
            messages: vec![format!(
                "skipped volume {}, {why}. To get it back, run `holm backup restore {id}{option}`",
                qualified_name(project, name)
            )],
            ..entry(project, name)
        };
        let entry = if state.volumes_of(project).any(|it| it.name == *name && !is_vacant(state, it)) {
            skipped("whose name another volume has taken", " --name NAME")
        } else if state.vault.was_deleted(latest) && !is_owed {
            skipped("which was deleted", "")
        } else {
            with_backup(state, entry(project, name), &own)
        };
        found.push(((entry.state != SiteVmState::Skipped, known_time(state, latest)), entry));
    }
    found.sort_by_key(|(order, _)| std::cmp::Reverse(*order));
    found.into_iter().map(|(_, entry)| entry).collect()
}

fn with_backup(state: &State, mut entry: SiteVm, backups: &[&Backup]) -> SiteVm {
    let chosen = best(state, backups).expect("the volume has a backup");
    entry.backup = Some((chosen.repository, chosen.id));
    if let Some(damage) = &chosen.damage {
        return failed(
            entry,
            &format!("all its backups are damaged: {damage}. See `holm backup show {}`", chosen.short_id()),
        );
    }
    if !state.supports(Feature::DetachedBackups) {
        // The replacement of a cell repeats a restore with a failed entry, which would not help here.
        let cause = "that needs a later cluster version. Run `holm cluster upgrade`";
        return SiteVm { state: SiteVmState::NoBackup, ..failed(entry, cause) };
    }
    if let Some(newer) = newest(state, backups.iter().copied()).filter(|it| it.id != chosen.id) {
        entry.messages.push(format!(
            "{}: skipped the newer backup {}, which is damaged",
            label(&entry),
            newer.short_id()
        ));
    }
    entry
}

/// Begins the restore, unless an earlier attempt has done that. Fails only if the request is to be repeated.
pub async fn restore(app: &App, site: &SiteRestore, intent: &Intent, entry: SiteVm) -> Result<SiteVm> {
    let published = app.raft.read(holm_node_ops::READ_TIMEOUT).await?;
    let (state, name) = (&published.state, entry.volume().unwrap_or_default());
    let Some(backup) = entry.backup.and_then(|key| state.vault.catalog.get(&key)) else {
        return Ok(failed(entry, "its backup was deleted"));
    };
    let begun = state.operations.values().filter(|it| it.began > site.began || it.is_running()).find(|it| {
        restore_in(it).is_some_and(|it| {
            (it.backup, &it.volume.project, it.volume.name.as_str()) == (backup.id, &entry.project, name)
        })
    });
    let existing = state.volumes_of(&entry.project).find(|it| it.name == name);
    let accepted = match (begun, existing.filter(|it| position_in(state, it, backup).is_some())) {
        (Some(begun), _) => {
            return Ok(SiteVm { operation: Some(begun.id), state: SiteVmState::Restoring, ..entry });
        }
        (None, Some(volume)) => volumes::refill(app, intent, backup, volume.id).await,
        (None, None) if backup.content.volume.is_none() => return Ok(failed(entry, "it was deleted")),
        (None, None) => volumes::restore(app, intent, backup, &RestoreBackup::default()).await,
    };
    match accepted {
        Ok(accepted) => {
            let Outcome::Operation(id) = accepted.done.outcome else {
                return Err(Failure::unexpected(&accepted));
            };
            Ok(SiteVm { operation: Some(id), state: SiteVmState::Restoring, ..entry })
        }
        Err(failure) if matches!(failure.code, Code::Unavailable | Code::OutcomeUnknown) => Err(failure),
        Err(failure) => Ok(failed(entry, &failure.with_hint())),
    }
}

fn entry(project: &str, name: &str) -> SiteVm {
    SiteVm {
        project: project.to_owned(),
        name: format!("{VOLUME_PREFIX}{name}"),
        vm: None,
        backup: None,
        operation: None,
        state: SiteVmState::Pending,
        messages: Vec::new(),
    }
}

fn label(entry: &SiteVm) -> String {
    format!("volume {}", qualified_name(&entry.project, entry.volume().unwrap_or_default()))
}

pub fn failed(mut entry: SiteVm, cause: &str) -> SiteVm {
    entry.messages.push(format!("{} was not restored: {cause}", label(&entry)));
    SiteVm { state: SiteVmState::Failed, ..entry }
}

//! Decides which backup the name of a VM stands for. Where the records allow two answers, the user must give an id.

use std::collections::BTreeMap;

use holm_api::Code;
use holm_api::backups::{BackupChoiceQuery, BackupListQuery};
use holm_model::backup::{Backup, Retirement};
use holm_model::backups::{known_time, lineage, newest, restored_from};
use holm_model::disk_series::{in_backup, is_displaced, is_last_of_disk, of_disk, retirement};
use holm_model::lost_disks::is_of_new_disk;
use holm_model::vm::Vm;
use holm_model::{State, codes};
use holm_wording::Worded;

use super::catalog;
use crate::{Failure, Project, Result, timestamp};

/// The backup for `word`, which names a VM or a backup, and the warnings.
pub fn choose<'a>(
    state: &'a State,
    project: &Project,
    word: &str,
    query: &BackupChoiceQuery,
) -> Result<(&'a Backup, Vec<String>)> {
    let filter = BackupListQuery {
        vm: Some(word.to_owned()),
        repository: query.repository.clone(),
        ..BackupListQuery::default()
    };
    let all = catalog::list(state, project, &filter)?;
    let vm = project.find_vm(state, word).ok();
    let is_own = |it: &&Backup| vm.is_some_and(|vm| lineage(state, vm.id).any(|id| it.vm() == Some(id)));
    let own: Vec<&Backup> = all.iter().copied().filter(is_own).collect();
    let candidates = if own.is_empty() { &all } else { &own };
    let Some(chosen) = best(state, vm, candidates, query.salvage) else {
        return Ok((by_id(state, project, word, query.repository.as_deref())?, Vec::new()));
    };
    let mut warnings = passed_over(state, chosen, candidates);
    warnings.extend(of_namesakes(state, chosen, candidates));
    if let Some(vm) = vm
        && let Some((other, what)) = rival(state, vm, chosen, &own, &all)
    {
        let detail = format!("backup {} is of {what}", dated(other));
        let mut hint = advice_to_replace(state, vm, other);
        if !own.is_empty() {
            hint = format!("{hint}. For the newer data instead, give the id of backup {}", dated(chosen));
        }
        if catalog::is_local(state, other) && !is_own(&other) {
            hint = format!(
                "{hint}. If VM {0} has replaced that VM on purpose, record this with `holm backup inherit {1} --vm {0} \
                 --project {2}`",
                vm.name,
                other.short_id(),
                vm.project
            );
        }
        if query.replace_disk {
            let named: Vec<&Backup> = own.iter().copied().chain([other]).collect();
            for further in of_namesakes(state, other, &named) {
                hint = format!("{hint}. Also, {further}");
            }
            return Err(Failure::new(
                Code::WrongState,
                format!("{detail}, so you must choose the backup by its id"),
            )
            .hint(format!(
                "{hint}. `holm backup list --vm {} --project {}` shows all backups",
                vm.name, vm.project
            )));
        }
        let id = other.short_id();
        warnings.retain(|it| !it.starts_with(&format!("backup {id}")));
        warnings.push(match other.id == chosen.id {
            true => detail,
            false => format!(
                "{detail}. The name stands for backup {}, which lacks that data. To get it, give the id {id} instead of the VM's name",
                dated(chosen)
            ),
        });
    }
    match chosen.damage.as_ref().filter(|_| !query.salvage) {
        None => Ok((chosen, warnings)),
        Some(damage) => Err(Failure::new(Code::WrongState, format!("all backups of this VM are damaged: {damage}")).hint(
            "if the VM still has the data, `holm backup create VM` uploads it again. Otherwise bring the lost files back. Then \
             run `holm backup check --read-all`. To get the data that is still readable, run `holm backup restore VM --salvage \
             --name NEW`. `holm backup list --deleted` may show an intact backup to bring back",
        )),
    }
}

fn by_id<'a>(state: &'a State, project: &Project, id: &str, repository: Option<&str>) -> Result<&'a Backup> {
    let reference = repository.map_or_else(|| id.to_owned(), |repository| format!("{repository}:{id}"));
    catalog::find(state, project, &reference).map_err(|mut failure| {
        if failure.code == Code::NotFound {
            failure.detail = format!(
                "there is no backup of a VM `{id}` in project {}, and none with that id",
                project.name()
            );
            failure.message = None;
        }
        failure
    })
}

/// The newest intact backup, or else the newest damaged one. The root disk that `vm` has now goes before its other ones.
pub fn best<'a>(
    state: &State,
    vm: Option<&Vm>,
    backups: &[&'a Backup],
    accepts_damage: bool,
) -> Option<&'a Backup> {
    let root = vm.map(|vm| of_disk(state, vm.id.into()));
    let rank = |it: &Backup| {
        let is_present = root.is_some_and(|root| it.content.series.first() == Some(&root));
        (!is_displaced(state, it), accepts_damage || it.damage.is_none(), is_present)
    };
    let highest = backups.iter().copied().map(rank).max()?;
    newest(state, backups.iter().copied().filter(|it| rank(it) == highest))
}

/// Names the backups with data that `chosen` lacks.
pub fn passed_over(state: &State, chosen: &Backup, backups: &[&Backup]) -> Vec<String> {
    let is_newest_of_vm = |it: &Backup| {
        newest(state, backups.iter().copied().filter(|other| other.vm() == it.vm()))
            .is_some_and(|last| last.id == it.id)
    };
    // A VM can have been replaced many times, and a long list would hide the warning that matters.
    let is_replaced = |it: &Backup| {
        it.vm() != chosen.vm() && it.vm().is_some_and(|id| state.vault.replaced.contains_key(&id))
    };
    let last_replaced =
        newest(state, backups.iter().copied().filter(|it| is_replaced(it))).and_then(Backup::vm);
    let mut warnings = Vec::new();
    for other in backups
        .iter()
        .copied()
        .filter(|it| it.id != chosen.id && (!is_replaced(it) || it.vm() == last_replaced))
    {
        let is_newer = || newest(state, [other, chosen].into_iter()).is_some_and(|it| it.id == other.id);
        let has_other_disk = in_backup(other).iter().any(|series| !in_backup(chosen).contains(series));
        if let Some(damage) = other.damage.as_ref().filter(|_| is_newer()) {
            warnings.push(format!(
                "skipped the newer backup {}: {damage}. `holm backup restore {} --salvage --name salvaged` restores its readable data",
                dated(other),
                other.short_id()
            ));
        } else if has_other_disk
            && (is_last_of_disk(state, other) || other.vm() != chosen.vm() && is_newest_of_vm(other))
        {
            if let Some(volume) = excluded_volume(state, other).filter(|_| is_last_of_disk(state, other)) {
                warnings.push(format!(
                    "backup {} is the last one of volume {volume}, which backups now leave out. To get that disk in a copy of the \
                     VM, run `holm backup restore {} --name COPY`",
                    dated(other),
                    other.short_id()
                ));
                continue;
            }
            let what = match other.vm() == chosen.vm() || is_last_of_disk(state, other) {
                true => "a disk that was lost, replaced or detached",
                false => "an earlier VM with this name",
            };
            warnings.push(match is_newer() {
                true => format!(
                    "{}. It is newer than the chosen backup {}, so it may also have later data of the volumes",
                    last_of(other, what),
                    dated(chosen)
                ),
                false => last_of(other, what),
            });
        }
    }
    warnings.extend(before_rebuild(state, chosen, backups).map(|other| {
        let last = last_of(other, "a disk that a rebuild has replaced");
        format!("backup {} has the VM's new root disk, and {last}", chosen.short_id())
    }));
    warnings
}

/// The name of a volume in `backup` that later backups leave out.
fn excluded_volume<'a>(state: &'a State, backup: &Backup) -> Option<&'a str> {
    let series = in_backup(backup);
    let mut volumes = state.volumes.values();
    volumes
        .find(|it| it.no_backup && series.contains(&of_disk(state, it.id.into())))
        .map(|it| it.name.as_str())
}

/// The newest backup with a root disk that a rebuild has replaced before `chosen` was made.
fn before_rebuild<'a>(state: &State, chosen: &Backup, backups: &[&'a Backup]) -> Option<&'a Backup> {
    let is_rebuilt = |it: &&Backup| {
        matches!(retirement(state, it), Some(Retirement::Rebuilt { .. }))
            && it.vm() == chosen.vm()
            && in_backup(it).first() != in_backup(chosen).first()
    };
    let last = newest(state, backups.iter().copied().filter(is_rebuilt))?;
    newest(state, [last, chosen].into_iter()).filter(|it| it.id == chosen.id).map(|_| last)
}

/// Names the last backup of each other deleted VM of this cluster that had the name in `chosen`. `known` are left out.
pub fn of_namesakes(state: &State, chosen: &Backup, known: &[&Backup]) -> Vec<String> {
    let Some(saved) = &chosen.content.vm else { return Vec::new() };
    let others = state.vault.catalog.values().filter(|it| {
        it.content.vm.as_ref().is_some_and(|vm| vm.name == saved.name && !state.vms.contains_key(&vm.id))
            && catalog::belongs_to(state, &saved.project, it)
            && known.iter().all(|own| own.vm() != it.vm())
            && in_backup(it).first() != in_backup(chosen).first()
    });
    let mut by_vm: BTreeMap<_, Vec<&Backup>> = BTreeMap::new();
    for other in others {
        by_vm.entry(other.vm()).or_default().push(other);
    }
    let last = by_vm.into_values().filter_map(|backups| newest(state, backups.into_iter()));
    last.map(|it| last_of(it, "an earlier VM with this name")).collect()
}

fn last_of(backup: &Backup, what: &str) -> String {
    format!(
        "backup {} is the last one of {what}. To get that disk, give this id instead of the VM's name",
        dated(backup)
    )
}

/// The command that overwrites `vm` with `backup`. Its volumes can have newer data, although its root disk is blank.
pub fn advice_to_replace(state: &State, vm: &Vm, backup: &Backup) -> String {
    let advice = codes::advice_replace_from_backup(&backup.short_id(), &vm.name, &vm.project).worded();
    let has_volumes = state.local_volumes_of(vm).next().is_some();
    let volumes = if has_volumes { ". That also returns its volumes to the time of the backup" } else { "" };
    format!("{advice}{volumes}")
}

/// The backup with the data that `vm` lacks because it began again with a blank disk, and a description of that data.
fn rival<'a>(
    state: &State,
    vm: &Vm,
    chosen: &Backup,
    own: &[&'a Backup],
    all: &[&'a Backup],
) -> Option<(&'a Backup, String)> {
    let lost: Vec<&Backup> = own.iter().copied().filter(|it| !is_of_new_disk(state, vm, it)).collect();
    if is_of_new_disk(state, vm, chosen)
        && let Some(backup) = best(state, None, &lost, false)
    {
        return Some((backup, format!("the disk that VM {} has lost", vm.name)));
    }
    let earlier = match own {
        [] => best(state, None, all, false).filter(|it| is_of_namesake(state, vm, it)),
        _ => of_earlier_vm(state, vm, all.iter().copied()),
    };
    Some((earlier?, format!("an earlier VM named {}", vm.name)))
}

/// Whether `backup` is of a VM that had the name of `vm`, and that this cluster does not have.
pub fn is_of_namesake(state: &State, vm: &Vm, backup: &Backup) -> bool {
    backup.content.vm.as_ref().is_some_and(|saved| {
        (&saved.name, &saved.project) == (&vm.name, &vm.project) && !state.vms.contains_key(&saved.id)
    })
}

/// The best of `backups` that is of an earlier VM with the name of `vm`. None once the VM was restored from another,
/// or is a copy with its own backup. The VMs that it has replaced with a user's approval do not count.
pub fn of_earlier_vm<'a>(
    state: &State,
    vm: &Vm,
    backups: impl Iterator<Item = &'a Backup>,
) -> Option<&'a Backup> {
    // A VM that has got a used root disk was not created again with a blank one after an accident.
    let root =
        state.vault.series.get(&holm_model::DiskId::from(vm.id)).filter(|it| it.is_restored).map(|it| it.id);
    let has_root = |it: &Backup| it.vm() == Some(vm.id) && in_backup(it).first() == root.as_ref();
    if restored_from(state, vm).next().is_some()
        || root.is_some() && state.vault.catalog.values().any(has_root)
    {
        return None;
    }
    let is_replaced = |it: &Backup| it.vm().is_some_and(|id| state.vault.replaced.get(&id) == Some(&vm.id));
    let named: Vec<&Backup> =
        backups.filter(|it| is_of_namesake(state, vm, it) && !is_replaced(it)).collect();
    let local: Vec<&Backup> = named.iter().copied().filter(|it| catalog::is_local(state, it)).collect();
    // Another site may still run its own VM with this name.
    let foreign =
        || best(state, None, &named, false).filter(|it| known_time(state, it) <= Some(vm.created_at));
    best(state, None, &local, false).or_else(foreign)
}

/// [`of_earlier_vm`] among the backups that every user of the VM may see.
pub fn of_earlier_local_vm<'a>(state: &'a State, vm: &Vm) -> Option<&'a Backup> {
    of_earlier_vm(state, vm, state.vault.catalog.values().filter(|it| catalog::is_local(state, it)))
}

fn dated(backup: &Backup) -> String {
    format!("{} from {}", backup.short_id(), timestamp(backup.content.taken_at))
}

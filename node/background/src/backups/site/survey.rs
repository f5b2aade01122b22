//! Finds the VMs that a site restore must restore or name, and chooses their backups.

use std::collections::BTreeMap;

use holm_api::backups::PLACE_PREFIX;
use holm_api::restore::import_command;
use holm_model::backup::{Backup, SiteRestore, SiteVm, SiteVmState};
use holm_model::backups::{covers, is_backup_of, known_time, lineage, newest};
use holm_model::disk_series::{in_backup, is_displaced, lost_root, of_disk, retirement};
use holm_model::lost_disks::{self, is_of_new_disk};
use holm_model::names::qualified_name;
use holm_model::operation::Operation;
use holm_model::vm::Vm;
use holm_model::{State, VmId, codes, disk_faults};
use holm_node_ops::Project;
use holm_node_ops::backups::{catalog, choice};
use holm_wording::Worded;

pub fn all(state: &State, site: &SiteRestore) -> Vec<SiteVm> {
    let mut by_vm: BTreeMap<VmId, Vec<&Backup>> = BTreeMap::new();
    let is_visible = |it: &&Backup| site.project().is_none_or(|only| catalog::belongs_to(state, only, it));
    for backup in state.vault.catalog.values().filter(is_visible) {
        if let Some(vm) = backup.vm().filter(|_| site.repository.is_none_or(|id| id == backup.repository)) {
            by_vm.entry(vm).or_default().push(backup);
        }
    }
    let mut missing = without_record(state, site, by_vm.clone());
    let mut found = Vec::new();
    for vm in state.vms.values().filter(|vm| covers(state, None, vm) && site.covers(&vm.project)) {
        let own = lineage(state, vm.id).filter_map(|id| by_vm.get(&id)).flatten().copied();
        let own: Vec<&Backup> =
            own.filter(|it| is_backup_of(state, it, vm) && !is_displaced(state, it)).collect();
        let namesake = missing.remove(&(vm.project.clone(), vm.name.clone())).filter(|it| !it.was_deleted);
        found.extend(of_vm(state, vm, &own, namesake.as_ref()));
    }
    for ((project, name), it) in missing {
        let entry = entry(&project, &name, None);
        found.push(if it.was_deleted {
            let message = format!(
                "skipped VM {}, which was deleted. To get it back, run `holm backup restore {name} --project {project}`",
                qualified_name(&project, &name)
            );
            noted(entry, SiteVmState::Skipped, message)
        } else {
            with_backup(state, entry, &it.backups)
        });
    }
    found
}

/// A VM that has backups, but neither a record nor a successor.
struct Missing<'a> {
    backups: Vec<&'a Backup>,
    latest: &'a Backup,
    was_deleted: bool,
}

/// The latest of such VMs for each project and name.
fn without_record<'a>(
    state: &State,
    site: &SiteRestore,
    mut by_vm: BTreeMap<VmId, Vec<&'a Backup>>,
) -> BTreeMap<(String, String), Missing<'a>> {
    for id in state.vms.keys().flat_map(|vm| lineage(state, *vm)) {
        by_vm.remove(&id);
    }
    // A later backup of the cluster state lacks a VM whose restore has failed, although no user has deleted it.
    let earlier = || state.vault.site_restores.values().filter(|it| it.id != site.id && !it.vms.is_empty());
    let is_last =
        |of: &SiteRestore, vm: &SiteVm| !earlier().any(|it| it.began > of.began && it.covers(&vm.project));
    let entries = earlier().flat_map(|it| it.vms.values().map(move |vm| (it, vm)));
    let previous = entries.filter(|(it, vm)| is_last(it, vm)).map(|(_, vm)| vm);
    let owed: Vec<_> =
        previous.filter(|vm| vm.state.lacks_data()).filter_map(|vm| Some((vm.backup?, vm.vm))).collect();
    let mut missing = Vec::new();
    for (id, backups) in by_vm {
        let Some(latest) = newest(state, backups.iter().copied()) else { continue };
        let is_owed =
            |it: &&Backup| owed.iter().any(|(key, vm)| *key == (it.repository, it.id) && *vm != Some(id));
        let was_deleted = state.vault.was_deleted(latest) && !backups.iter().any(is_owed);
        missing.push(Missing { backups, latest, was_deleted });
    }
    missing.sort_by_cached_key(|it| (!it.was_deleted, known_time(state, it.latest), it.latest.sequence));
    let mut by_name = BTreeMap::new();
    for it in missing {
        if let Some(saved) = it.latest.content.vm.clone() {
            by_name.insert((saved.project, saved.name), it);
        }
    }
    by_name
}

/// None for a VM that has its data.
fn of_vm(state: &State, vm: &Vm, own: &[&Backup], namesake: Option<&Missing<'_>>) -> Option<SiteVm> {
    let entry = entry(&vm.project, &vm.name, Some(vm.id));
    if let Some(cause) = down_node(state, vm) {
        return Some(failed(entry, &cause));
    }
    let awaited = state.awaited_restore(vm);
    // Repeating the request tests the nodes again, which may have got their mounts since.
    if let Some((_, restore)) = awaited.filter(|(_, it)| vm.claim.is_none() && it.request.avoids_nodes())
        && let Some(reference) = restore.request.place.as_ref().and_then(|it| it.strip_prefix(PLACE_PREFIX))
        && let Ok(backup) = catalog::find(state, &Project::default(), reference)
        && (restore.created_vm || !lost_disks::needs_node(state, vm))
    {
        return Some(with_backup(state, entry, &[backup]));
    }
    if let Some((operation, restore)) = awaited.filter(|_| !lost_disks::needs_node(state, vm)) {
        return Some(match restore.request.unattended {
            Some(_) => following(entry, operation),
            None => failed(
                entry,
                &format!("a client must finish its restore. See `holm operation show {}`", operation.id),
            ),
        });
    }
    let loss = lost_disks::describe(state, vm).map(|message| message.worded());
    // If the VM has lost its new disk too, the user must choose between the backups of the two.
    if !lost_disks::stays_empty(state, vm) || own.iter().any(|it| is_of_new_disk(state, vm, it)) {
        return match (loss, disk_faults::missing_disk(state, vm)) {
            (Some(message), _) => Some(noted(entry, SiteVmState::NewDisk, message)),
            (None, Some(fault)) => Some(failed(entry, &fault.worded())),
            (None, None) => Some(noted(entry, SiteVmState::Skipped, remark(state, vm, own, namesake)?)),
        };
    }
    // The cluster state can be older than a successor of the VM. The restore refuses the backup of any other VM.
    let known_until =
        newest(state, own.iter().copied()).and_then(|it| known_time(state, it)).max(Some(vm.created_at));
    let source = awaited.map(|(_, restore)| restore.request.source);
    let later = namesake.filter(|it| known_time(state, it.latest) > known_until || it.latest.vm() == source);
    let backups = later.map_or(own, |it| it.backups.as_slice());
    if !backups.is_empty() {
        return Some(with_backup(state, entry, backups));
    }
    let name = qualified_name(&vm.project, &vm.name);
    // A root disk may have got its data after the cluster state was saved.
    let is_diskless = loss.is_none() && vm.spec.size.disk_gib == 0;
    let result = if is_diskless { SiteVmState::Skipped } else { SiteVmState::NoBackup };
    let message = loss.unwrap_or_else(|| rebuild_advice(state, vm, &name));
    lost_disks::awaits_restore(state, vm).then(|| noted(entry, result, message))
}

fn rebuild_advice(state: &State, vm: &Vm, name: &str) -> String {
    let mut sentences = vec![format!("VM {name} has no backup, and had no data")];
    let images = vm.spec.images().filter_map(|id| state.images.get(&id));
    sentences.extend(images.filter(|it| !state.holds_image(it)).map(|it| {
        let import = import_command(&it.name, &it.project);
        format!("No running node has its image {}, so first import the same file with `{import}`", it.name)
    }));
    sentences.push(format!("`holm vm start {name}` builds it again from its image"));
    sentences.join(". ")
}

/// Names a backup with other data than that of a VM which awaits none.
fn remark(state: &State, vm: &Vm, own: &[&Backup], namesake: Option<&Missing<'_>>) -> Option<String> {
    let name = qualified_name(&vm.project, &vm.name);
    // Before cluster version 8, the start of a lost VM left no record.
    let is_rebuilt = state
        .generations
        .iter()
        .any(|it| vm.created_at <= it.at && vm.disk_epoch().is_some_and(|epoch| epoch.0 > it.kept));
    let is_saved = own.iter().any(|it| in_backup(it).contains(&of_disk(state, vm.id.into())));
    let doubted = newest(state, own.iter().copied())
        .filter(|it| is_rebuilt && !is_saved && retirement(state, it).is_none());
    if let Some(backup) = lost_root(state, vm).or(doubted) {
        let advice = choice::advice_to_replace(state, vm, backup);
        return Some(format!("skipped VM {name}, which may lack the data of its earlier disk. {advice}"));
    }
    let id = namesake?.latest.short_id();
    Some(format!(
        "skipped an earlier VM {name}, whose name is taken. To get it back, run `holm backup restore {id} --name NAME`"
    ))
}

/// Chooses among the backups of one VM, and names those with data that the chosen one lacks.
fn with_backup(state: &State, mut entry: SiteVm, backups: &[&Backup]) -> SiteVm {
    let name = qualified_name(&entry.project, &entry.name);
    let Some(chosen) = choice::best(state, None, backups, false) else {
        return failed(entry, "it has no backup");
    };
    entry.backup = Some((chosen.repository, chosen.id));
    if chosen.damage.is_some() {
        let advice = codes::advice_salvage_backup(&chosen.short_id(), &entry.project);
        return failed(entry, &advice.worded());
    }
    let mut warnings = choice::passed_over(state, chosen, backups);
    warnings.extend(choice::of_namesakes(state, chosen, backups));
    entry.messages.extend(warnings.iter().map(|it| about(&name, it)));
    entry
}

pub fn down_node(state: &State, vm: &Vm) -> Option<String> {
    let node = &state.nodes.get(&vm.claim.as_ref()?.node).filter(|node| !node.up)?.name;
    Some(format!(
        "it is on node `{node}`, which is down. Start that node. If the machine is permanently lost, run \
         `holm node remove {node} --confirm-node-off`"
    ))
}

fn entry(project: &str, name: &str, vm: Option<VmId>) -> SiteVm {
    let (project, name) = (project.to_owned(), name.to_owned());
    SiteVm {
        project,
        name,
        vm,
        backup: None,
        operation: None,
        state: SiteVmState::Pending,
        messages: Vec::new(),
    }
}

/// Puts the VM's name before a message that does not begin with it.
pub fn about(name: &str, message: &str) -> String {
    if message.starts_with(&format!("VM {name} ")) {
        message.to_owned()
    } else {
        format!("{name}: {message}")
    }
}

fn noted(mut entry: SiteVm, state: SiteVmState, message: String) -> SiteVm {
    entry.messages.push(message);
    SiteVm { state, ..entry }
}

pub fn failed(entry: SiteVm, cause: &str) -> SiteVm {
    let message = format!("VM {} was not restored: {cause}", qualified_name(&entry.project, &entry.name));
    noted(entry, SiteVmState::Failed, message)
}

/// The entry of a VM whose restore has already begun.
pub fn following(mut entry: SiteVm, operation: &Operation) -> SiteVm {
    let name = qualified_name(&entry.project, &entry.name);
    let completion = operation.restore().and_then(|restore| restore.request.completion.as_ref());
    let notes = completion.into_iter().flat_map(|it| &it.notes);
    entry.messages.extend(notes.map(|note| about(&name, &note.worded())));
    SiteVm { vm: operation.vm(), operation: Some(operation.id), state: SiteVmState::Restoring, ..entry }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_names_its_vm_once() {
        assert_eq!(about("db", "VM db stays off"), "VM db stays off");
        assert_eq!(about("db", "VM db2 has its address"), "db: VM db2 has its address");
    }
}

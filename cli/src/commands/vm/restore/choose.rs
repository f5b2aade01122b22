//! Chooses a backup by the id of its VM and by its cluster. Names decide nothing, because clusters and VMs reuse them.

use holm_api::restore::shell_word;
use holm_api::{Cluster, Feature, Vm, VmBackup};
use uuid::Uuid;

use super::source::Source;
use crate::args::vm_backup::Restore;
use crate::commands::Context;
use crate::commands::vm::backup::catalog::Entry;
use crate::commands::vm::backup::record::is_same_vm;
use crate::error::Error;
use crate::output::record::DEFAULT_PROJECT;
use crate::output::text;

/// The cluster that a restore writes to.
pub struct Destination {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    /// Whether the cluster can record restores.
    pub tracks_restores: bool,
}

impl Destination {
    pub async fn read(cx: &Context) -> Result<Self, Error> {
        let Cluster { id, name, version, upgrade, .. } = cx.client.get("/v1/cluster").await?;
        let possible = upgrade.filter(|it| it.waits_for.is_empty()).map_or(version, |it| it.version);
        let tracks_restores = possible >= Feature::Restores.version();
        Ok(Self { id, name, project: cx.project.clone(), tracks_restores })
    }

    /// Whether the backup was made in this cluster. Backups of earlier releases record only the cluster's name.
    fn made(&self, backup: &VmBackup) -> bool {
        backup.cluster_id.map_or(backup.cluster == self.name, |id| id == self.id)
    }

    /// Whether the backup is of `vm`, or of a VM that it continues.
    fn is_backup_of(&self, vm: &Vm, backup: &VmBackup) -> bool {
        // A VM in a cell is in another cluster than the one that answers.
        let is_own = backup.id == vm.id && (vm.cell.is_some() || self.made(backup));
        is_own
            || vm.origin.iter().flat_map(|origin| &origin.predecessors).any(|earlier| earlier.covers(backup))
    }
}

/// Whether `restore` reads `backup`.
pub fn is_of(restore: &holm_api::Restore, backup: &VmBackup) -> bool {
    restore.source == backup.id && restore.taken_at == backup.taken_at
}

/// The backup to restore. `present` is the VM that has the name already.
pub fn entry<'a>(
    source: &'a Source,
    here: &Destination,
    typed: &Restore,
    present: Option<&Vm>,
) -> Result<&'a Entry, Error> {
    let Some(vm) = present else { return for_new_vm(source, here, typed, typed.from_vm) };
    if let Some(entry) = repeated(source, here, typed, vm) {
        return Ok(entry);
    }
    if typed.replace_disk {
        return for_disk(source, here, typed, vm);
    }
    let unfinished =
        vm.awaited_restore().map(|it| it.source).filter(|id| !backups(source, Some(*id)).is_empty());
    for_new_vm(source, here, typed, typed.from_vm.or(unfinished))
}

/// The backup of the VM's restore, if this command repeats the one that began it. The folder may have a newer one by now.
fn repeated<'a>(source: &'a Source, here: &Destination, typed: &Restore, vm: &Vm) -> Option<&'a Entry> {
    let (restore, backups) = (vm.restore.as_ref()?, &source.catalog.backups);
    let at =
        backups.iter().rposition(|entry| is_of(restore, &entry.kept.backup) && entry.damage.is_none())?;
    let is_same_place = source.is_one_backup() || *restore.place.as_ref()? == source.recorded_place();
    // A VM that was backed up since has been in use, and the user wants a new restore.
    let is_outdated =
        !restore.awaits_disk && backups[at + 1..].iter().any(|entry| entry.kept.backup.id == vm.id);
    // A user who leaves out --from-vm the second time no longer asks for another VM's data.
    let may_overwrite = typed.from_vm.is_some() || here.is_backup_of(vm, &backups[at].kept.backup);
    let is_repeated = (restore.created_vm || is_same_place && may_overwrite)
        && typed.from_vm.is_none_or(|id| id == restore.source)
        && !is_outdated;
    is_repeated.then_some(&backups[at])
}

/// The backup whose disk replaces that of `vm`.
fn for_disk<'a>(
    source: &'a Source,
    here: &Destination,
    typed: &Restore,
    vm: &Vm,
) -> Result<&'a Entry, Error> {
    if typed.from_vm.is_some() {
        return for_new_vm(source, here, typed, typed.from_vm);
    }
    let all = backups(source, None);
    if all.iter().any(|backup| here.is_backup_of(vm, backup)) {
        return source.latest(|backup| here.is_backup_of(vm, backup));
    }
    let cluster = vm.cell.as_ref().unwrap_or(&here.name);
    let detail = format!(
        "{} holds no backup of VM `{}` (id {}, cluster {cluster}), only of:{}",
        source.place(""),
        vm.name,
        vm.id,
        candidates(source, here, typed, &all)
    );
    let hint = format!(
        "the VM was not changed. To overwrite the disk of `{}` with another VM's data, run its command above",
        vm.name
    );
    Err(Error::Failed { detail, hint: Some(hint) })
}

/// The backup from which a VM is created, among those of the VM `from_vm` if one is given.
fn for_new_vm<'a>(
    source: &'a Source,
    here: &Destination,
    typed: &Restore,
    from_vm: Option<Uuid>,
) -> Result<&'a Entry, Error> {
    let (place, offered) = (source.place(""), backups(source, from_vm));
    let (detail, listed) = match (successor_of_all(&offered, here), from_vm) {
        (Some(last), _) => {
            return source.latest(|backup| {
                from_vm.is_none_or(|id| id == backup.id)
                    && (is_same_vm(last, backup)
                        || last.predecessors.iter().any(|earlier| earlier.covers(backup)))
            });
        }
        (None, Some(id)) if offered.is_empty() => {
            (format!("--from-vm: {place} holds no backup of VM {id}, only of:"), backups(source, None))
        }
        (None, _) => (format!("{place} holds backups of several VMs with this name:"), offered),
    };
    let detail = detail + &candidates(source, here, typed, &listed);
    Err(Error::Failed {
        detail,
        hint: Some("no VM was changed. Run the command above for the VM that you want".to_owned()),
    })
}

/// The backups in the source, newest first.
fn backups(source: &Source, of_vm: Option<Uuid>) -> Vec<&VmBackup> {
    let all = source.catalog.backups.iter().rev().map(|entry| &entry.kept.backup);
    all.filter(|backup| of_vm.is_none_or(|id| id == backup.id)).collect()
}

/// The newest backup of the one VM that continues all others. If this cluster had some of the VMs, only those count.
fn successor_of_all<'a>(backups: &[&'a VmBackup], here: &Destination) -> Option<&'a VmBackup> {
    let ours: Vec<Uuid> = backups.iter().filter(|backup| here.made(backup)).map(|backup| backup.id).collect();
    let counted = || backups.iter().copied().filter(|backup| ours.is_empty() || ours.contains(&backup.id));
    counted().find(|last| {
        counted().all(|other| {
            // In its own cluster, a VM gets a successor only after it was deleted.
            let has_ended = here.made(last) && here.made(other);
            is_same_vm(last, other)
                || last
                    .predecessors
                    .iter()
                    .any(|earlier| earlier.covers(other) || has_ended && earlier.vm == other.id)
        })
    })
}

/// Describes each VM of `backups`, with the command that restores its latest backup.
fn candidates(source: &Source, here: &Destination, typed: &Restore, backups: &[&VmBackup]) -> String {
    let mut listed: Vec<&VmBackup> = Vec::new();
    let mut lines = String::new();
    for backup in backups {
        if listed.iter().any(|other| is_same_vm(other, backup)) {
            continue;
        }
        listed.push(backup);
        let own = || source.catalog.backups.iter().filter(|entry| is_same_vm(&entry.kept.backup, backup));
        let cluster = match backup.cluster_id {
            Some(id) if id == here.id => format!("{} (this cluster)", backup.cluster),
            Some(_) => format!("{} (another cluster)", backup.cluster),
            None => backup.cluster.clone(),
        };
        let count = text::count(own().count(), "backup");
        lines += &format!("\n  VM {} of cluster {cluster}: {count}, ", backup.id);
        lines += &match own().rfind(|entry| entry.damage.is_none()) {
            Some(entry) => format!(
                "the latest from {}\n    holm vm restore {} --from-vm {}{}",
                entry.kept.backup.taken_at,
                shell_word(&source.place(&entry.folder)),
                backup.id,
                options(typed, here, backup)
            ),
            None => "all damaged".to_owned(),
        };
    }
    lines
}

/// The typed options that a suggested command must repeat.
fn options(typed: &Restore, here: &Destination, backup: &VmBackup) -> String {
    let project =
        Some(&here.project).filter(|project| *project != DEFAULT_PROJECT || **project != backup.project);
    let file = typed.passphrase_file.as_ref().map(|file| file.display().to_string());
    let values = [
        ("--name", typed.name.as_ref()),
        ("--node", typed.node.as_ref()),
        ("--project", project),
        ("--passphrase-file", file.as_ref()),
    ];
    let values =
        values.into_iter().filter_map(|(option, value)| Some(format!(" {option} {}", shell_word(value?))));
    let flags = [(" --replace-disk", typed.replace_disk), (" --off", typed.off)];
    values.chain(flags.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn shop(id: u128) -> Destination {
        let (name, project) = ("shop".to_owned(), DEFAULT_PROJECT.to_owned());
        Destination { id: Uuid::from_u128(id), name, project, tracks_restores: true }
    }

    /// A backup of a VM `till` in a cluster `shop`. Earlier releases recorded no `cluster_id`.
    fn till(vm: u128, cluster_id: Option<u128>, day: u32) -> VmBackup {
        let record = json!({
            "format": 1, "id": Uuid::from_u128(vm), "cluster": "shop", "cluster_id": cluster_id.map(Uuid::from_u128),
            "project": "default", "taken_at": format!("2027-01-{day:02}T02:00:00.000Z"),
            "vm": {"name": "till", "image": "debian"}, "was_on": true, "images": [], "disk_bytes": 1, "paused_ms": 0,
        });
        serde_json::from_value(record).expect("it is a record")
    }

    fn chosen(newest_first: &[&VmBackup], here: &Destination) -> Option<u128> {
        successor_of_all(newest_first, here).map(|backup| backup.id.as_u128())
    }

    #[test]
    fn cluster_takes_its_own_vm_and_a_third_cluster_must_choose() {
        let (a, b) = (till(1, Some(100), 1), till(2, Some(200), 2));
        assert_eq!([100, 200, 300].map(|id| chosen(&[&b, &a], &shop(id))), [Some(1), Some(2), None]);
    }

    #[test]
    fn old_backups_of_two_vms_with_equal_names_are_ambiguous() {
        assert_eq!(chosen(&[&till(2, None, 2), &till(1, None, 1)], &shop(100)), None);
    }

    #[test]
    fn restored_vm_supersedes_the_deleted_one() {
        let (first, second) = (till(1, None, 1), till(1, None, 2));
        let restored =
            VmBackup { predecessors: second.predecessors_of_successor(false), ..till(2, Some(100), 3) };
        assert_eq!(chosen(&[&restored, &second, &first], &shop(100)), Some(2));
    }

    #[test]
    fn copy_in_another_cluster_does_not_supersede_its_original() {
        let (first, later) = (till(1, Some(100), 1), till(1, Some(100), 2));
        let copy = VmBackup { predecessors: first.predecessors_of_successor(false), ..till(2, Some(200), 3) };
        assert_eq!(chosen(&[&copy, &first], &shop(100)), Some(1));
        assert_eq!(chosen(&[&copy, &later, &first], &shop(300)), None);
    }
}

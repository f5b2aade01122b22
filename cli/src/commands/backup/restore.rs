//! `holm backup restore`: chooses the backups, and restores each as `holm vm restore` does.

use std::collections::BTreeMap;
use std::time::Duration;

use holm_api::backups::{Backup, BackupListQuery, BackupRepository, BackupStatus};
use holm_api::volume::status;
use holm_api::{
    Cluster, Code, Deleted, ListQuery, Operation, PatchVm, ProjectListQuery, Vm, VmBackup, VmStatus, Volume,
    text,
};
use hyper::Method;

use super::choose;
use crate::args::backups::Restore;
use crate::args::vm_backup;
use crate::client::path;
use crate::commands::Context;
use crate::commands::operation::wait::until_succeeded;
use crate::commands::vm::restore::{Source, from_source};
use crate::commands::vm::wait;
use crate::error::Error;
use crate::output::record::name_among_all;
use crate::output::{self, Output};

pub async fn run(cx: &Context, typed: &Restore) -> Result<(), Error> {
    let Some(name) = &typed.backup else { return Box::pin(all(cx, typed)).await };
    let backup = match typed.salvage {
        true => choose::for_salvage(cx, name, typed.repository.as_deref()).await?,
        false => choose::backup(cx, name, typed.repository.as_deref()).await?,
    };
    // A VM that was renamed since the backup is still the one that the user means.
    let is_vm_name = !backup.id.starts_with(name.rsplit(':').next().unwrap_or(name))
        && name.parse::<uuid::Uuid>().is_err()
        && !name.contains('/');
    let name = typed
        .name
        .clone()
        .or_else(|| is_vm_name.then(|| name.clone()).filter(|name| Some(name) != backup.vm.as_ref()));
    let source = Source { salvages: typed.salvage, ..Source::of_repository(cx, &backup).await? };
    Box::pin(from_source(cx, &options(typed, name), source)).await
}

fn options(typed: &Restore, name: Option<String>) -> vm_backup::Restore {
    let Restore { replace_disk, off, wait, .. } = *typed;
    vm_backup::Restore {
        from: None,
        name,
        replace_disk,
        from_vm: None,
        abandon: None,
        node: typed.node.clone(),
        off: off || typed.salvage,
        wait,
    }
}

/// A failure does not keep the other VMs from their restore, and repeating the command continues with the rest.
async fn all(cx: &Context, typed: &Restore) -> Result<(), Error> {
    scan_read_only(cx, typed).await?;
    let query = BackupListQuery {
        all_projects: true,
        repository: typed.repository.clone(),
        ..BackupListQuery::default()
    };
    let mut by_vm: BTreeMap<(String, String), Vec<Backup>> = BTreeMap::new();
    let backups: Vec<Backup> = cx.client.list("/v1/backups", &query).await?;
    let vms: Vec<Vm> = cx
        .client
        .list("/v1/vms", &holm_api::VmListQuery { all_projects: true, ..Default::default() })
        .await?;
    for backup in backups.iter().filter(|backup| !backup.vm_was_deleted) {
        // All backups of a VM count under its latest name.
        let of_same_vm =
            || backups.iter().filter(|other| other.vm_id == backup.vm_id).max_by_key(|other| other.sequence);
        let present =
            vms.iter().find(|vm| Some(vm.id) == backup.vm_id).map(|vm| (vm.project.clone(), vm.name.clone()));
        if let Some(key) =
            present.or_else(|| of_same_vm().and_then(|it| it.project.clone().zip(it.vm.clone())))
        {
            by_vm.entry(key).or_default().push(backup.clone());
        }
    }
    let mut deleted = BTreeMap::new();
    for backup in backups.iter().filter(|backup| backup.vm_was_deleted) {
        let key = backup.project.clone().zip(backup.vm.clone()).unwrap_or_default();
        if !by_vm.contains_key(&key) && !vms.iter().any(|vm| (&vm.project, &vm.name) == (&key.0, &key.1)) {
            deleted.insert(name_among_all(&key.0, &key.1), key);
        }
    }
    for (shown, (project, name)) in deleted {
        output::note(&format!(
            "warning: skipped VM {shown}, which was deleted. To get it back, run `holm backup restore {name} --project {project}`"
        ));
    }
    let (mut restored, mut failed) = (0, Vec::new());
    for vm in
        vms.iter().filter(|vm| is_lost(vm) && !by_vm.contains_key(&(vm.project.clone(), vm.name.clone())))
    {
        let name = name_among_all(&vm.project, &vm.name);
        output::note(&format!(
            "warning: VM {name} has no backup. `holm vm start {name}` builds it again from its image"
        ));
        failed.push(name);
    }
    for ((project, name), backups) in by_vm {
        let shown = name_among_all(&project, &name);
        let client = cx.client.for_project(Some(&project));
        let cx = Context {
            client,
            output: Output::new(cx.output.format),
            project,
            is_project_chosen: true,
            context: cx.context.clone(),
        };
        match Box::pin(one_of_all(&cx, typed, &name, backups)).await {
            Ok(was_restored) => restored += usize::from(was_restored),
            Err(error) => {
                error.about(&format!("VM {shown} was not restored")).print(cx.output.format);
                failed.push(shown);
            }
        }
    }
    warn_of_new_disks(cx, &vms).await?;
    warn_of_unknown_disks(cx, &vms, &backups).await?;
    let done = format!("restored {}", text::count(restored, "VM"));
    if failed.is_empty() {
        cx.output.tell(&format!("{done}. No other VM has lost its node"));
        return Ok(());
    }
    let hint = Some("fix the causes above, and repeat this command".to_owned());
    Err(Error::Failed { detail: format!("{done}, but not these: {}", failed.join(", ")), hint })
}

/// Names those of `vms` that were skipped because they were started with a new disk.
async fn warn_of_new_disks(cx: &Context, vms: &[Vm]) -> Result<(), Error> {
    let query = ProjectListQuery { all_projects: true, ..ProjectListQuery::default() };
    let all: Vec<BackupStatus> = cx.client.list("/v1/backup-status", &query).await?;
    for BackupStatus { id, name, project, lost_disk_backup, .. } in all {
        let is_placed = |vm: &Vm| vm.id == id && !is_lost(vm);
        let Some(backup) = lost_disk_backup.filter(|_| vms.iter().any(is_placed)) else { continue };
        output::note(&format!(
            "warning: skipped VM {}, which has a new disk without its earlier data. To get that data back, stop the VM and run \
             `holm backup restore {backup:.8} --replace-disk --name {name} --project {project}`",
            name_among_all(&project, &name)
        ));
    }
    Ok(())
}

/// An earlier cluster version has no record of new disks.
async fn warn_of_unknown_disks(cx: &Context, vms: &[Vm], backups: &[Backup]) -> Result<(), Error> {
    if cx.client.get::<Cluster>("/v1/cluster").await?.version >= holm_api::backups::GRACE_VERSION {
        return Ok(());
    }
    let is_skipped = |vm: &&Vm| vm.node_up == Some(true) && backups.iter().any(|it| it.vm_id == Some(vm.id));
    for Vm { name, project, .. } in vms.iter().filter(is_skipped) {
        output::note(&format!(
            "warning: skipped VM {}, which has a node. If you started it after the loss of its node, its disk is empty. Then stop \
             it, and run `holm backup restore {name} --replace-disk --project {project}` before the next backup",
            name_among_all(project, name)
        ));
    }
    Ok(())
}

/// A restored cluster does not know the backups that were made after its state was saved.
async fn scan_read_only(cx: &Context, typed: &Restore) -> Result<(), Error> {
    let repositories: Vec<BackupRepository> =
        cx.client.list("/v1/backup-repositories", &ListQuery::default()).await?;
    for it in repositories
        .iter()
        .filter(|it| it.read_only && typed.repository.as_ref().is_none_or(|name| *name == it.name))
    {
        let target = path::of("backup-repositories", &it.name, "/scan")?;
        let begun: Operation = cx.client.write(Method::POST, &target, &(), "holm operation list").await?;
        let scanned = Box::pin(until_succeeded(cx, begun, Duration::MAX)).await;
        scanned.map_err(|error| {
            error
                .about(&format!("repository {} cannot be read, so choose another with --repository", it.name))
        })?;
    }
    Ok(())
}

fn is_lost(vm: &Vm) -> bool {
    vm.node.is_none()
        && vm.cell.is_none()
        && matches!(vm.status, VmStatus::Error | VmStatus::Shutoff)
        && vm.restore.is_none()
}

/// Returns false for a VM that needs no restore.
async fn one_of_all(cx: &Context, typed: &Restore, name: &str, backups: Vec<Backup>) -> Result<bool, Error> {
    let present: Option<Vm> = cx.client.find(&path::of("vms", name, "")?).await?;
    match &present {
        Some(Vm { node: Some(node), node_up: Some(false), .. }) => {
            let hint = Some(format!(
                "if that machine is permanently lost, run `holm node remove {node} --confirm-node-off`"
            ));
            return Err(Error::Failed { detail: format!("it is on node `{node}`, which is down"), hint });
        }
        Some(vm)
            if !is_lost(vm)
                && vm.restore.as_ref().is_none_or(|restore| !restore.created_vm)
                && vm.status != VmStatus::Deleting =>
        {
            return Ok(false);
        }
        _ => {}
    }
    let backup = choose::newest_intact(backups)?;
    // The record is replaced only when the backup is known to be readable.
    let source = Source::of_repository(cx, &backup).await?;
    if let Some(lost) = present.filter(is_lost) {
        let is_own = backup.vm_id == Some(lost.id)
            || lost.origin.iter().flat_map(|it| &it.predecessors).any(|it| Some(it.vm) == backup.vm_id);
        if !is_own {
            return Err(Error::failed(
                "it has no backup of its own, only those of an earlier VM with its name",
            ));
        }
        delete_record(cx, lost).await?;
    }
    free_volume_names(cx, source.newest()).await?;
    let name = Some(name.to_owned()).filter(|name| Some(name) != backup.vm.as_ref());
    Box::pin(from_source(cx, &options(typed, name), source)).await.map(|()| true)
}

async fn delete_record(cx: &Context, vm: Vm) -> Result<(), Error> {
    let (target, look) = (path::of("vms", &vm.id.to_string(), "")?, format!("holm vm show {}", vm.name));
    if vm.protected {
        cx.client
            .write::<Vm>(
                Method::PATCH,
                &target,
                &PatchVm { protected: Some(false), ..PatchVm::default() },
                &look,
            )
            .await?;
    }
    cx.client.write::<Deleted>(Method::DELETE, &target, &(), &look).await?;
    wait::until_gone(cx, vm, wait::PLACING).await.map(drop)
}

/// Deletes the records of the VM's volumes that were lost with their nodes, so that the restored ones get their names.
async fn free_volume_names(cx: &Context, backup: &VmBackup) -> Result<(), Error> {
    for saved in &backup.volumes {
        let target = path::of("volumes", &saved.name, "")?;
        if cx.client.find::<Volume>(&target).await?.is_some_and(|volume| volume.status == status::LOST) {
            match cx
                .client
                .write::<Deleted>(
                    Method::DELETE,
                    &format!("{target}?delete_data=true"),
                    &(),
                    "holm volume list",
                )
                .await
            {
                // The restore then chooses another name, and says so.
                Err(Error::Problem(problem)) if problem.code == Code::InUse => {}
                deleted => drop(deleted?),
            }
        }
    }
    Ok(())
}

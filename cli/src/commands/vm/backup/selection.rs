//! Finds the VMs that `holm vm backup` saves, and the data that `--all` cannot save.

use holm_api::volume::status;
use holm_api::{ProjectListQuery, Vm, VmListQuery, VmStatus, Volume};

use crate::args::vm_backup::Backup;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::name_among_all;

/// A VM that is to be saved.
pub struct SelectedVm {
    /// Its name in the project of the command, or its id.
    pub key: String,
    /// Its name, for people.
    pub shown: String,
}

pub fn has_all_projects(cx: &Context, typed: &Backup) -> bool {
    typed.all_projects || typed.all && !cx.is_project_chosen
}

/// The error is the result of the command after it has saved these VMs.
pub async fn of(cx: &Context, typed: &Backup) -> Result<(Vec<SelectedVm>, Option<Error>), Error> {
    if !typed.all {
        return Ok((
            typed.vms.iter().map(|vm| SelectedVm { key: vm.clone(), shown: vm.clone() }).collect(),
            None,
        ));
    }
    let all_projects = has_all_projects(cx, typed);
    let mut vms: Vec<Vm> =
        cx.client.list("/v1/vms", &VmListQuery { all_projects, ..Default::default() }).await?;
    // A VM without a node has no disks, unless it has two copies. Its backup then fails with the reason.
    vms.retain(|vm| (vm.node.is_some() || vm.replication.is_some()) && vm.status != VmStatus::Deleting);
    let volumes: Vec<Volume> =
        cx.client.list("/v1/volumes", &ProjectListQuery { all_projects, ..Default::default() }).await?;
    let is_unsaved = |it: &&Volume| {
        it.node.is_some()
            && !it.no_backup
            && it.status != status::DELETING
            && !vms.iter().any(|vm| vm.project == it.project && it.vms.contains(&vm.name))
    };
    let unsaved = refusal(&Vec::from_iter(volumes.iter().filter(is_unsaved)));
    let chosen = |vm: Vm| SelectedVm {
        key: vm.id.to_string(),
        shown: if all_projects { name_among_all(&vm.project, &vm.full_name()) } else { vm.full_name() },
    };
    Ok((vms.into_iter().map(chosen).collect(), unsaved))
}

fn refusal(volumes: &[&Volume]) -> Option<Error> {
    let Volume { name, project, .. } = volumes.first()?;
    let names = Vec::from_iter(volumes.iter().map(|it| name_among_all(&it.project, &it.name))).join(", ");
    Some(Error::Failed {
        detail: format!(
            "these volumes were not saved, because this command saves only attached ones: {names}"
        ),
        hint: Some(format!(
            "use `holm backup create --all` instead of this command, name the VMs instead of --all, or attach each volume to \
             a VM. If no backup needs the volume, not even in a schedule, run \
             `holm volume set {name} --backup off --project {project}`"
        )),
    })
}

//! Decides which VM gets the disks of a restore.

use std::time::Duration;

use holm_api::{Code, Origin, VmBackup};
use holm_model::command::CancelOperation;
use holm_model::vm::{Restore, RestoreRequest, Vm, VmStatus};
use holm_model::{Command, State, VmId, lost_disks};
use holm_node_base::app::App;

use super::request::Request;
use crate::vms::restore::{advice, shown_origin, to_request};
use crate::{Basis, Failure, Intent, Result, perform};

/// A node that is up deletes a VM well within this time.
const DELETION_LIMIT: Duration = Duration::from_secs(60);

pub enum Target<'a> {
    New,
    /// A new VM, after this one is gone. It is being deleted, or it has no data and its restore cannot continue.
    Obsolete(&'a Vm),
    InPlace(&'a Vm),
    /// An earlier request has begun this restore.
    Continued(&'a Vm, &'a Restore),
}

pub fn find<'a>(state: &'a State, intent: &Intent, request: &Request) -> Result<Target<'a>> {
    let Request { record, options, .. } = request;
    let project = intent.project.known(state)?;
    let found = intent.project.visible(state.find_vm(project, request.name()), |vm| &vm.project);
    let vm = match found.filter(|_| request.is_for_user()) {
        Some(vm) => vm,
        None if options.replace_disk => return Err(no_vm(state, project, request)),
        None => return Ok(Target::New),
    };
    if vm.status == VmStatus::Deleting && !options.replace_disk {
        return check_node_is_up(state, vm).map(|()| Target::Obsolete(vm));
    }
    let starting = vm.recovery.starts_for.and_then(|id| state.operations.get(&id)?.restore());
    if let Some(restore) = starting.filter(|it| has_same_disks(state, request, &it.request)) {
        return Ok(Target::Continued(vm, restore));
    }
    // A lost VM has no data that the restore could overwrite.
    let is_in_place =
        options.replace_disk || lost_disks::is_empty(state, vm) && is_backup_of(state, vm, record);
    if let Some((operation, restore)) = state.restore_of(vm) {
        let (earlier, is_placed) = (&restore.request, vm.claim.is_some() || vm.status == VmStatus::Build);
        // Without a completion, the settings and the start follow the end of the operation.
        let is_open = operation.is_running()
            || earlier.completion.is_none() && earlier.unattended.is_some() == request.is_unattended();
        let is_wanted = if restore.created_vm { is_on_chosen_node(state, vm, request) } else { is_in_place };
        if is_open && is_placed && is_wanted && has_same_disks(state, request, earlier) {
            return Ok(Target::Continued(vm, restore));
        }
        let is_empty = restore.created_vm && state.awaited_restore(vm).is_some() && !operation.is_committing;
        let is_stalled = earlier.place.is_some() && (earlier.unattended.is_none() || vm.claim.is_none());
        if is_empty && is_stalled && earlier.source.0 == record.id && !options.replace_disk {
            return check_node_is_up(state, vm).map(|()| Target::Obsolete(vm));
        }
    }
    if is_in_place { Ok(Target::InPlace(vm)) } else { Err(taken(state, vm, record)) }
}

fn has_same_disks(state: &State, request: &Request, earlier: &RestoreRequest) -> bool {
    let now = to_request(&request.awaited(state, Origin::default()));
    // A client may find the same files in another place.
    let is_same_source = match request.is_unattended() {
        true => now.place == earlier.place,
        false => earlier.place.is_some() && earlier.unattended.is_none(),
    };
    is_same_source
        && (now.source, &now.taken_at, &now.disk_sha256, &now.volumes)
            == (earlier.source, &earlier.taken_at, &earlier.disk_sha256, &earlier.volumes)
}

fn is_on_chosen_node(state: &State, vm: &Vm, request: &Request) -> bool {
    let is_its_node = |name: &str| state.find_node(name).is_some_and(|node| vm.spec.node == Some(node.id));
    request.options.node.as_deref().is_none_or(is_its_node)
}

/// Whether this cluster made the backup. Backups of earlier releases record only the cluster's name.
pub fn is_local(state: &State, record: &VmBackup) -> bool {
    let cluster = state.cluster.as_ref();
    cluster.is_some_and(|it| record.cluster_id.map_or(record.cluster == it.name, |id| id == it.id.0))
}

/// Whether the backup is of `vm`, or of a VM that it continues.
pub fn is_backup_of(state: &State, vm: &Vm, record: &VmBackup) -> bool {
    // The state from which a site was restored can be older than the VM's successor.
    let is_of_successor = record.predecessors.iter().any(|it| it.vm == vm.id.0);
    record.id == vm.id.0 && (vm.from_top || is_local(state, record))
        || shown_origin(vm).is_some_and(|origin| origin.predecessors.iter().any(|it| it.covers(record)))
        || is_of_successor && lost_disks::awaits_restore(state, vm)
}

pub fn check_node_is_up(state: &State, vm: &Vm) -> Result<()> {
    let down = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node)).filter(|node| !node.up);
    let Some(node) = down.map(|node| &node.name) else { return Ok(()) };
    let detail = format!("VM `{}` is on node `{node}`, which is down", vm.name);
    Err(Failure::new(Code::WrongState, detail).hint(format!(
        "start that node, or restore the backup under another name. If the node is permanently lost, run `holm node replace \
         {node}` and repeat the restore"
    )))
}

fn no_vm(state: &State, project: &str, request: &Request) -> Failure {
    let hint = match state.vms.get(&VmId(request.record.id)).filter(|vm| vm.project == project) {
        Some(vm) => {
            format!("the VM of this backup is now named {}. Repeat the restore with that name", vm.name)
        }
        None => "omit `replace_disk` to create the VM again".to_owned(),
    };
    Failure::new(Code::NotFound, format!("there is no VM `{}` in project {project}", request.name()))
        .hint(hint)
}

fn taken(state: &State, vm: &Vm, record: &VmBackup) -> Failure {
    let (name, mut detail) = (&vm.name, format!("there is a VM `{}` already", vm.name));
    let hint = if let Some((operation, _)) = state.awaited_restore(vm) {
        detail += ", with another restore that is unfinished";
        let wait = || format!("wait for it with `holm operation wait {}`", operation.id);
        advice(state, vm).unwrap_or_else(wait)
    } else if lost_disks::needs_node(state, vm) && is_backup_of(state, vm, record) {
        format!("choose another name. To restore the backup into VM {name} instead, add `replace_disk`")
    } else if vm.claim.is_none() {
        format!(
            "choose another name. VM {name} has no node, so you can also run `holm vm delete {}` first",
            vm.id
        )
    } else {
        format!(
            "choose another name. To overwrite the disks of VM {name} instead, stop it and add `replace_disk`. Its current \
             disks then move to the trash"
        )
    };
    Failure::new(Code::NameTaken, detail).field("name").hint(hint)
}

/// Waits until an obsolete VM and the empty volumes of its restore have released their names.
pub async fn remove(app: &App, intent: &Intent, state: &State, vm: &Vm) -> Result<()> {
    let mut volumes = Vec::new();
    if let Some((operation, _)) = state.awaited_restore(vm) {
        volumes.extend(state.local_volumes_of(vm).map(|(volume, _)| volume.id));
        let (operation, expected) = (operation.id, Some(operation.revision));
        let cancel = Command::CancelOperation(CancelOperation {
            operation,
            force: false,
            damaged_input: false,
            expected,
        });
        let own = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
        perform(&app.raft, &own, Basis::Local, |_| Ok(cancel.clone())).await?;
    }
    let is_gone =
        |now: &State| !now.vms.contains_key(&vm.id) && volumes.iter().all(|id| !now.volumes.contains_key(id));
    let mut states = app.raft.watch();
    // The plan refuses a name that is still taken.
    let _ = tokio::time::timeout(DELETION_LIMIT, states.wait_for(|now| is_gone(&now.state))).await;
    Ok(())
}

//! Plans the restore of a VM that exists. It keeps its id and its settings.

use holm_api::{Code, Origin};
use holm_model::vm::{Completion, PREDECESSORS_MAX, Restore, RestoreRequest, Vm, WantPower};
use holm_model::{ImageId, State, VmId, lost_disks};

use super::request::{Disks, Request};
use super::{hold, identity, selection, target, warnings};
use crate::backups::choice;
use crate::vms::restore::shown_origin;
use crate::{Failure, Result};

pub fn plan(state: &State, request: &Request, vm: &Vm, notes: &mut Vec<String>) -> Result<RestoreRequest> {
    let (Request { record, options, .. }, name) = (request, &vm.name);
    crate::vms::lost::check_has_no_left_disk(state, vm)?;
    let is_own = target::is_backup_of(state, vm, record);
    let is_empty = lost_disks::is_empty(state, vm) || lost_disks::needs_node(state, vm);
    let is_namesake =
        matches!(&request.disks, Disks::Repository(it) if choice::is_of_namesake(state, vm, it));
    // A restored cluster state can be older than the VM's successor, whose backups must count from now on.
    let is_of_successor = record.id != vm.id.0 && record.predecessors.iter().any(|it| it.vm == vm.id.0);
    let joins_history = is_namesake && (!is_own || is_of_successor);
    if !is_own && !joins_history && options.from_vm.is_none() {
        let detail = format!("the backup is of another VM than `{name}`");
        return Err(Failure::new(Code::WrongState, detail).hint("restore it as a new VM with another name"));
    }
    if !is_empty {
        check_can_take_disks(request, vm)?;
    }
    target::check_node_is_up(state, vm)?;
    selection::check(state, request, vm, is_empty)?;
    notes.extend(selection::detached(state, request, vm));
    let keeps_root = record.disk_bytes.is_some() && !request.restores_root();
    notes.extend(warnings::of_backup(state, record, &vm.project));
    if !is_own {
        notes.push(format!(
            "VM {name} gets the disk of another VM: {} of cluster {}",
            record.id, record.cluster
        ));
    } else if let Some(earlier) = choice::of_earlier_local_vm(state, vm).filter(|_| !joins_history) {
        notes.push(format!(
            "this backup lacks the data of the earlier VM {name}, which is in backup {}",
            earlier.short_id()
        ));
    }
    if state.vault.replaced.get(&VmId(record.id)) == Some(&vm.id) && !request.is_partial() {
        notes.push(format!(
            "this backup is of a VM that VM {name} has replaced. The VM keeps its settings, but gets the root disk and the \
             volumes of that VM"
        ));
    }
    if let Some(node) = &options.node {
        notes.push(format!("VM {name} keeps its placement rules, so it is not restricted to node {node}"));
    }
    // The guest's identity is stored on its root disk.
    let (mut origin, new_machine) = if keeps_root {
        notes.push(format!("VM {name} keeps its current root disk"));
        (shown_origin(vm).unwrap_or_default(), None)
    } else {
        identity::for_disk(state, request, vm, is_own)
    };
    if joins_history && !keeps_root {
        let nearer = record.predecessors_of_successor(target::is_local(state, record));
        origin.predecessors.retain(|it| !nearer.contains(it));
        let nearer = nearer.into_iter().filter(|it| it.vm != vm.id.0);
        origin.predecessors = nearer.chain(origin.predecessors).take(PREDECESSORS_MAX).collect();
    }
    let obstacle = warnings::boot_obstacle(state, request, &images_of(vm));
    let mut awaited = request.awaited(state, origin);
    awaited.off |= obstacle.is_some();
    notes.extend(
        [other_image(state, request, vm).filter(|_| !keeps_root), new_machine, obstacle]
            .into_iter()
            .flatten(),
    );
    let completion = Completion {
        // The removal of its node has required the user to unprotect a lost VM.
        protects: record.protected && lost_disks::awaits_restore(state, vm),
        snapshot_schedule: None,
        stops_vm: options.stop && !is_empty && (vm.power.want == WantPower::On || vm.task_state.is_some()),
        notes: warnings::stored(notes),
        hold: hold::storable(
            state,
            request,
            (&vm.project, vm.id),
            &images_of(vm),
            hold::in_place(state, request, vm, &awaited, is_own),
        )?,
        ..Completion::default()
    };
    Ok(request.stored(state, &awaited, completion))
}

/// The record of a restore after a repeated request. Until the disks arrive, the options of the latest request apply.
pub fn continued(state: &State, request: &Request, vm: &Vm, restore: &Restore) -> RestoreRequest {
    let earlier = restore.request.clone();
    if state.awaited_restore(vm).is_none_or(|(operation, _)| operation.is_committing) {
        return earlier;
    }
    // A client of an earlier release may have begun it.
    let completion = earlier.completion.clone().unwrap_or_else(|| match restore.created_vm {
        true => request.later_settings(state.vms.contains_key(&VmId(request.record.id))),
        false => Completion::default(),
    });
    let now = request.stored(state, &request.awaited(state, Origin::default()), completion);
    let off = now.off || warnings::boot_obstacle(state, request, &images_of(vm)).is_some();
    RestoreRequest { off, unattended: now.unattended, completion: now.completion, ..earlier }
}

fn images_of(vm: &Vm) -> Vec<ImageId> {
    vm.spec.images().collect()
}

fn check_can_take_disks(Request { record, .. }: &Request, vm: &Vm) -> Result<()> {
    if record.disk_bytes.is_none() && (record.vm.disk_gib != Some(0) || record.volumes.is_empty()) {
        return Err(Failure::new(Code::WrongState, "the backup has no disk, because the VM had none")
            .hint("choose a backup that was made after the VM first started"));
    }
    if vm.claim.is_none() {
        return Err(Failure::new(Code::WrongState, format!("VM `{}` is on no node", vm.name))
            .hint(format!("run `holm vm delete {}`, and then restore it without `replace_disk`", vm.id)));
    }
    Ok(())
}

/// The VM keeps its image when it gets the root disk of a backup from before a rebuild.
fn other_image(state: &State, request: &Request, vm: &Vm) -> Option<String> {
    let (saved, present) = (request.record.images.first()?, state.images.get(&vm.spec.image)?);
    (saved.sha256 != present.sha256).then(|| {
        format!(
            "the disk in the backup was made from image {0}, but VM {1} keeps its current image {2}. Holm uses that image when \
             it creates a new disk for the VM. To return to the earlier image, run `holm vm rebuild {1} --image {0}`, and repeat \
             the restore",
            saved.name, vm.name, present.name
        )
    })
}

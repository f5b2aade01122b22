//! The warnings that apply both to a new VM and to one that is restored in place.

use holm_api::VmBackup;
use holm_model::image::{Image, ImageKind};
use holm_model::trash::{Cause, Stage};
use holm_model::volume::{FileProblem, Volume};
use holm_model::{ImageId, Message, State, VmId, holds};

use super::images;
use super::request::Request;
use super::target::Target;
use crate::timestamp;
use crate::vms::project_option;
use crate::vms::restore::shown_restore;

/// A client's record must not fill the cluster state. The response has every warning.
const STORED_MAX: usize = 64;
const STORED_BYTES_MAX: usize = 1024;

/// The form in which the operation keeps its warnings.
pub fn stored(notes: &[String]) -> Vec<Message> {
    let short = notes.iter().filter(|note| note.len() <= STORED_BYTES_MAX);
    short.take(STORED_MAX).map(|note| note.as_str().into()).collect()
}

/// The warnings about the choice of this backup for a VM in `project`.
pub fn of_backup(state: &State, record: &VmBackup, project: &str) -> Vec<String> {
    let moved = (record.project != project)
        .then(|| format!("the VM was in project {}, and is restored in project {project}", record.project));
    let left_out = record.left_out.iter().map(|item| format!("the backup does not contain {item}"));
    moved.into_iter().chain(newer_in_trash(state, record, project)).chain(left_out).collect()
}

fn newer_in_trash(state: &State, record: &VmBackup, project: &str) -> Option<String> {
    let source = VmId(record.id);
    let newer = state.trash.values().filter(|item| {
        let is_of_vm = item
            .vm
            .as_ref()
            .is_some_and(|vm| vm.id == source || vm.origin.predecessors.iter().any(|it| it.vm == source));
        let is_available = item.keeps && matches!(item.stage, Stage::Pending | Stage::Stored);
        // A migration leaves only an outdated copy, and a restore leaves data that the user has rejected.
        let was_lost = matches!(item.cause, Cause::Deleted | Cause::Rebuilt | Cause::Left);
        is_of_vm
            && is_available
            && was_lost
            && item.project == project
            && timestamp(item.since).0 > record.taken_at.0
    });
    // A node gives up the disks that a VM has left only when it returns, which can be after the VM's deletion.
    let item = newer
        .filter(|item| item.root().is_some())
        .max_by_key(|item| (item.cause == Cause::Deleted, item.began))?;
    // An image that was deleted and imported again has another id.
    let image_option = if state.images.contains_key(&item.vm.as_ref()?.spec.image) {
        String::new()
    } else {
        let image = record.images.first().and_then(|saved| images::find(state, project, saved));
        format!(" --image {}", image.map_or("IMAGE", |it| it.name.as_str()))
    };
    Some(format!(
        "the trash has a copy of VM {} from {}, which may have newer data than this backup. To get it, run `holm trash restore \
         {} --name NAME{image_option}{}`",
        item.name,
        timestamp(item.since),
        item.id,
        project_option(project)
    ))
}

/// The warning if the request ends another restore, whose backup may have been deleted since.
pub fn replaced_restore(state: &State, request: &Request, target: &Target<'_>) -> Option<String> {
    let (Target::Obsolete(vm) | Target::InPlace(vm)) = target else { return None };
    let (earlier, now) = (&state.awaited_restore(vm)?.1.request.taken_at, &request.record.taken_at.0);
    (earlier != now).then(|| {
        format!(
            "the unfinished restore of VM {} used the backup from {earlier}. This restore uses the backup from {now} instead",
            vm.name
        )
    })
}

/// The image without which a VM with these `images` cannot start on its restored disks.
pub fn lacking_image<'a>(state: &'a State, request: &Request, images: &[ImageId]) -> Option<&'a Image> {
    let images = images.iter().filter_map(|id| state.images.get(id));
    let mut needed = images.filter(|it| it.kind == ImageKind::Kernel || request.record.disk_bytes.is_none());
    needed.find(|image| holds::lacks_file(state, image))
}

pub fn boot_obstacle(state: &State, request: &Request, images: &[ImageId]) -> Option<String> {
    let (vm, image) = (request.name(), &lacking_image(state, request, images)?.name);
    Some(format!(
        "VM {vm} stays off, because it boots from image {image}, which no running node has. Import that image again, and then \
         run `holm vm start {vm}`"
    ))
}

/// Names the volumes that got another name when the restore began, and those that the restore does not fill.
pub fn of_volumes(state: &State, request: &Request, vm: VmId) -> Vec<String> {
    let Some((vm, restore)) = state.vms.get(&vm).and_then(|vm| Some((vm, shown_restore(state, vm)?))) else {
        return Vec::new();
    };
    let why = if restore.created_vm { ", because its name is taken" } else { "" };
    let saved = &request.record.volumes;
    let chosen = request.positions().into_iter().map(|at| &saved[at]);
    let renamed = chosen.zip(&restore.volumes).filter(|(saved, name)| saved.name != **name);
    let renamed = renamed.map(|(saved, name)| {
        format!(
            "volume {} of the backup is restored as volume {name}{why}. The guest sees the same serial number, {}",
            saved.name, saved.serial
        )
    });
    let volumes = state.local_volumes_of(vm).map(|(volume, _)| volume);
    let kept = volumes.filter(|it| restore.kept_volumes.contains(&it.name)).map(|volume| {
        let why = if volume.no_backup {
            "is left out of backups"
        } else if saved.iter().any(|it| it.serial == volume.serial() || it.name == volume.name)
            && request.is_partial()
        {
            "was not chosen"
        } else {
            "is not in the backup"
        };
        let is_empty = volume.no_backup && (volume.file.lacks_data || volume.file.confirmed_gib == 0);
        let result = match &volume.file.problem {
            Some(FileProblem::Missing) => "is still missing. `holm check` has the next step",
            _ if is_empty => "is empty",
            _ => "is not changed",
        };
        format!("volume {} of VM {} {why}, and {result}", volume.name, vm.name)
    });
    // Copies of a volume have its serial number too, so only the name and the VM identify the original.
    let is_left_out = |restored: &Volume| {
        let is_of_source = |it: &Volume| {
            saved.iter().any(|one| one.name == it.name && one.serial == restored.serial())
                && state.users_of_volume(it.id).all(|user| user.id.0 == request.record.id)
        };
        state
            .volumes_of(&vm.project)
            .any(|it| it.no_backup && it.serial() == restored.serial() && is_of_source(it))
    };
    let included = state.local_volumes_of(vm).map(|(volume, _)| volume);
    let included =
        included.filter(|it| restore.volumes.contains(&it.name) && !it.no_backup && is_left_out(it));
    let included = included.map(|volume| {
        format!(
            "unlike its original, volume {0} is included in backups and restores, so the original's last backup can expire. To change that, run `holm volume set {0} --backup off`",
            volume.name
        )
    });
    renamed.chain(kept).chain(included).collect()
}

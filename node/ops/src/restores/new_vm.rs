//! Plans a new VM, which stays off until it has its disks.

use holm_api::CreateVm;
use holm_api::settings::{Difference, Settings};
use holm_model::reply::Kind;
use holm_model::vm::{Completion, RestoreRequest};
use holm_model::{Command, ImageId, State, VmId};
use uuid::Uuid;

use super::conflict::Conflict;
use super::fit::{self, Fitted};
use super::request::{Purpose, Request};
use super::{hold, identity, images, target, warnings};
use crate::vms::{create, create_here};
use crate::{Failure, Intent, Result};

pub struct NewVm {
    pub body: CreateVm,
    pub command: Command,
    pub stored: RestoreRequest,
    pub conflicts: Vec<Conflict>,
}

/// The settings that a new VM would not get. The VM of a move has no conflicts with itself.
pub fn conflicts(state: &State, intent: &Intent, request: &Request) -> Result<Vec<Conflict>> {
    let (id, images) = ids(state, intent, request)?;
    Ok(fit::settings(state, intent, request, id, wanted(request, &images))?.conflicts)
}

pub fn plan(state: &State, intent: &Intent, request: &Request, notes: &mut Vec<String>) -> Result<NewVm> {
    let (id, images) = ids(state, intent, request)?;
    let body = wanted(request, &images);
    create::check(&CreateVm { node: None, ..body.clone() })?;
    let (fitted, project) = (fit::settings(state, intent, request, id, body)?, intent.project.name());
    let hold = match request.is_for_user() {
        true => hold::storable(
            state,
            request,
            (project, id),
            &images,
            hold::of_new_vm(state, request, project, id, &fitted),
        )?,
        false => Default::default(),
    };
    let Fitted { mut body, conflicts, is_copy } = fitted;
    let (origin, new_machine) = identity::for_new_vm(state, request, &body, is_copy);
    body.user_data.take_if(|_| origin.skips_user_data && !request.is_move());
    let (mut awaited, later) = (request.awaited(state, origin), request.later_settings(is_copy));
    if request.is_for_user() {
        let obstacle = warnings::boot_obstacle(state, request, &images);
        awaited.off |= obstacle.is_some();
        notes.extend(warnings::of_backup(state, &request.record, intent.project.name()));
        notes.extend(conflicts.iter().map(|conflict| conflict.warning(&body.name)));
        notes.extend(
            differences(state, request, &body, &later).into_iter().chain(new_machine).chain(obstacle),
        );
    }
    let stored =
        request.stored(state, &awaited, Completion { notes: warnings::stored(notes), hold, ..later });
    body.restore = Some(awaited);
    let mut vm = create_here::template(state, &intent.project, id, &body.name, &body)?;
    (vm.guest.restore, vm.from_top) = (Some(Box::new(stored.clone())), request.is_move());
    Ok(NewVm { body, command: Command::CreateVm(vm), stored, conflicts })
}

/// The ids of the VM and of its images.
fn ids(state: &State, intent: &Intent, request: &Request) -> Result<(VmId, Vec<ImageId>)> {
    if let Purpose::Drill { id, images } | Purpose::Move { id, images } = &request.purpose {
        return Ok((*id, images.clone()));
    }
    let found = request.record.images.iter().map(|saved| {
        let image = images::find(state, intent.project.name(), saved).map(|image| image.id);
        image.ok_or_else(|| Failure::unknown_reference("image", Kind::Image, &saved.name))
    });
    Ok((VmId(Uuid::now_v7()), found.collect::<Result<_>>()?))
}

fn wanted(request: &Request, images: &[ImageId]) -> CreateVm {
    let Request { record, options, .. } = request;
    let mut others = images.iter().skip(1).map(ToString::to_string);
    let initramfs = record.vm.initramfs.as_ref().and_then(|_| others.next_back());
    CreateVm {
        name: request.name().to_owned(),
        image: images.first().map(ToString::to_string).unwrap_or_default(),
        kernel: others.next(),
        initramfs,
        node: options.node.clone().or_else(|| record.vm.node.clone().filter(|_| !request.is_move())),
        off: true,
        // The VM gets its protection after its disks.
        protected: false,
        allow_reserved_ports: request.is_move(),
        // Holm saves none of these, but a client can send any record.
        iso: None,
        second_iso: None,
        cell: None,
        count: None,
        atomic: None,
        restore: None,
        one_socket: record.one_socket.then_some(true),
        ..record.request()
    }
}

/// The differences from the backup that are not conflicts.
fn differences(state: &State, request: &Request, body: &CreateVm, later: &Completion) -> Vec<String> {
    let (record, name, mut notes) = (&request.record, &body.name, Vec::new());
    if !target::is_local(state, record) {
        notes.push(format!("the backup is of VM {} in another cluster, {}", record.id, record.cluster));
    }
    if record.disk_bytes.is_none() && record.vm.disk_gib != Some(0) {
        notes.push(format!("the backup has no disk, so VM {name} starts from its image"));
    }
    notes.extend(record.excluded_volumes.iter().map(|volume| {
        let is_original = |it: &&holm_model::volume::Volume| {
            it.no_backup
                && (&it.name, &it.serial()) == (&volume.name, &volume.serial)
                && !it.is_lost()
                && state.users_of_volume(it.id).next().is_none()
        };
        let advice = match state.volumes_of(&record.project).find(is_original) {
            Some(it) => {
                let node = state.disk_of_volume(it.id).and_then(|disk| state.nodes.get(disk.nodes.first()?));
                let migration = node.filter(|_| state.nodes.len() > 1).map(|node| {
                    format!(" `holm vm migrate {name} --node {0}` unless the VM is on node {0}, and then", node.name)
                });
                let migration = migration.unwrap_or_default();
                format!("That volume still exists. To use it, run{migration} `holm vm attach {name} {}`", it.name)
            }
            None => "A backup from before it was left out may have its data. To find one, run `holm backup list`. For an \
                     empty volume, use `holm volume create` and `holm vm attach`"
                .to_owned(),
        };
        format!("VM {name} is restored without volume {} of {} GiB. {advice}", volume.name, volume.size_gib)
    }));
    if record.protected && !later.protects {
        notes.push(format!("VM {name} is a copy, so it is not protected against deletion"));
    }
    if let Some(flavor) = state.find_flavor(&body.flavor) {
        let now = Settings::default().with_extra_specs(&flavor.extra_specs);
        for item in Settings::of_backup(record).differences(&now).iter().flat_map(Difference::missing) {
            notes.push(format!(
                "VM {name} is restored without {item}, because flavor {} does not have it",
                flavor.name
            ));
        }
    }
    notes
}

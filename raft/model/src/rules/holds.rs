//! Decides whether a restored or copied VM must stay off, because it lacks a part or has the identity of another VM.

use crate::records::image::Image;
use crate::records::trash::TrashItem;
use crate::records::vm::{Hold, MissingPart, PREDECESSORS_MAX, Vm};
use crate::rules::backups::lineage;
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::id::{DiskId, VmId, VolumeId};
use crate::values::message::Message;

/// Why `vm` must not start, with the ways out.
pub fn obstacle(state: &State, vm: &Vm) -> Option<Message> {
    incompleteness(state, vm).or_else(|| {
        let original = original(state, &vm.project, vm.id, &vm.recovery.hold.originals)?;
        Some(codes::vm_has_identity_of(&qualified_name(&vm.project, &vm.name), &original))
    })
}

/// Names the parts that `vm` lacks, with the remedy for the first one.
pub fn incompleteness(state: &State, vm: &Vm) -> Option<Message> {
    let counts = |part: &&MissingPart| match part {
        MissingPart::VolumeData(id) => {
            state.local_volumes_of(vm).any(|(it, _)| it.id == *id && it.file.lacks_data)
        }
        MissingPart::Image(id) => {
            vm.spec.images().any(|own| own == *id)
                && state.images.get(id).is_some_and(|it| lacks_file(state, it))
        }
        _ => true,
    };
    let missing: Vec<&MissingPart> = vm.recovery.hold.missing.iter().filter(counts).collect();
    let (first, name) = (missing.first()?, qualified_name(&vm.project, &vm.name));
    let parts: Vec<Message> = missing.iter().map(|part| describe(state, part)).collect();
    Some(codes::vm_incomplete(&name, &parts, &remedy(state, &name, first)))
}

/// Whether no running node has the file of `image`. Records with the same digest share one.
pub fn lacks_file(state: &State, image: &Image) -> bool {
    !state.images.values().any(|it| it.sha256 == image.sha256 && state.holds_image(it))
}

/// The name of `part` within a sentence about its VM.
pub fn describe(state: &State, part: &MissingPart) -> Message {
    match part {
        MissingPart::Network { name, .. } => codes::its_network(name),
        MissingPart::Interface { mac, .. } => codes::its_interface(&mac.to_string()),
        MissingPart::SecurityGroup(id) => {
            codes::its_security_group(&state.networks.get(id).map_or("", |it| it.name.as_str()))
        }
        MissingPart::ServerGroup => codes::its_server_group(),
        MissingPart::Volume(name) => codes::its_volume(name),
        MissingPart::DeletedVolume => codes::its_deleted_volume(),
        MissingPart::Image(id) => {
            codes::its_image_file(&state.images.get(id).map_or("", |it| it.name.as_str()))
        }
        MissingPart::VolumeData(id) => {
            codes::its_volume_data(&state.volumes.get(id).map_or("", |it| it.name.as_str()))
        }
    }
}

fn remedy(state: &State, vm: &str, part: &MissingPart) -> Message {
    match part {
        MissingPart::Network { name, .. } => codes::advice_attach_network(&vm, name),
        MissingPart::Interface { mac, .. } => codes::advice_attach_interface(&vm, &mac.to_string()),
        MissingPart::SecurityGroup(id) => {
            codes::advice_set_security_groups(&vm, &state.networks.get(id).map_or("", |it| it.name.as_str()))
        }
        MissingPart::ServerGroup => codes::advice_server_group(),
        MissingPart::Volume(name) => codes::advice_attach_volume(&vm, name),
        MissingPart::DeletedVolume => codes::advice_attach_deleted_volume(&vm),
        MissingPart::VolumeData(_) => codes::advice_volume_data(&vm),
        MissingPart::Image(_) => codes::advice_import_boot_image(&vm),
    }
}

/// Names the VM beside which the VM `id` with these `originals` must not run. That is an original, its successor, or another
/// copy that is on.
pub fn original(state: &State, project: &str, id: VmId, originals: &[VmId]) -> Option<String> {
    if originals.is_empty() {
        return None;
    }
    let is_rival = |other: &&Vm| {
        let is_copy = other.recovery.hold.originals.iter().any(|it| originals.contains(it));
        other.id != id
            && (lineage(state, other.id).any(|it| originals.contains(&it)) || is_copy && other.should_run())
    };
    let here = state.vms.values().find(is_rival).map(|vm| (vm.id, vm.project.as_str(), vm.name.as_str()));
    let in_cell =
        || originals.iter().find_map(|id| state.cells.vms().get(id).map(|vm| (*id, vm.project(), vm.name())));
    // The names in other projects are private.
    here.or_else(in_cell)
        .map(|(id, of, name)| if of == project { qualified_name(of, name) } else { id.to_string() })
}

/// The originals of the VM `id`, which has no seed and gets the root disk of `source`. `inherited` are those of `source`.
pub fn originals_of(state: &State, id: VmId, source: VmId, inherited: &[VmId]) -> Vec<VmId> {
    let shares_identity = |other: &Vm| {
        other.id != id
            && (lineage(state, other.id).any(|it| it == source)
                || other.recovery.hold.originals.contains(&source))
    };
    let is_in_use = state.vms.values().any(shares_identity) || state.cells.vms().get(&source).is_some();
    let earlier = inherited.iter().copied().filter(|it| *it != source);
    is_in_use.then_some(source).into_iter().chain(earlier).take(PREDECESSORS_MAX).collect()
}

/// The hold of `vm`, which was just created from `item`.
pub fn after_trash(state: &State, item: &TrashItem, vm: &Vm) -> Hold {
    let Some(former) = item.vm.as_deref() else { return Hold::default() };
    let mut missing = former.hold.missing.clone();
    for old in &former.ports {
        match state.ports_of(vm.id).iter().find(|port| port.network == old.network) {
            None => missing.push(MissingPart::Interface { mac: old.mac, is_filtered: old.is_filtered() }),
            Some(port) if port.options.groups != old.options.groups => {
                missing.push(MissingPart::SecurityGroup(port.network));
            }
            Some(_) => {}
        }
    }
    // A copy leaves the server group and the other volumes to its original.
    if vm.id == former.id {
        if former.spec.scheduling.group != vm.spec.scheduling.group {
            missing.push(MissingPart::ServerGroup);
        }
        // A VM that returns beside its replacement is like a copy of it.
        let is_replacement = |user: &Vm| {
            user.origin.as_ref().is_some_and(|origin| origin.predecessors.iter().any(|it| it.vm == former.id))
        };
        let is_lacking = |id: &&VolumeId| {
            !vm.spec.volumes.contains(id)
                && !state.users_of_volume(**id).any(is_replacement)
                && item.disks.iter().all(|disk| disk.id != DiskId::from(**id))
                && !state.volumes.get(*id).map_or(former.excluded_volumes.contains(id), |it| it.no_backup)
        };
        missing.extend(former.spec.volumes.iter().filter(is_lacking).map(|id| match state.volumes.get(id) {
            Some(volume) => MissingPart::Volume(volume.name.clone()),
            None => MissingPart::DeletedVolume,
        }));
    }
    let originals = match former.spec.has_no_seed {
        true => originals_of(state, vm.id, former.id, &former.hold.originals),
        false => Vec::new(),
    };
    Hold { missing, originals }
}

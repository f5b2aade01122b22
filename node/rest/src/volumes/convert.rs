//! Volumes and disks as REST shows them.

use holm_api::{self as api, DiskKind, VolumeKind};
use holm_model::State;
use holm_model::disk::{Disk, DiskOwner};
use holm_model::vm::Vm;
use holm_model::volume::Volume;
use holm_node_ops::volumes::status::{guest_path, status_of};
use holm_node_ops::{node_name, replication, timestamp};
use holm_wording::Worded;

pub fn volume(state: &State, volume: &Volume) -> api::Volume {
    let disk = state.disk_of_volume(volume.id);
    let node = disk.and_then(|disk| state.nodes.get(disk.nodes.first()?));
    let users: Vec<&Vm> = state.users_of_volume(volume.id).collect();
    let status = match status_of(volume, disk.map_or(0, |disk| disk.size_gib), &users) {
        api::volume::status::AVAILABLE | api::volume::status::IN_USE if volume.file.lacks_data => {
            api::volume::status::LOST
        }
        other => other,
    };
    let empty = volume.file.lacks_data.then(|| {
        format!("volume `{}` has lost its data, and is empty until a restore of its VM succeeds", volume.name)
    });
    api::Volume {
        id: volume.id.0,
        name: volume.name.clone(),
        project: volume.project.clone(),
        kind: if volume.is_local() { VolumeKind::Local } else { VolumeKind::Shared },
        status: status.to_owned(),
        problem: volume.problem(node.map_or("", |node| &node.name)).map(|problem| problem.worded()).or(empty),
        size_gib: disk.map(|disk| disk.size_gib),
        node: node.map(|node| node.name.clone()),
        node_up: node.map(|node| node.up),
        copies: disk
            .and_then(|disk| users.iter().find(|vm| vm.mirrors(disk.id)))
            .map(|vm| replication::status::copies(state, vm))
            .unwrap_or_default(),
        path: volume.path.clone(),
        read_only: volume.read_only,
        lock: volume.lock,
        no_backup: volume.no_backup,
        vms: users.iter().map(|vm| vm.name.clone()).collect(),
        serial: volume.serial(),
        guest_path: guest_path(volume),
        created_at: timestamp(volume.created_at),
        revision: volume.revision.0,
    }
}

/// Shows `disk`, which `vm` uses.
pub fn disk(state: &State, disk: &Disk, vm: Option<&Vm>) -> api::Disk {
    let volume = match disk.owner {
        DiskOwner::Vm(_) => None,
        DiskOwner::Volume(id) => state.volumes.get(&id),
    };
    let vm = vm.map(|vm| vm.name.clone());
    api::Disk {
        id: disk.id.0,
        project: disk.project.clone(),
        kind: if disk.is_root() { DiskKind::Root } else { DiskKind::Volume },
        owner: volume.map(|volume| &volume.name).or(vm.as_ref()).cloned().unwrap_or_default(),
        size_gib: disk.size_gib,
        nodes: disk.nodes.iter().map(|node| node_name(state, *node)).collect(),
        vm,
        guest_path: volume.map(guest_path),
    }
}

/// The root disk and the local volumes of `vm`.
pub fn disks_of(state: &State, vm: &Vm) -> Vec<api::Disk> {
    state.local_disks_of(vm).iter().map(|record| disk(state, record, Some(vm))).collect()
}

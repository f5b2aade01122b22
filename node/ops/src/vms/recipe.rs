//! Translates the description of a VM into the form that backups and moves between cells carry, with names in place of ids.

use holm_api::backup::BackupHold;
use holm_api::{BackupImage, BackupVolume, CreateVm, Port, SetSnapshotSchedule, VmBackup, backup};
use holm_model::description::VmDescription;
use holm_model::disk_snapshot::ScheduleSettings;
use holm_model::guest::GuestSeed;
use holm_model::image::Image;
use holm_model::port::PortOptions;
use holm_model::vm::{Hold, MissingPart, Vm, VmMetadata, VmPolicies, VmSpec};
use holm_model::{ImageId, State, limits};

use super::restore::to_api_origin;
use crate::networks::shown_ports;
use crate::placement::convert::scheduling;
use crate::volumes::volume_names;
use crate::{Project, node_name, timestamp};

/// The description of `vm` in a backup at `now`. The caller adds the size of the disk and the length of the pause.
pub fn recipe(state: &State, project: &Project, vm: &Vm, now: holm_model::Timestamp) -> VmBackup {
    let VmDescription {
        id,
        project: owner,
        name,
        spec,
        metadata: VmMetadata { description, tags, protected, pairs },
        ports,
        seed,
        snapshot_schedule,
        origin,
        is_on,
        // A restore knows this from the disk in the backup.
        has_booted: _,
        hold,
        // They follow below, with their names.
        excluded_volumes: _,
    } = state.describe(vm);
    let seed = seed.map(|GuestSeed { ssh_keys, user_data, password_hash }| GuestSeed {
        ssh_keys,
        password_hash,
        user_data: user_data.filter(|_| !origin.skips_user_data),
    });
    let request = request(state, project, name, &spec, shown_ports(state, &ports), seed);
    let mut left_out = match request.volumes.as_slice() {
        [] => Vec::new(),
        names => vec![format!("the data on its shared volumes ({})", names.join(", "))],
    };
    // A CD is not a part of the VM, and must not mark its backups as incomplete.
    left_out.extend(holm_model::screen::has_iso_disk(vm).then(|| "its ISO".to_owned()));
    let (mut volumes, mut excluded_volumes) = (Vec::new(), Vec::new());
    for (volume, disk) in state.local_volumes_of(vm) {
        let described =
            BackupVolume { name: volume.name.clone(), serial: volume.serial(), size_gib: disk.size_gib };
        if volume.no_backup {
            left_out.push(format!("its volume {}, whose backup is turned off", volume.name));
            excluded_volumes.push(described);
        } else {
            volumes.push(described);
        }
    }
    let format = match (has_interface_options(state, vm), volumes.is_empty()) {
        _ if !excluded_volumes.is_empty() => backup::FORMAT_WITH_EXCLUDED_VOLUMES,
        _ if has_boot_options(vm) => backup::FORMAT_WITH_BOOT_OPTIONS,
        (true, _) => backup::FORMAT_WITH_INTERFACE_OPTIONS,
        (false, false) => backup::FORMAT_WITH_VOLUMES,
        (false, true) => backup::FORMAT,
    };
    let images = spec.images().filter_map(|id| state.images.get(&id));
    let origin = to_api_origin(&origin);
    // Higher slots are those of attached interfaces, which guests configure under any name.
    let mut slots = ports.iter().filter_map(|port| port.slot);
    VmBackup {
        format,
        id: id.0,
        cluster: state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default(),
        cluster_id: state.cluster.as_ref().map(|cluster| cluster.id.0),
        instance_id: origin.instance_id,
        predecessors: origin.predecessors,
        project: owner,
        taken_at: timestamp(now),
        vm: request,
        was_on: is_on,
        images: images.map(described).collect(),
        disk_bytes: None,
        paused_ms: 0,
        frozen: false,
        freeze_problem: None,
        left_out,
        volumes,
        excluded_volumes,
        other_excluded_serials: Vec::new(),
        profile: Some(spec.profile),
        description,
        tags: tags.into_iter().collect(),
        metadata: pairs,
        protected,
        copies: spec.policies.is_replicated.then_some(holm_api::replication::COPIES),
        has_shifted_interfaces: slots.any(|slot| usize::from(slot) < limits::VM_PORTS_MAX),
        snapshot_schedule: snapshot_schedule.map(|ScheduleSettings { every_s, keep, max_pause_s }| {
            SetSnapshotSchedule { every_s, keep, max_pause_s: Some(max_pause_s) }
        }),
        extra_specs: spec.extra_specs,
        readiness: spec.readiness.map(|check| *check),
        screen: spec.has_screen,
        usb: spec.usb.into_iter().collect(),
        smbios: spec.smbios.map(|identity| *identity),
        limits: spec.limits.map(|limits| *limits),
        one_socket: spec.has_one_socket,
        hold: saved_hold(state, hold),
    }
}

fn saved_hold(state: &State, Hold { missing, originals }: Hold) -> Option<Box<BackupHold>> {
    let mut saved =
        BackupHold { originals: originals.iter().map(|id| id.0).collect(), ..BackupHold::default() };
    for part in missing {
        match part {
            MissingPart::SecurityGroup(id) => {
                saved.unfiltered_networks.extend(state.networks.get(&id).map(|it| it.name.clone()));
            }
            // A restore looks for the file again, and a VM gets no backup while it lacks the data of a volume.
            MissingPart::Image(_) | MissingPart::VolumeData(_) => {}
            other => saved.missing.push(other),
        }
    }
    (saved != BackupHold::default()).then(|| Box::new(saved))
}

/// Whether an interface of `vm` has security groups, bandwidth limits or extra addresses.
pub fn has_interface_options(state: &State, vm: &Vm) -> bool {
    state.ports_of(vm.id).iter().any(|port| port.options != PortOptions::default())
}

pub fn has_boot_options(vm: &Vm) -> bool {
    vm.spec.initramfs.is_some() || vm.spec.has_no_seed
}

fn described(image: &Image) -> BackupImage {
    BackupImage {
        name: image.name.clone(),
        kind: image.kind,
        sha256: image.sha256.clone(),
        size_bytes: image.size_bytes,
        properties: image.properties.clone(),
    }
}

/// The request that creates the VM. It has the sizes in addition to the flavor, which may have changed since.
fn request(
    state: &State,
    project: &Project,
    name: String,
    spec: &VmSpec,
    ports: Vec<Port>,
    seed: Option<GuestSeed>,
) -> CreateVm {
    let VmSpec {
        flavor_name,
        size,
        image,
        kernel,
        initramfs,
        has_no_seed,
        cmdline,
        node,
        availability,
        on_no_host,
        scheduling: demands,
        volumes,
        // `is_replicated` and the next eight fields are at the top level of the backup.
        policies: VmPolicies { disk_loss, restart_policy, start_order, start_delay_s, is_replicated: _ },
        profile: _,
        readiness: _,
        has_screen: _,
        usb: _,
        smbios: _,
        limits: _,
        has_one_socket: _,
        extra_specs: _,
        // A new VM takes these from its flavor and its image.
        flavor: _,
        image_properties: _,
    } = spec;
    let holm_api::Scheduling {
        availability_zone,
        node_selector,
        tolerations,
        group,
        different_host,
        same_host,
        near,
        priority,
        preemptible,
    } = scheduling(state, project, demands);
    let image_name =
        |id: &ImageId| state.images.get(id).map_or_else(|| id.to_string(), |image| image.name.clone());
    let shared: Vec<_> = volumes.iter().copied().filter(|id| state.disk_of_volume(*id).is_none()).collect();
    let (ssh_keys, user_data, password_hash) =
        seed.map(|seed| (seed.ssh_keys, seed.user_data, seed.password_hash)).unwrap_or_default();
    CreateVm {
        name,
        flavor: flavor_name.clone(),
        vcpus: Some(size.vcpus),
        memory_mib: Some(size.memory_mib),
        disk_gib: Some(size.disk_gib),
        image: image_name(image),
        iso: None,
        second_iso: None,
        kernel: kernel.as_ref().map(image_name),
        initramfs: initramfs.as_ref().map(image_name),
        no_seed: *has_no_seed,
        cmdline: cmdline.clone(),
        cell: None,
        node: node.map(|node| node_name(state, node)),
        on_no_host: *on_no_host,
        availability: Some(*availability),
        disk_loss: *disk_loss,
        restart_policy: Some(*restart_policy),
        start_order: *start_order,
        start_delay_s: *start_delay_s,
        availability_zone,
        node_selector,
        tolerations,
        group,
        different_host,
        same_host,
        near,
        priority: Some(priority).filter(|priority| *priority != 0),
        preemptible,
        volumes: volume_names(state, &shared),
        publish: ports.iter().flat_map(|port| port.publish.iter().cloned()).collect(),
        allow_reserved_ports: false,
        networks: Some(ports.into_iter().map(Port::into_request).collect()),
        ssh_keys,
        user_data,
        password_hash,
        keypairs: Vec::new(),
        default_ssh_keys: Vec::new(),
        // Earlier releases refuse these fields inside the request of a backup.
        description: String::new(),
        tags: Vec::new(),
        metadata: Default::default(),
        protected: false,
        copies: None,
        readiness: None,
        screen: false,
        usb: Vec::new(),
        smbios: None,
        limits: None,
        one_socket: None,
        off: false,
        restore: None,
        count: None,
        atomic: None,
    }
}

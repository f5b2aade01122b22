//! Describes a VM without its disks, so that a restore or a move can create it again.

use holm_api::{BackupImage, BackupVolume, CreateVm, Port, PortRequest, VmBackup, backup};
use holm_model::image::Image;
use holm_model::port::PortOptions;
use holm_model::vm::{Vm, WantPower};
use holm_model::{ImageId, State, limits};

use super::restore::shown_origin;
use crate::ops::networks::ports;
use crate::ops::placement::convert::scheduling;
use crate::ops::volumes::volume_names;
use crate::ops::{Project, node_name, timestamp};

/// The description of `vm` in a backup at `now`. The caller adds the size of the disk and the length of the pause.
pub fn recipe(state: &State, project: &Project, vm: &Vm, now: holm_model::Timestamp) -> VmBackup {
    let image = |id: ImageId| state.images.get(&id);
    let images = [Some(vm.spec.image), vm.spec.kernel];
    let left_out = match shared_volumes(state, vm).as_slice() {
        [] => Vec::new(),
        names => vec![format!("the data on its shared volumes ({})", names.join(", "))],
    };
    let origin = shown_origin(vm).unwrap_or_default();
    let volumes = state.local_volumes_of(vm).map(|(volume, disk)| BackupVolume {
        name: volume.name.clone(),
        serial: volume.serial(),
        size_gib: disk.size_gib,
    });
    let volumes: Vec<_> = volumes.collect();
    let format = match (has_interface_options(state, vm), volumes.is_empty()) {
        (true, _) => backup::FORMAT_WITH_INTERFACE_OPTIONS,
        (false, false) => backup::FORMAT_WITH_VOLUMES,
        (false, true) => backup::FORMAT,
    };
    // Higher slots are those of attached interfaces, which guests configure under any name.
    let mut slots = state.ports_of(vm.id).iter().filter_map(|port| port.slot);
    VmBackup {
        format,
        id: vm.id.0,
        cluster: state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default(),
        cluster_id: state.cluster.as_ref().map(|cluster| cluster.id.0),
        instance_id: origin.instance_id,
        predecessors: origin.predecessors,
        project: vm.project.clone(),
        taken_at: timestamp(now),
        vm: request(state, project, vm),
        was_on: vm.power.want == WantPower::On,
        images: images.into_iter().flatten().filter_map(image).map(described).collect(),
        disk_bytes: None,
        paused_ms: 0,
        left_out,
        volumes,
        profile: Some(vm.spec.profile),
        description: vm.metadata.description.clone(),
        tags: vm.metadata.tags.iter().cloned().collect(),
        metadata: vm.metadata.pairs.clone(),
        protected: vm.metadata.protected,
        copies: vm.spec.policies.is_replicated.then_some(holm_api::replication::COPIES),
        has_shifted_interfaces: slots.any(|slot| usize::from(slot) < limits::VM_PORTS_MAX),
    }
}

/// Whether an interface of `vm` has security groups, bandwidth limits or extra addresses.
pub fn has_interface_options(state: &State, vm: &Vm) -> bool {
    state.ports_of(vm.id).iter().any(|port| port.options != PortOptions::default())
}

/// Omits the options that are not set, so that earlier releases accept the request for an interface without any.
fn port_request(port: Port) -> PortRequest {
    let unless_empty = |list: Vec<String>| Some(list).filter(|list| !list.is_empty());
    PortRequest {
        network: port.network,
        ip: port.ip,
        mac: Some(port.mac),
        security_groups: unless_empty(port.security_groups),
        ingress_bits_per_s: port.ingress_bits_per_s,
        egress_bits_per_s: port.egress_bits_per_s,
        extra_addresses: unless_empty(port.extra_addresses),
    }
}

fn shared_volumes(state: &State, vm: &Vm) -> Vec<String> {
    let shared = vm.spec.volumes.iter().filter(|id| state.disk_of_volume(**id).is_none());
    volume_names(state, &shared.copied().collect::<Vec<_>>())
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

/// The request that creates `vm`. Its sizes are given beside its flavor, which may have changed since.
fn request(state: &State, project: &Project, vm: &Vm) -> CreateVm {
    let image =
        |id: &ImageId| state.images.get(id).map_or_else(|| id.to_string(), |image| image.name.clone());
    let (spec, seed) = (&vm.spec, state.seeds.get(&vm.id));
    let demands = scheduling(state, project, &spec.scheduling);
    let ports = ports(state, vm.id);
    CreateVm {
        name: vm.name.clone(),
        flavor: spec.flavor_name.clone(),
        vcpus: Some(spec.size.vcpus),
        memory_mib: Some(spec.size.memory_mib),
        disk_gib: Some(spec.size.disk_gib),
        image: image(&spec.image),
        kernel: spec.kernel.as_ref().map(image),
        cmdline: spec.cmdline.clone(),
        cell: None,
        node: spec.node.map(|node| node_name(state, node)),
        on_no_host: spec.on_no_host,
        availability: Some(spec.availability),
        disk_loss: spec.policies.disk_loss,
        restart_policy: spec.policies.restart_policy,
        start_order: spec.policies.start_order,
        start_delay_s: spec.policies.start_delay_s,
        availability_zone: demands.availability_zone,
        node_selector: demands.node_selector,
        tolerations: demands.tolerations,
        group: demands.group,
        different_host: demands.different_host,
        same_host: demands.same_host,
        near: demands.near,
        priority: Some(demands.priority).filter(|priority| *priority != 0),
        preemptible: demands.preemptible,
        volumes: shared_volumes(state, vm),
        publish: ports.iter().flat_map(|port| port.publish.iter().cloned()).collect(),
        allow_reserved_ports: false,
        networks: Some(ports.into_iter().map(port_request).collect()),
        ssh_keys: seed.map(|seed| seed.ssh_keys.clone()).unwrap_or_default(),
        user_data: seed.and_then(|seed| seed.user_data.clone()).filter(|_| !vm.skips_user_data()),
        keypairs: Vec::new(),
        default_ssh_keys: Vec::new(),
        // Earlier releases refuse these fields inside the request of a backup.
        description: String::new(),
        tags: Vec::new(),
        metadata: Default::default(),
        protected: false,
        copies: None,
        off: false,
        restore: None,
        count: None,
        atomic: None,
    }
}

//! The settings that the record of a VM shows.

use super::{Setting, Settings};
use crate::network::{Port, PortRequest};
use crate::scheduling::Scheduling;
use crate::snapshot::{SetSnapshotSchedule, SnapshotSchedule};
use crate::vm::{CreateVm, Vm};

impl Settings {
    /// The settings in the record of a VM. Its volumes include the local ones.
    pub fn of_vm(vm: &Vm) -> Self {
        let Scheduling {
            availability_zone,
            node_selector,
            tolerations,
            group,
            different_host,
            same_host,
            near,
            priority,
            preemptible,
        } = vm.scheduling.clone();
        let request = CreateVm {
            name: vm.name.clone(),
            flavor: vm.flavor.name.clone(),
            vcpus: Some(vm.flavor.vcpus),
            memory_mib: Some(vm.flavor.memory_mib),
            disk_gib: Some(vm.flavor.disk_gib),
            image: vm.image.name.clone(),
            iso: None,
            second_iso: None,
            screen: vm.screen,
            usb: vm.usb.iter().map(|device| device.name.clone()).collect(),
            smbios: vm.smbios.clone(),
            limits: vm.limits,
            one_socket: None,
            kernel: vm.kernel.as_ref().map(|kernel| kernel.name.clone()),
            initramfs: vm.initramfs.as_ref().map(|initramfs| initramfs.name.clone()),
            no_seed: vm.no_seed,
            cmdline: vm.cmdline.clone(),
            node: vm.requested_node.clone(),
            on_no_host: vm.on_no_host,
            availability: Some(vm.availability),
            copies: vm.copies,
            disk_loss: vm.disk_loss,
            restart_policy: Some(vm.restart_policy),
            start_order: vm.start_order,
            start_delay_s: vm.start_delay_s,
            readiness: vm.readiness.clone(),
            availability_zone,
            node_selector,
            tolerations,
            group,
            different_host,
            same_host,
            near,
            priority: Some(priority),
            preemptible,
            volumes: vm.volumes.clone(),
            networks: Some(vm.ports.iter().cloned().map(Port::into_request).collect()),
            publish: vm.ports.iter().flat_map(|port| port.publish.clone()).collect(),
            description: vm.description.clone(),
            tags: vm.tags.clone(),
            metadata: vm.metadata.clone(),
            protected: vm.protected,
            // The record does not show these.
            ssh_keys: Vec::new(),
            user_data: None,
            password_hash: None,
            cell: None,
            allow_reserved_ports: false,
            keypairs: Vec::new(),
            default_ssh_keys: Vec::new(),
            off: false,
            restore: None,
            count: None,
            atomic: None,
        };
        let mut settings = Self::of_request(&request);
        settings
            .0
            .retain(|setting, _| !matches!(setting, Setting::SshKey | Setting::UserData | Setting::Password));
        settings.with_schedule(vm.snapshot_schedule.as_ref().map(SnapshotSchedule::request))
    }
}

impl SnapshotSchedule {
    /// The request that sets this schedule.
    pub fn request(&self) -> SetSnapshotSchedule {
        SetSnapshotSchedule { every_s: self.every_s, keep: self.keep, max_pause_s: Some(self.max_pause_s) }
    }
}

impl Port {
    /// Omits the options that are not set, so that earlier releases accept the request for an interface without any.
    pub fn into_request(self) -> PortRequest {
        let Self {
            network,
            mac,
            ip,
            security_groups,
            ingress_bits_per_s,
            egress_bits_per_s,
            extra_addresses,
            // A request has one list of published ports for all interfaces.
            publish: _,
            network_id: _,
            ip6: _,
        } = self;
        let unless_empty = |list: Vec<String>| Some(list).filter(|list| !list.is_empty());
        PortRequest {
            network,
            ip,
            mac: Some(mac),
            security_groups: unless_empty(security_groups),
            ingress_bits_per_s,
            egress_bits_per_s,
            extra_addresses: unless_empty(extra_addresses),
        }
    }
}

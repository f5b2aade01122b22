//! Removes the settings of a description that the cluster no longer offers, and reports each one.
//!
//! The checks are those of a new VM, so the result cannot be refused for one of these settings.

use std::collections::BTreeSet;

use super::Described;
use crate::apply::availability::PortSetting;
use crate::apply::context::Cx;
use crate::command::NewPort;
use crate::records::description::VmDescription;
use crate::records::port::{Port, PortOptions};
use crate::records::scheduling::Scheduling;
use crate::records::vm::VmSpec;
use crate::rules::{smbios, usb};
use crate::values::codes;
use crate::values::id::{FlavorId, VmId};
use crate::values::message::Message;
use crate::values::reply::Reason;
use crate::values::version::Feature;

impl Cx<'_> {
    /// Checks everything except the interfaces.
    pub(super) fn keep_available(&self, wanted: &mut VmDescription, changes: &mut Vec<Message>) {
        let spec = &mut wanted.spec;
        if spec.flavor != FlavorId::default() && !self.state.flavors.contains_key(&spec.flavor) {
            changes.push(codes::described_flavor_deleted(&spec.flavor_name));
        }
        if spec.node.take_if(|node| !self.state.nodes.contains_key(node)).is_some() {
            changes.push(codes::described_node_removed());
        }
        let Scheduling {
            availability_zone,
            group,
            different_host,
            same_host,
            // These refer to no record.
            node_selector: _,
            tolerations: _,
            near: _,
            priority: _,
            preemptible: _,
            network_needs: _,
        } = &mut spec.scheduling;
        if let Some(zone) = availability_zone.take_if(|zone| self.check_zone_exists(zone).is_err()) {
            changes.push(codes::described_zone_deleted(&zone));
        }
        if group.take_if(|group| self.own_group(*group).is_err()).is_some() {
            changes.push(codes::described_group_deleted());
        }
        let exists = |id: &VmId| self.state.vms.get(id).is_some_and(|vm| vm.project == self.actor.project);
        for (option, vms) in [("--different-host", different_host), ("--same-host", same_host)] {
            let gone = vms.iter().filter(|id| !exists(id));
            changes.extend(gone.map(|id| codes::described_vm_deleted(&option, id)));
            vms.retain(exists);
        }
    }

    /// Another VM may have got the USB devices or the SMBIOS identity.
    pub(super) fn keep_available_hardware(&self, spec: &mut VmSpec, vm: VmId, changes: &mut Vec<Message>) {
        let project = &self.actor.project;
        let mut is_kept = |setting: Message, checked: Result<(), Reason>| {
            let Err(refusal) = checked else { return true };
            changes.push(codes::setting_left_out(
                &setting,
                &refusal.message().cloned().unwrap_or_else(codes::usb_deleted),
            ));
            false
        };
        spec.usb.retain(|name| {
            is_kept(codes::its_usb_device(name), usb::check_available(self.state, project, vm, name))
        });
        spec.smbios.take_if(|it| {
            !is_kept(codes::its_smbios_identity(), smbios::available(self.state, project, vm, it).map(drop))
        });
    }

    /// The requests for as much of `ports` as the new VM can have.
    pub(super) fn available_ports(
        &self,
        ports: &[Port],
        new: &Described,
        changes: &mut Vec<Message>,
    ) -> Vec<NewPort> {
        let mut granted = Vec::new();
        for port in ports {
            let network = self.state.networks.get(&port.network);
            match network.filter(|network| network.is_usable_by(&self.actor.project)) {
                Some(network) => self.add_port(&mut granted, port, &network.name, new, changes),
                None => {
                    changes.push(codes::described_network_deleted(&port.mac.to_string()));
                    let published = port.publish.iter().filter(|_| self.supports(Feature::IncompleteVms));
                    changes.extend(published.map(|it| codes::described_port_closed(&it.to_string())));
                }
            }
        }
        granted
    }

    fn add_port(
        &self,
        granted: &mut Vec<NewPort>,
        port: &Port,
        network_name: &str,
        new: &Described,
        changes: &mut Vec<Message>,
    ) {
        let Port { network, mac, ip, publish, options, slot: _ } = port;
        let (groups, project) = (&options.groups, &self.actor.project);
        let exists =
            |id: &_| self.state.security_groups.get(id).is_some_and(|group| group.project == *project);
        let kept: BTreeSet<_> = groups.iter().copied().filter(exists).collect();
        if kept.is_empty() && !groups.is_empty() {
            changes.push(codes::described_interface_unfiltered(&network_name));
        } else if kept != *groups {
            changes.push(codes::described_security_group_deleted(&network_name));
        }
        let wanted = NewPort {
            network: *network,
            mac: new.keeps_identity.then_some(*mac),
            ip: ip.filter(|_| new.keeps_identity),
            publish: publish.clone(),
            options: Some(PortOptions { groups: kept, ..options.clone() }),
        };
        for (setting, refusal) in self.grant_port(new.id, granted, wanted) {
            let setting = match setting {
                PortSetting::Address(ip) => codes::its_ip_address(&ip),
                PortSetting::Mac(mac) => codes::its_mac_address(&mac.to_string()),
                PortSetting::Published(port) => codes::its_published_port(&port.to_string()),
                PortSetting::Extra(address) => codes::its_extra_address(&address.to_string()),
            };
            changes.push(codes::setting_left_out(&setting, &refusal.message().cloned().unwrap_or_default()));
        }
    }
}

//! Removes the settings of a description that the cluster no longer offers, and reports each one.
//!
//! The checks are those of a new VM, so the result cannot be refused for one of these settings.

use std::collections::BTreeSet;

use super::Described;
use crate::apply::context::Cx;
use crate::command::NewPort;
use crate::records::description::VmDescription;
use crate::records::port::{Port, PortOptions};
use crate::records::scheduling::Scheduling;
use crate::values::codes;
use crate::values::id::{FlavorId, VmId};
use crate::values::message::Message;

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
        let zone = Scheduling { availability_zone: availability_zone.clone(), ..Scheduling::default() };
        if let Some(zone) = availability_zone.take_if(|_| self.check_scheduling(&zone).is_err()) {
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
                None => changes.push(codes::described_network_deleted(&port.mac.to_string())),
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
        let PortOptions { groups, ingress_bits_per_s, egress_bits_per_s, extra_addresses } = options;
        let project = &self.actor.project;
        let exists =
            |id: &_| self.state.security_groups.get(id).is_some_and(|group| group.project == *project);
        let kept: BTreeSet<_> = groups.iter().copied().filter(exists).collect();
        if kept.is_empty() && !groups.is_empty() {
            changes.push(codes::described_interface_unfiltered(&network_name));
        } else if kept != *groups {
            changes.push(codes::described_security_group_deleted(&network_name));
        }
        let options = PortOptions {
            groups: kept,
            ingress_bits_per_s: *ingress_bits_per_s,
            egress_bits_per_s: *egress_bits_per_s,
            extra_addresses: Vec::new(),
        };
        granted.push(NewPort { options: Some(options), ..NewPort::on(*network) });
        // Changes the latest request, unless a new VM would be refused for that.
        let mut request = |setting: Message, change: &dyn Fn(&mut NewPort)| {
            let mut changed = granted.clone();
            changed.last_mut().into_iter().for_each(change);
            match self.new_ports(new.id, project, &changed) {
                Ok(_) => *granted = changed,
                Err(refusal) => {
                    let cause = refusal.message().cloned().unwrap_or_default();
                    changes.push(codes::setting_left_out(&setting, &cause));
                }
            }
        };
        if new.keeps_identity {
            if let Some(address) = ip {
                request(codes::its_ip_address(address), &|port| port.ip = *ip);
            }
            request(codes::its_mac_address(&mac.to_string()), &|port| port.mac = Some(*mac));
        }
        for published in publish {
            request(codes::its_published_port(&published.to_string()), &|port| port.publish.push(*published));
        }
        for address in extra_addresses {
            request(codes::its_extra_address(&address.to_string()), &|port| {
                port.options.get_or_insert_default().extra_addresses.push(*address);
            });
        }
    }
}

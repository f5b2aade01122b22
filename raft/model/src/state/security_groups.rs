//! Finds security groups and their members, and the needs of a VM's interfaces.

use crate::records::port::Port;
use crate::records::scheduling::NetworkNeeds;
use crate::records::security_group::SecurityGroup;
use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::id::SecurityGroupId;

impl State {
    pub fn network_needs(&self, ports: &[Port]) -> NetworkNeeds {
        let mut networks = ports.iter().filter_map(|port| self.networks.get(&port.network));
        NetworkNeeds {
            security_groups: ports.iter().any(Port::is_filtered),
            encryption: networks.any(|network| network.settings.is_encrypted),
        }
    }

    pub fn security_groups_of<'a>(&'a self, project: &str) -> impl Iterator<Item = &'a SecurityGroup> {
        self.security_groups.values().filter(move |group| group.project == project)
    }

    /// A group of any project by its id, or one of `project` by its name.
    pub fn find_security_group(&self, project: &str, name_or_id: &str) -> Option<&SecurityGroup> {
        match name_or_id.parse::<SecurityGroupId>() {
            Ok(id) => self.security_groups.get(&id),
            Err(_) => self.security_groups_of(project).find(|group| group.name == name_or_id),
        }
    }

    /// The VMs that have an interface in the group.
    pub fn members_of(&self, group: SecurityGroupId) -> impl Iterator<Item = &Vm> {
        let ports = self.ports.iter();
        let members =
            ports.filter(move |(_, ports)| ports.iter().any(|port| port.options.groups.contains(&group)));
        members.filter_map(|(id, _)| self.vms.get(id))
    }
}

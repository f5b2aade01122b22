//! The settings that only one VM can have. A successor takes them over, and a copy does not get them.

use crate::apply::context::Cx;
use crate::records::description::VmDescription;
use crate::records::scheduling::Scheduling;
use crate::records::vm::{Origin, PREDECESSORS_MAX, Predecessor, Vm};
use crate::values::codes;
use crate::values::id::VmId;
use crate::values::message::Message;

impl Cx<'_> {
    /// The description of the VM `id`, which replaces the described one.
    pub(super) fn successor_of(
        &self,
        described: &VmDescription,
        id: VmId,
        changes: &mut Vec<Message>,
    ) -> VmDescription {
        let instance_id = described.instance_id();
        let has_it = |vm: &&Vm| {
            vm.origin.as_ref().and_then(|origin| origin.instance_id).unwrap_or(vm.id) == instance_id
        };
        let mut origin = described.origin.clone();
        if let Some(holder) = self.state.vms.values().find(has_it) {
            changes.push(codes::described_instance_id_taken(&self.vm_name_for(&self.actor.project, holder)));
            origin = new_origin(described);
        } else if id != described.id {
            let cluster = self.state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default();
            origin.instance_id = Some(instance_id);
            origin.predecessors.insert(0, Predecessor { vm: described.id, cluster, taken_at: None });
            origin.predecessors.truncate(PREDECESSORS_MAX);
        }
        VmDescription { origin, ..described.clone() }
    }
}

/// The description of a VM that can run on the same node as the described one. Its addresses are still those of the original.
pub(super) fn copy_of(described: &VmDescription, changes: &mut Vec<Message>) -> VmDescription {
    let mut copy = VmDescription { origin: new_origin(described), ..described.clone() };
    copy.metadata.protected = false;
    let Scheduling { group, same_host, different_host, .. } = &described.spec.scheduling;
    if copy.spec.node.take().is_some()
        || group.is_some()
        || !same_host.is_empty()
        || !different_host.is_empty()
    {
        changes.push(codes::copy_without_placement());
    }
    copy.spec.scheduling = described.spec.scheduling.without_other_vms();
    changes
        .extend(std::mem::take(&mut copy.spec.usb).iter().map(|name| codes::copy_without_usb_device(name)));
    changes.extend(copy.spec.smbios.take().map(|_| codes::copy_without_smbios()));
    for port in &mut copy.ports {
        changes
            .extend(port.publish.drain(..).map(|port| codes::copy_without_published_port(&port.to_string())));
        // Only an administrator can allow extra addresses, and a copy of a router must not take over its address.
        let addresses = port.options.extra_addresses.drain(..);
        changes.extend(addresses.map(|address| codes::copy_without_extra_address(&address.to_string())));
    }
    copy
}

/// With a new instance id, cloud-init would run the user data on disks that already have its results.
fn new_origin(described: &VmDescription) -> Origin {
    let has_user_data = described.seed.as_ref().is_some_and(|seed| seed.user_data.is_some());
    Origin { skips_user_data: has_user_data && described.has_booted, ..Origin::default() }
}

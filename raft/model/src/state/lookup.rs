//! Read-only lookups in the state.

use std::collections::{BTreeMap, BTreeSet};

use crate::records::aggregate::{Aggregate, DEFAULT_ZONE};
use crate::records::flavor::Flavor;
use crate::records::group::ServerGroup;
use crate::records::image::Image;
use crate::records::network::Network;
use crate::records::node::Node;
use crate::records::port::Port;
use crate::records::project::DEFAULT;
use crate::records::vm::{Vm, VmStatus};
use crate::records::volume::Volume;
use crate::state::cells::split_cell;
use crate::state::replicated::State;
use crate::values::id::{
    AggregateId, FlavorId, GroupId, ImageId, NetworkId, NodeId, OperationId, VmId, VolumeId,
};
use crate::values::reply::Kind;
use crate::values::resources::{Inventory, ResourceClass};

impl State {
    /// Whether `@CELL` means this cluster. A cell has the name that its top uses, because its own may equal that of another site.
    pub fn is_own_site(&self, name_or_id: &str) -> bool {
        self.cluster.as_ref().is_some_and(|cluster| {
            let name = self.top.as_ref().map_or(&cluster.name, |top| &top.cell);
            name == name_or_id || cluster.id.to_string() == name_or_id
        })
    }

    /// Removes an `@CELL` that means this cluster. Any other stays, so that the name matches no local record.
    pub fn local_name<'a>(&self, name: &'a str) -> &'a str {
        match split_cell(name) {
            (local, Some(cell)) if self.is_own_site(cell) => local,
            _ => name,
        }
    }

    /// A VM of any project by id or by `PROJECT/NAME`, or a VM of `project` by name. `@CELL` can follow.
    pub fn find_vm(&self, project: &str, name_or_id: &str) -> Option<&Vm> {
        let name_or_id = self.local_name(name_or_id);
        let (project, name) = name_or_id.split_once('/').unwrap_or((project, name_or_id));
        let id = match name_or_id.parse::<VmId>() {
            Ok(id) => id,
            Err(_) => *self.vm_names.get(&(project.to_owned(), name.to_owned()))?,
        };
        self.vms.get(&id)
    }

    /// Whether the VM's protection is in effect. A VM that a restore or a job has created has no data until that has ended.
    pub fn is_protected(&self, vm: &Vm) -> bool {
        vm.metadata.protected
            && vm.status != VmStatus::Deleting
            && !self.awaited_restore(vm).is_some_and(|(_, restore)| restore.created_vm)
            && !self
                .operation_on(vm)
                .and_then(|operation| operation.job())
                .is_some_and(|job| job.creates_vm())
    }

    /// VMs that differ from `before`, each as it was and as it is; cheap if `before` is an earlier version of this
    /// state.
    pub fn vms_changed_since<'a>(
        &'a self,
        before: &'a State,
    ) -> impl Iterator<Item = (Option<&'a Vm>, Option<&'a Vm>)> {
        self.vms.changes_since(&before.vms)
    }

    /// A node by id or name.
    pub fn find_node(&self, name_or_id: &str) -> Option<&Node> {
        match name_or_id.parse::<NodeId>() {
            Ok(id) => self.nodes.get(&id),
            Err(_) => self.nodes.values().find(|node| node.name == name_or_id),
        }
    }

    /// A flavor by id or name.
    pub fn find_flavor(&self, name_or_id: &str) -> Option<&Flavor> {
        match name_or_id.parse::<FlavorId>() {
            Ok(id) => self.flavors.get(&id),
            Err(_) => self.flavor_named(name_or_id),
        }
    }

    /// An image by id, of any project, or by name within `project`.
    pub fn find_image(&self, project: &str, name_or_id: &str) -> Option<&Image> {
        match name_or_id.parse::<ImageId>() {
            Ok(id) => self.images.get(&id),
            Err(_) => self.images_of(project).find(|image| image.name == name_or_id),
        }
    }

    /// An aggregate by id or name.
    pub fn find_aggregate(&self, name_or_id: &str) -> Option<&Aggregate> {
        match name_or_id.parse::<AggregateId>() {
            Ok(id) => self.aggregates.get(&id),
            Err(_) => self.aggregates.values().find(|aggregate| aggregate.name == name_or_id),
        }
    }

    /// A server group by id, of any project, or by name within `project`.
    pub fn find_group(&self, project: &str, name_or_id: &str) -> Option<&ServerGroup> {
        match name_or_id.parse::<GroupId>() {
            Ok(id) => self.groups.get(&id),
            Err(_) => self.groups_of(project).find(|group| group.name == name_or_id),
        }
    }

    /// A volume by id, of any project, or by name within `project`.
    pub fn find_volume(&self, project: &str, name_or_id: &str) -> Option<&Volume> {
        match name_or_id.parse::<VolumeId>() {
            Ok(id) => self.volumes.get(&id),
            Err(_) => self.volumes_of(project).find(|volume| volume.name == name_or_id),
        }
    }

    /// A network by id, of any project, or by name within `project`.
    pub fn find_network(&self, project: &str, name_or_id: &str) -> Option<&Network> {
        match name_or_id.parse::<NetworkId>() {
            Ok(id) => self.networks.get(&id),
            Err(_) => self.networks_of(project).find(|network| network.name == name_or_id),
        }
    }

    /// A network that VMs of `project` may be on, by id or name: a network of the project, or of `default`, which all
    /// share.
    pub fn find_usable_network(&self, project: &str, name_or_id: &str) -> Option<&Network> {
        let network =
            self.find_network(project, name_or_id).or_else(|| self.find_network(DEFAULT, name_or_id));
        network.filter(|network| network.is_usable_by(project))
    }

    /// The project of a record that belongs to one and has an id.
    pub fn project_of(&self, kind: Kind, id: &str) -> Option<&String> {
        match kind {
            Kind::Vm => {
                let id = id.parse::<VmId>().ok()?;
                let of_cell = || self.cells.vms().get(&id).map(|vm| &vm.name.0);
                self.vms.get(&id).map(|vm| &vm.project).or_else(of_cell)
            }
            Kind::Image => {
                let id = id.parse::<ImageId>().ok()?;
                let queued = || self.queued_images.get(&id).map(|image| &image.project);
                self.images.get(&id).map(|image| &image.project).or_else(queued)
            }
            Kind::UsbDevice => self.usb_devices.get(id).map(|device| &device.project),
            Kind::Volume => self.volumes.get(&id.parse::<VolumeId>().ok()?).map(|volume| &volume.project),
            Kind::Network => {
                let id = id.parse::<NetworkId>().ok()?;
                let empty = || self.empty_networks.get(&id).map(|network| &network.project);
                self.networks.get(&id).map(|network| &network.project).or_else(empty)
            }
            Kind::SecurityGroup => self.security_groups.get(&id.parse().ok()?).map(|group| &group.project),
            Kind::Operation => {
                self.operations.get(&id.parse::<OperationId>().ok()?).map(|found| &found.project)
            }
            Kind::Trash => self.trash.get(&id.parse().ok()?).map(|item| &item.project),
            Kind::Group => self.groups.get(&id.parse::<GroupId>().ok()?).map(|group| &group.project),
            _ => None,
        }
    }

    /// The availability zone of a node.
    pub fn zone_of(&self, node: NodeId) -> &str {
        let mut zones = self.aggregates.values().filter(|aggregate| aggregate.nodes.contains(&node));
        zones.find_map(Aggregate::zone).unwrap_or(DEFAULT_ZONE)
    }

    /// The zone that a node would have without this aggregate.
    pub(crate) fn zone_without(&self, node: NodeId, aggregate: AggregateId) -> Option<&str> {
        let mut others =
            self.aggregates.values().filter(|other| other.id != aggregate && other.nodes.contains(&node));
        others.find_map(Aggregate::zone)
    }

    /// Resources that a node offers: its report, overridden by its aggregates in the order of their ids, overridden by
    /// the operator's values for the node. Apply keeps the result in the node's record.
    pub fn inventory_of(&self, node: NodeId) -> BTreeMap<ResourceClass, Inventory> {
        let Some(node) = self.nodes.get(&node) else { return BTreeMap::new() };
        let mut inventory = node.report.as_ref().map(|report| report.inventory.clone()).unwrap_or_default();
        let aggregates = self.aggregates.values().filter(|aggregate| aggregate.nodes.contains(&node.id));
        let overrides =
            aggregates.flat_map(|aggregate| &aggregate.inventory).chain(&node.inventory_overrides);
        // An override that raises the total also raises the limit for one VM, unless it sets that limit, too.
        let bounded = inventory.iter().filter(|(_, reported)| reported.is_bounded_by_total());
        let mut follow_total: BTreeSet<ResourceClass> = bounded.map(|(class, _)| class.clone()).collect();
        for (class, change) in overrides {
            change.over(inventory.entry(class.clone()).or_insert_with(|| Inventory::of(0)));
            if change.max_unit.is_some() {
                follow_total.remove(class);
            }
        }
        for (_, inventory) in inventory.iter_mut().filter(|(class, _)| follow_total.contains(class)) {
            inventory.max_unit = inventory.total.max(1);
        }
        inventory
    }

    /// VMs whose claim is on `node`.
    pub fn vms_on(&self, node: NodeId) -> impl Iterator<Item = &Vm> {
        self.vms_by_node.get(&node).into_iter().flatten().filter_map(|id| self.vms.get(id))
    }

    /// Whether a node that is up has the image's bytes. After a restore none has, and an import of the same file brings them back.
    pub fn holds_image(&self, image: &Image) -> bool {
        !image.is_placeholder()
            && image.holders.iter().any(|holder| self.nodes.get(holder).is_some_and(|node| node.up))
    }

    /// VMs that boot from `image`, or with it as their kernel or initramfs.
    pub fn users_of_image(&self, image: ImageId) -> impl Iterator<Item = &Vm> {
        self.vms.values().filter(move |vm| vm.spec.images().any(|id| id == image))
    }

    /// VMs that are on `network`.
    pub fn users_of_network(&self, network: NetworkId) -> impl Iterator<Item = &Vm> {
        let is_on = move |ports: &Vec<Port>| ports.iter().any(|port| port.network == network);
        let users = self.ports.iter().filter(move |(_, ports)| is_on(ports));
        users.filter_map(|(id, _)| self.vms.get(id))
    }

    /// VMs that use `volume`.
    pub fn users_of_volume(&self, volume: VolumeId) -> impl DoubleEndedIterator<Item = &Vm> {
        self.vms.values().filter(move |vm| vm.uses_volume(volume))
    }
}

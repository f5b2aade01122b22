//! The replicated state: maps of records and the counters beside them. The maps are persistent data structures, so a
//! clone is cheap and readers never delay apply.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::records::accepted_risk::{AcceptedRisk, LossKind};
use crate::records::access::Access;
use crate::records::aggregate::Aggregate;
use crate::records::cell::Top;
use crate::records::cluster_policy::{ClusterPolicy, Freeze};
use crate::records::disk::Disk;
use crate::records::disk_snapshot::Snapshot;
use crate::records::download::Download;
use crate::records::flavor::Flavor;
use crate::records::group::ServerGroup;
use crate::records::guest::{GuestSeed, Keypair};
use crate::records::image::{Image, QueuedImage};
use crate::records::network::{EmptyNetwork, Network};
use crate::records::node_files::NodeFiles;
use crate::records::openstack::OpenStack;
use crate::records::operation::Operation;
use crate::records::policy::SchedulerPolicy;
use crate::records::port::Port;
use crate::records::project::Project;
use crate::records::rolling_reboot::RollingReboot;
use crate::records::security_group::SecurityGroup;
use crate::records::shutdown::Shutdown;
use crate::records::top_link::TopLink;
use crate::records::trash::TrashItem;
use crate::records::upgrade::Upgrade;
use crate::records::usb::UsbDevice;
use crate::records::vm::Vm;
use crate::records::volume::Volume;
use crate::state::alerts::Alerts;
use crate::state::backups::Backups;
use crate::state::cells::Cells;
use crate::state::event::Ring;
use crate::state::fleet::Fleet;
use crate::state::generation::Generation;
use crate::state::nodes::Nodes;
use crate::state::port_index::PortIndex;
use crate::state::table::Table;
use crate::state::window::Window;
use crate::state::workflows::Workflows;
use crate::values::defaults::is_default;
use crate::values::id::{
    AggregateId, ClusterId, DiskId, FlavorId, GroupId, ImageId, Incarnation, NetworkId, NodeId, OperationId,
    Revision, SecurityGroupId, SnapshotId, Timestamp, TrashId, VmId, VolumeId,
};
use crate::values::resources::Resources;
use crate::values::shared::{Scoped, Shared};
use crate::values::version::Feature;

/// Everything the cluster agrees on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// Count of applied commands.
    pub revision: Revision,
    /// None until `InitCluster`.
    pub cluster: Option<Cluster>,
    /// The generations that were opened after a loss, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub generations: Vec<Generation>,
    /// The process whose decisions are accepted; none until the first `BeginLeadership`.
    pub leadership: Option<Leadership>,
    /// The highest node id ever given out.
    pub last_node_id: NodeId,
    pub nodes: Nodes,
    /// The nodes that vote, as last recorded; Raft's membership decides. Empty before cluster version 4.
    #[serde(default, skip_serializing_if = "OrdSet::is_empty")]
    pub voters: OrdSet<NodeId>,
    pub flavors: Table<FlavorId, Flavor>,
    /// Derived from `flavors`, so snapshots leave it out.
    #[serde(skip)]
    pub flavor_names: OrdSet<(Arc<str>, FlavorId)>,
    pub images: Table<ImageId, Image>,
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub queued_images: Table<ImageId, QueuedImage>,
    pub vms: Table<VmId, Vm>,
    /// VMs without a claim in BUILD: the scheduler's queue.
    pub waiting: OrdSet<VmId>,
    /// VMs by the node that holds their claim.
    pub vms_by_node: OrdMap<NodeId, OrdSet<VmId>>,
    /// VMs in BUILD that hold a claim, by its node: VMs that are being built there. Derived from `vms`, so snapshots
    /// leave it out.
    #[serde(skip)]
    pub building: OrdSet<(NodeId, VmId)>,
    /// VM ids by (project, name).
    pub vm_names: OrdMap<Scoped, VmId>,
    /// VMs whose guest has another host name than the VM's name, by (project, host name). Derived from `vms`, so snapshots leave
    /// it out.
    #[serde(skip)]
    pub odd_host_names: OrdSet<(Scoped, VmId)>,
    #[serde(default)]
    pub aggregates: OrdMap<AggregateId, Aggregate>,
    #[serde(default)]
    pub groups: Table<GroupId, ServerGroup>,
    /// Members of each group that has any.
    #[serde(default)]
    pub group_members: OrdMap<GroupId, OrdSet<VmId>>,
    /// Number of members of a group that hold a claim on a node, if there are any. Derived from `vms`, so snapshots
    /// leave it out.
    #[serde(skip)]
    pub group_hosts: OrdMap<(GroupId, NodeId), u32>,
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub volumes: Table<VolumeId, Volume>,
    /// Root disks and the disks of local volumes. Empty before cluster version 6.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub disks: Table<DiskId, Disk>,
    /// Snapshots of the disks of VMs.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub snapshots: Table<SnapshotId, Snapshot>,
    /// Disk files that have left their VMs and volumes. Empty before cluster version 7.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub trash: Table<TrashId, TrashItem>,
    /// The differences between the records and the files of each node that has any.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub files: Table<NodeId, NodeFiles>,
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub networks: Table<NetworkId, Network>,
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub empty_networks: Table<NetworkId, EmptyNetwork>,
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub security_groups: Table<SecurityGroupId, SecurityGroup>,
    /// The interfaces of each VM that has any.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub ports: OrdMap<VmId, Vec<Port>>,
    #[serde(skip)]
    pub port_index: PortIndex,
    /// Cloud-init data of each VM that has any.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub seeds: Table<VmId, GuestSeed>,
    /// Length of all seeds, in bytes. Derived from `seeds`, so snapshots leave it out.
    #[serde(skip)]
    pub seed_bytes: u64,
    /// Key pairs by (project, name).
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub keypairs: Table<(String, String), Keypair>,
    /// By their names.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub usb_devices: OrdMap<String, UsbDevice>,
    /// Running operations, and the latest finished ones.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    pub operations: Table<OperationId, Operation>,
    #[serde(default)]
    pub scheduler: Shared<SchedulerPolicy>,
    /// Policy for leases and fencing.
    #[serde(default, skip_serializing_if = "ClusterPolicy::is_default")]
    pub policy: ClusterPolicy,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub freeze: Option<Freeze>,
    /// The latest rolling reboot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reboot: Option<Shared<RollingReboot>>,
    /// The latest shutdown of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shutdown: Option<Shared<Shutdown>>,
    /// Projects by name; `default` only once it has a description.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub projects: OrdMap<String, Project>,
    /// Revision at which a VM that takes room was last admitted under [`crate::records::policy::NPlusOne::Refuse`]
    /// (under rules 2: a failover VM). An earlier judgement of N+1 is out of date.
    #[serde(default, skip_serializing_if = "is_never")]
    pub admitted: Revision,
    /// Authority, access mode and tokens.
    #[serde(default, skip_serializing_if = "Access::is_default")]
    pub access: Access,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub openstack: Option<OpenStack>,
    /// Clusters that have joined this one, and their VMs.
    #[serde(default, skip_serializing_if = "Cells::is_empty")]
    pub cells: Cells,
    /// The cluster that this one has joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub top: Option<Top>,
    /// Limits by project.
    #[serde(default)]
    pub quotas: OrdMap<String, Resources>,
    /// Usage of each project's quota by its VMs, kept by apply.
    #[serde(default)]
    pub usage: OrdMap<String, Resources>,
    /// The part of `usage` by VMs that the top of this cluster handed over.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub usage_from_top: OrdMap<String, Resources>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub alerts: Alerts,
    /// The time of the latest backup of each VM that has one.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub backups: OrdMap<VmId, Timestamp>,
    /// The backups that the cluster makes itself. Empty before cluster version 7.
    #[serde(default, skip_serializing_if = "is_default")]
    pub vault: Backups,
    /// Empty before cluster version 7.
    #[serde(default, skip_serializing_if = "is_default")]
    pub fleet: Fleet,
    /// Numbered in the order of their requests. Empty before cluster version 8.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub downloads: OrdMap<u64, Download>,
    /// Only for VMs that exist. Empty before cluster version 8.
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub accepted_risks: OrdMap<VmId, BTreeMap<LossKind, AcceptedRisk>>,
    /// Empty before cluster version 8.
    #[serde(default, skip_serializing_if = "is_default")]
    pub workflows: Workflows,
    /// Empty before cluster version 8.
    #[serde(default, skip_serializing_if = "is_default")]
    pub top_link: TopLink,
    /// The latest upgrade from a release archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Shared<Upgrade>>,
    pub window: Window,
    pub events: Ring,
}

impl State {
    /// The version of the cluster ([`crate::values::version`]); 1 before a cluster exists.
    pub fn version(&self) -> u32 {
        self.cluster.as_ref().map_or(1, |cluster| cluster.version)
    }

    /// Whether the cluster's version has `feature`.
    pub fn supports(&self, feature: Feature) -> bool {
        self.version() >= feature.version()
    }
}

fn is_never(revision: &Revision) -> bool {
    *revision == Revision::default()
}

/// The cluster's own record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    pub id: ClusterId,
    pub name: String,
    pub created_at: Timestamp,
    /// The format version that all members know (see [`crate::values::version`]).
    pub version: u32,
}

/// The process whose controllers may change the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leadership {
    pub node: NodeId,
    pub term: u64,
    pub incarnation: Incarnation,
    /// Revision of the `BeginLeadership`.
    pub revision: Revision,
    pub at: Timestamp,
}

//! One VM that looks for a host, with what the state says about it: its images, the hosts of its group's
//! other members, and the hosts of the VMs that it wants near or far.

use std::collections::BTreeMap;

use holm_model::Message;
use holm_model::codes;
use holm_model::device_request;
use holm_model::feasible::{self, Members, Refusal};
use holm_model::fitness;
use holm_model::group::{GroupPolicy, ServerGroup};
use holm_model::guests::is_set;
use holm_model::hypervisors::is_real;
use holm_model::image::{BOOT_HELPER, Image};
use holm_model::migration::reservation_of;
use holm_model::network::Network;
use holm_model::required_node::{RequiredNode, required_node};
use holm_model::vm::Vm;
use holm_model::{NodeId, ProjectId, Resources, State, VmId};

use crate::rules::host::{ClaimSummary, Host};
use crate::rules::policy::Policy;
use crate::rules::standby::SecondNodes;

/// Hosts given to VMs earlier in the same batch; `None` for VMs that are to leave theirs.
pub type BatchPlacements = BTreeMap<VmId, Option<NodeId>>;

/// The data that filters and weighers have of a VM. They may read the VM's `project`, `spec` and `excluded`,
/// nothing else of its record: VMs equal in these share their verdicts within a batch (see
/// [`Request::same_shape`]). Replicated VMs share no verdicts.
#[derive(Clone, Debug)]
pub struct Request<'a> {
    pub vm: &'a Vm,
    /// The id of its project.
    pub project: ProjectId,
    /// The only node that can run the VM, because it stores the VM's data.
    pub required_node: Option<RequiredNode>,
    /// The nodes that cannot read the backup which the VM awaits, with the causes.
    pub avoided: Option<&'a BTreeMap<NodeId, Message>>,
    /// Resources that the VM will claim, including the space of its volumes that have no node yet.
    pub claim: Resources,
    /// The claim in a form that is quick to compare.
    pub wanted: ClaimSummary,
    /// CPUs and devices that the VM asks for, or why its request cannot be read; `None` if it asks for none.
    pub parts: Option<Result<device_request::Wanted, Refusal>>,
    pub image: Option<&'a Image>,
    /// Whether the node must make a boot helper for the VM.
    pub needs_boot_helper: bool,
    /// Whether the VM must avoid nodes that simulate. A migration has its own obstacle for them.
    pub needs_real_hypervisor: bool,
    pub network_needs: holm_model::scheduling::NetworkNeeds,
    /// The VM's networks that only some nodes have.
    pub networks: Vec<&'a Network>,
    /// The image and the kernel that the VM boots from.
    pub boots_from: Vec<StoredData>,
    pub group: Option<Group<'a>>,
    /// The VMs of `same_host`, each with its host if it has one.
    pub same_host: Vec<NamedVm<'a>>,
    /// The VMs of `different_host`, each with its host if it has one.
    pub different_host: Vec<NamedVm<'a>>,
    /// `None` unless the VM is replicated.
    pub(crate) copies: Option<Copies<'a>>,
}

/// The data for the rules about the copies of a VM's disks.
#[derive(Clone, Debug)]
pub(crate) struct Copies<'a> {
    pub state: &'a State,
    /// Present until the first placement has created the VM's mirror.
    pub second_nodes: Option<SecondNodes>,
}

/// Bytes that some hosts hold.
#[derive(Clone, Debug)]
pub struct StoredData {
    pub size_bytes: u64,
    /// A bit a node, by id: ids are counted up from 1, and every host is looked up.
    holders: Vec<u64>,
}

impl StoredData {
    fn of(image: &Image) -> Self {
        let mut holders = Vec::new();
        for holder in &image.holders {
            let (word, bit) = Self::place(*holder);
            if word >= holders.len() {
                holders.resize(word + 1, 0);
            }
            holders[word] |= bit;
        }
        Self { size_bytes: image.size_bytes, holders }
    }

    pub fn is_on(&self, node: NodeId) -> bool {
        let (word, bit) = Self::place(node);
        self.holders.get(word).is_some_and(|bits| bits & bit != 0)
    }

    fn place(node: NodeId) -> (usize, u64) {
        ((node.0 / 64) as usize, 1 << (node.0 % 64))
    }
}

/// A VM that was named in a request.
#[derive(Clone, Copy, Debug)]
pub struct NamedVm<'a> {
    /// `None` if the VM was deleted.
    pub name: Option<&'a str>,
    pub node: Option<NodeId>,
}

impl NamedVm<'_> {
    /// The VM's name, quoted, or words that it was deleted.
    pub fn described(&self) -> Message {
        self.name.map_or_else(codes::deleted_vm, |name| codes::quoted(&name))
    }
}

/// A server group and where its other members are.
#[derive(Clone, Debug)]
pub struct Group<'a> {
    pub record: &'a ServerGroup,
    placed: u32,
    by_node: BTreeMap<NodeId, u32>,
}

impl<'a> Group<'a> {
    fn of(state: &'a State, placed: &BatchPlacements, vm: &Vm) -> Option<Self> {
        let record = state.groups.get(&vm.spec.scheduling.group?)?;
        let mut group = Self { record, placed: 0, by_node: BTreeMap::new() };
        let members = state.group_members.get(&record.id).into_iter().flatten();
        for id in members.filter(|id| **id != vm.id) {
            let reserved =
                state.vms.get(id).filter(|_| !placed.contains_key(id)).and_then(|of| of.destination.as_ref());
            if reserved.is_some() && record.policy == GroupPolicy::Affinity {
                // The group's node is unknown until the migration ends, so no node may take another member.
                group.placed += 1;
                continue;
            }
            node_of(state, placed, id)
                .into_iter()
                .chain(reserved.map(|to| to.node))
                .for_each(|node| group.add(node));
        }
        Some(group)
    }

    /// Counts a member that was placed on `node`.
    pub fn add(&mut self, node: NodeId) {
        self.placed += 1;
        *self.by_node.entry(node).or_default() += 1;
    }

    /// The other members, seen from `node`.
    pub fn members(&self, node: NodeId) -> Members {
        Members { here: self.by_node.get(&node).copied().unwrap_or(0), placed: self.placed }
    }
}

impl<'a> Request<'a> {
    /// The request of `vm` in `state`, with the VMs of the batch on the hosts in `placed`.
    pub fn new(state: &'a State, placed: &BatchPlacements, vm: &'a Vm) -> Self {
        let request = Self::without_second_nodes(state, placed, vm);
        if !request.needs_second_node() {
            return request;
        }
        request.with_second_nodes(state, &Policy::of(&state.scheduler), &Host::all(state))
    }

    /// [`Request::new`] for a batch, whose `hosts` include its claims so far.
    pub(crate) fn among(
        state: &'a State,
        placed: &BatchPlacements,
        vm: &'a Vm,
        policy: &Policy,
        hosts: &[Host<'_>],
    ) -> Self {
        let request = Self::without_second_nodes(state, placed, vm);
        if request.needs_second_node() { request.with_second_nodes(state, policy, hosts) } else { request }
    }

    fn needs_second_node(&self) -> bool {
        self.copies.is_some() && self.vm.mirror.is_none()
    }

    fn with_second_nodes(self, state: &'a State, policy: &Policy, hosts: &[Host<'_>]) -> Self {
        // The second copy gets its data from the first.
        let second_nodes =
            Some(SecondNodes::find(state, policy, hosts, &Self { avoided: None, ..self.clone() }));
        Self { copies: Some(Copies { state, second_nodes }), ..self }
    }

    fn without_second_nodes(state: &'a State, placed: &BatchPlacements, vm: &'a Vm) -> Self {
        let mates = |ids: &'a std::collections::BTreeSet<VmId>| {
            let mate = |id| NamedVm {
                name: state.vms.get(id).map(|mate| mate.name.as_str()),
                node: node_of(state, placed, id),
            };
            ids.iter().map(mate).collect()
        };
        let spec = &vm.spec;
        let restore = state.awaited_restore(vm).filter(|_| vm.claim.is_none());
        let claim = feasible::needs_of(state, vm);
        Self {
            vm,
            // `default` needs no record.
            project: state.projects.get(&vm.project).map(|project| project.id).unwrap_or_default(),
            required_node: required_node(state, vm),
            avoided: restore.and_then(|(operation, _)| operation.completion()).map(|it| &it.avoided),
            wanted: ClaimSummary::of(&claim),
            claim,
            parts: device_request::asks(spec).then(|| device_request::Wanted::of(spec)),
            image: state.images.get(&spec.image),
            needs_boot_helper: spec.kernel.is_none() && is_set(&spec.image_properties, BOOT_HELPER),
            needs_real_hypervisor: is_real(state, vm),
            network_needs: holm_model::firewall::needs_of(state, vm),
            networks: fitness::networks_of(state, vm)
                .filter(|it| fitness::is_partial(state, it.id))
                .collect(),
            boots_from: spec
                .images()
                .filter_map(|image| state.images.get(&image))
                .map(StoredData::of)
                .collect(),
            group: Group::of(state, placed, vm),
            same_host: mates(&spec.scheduling.same_host),
            different_host: mates(&spec.scheduling.different_host),
            copies: has_copies(vm).then_some(Copies { state, second_nodes: None }),
        }
    }

    /// The request for a migration, in which the VM's snapshots and local volumes move with it.
    pub fn migrating(self, state: &State) -> Self {
        let claim = reservation_of(state, self.vm);
        // A VM that has booted brings its boot helper along. A missing network is one of the obstacles.
        Self {
            required_node: None,
            needs_boot_helper: false,
            needs_real_hypervisor: false,
            networks: Vec::new(),
            wanted: ClaimSummary::of(&claim),
            claim,
            ..self
        }
    }

    /// The request that also accepts a node without the VM's networks.
    pub(crate) fn disconnected(&self) -> Self {
        Self { networks: Vec::new(), ..self.clone() }
    }

    /// Number of members of the VM's group on `node`, if the group has this policy.
    pub fn members_on(&self, node: NodeId, policy: GroupPolicy) -> i64 {
        let group = self.group.as_ref().filter(|group| group.record.policy == policy);
        group.map_or(0, |group| i64::from(group.members(node).here))
    }

    /// Whether every filter and weigher answers the same for both.
    pub fn same_shape(&self, state: &State, other: &Vm) -> bool {
        let networks = |vm: &Vm| state.ports_of(vm.id).iter().map(|port| port.network);
        same_shape(self.vm, other) && networks(self.vm).eq(networks(other))
    }

    /// Whether the request names `vm` as one to be with or apart from.
    pub fn names(&self, vm: VmId) -> bool {
        let scheduling = &self.vm.spec.scheduling;
        scheduling.same_host.contains(&vm) || scheduling.different_host.contains(&vm)
    }
}

/// Whether every filter and weigher answers the same for both, as far as hosts go.
pub fn same_shape(one: &Vm, other: &Vm) -> bool {
    !has_copies(one)
        && !has_copies(other)
        && one.spec.image == other.spec.image
        && one.spec.size == other.spec.size
        && one.spec == other.spec
        && one.excluded == other.excluded
        && one.operation == other.operation
        && one.recovery.tried_before == other.recovery.tried_before
        && one.recovery.was_real == other.recovery.was_real
        && (!one.spec.has_screen || one.recovery.failing_over == other.recovery.failing_over)
        && one.project == other.project
}

fn has_copies(vm: &Vm) -> bool {
    vm.spec.policies.is_replicated || vm.mirror.is_some()
}

fn node_of(state: &State, placed: &BatchPlacements, vm: &VmId) -> Option<NodeId> {
    let recorded = || state.vms.get(vm)?.claim.as_ref().map(|claim| claim.node);
    placed.get(vm).copied().unwrap_or_else(recorded)
}

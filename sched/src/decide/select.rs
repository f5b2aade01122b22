//! Batch selection: VMs one after another on the same picture of the hosts, each claim simulated before
//! the next is placed: capacity, VM counts, builds, and where the members of groups are. Deterministic: the
//! same state and the same VMs in the same order give the same hosts.
//!
//! A batch mostly holds VMs of few shapes, and a placement changes one host only. So verdicts and raw
//! weights are kept per shape, and only changed hosts are asked again: placing a VM costs one pass of
//! integer arithmetic over the hosts. A claim that changes the verdict on *other* hosts makes a shape ask all hosts
//! again.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use holm_model::command::BatchFit;
use holm_model::group::GroupPolicy;
use holm_model::vm::{HostReason, TaskState, Vm};
use holm_model::{NodeId, Resources, State, Timestamp, VmId};

use crate::decide::preempt::{self, Eviction};
use crate::decide::reasons::{REASONS_MAX, Reasons};
use crate::decide::reserve;
use crate::decide::shape::{ChosenHost, Shape};
use crate::decide::weight_columns::Column;
use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::policy::Policy;
use crate::rules::request::{BatchPlacements, Request};

/// Shapes whose verdicts are kept; the longest unused gives way.
const SHAPES_MAX: usize = 8;

/// Hosts with the claims of the VMs placed so far.
pub struct Batch<'a> {
    state: &'a State,
    policy: &'a Policy,
    hosts: Vec<Host<'a>>,
    columns: Vec<Column<'a>>,
    /// Indices of the hosts to choose from: all but the withheld.
    offered: Vec<usize>,
    withheld: Vec<usize>,
    placed: BatchPlacements,
    /// Indices of the hosts that took a claim, in order: a shape must ask these again.
    changes: Vec<usize>,
    /// Most recently used first.
    shapes: VecDeque<Shape<'a>>,
    /// Whether VMs bring their snapshots and local volumes with them.
    is_migrating: bool,
}

impl<'a> Batch<'a> {
    /// The hosts of `state`, as recorded.
    pub fn new(state: &'a State, policy: &'a Policy) -> Self {
        let hosts = Host::all(state);
        Self {
            state,
            policy,
            columns: Column::all(policy, state, &hosts),
            offered: (0..hosts.len()).collect(),
            hosts,
            withheld: Vec::new(),
            placed: BatchPlacements::new(),
            changes: Vec::new(),
            shapes: VecDeque::new(),
            is_migrating: false,
        }
    }

    /// Chooses none of `nodes`, whatever the filters say.
    pub fn withhold(mut self, nodes: &BTreeSet<NodeId>) -> Self {
        if nodes.is_empty() {
            return self;
        }
        (self.withheld, self.offered) =
            (0..self.hosts.len()).partition(|host| nodes.contains(&self.hosts[*host].id()));
        self
    }

    /// Treats all further VMs as migrating.
    pub(crate) fn for_migrations(mut self) -> Self {
        self.is_migrating = true;
        self
    }

    /// The best host for `vm` among those that `is_offered` accepts. Nothing is claimed.
    pub(crate) fn best_among(&self, vm: &'a Vm, is_offered: impl Fn(NodeId) -> bool) -> Option<NodeId> {
        let offered: Vec<usize> =
            self.offered.iter().copied().filter(|at| is_offered(self.hosts[*at].id())).collect();
        let mut shape = Shape::new(self.policy, &self.columns, self.request(vm));
        shape.ask_all(&self.columns, &self.hosts, &offered);
        shape.best(self.state, &self.columns, &self.hosts, vm).map(|(_, chosen)| chosen.node)
    }

    /// Whether `vm` fits on a withheld host.
    pub fn fits_withheld(&self, vm: &'a Vm) -> bool {
        if self.withheld.is_empty() {
            return false;
        }
        let request = self.request(vm).disconnected();
        self.withheld.iter().any(|host| self.policy.passes(&request, &self.hosts[*host]))
    }

    /// Chooses a host for `vm` and claims it, or finds that none fits.
    pub fn place(&mut self, vm: &'a Vm) -> Option<ChosenHost> {
        self.bring_to_front(vm);
        let (host, chosen) = self.best(vm)?;
        self.claim(host, vm);
        Some(chosen)
    }

    /// The best host for `vm`, whose shape is the first. A VM that really waits takes a node without its networks as its last
    /// choice. One that is displaced only in a forecast does not.
    fn best(&mut self, vm: &'a Vm) -> Option<(usize, ChosenHost)> {
        self.shapes[0].best(self.state, &self.columns, &self.hosts, vm).or_else(|| {
            let request = &self.shapes[0].request;
            let fits = |at: &usize| self.policy.passes(request, &self.hosts[*at]);
            if request.networks.is_empty()
                || vm.task_state != Some(TaskState::Scheduling)
                || self.withheld.iter().any(fits)
            {
                return None;
            }
            let mut shape = Shape::new(self.policy, &self.columns, request.disconnected());
            shape.ask_all(&self.columns, &self.hosts, &self.offered);
            shape.best(self.state, &self.columns, &self.hosts, vm)
        })
    }

    /// Places the VMs of one turn, all or none.
    ///
    /// # Errors
    /// When not all of them fit. Several VMs get the reasons with it; those of a single VM are known at the end of the
    /// run only.
    pub fn place_turn(&mut self, turn: &[&'a Vm]) -> Result<Vec<ChosenHost>, Option<Reasons>> {
        match turn {
            [vm] => self.place(vm).map(|chosen| vec![chosen]).ok_or_else(|| {
                self.keep_host_of(vm);
                None
            }),
            all => self.place_all(all).map_err(Some),
        }
    }

    fn place_all(&mut self, all: &[&'a Vm]) -> Result<Vec<ChosenHost>, Reasons> {
        let (mut chosen, mut before) = (Vec::new(), Vec::new());
        for vm in all {
            self.bring_to_front(vm);
            let Some((at, choice)) = self.best(vm) else {
                let count = |vms: usize| u32::try_from(vms).unwrap_or(u32::MAX);
                let batch = Some(BatchFit { fit: count(chosen.len()), of: count(all.len()) });
                let reasons = Reasons { batch, ..self.reasons(vm) };
                self.take_back(before, all);
                return Err(reasons);
            };
            let changed = [Some(at), self.second_copy(at).map(|(second, _)| second)];
            before.extend(changed.into_iter().flatten().map(|at| (at, self.hosts[at].clone())));
            self.claim(at, vm);
            chosen.push(choice);
        }
        Ok(chosen)
    }

    /// Takes the VMs back from their hosts, which are restored to how they were `before`, in reverse order.
    fn take_back(&mut self, before: Vec<(usize, Host<'a>)>, vms: &[&Vm]) {
        for (at, host) in before.into_iter().rev() {
            self.hosts[at] = host;
        }
        vms.iter().for_each(|vm| _ = self.placed.remove(&vm.id));
        // The kept shapes have counted VMs that are gone.
        self.shapes.clear();
    }

    /// Claims this host for `vm`, if it is offered and fits.
    pub fn place_on(&mut self, vm: &'a Vm, node: NodeId) -> bool {
        self.bring_to_front(vm);
        let offered = |at: &usize| self.offered.binary_search(at).is_ok();
        let at = self.hosts.binary_search_by_key(&node, Host::id).ok().filter(offered);
        let fits = |at: &usize| self.policy.passes(&self.shapes[0].request, &self.hosts[*at]);
        let Some(at) = at.filter(fits) else { return false };
        self.claim(at, vm);
        true
    }

    /// Claims this host for one VM like `vm` after another until no more fits, at most `most`; returns their number.
    pub fn fill(&mut self, vm: &'a Vm, node: NodeId, most: usize) -> usize {
        (0..most).take_while(|_| self.place_on(vm, node)).count()
    }

    /// Counts `vms` as being on no host for group members and VMs that name them: they leave their hosts, but their
    /// claims are free only when they have left.
    pub fn leave(&mut self, vms: impl IntoIterator<Item = VmId>) {
        self.placed.extend(vms.into_iter().map(|vm| (vm, None)));
        self.shapes.clear();
    }

    /// Why hosts refuse `vm` with the batch's claims so far: how many each filter refuses, and the messages of some
    /// hosts, at least one of every filter. A full record would grow with the cluster.
    pub fn reasons(&self, vm: &'a Vm) -> Reasons {
        self.reasons_of(vm, REASONS_MAX)
    }

    /// [`Batch::reasons`] with the messages of at most `worded` hosts; the counts are of all hosts.
    pub(crate) fn reasons_of(&self, vm: &'a Vm, worded: usize) -> Reasons {
        let request = self.request(vm);
        let filters = self.policy.applying(&request);
        let mut refused = vec![0u32; filters.len()];
        let (mut first, mut others) = (Vec::new(), Vec::new());
        for host in &self.hosts {
            let refuses = |filter: &&dyn Filter| !filter.passes(&request, host);
            let Some(by) = filters.iter().position(refuses) else { continue };
            refused[by] += 1;
            if refused[by] == 1 {
                first.push((host, filters[by]));
            } else if others.len() < worded {
                others.push((host, filters[by]));
            }
        }
        let mut worded: Vec<_> = first.into_iter().chain(others).take(worded).collect();
        worded.sort_by_key(|(host, _)| host.id());
        let words = worded.into_iter().filter_map(|(host, filter)| {
            let message = filter.check(&request, host).err()?;
            Some(HostReason { node: host.id(), by: filter.name().to_owned(), message })
        });
        let refusals = words.collect();
        let mut counts = BTreeMap::new();
        for (filter, refused) in filters.iter().zip(refused).filter(|(_, refused)| *refused > 0) {
            *counts.entry(filter.name().to_owned()).or_default() += refused;
        }
        Reasons { counts, refusals, batch: None }
    }

    /// Why each host refuses `vm` with the batch's claims so far; hosts that fit are left out.
    pub fn refusals(&self, vm: &'a Vm) -> Vec<HostReason> {
        let request = self.request(vm);
        let refused = |host: &Host<'_>| {
            let (by, message) = self.policy.check(&request, host).err()?;
            Some(HostReason { node: host.id(), by: by.to_owned(), message })
        };
        self.hosts.iter().filter_map(refused).collect()
    }

    /// Enforces the reservation of `vm` from here on: VMs placed later are behind it in the queue.
    pub fn keep_host_of(&mut self, vm: &Vm) {
        let Some(reserved) = &vm.reserved else { return };
        let Ok(at) = self.hosts.binary_search_by_key(&reserved.node, Host::id) else { return };
        if self.hosts[at].reservation().is_some_and(|reservation| reservation.holder.id == vm.id) {
            self.hosts[at].enforce_reservation();
            // Hosts among the changes are asked again, and only offered hosts may be chosen.
            if self.offered.binary_search(&at).is_ok() {
                self.changes.push(at);
            }
        }
    }

    /// Whether any host is reserved for a VM.
    pub fn keeps_hosts(&self) -> bool {
        self.hosts.iter().any(|host| host.reservation().is_some())
    }

    /// The hosts to reserve for VMs of `vms`, in the order of the queue, that fit nowhere at `now`.
    pub fn reservations(&self, vms: &[&'a Vm], now: Timestamp) -> BTreeMap<VmId, NodeId> {
        let withheld = self.withheld.iter().map(|at| self.hosts[*at].id()).collect();
        reserve::choose(self.policy, &self.hosts, &withheld, vms, |vm| self.request(vm), now)
    }

    /// The eviction for the first of `vms`, in the order of the queue, that fits nowhere without it.
    pub fn eviction(&self, vms: &[&'a Vm]) -> Option<(VmId, Eviction)> {
        let of = |places: &[usize]| -> Vec<&Host<'a>> { places.iter().map(|at| &self.hosts[*at]).collect() };
        let (offered, withheld) = (of(&self.offered), of(&self.withheld));
        preempt::choose(self.state, self.policy, vms, |vm| self.request(vm), &offered, &withheld)
    }

    /// The hosts with the claims of the batch so far, by id.
    pub fn hosts(&self) -> &[Host<'a>] {
        &self.hosts
    }

    pub fn policy(&self) -> &'a Policy {
        self.policy
    }

    /// The request of `vm` to the hosts of this batch.
    pub fn request(&self, vm: &'a Vm) -> Request<'a> {
        let request = Request::among(self.state, &self.placed, vm, self.policy, &self.hosts);
        if self.is_migrating { request.migrating(self.state) } else { request }
    }

    /// A host for the second copy of a new replicated VM that runs on `first`, and the space of that copy. The VM's shape is
    /// the first.
    fn second_copy(&self, first: usize) -> Option<(usize, Resources)> {
        let second_nodes = self.shapes[0].request.copies.as_ref()?.second_nodes.as_ref()?;
        let node = second_nodes.other_than(self.hosts[first].id())?;
        Some((self.hosts.binary_search_by_key(&node, Host::id).ok()?, second_nodes.space.clone()))
    }

    /// Claims `host` for `vm`, whose shape is the first.
    fn claim(&mut self, host: usize, vm: &Vm) {
        // The node of the second copy is chosen later, but the rest of the batch must leave space for it.
        if let Some((second, space)) = self.second_copy(host) {
            self.hosts[second].store(&space);
            if self.offered.binary_search(&second).is_ok() {
                self.changes.push(second);
            }
        }
        let node = self.hosts[host].id();
        self.hosts[host].claim(&self.shapes[0].request.claim);
        self.hosts[host].take_parts(vm);
        self.placed.insert(vm.id, Some(node));
        self.changes.push(host);
        if let Some(id) = vm.spec.scheduling.group {
            for shape in &mut self.shapes {
                let Some(group) = shape.request.group.as_mut().filter(|group| group.record.id == id) else {
                    continue;
                };
                let first = group.members(node).placed == 0;
                group.add(node);
                if first && group.record.policy == GroupPolicy::Affinity {
                    // Once the first member is placed, the rest of its group can go to that host only.
                    shape.seen = None;
                }
            }
        }
        self.shapes.retain(|shape| !shape.request.names(vm.id));
    }

    /// Makes the verdicts for VMs like `vm` the first of the kept ones, up to date.
    fn bring_to_front(&mut self, vm: &'a Vm) {
        if self.is_migrating {
            // VMs of one shape differ in their snapshots.
            self.shapes.clear();
        }
        match self.shapes.iter().position(|shape| shape.request.same_shape(self.state, vm)) {
            Some(0) => {}
            Some(at) => {
                if let Some(shape) = self.shapes.remove(at) {
                    self.shapes.push_front(shape);
                }
            }
            None => {
                let request = self.request(vm);
                self.shapes.truncate(SHAPES_MAX - 1);
                let shape = Shape::new(self.policy, &self.columns, request);
                self.shapes.push_front(shape);
            }
        }
        let shape = &mut self.shapes[0];
        // The shape now asks for this VM: a reservation holds only against VMs behind its holder.
        shape.request.vm = vm;
        match shape.seen {
            None => shape.ask_all(&self.columns, &self.hosts, &self.offered),
            Some(seen) => {
                let stale = self.changes[seen..].iter();
                stale.for_each(|host| shape.ask(&self.columns, &self.hosts, *host));
            }
        }
        shape.seen = Some(self.changes.len());
    }
}

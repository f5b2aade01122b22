//! Replicated VMs. The helpers make the changes that the agents of the members would make.

mod controller;
mod failover;
mod moves;
mod placement;

use holm_model::command::{ChangeMirror, Command, FenceNode, MirrorChange};
use holm_model::flavor::Size;
use holm_model::mirror::record::{AttachmentId, Change, Ticket};
use holm_model::mirror::{Mirror, ReplicationFacts};
use holm_model::vm::Availability;
use holm_model::{NodeId, ResourceClass, VmId, invariant};
use holm_sched::controllers::Copies;
use holm_sched::{Controller, Facts};
use holm_wording::Worded;

use crate::cluster::{Cluster, HostSize};

/// Three of these fill the disk of a `MEDIUM` node, and two fill its CPUs.
pub const DB: Size = Size { vcpus: 4, memory_mib: 1024, disk_gib: 30 };

impl Cluster {
    pub fn with_drbd(hosts: &[HostSize]) -> Self {
        let mut cluster = Self::of(hosts);
        (1..=hosts.len() as u64).for_each(|n| cluster.install_drbd(n));
        cluster
    }

    pub fn install_drbd(&mut self, n: u64) {
        self.report_with(n, |report| report.replication = Some(Box::default()));
    }

    fn remove_drbd(&mut self, n: u64) {
        let facts = ReplicationFacts { no_drbd: Some("DRBD is missing".into()), ..Default::default() };
        self.report_with(n, |report| report.replication = Some(Box::new(facts)));
    }

    /// A waiting VM with two copies.
    fn replicated(&mut self, size: Size) -> VmId {
        self.create(size, |vm| (vm.availability, vm.policies.is_replicated) = (Availability::Failover, true))
    }

    /// Places the waiting `vm` on node `n` without a second copy, and runs it.
    fn start_on(&mut self, vm: VmId, n: u64) {
        // A cordon of the other nodes would leave no node for the second copy.
        self.state.vms.get_mut(&vm).unwrap().recovery.move_to = Some(NodeId(n));
        assert_eq!(self.placed_on(vm), Some(n));
        self.change_mirror(vm, n, MirrorChange::Seeded { attachment: AttachmentId(1), pristine: Vec::new() });
        self.run(vm);
    }

    /// A VM that runs on node `owner`, and has no second copy yet.
    fn single_on(&mut self, owner: u64, size: Size) -> VmId {
        let vm = self.replicated(size);
        self.start_on(vm, owner);
        vm
    }

    /// Places the second copy of `vm` on node `n`, and begins its resynchronisation.
    fn join(&mut self, vm: VmId, n: u64) {
        let unheard = self.state.nodes.keys().filter(|node| node.0 != n).copied().collect();
        self.carry_out(Copies.decide(&self.state, &Facts { now: self.now, unheard, ..Facts::default() }));
        self.rejoin(vm, n);
    }

    /// The dropped copy on node `n` begins to catch up.
    pub fn rejoin(&mut self, vm: VmId, n: u64) {
        let report = Change::Report(NodeId(n), Some(AttachmentId(2)));
        self.change_mirror(vm, n, MirrorChange::Planned(report));
        self.change_as_owner(vm, Change::Admit(NodeId(n), Ticket(1)));
    }

    /// A VM that runs on node `owner`, whose copy on node `other` is catching up.
    fn joining_on(&mut self, owner: u64, other: u64, size: Size) -> VmId {
        let vm = self.single_on(owner, size);
        self.join(vm, other);
        vm
    }

    /// A VM that runs on node `owner`, and has a current copy on node `other`.
    pub fn protected_on(&mut self, owner: u64, other: u64, size: Size) -> VmId {
        let vm = self.joining_on(owner, other, size);
        self.confirm(vm);
        vm
    }

    pub fn confirm(&mut self, vm: VmId) {
        self.change_as_owner(vm, Change::Confirm);
    }

    pub fn drop_copy(&mut self, vm: VmId, n: u64) {
        self.change_as_owner(vm, Change::Drop(NodeId(n)));
    }

    fn change_as_owner(&mut self, vm: VmId, change: Change) {
        self.change_mirror(vm, self.node_of(vm), MirrorChange::Planned(change));
    }

    fn change_mirror(&mut self, vm: VmId, n: u64, change: MirrorChange) {
        let generation = self.mirror(vm).record.generation;
        self.done(Command::ChangeMirror(ChangeMirror { vm, node: NodeId(n), generation, change }));
    }

    fn mirror(&self, vm: VmId) -> &Mirror {
        self.record(vm).mirror.as_deref().expect("the VM has a mirror")
    }

    /// The nodes with the copies of `vm`, in ascending order.
    fn members(&self, vm: VmId) -> Vec<u64> {
        let mut nodes: Vec<u64> = self.mirror(vm).members().map(|member| member.node.0).collect();
        nodes.sort_unstable();
        nodes
    }

    /// Runs the controller `copies` once, and returns the number of its commands.
    fn tend_copies(&mut self) -> usize {
        let commands = Copies.decide(&self.state, &self.facts_now());
        let count = commands.len();
        self.carry_out(commands);
        invariant::check(&self.state).unwrap();
        count
    }

    fn facts_now(&self) -> Facts {
        Facts { now: self.now, ..Facts::default() }
    }

    fn lose(&mut self, n: u64) {
        self.set_up(n, false);
        self.done(Command::FenceNode(FenceNode { leadership: self.leadership(), node: NodeId(n) }));
    }

    fn used_gib(&self, n: u64) -> u64 {
        self.state.nodes[&NodeId(n)].allocated.get(&ResourceClass::DiskGb)
    }

    /// The recorded reason for which node `n` refuses `vm`.
    fn refusal_by(&self, vm: VmId, n: u64) -> (String, String) {
        let refusal = self.record(vm).refusals.iter().find(|refusal| refusal.node.0 == n).unwrap();
        (refusal.by.clone(), refusal.message.worded())
    }
}

//! A cluster of the nodes A, B and C with 100 GiB each, and the VM `db` with a root disk of 10 GiB.

use holm_model::command::*;
use holm_model::image::ImageKind;
use holm_model::mirror::record::{AttachmentId, Change, CopyState};
use holm_model::mirror::{Mirror, ReplicationFacts};
use holm_model::node::NodeReport;
use holm_model::operation::JobResult;
use holm_model::replication::ProtectionState;
use holm_model::vm::{Availability, StopMode, Vm, VmPolicies, WantPower};
use holm_model::*;
use holm_wording::Worded;
use uuid::Uuid;

use super::healthy;
use crate::reports;

pub const A: NodeId = NodeId(1);
pub const B: NodeId = NodeId(2);
pub const C: NodeId = NodeId(3);
pub const DB: VmId = VmId(Uuid::from_u128(10));
pub const IMAGE: ImageId = ImageId(Uuid::from_u128(20));
pub const DATA: VolumeId = VolumeId(Uuid::from_u128(30));
pub const SNAPSHOT: SnapshotId = SnapshotId(Uuid::from_u128(40));
pub const HOUR_MS: u64 = 3_600_000;

pub struct Site {
    pub state: State,
    pub now: Timestamp,
}

pub fn new_vm(is_replicated: bool) -> CreateVm {
    CreateVm {
        id: DB,
        name: "db".into(),
        size: Some(flavor::Size { vcpus: 1, memory_mib: 256, disk_gib: 10 }),
        image: IMAGE,
        availability: if is_replicated { Availability::Failover } else { Availability::Pinned },
        policies: VmPolicies { is_replicated, ..VmPolicies::default() },
        ..CreateVm::default()
    }
}

pub fn set_copies(copies: u8) -> Command {
    Command::SetVmPolicies(SetVmPolicies {
        vm: DB,
        is_replicated: Some(copies == 2),
        ..SetVmPolicies::default()
    })
}

pub fn power(want: WantPower) -> Command {
    let stop = StopMode::Force;
    Command::SetVmPower(SetVmPower { vm: DB, want, reboot: false, stop, admitted: None, expected: None })
}

pub fn keep(node: NodeId) -> Command {
    Command::KeepCopy(KeepCopy { vm: DB, node, accept_data_loss: true, expected: None })
}

pub fn remove(node: NodeId, confirm_node_off: bool) -> Command {
    Command::RemoveNode(RemoveNode { node, confirm_node_off })
}

fn address(node: NodeId) -> AddNode {
    let name = ["a", "b", "c"][node.0 as usize - 1];
    AddNode { name: name.into(), peer_addr: format!("{name}:1"), api_addr: format!("{name}:2") }
}

impl Site {
    /// The cluster without a VM.
    pub fn empty() -> Self {
        let mut site = Self { state: State::default(), now: Timestamp(1_000_000) };
        let (cluster, incarnation) = (ClusterId(Uuid::from_u128(1)), Incarnation(Uuid::from_u128(2)));
        site.done(Command::InitCluster(InitCluster { cluster, name: "site".into(), first_node: address(A) }));
        site.done(Command::BeginLeadership(BeginLeadership { node: A, term: 1, incarnation }));
        site.done(Command::AddNode(address(B)));
        site.done(Command::AddNode(address(C)));
        for node in [A, B, C] {
            site.describe(node, 100, ReplicationFacts::default());
            site.set_up(node, true);
        }
        site.done(Command::CreateImage(CreateImage {
            id: IMAGE,
            name: "debian".into(),
            kind: ImageKind::RawDisk,
            size_bytes: 1 << 30,
            sha256: "a".repeat(64),
            holder: C,
            properties: Default::default(),
            disk: None,
        }));
        site
    }

    /// The VM runs on A, with verified copies on A and B.
    pub fn protected() -> Self {
        let mut site = Self::empty();
        site.settle_after(Command::CreateVm(new_vm(true)));
        site
    }

    /// Like [`Self::protected`], with the attached volume `data` of 5 GiB.
    pub fn with_volume() -> Self {
        let mut site = Self::protected();
        site.attach(5).unwrap();
        site.settle();
        site
    }

    /// Applies a command, and checks the invariants and that a refusal changes nothing.
    #[track_caller]
    pub fn send(&mut self, command: Command) -> Result<(), Reason> {
        let before = self.state.clone();
        let actor = Actor { name: "test".into(), project: "default".into() };
        let proposal = Proposal { key: None, seen: before.revision, actor, command };
        let reply = apply(&mut self.state, &Entry::new(self.now, proposal)).reply;
        invariant::check(&self.state).unwrap();
        let Reply::Rejected(reason) = reply else { return Ok(()) };
        assert!(
            State { revision: before.revision, ..self.state.clone() } == before,
            "a refusal changed the state"
        );
        Err(reason)
    }

    #[track_caller]
    pub fn done(&mut self, command: Command) {
        assert_eq!(self.send(command.clone()), Ok(()), "{command:?}");
    }

    /// The code of the refusal.
    #[track_caller]
    pub fn refusal(&mut self, command: Command) -> String {
        code(self.send(command).unwrap_err().message().unwrap())
    }

    /// Lets the nodes that are up and the controllers work until `is_reached` holds, or they have nothing to do.
    #[track_caller]
    pub fn work_until(&mut self, is_reached: impl Fn(&Self) -> bool) {
        for _ in 0..50 {
            let vm = self.state.vms.get(&DB).filter(|_| !is_reached(self));
            let Some(command) = vm.and_then(|vm| healthy::next_command(&self.state, vm, self.now)) else {
                return;
            };
            self.done(command);
        }
        panic!("the VM does not settle: {:#?}", self.vm());
    }

    #[track_caller]
    pub fn settle(&mut self) {
        self.work_until(|_| false);
    }

    #[track_caller]
    pub fn settle_after(&mut self, command: Command) {
        self.done(command);
        self.settle();
    }

    pub fn describe(&mut self, node: NodeId, disk_gib: u64, facts: ReplicationFacts) {
        let totals =
            [(ResourceClass::Vcpu, 8), (ResourceClass::MemoryMb, 8192), (ResourceClass::DiskGb, disk_gib)];
        let report = NodeReport {
            inventory: totals.map(|(class, total)| (class, Inventory::of(total))).into(),
            replication: Some(Box::new(facts)),
            ..reports::empty(BootId::default())
        };
        let (AddNode { peer_addr, api_addr, .. }, sequence) = (address(node), self.state.revision.0);
        self.done(Command::ReportNode(ReportNode { node, sequence, peer_addr, api_addr, report }));
    }

    pub fn set_up(&mut self, node: NodeId, up: bool) {
        self.done(Command::SetNodeUp(SetNodeUp { leadership: healthy::leadership(&self.state), node, up }));
    }

    pub fn fence(&mut self, node: NodeId) {
        self.done(Command::FenceNode(FenceNode { leadership: healthy::leadership(&self.state), node }));
    }

    /// The node returns from a power cut, and reports the new attachment of its copy.
    pub fn boot(&mut self, node: NodeId) {
        if let Some(fence) = self.state.nodes[&node].fence.as_ref().map(|fence| fence.revision) {
            self.done(Command::UnfenceNode(UnfenceNode {
                node,
                boot_id: BootId::default(),
                fence,
                found: 0,
            }));
        }
        self.set_up(node, true);
        let attachment = AttachmentId(self.state.revision.0 as u32);
        self.done(self.planned(node, Change::Report(node, Some(attachment))));
    }

    pub fn change(&self, node: NodeId, change: MirrorChange) -> Command {
        healthy::change(self.vm(), node, change)
    }

    pub fn planned(&self, node: NodeId, change: Change) -> Command {
        self.change(node, MirrorChange::Planned(change))
    }

    pub fn report(&mut self, node: NodeId, report: MirrorReport) {
        self.done(Command::ReportMirror(ReportMirror { vm: DB, node, report }));
    }

    pub fn place_copy(&self, replaces: NodeId, node: NodeId) -> Command {
        let leadership = healthy::leadership(&self.state);
        Command::PlaceCopy(PlaceCopy { leadership, vm: DB, replaces, choice: CopyChoice::Node(node) })
    }

    pub fn attach(&mut self, size_gib: u64) -> Result<(), Reason> {
        self.done(Command::CreateLocalVolume(CreateLocalVolume {
            id: DATA,
            name: "data".into(),
            size_gib,
            no_backup: false,
        }));
        self.send(Command::AttachVolume(AttachVolume {
            vm: DB,
            volume: DATA,
            admitted: None,
            expected: None,
        }))
    }

    /// Takes a snapshot of 2 GiB on the VM's node.
    pub fn take_snapshot(&mut self) {
        let (name, data_bytes) = (None, 2 << 30);
        self.done(Command::CreateSnapshot(CreateSnapshot {
            id: SNAPSHOT,
            vm: DB,
            name,
            data_bytes,
            max_pause_s: 60,
        }));
        self.finish_job();
    }

    pub fn finish_job(&mut self) {
        let (operation, node) = (self.vm().operation.unwrap(), self.node().unwrap());
        self.done(Command::FinishJob(FinishJob { operation, node, result: JobResult::Done }));
    }

    pub fn vm(&self) -> &Vm {
        &self.state.vms[&DB]
    }

    pub fn mirror(&self) -> &Mirror {
        self.vm().mirror.as_ref().unwrap()
    }

    /// The node of the VM's claim.
    pub fn node(&self) -> Option<NodeId> {
        self.vm().claim.as_ref().map(|claim| claim.node)
    }

    /// The members, in the order of their nodes.
    pub fn copies(&self) -> Vec<(NodeId, CopyState)> {
        let mut copies: Vec<_> = self.mirror().members().map(|member| (member.node, member.state)).collect();
        copies.sort_by_key(|(node, _)| *node);
        copies
    }

    pub fn protection(&self) -> ProtectionState {
        replication::protection(&self.state, self.vm()).unwrap().state
    }

    /// The reason why the VM is not protected, as users read it.
    pub fn reason(&self) -> String {
        replication::protection(&self.state, self.vm()).unwrap().reason.unwrap().worded()
    }

    /// The space that is allocated on A, B and C.
    pub fn disk_gib(&self) -> [u64; 3] {
        let allocated = |node: &node::Node| node.allocated.get(&ResourceClass::DiskGb);
        [A, B, C].map(|node| self.state.nodes.get(&node).map_or(0, allocated))
    }

    /// The nodes on which the state places the volume `data`.
    pub fn volume_nodes(&self) -> &[NodeId] {
        &self.state.disk_of_volume(DATA).unwrap().nodes
    }
}

pub fn code(message: &Message) -> String {
    message.as_coded().unwrap().code().to_owned()
}

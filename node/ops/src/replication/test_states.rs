//! States with a VM that has two copies, for the tests of the operations and of the metrics.

use holm_model::image::ImageKind;
use holm_model::mirror::record::{AttachmentId, CopyState, Record};
use holm_model::mirror::{Mirror, MirroredDisk, Stage};
use holm_model::{
    Actor, ClusterId, Command, Entry, ImageId, NodeId, Proposal, Reply, Revision, State, Timestamp, VmId,
    command, flavor,
};
use uuid::Uuid;

pub const DB: VmId = VmId(Uuid::from_u128(10));

/// The nodes n1, n2 and n3, and the VM `db` with one copy and no node.
pub fn cluster() -> State {
    let node = |name: &str| command::AddNode {
        name: name.into(),
        peer_addr: format!("{name}:1"),
        api_addr: format!("{name}:2"),
    };
    let (cluster, image) = (ClusterId(Uuid::from_u128(1)), ImageId(Uuid::from_u128(2)));
    let mut state = State::default();
    for command in [
        Command::InitCluster(command::InitCluster { cluster, name: "site".into(), first_node: node("n1") }),
        Command::AddNode(node("n2")),
        Command::AddNode(node("n3")),
        Command::CreateImage(command::CreateImage {
            id: image,
            name: "debian".into(),
            kind: ImageKind::RawDisk,
            size_bytes: 1 << 30,
            sha256: "a".repeat(64),
            holder: NodeId(1),
            properties: Default::default(),
            disk: None,
        }),
        Command::CreateVm(command::CreateVm {
            id: DB,
            name: "db".into(),
            size: Some(flavor::Size { vcpus: 1, memory_mib: 256, disk_gib: 10 }),
            image,
            ..command::CreateVm::default()
        }),
    ] {
        let actor = Actor { name: "test".into(), project: "default".into() };
        let proposal = Proposal { key: None, seen: state.revision, actor, command };
        let reply = holm_model::apply(&mut state, &Entry::new(Timestamp(1_000_000), proposal)).reply;
        assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
    }
    state
}

/// The cluster with all nodes up, in which `db` has copies in these states on n1 and n2.
pub fn with_copies(states: [CopyState; 2]) -> State {
    let mut state = cluster();
    (1..=3).for_each(|node| state.nodes.get_mut(&NodeId(node)).unwrap().up = true);
    let mut record = Record::new(1, NodeId(1), NodeId(2));
    for (member, state) in record.members.iter_mut().zip(states) {
        (member.state, member.attachment) = (state, Some(AttachmentId(1)));
    }
    let vm = state.vms.get_mut(&DB).unwrap();
    vm.spec.policies.is_replicated = true;
    vm.mirror = Some(Box::new(Mirror {
        began: Revision(1),
        slot: 42,
        record,
        disks: vec![MirroredDisk {
            id: DB.into(),
            number: 0,
            size_gib: 10,
            lineage: Revision(1),
            stage: Stage::InUse,
        }],
        is_established: true,
        is_offline: false,
        needs_repair: false,
        unsaved_blocks: [].into(),
        operation: None,
        verification: None,
        checked_at: Timestamp(0),
        behind_since: Default::default(),
        problems: Default::default(),
        obstacles: Default::default(),
        refusal: None,
        snapshots: Default::default(),
        charged: Default::default(),
    }));
    state
}

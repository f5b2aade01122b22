//! The status of copies and the warnings about them, from built states.

use holm_model::image::ImageKind;
use holm_model::mirror::record::{AttachmentId, CopyState, Record};
use holm_model::mirror::{MirroredDisk, Stage};
use holm_model::{Actor, ClusterId, Entry, ImageId, Proposal, Reply, Revision, Timestamp, VmId, flavor};
use uuid::Uuid;

use super::*;

const DB: VmId = VmId(Uuid::from_u128(10));

/// The nodes n1, n2 and n3, and the VM `db` with one copy and no node.
fn cluster() -> State {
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

/// Whether `db` survives a failure, its state, and the states of its copies.
fn shown(state: &State) -> String {
    let shown = status::of_vm(state, &state.vms[&DB]).unwrap();
    let copies: Vec<_> = shown.copies.iter().map(|copy| copy.state.as_str()).collect();
    format!("{} {}: {}", shown.survives_failure, shown.state, copies.join(", "))
}

#[test]
fn only_provably_complete_copies_are_shown_as_current() {
    use CopyState::{Dropped, Joining, Unverified, Verified};
    for (states, expected) in [
        ([Verified, Verified], "true protected: current, current"),
        ([Verified, Joining], "false resynchronising: current, resynchronising"),
        ([Unverified, Dropped], "false resynchronising: current, outdated"),
        ([Unverified, Unverified], "false resynchronising: unverified, unverified"),
    ] {
        assert_eq!(shown(&with_copies(states)), expected);
    }
    let mut state = with_copies([Verified, Verified]);
    state.nodes.get_mut(&NodeId(2)).unwrap().up = false;
    assert_eq!(shown(&state), "false degraded: current, current");
    state.vms.get_mut(&DB).unwrap().mirror.as_mut().unwrap().record.in_doubt = true;
    assert_eq!(shown(&state), "false in_doubt: unverified, unverified");
}

#[test]
fn only_replicated_vms_have_a_status_and_a_warning() {
    let (plain, replicated) = (cluster(), with_copies([CopyState::Verified; 2]));
    assert_eq!(status::of_vm(&plain, &plain.vms[&DB]), None);
    assert_eq!(plain_text_warning(&plain, &plain.vms[&DB]), None);
    assert!(
        plain_text_warning(&replicated, &replicated.vms[&DB]).unwrap().ends_with("run `holm access close`")
    );
}

#[test]
fn removal_of_the_current_copy_names_the_command_that_keeps_the_other() {
    let state = with_copies([CopyState::Verified, CopyState::Dropped]);
    let [first, second, third] = [1, 2, 3].map(|node| removal_warnings(&state, NodeId(node)).concat());
    assert!(first.ends_with("run `holm vm copies keep db --node n2 --accept-data-loss`"), "{first}");
    assert!(second.starts_with("VM db has lost its copy on n2. It has only the copy on n1"), "{second}");
    assert_eq!(third, "");
}

#[test]
fn recreated_disk_is_reported_as_ineffective_only_with_two_copies() {
    let warning = |state: State, disk_loss| {
        let mut vm = state.vms[&DB].clone();
        vm.spec.policies.disk_loss = disk_loss;
        disk_loss_warning(&vm)
    };
    let replicated = || with_copies([CopyState::Verified; 2]);
    assert!(warning(replicated(), DiskLoss::Recreate).unwrap().contains("has no effect"));
    assert_eq!(warning(replicated(), DiskLoss::Refuse), None);
    assert_eq!(warning(cluster(), DiskLoss::Recreate), None);
}

//! Replicated VMs: a sample of each command and variant, and a snapshot with a mirror that has every field.

use holm_model::command::*;
use holm_model::mirror::record::{AttachmentId, Change, CopyState, Generation, Member, Record, Ticket};
use holm_model::mirror::*;
use holm_model::operation::*;
use holm_model::vm::VmPolicies;
use holm_model::*;

use super::cells::{check, state_under};
use super::{committed, entry, networks, uuid, vm, vm_actions};

const NODE: NodeId = NodeId(1);
const PEER: NodeId = NodeId(2);

fn change(change: MirrorChange) -> Command {
    Command::ChangeMirror(ChangeMirror { vm: vm(), node: NODE, generation: Generation(7), change })
}

fn report(report: MirrorReport) -> Command {
    Command::ReportMirror(ReportMirror { vm: vm(), node: NODE, report })
}

fn place(choice: CopyChoice) -> Command {
    Command::PlaceCopy(PlaceCopy { leadership: Revision(2), vm: vm(), replaces: NO_NODE, choice })
}

fn policy() -> ReplicationPolicy {
    ReplicationPolicy { trusted_link: Some("10.9.0.0/24".parse().unwrap()), ..ReplicationPolicy::default() }
}

pub fn commands() -> Vec<Command> {
    vec![
        change(MirrorChange::Seeded { attachment: AttachmentId(5), pristine: vec![vm().into()] }),
        report(MirrorReport::Verified { operation: OperationId(uuid(100)), differing_bytes: 4096 }),
        place(CopyChoice::Node(PEER)),
        Command::VerifyCopies(VerifyCopies { vm: vm() }),
        Command::KeepCopy(KeepCopy {
            vm: vm(),
            node: PEER,
            accept_data_loss: true,
            expected: Some(Revision(3)),
        }),
    ]
}

/// The other variants that nodes send, and the new fields of earlier commands, by the names of their files.
pub fn full() -> Vec<(&'static str, Command)> {
    let planned = |planned| change(MirrorChange::Planned(planned));
    let create = CreateVm {
        policies: VmPolicies { is_replicated: true, ..VmPolicies::default() },
        ..super::steered(GroupId(uuid(8)))
    };
    let set = SetVmPolicies { vm: vm(), is_replicated: Some(false), ..SetVmPolicies::default() };
    let facts = ReplicationFacts {
        no_drbd: Some("no module".into()),
        no_mesh: Some("no tools".into()),
        mesh_key: Some(MeshKey([7; 32])),
        trusted_address: Some([10, 9, 0, 1].into()),
    };
    let node = ReportNode {
        node: NODE,
        sequence: 78,
        peer_addr: "10.0.0.1:7461".into(),
        api_addr: "10.0.0.1:7460".into(),
        report: node::NodeReport { replication: Some(Box::new(facts)), ..super::report() },
    };
    let policy = SetClusterPolicy { replication: Some(policy()), ..SetClusterPolicy::default() };
    let request = MigrationRequest { cause: MigrationCause::DiskFailure, ..MigrationRequest::default() };
    let migration = BeginMigration { vm: vm(), request, leadership: Some(Revision(2)), expected: None };
    vec![
        ("ChangeMirror-report", planned(Change::Report(NODE, Some(AttachmentId(5))))),
        ("ChangeMirror-drop", planned(Change::Drop(PEER))),
        ("ChangeMirror-admit", planned(Change::Admit(PEER, Ticket(6)))),
        ("ChangeMirror-confirm", planned(Change::Confirm)),
        ("ChangeMirror-stop", planned(Change::RecordStop)),
        ("ChangeMirror-start", planned(Change::RecordStart)),
        ("ChangeMirror-end-claim", planned(Change::EndClaim)),
        ("ChangeMirror-disks", change(MirrorChange::SetDisks)),
        ("ChangeMirror-offline", change(MirrorChange::GoOffline)),
        ("ChangeMirror-dissolve", change(MirrorChange::Dissolve)),
        ("ReportMirror-problem", report(MirrorReport::Problem(Some("full".into())))),
        ("ReportMirror-obstacle", report(MirrorReport::Obstacle(Some("no route".into())))),
        ("ReportMirror-has-snapshot", report(MirrorReport::HasSnapshot(SnapshotId(uuid(90))))),
        ("ReportMirror-lacks-snapshot", report(MirrorReport::LacksSnapshot(SnapshotId(uuid(90))))),
        ("PlaceCopy-refused", place(CopyChoice::Refused(codes::node_has_copy()))),
        ("CreateVms-copies", Command::CreateVms(CreateVms { items: vec![create.clone()], atomic: true })),
        ("CreateVm-copies", Command::CreateVm(create)),
        ("SetVmPolicies-copies", Command::SetVmPolicies(set)),
        ("ReportNode-replication", Command::ReportNode(node)),
        ("SetClusterPolicy-replication", Command::SetClusterPolicy(policy)),
        ("BeginMigration-disk-failure", Command::BeginMigration(migration)),
    ]
}

#[test]
fn every_sample_needs_version_6() {
    for command in full().into_iter().map(|(_, command)| command).chain(commands()) {
        assert_eq!(command.needs_version(), 6, "{command:?}");
    }
}

fn mirror() -> Mirror {
    let member = |node, state| Member { node, state, attachment: Some(AttachmentId(5)) };
    let stages = [Stage::Seeding { is_forced: true }, Stage::Pristine, Stage::InUse];
    let disk = |(stage, number): (Stage, u8)| MirroredDisk {
        id: DiskId(uuid(number.into())),
        number,
        size_gib: 2,
        lineage: Revision(4),
        stage,
    };
    Mirror {
        began: Revision(3),
        slot: 3,
        record: Record {
            generation: Generation(7),
            members: [member(NODE, CopyState::Verified), member(PEER, CopyState::Joining)],
            owner: Some(NODE),
            destination: Some(PEER),
            run: true,
            clean: true,
            in_doubt: true,
            admission: Some(Ticket(6)),
        },
        disks: stages.into_iter().zip(0..).map(disk).collect(),
        is_established: true,
        is_offline: true,
        needs_repair: true,
        unsaved_blocks: [].into(),
        operation: Some(OperationId(uuid(100))),
        verification: Some(Verification { at: Timestamp(8), differing_bytes: 4096 }),
        checked_at: Timestamp(8),
        behind_since: [(PEER, Timestamp(9))].into(),
        problems: [(PEER, "full".into())].into(),
        obstacles: [(PEER, "no route".into())].into(),
        refusal: Some(codes::node_has_copy()),
        snapshots: [(SnapshotId(uuid(90)), [NODE, PEER].into())].into(),
        charged: [(PEER, 6)].into(),
    }
}

#[test]
fn snapshot_with_a_mirror_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().take(1);
    let mut state = state_under(7, cluster.chain([networks::disk_image(), vm_actions::create()]));
    let id = *state.vms.keys().next().unwrap();
    state.vms.get_mut(&id).unwrap().mirror = Some(Box::new(mirror()));
    state.policy.replication = policy();
    for (work, number) in [MirrorWork::Resync(PEER), MirrorWork::Verify].into_iter().zip(100..) {
        let operation = Operation {
            id: OperationId(uuid(number)),
            project: "default".into(),
            target: Target { kind: Kind::Vm, id: id.0, name: "web".into() },
            work: Work::Mirror(work),
            actor: "anna".into(),
            node: Some(NODE),
            is_committing: false,
            starts_vm: false,
            start_failure: None,
            began: Revision(2),
            started_at: Timestamp(8),
            end: Some(End { at: Timestamp(9), result: OperationResult::CopyInterrupted }),
            revision: Revision(3),
        };
        state.operations.insert(operation.id, operation);
    }
    check("snapshot-mirrors.mp", &state);
}

#[test]
fn saved_blocks_need_version_11_and_are_written_unchanged() {
    let verification = OperationId(uuid(100));
    let command = report(MirrorReport::SavedBlocks(verification));
    assert_eq!(command.needs_version(), 11);
    let bytes = entry(command).encode();
    assert_eq!(committed("entry-ReportMirror-saved-blocks.mp", &bytes), bytes);

    let mut state = snapshot::decode(include_bytes!("../golden/snapshot-mirrors.mp")).unwrap();
    let id = *state.vms.keys().next().unwrap();
    state.vms.get_mut(&id).unwrap().mirror.as_mut().unwrap().unsaved_blocks = [(PEER, verification)].into();
    state.vault.lost.insert(id, backup::Loss { revision: Some(Revision(5)), ..Default::default() });
    let bytes = snapshot::encode(&state);
    assert_eq!(snapshot::decode(&bytes).unwrap(), state);
    assert_eq!(committed("snapshot-unsaved-blocks.mp", &bytes), bytes);
}

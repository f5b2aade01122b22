//! Operations and restores: a sample of each command with every field, and snapshots with their records.

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::operation::{End, Operation, OperationResult, OperationState, Work};
use holm_model::vm::{
    Completion, Hold, LostData, MissingPart, Origin, Predecessor, RestoreRequest, Unattended,
};
use holm_model::*;

use super::{check_snapshot, committed, entry, networks, steered, uuid, vm};

fn request() -> RestoreRequest {
    let (source, taken_at) = (VmId(uuid(70)), "2027-01-31T02:00:00.125Z".to_owned());
    let predecessor = Predecessor { vm: source, cluster: "shop".into(), taken_at: Some(taken_at.clone()) };
    RestoreRequest {
        unattended: None,
        completion: None,
        positions: None,
        source,
        taken_at,
        place: Some("/mnt/nas/till".into()),
        disk_sha256: Some("ab".repeat(32)),
        packed_bytes: Some(4096),
        off: true,
        origin: Origin { instance_id: Some(source), skips_user_data: true, predecessors: vec![predecessor] },
        volumes: Vec::new(),
        profile: None,
    }
}

pub fn commands() -> Vec<Command> {
    let (operation, expected) = (OperationId(uuid(71)), Some(Revision(3)));
    vec![
        Command::BeginRestore(BeginRestore { vm: vm(), request: request(), expected }),
        Command::AdvanceOperation(AdvanceOperation {
            operation,
            node: NodeId(1),
            milestone: Milestone::Commit,
            losses: Vec::new(),
        }),
        Command::CancelOperation(CancelOperation { operation, force: true, damaged_input: true, expected }),
        Command::CloseRestore(CloseRestore { vm: vm(), abandon: true, expected }),
    ]
}

fn create(request: RestoreRequest) -> Command {
    Command::CreateVm(CreateVm {
        flavor: FlavorId::default(),
        image: ImageId(uuid(60)),
        scheduling: Default::default(),
        size: Some(Size { vcpus: 2, memory_mib: 2048, disk_gib: 20 }),
        guest: NewGuest { restore: Some(Box::new(request)), ..NewGuest::default() },
        ..steered(GroupId(uuid(8)))
    })
}

#[test]
fn creation_with_a_restore_is_read_and_written_unchanged() {
    let entry = Entry { rules: 7, ..entry(create(request())) };
    let bytes = entry.encode();
    let committed = committed("entry-CreateVm-restore.mp", &bytes);
    assert_eq!(Entry::decode(&committed).unwrap(), entry);
    assert_eq!(bytes, committed);
}

#[test]
fn restore_with_volumes_is_read_and_written_unchanged() {
    let (name, serial, sha256) = ("web-data".into(), "data".into(), "cd".repeat(32));
    let volumes =
        vec![holm_model::vm::RestoredVolume { name, serial, size_gib: 100, packed_bytes: 512, sha256 }];
    let request =
        RestoreRequest { volumes, profile: Some(holm_model::vm::GuestProfile::Original), ..request() };
    let entry = Entry { rules: 7, ..entry(create(request)) };
    let bytes = entry.encode();
    let committed = committed("entry-CreateVm-restore-volumes.mp", &bytes);
    assert_eq!(Entry::decode(&committed).unwrap(), entry);
    assert_eq!(bytes, committed);
}

#[test]
fn unattended_restore_needs_version_7_and_is_written_unchanged() {
    let snapshot_schedule = Some(NewSchedule { every_s: 3600, keep: 3, max_pause_s: 60 });
    let unattended = Some(holm_model::vm::Unattended { protects: true, snapshot_schedule, salvages: false });
    let entry = entry(create(RestoreRequest { unattended, ..request() }));
    assert_eq!(entry.proposal.command.needs_version(), 7);
    let committed = committed("entry-CreateVm-restore-unattended.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn snapshot_with_a_restore_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().find(|command| matches!(command, Command::InitCluster(_)));
    let ready = create(RestoreRequest { disk_sha256: None, ..request() });
    let mut state = State::default();
    for command in cluster.into_iter().chain([networks::disk_image(), ready]) {
        let mut entry = Entry { rules: 7, ..entry(command) };
        entry.proposal.key = None;
        let reply = apply(&mut state, &entry).reply;
        assert!(matches!(reply, Reply::Done(_)), "{:?}: {reply:?}", entry.proposal.command);
    }
    check_snapshot("snapshot-restore.mp", &state);

    let (mut salvaged, mut operation) = (state.clone(), state.operations.values().next().unwrap().clone());
    let Work::Restore(restore) = &mut operation.work else { panic!("{operation:?}") };
    restore.losses = losses();
    assert_eq!(operation.state(), OperationState::Failed);
    salvaged.operations.insert(operation.id, operation);
    check_snapshot("snapshot-salvage.mp", &salvaged);

    let (succeeded, successor) = (state.operations.values().next().unwrap().clone(), OperationId(uuid(71)));
    let results = [
        None,
        Some(OperationResult::Cancelled { by: "anna".into() }),
        Some(OperationResult::Superseded { successor }),
        Some(OperationResult::DamagedInput),
        Some(OperationResult::VmDeleted),
        Some(OperationResult::NodeLost { node: "n1".into(), successor }),
    ];
    for (n, result) in (72..).zip(results) {
        let (id, end) = (OperationId(uuid(n)), result.map(|result| End { at: Timestamp(9), result }));
        // The VM has no node, so its running operation has none either.
        let node = end.as_ref().map(|_| NodeId(1));
        state.operations.insert(id, Operation { id, end, node, is_committing: true, ..succeeded.clone() });
    }
    state.vms.get_mut(&succeeded.vm().unwrap()).unwrap().operation = Some(OperationId(uuid(72)));
    check_snapshot("snapshot-operations.mp", &state);

    let starting = state.vms.get_mut(&succeeded.vm().unwrap()).unwrap();
    starting.recovery.starts_for = starting.operation.take();
    let result = OperationResult::Incomplete { remains: codes::restored_disks_left(&"till", &"n1") };
    state.operations.get_mut(&OperationId(uuid(73))).unwrap().end = Some(End { at: Timestamp(9), result });
    check_snapshot("snapshot-restore-starting.mp", &state);
}

fn losses() -> Vec<LostData> {
    Vec::from_iter(LostData::of(Some("data".into()), &[512..1024, 4096..8192]))
}

#[test]
fn salvage_and_completion_need_version_8_and_are_written_unchanged() {
    let snapshot_schedule = Some(NewSchedule { every_s: 3600, keep: 3, max_pause_s: 60 });
    let notes = vec![codes::former_image_deleted()];
    let completion = Some(Completion {
        protects: true,
        snapshot_schedule,
        stops_vm: true,
        notes,
        ..Completion::default()
    });
    let unattended = Some(Unattended { salvages: true, ..Unattended::default() });
    let (operation, milestone) = (OperationId(uuid(71)), Milestone::Commit);
    let commit = AdvanceOperation { operation, node: NodeId(1), milestone, losses: losses() };
    for (file, command) in [
        ("entry-CreateVm-restore-salvage.mp", create(RestoreRequest { unattended, ..request() })),
        ("entry-CreateVm-restore-completion.mp", create(RestoreRequest { completion, ..request() })),
        ("entry-AdvanceOperation-losses.mp", Command::AdvanceOperation(commit)),
    ] {
        assert_eq!(command.needs_version(), 8);
        let entry = Entry { rules: 9, ..entry(command) };
        let committed = committed(file, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

#[test]
fn avoided_nodes_need_version_9_and_are_written_unchanged() {
    let completion =
        Some(Completion { avoided: [(NodeId(2), "text".into())].into(), ..Completion::default() });
    let command = create(RestoreRequest { completion, ..request() });
    assert_eq!(command.needs_version(), 9);
    let entry = Entry { rules: 10, ..entry(command) };
    let committed = committed("entry-CreateVm-restore-avoided.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn hold_needs_version_11_and_is_written_unchanged() {
    let missing = vec![
        MissingPart::Network { name: "front".into(), is_filtered: true },
        MissingPart::Interface { mac: holm_model::port::Mac([2, 0, 0, 0, 0, 1]), is_filtered: false },
        MissingPart::SecurityGroup(holm_model::NetworkId(uuid(72))),
        MissingPart::ServerGroup,
        MissingPart::Volume("nas".into()),
        MissingPart::DeletedVolume,
        MissingPart::VolumeData(holm_model::VolumeId(uuid(73))),
        MissingPart::Image(holm_model::ImageId(uuid(74))),
    ];
    let completion =
        Some(Completion { hold: Hold { missing, originals: vec![vm()] }, ..Completion::default() });
    let command = create(RestoreRequest { completion, ..request() });
    assert_eq!(command.needs_version(), 11);
    let entry = Entry { rules: 12, ..entry(command) };
    let committed = committed("entry-CreateVm-restore-hold.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn snapshot_with_holds_is_read_and_written_unchanged() {
    let mut state = snapshot::decode(include_bytes!("../golden/snapshot-trash.mp")).unwrap();
    let hold = Hold { missing: vec![MissingPart::ServerGroup], originals: vec![VmId(uuid(70))] };
    let id = *state.vms.keys().next().unwrap();
    state.vms.get_mut(&id).unwrap().recovery.hold = hold.clone();
    let item = state.trash.values().find(|item| item.vm.is_some()).unwrap().id;
    let described = state.trash.get_mut(&item).unwrap().vm.as_mut().unwrap();
    (described.hold, described.excluded_volumes) = (hold, vec![VolumeId(uuid(73))]);
    let bytes = snapshot::encode(&state);
    assert_eq!(snapshot::decode(&bytes).unwrap(), state);
    assert_eq!(committed("snapshot-holds.mp", &bytes), bytes);
}

#[test]
fn restore_of_chosen_disks_needs_version_10_and_is_written_unchanged() {
    let request = RestoreRequest { positions: Some(Vec::new()), ..request() };
    let command = Command::BeginRestore(BeginRestore { vm: vm(), request, expected: None });
    assert_eq!(command.needs_version(), 10);
    let entry = entry(command);
    let committed = committed("entry-BeginRestore-chosen-disks.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

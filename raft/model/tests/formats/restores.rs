//! Restores: a sample of each command about them, with every field, and a snapshot of a restored VM.

use holm_model::command::*;
use holm_model::flavor::Size;
use holm_model::vm::{Origin, Predecessor, RestoreRequest};
use holm_model::*;

use super::{check_snapshot, committed, entry, epoch, networks, steered, uuid, vm};

fn request() -> RestoreRequest {
    let (source, taken_at) = (VmId(uuid(70)), "2027-01-31T02:00:00.125Z".to_owned());
    let predecessor = Predecessor { vm: source, cluster: "shop".into(), taken_at: Some(taken_at.clone()) };
    RestoreRequest {
        source,
        taken_at,
        place: Some("/mnt/nas/till".into()),
        disk_sha256: Some("ab".repeat(32)),
        origin: Origin { instance_id: Some(source), skips_user_data: true, predecessors: vec![predecessor] },
    }
}

pub fn commands() -> Vec<Command> {
    let expected = Some(Revision(3));
    vec![
        Command::BeginRestore(BeginRestore { vm: vm(), request: request(), expected }),
        Command::FinishRestore(FinishRestore { vm: vm(), epoch: epoch(), began: Revision(42) }),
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
    let bytes = rmp_serde::to_vec_named(&entry).unwrap();
    let committed = committed("entry-CreateVm-restore.mp", &bytes);
    assert_eq!(rmp_serde::from_slice::<Entry>(&committed).unwrap(), entry);
    assert_eq!(bytes, committed);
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
}

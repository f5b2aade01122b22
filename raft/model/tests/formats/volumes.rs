//! Volumes: a sample of each command about them, and a snapshot that contains them.

use holm_model::command::*;
use holm_model::vm::{Availability, DiskLoss, VmPolicies};
use holm_model::volume::{FileProblem, VolumeFile, VolumeLock};
use holm_model::*;

use super::{check_snapshot, committed, entry, trouble, uuid, vm};

fn volume(n: u128, read_only: bool, lock: VolumeLock) -> Command {
    Command::CreateVolume(CreateVolume {
        id: VolumeId(uuid(n)),
        name: format!("volume{n}"),
        path: format!("/dev/disk/by-id/scsi-{n}"),
        read_only,
        lock,
    })
}

pub fn local_volume(n: u128) -> Command {
    Command::CreateLocalVolume(CreateLocalVolume {
        id: VolumeId(uuid(n)),
        name: format!("volume{n}"),
        size_gib: 100,
        no_backup: false,
    })
}

fn report(report: VolumeReport) -> Command {
    Command::ReportVolume(ReportVolume {
        node: NodeId(1),
        boot_id: BootId(uuid(3)),
        volume: VolumeId(uuid(16)),
        report,
    })
}

pub fn commands() -> Vec<Command> {
    let (local, admitted, expected) = (VolumeId(uuid(16)), Some(Revision(39)), Some(Revision(3)));
    vec![
        volume(13, false, VolumeLock::PersistentReservation),
        Command::DeleteVolume(DeleteVolume { id: VolumeId(uuid(13)), expected: Some(Revision(3)) }),
        local_volume(16),
        Command::CreateVolumeFromImage(holm_model::command::CreateVolumeFromImage {
            volume: CreateLocalVolume {
                id: VolumeId(uuid(17)),
                name: "filled".into(),
                size_gib: 10,
                no_backup: false,
            },
            image: holm_model::ImageId(uuid(5)),
        }),
        Command::ResizeVolume(ResizeVolume { id: local, size_gib: 200, admitted, expected }),
        Command::DeleteVolumeData(DeleteVolume { id: local, expected }),
        Command::AttachVolume(AttachVolume { vm: vm(), volume: local, admitted, expected }),
        Command::DetachVolume(DetachVolume { vm: vm(), volume: local, expected }),
        report(VolumeReport::Present { size_gib: 100 }),
        Command::SetVolumeBackup(SetVolumeBackup { id: local, no_backup: true, expected }),
    ]
}

#[test]
fn a_snapshot_with_volumes_is_read_and_written_unchanged() {
    let mut history = trouble::in_trouble();
    history.extend([
        volume(13, false, VolumeLock::PersistentReservation),
        volume(14, true, VolumeLock::None),
        volume(15, false, VolumeLock::None),
        Command::CreateVm(CreateVm {
            id: VmId(uuid(21)),
            name: "store".into(),
            flavor: FlavorId(uuid(4)),
            image: ImageId(uuid(5)),
            availability: Availability::Failover,
            policies: VmPolicies { disk_loss: DiskLoss::Recreate, ..VmPolicies::default() },
            volumes: vec![VolumeId(uuid(13)), VolumeId(uuid(14))],
            ..CreateVm::default()
        }),
    ]);
    let mut state = State::default();
    for command in history {
        let mut entry = entry(command);
        entry.proposal.key = None;
        let applied = apply(&mut state, &entry);
        assert!(matches!(applied.reply, Reply::Done(_)), "{:?}: {:?}", entry.proposal.command, applied.reply);
        invariant::check(&state).unwrap();
    }
    check_snapshot("snapshot-3.mp", &state);
}

#[test]
fn report_of_a_failure_is_read_and_written_unchanged() {
    let entry =
        Entry { rules: 7, ..entry(report(VolumeReport::Failed { reason: "the disk is read-only".into() })) };
    let committed = committed("entry-ReportVolume-failed.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn snapshot_with_a_lost_volume_is_read_and_written_unchanged() {
    let mut state = State::default();
    for command in [trouble::in_trouble().remove(0), local_volume(16)] {
        let proposal = Proposal { key: None, ..entry(command).proposal };
        apply(&mut state, &Entry::new(Timestamp(5), proposal));
    }
    let problem = Some(FileProblem::Lost("node2".into()));
    state.volumes.get_mut(&VolumeId(uuid(16))).unwrap().file = VolumeFile {
        from_trash: None,
        confirmed_gib: 100,
        is_deleting: false,
        problem,
        awaits_restore: false,
        lacks_data: false,
        image: Some(holm_model::ImageId(uuid(5))),
    };
    check_snapshot("snapshot-local-volume.mp", &state);
    state.volumes.get_mut(&VolumeId(uuid(16))).unwrap().file =
        VolumeFile { lacks_data: true, ..VolumeFile::default() };
    check_snapshot("snapshot-volume-without-data.mp", &state);
    state.volumes.get_mut(&VolumeId(uuid(16))).unwrap().no_backup = true;
    check_snapshot("snapshot-volume-no-backup.mp", &state);
}

#[test]
fn volume_without_backup_needs_version_10_and_is_written_unchanged() {
    let volume =
        CreateLocalVolume { id: VolumeId(uuid(16)), name: "video".into(), size_gib: 10, no_backup: true };
    let filled = CreateVolumeFromImage { volume: volume.clone(), image: ImageId(uuid(5)) };
    for command in [Command::CreateLocalVolume(volume), Command::CreateVolumeFromImage(filled)] {
        assert_eq!(command.needs_version(), 10);
        let (file, entry) = (format!("entry-{}-no-backup.mp", command.name()), entry(command));
        let committed = committed(&file, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }
}

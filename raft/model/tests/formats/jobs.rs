//! A snapshot of the state with every kind of job, and with the records that jobs and changes of hardware use.

use holm_model::disk_snapshot::*;
use holm_model::operation::*;
use holm_model::vm::*;
use holm_model::*;

use super::cells::{check, state_under};
use super::{networks, uuid, vm_actions, volumes};

fn jobs(disks: &[SnapshotDisk]) -> Vec<Job> {
    let (snapshot, image, name) = (SnapshotId(uuid(90)), ImageId(uuid(60)), || "name".to_owned());
    let source = Some(SourceSnapshot { id: snapshot, name: name() });
    let copied = CopiedDisk { from: DiskId(uuid(1)), to: DiskId(uuid(2)), size_gib: 20 };
    vec![
        Job::Snapshot(TakeSnapshot { snapshot, name: name(), max_pause_s: 60 }),
        Job::Revert(RevertToSnapshot {
            snapshot,
            name: name(),
            disks: disks.to_vec(),
            skipped_volumes: vec![name()],
            newer_volumes: vec![name()],
            shared_volumes: vec![name()],
            excluded_volumes: Vec::new(),
        }),
        Job::Clone(CloneDisks {
            source: VmId(uuid(1)),
            source_name: name(),
            snapshot: source.clone(),
            disks: vec![copied],
        }),
        Job::Rebuild(RebuildRoot { image, image_name: name() }),
        Job::Image(CaptureImage {
            image,
            image_name: name(),
            snapshot: source,
            properties: Default::default(),
        }),
    ]
}

/// A state with one VM, and a snapshot of that VM which is not stored yet.
fn state_and_snapshot(rules: u32) -> (State, Snapshot) {
    let cluster = super::samples().into_iter().take(1);
    let state = state_under(
        rules,
        cluster.chain([networks::disk_image(), vm_actions::create(), volumes::local_volume(16)]),
    );
    let (id, image, volume) = (*state.vms.keys().next().unwrap(), ImageId(uuid(60)), VolumeId(uuid(16)));
    let disks = vec![SnapshotDisk { id: volume.into(), volume: Some("data".into()), size_gib: 100 }];
    let snapshot = Snapshot {
        id: SnapshotId(uuid(90)),
        project: "default".into(),
        vm: id,
        name: "before-upgrade".into(),
        node: NodeId(1),
        state: SnapshotState::Ready,
        disks,
        kept_serials: Default::default(),
        shared_volumes: vec!["san".into()],
        image,
        origin: Some(Box::new(Origin { skips_user_data: true, ..Origin::default() })),
        data_bytes: 4096,
        paused_ms: 12,
        is_scheduled: true,
        created_at: Timestamp(5),
        revision: Revision(3),
    };
    (state, snapshot)
}

#[test]
fn kept_serial_numbers_of_a_snapshot_are_read_and_written_unchanged() {
    let (mut state, mut snapshot) = state_and_snapshot(8);
    snapshot.kept_serials.insert(snapshot.disks[0].id, "logs".into());
    state.snapshots.insert(snapshot.id, snapshot);
    check("snapshot-kept-serials.mp", &state);
}

#[test]
fn snapshot_with_jobs_and_their_records_is_read_and_written_unchanged() {
    let (mut state, snapshot) = state_and_snapshot(7);
    let (id, image, volume, disks) =
        (snapshot.vm, snapshot.image, VolumeId(uuid(16)), snapshot.disks.clone());
    let failure = Some(ScheduleFailure { reason: "the disk is full".into(), since: Timestamp(6), count: 2 });
    let schedule =
        SnapshotSchedule { every_s: 86_400, keep: 7, max_pause_s: 60, last_at: Timestamp(7), failure };
    let has = Hardware {
        vcpus: 1,
        memory_mib: 512,
        disk_gib: 10,
        volumes: vec![AttachedVolume { id: volume, size_gib: 50 }],
        interfaces: Vec::new(),
    };
    let obstacle = Some(Obstacle::Failed { reason: "the guest is busy".into() });

    let vm = state.vms.get_mut(&id).unwrap();
    vm.snapshots = VmSnapshots { ids: vec![snapshot.id], last_number: 4, schedule: Some(Box::new(schedule)) };
    vm.pending = Some(Box::new(PendingHardware { revision: Revision(3), has, obstacle, restart: true }));
    (vm.clone_of, vm.rescue) = (Some(VmId(uuid(99))), Some(Rescue { image, disk_gib: 2 }));
    let volume = state.volumes.get_mut(&volume).unwrap();
    (volume.kept_serial, volume.file.awaits_restore) = (Some("data".into()), true);
    state.snapshots.insert(snapshot.id, snapshot);

    let results = [
        OperationResult::Succeeded,
        OperationResult::Failed { reason: "the disk is full".into() },
        OperationResult::SourceLeftNode { node: "n1".into() },
        OperationResult::LeftNode { node: "n1".into() },
        OperationResult::Recovered,
    ];
    for ((job, result), number) in jobs(&disks).into_iter().zip(results).zip(100..) {
        let operation = Operation {
            id: OperationId(uuid(number)),
            project: "default".into(),
            target: Target { kind: Kind::Vm, id: id.0, name: "web".into() },
            work: Work::Job(job),
            actor: "anna".into(),
            node: Some(NodeId(1)),
            is_committing: true,
            starts_vm: true,
            start_failure: None,
            began: Revision(2),
            started_at: Timestamp(8),
            end: Some(End { at: Timestamp(9), result }),
            revision: Revision(3),
        };
        state.operations.insert(operation.id, operation);
    }
    check("snapshot-jobs.mp", &state);

    state.vms.get_mut(&id).unwrap().recovery.starts_after = Some(OperationId(uuid(100)));
    state.operations.get_mut(&OperationId(uuid(101))).unwrap().start_failure = Some(codes::node_is_down());
    check("snapshot-last-steps.mp", &state);

    let Work::Job(Job::Revert(job)) = &mut state.operations.get_mut(&OperationId(uuid(101))).unwrap().work
    else {
        panic!("the second job restores a snapshot");
    };
    job.excluded_volumes = vec!["video".into()];
    check("snapshot-excluded-volumes.mp", &state);
}

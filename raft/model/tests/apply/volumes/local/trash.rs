//! The record of a root disk, and the items that its files get in the trash.

use holm_model::cell_vm::ReservedQuota;
use holm_model::node_files::{FoundDisk, NodeFiles};
use holm_model::trash::{Cause, Stage};

use super::*;

/// `vm1` runs on `n1` with a root disk of 10 GiB and the volume `v1`.
pub fn with_root_disk() -> State {
    let mut state = nodes();
    let flavor = state.flavors.keys().copied().next().unwrap();
    state.flavors.get_mut(&flavor).unwrap().size.disk_gib = 10;
    tell(&mut state, create(1, 40)).unwrap();
    run(&mut state, 1, Availability::Pinned, &[1], 1);
    state
}

fn report_root(state: &mut State, seen: Revision, is_present: bool) {
    let (present, missing) =
        if is_present { (vec![vm_id(1)], Vec::new()) } else { (Vec::new(), vec![vm_id(1)]) };
    let report =
        ReportFiles { node: NodeId(1), boot_id: BOOT, seen, present, missing, files: NodeFiles::default() };
    tell(state, Command::ReportFiles(report)).unwrap();
}

pub fn snapshot() -> Command {
    let id = SnapshotId(Uuid::from_u128(900));
    Command::CreateSnapshot(CreateSnapshot { id, vm: vm_id(1), name: None, data_bytes: 0, max_pause_s: 60 })
}

/// Reports that the root disk of `vm1` is in the directory `id` of the trash.
fn store(state: &mut State, id: TrashId) {
    let found = vec![TrashContent {
        id,
        disks: vec![FoundDisk { id: vm_id(1).into(), size_gib: 10 }],
        snapshots: Vec::new(),
    }];
    tell(state, Command::ReportTrash(ReportTrash { node: NodeId(1), found, ..ReportTrash::default() }))
        .unwrap();
}

fn deleted() -> (State, TrashId) {
    let mut state = with_root_disk();
    delete_vm(&mut state, 1);
    let id = *state.trash.keys().next().unwrap();
    store(&mut state, id);
    (state, id)
}

fn restore(item: TrashId) -> Command {
    Command::RestoreTrash(RestoreTrash {
        is_reserved: false,
        kernel: None,
        initramfs: None,
        item,
        name: None,
        replaces: false,
        off: false,
        image: None,
        admitted: None,
    })
}

pub fn finish(state: &mut State, result: operation::JobResult) {
    let operation = state.vms[&vm_id(1)].operation.unwrap();
    tell(state, Command::FinishJob(FinishJob { operation, node: NodeId(1), result })).unwrap();
}

#[test]
fn backups_stay_on_while_a_snapshot_overwrites_the_volume() {
    let mut state = with_root_disk();
    tell(&mut state, snapshot()).unwrap();
    finish(&mut state, operation::JobResult::Done);
    let snapshot = *state.snapshots.keys().next().unwrap();
    let restore = RestoreSnapshot { snapshot, skip_missing_volumes: false, expected: None };
    tell(&mut state, Command::RestoreSnapshot(restore)).unwrap();
    let exclude = Command::SetVolumeBackup(SetVolumeBackup { id: id(1), no_backup: true, expected: None });
    let refusal = tell(&mut state, exclude).unwrap_err();
    assert!(refusal.contains("will overwrite volume `v1`"), "{refusal}");
}

#[test]
fn missing_root_disk_blocks_copies_until_it_returns() {
    let mut state = with_root_disk();
    report_root(&mut state, Revision(1), false);
    assert!(!state.vms[&vm_id(1)].root.is_missing, "the node looked before the disk was created");

    let seen = state.revision;
    report_root(&mut state, seen, false);
    assert!(state.vms[&vm_id(1)].fault.as_ref().unwrap().message.worded().contains("holm vm rebuild vm1"));
    assert_refused(&mut state, snapshot(), "the root disk of VM `vm1` is missing from node `n1`");

    let seen = state.revision;
    report_root(&mut state, seen, true);
    assert_eq!(state.vms[&vm_id(1)].fault, None);
    tell(&mut state, snapshot()).unwrap();
}

#[test]
fn upgrade_records_the_disks_of_vms_that_have_run() {
    let mut state = with_root_disk();
    tell(&mut state, vm(2, Availability::Pinned, &[])).unwrap();
    state.cluster.as_mut().unwrap().version = 6;
    state.vms.get_mut(&vm_id(1)).unwrap().root = Default::default();
    assert!(disk_faults::has_root_disk(&state, &state.vms[&vm_id(1)]), "also before the upgrade is finished");

    tell(&mut state, Command::RaiseVersion(RaiseVersion { to: 7 })).unwrap();
    assert_eq!([1, 2].map(|n| state.vms[&vm_id(n)].root.exists), [true, false]);
}

#[test]
fn only_a_record_permits_the_removal_of_files() {
    let mut state = with_root_disk();
    let epoch = state.vms[&vm_id(1)].claim.as_ref().unwrap().epoch;
    assert_eq!(state.disposal_of_placement(vm_id(1), NodeId(1), epoch), None);
    assert_eq!(state.disposal_of_placement(vm_id(9), NodeId(1), epoch), None, "a VM without a record");

    delete_vm(&mut state, 1);
    let disposal = state.disposal_of_placement(vm_id(1), NodeId(1), epoch).unwrap();
    assert!(disposal.trash().is_some() && disposal.covers_disk(vm_id(1).into()));
    assert!(!disposal.covers_disk(id(1).into()), "the volume outlives the VM");
    assert_eq!(state.disposal_of_placement(vm_id(1), NodeId(2), epoch), None);
}

#[test]
fn trash_counts_against_no_quota_and_a_restore_does() {
    let (mut state, item) = deleted();
    assert_eq!(used(&state, 1), (40, 40));
    let quota = |gib| {
        Command::SetQuota(SetQuota {
            project: "default".into(),
            limits: [(ResourceClass::DiskGb, Some(gib))].into(),
        })
    };
    tell(&mut state, quota(45)).unwrap();
    assert_refused(&mut state, restore(item), "quota");

    tell(&mut state, quota(50)).unwrap();
    tell(&mut state, restore(item)).unwrap();
    finish(&mut state, operation::JobResult::Done);
    let vm = &state.vms[&vm_id(1)];
    assert_eq!((vm.root.exists, &vm.spec.volumes, used(&state, 1)), (true, &vec![id(1)], (50, 50)));
    assert_eq!(state.trash[&item].stage, Stage::Deleting);
}

#[test]
fn restore_from_the_trash_succeeds_when_its_vm_runs() {
    let (mut state, item) = deleted();
    tell(&mut state, restore(item)).unwrap();
    let (vm, id) = (vm_id(1), state.vms[&vm_id(1)].operation.unwrap());
    finish(&mut state, operation::JobResult::Done);
    assert!(state.awaits_start(&state.operations[&id]));
    let epoch = state.vms[&vm].claim.as_ref().unwrap().epoch;
    let reports =
        vec![VmReport { vm, epoch, run: 1, state: ObservedState::Running, armed_for: None, note: None }];
    let report = ReportVms { node: NodeId(1), boot_id: BOOT, sequence: 2, reports };
    tell(&mut state, Command::ReportVms(report)).unwrap();
    assert_eq!(state.operations[&id].state(), operation::OperationState::Succeeded);
}

#[test]
fn failed_restore_leaves_its_item_stored() {
    let (mut state, item) = deleted();
    tell(&mut state, restore(item)).unwrap();
    assert_refused(&mut state, Command::EmptyTrash(EmptyTrash { items: vec![item] }), "is being restored");
    finish(&mut state, operation::JobResult::Failed { reason: "the disk failed".into() });
    assert_eq!(
        (state.trash[&item].stage, state.vms[&vm_id(1)].status),
        (Stage::Stored, vm::VmStatus::Deleting)
    );
    assert!(state.volumes.contains_key(&id(1)) && !state.volumes[&id(1)].file.is_deleting);
}

#[test]
fn item_expires_only_after_its_time() {
    let (mut state, item) = deleted();
    let expire = || {
        Command::ReportTrash(ReportTrash { node: NodeId(1), expired: vec![item], ..ReportTrash::default() })
    };
    tell(&mut state, expire()).unwrap();
    assert_eq!(state.trash[&item].stage, Stage::Stored);
    state.policy.trash_ms = 0;
    tell(&mut state, expire()).unwrap();
    assert_eq!(state.trash[&item].stage, Stage::Deleting);
}

#[test]
fn clock_moves_only_an_expiry_that_it_would_pass() {
    const DAY: u64 = 24 * 3_600_000;
    for (by_ms, expiry) in [(DAY / 2, 1 + DAY), (3 * DAY, 1 + 4 * DAY)] {
        let (mut state, item) = deleted();
        let leadership = state.leadership.unwrap().revision;
        tell(&mut state, Command::SetClock(SetClock { leadership, by_ms: by_ms.cast_signed() })).unwrap();
        let item = &state.trash[&item];
        assert_eq!((item.since, state.expiry_of(item)), (Timestamp(1), Some(Timestamp(expiry))));
    }
}

#[test]
fn downtime_ends_no_item_that_has_outlived_the_policy() {
    const DAY: u64 = 24 * 3_600_000;
    for (by_ms, expiry) in [(DAY / 2, 1 + DAY), (3 * DAY, 1 + 4 * DAY)] {
        let (mut state, item) = deleted();
        let off = SetClusterPolicy { trash_ms: Some(0), ..SetClusterPolicy::default() };
        tell(&mut state, Command::SetClusterPolicy(off)).unwrap();
        let leadership = state.leadership.unwrap().revision;
        tell(&mut state, Command::SetClock(SetClock { leadership, by_ms: by_ms.cast_signed() })).unwrap();
        assert_eq!(state.expiry_of(&state.trash[&item]), Some(Timestamp(expiry)));
    }
}

#[test]
fn clock_that_is_set_back_moves_no_date() {
    let (mut state, item) = deleted();
    let (before, leadership) = (state.trash[&item].clone(), state.leadership.unwrap().revision);
    tell(&mut state, Command::SetClock(SetClock { leadership, by_ms: -1 })).unwrap();
    assert_eq!(state.trash[&item], before);
}

#[test]
fn files_in_the_trash_without_a_record_never_expire() {
    let (mut state, item) = (with_root_disk(), TrashId(Uuid::from_u128(901)));
    state.policy.trash_ms = 0;
    store(&mut state, item);
    let lost = &state.trash[&item];
    assert_eq!(
        (lost.cause, lost.name.as_str(), state.expiry_of(lost), lost.gives_way()),
        (Cause::Lost, "vm1", None, false)
    );
}

/// Runs the schedule of `vm1` in the hour `hour`, and lets its snapshot `number` end with `result`.
fn scheduled(state: &mut State, hour: u64, number: u128, result: operation::JobResult) {
    let mut tell_then = |command: &dyn Fn(&State) -> Command| {
        let actor = Actor { name: "node/1".into(), project: "default".into() };
        let proposal = Proposal { key: None, seen: state.revision, actor, command: command(state) };
        let reply = apply(state, &Entry::new(Timestamp(hour * 3_600_000 + 60_000), proposal)).reply;
        assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
    };
    let (id, vm, node) = (SnapshotId(Uuid::from_u128(900 + number)), vm_id(1), NodeId(1));
    tell_then(&|_| Command::RunSnapshotSchedule(RunSnapshotSchedule { id, vm, node, data_bytes: 0 }));
    tell_then(&|state| {
        let operation = state.vms[&vm].operation.unwrap();
        Command::FinishJob(FinishJob { operation, node, result: result.clone() })
    });
}

#[test]
fn schedule_without_space_deletes_its_oldest_snapshot_and_raises_an_alert() {
    let mut state = with_root_disk();
    let schedule = Some(NewSchedule { every_s: 3_600, keep: 2, max_pause_s: 60 });
    tell(
        &mut state,
        Command::SetSnapshotSchedule(SetSnapshotSchedule { vm: vm_id(1), schedule, expected: None }),
    )
    .unwrap();
    let key = (alert::AlertKind::SnapshotsFailing, alert::Subject::Vm(vm_id(1)));
    let is_failing = |state: &State| {
        problems::all(state, &Default::default()).iter().any(|it| (it.kind, it.subject) == key)
    };
    scheduled(&mut state, 1, 1, operation::JobResult::Done);
    scheduled(&mut state, 2, 2, operation::JobResult::Done);
    assert!(!is_failing(&state));

    scheduled(&mut state, 3, 3, operation::JobResult::NoSpace { reason: "the disk is full".into() });
    let ready = state.snapshots.values().filter(|it| it.state == disk_snapshot::SnapshotState::Ready);
    assert_eq!(ready.map(|it| it.name.as_str()).collect::<Vec<_>>(), ["auto-2"]);
    assert!(is_failing(&state));
}

#[test]
fn missing_volume_is_a_fault_of_its_vm() {
    let mut state = with_root_disk();
    state.volumes.get_mut(&id(1)).unwrap().file.problem = Some(volume::FileProblem::Missing);
    let fault = disk_faults::shown_fault(&state, &state.vms[&vm_id(1)]).unwrap();
    assert!(fault.message.worded().contains("holm vm detach vm1 v1"));
}

#[test]
fn each_missing_disk_of_a_vm_is_listed() {
    let mut state = nodes();
    let flavor = state.flavors.keys().copied().next().unwrap();
    state.flavors.get_mut(&flavor).unwrap().size.disk_gib = 10;
    for n in [1, 2] {
        tell(&mut state, create(n, 10)).unwrap();
    }
    run(&mut state, 1, Availability::Pinned, &[1, 2], 1);
    let seen = state.revision;
    report_root(&mut state, seen, false);
    for n in [1, 2] {
        state.volumes.get_mut(&id(n)).unwrap().file.problem = Some(volume::FileProblem::Missing);
    }
    let all = problems::all(&state, &Default::default());
    let problem = all.iter().find(|it| it.kind == alert::AlertKind::DiskMissing).unwrap();
    let of_node = disk_faults::differences(&state, NodeId(1)).into_iter().map(|it| it.message).collect();
    for messages in [problem.details.clone(), of_node] {
        let text = messages.iter().map(|it| it.worded()).collect::<Vec<_>>().join("\n");
        assert!(["root disk", "`v1`", "`v2`"].iter().all(|it| text.contains(it)), "{text}");
    }
}

#[test]
fn item_does_not_expire_while_its_disk_is_missing() {
    let ((former, id), mut state) = (deleted(), with_root_disk());
    let item = former.trash[&id].clone();
    assert!(state.expiry_of(&item).is_some());
    let seen = state.revision;
    report_root(&mut state, seen, false);
    assert_eq!(state.expiry_of(&item), None);
}

#[test]
fn orphan_without_a_disk_is_not_adopted_and_blocks_migrations_to_its_node() {
    let mut state = with_root_disk();
    let found = node_files::OrphanVm {
        epoch: Epoch(Revision(1)),
        run: None,
        is_foreign: false,
        is_incomplete: false,
        size: None,
        volumes: Vec::new(),
        snapshots: Vec::new(),
        boot: None,
    };
    let (id, kind) = (vm_id(1).0, node_files::OrphanKind::Vm(found));
    let orphans = vec![node_files::Orphan { id, kind, name: None, disks: Vec::new(), data_bytes: 0 }];
    state.files.insert(NodeId(2), NodeFiles { orphans, ..NodeFiles::default() });
    let adopt = Command::AdoptOrphan(AdoptOrphan { node: NodeId(2), orphan: id, name: None, vm: None });
    assert_refused(&mut state, adopt, "without its root disk");
    let refusal = migration::check_destination(&state, &state.vms[&vm_id(1)], &state.nodes[&NodeId(2)]);
    assert_eq!(refusal.unwrap_err().0, "Orphans");
}

#[test]
fn reserved_quota_is_unavailable_until_it_is_returned_or_expires() {
    let (mut state, item) = deleted();
    let size = state.trash[&item].vm.as_ref().unwrap().spec.size;
    state
        .quotas
        .insert("default".into(), [(ResourceClass::Vcpu, u64::from(size.vcpus))].into_iter().collect());
    let reserve = |n, size| Command::ReserveQuota(ReserveQuota { vm: vm_id(n), size });
    tell(&mut state, reserve(2, Some(size))).unwrap();
    tell(&mut state, reserve(2, Some(size))).expect("a repetition counts once");
    for command in [reserve(3, Some(size)), restore(item)] {
        assert_refused(&mut state, command, "VCPU");
    }
    tell(&mut state, reserve(2, None)).unwrap();
    tell(&mut state, reserve(3, Some(size))).unwrap();
    state.cells.reserved.get_mut(&vm_id(3)).unwrap().at.0 += 2 * ReservedQuota::LIFETIME_MS;
    tell(&mut state, restore(item)).unwrap();
}

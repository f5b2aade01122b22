//! The commands and records of the trash, of orphans and of root disks.

use holm_model::alert::{AlertKind, Subject};
use holm_model::command::*;
use holm_model::disk_snapshot::ScheduleSettings;
use holm_model::disk_snapshot::{Snapshot, SnapshotState};
use holm_model::generation::Generation;
use holm_model::node_files::*;
use holm_model::operation::*;
use holm_model::trash::*;
use holm_model::vm::{Origin, RootDisk};
use holm_model::volume::TrashedFile;
use holm_model::*;

use super::cells::{check, state_under};
use super::{committed, entry, epoch, networks, uuid, vm, vm_actions, volumes};

const ITEM: TrashId = TrashId(uuid::Uuid::from_u128(70));
const NODE: NodeId = NodeId(1);
const SIZE: resources::Size = resources::Size { vcpus: 2, memory_mib: 512, disk_gib: 20 };

fn files() -> NodeFiles {
    let (volume, snapshot) = (VolumeId(uuid(16)), SnapshotId(uuid(90)));
    let found = OrphanVm {
        epoch: epoch(),
        run: Some(2),
        is_foreign: true,
        is_incomplete: true,
        size: Some((2, 512)),
        volumes: vec![volume],
        snapshots: vec![snapshot],
        boot: None,
    };
    let kinds = [
        OrphanKind::Vm(found),
        OrphanKind::Copy { began: Revision(7) },
        OrphanKind::Volume,
        OrphanKind::Snapshot { vm: vm() },
    ];
    let disks = vec![FoundDisk { id: vm().into(), size_gib: 20 }];
    let orphan =
        |kind| Orphan { id: uuid(1), kind, name: Some("web".into()), disks: disks.clone(), data_bytes: 4096 };
    NodeFiles {
        larger: [(vm().into(), 30)].into(),
        missing_snapshots: [snapshot].into(),
        unrecorded_users: [(volume, vm())].into(),
        orphans: kinds.map(orphan).into(),
        pauses: Default::default(),
    }
}

pub fn commands() -> Vec<Command> {
    let expected = Some(Revision(3));
    let Command::CreateVm(create) = vm_actions::create() else { unreachable!() };
    let disks = vec![FoundDisk { id: vm().into(), size_gib: 20 }];
    let content = TrashContent { id: ITEM, disks, snapshots: vec![SnapshotId(uuid(90))] };
    vec![
        Command::PurgeVm(PurgeVm { vm: vm(), expected }),
        Command::PurgeVolume(DeleteVolume { id: VolumeId(uuid(16)), expected }),
        Command::RestoreTrash(RestoreTrash {
            is_reserved: false,
            kernel: None,
            initramfs: None,
            item: ITEM,
            name: Some("web".into()),
            replaces: true,
            off: true,
            image: Some(ImageId(uuid(60))),
            admitted: expected,
        }),
        Command::EmptyTrash(EmptyTrash { items: vec![ITEM] }),
        Command::ReportTrash(ReportTrash {
            node: NODE,
            found: vec![content],
            expired: vec![ITEM],
            gone: vec![ITEM],
        }),
        Command::ReportFiles(ReportFiles {
            node: NODE,
            boot_id: BootId(uuid(9)),
            seen: Revision(3),
            present: vec![vm()],
            missing: vec![vm()],
            files: files(),
        }),
        Command::AdoptOrphan(AdoptOrphan {
            node: NODE,
            orphan: uuid(1),
            name: Some("web".into()),
            vm: Some(Box::new(create)),
        }),
        Command::DeleteOrphan(DeleteOrphan { node: NODE, orphan: uuid(1), force: true }),
        Command::AcceptStorage(AcceptStorage { node: NODE }),
        Command::ReserveQuota(ReserveQuota { vm: vm(), size: Some(SIZE) }),
    ]
}

#[test]
fn additions_to_older_commands_need_version_7_and_are_written_unchanged() {
    let Some(Command::SetClusterPolicy(policy)) =
        super::samples().into_iter().find(|it| it.name() == "SetClusterPolicy")
    else {
        unreachable!()
    };
    let result = JobResult::NoSpace { reason: "the disk is full".into() };
    let alerts = [AlertKind::DiskMissing, AlertKind::SnapshotsFailing]
        .map(|kind| ((kind, Subject::Vm(vm())), "lost".into()));
    for command in [
        Command::SetClusterPolicy(SetClusterPolicy { trash_ms: Some(60_000), ..policy }),
        Command::FinishJob(FinishJob { operation: OperationId(uuid(100)), node: NODE, result }),
        Command::ChangeAlerts(ChangeAlerts {
            leadership: Revision(2),
            raise: alerts.into(),
            resolve: Vec::new(),
        }),
    ] {
        assert_eq!(command.needs_version(), 7);
        let (name, entry) = (format!("entry-{}-version-7.mp", command.name()), entry(command));
        assert_eq!(committed(&name, &entry.encode()), entry.encode());
    }
}

fn item(state: &State, number: u128, source: Source) -> TrashItem {
    let mut described = state.describe(state.vms.values().next().unwrap());
    described.snapshot_schedule = Some(ScheduleSettings { every_s: 3600, keep: 3, max_pause_s: 60 });
    (described.origin.skips_user_data, described.is_on, described.has_booted) = (true, true, true);
    described.seed = Some(guest::GuestSeed {
        ssh_keys: vec!["ssh-ed25519 AAAA".into()],
        user_data: None,
        password_hash: None,
    });
    described.metadata.description = "The till".into();
    let (network, mac) = (NetworkId(uuid(50)), port::Mac([0x52, 0x54, 0, 1, 2, 3]));
    described.ports = vec![port::Port {
        network,
        mac,
        ip: None,
        publish: Vec::new(),
        options: Default::default(),
        slot: None,
    }];
    let snapshot = Snapshot {
        id: SnapshotId(uuid(90)),
        project: "default".into(),
        vm: described.id,
        name: "nightly".into(),
        node: NODE,
        state: SnapshotState::Ready,
        disks: Vec::new(),
        kept_serials: Default::default(),
        shared_volumes: Vec::new(),
        image: described.spec.image,
        origin: None,
        data_bytes: 4096,
        paused_ms: 1,
        is_scheduled: false,
        created_at: Timestamp(5),
        revision: Revision(3),
    };
    let volume = Some(TrashedVolume { name: "data".into(), serial: "data".into(), no_backup: false });
    TrashItem {
        id: TrashId(uuid(number)),
        project: "default".into(),
        name: "web".into(),
        node: NODE,
        cause: Cause::Deleted,
        source,
        stage: Stage::Stored,
        keeps: true,
        vm: Some(Box::new(described)),
        disks: vec![TrashedDisk { id: DiskId(uuid(16)), size_gib: 100, volume }],
        snapshots: vec![snapshot],
        since: Timestamp(6),
        began: Revision(4),
        hold: None,
        from_top: false,
        counts_from: None,
        is_newer: false,
    }
}

#[test]
fn snapshot_with_a_trash_and_orphans_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().take(1);
    let mut state = state_under(
        8,
        cluster.chain([networks::disk_image(), vm_actions::create(), volumes::local_volume(16)]),
    );
    let (id, operation) = (*state.vms.keys().next().unwrap(), OperationId(uuid(100)));
    let sources = [
        Source::Placement { vm: id, epoch: epoch() },
        Source::Copy { vm: id, began: Revision(7) },
        Source::Replaced(operation),
        Source::Snapshot { vm: id, snapshot: SnapshotId(uuid(90)) },
    ];
    for (source, number) in sources.into_iter().zip(70..) {
        state.trash.insert(TrashId(uuid(number)), item(&state, number, source));
    }
    state.files.insert(NODE, files());
    state.policy.trash_ms = 60_000;
    state.vms.get_mut(&id).unwrap().root = RootDisk {
        was_on: true,
        exists: true,
        is_missing: true,
        is_purged: true,
        adopted_from: Some(epoch()),
    };
    state.volumes.get_mut(&VolumeId(uuid(16))).unwrap().file.from_trash =
        Some(TrashedFile { item: ITEM, disk: id.into() });
    let node = node::Node { storage_accepted: Some(Revision(4)), ..state.nodes[&NODE].clone() };
    state.nodes.insert(NODE, node);
    state.generations.push(Generation {
        number: 2,
        kept: Revision(1),
        began: Revision(2),
        at: Timestamp(4),
        is_complete: false,
        unseen: Default::default(),
        reservations: Default::default(),
        adopted: [epoch()].into(),
    });
    let origin = Some(Box::new(Origin { skips_user_data: true, ..Origin::default() }));
    let job = RestoreDisks {
        item: ITEM,
        disks: vec![CopiedDisk { from: id.into(), to: id.into(), size_gib: 20 }],
        snapshots: vec![SnapshotId(uuid(90))],
        creates_vm: true,
        former: Some(GuestOrigin { image: ImageId(uuid(60)), origin }),
        notes: vec![codes::former_volume_deleted()],
    };
    let finished = Operation {
        id: operation,
        project: "default".into(),
        target: Target { kind: Kind::Vm, id: id.0, name: "web".into() },
        work: Work::Job(Job::RestoreTrash(job)),
        actor: "anna".into(),
        node: Some(NODE),
        is_committing: false,
        starts_vm: false,
        start_failure: None,
        began: Revision(2),
        started_at: Timestamp(8),
        end: Some(End { at: Timestamp(9), result: OperationResult::Succeeded }),
        revision: Revision(3),
    };
    state.operations.insert(operation, finished);
    check("snapshot-trash.mp", &state);
}

#[test]
fn boot_options_of_an_orphan_need_version_8_and_are_written_unchanged() {
    let mut files = files();
    let OrphanKind::Vm(found) = &mut files.orphans[0].kind else { unreachable!() };
    let cmdline = Some("console=ttyS0".to_owned());
    found.boot = Some(node_files::OrphanBoot {
        has_kernel: true,
        has_initramfs: true,
        kernel_sha256: Some("a".repeat(64)),
        initramfs_sha256: Some("b".repeat(64)),
        cmdline,
        has_no_seed: true,
        has_screen: false,
        usb: Default::default(),
        smbios: None,
        limits: None,
        has_one_socket: false,
    });
    let (boot_id, seen) = (BootId(uuid(9)), Revision(3));
    let report = ReportFiles { node: NODE, boot_id, seen, present: Vec::new(), missing: Vec::new(), files };
    let entry = entry(Command::ReportFiles(report));
    assert_eq!(entry.proposal.command.needs_version(), 8);
    let committed = committed("entry-ReportFiles-boot.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn screen_of_an_orphan_needs_version_9_and_is_written_unchanged() {
    let mut files = files();
    let OrphanKind::Vm(found) = &mut files.orphans[0].kind else { unreachable!() };
    found.boot = Some(node_files::OrphanBoot { has_screen: true, ..Default::default() });
    let (boot_id, seen) = (BootId(uuid(9)), Revision(3));
    let report = ReportFiles { node: NODE, boot_id, seen, present: Vec::new(), missing: Vec::new(), files };
    super::screens::check("screen", Command::ReportFiles(report));
}

#[test]
fn restore_with_another_kernel_needs_version_8_and_is_written_unchanged() {
    let Command::RestoreTrash(restore) = commands().remove(2) else { unreachable!() };
    let (kernel, initramfs) = (Some(ImageId(uuid(61))), Some(ImageId(uuid(62))));
    let entry = entry(Command::RestoreTrash(RestoreTrash { kernel, initramfs, ..restore }));
    assert_eq!(entry.proposal.command.needs_version(), 8);
    let committed = committed("entry-RestoreTrash-kernel.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn snapshot_with_held_items_is_read_and_written_unchanged() {
    let cluster = super::samples().into_iter().take(1);
    let mut state = state_under(
        10,
        cluster.chain([networks::disk_image(), vm_actions::create(), volumes::local_volume(16)]),
    );
    for (hold, number) in
        [Hold::Open(1), Hold::Undoable(Timestamp(5)), Hold::Ended(Timestamp(5))].into_iter().zip(70..)
    {
        let held = TrashItem { hold: Some(hold), ..item(&state, number, Source::Volumes) };
        state.trash.insert(held.id, held);
    }
    super::cells::check("snapshot-held-trash.mp", &state);
}

#[test]
fn postponed_expiry_and_evictions_are_written_unchanged() {
    let cluster = super::samples().into_iter().take(1);
    let mut state = state_under(
        10,
        cluster.chain([networks::disk_image(), vm_actions::create(), volumes::local_volume(16)]),
    );
    let postponed = TrashItem { counts_from: Some(Timestamp(7)), ..item(&state, 70, Source::Volumes) };
    state.trash.insert(ITEM, postponed);
    let evictions = Evictions { last_at: Timestamp(5), names: vec!["web".into()], count: 1 };
    state.alerts.evictions.insert(NODE, evictions);
    check("snapshot-trash-evictions.mp", &state);
}

#[test]
fn reserved_quota_needs_version_9_and_is_written_unchanged() {
    let Command::RestoreTrash(restore) = commands().remove(2) else { unreachable!() };
    super::screens::check("reserved", Command::RestoreTrash(RestoreTrash { is_reserved: true, ..restore }));

    let cluster = super::samples().into_iter().take(1);
    let mut state = state_under(
        10,
        cluster.chain([networks::disk_image(), vm_actions::create(), volumes::local_volume(16)]),
    );
    state.trash.insert(ITEM, TrashItem { from_top: true, ..item(&state, 70, Source::Volumes) });
    let reserved = cell_vm::ReservedQuota { project: "default".into(), size: SIZE, at: Timestamp(5) };
    state.cells.reserved.insert(vm(), reserved);
    check("snapshot-reserved-quota.mp", &state);
}

#[test]
fn devices_and_identity_of_an_orphan_need_version_10_and_are_written_unchanged() {
    let mut files = files();
    let OrphanKind::Vm(found) = &mut files.orphans[0].kind else { unreachable!() };
    let (usb, smbios) = (vec!["printer".to_owned()], super::usb::identity());
    found.boot = Some(node_files::OrphanBoot { usb, smbios, ..Default::default() });
    let (boot_id, seen) = (BootId(uuid(9)), Revision(3));
    let report = ReportFiles { node: NODE, boot_id, seen, present: Vec::new(), missing: Vec::new(), files };
    let entry = entry(Command::ReportFiles(report));
    assert_eq!(entry.proposal.command.needs_version(), 10);
    let committed = committed("entry-ReportFiles-usb.mp", &entry.encode());
    assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
}

#[test]
fn limits_of_an_orphan_and_exclusion_of_a_trashed_volume_are_written_unchanged() {
    let cluster = super::samples().into_iter().take(1);
    let mut state = state_under(
        10,
        cluster.chain([networks::disk_image(), vm_actions::create(), volumes::local_volume(16)]),
    );
    let mut files = files();
    let OrphanKind::Vm(found) = &mut files.orphans[0].kind else { unreachable!() };
    let limits = Some(Box::new(holm_model::vm::GuestLimits { no_nested: true, ..Default::default() }));
    found.boot = Some(node_files::OrphanBoot { limits, has_one_socket: true, ..Default::default() });
    state.files.insert(NODE, files);
    let mut item = item(&state, 70, Source::Volumes);
    item.disks[0].volume.as_mut().unwrap().no_backup = true;
    state.trash.insert(ITEM, item);
    check("snapshot-trash-no-backup.mp", &state);
}

#[test]
fn snapshot_with_a_newer_item_is_read_and_written_unchanged() {
    let mut state = snapshot::decode(include_bytes!("../golden/snapshot-trash.mp")).unwrap();
    let id = *state.trash.keys().next().unwrap();
    state.trash.get_mut(&id).unwrap().is_newer = true;
    let bytes = snapshot::encode(&state);
    assert_eq!(snapshot::decode(&bytes).unwrap(), state);
    assert_eq!(committed("snapshot-newer-item.mp", &bytes), bytes);
}

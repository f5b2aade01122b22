//! Generates the commands of the trash, the reports of nodes about their files, and the decisions about orphans.

use holm_model::command::*;
use holm_model::node_files::{FoundDisk, NodeFiles, Orphan, OrphanKind, OrphanVm};
use holm_model::trash::TrashItem;
use holm_model::*;
use proptest::prelude::*;
use uuid::Uuid;

use crate::steps::vm_id;

/// One command. `target` chooses the VM, the volume or the item, and `variant` the node and the options.
#[derive(Clone, Copy, Debug)]
pub struct TrashStep {
    target: u8,
    action: u8,
    variant: u8,
}

pub fn step() -> impl Strategy<Value = TrashStep> {
    (0..8u8, 0..16u8, 0..12u8).prop_map(|(target, action, variant)| TrashStep { target, action, variant })
}

fn pick<T>(items: impl Iterator<Item = T>, number: u8) -> Option<T> {
    let mut items: Vec<T> = items.collect();
    (!items.is_empty()).then(|| items.swap_remove(usize::from(number) % items.len()))
}

fn content(item: &TrashItem) -> TrashContent {
    let disks = item.disks.iter().map(|disk| FoundDisk { id: disk.id, size_gib: disk.size_gib }).collect();
    TrashContent {
        id: item.id,
        disks,
        snapshots: item.snapshots.iter().map(|snapshot| snapshot.id).collect(),
    }
}

/// A VM, a volume and a snapshot, with and without records.
fn orphans(state: &State, vm: VmId, volume: VolumeId, variant: u8, n: u64) -> Vec<Orphan> {
    let orphan = |id: Uuid, kind| Orphan {
        id,
        kind,
        name: None,
        disks: vec![FoundDisk { id: DiskId(id), size_gib: 1 }],
        data_bytes: 0,
    };
    let found = OrphanVm {
        epoch: Epoch(state.revision),
        run: variant.is_multiple_of(2).then_some(3),
        is_foreign: variant == 5,
        is_incomplete: variant == 7,
        size: Some((1, 64)),
        volumes: vec![volume],
        snapshots: state.snapshots.keys().copied().take(2).collect(),
        boot: None,
    };
    vec![
        orphan(vm.0, OrphanKind::Vm(found)),
        orphan(volume.0, OrphanKind::Volume),
        orphan(Uuid::from_u128(u128::from(n) + 70_000), OrphanKind::Snapshot { vm }),
    ]
}

pub fn command(TrashStep { target, action, variant }: TrashStep, state: &State, n: u64) -> Command {
    let vm =
        pick(state.vms.values().filter(|vm| vm.claim.is_some()), target).map_or(vm_id(target), |vm| vm.id);
    let unknown = VolumeId(Uuid::from_u128(u128::from(n) + 80_000));
    let volume = pick(state.volumes.keys().copied().chain([unknown]), target).unwrap();
    let item = pick(state.trash.values(), target);
    let (id, holder) = item.map_or((TrashId::default(), NodeId(1)), |item| (item.id, item.node));
    let all_orphans =
        state.files.iter().flat_map(|(node, files)| files.orphans.iter().map(|orphan| (*node, orphan.id)));
    let (node, orphan) = pick(all_orphans, target).unwrap_or((NodeId(1), vm.0));
    let report = ReportTrash { node: holder, ..ReportTrash::default() };
    match action {
        0 => Command::PurgeVm(PurgeVm { vm, expected: None }),
        1 if variant < 6 => Command::PurgeVolume(DeleteVolume { id: volume, expected: None }),
        1 => Command::EmptyTrash(EmptyTrash { items: vec![id] }),
        2..=4 => Command::ReportTrash(ReportTrash {
            found: state.trash_on(holder).map(content).collect(),
            ..report
        }),
        5 if variant < 6 => Command::ReportTrash(ReportTrash { expired: vec![id], gone: vec![id], ..report }),
        5 => {
            let disks = [vm.into(), volume.into()]
                .map(|id| FoundDisk { id, size_gib: 1 })
                .into_iter()
                .skip(usize::from(variant % 2));
            let lost = TrashContent { id: TrashId(unknown.0), disks: disks.collect(), snapshots: Vec::new() };
            Command::ReportTrash(ReportTrash { found: vec![lost], ..report })
        }
        6..=9 => Command::RestoreTrash(RestoreTrash {
            is_reserved: false,
            kernel: None,
            initramfs: None,
            item: id,
            name: (variant % 3 == 1).then(|| format!("restored-{n}")),
            replaces: variant % 3 == 2,
            off: variant > 5,
            image: None,
            admitted: Some(state.revision),
        }),
        10 | 11 => {
            let node = pick(state.nodes.values(), variant).unwrap();
            let (present, missing) =
                if variant < 9 { (vec![vm], Vec::new()) } else { (Vec::new(), vec![vm]) };
            Command::ReportFiles(ReportFiles {
                node: node.id,
                boot_id: node.report.as_ref().map(|report| report.boot_id).unwrap_or_default(),
                seen: state.revision,
                present,
                missing,
                files: NodeFiles { orphans: orphans(state, vm, volume, variant, n), ..NodeFiles::default() },
            })
        }
        12..=14 => Command::AdoptOrphan(AdoptOrphan { node, orphan, name: None, vm: None }),
        _ => Command::DeleteOrphan(DeleteOrphan { node, orphan, force: variant < 6 }),
    }
}

//! Generated commands about local volumes. Their ids overlap with those of the shared volumes and of new VMs' volumes.

use holm_model::command::*;
use holm_model::*;
use proptest::prelude::*;

use crate::steps::{boot, judged, vm_id, volume_id};

pub fn command() -> impl Strategy<Value = Command> {
    let report = prop_oneof![
        (0..40u64).prop_map(|size_gib| VolumeReport::Present { size_gib }),
        Just(VolumeReport::Missing),
        Just(VolumeReport::Deleted),
        Just(VolumeReport::Failed { reason: "it failed".into() }),
    ];
    let volume = || (0..4u8).prop_map(volume_id);
    prop_oneof![
        4 => (0..4u8, 0..30u64).prop_map(|(v, size_gib)| Command::CreateLocalVolume(CreateLocalVolume {
            id: volume_id(v), name: format!("v{v}"), size_gib, no_backup: false,
        })),
        6 => (0..8u8, volume()).prop_map(|(vm, volume)| Command::AttachVolume(AttachVolume {
            vm: vm_id(vm), volume, admitted: judged(vm), expected: None,
        })),
        3 => (0..8u8, volume()).prop_map(|(vm, volume)| Command::DetachVolume(DetachVolume {
            vm: vm_id(vm), volume, expected: None,
        })),
        2 => (volume(), 0..60u8).prop_map(|(id, gib)| Command::ResizeVolume(ResizeVolume {
            id, size_gib: gib.into(), admitted: judged(gib), expected: None,
        })),
        1 => (volume(), any::<bool>()).prop_map(|(id, no_backup)| Command::SetVolumeBackup(SetVolumeBackup {
            id, no_backup, expected: None,
        })),
        1 => volume().prop_map(|id| Command::DeleteVolumeData(DeleteVolume { id, expected: None })),
        3 => (1..3u64, volume(), report).prop_map(|(node, volume, report)| Command::ReportVolume(ReportVolume {
            node: NodeId(node), boot_id: boot(0), volume, report,
        })),
    ]
}

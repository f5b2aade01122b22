//! Clones, images of VMs, rebuilds and rescues: a sample of each command, with every field.

use holm_model::command::*;
use holm_model::*;

use super::{uuid, vm};

pub fn commands() -> Vec<Command> {
    let (snapshot, image) = (Some(SnapshotId(uuid(90))), ImageId(uuid(60)));
    let (admitted, expected) = (Some(Revision(2)), Some(Revision(3)));
    vec![
        Command::CloneVm(CloneVm {
            id: VmId(uuid(95)),
            name: "web2".into(),
            source: vm(),
            snapshot,
            off: true,
            runs_user_data: true,
            admitted,
            expected,
        }),
        Command::CreateVmImage(CreateVmImage {
            id: image,
            name: "golden".into(),
            vm: vm(),
            snapshot,
            expected,
            properties: Default::default(),
        }),
        Command::VmImageStored(VmImageStored {
            operation: OperationId(uuid(91)),
            node: NodeId(1),
            size_bytes: 1 << 30,
            sha256: "ab".repeat(32),
        }),
        Command::RebuildVm(RebuildVm { vm: vm(), image, expected }),
        Command::SetVmRescue(SetVmRescue { vm: vm(), image: Some(image), admitted, expected }),
    ]
}

//! Generates the commands that clone, rebuild and rescue VMs, and make images of them.

use holm_model::command::*;
use holm_model::operation::JobResult;
use holm_model::*;
use proptest::prelude::*;

use crate::steps::{image_id, judged, vm_id};

/// One command about a placed VM. `variant` chooses the new record and the options.
#[derive(Clone, Copy, Debug)]
pub struct CopyStep {
    vm: u8,
    action: u8,
    variant: u8,
}

pub fn step() -> impl Strategy<Value = CopyStep> {
    (0..8u8, 0..9u8, 0..8u8).prop_map(|(vm, action, variant)| CopyStep { vm, action, variant })
}

pub fn command(step: CopyStep, state: &State) -> Command {
    let CopyStep { vm, action, variant } = step;
    let placed: Vec<_> = state.vms.values().filter(|vm| vm.claim.is_some()).collect();
    let record = placed.get(usize::from(vm) % placed.len().max(1));
    let node = record.and_then(|vm| vm.claim.as_ref()).map_or(NodeId(1), |claim| claim.node);
    let operation = record.and_then(|vm| vm.operation).unwrap_or_default();
    let is_odd = variant % 2 == 1;
    let snapshot = record.and_then(|vm| vm.snapshots.ids.first().copied()).filter(|_| is_odd);
    let (vm, image) = (record.map_or(vm_id(vm), |vm| vm.id), image_id(variant % 3));
    let (admitted, expected) = (judged(variant), None);
    match action {
        0 | 1 => Command::CloneVm(CloneVm {
            id: vm_id(variant),
            name: format!("vm{variant}"),
            source: vm,
            snapshot,
            off: variant % 3 == 0,
            runs_user_data: is_odd,
            admitted,
            expected,
        }),
        2 => Command::CreateVmImage(CreateVmImage {
            id: image,
            name: format!("i{variant}"),
            vm,
            snapshot,
            expected,
            properties: Default::default(),
        }),
        3 => Command::VmImageStored(VmImageStored {
            operation,
            node,
            size_bytes: 1 << 30,
            sha256: "b".repeat(64),
        }),
        4 => Command::RebuildVm(RebuildVm { vm, image, expected }),
        5 => Command::SetVmRescue(SetVmRescue { vm, image: Some(image), admitted, expected }),
        6 => Command::SetVmRescue(SetVmRescue { vm, image: None, admitted, expected }),
        7 => Command::FinishJob(FinishJob { operation, node, result: JobResult::Done }),
        _ => Command::CancelOperation(CancelOperation {
            operation,
            force: true,
            damaged_input: false,
            expected,
        }),
    }
}

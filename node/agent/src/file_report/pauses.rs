//! Estimates for how long a snapshot or a backup would pause each guest of this node.

use std::collections::BTreeMap;

use holm_model::node_files::ExpectedPauses;
use holm_model::pauses::{expected, rounded_s};
use holm_model::version::Feature;
use holm_model::vm::Vm;
use holm_model::{DiskId, NodeId, State, VmId};
use holm_vmm::Storage;
use holm_vmm::storage::Error;

/// The VMs with a pause of a second or more. A VM whose files cannot be read keeps its estimate.
pub fn estimate(
    storage: &Storage,
    state: &State,
    node: NodeId,
    can_reflink: bool,
) -> BTreeMap<VmId, ExpectedPauses> {
    let of_vm = |vm: &Vm| {
        let reported = expected(state, vm).unwrap_or_default();
        let pause_s = |disks: Vec<DiskId>, reported_s| {
            Ok::<_, Error>(rounded_s(
                storage.cost_with(vm.id, &disks, can_reflink)?.capture_pause_ms(),
                reported_s,
            ))
        };
        let all = Vec::from_iter(state.local_disks_of(vm).iter().map(|disk| disk.id));
        let saved = Vec::from_iter(all.iter().copied().filter(|disk| !is_left_out(state, *disk)));
        let pauses = ExpectedPauses {
            snapshot_s: pause_s(all, reported.snapshot_s).unwrap_or(reported.snapshot_s),
            backup_s: pause_s(saved, reported.backup_s).unwrap_or(reported.backup_s),
        };
        (pauses != ExpectedPauses::default()).then_some((vm.id, pauses))
    };
    if state.supports(Feature::Pauses) {
        state.vms_on(node).filter_map(of_vm).collect()
    } else {
        BTreeMap::new()
    }
}

/// Whether backups leave out the same volumes.
pub fn has_same_exclusions(before: &State, now: &State) -> bool {
    fn excluded(state: &State) -> impl Iterator<Item = holm_model::VolumeId> {
        state.volumes.values().filter(|volume| volume.no_backup).map(|volume| volume.id)
    }
    before.volumes.ptr_eq(&now.volumes) || excluded(before).eq(excluded(now))
}

fn is_left_out(state: &State, disk: DiskId) -> bool {
    state.volumes.get(&holm_model::VolumeId(disk.0)).is_some_and(|volume| volume.no_backup)
}

//! Finds the files on this node that no record explains.

use holm_model::node_files::{FoundDisk, Orphan, OrphanBoot, OrphanKind, OrphanVm};
use holm_model::trash::Source;
use holm_model::version::Feature;
use holm_model::vm::{Claim, Vm, VmStatus};
use holm_model::{DiskId, Epoch, NodeId, Revision, SnapshotId, State, VmId, VolumeId};
use holm_node_base::app::App;
use holm_vmm::hypervisor::Observation;
use holm_vmm::storage::Error;
use uuid::Uuid;

use crate::orphans::stray;
use crate::plan::{alive, is_foreign};
use crate::volumes::is_explained;

/// The orphans by `state`. Blocks. The entries of VMs are complete after [`observe_guests`].
pub fn find(app: &App, state: &State) -> Result<Vec<Orphan>, Error> {
    let (storage, me) = (app.hypervisor.storage(), app.raft.node_id());
    let (mut orphans, mut serials, mut partial) = (Vec::new(), Vec::new(), Vec::new());
    for vm in storage.vms()? {
        let Ok(Some((epoch, is_released))) = storage.epoch_of(vm) else { continue };
        if is_placed(state, me, vm, epoch, is_released) {
            continue;
        }
        let found = storage.found_vm(vm)?;
        let is_incomplete = storage.is_incomplete(vm, epoch);
        // The volumes of an unfinished transfer belong to its directory, so that they cannot be adopted by themselves.
        let mut disks = Vec::from_iter(found.root);
        for disk in if is_incomplete { storage.transferred_volumes(vm)? } else { Vec::new() } {
            if !is_explained(state, me, disk) {
                disks.extend(storage.found_volume(disk)?);
                partial.push(disk);
            }
        }
        let kind = OrphanKind::Vm(OrphanVm {
            epoch,
            run: None,
            is_foreign: false,
            is_incomplete,
            size: found.size,
            volumes: found.volumes.iter().map(|(id, _)| *id).collect(),
            snapshots: found.snapshots,
            boot: found
                .boot
                .filter(|_| state.supports(Feature::BootOptions) && !state.vms.contains_key(&vm))
                .map(|boot| OrphanBoot {
                    has_screen: boot.has_screen && state.supports(Feature::Screen),
                    usb: if state.supports(Feature::Usb) { boot.usb } else { Vec::new() },
                    smbios: boot.smbios.filter(|_| state.supports(Feature::Smbios)),
                    limits: boot.limits.filter(|_| state.supports(Feature::GuestLimits)),
                    has_one_socket: boot.has_one_socket && state.supports(Feature::OneSocket),
                    ..boot
                }),
        });
        orphans.push(Orphan { name: found.name, ..orphan(vm.0, kind, disks) });
        serials.extend(found.volumes);
    }
    let copies = storage.found_copies()?;
    for copy in copies.iter().filter(|copy| copy.root.is_some()) {
        let began = app.mirrors.drbd.resource(copy.vm).mirror_of_copy().ok().flatten().unwrap_or_default();
        if !has_copy(state, me, copy.vm, began) {
            orphans.push(orphan(copy.vm.0, OrphanKind::Copy { began }, copy.root));
        }
    }
    let is_part =
        |disk: &DiskId| partial.contains(disk) || copies.iter().any(|copy| copy.disks.contains(disk));
    for disk in
        storage.volumes()?.into_iter().filter(|disk| !is_explained(state, me, *disk) && !is_part(disk))
    {
        let users =
            state.vms_on(me).filter_map(|vm| storage.found_vm(vm.id).ok()).flat_map(|found| found.volumes);
        let name = serials
            .iter()
            .cloned()
            .chain(users)
            .find(|(id, _)| id.0 == disk.0)
            .and_then(|(_, serial)| serial);
        let file = storage.found_volume(disk)?;
        orphans.extend(file.map(|file| Orphan { name, ..orphan(disk.0, OrphanKind::Volume, Some(file)) }));
    }
    for vm in state.vms_on(me).filter(|vm| vm.operation.is_none() && vm.status != VmStatus::Deleting) {
        let is_own = orphans.iter().all(|orphan| orphan.id != vm.id.0);
        for snapshot in
            storage.snapshots(vm.id)?.into_iter().filter(|id| is_own && !has_snapshot(state, me, vm.id, *id))
        {
            let (disks, data_bytes) = storage.found_snapshot(vm.id, snapshot)?;
            orphans
                .push(Orphan { data_bytes, ..orphan(snapshot.0, OrphanKind::Snapshot { vm: vm.id }, disks) });
        }
    }
    Ok(orphans)
}

/// Adds whether each orphaned VM runs. Leaves out those that their worker is about to remove, because they hold nothing.
pub async fn observe_guests(app: &App, orphans: &mut Vec<Orphan>) {
    for mut orphan in std::mem::take(orphans) {
        if let OrphanKind::Vm(found) = &mut orphan.kind {
            let vm = VmId(orphan.id);
            let observed = app.hypervisor.observe(vm).await;
            let Observation::Known(here) = &observed else { continue };
            found.run = alive(&here.state).then_some(here.run);
            found.is_foreign = is_foreign(app.raft.identity().cluster, here);
            let is_stray = stray(&app.raft.state().state, app.raft.node_id(), vm, &observed).is_some();
            let is_kept =
                found.is_foreign || is_stray || here.released && app.hypervisor.storage().has_guest_data(vm);
            if here.epoch != found.epoch || !is_kept {
                continue;
            }
        }
        orphans.push(orphan);
    }
}

/// Whether a later `state` has no record of the orphan either.
pub fn is_still_unexplained(state: &State, me: NodeId, orphan: &Orphan) -> bool {
    !match &orphan.kind {
        OrphanKind::Vm(found) => is_placed(state, me, VmId(orphan.id), found.epoch, true),
        OrphanKind::Copy { began } => has_copy(state, me, VmId(orphan.id), *began),
        OrphanKind::Volume => is_explained(state, me, VolumeId(orphan.id).into()),
        OrphanKind::Snapshot { vm } => has_snapshot(state, me, *vm, SnapshotId(orphan.id)),
    }
}

/// Whether a claim, a reservation or a pending item explains the directory of `epoch`.
fn is_placed(state: &State, me: NodeId, vm: VmId, epoch: Epoch, is_released: bool) -> bool {
    let explains = |record: &Vm| {
        let is_ending =
            matches!(record.status, VmStatus::Build | VmStatus::Deleting) || record.recovery.vacate.is_some();
        let is_own = |claim: &Claim| claim.node == me && claim.epoch == epoch;
        let is_adopting =
            record.root.adopted_from == Some(epoch) && record.claim.as_ref().is_some_and(|it| it.node == me);
        record.claim.as_ref().is_some_and(is_own) && (!is_released || is_ending || record.mirror.is_some())
            || record.destination.as_deref().is_some_and(is_own)
            || is_adopting
    };
    state.vms.get(&vm).is_some_and(explains) || state.trash_of_placement(vm, me, epoch).is_some()
}

fn has_copy(state: &State, me: NodeId, vm: VmId, began: Revision) -> bool {
    let mirror = state.vms.get(&vm).and_then(|vm| vm.mirror.as_ref());
    mirror.is_some_and(|mirror| mirror.has_member(me) || mirror.record.in_doubt)
        || state.pending_trash_on(me).any(|item| item.source == Source::Copy { vm, began })
}

fn has_snapshot(state: &State, me: NodeId, vm: VmId, snapshot: SnapshotId) -> bool {
    state.snapshots.contains_key(&snapshot)
        || state.pending_trash_on(me).any(|item| {
            item.source == Source::Snapshot { vm, snapshot }
                || item.snapshots.iter().any(|it| it.id == snapshot)
        })
}

fn orphan(id: Uuid, kind: OrphanKind, disks: impl IntoIterator<Item = FoundDisk>) -> Orphan {
    Orphan { id, kind, name: None, disks: disks.into_iter().collect(), data_bytes: 0 }
}

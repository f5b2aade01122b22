//! Translates a mirror into the disks and the connection of this node's DRBD resource.

use std::net::SocketAddr;

use holm_model::disk_faults::has_root_disk;
use holm_model::image::ImageKind;
use holm_model::mirror::record::CopyState;
use holm_model::mirror::{Mirror, MirroredDisk, Stage};
use holm_model::secret::Digest;
use holm_model::vm::Vm;
use holm_model::{DiskId, NodeId, State};
use holm_node_base::app::App;
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::drbd::{Content, LaidOutDisk, Layout, Observed, Origin, Peer};

use crate::images::Images;
use crate::replication_link;

/// The layout of `mirror` on this node. Fetches the VM's image if the root disk is to be made from it.
///
/// # Errors
/// Why the resource cannot be attached yet.
pub async fn layout(
    app: &App,
    images: &Images,
    state: &State,
    (vm, mirror): (&Vm, &Mirror),
    observed: &Observed,
) -> Result<Layout, String> {
    let cluster = app.raft.identity().cluster;
    if observed.home.as_ref().is_some_and(|home| home.cluster != cluster) {
        return Err("the directory for the copy belongs to another cluster".to_owned());
    }
    let is_dropped =
        mirror.record.pair(app.raft.node_id()).is_some_and(|(own, _)| own.state == CopyState::Dropped);
    let mut disks = Vec::new();
    for &MirroredDisk { id, number, size_gib, lineage, stage } in &mirror.disks {
        if app.mirrors.is_used_by_other(vm.id, id) {
            return Err("one of the volumes is still part of another VM's copy".to_owned());
        }
        let is_stored = observed.home.as_ref().is_some_and(|home| home.disks.contains(&(id, lineage)));
        let is_root = id == DiskId::from(vm.id);
        let origin = match stage {
            Stage::Seeding { is_forced: false } if is_root && needs_new_root(app, state, vm) => {
                Origin::Own { create: Some(root_content(images, state, vm).await?) }
            }
            Stage::Seeding { .. } => Origin::Own { create: None },
            Stage::Pristine if is_dropped && !is_stored && is_root => {
                Origin::Same(root_content(images, state, vm).await?)
            }
            Stage::Pristine if is_dropped && !is_stored => Origin::Same(Content::Blank),
            Stage::Pristine | Stage::InUse => Origin::Empty,
        };
        disks.push(LaidOutDisk { id, number, size_gib, lineage, origin });
    }
    let resync_rate_bytes_per_s = state.policy.replication.resync_rate_bytes_per_s;
    Ok(Layout { cluster, began: mirror.began, slot: mirror.slot, disks, resync_rate_bytes_per_s })
}

/// Whether the root disk is missing because it has yet to be made. Making a lost disk from the image would overwrite the other
/// copy too.
fn needs_new_root(app: &App, state: &State, vm: &Vm) -> bool {
    !has_root_disk(state, vm) && !app.hypervisor.storage().root_path(vm.id).exists()
}

async fn root_content(images: &Images, state: &State, vm: &Vm) -> Result<Content, String> {
    let image = state.images.get(&vm.spec.image).ok_or("the VM's image no longer exists")?;
    // Such a VM never runs on this disk, because its restore either replaces the disk or deletes the VM.
    // A lost VM must get its data even if its image is lost too.
    let is_lost = holm_model::lost_disks::awaits_restore(state, vm);
    let awaits_root = state
        .awaited_restore(vm)
        .is_some_and(|(_, it)| (it.created_vm || is_lost) && it.request.disk_sha256.is_some());
    if image.kind == ImageKind::Kernel || awaits_root && !state.holds_image(image) {
        return Ok(Content::Blank);
    }
    let path = images.ensure(image, |_| async {}).await;
    path.map(Content::Image).map_err(|error| format!("cannot get the VM's image: {}", chain(&error)))
}

/// The connection to the member on `node`.
///
/// # Errors
/// Why the transport is not ready.
pub fn peer(app: &App, state: &State, (vm, mirror): (&Vm, &Mirror), node: NodeId) -> Result<Peer, String> {
    let (local, remote) = replication_link::ends(app, state, node)?;
    // A port is reused, and an absent node may still listen for an earlier mirror. The secret keeps the two apart.
    let name = format!("{} {} {}", app.raft.identity().cluster, vm.id, mirror.began);
    let secret = Digest::of(name.as_bytes()).to_string()[..32].to_owned();
    let at = |address| SocketAddr::new(address, mirror.port());
    Ok(Peer { node, local: at(local), remote: at(remote), secret })
}

/// Whether `connected` must end, because the transport or an address has changed.
pub fn is_outdated(app: &App, state: &State, connected: &Peer) -> bool {
    let (local, remote) = (connected.local.ip(), connected.remote.ip());
    !replication_link::is_allowed(state, local, remote)
        || replication_link::ends(app, state, connected.node).is_ok_and(|ends| ends != (local, remote))
}

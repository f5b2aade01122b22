//! Decides which nodes hold an image, and when a copy may be given up.

use std::collections::BTreeSet;

use crate::records::image::{Image, ImageKind};
use crate::records::vm::{Availability, DiskLoss};
use crate::state::replicated::State;
use crate::values::id::{ImageId, NodeId};
use crate::values::secret::Digest;
use crate::values::version::Feature;

const COPIES: usize = 3;

/// The nodes that keep an image even while no VM uses it. Each image ranks the nodes differently, and a new node moves few images.
pub fn keepers(state: &State, image: &Image) -> Vec<NodeId> {
    let mut hosts: Vec<NodeId> =
        state.nodes.values().filter(|node| !node.witness).map(|node| node.id).collect();
    if hosts.len() > COPIES {
        hosts.sort_by_cached_key(|node| Digest::of(format!("{} {node}", image.sha256).as_bytes()));
        hosts.truncate(COPIES);
    }
    hosts
}

/// The images that `node` must hold.
pub fn needed_on(state: &State, node: NodeId) -> BTreeSet<ImageId> {
    // Earlier releases expect every node to hold every image.
    if !state.supports(Feature::SiteFiles) || state.nodes.values().all(|node| node.witness) {
        return state.images.keys().copied().collect();
    }
    if state.nodes.get(&node).is_none_or(|node| node.witness) {
        return state.running_upgrade().map(|run| run.order.image).into_iter().collect();
    }
    let is_kept = |image: &&Image| image.kind == ImageKind::Kernel || keepers(state, image).contains(&node);
    let mut needed: BTreeSet<ImageId> = state.images.values().filter(is_kept).map(|image| image.id).collect();
    for vm in state.vms.values() {
        let is_here = vm.claim.as_ref().is_some_and(|claim| claim.node == node)
            || vm.destination.as_ref().is_some_and(|destination| destination.node == node);
        // Such a VM is built from its image on any node, while other nodes are down.
        let may_fail_over = vm.spec.availability == Availability::Failover
            && (vm.spec.policies.disk_loss == DiskLoss::Recreate || vm.spec.size.disk_gib == 0);
        if is_here || may_fail_over {
            needed.insert(vm.spec.image);
            needed.extend(vm.installer());
        }
        needed.extend(vm.isos().filter(|_| is_here));
        if is_here && (vm.rescue.is_some() || vm.operation.is_some()) {
            needed.extend(state.images.keys().filter(|id| state.needs_other_image(vm, **id)));
        }
    }
    let is_held = |id: &ImageId| state.images.get(id).is_some_and(|image| image.holders.contains(&node));
    needed.extend(state.volumes.values().filter_map(|volume| volume.file.image).filter(is_held));
    needed
}

/// Whether `node` may give up its copy: it does not need it, and all keepers are up and have theirs.
pub fn may_evict(state: &State, image: &Image, node: NodeId) -> bool {
    let has_copy = |keeper: &NodeId| image.holders.contains(keeper) && state.nodes[keeper].up;
    !needed_on(state, node).contains(&image.id) && keepers(state, image).iter().all(has_copy)
}

/// The images that VMs, their snapshots, volumes and site files refer to, and the releases in use.
pub fn in_use(state: &State) -> BTreeSet<ImageId> {
    let of_vms = state
        .vms
        .values()
        .flat_map(|vm| vm.spec.images().chain(vm.isos()).chain(vm.rescue.map(|it| it.image)));
    let of_snapshots = state.snapshots.values().map(|snapshot| snapshot.image);
    let of_volumes = state.volumes.values().filter_map(|volume| volume.file.image);
    let of_trash = state.trash.values().filter_map(|item| item.vm.as_ref()).flat_map(|vm| vm.spec.images());
    let owned = state.fleet.sites.values().flat_map(|site| site.owned.values());
    let of_sites = owned.filter_map(|owned| owned.id.as_ref()?.parse::<ImageId>().ok());
    // A spare gets the release that the nodes run.
    let is_run = |release: &str| state.nodes.values().any(|node| node.release() == Some(release));
    let releases =
        state.images.values().filter(|image| image.release().is_some_and(is_run)).map(|image| image.id);
    of_vms
        .chain(releases.chain(state.running_upgrade().map(|run| run.order.image)))
        .chain(of_snapshots)
        .chain(of_volumes)
        .chain(of_trash)
        .chain(of_sites)
        .filter(|id| state.images.contains_key(id))
        .collect()
}

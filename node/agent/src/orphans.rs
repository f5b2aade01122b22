//! VMs found on this host that its cluster does not know, such as those of a data directory that came from another cluster,
//! or of entries that the cluster has lost: they are reported to the operator and left alone.

use std::collections::BTreeMap;
use std::path::PathBuf;

use holm_model::node::ORPHANS_MAX;
use holm_model::{ClusterId, Message, NodeId, State, VmId, codes};
use holm_vmm::hypervisor::Observation;
use parking_lot::{Mutex, MutexGuard};

use super::plan::{alive, is_foreign};

/// The orphans found so far, with what is known of each.
#[derive(Debug, Default)]
pub struct Orphans {
    found: Mutex<BTreeMap<VmId, Message>>,
    /// The files of volumes that have no record on this node.
    volumes: Mutex<Vec<PathBuf>>,
}

impl Orphans {
    /// Records an observation of `vm`, with the reason if it is [`stray`]. True if it changes the list of orphans.
    pub fn note(&self, cluster: ClusterId, stray: Option<Message>, vm: VmId, observed: &Observation) -> bool {
        // A VM that cannot be observed changes nothing.
        if matches!(observed, Observation::Unknown { .. }) {
            return false;
        }
        let mut found = self.found();
        match describe(cluster, stray, observed) {
            Some(description) => {
                let is_new = !found.contains_key(&vm);
                found.insert(vm, description);
                is_new
            }
            None => {
                found.remove(&vm);
                false
            }
        }
    }

    /// The orphans for the node's report, no more than it may hold.
    pub fn to_report(&self) -> BTreeMap<VmId, Message> {
        self.found().iter().take(ORPHANS_MAX).map(|(vm, description)| (*vm, description.clone())).collect()
    }

    pub fn set_volumes(&self, mut files: Vec<PathBuf>) {
        files.sort();
        *self.volumes.lock() = files;
    }

    pub fn volumes(&self) -> Vec<PathBuf> {
        self.volumes.lock().clone()
    }

    fn found(&self) -> MutexGuard<'_, BTreeMap<VmId, Message>> {
        self.found.lock()
    }
}

/// Why the cluster cannot tell what became of the placement that is here, if it cannot: its disks may be the VM's only ones.
pub fn stray(state: &State, me: NodeId, vm: VmId, observed: &Observation) -> Option<Message> {
    let Observation::Known(here) = observed else { return None };
    if is_discarded(state, me, vm, observed) {
        return None;
    }
    if state.is_lost(here.epoch) {
        return Some(codes::orphan_of_lost_entry(&here.epoch));
    }
    let record = state.vms.get(&vm);
    if record.is_none() && !here.released && state.is_uncertain(here.epoch) {
        return Some(codes::orphan_deleted_meanwhile(&here.epoch));
    }
    let claim = record.and_then(|vm| vm.claim.as_ref())?;
    // Each claim is on one node.
    let is_of_another = claim.epoch == here.epoch && claim.node != me;
    is_of_another.then(|| codes::orphan_of_former_node(&here.epoch))
}

/// Whether the placement that is here has ended, and the trash has an item for its files.
pub fn is_discarded(state: &State, me: NodeId, vm: VmId, observed: &Observation) -> bool {
    let Observation::Known(here) = observed else { return false };
    let mut claims = state.vms.get(&vm).into_iter().flat_map(|record| &record.claim);
    state.trash_of_placement(vm, me, here.epoch).is_some()
        && !claims.any(|claim| (claim.node, claim.epoch) == (me, here.epoch))
}

/// Describes an orphan; none for a VM that this cluster placed.
fn describe(cluster: ClusterId, stray: Option<Message>, observed: &Observation) -> Option<Message> {
    let Observation::Known(instance) = observed else { return None };
    let origin = match is_foreign(cluster, instance) {
        true => codes::orphan_of_other_cluster(&instance.cluster?, &instance.epoch),
        false => stray?,
    };
    Some(if alive(&instance.state) { codes::orphan_running(&origin) } else { codes::orphan_stopped(&origin) })
}

#[cfg(test)]
mod tests {
    use holm_model::{Epoch, Revision};
    use holm_vmm::hypervisor::{Instance, InstanceState};
    use uuid::Uuid;

    use super::*;

    fn cluster(n: u128) -> ClusterId {
        ClusterId(Uuid::from_u128(n))
    }

    fn running(placed_by: Option<ClusterId>) -> Observation {
        Observation::Known(Instance {
            epoch: Epoch(Revision(7)),
            released: false,
            cluster: placed_by,
            bound: false,
            run: 1,
            boot_id: None,
            armed: None,
            can_arm: true,
            paused_by_user: false,
            sealed_for: None,
            state: InstanceState::Running,
        })
    }

    #[test]
    fn only_vms_of_another_cluster_are_orphans() {
        let orphans = Orphans::default();
        let vm = VmId(Uuid::from_u128(1));
        for observed in [running(None), running(Some(cluster(1))), Observation::Absent] {
            assert!(!orphans.note(cluster(1), None, vm, &observed), "{observed:?}");
        }
        assert!(orphans.to_report().is_empty());
        assert!(orphans.note(cluster(1), None, vm, &running(Some(cluster(2)))));
        assert!(!orphans.note(cluster(1), None, vm, &running(Some(cluster(2)))), "told once");
        let told = orphans.to_report();
        assert_eq!(told[&vm], codes::orphan_running(&codes::orphan_of_other_cluster(&cluster(2), &7)));
        orphans.note(cluster(1), None, vm, &Observation::Absent);
        assert!(orphans.to_report().is_empty(), "somebody removed it");
    }

    #[test]
    fn vm_of_a_lost_entry_is_an_orphan() {
        let orphans = Orphans::default();
        let vm = VmId(Uuid::from_u128(1));
        assert!(orphans.note(
            cluster(1),
            Some(codes::orphan_of_lost_entry(&7)),
            vm,
            &running(Some(cluster(1)))
        ));
        let told = orphans.to_report();
        assert_eq!(told[&vm], codes::orphan_running(&codes::orphan_of_lost_entry(&7)));
    }

    #[test]
    fn a_report_names_no_more_than_it_may_hold() {
        let orphans = Orphans::default();
        for n in 0..100 {
            orphans.note(cluster(1), None, VmId(Uuid::from_u128(n)), &running(Some(cluster(2))));
        }
        assert_eq!(orphans.to_report().len(), 64);
    }
}

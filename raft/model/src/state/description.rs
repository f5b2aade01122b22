//! Builds the description of a VM from its records.

use crate::records::description::VmDescription;
use crate::records::disk_snapshot::VmSnapshots;
use crate::records::vm::{Origin, Power, Vm, WantPower};
use crate::state::replicated::State;
use crate::values::version::Feature;

impl State {
    /// The settings of `vm`. Add a new field of [`Vm`] to the description if a user chooses its value and expects to keep it.
    pub fn describe(&self, vm: &Vm) -> VmDescription {
        let Vm {
            id,
            project,
            name,
            spec,
            metadata,
            origin,
            recovery,
            power: Power { want, run, stop: _ },
            snapshots: VmSnapshots { schedule, ids: _, last_number: _ },
            // The status of the guest.
            paused: _,
            status: _,
            task_state: _,
            fault: _,
            observed: _,
            rescue: _,
            iso: _,
            second_iso: _,
            screen: _,
            has_failed_rebuild: _,
            kept_width: _,
            readiness: _,
            // The placement and the disks.
            root: _,
            claim: _,
            destination: _,
            handed_over: _,
            excluded: _,
            refusals: _,
            batch: _,
            reserved: _,
            decision: _,
            waiting_since: _,
            mirror: _,
            from_top: _,
            // Unfinished work.
            operation: _,
            restored: _,
            pending: _,
            clone_of: _,
            unconfirmed: _,
            // The history of the record.
            created_at: _,
            updated_at: _,
            revision: _,
        } = vm;
        let excluded =
            self.local_volumes_of(vm).filter(|(it, _)| it.no_backup && self.supports(Feature::IncompleteVms));
        VmDescription {
            id: *id,
            project: project.clone(),
            name: name.clone(),
            spec: spec.clone(),
            metadata: metadata.clone(),
            ports: self.ports_of(*id).to_vec(),
            seed: self.seeds.get(id).cloned(),
            snapshot_schedule: schedule.as_ref().map(|schedule| schedule.settings()),
            origin: origin.as_deref().cloned().unwrap_or_default(),
            is_on: *want == WantPower::On || vm.recovery.retry_at.is_some(),
            has_booted: *run > 0 || origin.as_deref().is_some_and(|origin| !self.is_mere_succession(origin)),
            hold: recovery.hold.clone(),
            excluded_volumes: excluded.map(|(volume, _)| volume.id).collect(),
        }
    }

    /// Whether a VM has `origin` only because it has replaced others, and not because it got a used disk.
    fn is_mere_succession(&self, origin: &Origin) -> bool {
        let is_replaced =
            origin.predecessors.first().is_some_and(|it| self.vault.replaced.contains_key(&it.vm));
        is_replaced && origin.instance_id.is_none() && !origin.skips_user_data
    }
}

//! Predicts the result for a VM of the permanent loss of its node, of that node's disk, and of the whole site.
//!
//! A protection counts only if the state shows that it would work now.

mod backups;
mod failover;
mod prospect;

use holm_model::accepted_risk::{DataAtRisk, LossKind, Weakness};
use holm_model::disk_faults::missing_disk;
use holm_model::names::qualified_name;
use holm_model::vm::{Availability, Vm, WantPower};
use holm_model::volume::Volume;
use holm_model::{State, Timestamp};
use holm_wording::Worded;

use self::backups::Catalog;
use self::failover::{Failovers, has_two_current_copies};
pub use self::prospect::{Prospect, Return};
use crate::questions::what_if::Voters;

/// Assesses the VMs of one state, and shares the expensive steps between them.
pub struct Assessor<'a> {
    state: &'a State,
    catalog: Catalog<'a>,
    failovers: Failovers<'a>,
}

impl<'a> Assessor<'a> {
    pub fn new(state: &'a State, voters: &'a Voters, now: Timestamp) -> Self {
        Self { state, catalog: Catalog::new(state, now), failovers: Failovers::new(state, voters) }
    }

    pub fn assess(&mut self, vm: &Vm, loss: LossKind) -> Prospect {
        let mut prospect = match loss {
            LossKind::Node | LossKind::Disk => self.within_site(vm, loss),
            LossKind::Site => self.catalog.best(vm, loss),
        };
        let volumes = vm.spec.volumes.iter().filter_map(|id| self.state.volumes.get(id));
        for volume in volumes.filter(|volume| !volume.is_local()) {
            add_shared_volume(&mut prospect, volume, loss);
        }
        prospect.reasons.extend(missing_disk(self.state, vm).map(|fault| fault.worded()));
        prospect
    }

    /// The result for a volume that no VM's backup includes.
    pub fn assess_volume(&self, volume: &Volume, loss: LossKind) -> Prospect {
        if volume.is_local() {
            return self.catalog.best_of_volume(volume, loss);
        }
        let data = if loss == LossKind::Site { DataAtRisk::All } else { DataAtRisk::Nothing };
        let mut prospect = Prospect::losing(data);
        add_shared_volume(&mut prospect, volume, loss);
        prospect
    }

    fn within_site(&mut self, vm: &Vm, loss: LossKind) -> Prospect {
        let has_copy = has_two_current_copies(self.state, vm);
        let keeps_data = has_copy || self.state.local_disks_of(vm).is_empty();
        let mut prospect =
            if keeps_data { Prospect::losing(DataAtRisk::Nothing) } else { self.catalog.best(vm, loss) };
        if vm.spec.availability != Availability::Failover {
            let name = qualified_name(&vm.project, &vm.name);
            prospect.note(format!(
                "the VM is pinned to its node. For failover with its disks, run `holm vm set {name} --copies 2`"
            ));
        } else if vm.power.want != WantPower::On {
            prospect.note("the VM is off, and would stay off");
        } else if loss == LossKind::Disk && !vm.spec.policies.is_replicated {
            prospect.note("a VM without a second copy does not fail over while its node still responds");
        } else if let Some(obstacle) = self.failovers.obstacle(vm) {
            // A failed disk can hold the node's system too, so it needs all that a failed node needs.
            prospect.weaken(Weakness::NoFailover, obstacle);
        } else if keeps_data {
            prospect.returns = Return::ByItself;
        } else {
            prospect.returns = Return::WithNewDisk;
            prospect.note(
                "the VM would start with a new root disk from its image. Only a restore brings its data back",
            );
        }
        if matches!(prospect.returns, Return::ByItself | Return::WithNewDisk) {
            for (device, node) in self.failovers.lost_usb_devices(vm) {
                let reason = format!(
                    "the VM would fail over to node `{node}` without its USB device `{device}`. Plug an equal device into \
                     that node, and check with `holm usb list` that it matches"
                );
                prospect.weaken(Weakness::MissingUsbDevice, reason);
            }
        }
        prospect
    }
}

fn add_shared_volume(prospect: &mut Prospect, Volume { id, name, .. }: &Volume, loss: LossKind) {
    if loss == LossKind::Site {
        prospect.loses_disk((*id).into(), 0);
        prospect.note(format!("the shared volume `{name}` is not in any backup. Back it up on its storage"));
    } else {
        prospect.note(format!("this assumes that the storage of the shared volume `{name}` is not affected"));
    }
}

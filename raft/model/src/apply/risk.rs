//! Records and revokes the acceptance of a VM's risks.

use std::collections::BTreeMap;

use crate::apply::context::{Cx, invalid};
use crate::command::RiskChange;
use crate::records::accepted_risk::{AcceptedRisk, DataAtRisk, Extent, LossKind};
use crate::records::vm::Vm;
use crate::state::replicated::State;
use crate::values::id::DiskId;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn change_risks(&mut self, change: &RiskChange) -> Result<Outcome, Reason> {
        let (RiskChange::Accept { vm, .. } | RiskChange::Revoke { vm, .. }) = change;
        let vm = self.vm(*vm)?;
        let mut accepted = self.state.accepted_risks.get(&vm.id).cloned().unwrap_or_default();
        match change {
            RiskChange::Accept { risks, reason, .. } => {
                limits::text("reason", reason, limits::MESSAGE_MAX)?;
                if reason.trim().is_empty() {
                    return Err(invalid("reason", codes::empty()));
                }
                for (loss, exposure) in risks {
                    let risk = AcceptedRisk {
                        exposure: exposure.clone(),
                        volumes: vm.spec.volumes.iter().copied().collect(),
                        last_backup_at: self.state.backups.get(&vm.id).copied(),
                        reason: reason.clone(),
                        actor: self.actor.name.clone(),
                        at: self.at,
                    };
                    accepted.insert(*loss, risk);
                }
                self.event(Kind::Vm, vm.id, &vm.name, "risk-accepted", reason.as_str());
            }
            RiskChange::Revoke { losses, .. } => {
                accepted.retain(|loss, _| !losses.contains(loss));
                self.event(Kind::Vm, vm.id, &vm.name, "risk-acceptance-revoked", "");
            }
        }
        if accepted.is_empty() {
            self.state.accepted_risks.remove(&vm.id);
        } else {
            self.state.accepted_risks.insert(vm.id, accepted);
        }
        Ok(Outcome::Vm(vm.id))
    }

    /// Limits the acceptances of an upgraded cluster to the disks that they stand for now.
    pub(super) fn record_existing_extents(&mut self) {
        for (id, mut accepted) in self.state.accepted_risks.clone() {
            let Some(vm) = self.state.vms.get(&id) else { continue };
            for (loss, risk) in &mut accepted {
                risk.exposure.extent = present_extent(self.state, vm, *loss, risk.exposure.data);
            }
            self.state.accepted_risks.insert(id, accepted);
        }
    }
}

/// None if `data` does not identify the lost disks.
fn present_extent(state: &State, vm: &Vm, loss: LossKind, data: DataAtRisk) -> Option<Extent> {
    let mut disks: BTreeMap<DiskId, u64> = match data {
        DataAtRisk::All => state.local_disks_of(vm).iter().map(|it| (it.id, it.size_gib)).collect(),
        DataAtRisk::SomeDisks => {
            let excluded = state.local_volumes_of(vm).filter(|(volume, _)| volume.no_backup);
            excluded.map(|(_, disk)| (disk.id, disk.size_gib)).collect()
        }
        DataAtRisk::Nothing | DataAtRisk::SinceBackup | DataAtRisk::Unknown => return None,
    };
    let shared =
        vm.spec.volumes.iter().filter(|id| loss == LossKind::Site && state.disk_of_volume(**id).is_none());
    disks.extend(shared.map(|id| (DiskId::from(*id), 0)));
    (data == DataAtRisk::All || disks.len() == 1).then_some(Extent { disks, backup_at: None })
}

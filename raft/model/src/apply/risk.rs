//! Records and revokes the acceptance of a VM's risks.

use crate::apply::context::{Cx, invalid};
use crate::command::RiskChange;
use crate::records::accepted_risk::AcceptedRisk;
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
}

//! Begins and resolves alerts. Apply itself begins those about a VM's failure and failover, because both can be over
//! before the leader looks at the state.

use crate::apply::context::Cx;
use crate::command::{ChangeAlerts, RecordBackup, ReportQuorumLoss};
use crate::records::alert::{Alert, AlertKey, AlertKind, RESOLVED_MAX, Resolution, Subject};
use crate::records::vm::{Vm, VmStatus};
use crate::rules::alerts;
use crate::rules::names::qualified_name;
use crate::values::codes;
use crate::values::id::VmId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn change_alerts(&mut self, c: &ChangeAlerts) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        for (key, message) in &c.resolve {
            if let Some(alert) = self.state.alerts.firing.remove(key) {
                self.resolve_alert((*alert).clone(), message.clip());
            }
        }
        for (key, message) in &c.raise {
            self.raise_alert(*key, message);
        }
        Ok(Outcome::Nothing)
    }

    pub(super) fn report_quorum_loss(&mut self, c: &ReportQuorumLoss) -> Result<Outcome, Reason> {
        let key = (AlertKind::NoQuorum, Subject::Node(c.node));
        let is_known = self.state.alerts.all().any(|it| (it.kind, it.subject) == key && it.since == c.since);
        let name = self.state.nodes.get(&c.node).map(|node| node.name.clone()).filter(|_| !is_known);
        if let Some(name) = name
            && let Some(alert) = self.new_alert(key, &codes::alert_no_quorum(&name))
        {
            self.resolve_alert(Alert { since: c.since, ..alert }, codes::alert_quorum_back(&name));
        }
        Ok(Outcome::Nothing)
    }

    pub(super) fn record_backup(&mut self, c: &RecordBackup) -> Result<Outcome, Reason> {
        let vm = self.vm(c.vm)?;
        self.state.backups.insert(vm.id, self.at);
        if self.supports(Feature::BackupSeries) {
            self.state.vault.exported_at.insert(vm.id, self.at);
        }
        self.event(Kind::Vm, vm.id, &vm.name, "backed-up", "");
        Ok(Outcome::Vm(vm.id))
    }

    /// Begins an alert if `vm`, which is already stored, has failed.
    pub(super) fn alert_if_failed(&mut self, vm: VmId) {
        if !self.state.alerts.is_enabled() {
            return;
        }
        if let Some(failed) = self.state.vms.get(&vm).filter(|vm| vm.status == VmStatus::Error) {
            self.raise_alert((AlertKind::VmFailed, Subject::Vm(vm)), &alerts::failure(failed));
        }
    }

    pub(super) fn alert_failover(&mut self, vm: &Vm, cause: &Message) {
        let message = codes::alert_vm_failing_over(&qualified_name(&vm.project, &vm.name), cause);
        self.raise_alert((AlertKind::VmFailedOver, Subject::Vm(vm.id)), &message);
    }

    pub(super) fn raise_alert(&mut self, key: AlertKey, message: &Message) {
        let is_renewable = self.supports(Feature::CellWarnings) && alerts::is_renewable(self.state, key.0);
        if self.state.alerts.firing.get(&key).is_some_and(|it| !is_renewable || it.message == message.clip())
        {
            return;
        }
        if let Some(alert) = self.new_alert(key, message) {
            self.event(Kind::Alert, alert.id, &alert.name, "raised", alert.message.clone());
            self.state.alerts.firing.insert(key, alert);
        }
    }

    /// None if alerts are off, or the subject no longer exists.
    fn new_alert(&mut self, (kind, subject): AlertKey, message: &Message) -> Option<Alert> {
        if !self.state.alerts.is_enabled() {
            return None;
        }
        let (name, project) = alerts::name_of(self.state, subject)?;
        let description = match subject {
            Subject::Vm(vm) => match self.state.vms.get(&vm) {
                Some(vm) => vm.metadata.description.clone(),
                None if self.supports(Feature::CellWarnings) => {
                    self.state.cells.vms().get(&vm)?.metadata.description.clone()
                }
                None => return None,
            },
            Subject::Node(_) | Subject::Cell(_) | Subject::Repository(_) | Subject::Cluster => String::new(),
        };
        let alerts = &mut self.state.alerts;
        alerts.last_id += 1;
        alerts.changed = self.revision;
        let (id, message, since, revision) = (alerts.last_id, message.clip(), self.at, self.revision);
        Some(Alert {
            id,
            kind,
            subject,
            name,
            project,
            description,
            message,
            since,
            resolution: None,
            revision,
        })
    }

    fn resolve_alert(&mut self, alert: Alert, message: Message) {
        self.event(Kind::Alert, alert.id, &alert.name, "resolved", message.clone());
        let resolution = Some(Resolution { at: self.at, message });
        let alerts = &mut self.state.alerts;
        alerts.changed = self.revision;
        alerts.resolved.push_back(Alert { resolution, revision: self.revision, ..alert }.into());
        if alerts.resolved.len() <= RESOLVED_MAX {
            return;
        }
        let Some(oldest) = alerts.resolved.pop_front() else { return };
        let unaware: Vec<_> =
            alerts.targets.values().filter(|target| target.awaits(&oldest)).cloned().collect();
        for mut target in unaware {
            target.dropped += 1;
            alerts.targets.insert(target.name.clone(), target);
        }
    }
}

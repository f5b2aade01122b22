//! The metrics about backups and about Holm's own alerts.

use std::fmt::Display;

use holm_model::State;
use holm_model::alert::NO_BACKUP_TAG;

use super::text::Text;

const BACKUP: &str = "holm_vm_last_backup_timestamp_seconds";

pub fn render(text: &mut Text, state: &State) {
    text.family(BACKUP, "gauge", "When the last backup of a VM was stored. VMs without one have no sample.");
    for (id, at) in &state.backups {
        if let Some(vm) = state.vms.get(id).filter(|vm| !vm.metadata.tags.contains(NO_BACKUP_TAG)) {
            let labels: [(&str, &dyn Display); 3] = [("vm", &vm.name), ("project", &vm.project), ("id", id)];
            text.sample(BACKUP, &labels, at.0 / 1_000);
        }
    }
    text.gauge("holm_alerts_firing", "Firing alerts. 0 without an alert target.", state.alerts.firing.len());
    text.family("holm_alert_target_failing", "gauge", "1 if the latest delivery to a target had a problem.");
    for target in state.alerts.targets.values() {
        text.sample(
            "holm_alert_target_failing",
            &[("target", &target.name)],
            u8::from(target.problem.is_some()),
        );
    }
}

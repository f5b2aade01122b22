//! The metrics about backups, drills and repositories.

use std::fmt::Display;

use holm_model::State;
use holm_model::alert::NO_BACKUP_TAG;

use super::text::Text;

const BACKUP: &str = "holm_vm_last_backup_timestamp_seconds";
const DRILL: &str = "holm_vm_last_drill_timestamp_seconds";
const STORED: &str = "holm_backup_repository_stored_bytes";

pub fn render(text: &mut Text, state: &State) {
    text.family(BACKUP, "gauge", "When the last backup of a VM was stored. VMs without one have no sample.");
    for (id, at) in &state.backups {
        if let Some(vm) = state.vms.get(id).filter(|vm| !vm.metadata.tags.contains(NO_BACKUP_TAG)) {
            let labels: [(&str, &dyn Display); 3] = [("vm", &vm.name), ("project", &vm.project), ("id", id)];
            text.sample(BACKUP, &labels, at.0 / 1_000);
        }
    }
    text.family(DRILL, "gauge", "When a drill of a VM last passed. VMs without one have no sample.");
    for (id, results) in &state.vault.results {
        if let Some((vm, at)) = state.vms.get(id).zip(results.drill_passed_at) {
            let labels: [(&str, &dyn Display); 3] = [("vm", &vm.name), ("project", &vm.project), ("id", id)];
            text.sample(DRILL, &labels, at.0 / 1_000);
        }
    }
    text.family(STORED, "gauge", "The size of a repository at its last check or prune.");
    for repository in state.vault.repositories.values() {
        if let Some(bytes) = repository.stored_bytes {
            text.sample(STORED, &[("repository", &repository.name)], bytes);
        }
    }
}

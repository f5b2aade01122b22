//! Invariants of alerts and of the record of backups.

use crate::records::alert::RESOLVED_MAX;
use crate::state::replicated::State;

pub(super) fn check(state: &State) -> Result<(), String> {
    let alerts = &state.alerts;
    let mut firing = alerts.firing.iter();
    if let Some((key, _)) = firing.find(|(key, it)| **key != (it.kind, it.subject) || it.resolution.is_some())
    {
        return Err(format!("{key:?} has a resolved alert, or one of another key"));
    }
    if !alerts.is_enabled() && !alerts.firing.is_empty() || alerts.resolved.len() > RESOLVED_MAX {
        return Err("there are alerts without a target, or too many resolved alerts".to_owned());
    }
    if let Some(alert) = alerts.all().find(|it| it.revision > alerts.changed || it.id > alerts.last_id) {
        return Err(format!("alert {} is later than the counters of alerts", alert.id));
    }
    if let Some(vm) = state.accepted_risks.keys().find(|vm| !state.vms.contains_key(*vm)) {
        return Err(format!("the deleted VM {vm} has an accepted risk"));
    }
    match state.backups.keys().find(|vm| !state.vms.contains_key(*vm)) {
        Some(vm) => Err(format!("the deleted VM {vm} has a record of a backup")),
        None => Ok(()),
    }
}

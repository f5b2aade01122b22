//! Invariants of the backups that the cluster makes itself.

use crate::rules::backups::runs;
use crate::state::replicated::State;

pub fn check(state: &State) -> Result<(), String> {
    let vault = &state.vault;
    let running = state.operations.values().filter(|it| it.is_running()).filter_map(|it| it.backup_run());
    let mut used = running
        .map(|run| run.repository)
        .chain(vault.schedules.values().map(|it| it.repository))
        .chain(vault.catalog.keys().chain(vault.removed.keys()).map(|key| key.0));
    if let Some(id) = used.find(|id| !vault.repositories.contains_key(id)) {
        return Err(format!("repository {id} is in use, but does not exist"));
    }
    for repository in vault.repositories.values() {
        let (id, name) = (repository.id, &repository.name);
        let turns = |is_drill| {
            runs(state, id).filter(|(_, run)| run.turn.is_some() && run.task.is_drill() == is_drill).count()
        };
        if turns(false) > 1 || turns(true) > 1 {
            return Err(format!("repository {name} has several turns"));
        }
        if repository.writer.is_none() && runs(state, id).any(|(_, run)| run.task.needs_writer()) {
            return Err(format!("repository {name} is read-only, but an operation writes to it"));
        }
        if vault
            .in_repository(id)
            .chain(vault.removed_from(id).map(|it| &it.backup))
            .any(|it| repository.forgotten.contains(&it.id) || it.sequence > repository.last_sequence)
        {
            return Err(format!(
                "repository {name} lists a backup that is forgotten, or whose number is still unused"
            ));
        }
    }
    if let Some((_, id)) = vault.removed.keys().find(|key| vault.catalog.contains_key(*key)) {
        return Err(format!("backup {id} is both listed and removed"));
    }
    let mut vms = vault.results.keys().chain(vault.exported_at.keys()).chain(vault.lost.keys());
    match vms.find(|vm| !state.vms.contains_key(*vm)) {
        Some(vm) => Err(format!("VM {vm} has results of backups, but does not exist")),
        None => Ok(()),
    }
}

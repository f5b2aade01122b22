//! Invariants of migrations (FENCING.md, rule 21).

use crate::rules::migration::interruption;
use crate::state::replicated::State;

/// A VM has a reservation exactly while its migration is copying. The reservation is on another node, at a later epoch.
pub fn check(state: &State) -> Result<(), String> {
    for vm in state.vms.values() {
        let name = &vm.name;
        let running = state.migration_of(vm);
        let copying = running.filter(|(operation, _)| !operation.is_committing);
        if copying.and_then(|(_, migration)| migration.to) != vm.destination.as_ref().map(|to| to.node) {
            return Err(format!("VM {name}: its reservation does not match its migration {running:?}"));
        }
        let Some((operation, migration)) = running else { continue };
        let node = if operation.is_committing { migration.to } else { Some(migration.from) };
        let claim = vm.claim.as_ref().filter(|claim| Some(claim.node) == node);
        let claim = claim.ok_or_else(|| format!("VM {name}: its claim does not match {migration:?}"))?;
        let Some(reserved) = &vm.destination else { continue };
        if reserved.node == claim.node || reserved.epoch <= claim.epoch {
            return Err(format!("VM {name}: {reserved:?} cannot follow {claim:?}"));
        }
        if let Some(reason) = interruption(vm, migration) {
            return Err(format!("VM {name}: its migration continues despite {reason:?}"));
        }
    }
    Ok(())
}

//! Compares the backups that a machine has found with the top's own records of the cell.

use holm_api::Code;
use holm_api::cell_adoption::{AdoptCellSpare, SiteBackups};
use holm_model::cell::Cell;
use holm_model::names::qualified_name;
use holm_model::secret::Digest;
use holm_model::{ClusterId, State};
use holm_node_base::diagnostics::host_logs::printable;
use holm_node_base::spare::order::Order;

use crate::spares::failures::refused;
use crate::{Failure, Result};

/// Returns the keys that this request declares stolen. The newest backups under an earlier stolen key may be the thief's.
pub fn stolen_keys(
    state: &State,
    cell: ClusterId,
    body: &AdoptCellSpare,
    backups: &SiteBackups,
) -> Result<Vec<Digest>> {
    let keys: Option<Vec<Digest>> = backups.key_digests.iter().map(|it| it.parse().ok()).collect();
    let keys = keys
        .filter(|it| !it.is_empty())
        .ok_or_else(|| refused("its report does not identify the repository".to_owned()))?;
    let has_chosen = body.stolen && (body.backup.is_some() || body.dry_run);
    if state.fleet.stolen_keys.contains(&(cell, keys[0])) && !has_chosen {
        let detail = format!(
            "the key of {} was stolen earlier, so the thief may have written its newest backups",
            backups.location
        );
        return Err(Failure::new(Code::WrongState, detail).hint(
            "name a later repository with --from. If it has no backups, use --stolen with --backup ID, for which --dry-run lists the choices",
        ));
    }
    Ok(if body.stolen { keys } else { Vec::new() })
}

/// Only the top knows the changes since the backups. This adds the VMs and volumes that are younger.
pub fn note_later_changes(state: &State, cell: &Cell, backups: &mut SiteBackups, order: &mut Order) {
    let of_cell = state.cells.vms().values().filter(|vm| vm.cell == Some(cell.id));
    let vms = Vec::from_iter(of_cell.map(|vm| (vm.id.0, qualified_name(vm.project(), vm.name()))));
    let deleted = backups.vms.keys().filter(|it| vms.iter().all(|(_, name)| name != *it));
    let Order { warnings, younger, request, .. } = order;
    warnings.extend(
        deleted.map(|it| format!("VM {it} returns, although the cell no longer had a VM with that name")),
    );
    // A name can have been given to a new VM or volume, so only the ids count.
    for (id, name) in vms.into_iter().filter(|(id, _)| !backups.ids.contains(id)) {
        let instead = match backups.vms.insert(name.clone(), None) {
            Some(_) => "An earlier VM with its name returns instead",
            None => "A site file can create it again, without its data",
        };
        warnings.push(format!("VM {name} does not return, because it is newer than the backups. {instead}"));
        younger.insert(id, format!("VM {name}"));
    }
    let volumes = cell.summary.iter().flat_map(|it| &it.newest_volumes);
    for (id, name) in volumes.filter(|(id, _)| !backups.ids.contains(&id.0)) {
        warnings.push(format!("volume {name} loses ALL DATA, because it is newer than the backups"));
        younger.insert(id.0, format!("Volume {name}"));
    }
    // The administrator has chosen to drop the later changes, which are the thief's.
    if request.stolen && request.backup.is_some() {
        younger.clear();
    }
    let reported = cell.summary.as_ref().and_then(|it| it.repository.as_ref());
    warnings.extend(
        reported.filter(|it| it.trim_end_matches('/') != backups.location.trim_end_matches('/')).map(|it| {
            format!(
                "the cell last reported the repository {}, so {} may be outdated",
                printable(it),
                backups.location
            )
        }),
    );
}

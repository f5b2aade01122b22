//! Compares the backups that a machine has found with the top's own records of the cell.

use std::collections::BTreeMap;

use holm_api::Code;
use holm_api::cell_adoption::{AdoptCellSpare, SiteBackups};
use holm_model::cell::Cell;
use holm_model::names::qualified_name;
use holm_model::secret::Digest;
use holm_model::{ClusterId, State, VmId, VolumeId};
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

/// The values of [`Order::vms`] and [`Order::volumes`].
pub fn known_records(state: &State, cell: &Cell) -> (BTreeMap<VmId, String>, BTreeMap<VolumeId, String>) {
    let vms = state.cells.vms().values().filter(|vm| vm.cell == Some(cell.id));
    let volumes = cell.summary.iter().flat_map(|it| it.newest_volumes.clone());
    (vms.map(|vm| (vm.id, qualified_name(vm.project(), vm.name()))).collect(), volumes.collect())
}

/// Only the top knows the changes since the backups. This adds the VMs and volumes that they lack, and returns whether there
/// are any. A name can have been given to a new one, so only the ids count.
pub fn note_later_changes(state: &State, cell: &Cell, backups: &mut SiteBackups, order: &mut Order) -> bool {
    let ((vms, volumes), warnings) = (known_records(state, cell), &mut order.warnings);
    let deleted = backups.vms.keys().filter(|it| vms.values().all(|name| name != *it));
    warnings.extend(deleted.map(|it| format!("VM {it} returns, although the cell no longer had it")));
    let before = warnings.len();
    for (_, name) in vms.iter().filter(|(id, _)| !backups.ids.contains(&id.0)) {
        let instead = match backups.vms.insert(name.clone(), None) {
            Some(_) => "An earlier VM with its name returns instead",
            None => "A site file can create it again, without its data",
        };
        warnings.push(format!("VM {name} does not return, because the newest backups lack it. {instead}"));
    }
    let volumes = volumes.iter().filter(|(id, _)| !backups.ids.contains(&id.0));
    warnings.extend(
        volumes.map(|(_, name)| format!("volume {name} loses ALL DATA, because the newest backups lack it")),
    );
    let is_incomplete = warnings.len() > before && !order.vms.is_empty();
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
    is_incomplete
}

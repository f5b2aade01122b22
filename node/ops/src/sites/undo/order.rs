//! Makes the part of an order that makes it an undo.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::Code;
use holm_model::State;
use holm_model::secret::Secret;
use holm_model::site::{Site, Undo};
use holm_model::site_journal::{EarlierDisk, Journal};
use holm_model::trash::Cause;
use holm_site_file::reverse::{FormerVm, journal_of_file};

use crate::sites::order::{UndoOrder, unpack};
use crate::sites::{file_failure, find, live};
use crate::{Failure, Project, Result};

pub(super) const WITHOUT_UNDO: &str = "a rollout of the earlier file gives blank disks to the VMs that it creates or \
    rebuilds. Look for their earlier disks first with `holm --in-cell CELL trash list`";

/// `state` must still have the rollout's own application.
pub fn order(
    state: &State,
    project: &Project,
    site: &str,
    accepts_data_loss: bool,
    of_missed_rollout: &BTreeSet<String>,
) -> Result<UndoOrder> {
    let site = find(state, project, site)?;
    let (derived, warnings) = match site.assignment.as_ref().map(|it| &it.undo) {
        Some(Undo::Journal(_)) => (None, Vec::new()),
        Some(Undo::File(before)) => {
            derive(state, project, site, before).map(|(it, warnings)| (Some(it), warnings))?
        }
        Some(Undo::Overtaken) => return Err(overtaken()),
        Some(Undo::Unneeded) | None => (Some(Journal::new(&site.owned)), Vec::new()),
    };
    Ok(UndoOrder { accepts_data_loss, derived, warnings, of_missed_rollout: of_missed_rollout.clone() })
}

pub fn overtaken() -> Failure {
    Failure::new(Code::WrongState, "the file was applied in the cell itself after the rollout")
        .hint(WITHOUT_UNDO)
}

fn derive(state: &State, project: &Project, site: &Site, before: &Secret) -> Result<(Journal, Vec<String>)> {
    let refusal = |why: String| {
        Failure::new(Code::WrongState, format!("the rollout began here before cluster version 8 and has no journal, so {why}"))
            .hint("bring the disks back with `holm trash restore` in the cell, and start a rollout of the earlier file")
    };
    if !site.application.progress.stage.has_ended() || site.update.is_some() {
        return Err(refusal("it can be undone only after its end".to_owned())
            .hint("wait, and run `holm rollout resume`"));
    }
    let before = holm_site_file::read(&unpack::<String>(before)?, &BTreeMap::new(), &BTreeMap::new())
        .map_err(file_failure)?;
    let since = site.application.number;
    let mut items =
        Vec::from_iter(state.trash.values().filter(|it| it.project == site.project && it.began > since));
    items.sort_by_key(|item| item.began);
    let mut former = BTreeMap::new();
    for item in items {
        let key = format!("vms/{}", item.name);
        let Some(vm) = item.vm.as_deref() else { continue };
        // The file still owns a VM that a user has deleted.
        let is_owned = site.owned.get(&key).is_some_and(|it| it.id == Some(vm.id.to_string()));
        let is_of_rollout = match item.cause {
            Cause::Deleted => !is_owned || item.began <= site.revision,
            Cause::Rebuilt => item.began <= site.revision,
            _ => false,
        };
        if is_of_rollout {
            let disk = EarlierDisk { image: vm.spec.image, since };
            former.entry(key).or_insert(FormerVm { id: vm.id.to_string(), disk });
        }
    }
    let owned = site.owned.clone().into_iter().collect();
    journal_of_file(&before, &live::records(state, project, &site.name), &owned, &former).map_err(refusal)
}

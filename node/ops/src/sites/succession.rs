//! Keeps records with their file when a VM is restored under a new id, or when the file gets a new name.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::Code;
use holm_model::State;
use holm_model::backups::restored_from;
use holm_model::site::Owned;
use holm_site_file::Site;

use crate::{Failure, Result};

const NAMES_SHOWN_MAX: usize = 20;

/// The earlier name of `file`, while records still belong to that name.
pub fn earlier_name(state: &State, project: &str, file: &Site) -> Option<String> {
    let earlier = state.fleet.site(project, file.renamed_from.as_deref()?)?;
    (earlier.name != file.name && !earlier.owned.is_empty()).then(|| earlier.name.clone())
}

/// The records of `file`. Those of its earlier name are taken out of `state`.
pub fn take_ownership(state: &mut State, project: &str, file: &Site) -> Result<BTreeMap<String, Owned>> {
    let mut owned: BTreeMap<String, Owned> = BTreeMap::new();
    if let Some(site) = state.fleet.site(project, &file.name) {
        owned.extend(site.owned.clone());
    }
    if let Some(name) = earlier_name(state, project, file)
        && let Some(earlier) = state.fleet.sites.get_mut(&(project.to_owned(), name.clone()))
    {
        if earlier.is_at_work() {
            let detail = format!("site file `{name}` is being applied, so its records cannot be taken over");
            return Err(Failure::new(Code::WrongState, detail)
                .hint(format!("wait, or run `holm site cancel {name}`")));
        }
        for (key, record) in std::mem::take(&mut earlier.owned) {
            owned.entry(key).or_insert(record);
        }
    }
    for (key, record) in &mut owned {
        if let Some(vm) = key.strip_prefix("vms/").and_then(|name| state.find_vm(project, name))
            && restored_from(state, vm).any(|id| record.id == Some(id.to_string()))
        {
            record.id = Some(vm.id.to_string());
        }
    }
    Ok(owned)
}

/// Warns of the other files that `file` may be a renamed copy of.
pub fn warnings(state: &State, project: &str, file: &Site, prunes: bool) -> Vec<String> {
    let declared: BTreeSet<String> = file.records.iter().map(|it| it.record.key()).collect();
    let is_new = state.fleet.site(project, &file.name).is_none_or(|it| it.owned.is_empty());
    let (mut warnings, earlier) = (Vec::new(), file.renamed_from.as_deref());
    if let Some(name) = earlier.filter(|name| is_new && state.fleet.site(project, name).is_none()) {
        warnings.push(format!(
            "`renamed_from` takes over no records, because the project has no site file {name}"
        ));
    }
    let mut unrelated = Vec::new();
    for other in state.fleet.sites.values().filter(|it| it.project == project && it.name != file.name) {
        // Separate files often share images and networks.
        let is_alike =
            other.owned.keys().any(|key| declared.contains(key) && (is_new || key.starts_with("vms/")));
        if is_alike {
            let mut keys: Vec<String> = other.owned.keys().cloned().collect();
            keys.sort_by_key(|key| declared.contains(key));
            warnings.push(format!(
                "this file cannot change or prune the records of site file {0}: {1}. If you have renamed that file, add \
                 `renamed_from: {0}` to this one. Otherwise a --prune of {0} can still delete them. To move a record to this \
                 file, remove it from {0}, run `holm site forget {0}`, and apply both files again",
                other.name,
                listed(&keys)
            ));
        } else if is_new && prunes && earlier.is_none() && !other.owned.is_empty() {
            unrelated.push(other.name.clone());
        }
    }
    if !unrelated.is_empty() {
        warnings.push(format!(
            "--prune deletes no records of these other site files: {}. Only if this file replaces one of them, name it with \
             `renamed_from`",
            listed(&unrelated)
        ));
    }
    warnings
}

/// The first keys of a list that can be long.
pub fn listed(keys: &[String]) -> String {
    let more = if keys.len() > NAMES_SHOWN_MAX { ", and others" } else { "" };
    keys[..keys.len().min(NAMES_SHOWN_MAX)].join(", ") + more
}

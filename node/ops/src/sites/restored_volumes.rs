//! A restore gives a volume a new name if its own is taken. The file's name then stands for the restored volume, because
//! attaching the former one again would take the restored data from the guest.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::State;
use holm_model::site::Owned;
use holm_model::volume::Volume;
use holm_site_file::{Record, Site};

/// Replaces the names of such volumes in `site`. Returns the warnings.
pub fn follow(
    state: &State,
    project: &str,
    site: &mut Site,
    owned: &mut BTreeMap<String, Owned>,
) -> Vec<String> {
    let named: BTreeSet<String> = names(site).map(|name| name.clone()).collect();
    let mut renamed: BTreeMap<String, &Volume> = BTreeMap::new();
    let mut warnings = Vec::new();
    for declared in &site.records {
        let Record::Vm(wanted) = &declared.record else { continue };
        let vm = &wanted.request.name;
        let attached = state.find_vm(project, vm).map(|it| it.spec.volumes.clone()).unwrap_or_default();
        // The replacement of a VM detaches its volumes.
        let is_kept = |it: &Volume| {
            owned.get(&format!("volumes/{}", it.name)).is_some_and(|own| own.id == Some(it.id.to_string()))
                && state.users_of_volume(it.id).all(|user| user.name == *vm)
        };
        for name in &wanted.request.volumes {
            let former = state.volumes_of(project).find(|it| it.name == *name);
            if former.is_some_and(|it| attached.contains(&it.id)) {
                continue;
            }
            let serial = former.map_or_else(|| name.clone(), Volume::serial);
            let restored: Vec<&Volume> = state
                .volumes_of(project)
                .filter(|it| {
                    it.kept_serial.as_ref() == Some(&serial)
                        && !it.file.is_deleting
                        && !named.contains(&it.name)
                })
                .collect();
            let kept = restored.iter().copied().filter(|it| attached.contains(&it.id) || is_kept(it));
            if let Some(volume) = kept.max_by_key(|it| attached.contains(&it.id)) {
                warnings.push(format!(
                    "VM {vm} keeps the restored volume {0} in place of {name}. To end this warning, name {0} in the file",
                    volume.name
                ));
                renamed.insert(name.clone(), volume);
            } else {
                // No record tells whether such a volume belonged to this VM or to a copy of it.
                let unused = restored.iter().filter(|it| state.users_of_volume(it.id).next().is_none());
                warnings.extend(unused.map(|it| format!(
                    "VM {vm} gets volume {name}, but the restored volume {0} may have newer data. To use it, name {0} in the file",
                    it.name
                )));
            }
        }
    }
    for name in names(site) {
        let Some(volume) = renamed.get(name.as_str()) else { continue };
        owned.remove(&format!("volumes/{name}"));
        name.clone_from(&volume.name);
    }
    warnings
}

/// Every place in which the file names a volume.
fn names(site: &mut Site) -> impl Iterator<Item = &mut String> {
    site.records.iter_mut().flat_map(|declared| match &mut declared.record {
        Record::Vm(vm) => vm.request.volumes.iter_mut().collect::<Vec<_>>(),
        Record::Volume(volume) => vec![&mut volume.name],
        _ => Vec::new(),
    })
}

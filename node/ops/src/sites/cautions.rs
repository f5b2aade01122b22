//! The warnings of a plan about data and guests that already exist, and about settings without an effect.

use std::collections::BTreeSet;

use holm_api::site::{Action, SiteChange};
use holm_model::State;
use holm_model::trash::Stage;
use holm_site_file::{Record, Site};

use super::succession::listed;
use crate::vms::screen_setting;

/// Images with a source are named only before the imports, because the application itself may have imported them later.
/// They have their own warning, so that the other one keeps its text and clients print it once.
pub fn adoptions(site: &Site, adopted: &[String], is_from_top: bool, expects_imports: bool) -> Vec<String> {
    let importable: BTreeSet<String> = site
        .records
        .iter()
        .filter(|it| matches!(&it.record, Record::Image(image) if image.source.is_some()))
        .map(|it| it.record.key())
        .collect();
    let (mut records, mut images) = (Vec::new(), Vec::new());
    for key in adopted {
        // Pruning never deletes these.
        if key == "link/link" || (is_from_top && key.starts_with("images/")) {
            continue;
        }
        if !importable.contains(key) {
            records.push(key.clone());
        } else if expects_imports {
            images.push(key.clone());
        }
    }
    let groups = [("records", records), ("images", images)].into_iter().filter(|(_, keys)| !keys.is_empty());
    groups
        .map(|(noun, keys)| {
            let (file, names) = (&site.name, listed(&keys));
            format!(
                "site file {file} adopts these existing {noun}, so a later --prune can delete them: {names}"
            )
        })
        .collect()
}

/// Names the new VMs whose namesakes have root disks in the trash.
pub fn blank_disks(state: &State, project: &str, changes: &[SiteChange], is_from_top: bool) -> Vec<String> {
    let trashed: BTreeSet<&str> = state
        .trash
        .values()
        .filter(|it| it.project == project && it.keeps && it.stage != Stage::Deleting && it.root().is_some())
        .map(|it| it.name.as_str())
        .collect();
    let holm = if is_from_top { "holm --in-cell CELL" } else { "holm" };
    changes.iter()
        .filter(|it| it.action == Action::Create && it.setting.is_none())
        .filter_map(|it| it.record.strip_prefix("vms/"))
        .filter(|name| trashed.contains(name))
        .map(|name| {
            format!(
                "VM {name} gets a blank disk from its image, but the trash has a disk of a VM with that name. \
                 If you need its data, find it with `{holm} trash list` and restore it"
            )
        }).collect()
}

/// Names the VMs whose setting already matches the file, but whose guests still lack or have a screen.
pub fn screens(state: &State, project: &str, site: &Site) -> Vec<String> {
    let difference = |record: &Record| {
        let Record::Vm(wanted) = record else { return None };
        let vm = state.find_vm(project, &wanted.request.name)?;
        screen_setting::of_run(vm)?.message.filter(|_| vm.spec.has_screen == wanted.request.screen)
    };
    site.records.iter().filter_map(|it| difference(&it.record)).collect()
}

/// A top's own interval does not apply to its cells.
pub fn unused_interval(state: &State, site: &Site) -> Option<String> {
    let is_set =
        site.records.iter().any(|it| matches!(&it.record, Record::Link(link) if link.interval_s.is_some()));
    (is_set && state.top.is_none()).then(|| {
        "`link.interval` has no effect until this cluster joins a top. To set it in cells, use `holm rollout start`".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use holm_site_file::{Declared, SiteImage};

    use super::*;

    #[test]
    fn import_or_delivery_does_not_change_the_warning() {
        let image = SiteImage { name: "v1".into(), source: Some("v1.raw".into()), ..SiteImage::default() };
        let site =
            Site { records: vec![Declared { line: 1, record: Record::Image(image) }], ..Site::default() };
        let keys = ["link/link", "vms/db", "images/v1"].map(String::from);
        let planned = adoptions(&site, &keys[..2], false, true);
        assert!(planned[0].ends_with(": vms/db"));
        assert_eq!(adoptions(&site, &keys, false, false), planned);
        assert_eq!(adoptions(&site, &keys, true, true), planned);
        assert!(adoptions(&site, &keys, false, true)[1].ends_with(": images/v1"));
    }
}

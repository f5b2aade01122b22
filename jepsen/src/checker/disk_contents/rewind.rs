//! The rules for a cluster whose records have returned to an earlier state. The model cannot predict the records, but no data may
//! vanish from the nodes' files.

use std::collections::{BTreeMap, BTreeSet};

use super::model::Model;
use super::reports;
use crate::history::disks::{Content, Disk, Observation, Vm};

/// All data of the model is still in some file, and `holm check` lists each difference.
pub(super) fn rewound(mut model: Model, found: &Observation, violations: &mut Vec<String>) -> Model {
    violations.extend(vanished(&data_of(model.all_disks()), found));
    violations.extend(reports::unlisted(found));
    let volumes = model.world.volumes.values().map(|volume| &volume.disk);
    model.rewound = data_of(model.world.vms.values().flat_map(Vm::disks).chain(volumes));
    model.trash.clear();
    model.serials.clear();
    model
}

/// The advised commands have removed all differences, and have kept the data of every root disk and volume.
pub(super) fn resolved(mut model: Model, found: &Observation, violations: &mut Vec<String>) -> Model {
    violations.extend(vanished(&std::mem::take(&mut model.rewound), found));
    let left = reports::differences(found).into_iter();
    violations.extend(left.map(|(difference, _)| format!("after the advised commands, {difference}")));
    violations.extend(reports::violations(found));
    model.trash.clear();
    model
}

/// Each content that is not blank, with one of its files.
fn data_of<'a>(disks: impl Iterator<Item = &'a Disk>) -> BTreeMap<Content, String> {
    let data = disks.filter_map(|disk| Some((disk.content.clone()?, disk.file.clone())));
    data.filter(|(content, _)| !content.is_empty()).collect()
}

fn vanished(data: &BTreeMap<Content, String>, found: &Observation) -> Vec<String> {
    let present: BTreeSet<_> = found.all_disks().filter_map(|disk| disk.content.as_ref()).collect();
    let gone = data.iter().filter(|(content, _)| !present.contains(content));
    gone.map(|(content, file)| format!("the data {content:?} of {file} is in no file since the rewind"))
        .collect()
}

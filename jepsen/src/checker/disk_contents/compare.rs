//! Compares the data of the model with the observed files.

use std::collections::BTreeMap;

use super::model::{Discarded, Model};
use crate::history::disks::{Disk, GIB, Observation, World};

/// Describes each disk that is not as the model expects, and each file without a record.
pub(super) fn differences(model: &Model, observed: &Observation) -> Vec<String> {
    let (mut expected, mut found) = (places(&model.world), places(&observed.world));
    for (id, item) in &model.trash {
        let disks = item.iter().flat_map(Discarded::disks).filter(|disk| !disk.is_missing());
        expected.extend(disks.map(|disk| (disk.file.clone(), disk)));
        let files = observed.trash.get(id).filter(|_| item.is_some()).into_iter().flat_map(|it| &it.files);
        found.extend(files.map(|disk| (disk.file.clone(), disk)));
    }
    let mut differences = Vec::new();
    for (place, want) in expected {
        match found.remove(&place) {
            Some(has) if want.size_gib != has.size_gib || want.content != has.content => {
                differences.push(format!(
                    "{place} must be {}, but is {} in {}",
                    shown(want),
                    shown(has),
                    has.file
                ));
            }
            Some(has) if !has.is_missing() && has.file_bytes != has.size_gib * GIB => {
                differences.push(format!(
                    "{place} has {} GiB, but its file has {} bytes",
                    has.size_gib, has.file_bytes
                ));
            }
            Some(_) => {}
            None => differences.push(format!("{place} must be {}, but does not exist", shown(want))),
        }
    }
    differences
        .extend(found.iter().map(|(place, has)| format!("{place} must not exist, but is {}", shown(has))));
    differences.extend(observed.strays.iter().map(|disk| format!("{} belongs to no record", disk.file)));
    let lost = observed.trash.iter().filter(|(_, item)| item.is_lost);
    differences.extend(lost.map(|(id, item)| format!("trash item {id} of {} had no record", item.name)));
    differences
}

/// The disks by the names under which a user finds them. A guest finds a volume by its serial number.
pub(super) fn places(world: &World) -> BTreeMap<String, &Disk> {
    let mut places = BTreeMap::new();
    for (name, vm) in &world.vms {
        places.insert(format!("the root disk of {name}"), &vm.root);
        places.extend(vm.volumes.iter().map(|it| (format!("volume {} of {name}", it.serial), &it.disk)));
        for (key, snapshot) in &vm.snapshots {
            places.insert(format!("the root disk in snapshot {key} of {name}"), &snapshot.root);
            places.extend(
                snapshot
                    .volumes
                    .iter()
                    .map(|it| (format!("volume {} in snapshot {key} of {name}", it.id), it)),
            );
        }
    }
    places.extend(
        world.volumes.iter().map(|(name, it)| (format!("volume {name} with serial {}", it.serial), &it.disk)),
    );
    places
}

fn shown(disk: &Disk) -> String {
    match &disk.content {
        Some(content) => format!("{} GiB with {content:?}", disk.size_gib),
        None => "missing".to_owned(),
    }
}

//! Recognises the file system of this node's VMs. Its mark has a random id, which the data directory stores too.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use holm_model::disk_faults::has_root_disk;
use holm_model::{ClusterId, NodeId, Revision, State};
use holm_node_base::app::recognition::Recognition;
use holm_node_base::app::{App, Shared};
use holm_raft::cadence;
use holm_vmm::Storage;
use holm_vmm::durable::{self, Sync};
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

const PERIOD: Duration = Duration::from_secs(2);
/// The file in the data directory.
pub const RECORD: &str = "vm-storage.json";

/// The file system that this node expects.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Record {
    cluster: ClusterId,
    node: NodeId,
    id: Uuid,
    /// The latest request to accept the storage that this node has handled.
    accepted: Option<Revision>,
}

/// The facts of one examination.
#[derive(Clone, Copy, Debug)]
struct Facts {
    expected: Option<Uuid>,
    found: Option<Uuid>,
    has_files: bool,
    /// Whether the directory has a VM, a volume or an item of the trash that the state places on this node.
    has_recorded_files: bool,
    /// Whether the state places disks on this node. None until the node has caught up.
    should_have_files: Option<bool>,
    is_accepted: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Decision {
    Wait,
    /// The storage is this node's own. It has this id, or gets a new one.
    Own(Option<Uuid>),
    Unrecognised,
}

fn decide(facts: Facts) -> Decision {
    match (facts.expected, facts.found) {
        (Some(expected), Some(found)) if expected == found => Decision::Own(Some(found)),
        // With a new id, the former file system is foreign if it returns.
        _ if facts.is_accepted => Decision::Own(None),
        (Some(expected), None) if facts.has_recorded_files => Decision::Own(Some(expected)),
        (Some(_), _) => Decision::Unrecognised,
        // The node is new, or was upgraded from a release that wrote no mark.
        (None, found) if found.is_some() || facts.has_files => Decision::Own(found),
        (None, _) => match facts.should_have_files {
            None => Decision::Wait,
            Some(true) => Decision::Unrecognised,
            Some(false) => Decision::Own(None),
        },
    }
}

/// Keeps [`App::storage`] current until cancelled.
pub async fn run(app: Shared, data_dir: PathBuf, stop: CancellationToken) {
    let mut requests = app.raft.watch_part(|before, now| {
        before.nodes.ptr_eq(&now.nodes)
            || now.nodes.keys().all(|node| accepted(before, *node) == accepted(now, *node))
    });
    let mut caught_up = app.watch_caught_up();
    loop {
        requests.mark_unchanged();
        let (shared, path) = (app.clone(), data_dir.join(RECORD));
        tokio::select! {
            () = stop.cancelled() => return,
            _ = holm_vmm::task::spawn_blocking(move || examine(&shared, &path)) => {}
        }
        tokio::select! {
            () = stop.cancelled() => return,
            changed = requests.changed() => if changed.is_err() { return },
            Ok(()) = caught_up.changed() => {}
            () = cadence::tick(PERIOD) => {}
        }
    }
}

fn accepted(state: &State, me: NodeId) -> Option<Revision> {
    state.nodes.get(&me)?.storage_accepted
}

fn examine(app: &App, path: &Path) {
    let (storage, cluster, node) =
        (app.hypervisor.storage(), app.raft.identity().cluster, app.raft.node_id());
    let (is_current, published) = (app.caught_up(), app.raft.state());
    let state = &published.state;
    let record = durable::read_json::<Record>(path)
        .ok()
        .flatten()
        .filter(|it| (it.cluster, it.node) == (cluster, node));
    let expected = record.map(|record| record.id);
    let found = match storage.identity() {
        Ok(found) => found,
        Err(error) if error.kind() == io::ErrorKind::InvalidData => None,
        // The conditions about failed disks report this.
        Err(_) => return app.storage.publish(expected, Recognition::Recognised),
    };
    let handled = record.and_then(|record| record.accepted);
    let accepted = accepted(state, node).max(handled);
    let is_marked = expected.is_some() && expected == found;
    let facts = Facts {
        expected,
        found,
        has_files: is_marked || has_files(&storage),
        has_recorded_files: is_marked || has_recorded_files(&storage, state, node),
        should_have_files: is_current.then(|| is_marked || should_have_files(state, node)),
        is_accepted: accepted > handled,
    };
    let root = app.hypervisor.vm_root();
    match decide(facts) {
        Decision::Wait => {}
        Decision::Unrecognised => {
            app.storage.publish(expected, Recognition::Unrecognised(app.unrecognised(root, found.is_some())))
        }
        Decision::Own(_) if is_marked && accepted == handled => {
            app.storage.publish(expected, Recognition::Recognised)
        }
        Decision::Own(id) => {
            let record = Record { cluster, node, id: id.unwrap_or_else(Uuid::new_v4), accepted };
            let marked = if found == Some(record.id) { Ok(()) } else { storage.set_identity(record.id) };
            // A full file system must still allow deletions, so the node works without a mark until it can write one.
            let stored = marked.and_then(|()| durable::write_json(path, &record, Sync::Yes));
            app.storage.publish(stored.ok().map(|()| record.id), Recognition::Recognised);
        }
    }
}

fn has_files(storage: &Storage) -> bool {
    storage.vms().is_ok_and(|vms| !vms.is_empty())
        || storage.volumes().is_ok_and(|volumes| !volumes.is_empty())
        || storage.found_copies().is_ok_and(|copies| !copies.is_empty())
}

fn has_recorded_files(storage: &Storage, state: &State, me: NodeId) -> bool {
    let has_epoch = |vm, epoch| storage.epoch_of(vm).is_ok_and(|mark| mark == Some((epoch, false)));
    state.vms_on(me).any(|vm| vm.claim.as_ref().is_some_and(|claim| has_epoch(vm.id, claim.epoch)))
        || state.volumes_on(me).any(|(_, disk)| storage.volume_path(disk.id).exists())
        || state.mirrors().any(|(vm, mirror)| mirror.has_member(me) && storage.root_path(vm.id).exists())
        || state.trash_on(me).any(|item| storage.trash_content(item.id).is_ok_and(|files| files.is_some()))
}

fn should_have_files(state: &State, me: NodeId) -> bool {
    state.vms_on(me).any(|vm| has_root_disk(state, vm) && vm.mirror.is_none())
        || state.volumes_on(me).any(|(volume, _)| volume.file.confirmed_gib > 0)
        || state.mirrors().any(|(_, mirror)| mirror.is_established && mirror.stands_alone(me))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: Option<Uuid> = Some(Uuid::from_u128(1));
    const OTHER: Option<Uuid> = Some(Uuid::from_u128(2));
    const EMPTY: Facts = Facts {
        expected: OWN,
        found: None,
        has_files: false,
        has_recorded_files: false,
        should_have_files: Some(false),
        is_accepted: false,
    };

    #[test]
    fn only_the_expected_mark_or_recorded_files_are_recognised() {
        let with_files = Facts { has_files: true, has_recorded_files: true, ..EMPTY };
        assert_eq!(decide(Facts { found: OWN, ..EMPTY }), Decision::Own(OWN));
        assert_eq!(decide(with_files), Decision::Own(OWN));
        assert_eq!(decide(EMPTY), Decision::Unrecognised);
        assert_eq!(decide(Facts { has_files: true, ..EMPTY }), Decision::Unrecognised);
        assert_eq!(decide(Facts { found: OTHER, ..with_files }), Decision::Unrecognised);
    }

    #[test]
    fn accepted_storage_gets_a_new_id() {
        assert_eq!(decide(Facts { found: OTHER, is_accepted: true, ..EMPTY }), Decision::Own(None));
        assert_eq!(decide(Facts { found: OWN, is_accepted: true, ..EMPTY }), Decision::Own(OWN));
    }

    #[test]
    fn an_upgrade_does_not_mark_an_empty_mount_point() {
        let upgraded = Facts { expected: None, ..EMPTY };
        assert_eq!(decide(Facts { should_have_files: Some(true), ..upgraded }), Decision::Unrecognised);
        assert_eq!(decide(Facts { should_have_files: None, ..upgraded }), Decision::Wait);
        assert_eq!(
            decide(Facts { should_have_files: None, has_files: true, ..upgraded }),
            Decision::Own(None)
        );
        assert_eq!(decide(upgraded), Decision::Own(None));
    }
}

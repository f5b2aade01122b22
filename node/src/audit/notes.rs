//! The facts for the audit record that only the handler of a request learns. They belong to the task that serves the request.

use std::sync::Arc;

use holm_model::event::Since;
use holm_model::operation::Job;
use holm_model::reply::{Done, Kind};
use holm_model::{
    ImageId, NetworkId, Outcome, Revision, SecurityGroupId, SnapshotId, State, VmId, VolumeId, limits,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// One request, such as a drain, can change many records.
const NAMES_MAX: usize = 8;

tokio::task_local! {
    static CURRENT: Arc<Mutex<Notes>>;
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Notes {
    /// The kinds and names of the records that the request concerns.
    pub names: Vec<String>,
    pub is_dry_run: bool,
    /// The request has read an image's file or a file in a backup, so it is recorded although it changes no record.
    pub is_download: bool,
}

impl Notes {
    fn name(&mut self, name: String) {
        if self.names.len() < NAMES_MAX && !self.names.contains(&name) {
            self.names.push(name);
        }
    }

    /// Adds the notes of the node that has served a forwarded request.
    pub fn merge(&mut self, other: Self) {
        other.names.into_iter().for_each(|name| self.name(name));
        self.is_dry_run |= other.is_dry_run;
        self.is_download |= other.is_download;
    }

    /// Names the records whose ids are in `path`.
    pub fn of_path(state: &State, path: &str) -> Self {
        let mut notes = Self::default();
        for id in path.split('/').filter_map(|segment| segment.parse::<Uuid>().ok()) {
            let found = (state.vms.get(&VmId(id)).map(|it| format!("{} {}", Kind::Vm, it.name)))
                .or_else(|| state.images.get(&ImageId(id)).map(|it| format!("{} {}", Kind::Image, it.name)))
                .or_else(|| {
                    state.volumes.get(&VolumeId(id)).map(|it| format!("{} {}", Kind::Volume, it.name))
                })
                .or_else(|| {
                    state.snapshots.get(&SnapshotId(id)).map(|it| format!("{} {}", Kind::Snapshot, it.name))
                })
                .or_else(|| {
                    state.networks.get(&NetworkId(id)).map(|it| format!("{} {}", Kind::Network, it.name))
                })
                .or_else(|| {
                    state
                        .security_groups
                        .get(&SecurityGroupId(id))
                        .map(|it| format!("{} {}", Kind::SecurityGroup, it.name))
                });
            found.into_iter().for_each(|name| notes.name(name));
        }
        notes
    }
}

/// Runs a handler, and collects its notes in `notes`.
pub fn collect<F: Future>(notes: Arc<Mutex<Notes>>, handler: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(notes, handler)
}

/// Has no effect outside of a request.
fn note(change: impl FnOnce(&mut Notes)) {
    let _ = CURRENT.try_with(|notes| change(&mut notes.lock()));
}

pub fn dry_run() {
    note(|notes| notes.is_dry_run = true);
}

/// Names a record for which the request's task writes no event. A text that cannot be a name is left out.
pub fn name(kind: Kind, name: &str) {
    if limits::name("name", name).is_ok() {
        note(|notes| notes.name(format!("{kind} {name}")));
    }
}

pub fn download(kind: Kind, record: &str) {
    note(|notes| notes.is_download = true);
    name(kind, record);
}

/// Names the records that a write has changed. `state` contains the write.
pub fn write(state: &State, done: &Done) {
    note(|notes| {
        if let Since::Events(events) = state.events.since(Revision(done.revision.0.saturating_sub(1))) {
            let own = events.iter().take_while(|event| event.revision == done.revision).take(4 * NAMES_MAX);
            for event in own.filter(|event| !event.name.is_empty()) {
                // The event of an operation has the name of its target.
                let target = || Some(state.operations.get(&event.id.parse().ok()?)?.target.kind);
                let kind =
                    if event.kind == Kind::Operation { target().unwrap_or(Kind::Vm) } else { event.kind };
                notes.name(format!("{kind} {}", event.name));
            }
        }
        let Outcome::Operation(id) = &done.outcome else { return };
        match state.operations.get(id).and_then(|operation| operation.job()) {
            Some(Job::Snapshot(job)) => notes.name(format!("{} {}", Kind::Snapshot, job.name)),
            Some(Job::Image(job)) => notes.name(format!("{} {}", Kind::Image, job.image_name)),
            _ => {}
        }
    });
}

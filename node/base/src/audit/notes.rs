//! The facts for the audit record that only the handler of a request learns. They belong to the task that serves the request.

use std::sync::Arc;

use holm_model::backup::Backup;
use holm_model::cell_vm::CellVm;
use holm_model::operation::Job;
use holm_model::reply::{Done, Kind};
use holm_model::{ClusterId, Outcome, State, limits};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::bounds::{NAMES_MAX, VMS_MAX, without_secrets};
use super::object::Object;

const DETAILS_MAX: usize = 16;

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
    /// The project of the changed objects, or else of the object in the path.
    pub project: Option<String>,
    /// The id and the name of its cell, which only a top notes.
    pub cell: Option<(Uuid, String)>,
    pub vms: Vec<Uuid>,
    /// The options of the request in words.
    pub details: Vec<String>,
    /// Names that may come from the body. Only a successful response shows that they are names of objects.
    #[serde(skip)]
    pub unconfirmed: Vec<String>,
}

fn extend<T: PartialEq>(list: &mut Vec<T>, items: impl IntoIterator<Item = T>, most: usize) {
    for item in items {
        if list.len() < most && !list.contains(&item) {
            list.push(item);
        }
    }
}

impl Notes {
    fn name(&mut self, name: String) {
        extend(&mut self.names, [name], NAMES_MAX);
    }

    pub fn confirm_names(&mut self) {
        extend(&mut self.names, std::mem::take(&mut self.unconfirmed), NAMES_MAX);
    }

    /// Adds the notes of the node that has served a forwarded request. They replace nothing, because they may come from a cell.
    pub fn merge(&mut self, other: Self) {
        extend(&mut self.names, other.names, NAMES_MAX);
        extend(&mut self.vms, other.vms, VMS_MAX);
        extend(&mut self.details, other.details, DETAILS_MAX);
        self.project = self.project.take().or(other.project);
        self.cell = self.cell.take().or(other.cell);
        self.is_dry_run |= other.is_dry_run;
        self.is_download |= other.is_download;
    }

    pub(super) fn add(&mut self, state: &State, object: Object) {
        self.name(format!("{} {}", object.kind, object.name));
        extend(&mut self.vms, object.vm.map(|vm| vm.0), VMS_MAX);
        self.project = self.project.take().or(object.project);
        if let Some(cell) = object.cell {
            self.locate(state, &cell.to_string());
        }
    }

    pub(super) fn locate(&mut self, state: &State, cell: &str) {
        self.cell =
            self.cell.take().or_else(|| state.cells.find(cell).map(|cell| (cell.id.0, cell.name.clone())));
    }

    /// Lets the filter find a request for a VM that this node has no record of.
    pub(super) fn unknown_vm(&mut self, name_or_id: &str) {
        extend(&mut self.vms, Uuid::try_parse(name_or_id).ok(), VMS_MAX);
        if limits::name("name", name_or_id).is_ok() {
            self.name(format!("{} {}", Kind::Vm, without_secrets(name_or_id)));
        }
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

/// Names a record for which the request's task writes no event. The name is recorded only if the request succeeds.
pub fn name(kind: Kind, name: &str) {
    if limits::name("name", name).is_ok() {
        note(|notes| notes.unconfirmed.push(format!("{kind} {}", without_secrets(name))));
    }
}

pub fn download(kind: Kind, record: &str) {
    note(|notes| notes.is_download = true);
    note(|notes| notes.name(format!("{kind} {record}")));
}

/// Notes the options of a parsed request. See [`super::options`].
pub fn options(request: &[u8], is_edit: bool) {
    note(|notes| extend(&mut notes.details, super::options::of_request(request, is_edit), DETAILS_MAX));
}

/// Notes an option of a request that has no request type.
pub fn detail(words: &'static str) {
    note(|notes| extend(&mut notes.details, [words.to_owned()], DETAILS_MAX));
}

/// Notes the cell of a request whose path does not name it. `state` must still contain the cell.
pub fn cell(state: &State, cell: ClusterId) {
    note(|notes| notes.locate(state, &cell.to_string()));
}

/// Notes the VM that a name means for this caller, although other cells may have the same name.
pub fn cell_vm(state: &State, vm: &CellVm) {
    // The path was first resolved without the caller's limits, which prefers the top's own VM.
    let namesake = state.find_vm(vm.project(), vm.name()).map(|own| own.id.0);
    note(|notes| {
        notes.vms.retain(|id| Some(*id) != namesake);
        notes.add(state, Object::of_cell_vm(vm));
    });
}

/// Notes the VM and the project of a backup.
pub fn backup(backup: &Backup) {
    if let Some(volume) = &backup.content.volume {
        let (names, project) =
            (vec![format!("backup of volume {}", volume.name)], Some(volume.project.clone()));
        note(|notes| notes.merge(Notes { names, project, ..Notes::default() }));
    }
    let Some(vm) = &backup.content.vm else { return };
    let (names, project) = (vec![backup_name(&vm.name)], Some(vm.project.clone()));
    note(|notes| notes.merge(Notes { names, project, vms: vec![vm.id.0], ..Notes::default() }));
}

pub(super) fn backup_name(vm: &str) -> String {
    format!("backup of VM {vm}")
}

fn is_uniform<T: PartialEq>(mut items: impl Iterator<Item = T>) -> bool {
    items.next().is_none_or(|first| items.all(|item| item == first))
}

/// Names the records that a write has changed. `state` contains the write.
pub fn write(state: &State, done: &Done) {
    note(|notes| {
        let own = state.events.of(done.revision).filter(|event| !event.name.is_empty());
        let objects: Vec<_> = own.map(|event| Object::of_event(state, event)).collect();
        let has_one_project = is_uniform(objects.iter().filter_map(|object| object.project.as_ref()));
        let has_one_cell = is_uniform(objects.iter().filter_map(|object| object.cell));
        for mut object in objects {
            // A restore can write to another project than that of its source.
            notes.project = object.project.take().filter(|_| has_one_project).or(notes.project.take());
            object.cell = object.cell.filter(|_| has_one_cell);
            notes.add(state, object);
        }
        let Outcome::Operation(id) = &done.outcome else { return };
        match state.operations.get(id).and_then(|operation| operation.job()) {
            Some(Job::Snapshot(job)) => notes.name(format!("{} {}", Kind::Snapshot, job.name)),
            Some(Job::Image(job)) => notes.name(format!("{} {}", Kind::Image, job.image_name)),
            _ => {}
        }
    });
}

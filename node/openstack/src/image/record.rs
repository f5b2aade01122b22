//! Glance's record of an image, of a queued image, and of an image that is being made from a VM.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::image::{Image, ImageKind, MIN_DISK_GIB, MIN_MEMORY_MIB, PROTECTED, SHARED};
use holm_model::operation::{Job, Operation, OperationState};
use holm_model::{ImageId, Kind, State, Timestamp};
use holm_node_ops::images::minimum;
use holm_node_ops::{Failure, Result};
use serde_json::{Value, json};

use super::attributes::{CHECKSUM, CONTAINER_FORMAT, DISK_FORMAT, HIDDEN, TAGS, VISIBILITY, is_reserved};
use crate::call::Call;
use crate::formats::{project_id, seconds};

pub struct Entry<'a> {
    pub id: ImageId,
    pub project: &'a str,
    pub name: &'a str,
    pub properties: &'a BTreeMap<String, String>,
    pub created_at: Timestamp,
    pub file: Option<&'a Image>,
    status: &'static str,
}

pub fn all(state: &State) -> impl Iterator<Item = Entry<'_>> {
    let complete = state.images.values().map(|it| {
        let Image { id, project, name, properties, created_at, .. } = it;
        Entry {
            id: *id,
            project,
            name,
            properties,
            created_at: *created_at,
            file: Some(it),
            status: "active",
        }
    });
    let queued = state.queued_images.values().map(|it| Entry {
        id: it.id,
        project: &it.project,
        name: &it.name,
        properties: &it.properties,
        created_at: it.created_at,
        file: None,
        status: "queued",
    });
    complete.chain(queued).chain(state.operations.values().filter_map(of_job))
}

/// The images that the caller's lists contain, newest first.
pub fn listed<'a>(call: &Call, state: &'a State) -> Result<Vec<Entry<'a>>> {
    let is_listed = call.listed_projects()?;
    let mut entries: Vec<_> =
        all(state).filter(|it| it.is_usable_in(call, state) || is_listed(it.project)).collect();
    entries.sort_by_key(|entry| std::cmp::Reverse((entry.created_at, entry.id)));
    Ok(entries)
}

fn of_job(operation: &Operation) -> Option<Entry<'_>> {
    let Job::Image(job) = operation.job()? else { return None };
    let (project, created_at) = (&*operation.project, operation.started_at);
    operation.is_running().then_some(Entry {
        id: job.image,
        project,
        name: &job.image_name,
        properties: &job.properties,
        created_at,
        file: None,
        status: "saving",
    })
}

/// Finds an image by its id, as Glance does. Clients search the list for a name.
pub fn find<'a>(call: &Call, state: &'a State, id: &str) -> Result<Entry<'a>> {
    let wanted = id.parse::<ImageId>().ok();
    let found = all(state).find(|entry| Some(entry.id) == wanted);
    let visible = found.filter(|it| {
        it.is_usable_in(call, state) || call.project.visible(Some(it.project), |project| project).is_some()
    });
    visible.ok_or_else(|| {
        // Nova also deletes the image of a failed snapshot. The `openstack` command would wait forever on the status `killed`.
        let failure = Failure::not_found(Kind::Image, id);
        let job =
            wanted.and_then(|id| job_of(state, id)).filter(|job| job.state() != OperationState::Succeeded);
        match call.project.visible(job, |job| &job.project) {
            Some(job) => {
                failure.hint(format!("it could not be made. `holm operation show {}` shows why", job.id))
            }
            None => failure,
        }
    })
}

/// The operation that makes the image `id` from a VM.
pub fn job_of(state: &State, id: ImageId) -> Option<&Operation> {
    state.operations.values().find(|it| matches!(it.job(), Some(Job::Image(job)) if job.image == id))
}

impl Entry<'_> {
    fn property(&self, key: &str) -> Option<&str> {
        self.properties.get(key).map(String::as_str)
    }

    pub fn tags(&self) -> BTreeSet<String> {
        self.property(TAGS).into_iter().flat_map(|tags| tags.split(',')).map(str::to_owned).collect()
    }

    pub fn disk_format(&self) -> Option<&str> {
        let detected = self.file.map(|image| match (image.kind, &image.disk) {
            (ImageKind::Kernel, _) => "aki",
            (_, Some(disk)) => disk.format.as_str(),
            (ImageKind::Qcow2Disk, None) => "qcow2",
            (ImageKind::RawDisk, None) => "raw",
        });
        self.property(DISK_FORMAT).or(detected)
    }

    fn is_usable_in(&self, call: &Call, state: &State) -> bool {
        self.file.is_some_and(|image| state.can_use_image(call.project.name(), image))
    }

    pub fn record(&self, state: &State) -> Value {
        let (id, file) = (self.id, self.file);
        let is_shared = file.map_or(self.property(SHARED) == Some("true"), Image::is_shared);
        let visibility = match (is_shared, self.property(VISIBILITY)) {
            (true, Some(chosen @ "community")) | (false, Some(chosen @ "shared")) => chosen,
            (true, _) => "public",
            (false, _) => "private",
        };
        let mut record = json!({"id": id, "name": self.name, "status": self.status, "visibility": visibility,
            "owner": project_id(state, self.project), "tags": self.tags(),
            "protected": self.property(PROTECTED) == Some("true"), "os_hidden": self.property(HIDDEN) == Some("true"),
            "min_ram": minimum(self.properties, MIN_MEMORY_MIB).unwrap_or(0), "min_disk": minimum(self.properties, MIN_DISK_GIB).unwrap_or(0),
            "disk_format": self.disk_format(), "container_format": self.property(CONTAINER_FORMAT).or(file.and(Some("bare"))),
            "size": file.map(|it| it.size_bytes), "virtual_size": file.and_then(|it| it.disk.as_ref()).map(|it| it.size_bytes),
            "checksum": self.property(CHECKSUM), "os_hash_algo": file.and(Some("sha256")), "os_hash_value": file.map(|it| &it.sha256),
            "created_at": seconds(self.created_at), "updated_at": seconds(self.created_at),
            "self": format!("/v2/images/{id}"), "file": format!("/v2/images/{id}/file"), "schema": "/v2/schemas/image"});
        for (key, value) in self.properties.iter().filter(|(key, _)| !is_reserved(key)) {
            if record.get(key).is_none() {
                record[key] = json!(value);
            }
        }
        record
    }
}

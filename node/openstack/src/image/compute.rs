//! Nova's read-only view of Glance's images, which Terraform's provider uses for `image_name`. Microversion 2.36 removed it.

use holm_api::Code;
use holm_model::State;
use holm_node_ops::{Failure, Result};
use holm_node_server::Route;
use holm_node_server::openstack::Service;
use serde_json::{Value, json};

use super::attributes::is_reserved;
use super::record::{self, Entry};
use crate::call::{Call, Reply, ok};
use crate::formats::links;
use crate::listing;

const REMOVED_IN: u32 = 36;

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/images", list, Reader, Project),
        endpoint!(GET, "/images/detail", list, Reader, Project),
        endpoint!(GET, "/images/{id}", show, Reader, Project),
    ]
}

fn check_version(call: &Call) -> Result<()> {
    match call.version < REMOVED_IN {
        true => Ok(()),
        false => Err(Failure::new(Code::NotFound, "the compute API has no images from microversion 2.36 on")
            .hint("use the image API")),
    }
}

fn shown(call: &Call, state: &State, entry: &Entry<'_>) -> Value {
    let (glance, is_complete) = (entry.record(state), entry.file.is_some());
    let metadata: serde_json::Map<_, _> = entry
        .properties
        .iter()
        .filter(|(key, _)| !is_reserved(key))
        .map(|(key, value)| (key.clone(), json!(value)))
        .collect();
    json!({"id": entry.id, "name": entry.name, "links": links(call, Service::Compute, "images", entry.id),
        "status": if is_complete { "ACTIVE" } else { "SAVING" }, "progress": if is_complete { 100 } else { 25 },
        "created": glance["created_at"], "updated": glance["updated_at"], "minDisk": glance["min_disk"], "minRam": glance["min_ram"],
        "OS-EXT-IMG-SIZE:size": entry.file.map_or(0, |file| file.size_bytes), "metadata": metadata})
}

async fn list(call: &Call) -> Reply {
    check_version(call)?;
    let state = &call.read().await?.state;
    listing::answer(
        call,
        "images",
        record::listed(call, state)?.iter().map(|entry| shown(call, state, entry)).collect(),
    )
}

async fn show(call: &Call) -> Reply {
    check_version(call)?;
    let state = &call.read().await?.state;
    ok(json!({"image": shown(call, state, &record::find(call, state, call.id())?)}))
}

//! Images as REST shows them.

use holm_api as api;
use holm_model::{self as model, State};
use holm_node_ops::{node_ref, timestamp};

pub fn image(state: &State, image: &model::image::Image) -> api::Image {
    api::Image {
        id: image.id.0,
        name: image.name.clone(),
        project: image.project.clone(),
        kind: image.kind,
        size_bytes: image.size_bytes,
        sha256: image.sha256.clone(),
        disk: image.disk.as_ref().map(|disk| api::ImageDisk {
            format: disk.format.clone(),
            packed: disk.packed.clone(),
            size_bytes: disk.size_bytes,
        }),
        properties: image.properties.clone(),
        shared: image.is_shared(),
        holders: image.holders.iter().map(|id| node_ref(state, *id)).collect(),
        created_at: timestamp(image.created_at),
        revision: image.revision.0,
        warnings: Vec::new(),
        next_steps: Vec::new(),
    }
}

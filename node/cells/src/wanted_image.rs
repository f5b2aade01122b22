//! The description of an image in the messages from a top to a cell.

use std::collections::BTreeMap;

use holm_model::ImageId;
use holm_model::image::{Image, ImageDisk, ImageKind};
use serde::{Deserialize, Serialize};

/// An image that a cell is to hold.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WantedImage {
    pub id: ImageId,
    pub project: String,
    pub name: String,
    pub kind: ImageKind,
    pub size_bytes: u64,
    pub sha256: String,
    #[serde(default)]
    pub properties: BTreeMap<String, String>,
    #[serde(default)]
    pub disk: Option<ImageDisk>,
    /// Whether no VM waits for it, so that the transfer keeps to the window of the cell's link.
    #[serde(default)]
    pub is_prefetch: bool,
}

impl WantedImage {
    pub fn of(image: &Image) -> Self {
        Self {
            id: image.id,
            project: image.project.clone(),
            name: image.name.clone(),
            kind: image.kind,
            size_bytes: image.size_bytes,
            sha256: image.sha256.clone(),
            properties: image.properties.clone(),
            disk: image.disk.clone(),
            is_prefetch: false,
        }
    }
}

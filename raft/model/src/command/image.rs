//! Commands about images.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::records::image::{ImageDisk, ImageKind};
use crate::values::id::{ImageId, NodeId, Revision};

/// Makes an image known whose bytes are complete on `holder`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateImage {
    pub id: ImageId,
    pub name: String,
    pub kind: ImageKind,
    pub size_bytes: u64,
    /// SHA-256 of the bytes, in lower-case hex.
    pub sha256: String,
    pub holder: NodeId,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, String>,
    /// Format and size of a disk image; none for a kernel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<ImageDisk>,
}

/// States that a node now holds an image's verified bytes, or no longer holds them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportImage {
    pub node: NodeId,
    pub image: ImageId,
    pub held: bool,
}

/// Creates an image without its file. `FillImage` adds the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueImage {
    pub id: ImageId,
    pub name: String,
    pub properties: BTreeMap<String, String>,
}

/// Changes an image or a queued image. Existing VMs keep the properties that they were created with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateImage {
    pub id: ImageId,
    pub name: Option<String>,
    /// A key without a value is removed.
    pub properties: BTreeMap<String, Option<String>>,
    pub expected: Option<Revision>,
}

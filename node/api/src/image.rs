//! Images: disks and kernels from which VMs boot. The bytes are uploaded as the body of `POST /v1/images`.

mod archive;

use std::collections::BTreeMap;

use holm_model::image::INITRAMFS;
pub use holm_model::image::ImageKind;
pub use holm_model::image::{SHARED, is_sharing};
pub use holm_model::names::proposal as nearest_name;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

pub use self::archive::*;
use crate::node::NodeRef;
use crate::time::Timestamp;

/// A disk or kernel from which VMs boot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Image {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    pub kind: ImageKind,
    pub size_bytes: u64,
    /// SHA-256 of the image's bytes, in lower-case hex.
    pub sha256: String,
    /// The disk that is copied for each VM. Null for a kernel.
    #[serde(default)]
    pub disk: Option<ImageDisk>,
    /// The image's requirements for a node, such as `hw_architecture`, `trait:…` or your own keys.
    #[serde(default)]
    pub properties: BTreeMap<String, String>,
    /// Whether every project can use the image. To change this, set the property `holm:shared`.
    #[serde(default)]
    pub shared: bool,
    /// Nodes that have a verified copy of the image.
    pub holders: Vec<NodeRef>,
    pub created_at: Timestamp,
    pub revision: u64,
    /// Warnings, such as reasons why VMs might not boot from the image. They are returned only when it is imported.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The commands that create the VM of an OVA or a backup from Proxmox. They are returned only when it is imported.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next_steps: Vec<NextStep>,
}

impl Image {
    pub fn is_windows(&self) -> bool {
        self.properties.get(holm_model::image::OS_TYPE).is_some_and(|os| os.eq_ignore_ascii_case("windows"))
    }

    /// The kind for people. An initramfs or a release is a `kernel` with a property, because earlier clients know no further kind.
    pub fn kind_name(&self) -> &'static str {
        let is_marked = self.properties.get(INITRAMFS).is_some_and(|value| value == "true");
        match self.kind {
            ImageKind::Kernel if is_marked => "initramfs",
            ImageKind::Kernel if self.properties.contains_key(holm_model::image::RELEASE) => "release",
            kind => kind.as_str(),
        }
    }
}

/// A step that follows an import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NextStep {
    pub text: String,
    /// A line for a shell, to which the text leads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
}

/// The disk in an uploaded file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImageDisk {
    /// Format of the unpacked disk: `raw`, `qcow2`, `vmdk`, `vdi`, `vhd` or `vhdx`.
    pub format: String,
    /// Archive and compression formats of the file, the outermost first. Examples are `gzip`, `zip` and `ova`.
    #[serde(default)]
    pub packed: Option<String>,
    /// Size of the disk as the guest sees it. VMs need a disk at least as large.
    pub size_bytes: u64,
}

/// An upload that is not an image yet. The node keeps it for an hour after its last byte.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Upload {
    /// Number of bytes received so far. This is the offset of the next part.
    pub received_bytes: u64,
}

/// Body of `PATCH /v1/images/{image}`. Existing VMs keep the properties that they were created with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PatchImage {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Sets these properties, and keeps the others. Null removes one.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, Option<String>>,
}

/// An image whose file has not arrived. An import under its name completes it, and keeps its id and its properties.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QueuedImage {
    pub id: Uuid,
    pub name: String,
    pub project: String,
    pub properties: BTreeMap<String, String>,
    pub created_at: Timestamp,
    pub revision: u64,
}

/// Body of `POST /v1/queued-images`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QueueImage {
    /// A name of 1 to 63 letters, digits, `-`, `_` and `.` that is unique among the images of the project.
    pub name: String,
    #[serde(default)]
    pub properties: BTreeMap<String, String>,
}

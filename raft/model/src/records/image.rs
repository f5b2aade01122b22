//! An image: what a VM boots from. The record is replicated; the bytes lie in the nodes' image stores
//! under their SHA-256, and `holders` says which nodes have them whole and verified.

use std::collections::BTreeMap;
use std::fmt;

use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use crate::records::openstack;
use crate::values::id::{ImageId, NodeId, Revision, Timestamp};

/// The property with the least memory of a new VM, in MiB.
pub const MIN_MEMORY_MIB: &str = "holm:min_memory_mib";
/// The property with the smallest root disk of a new VM, in GiB.
pub const MIN_DISK_GIB: &str = "holm:min_disk_gib";
/// The property that refuses the deletion of the image while it is `true`.
pub const PROTECTED: &str = "holm:protected";
/// The property that is `true` if the image contains the disk of a VM. With `false`, a disk is not private.
pub const FROM_VM: &str = "holm:from_vm";
/// The property that is `true` if all projects can use the image, and `false` if only its own can.
pub const SHARED: &str = "holm:shared";

/// Whether the property shares an image. A restored or moved image loses such a property, but keeps one that makes it private.
pub fn is_sharing(key: &str, value: &str) -> bool {
    key == SHARED && value != "false"
}

/// The property that is `true` if the VMs of the image get the boot helper.
pub const BOOT_HELPER: &str = "holm:boot_helper";
/// The property of a CD or DVD image. It is [`ISO_UEFI`] if a VM can boot it.
pub const ISO: &str = "holm:iso";
pub const ISO_UEFI: &str = "uefi";
/// The property that is `true` for an initramfs. Its kind is that of a kernel, because it is stored and copied like one.
pub const INITRAMFS: &str = "holm:initramfs";
/// The property with the version of a release of Holm. The kind of such an image is that of a kernel too.
pub const RELEASE: &str = "holm:release";
/// The property with the minisign signature of a release, in Base64.
pub const RELEASE_SIGNATURE: &str = "holm:release_signature";
/// OpenStack's property that is `windows` for a Windows guest.
pub const OS_TYPE: &str = "os_type";
/// The property that is `true` if the guest runs `qemu-guest-agent` on vsock. OpenStack's `hw_qemu_guest_agent` means a serial port,
/// and existing VMs may have it.
pub const GUEST_AGENT: &str = "holm:guest_agent";

/// The size and the digest of the image of an empty disk.
pub const BLANK_BYTES: usize = 4096;
pub const BLANK_SHA256: &str = "ad7facb2586fc6e966c004d7d1d16b024f5805ff7cb47c7a85dabd8b48892ca7";

const UNKNOWN_FORMAT: &str = "unknown";

/// An image whose file has not arrived. It reserves the id and the name, and no VM can use it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedImage {
    pub id: ImageId,
    pub project: String,
    pub name: String,
    pub properties: BTreeMap<String, String>,
    pub created_at: Timestamp,
    pub revision: Revision,
}

/// One image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    pub id: ImageId,
    pub project: String,
    /// Unique within the project.
    pub name: String,
    pub kind: ImageKind,
    pub size_bytes: u64,
    /// Lower-case hex, 64 characters.
    pub sha256: String,
    /// Requirements of the image on its host (`hw_architecture`, `trait:…`, or an operator's own keys).
    #[serde(default)]
    pub properties: BTreeMap<String, String>,
    /// Format and size of the disk in the bytes. None for a kernel, and for disk images from before it was recorded:
    /// they boot as they were uploaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<ImageDisk>,
    /// Nodes that hold the verified bytes.
    pub holders: OrdSet<NodeId>,
    pub created_at: Timestamp,
    pub revision: Revision,
}

impl Image {
    /// Whether a restore has recorded this disk image without its file. No disk can be made from it.
    pub fn is_placeholder(&self) -> bool {
        self.disk.as_ref().is_some_and(|disk| disk.format == UNKNOWN_FORMAT)
    }

    pub fn is_initramfs(&self) -> bool {
        self.kind == ImageKind::Kernel && self.properties.get(INITRAMFS).is_some_and(|value| value == "true")
    }

    /// The version, if the image is a release of Holm. Operators can change the property, so each node checks it again.
    pub fn release(&self) -> Option<&str> {
        self.properties.get(RELEASE).filter(|_| self.kind == ImageKind::Kernel).map(String::as_str)
    }

    /// The properties of an image that is made from a VM of this one, with those that the request adds.
    pub fn properties_of_copy(&self, added: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let inherited = self
            .properties
            .iter()
            .filter(|(key, _)| *key != PROTECTED && !key.starts_with(openstack::KEY_PREFIX));
        inherited.chain(added).map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    /// Smallest disk that a VM needs for this image, in bytes; 0 for a kernel.
    pub fn disk_bytes(&self) -> u64 {
        match (&self.disk, self.kind) {
            (Some(disk), _) => disk.size_bytes,
            (None, ImageKind::Kernel) => 0,
            (None, _) => self.size_bytes,
        }
    }
}

/// The disk in the uploaded bytes. Each node unpacks it once, raw and sparse, and VMs get copies of that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageDisk {
    /// Format of the uploaded disk, once unpacked: `raw`, `qcow2`, `vmdk` …
    pub format: String,
    /// Packing of the upload: `gzip`, `zip` …
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub packed: Option<String>,
    /// Size of the disk as the guest sees it.
    pub size_bytes: u64,
    /// SHA-256 of the raw disk, in lower-case hex.
    pub sha256: String,
}

impl ImageDisk {
    /// The disk of a placeholder. It fits every VM, and no file has its digest.
    pub fn unknown() -> Self {
        Self { format: UNKNOWN_FORMAT.to_owned(), packed: None, size_bytes: 1, sha256: "0".repeat(64) }
    }
}

/// How a VMM uses the bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ImageKind {
    /// ELF with a PVH note, or bzImage.
    Kernel,
    /// A raw disk, copied for each VM.
    RawDisk,
    /// A qcow2 disk without a backing file, copied for each VM.
    Qcow2Disk,
}

impl ImageKind {
    /// Every kind there is.
    pub const ALL: [Self; 3] = [Self::Kernel, Self::RawDisk, Self::Qcow2Disk];

    /// The kind as users write it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Kernel => "kernel",
            Self::RawDisk => "raw-disk",
            Self::Qcow2Disk => "qcow2-disk",
        }
    }
}

impl fmt::Display for ImageKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

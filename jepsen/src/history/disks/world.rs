//! The cluster's records of disks, each with the content of its file. Files are named `NODE/PATH`, relative to `vms/`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub const GIB: u64 = 1 << 30;

/// The blocks of a disk that are not zero, as pairs of a position and a marker in ascending order. A block that holds other
/// data has the marker 0.
pub type Content = Vec<(u64, u64)>;

/// A root disk, a volume, or a copy of one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    pub id: Uuid,
    /// The size in the record.
    pub size_gib: u64,
    /// Empty for a volume that has no node yet.
    pub file: String,
    pub file_bytes: u64,
    /// None if the file is missing.
    pub content: Option<Content>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub name: String,
    pub serial: String,
    pub node: Option<String>,
    pub is_reported_missing: bool,
    pub disk: Disk,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub id: Uuid,
    pub is_reported_missing: bool,
    pub root: Disk,
    pub volumes: Vec<Disk>,
}

/// A VM. Its id is that of its root disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vm {
    pub node: String,
    pub status: String,
    pub image: String,
    pub fault: Option<String>,
    pub root: Disk,
    pub volumes: Vec<Volume>,
    pub snapshots: BTreeMap<String, Snapshot>,
}

/// The VMs, and the volumes that are not attached, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct World {
    pub vms: BTreeMap<String, Vm>,
    pub volumes: BTreeMap<String, Volume>,
}

/// The disks in a backup. The volumes have their serial numbers as keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Saved {
    pub root: Disk,
    pub volumes: BTreeMap<String, Disk>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrashItem {
    pub name: String,
    pub node: String,
    /// Whether the cluster had no record of the item's files.
    pub is_lost: bool,
    pub files: Vec<Disk>,
}

/// The records and the files at one moment.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Observation {
    pub world: World,
    pub trash: BTreeMap<Uuid, TrashItem>,
    /// The disk files that belong to no record.
    pub strays: Vec<Disk>,
    /// Descriptions of the work that has not ended.
    pub unfinished: Vec<String>,
    /// The findings of `holm check` that are not `ok`. They are read only while records and files differ.
    pub findings: Vec<String>,
    /// The subjects of the firing `disk-missing` alerts, which are read with the findings.
    pub alerts: Vec<Uuid>,
}

impl Disk {
    /// A disk that the model expects. Its id and its file are not known yet.
    pub fn new(size_gib: u64, content: Option<Content>) -> Self {
        Self { size_gib, content, ..Self::default() }
    }

    pub fn is_missing(&self) -> bool {
        self.content.is_none()
    }

    /// Whether the file exists with the size of its record.
    pub fn is_sound(&self) -> bool {
        !self.is_missing() && self.file_bytes == self.size_gib * GIB
    }
}

impl Snapshot {
    pub fn disks(&self) -> impl Iterator<Item = &Disk> {
        std::iter::once(&self.root).chain(&self.volumes)
    }
}

impl Vm {
    /// The root disk and the volumes.
    pub fn disks(&self) -> impl Iterator<Item = &Disk> {
        std::iter::once(&self.root).chain(self.volumes.iter().map(|volume| &volume.disk))
    }

    /// The disks, and those of the snapshots.
    pub fn all_disks(&self) -> impl Iterator<Item = &Disk> {
        self.disks().chain(self.snapshots.values().flat_map(Snapshot::disks))
    }

    pub fn all_disks_mut(&mut self) -> impl Iterator<Item = &mut Disk> {
        let saved =
            self.snapshots.values_mut().flat_map(|it| std::iter::once(&mut it.root).chain(&mut it.volumes));
        std::iter::once(&mut self.root).chain(self.volumes.iter_mut().map(|it| &mut it.disk)).chain(saved)
    }

    pub fn is_running(&self) -> bool {
        self.status == "ACTIVE"
    }

    pub fn is_off(&self) -> bool {
        self.status == "SHUTOFF"
    }
}

impl World {
    pub fn all_disks(&self) -> impl Iterator<Item = &Disk> {
        self.vms.values().flat_map(Vm::all_disks).chain(self.volumes.values().map(|volume| &volume.disk))
    }

    /// The attached volumes and the others.
    pub fn all_volumes(&self) -> impl Iterator<Item = &Volume> {
        self.vms.values().flat_map(|vm| &vm.volumes).chain(self.volumes.values())
    }
}

impl Observation {
    /// Every disk that has a record or a file.
    pub fn all_disks(&self) -> impl Iterator<Item = &Disk> {
        self.world.all_disks().chain(self.trash.values().flat_map(|item| &item.files)).chain(&self.strays)
    }

    /// Whether records and files differ.
    pub fn has_differences(&self) -> bool {
        !self.strays.is_empty()
            || self.trash.values().any(|item| item.is_lost)
            || !self.world.all_disks().all(Disk::is_sound)
    }
}

//! Opens the files that leave with a VM, and notices when they change unexpectedly.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;

use holm_model::DiskId;

use super::Error;
use super::item::Item;
use super::message::{Offer, OfferedFile};
use super::record::Record;
use crate::storage::extents::{self, Map};
use crate::storage::{self, Placement, Storage, files};
use crate::vm_files;

/// The VM that leaves this node.
#[derive(Clone, Debug)]
pub struct Departure {
    /// The VM's claim on this node.
    pub placement: Placement,
    /// The VM's local volumes, without its root disk.
    pub volumes: Vec<DiskId>,
    /// Whether the disks can change before [`Sender::finish`](super::Sender::finish). This includes a paused guest.
    pub is_running: bool,
    /// Whether the destination has its own copy of the root disk, the volumes and the snapshots. They are then left out.
    pub is_replicated: bool,
}

/// The open files of a [`Departure`]. The snapshots of a disk come first, from the oldest, and the disk follows them.
pub struct Sources {
    pub storage: Storage,
    pub departure: Departure,
    pub files: Vec<Source>,
    fingerprint: String,
}

pub struct Source {
    pub offered: OfferedFile,
    /// A log may not exist yet.
    pub file: Option<File>,
    /// Whether the previous file in the list is an older state of the same disk.
    pub has_base: bool,
}

impl Sources {
    /// Opens the files, and records the volumes durably. Begins the epoch if the VM has never started here.
    pub fn open(storage: Storage, mut departure: Departure) -> Result<Self, Error> {
        let Placement { vm, epoch, .. } = departure.placement;
        let dir = storage.dir(vm);
        if departure.is_replicated {
            departure.volumes.clear();
        } else if dir.has_copy() {
            return Err(Error::HasCopy);
        }
        if !departure.is_running || !storage::has_epoch(&dir, departure.placement)? {
            let _lock = storage::lock_stopped(&dir)?;
            storage::enter_epoch(&dir, departure.placement)?;
        }
        if dir.has_incomplete_disks(epoch)? {
            return Err(Error::Incomplete);
        }
        if !departure.is_replicated {
            vm_files::settle_disks(&dir).map_err(storage::Error::Directory)?;
            let mut record = Record::read(&dir)?;
            record.volumes.extend(&departure.volumes);
            record.write(&dir)?;
        }

        let fingerprint = fingerprint(&storage, &departure)?;
        let mut sources = Self { storage, departure, files: Vec::new(), fingerprint };
        if !sources.departure.is_replicated {
            for states in sources.open_disks()? {
                sources.add(states)?;
            }
        }
        let others = [
            Item::Seed,
            Item::BootHelper,
            Item::Kernel,
            Item::Initramfs,
            Item::RescueRoot,
            Item::RescueKernel,
            Item::RescueImage,
        ];
        for item in others.into_iter().chain([Item::Detached, Item::RotatedConsoleLog, Item::ConsoleLog]) {
            match sources.open_item(item)? {
                Some(file) => sources.add(vec![(item, file)])?,
                None if item.is_log() => {
                    let offered = OfferedFile { item, data_bytes: 0, own_bytes: 0 };
                    sources.files.push(Source { offered, file: None, has_base: false });
                }
                None => {}
            }
        }
        Ok(sources)
    }

    pub fn offer(&self) -> Offer {
        let Placement { vm, epoch, cluster } = self.departure.placement;
        Offer {
            vm,
            cluster,
            epoch,
            volumes: self.departure.volumes.iter().copied().collect(),
            files: self.files.iter().map(|source| source.offered).collect(),
            fingerprint: (!self.departure.is_running).then(|| self.fingerprint.clone()),
        }
    }

    /// Checks that the open files are still the VM's disks, and that a stopped VM has not written to them.
    pub fn check_unchanged(&self) -> Result<(), Error> {
        if fingerprint(&self.storage, &self.departure)? == self.fingerprint {
            Ok(())
        } else {
            Err(Error::Changed)
        }
    }

    pub fn open_item(&self, item: Item) -> io::Result<Option<File>> {
        files::open_existing(&item.path(&self.storage, self.departure.placement.vm))
    }

    /// The states of each disk, from the oldest snapshot to the disk itself.
    fn open_disks(&self) -> Result<Vec<Vec<(Item, File)>>, Error> {
        let Placement { vm, epoch, .. } = self.departure.placement;
        let mut disks = BTreeMap::<DiskId, Vec<(Item, File)>>::new();
        for snapshot in self.storage.snapshots(vm)? {
            let opened = match self.storage.open_snapshot(vm, snapshot) {
                // Its deletion was requested before the migration.
                Err(storage::Error::MissingSnapshot(_)) => continue,
                opened => opened?,
            };
            for disk in opened.disks {
                let file = disk.file.map_or_else(|| files::nameless(self.storage.root()), Ok)?;
                disks.entry(disk.id).or_default().push((Item::Snapshot(snapshot, disk.id), file));
            }
        }
        for states in disks.values_mut() {
            // An empty file stands for a disk that had not been created yet, so it comes first.
            states.sort_by_cached_key(|(_, file)| {
                file.metadata().ok().filter(|meta| meta.len() > 0).and_then(|meta| meta.modified().ok())
            });
        }
        let ids: Vec<_> = [DiskId(vm.0)].into_iter().chain(self.departure.volumes.iter().copied()).collect();
        for disk in self.storage.open_disks(vm, Some(epoch), &ids)?.disks {
            let item = if disk.id.0 == vm.0 { Item::Root } else { Item::Volume(disk.id) };
            disks.entry(disk.id).or_default().extend(disk.file.map(|file| (item, file)));
        }
        Ok(disks.into_values().collect())
    }

    /// Measures and adds the states of one file.
    fn add(&mut self, states: Vec<(Item, File)>) -> io::Result<()> {
        let (mut base_map, mut base_bytes) = (Map::default(), 0);
        for (position, (item, file)) in states.into_iter().enumerate() {
            if item.is_writable_disk() && !self.departure.is_running {
                // A power cut must not take back data or a fingerprint that the destination already has.
                file.sync_all()?;
            }
            let (len, mut data_bytes) = (file.metadata()?.len(), files::allocated_bytes(&file)?);
            let map = if extents::are_comparable(&file) { Some(Map::of(&file, len)?) } else { None };
            let own_bytes = match map.filter(|map| !map.is_compressed) {
                Some(map) => {
                    data_bytes = map.changes_since(&Map::default(), len).written_bytes();
                    let own_bytes = map.changes_since(&base_map, len).written_bytes();
                    base_map = map;
                    own_bytes
                }
                // Only the digests will show the differences, so this is a lower bound.
                None => data_bytes.saturating_sub(base_bytes),
            };
            base_bytes = data_bytes;
            let offered = OfferedFile { item, data_bytes, own_bytes };
            self.files.push(Source { offered, file: Some(file), has_base: position > 0 });
        }
        Ok(())
    }
}

/// Identifies the files of the disks. For a stopped VM, it also changes with every write.
fn fingerprint(storage: &Storage, departure: &Departure) -> io::Result<String> {
    let volumes: std::collections::BTreeSet<_> =
        departure.volumes.iter().copied().map(Item::Volume).collect();
    let mut hasher = blake3::Hasher::new();
    for item in [Item::Root, Item::RescueRoot].into_iter().chain(volumes) {
        let facts = match item.path(storage, departure.placement.vm).metadata() {
            Ok(meta) if departure.is_running => [meta.ino(), 0, 0, 0],
            Ok(meta) => [meta.ino(), meta.len(), meta.mtime() as u64, meta.mtime_nsec() as u64],
            Err(error) if error.kind() == io::ErrorKind::NotFound => [0; 4],
            Err(error) => return Err(error),
        };
        hasher.update(facts.map(u64::to_le_bytes).as_flattened());
    }
    Ok(hasher.finalize().to_string())
}

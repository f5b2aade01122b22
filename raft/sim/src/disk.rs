//! One host's disk: files with names, and stores of trees as the first release has them. Written data is visible to the
//! running process at once, and certain for the next process after an fsync. In between, a loss of power leaves any
//! state that a real disk may have: old or new names, old or new sectors in any order, and some of the last writes to a
//! store.
//!
//! A failed fsync behaves as on Linux: the content stays readable and counts as written, and no later fsync makes up
//! for it.
//!
//! A store loses only its last writes, in order: sled promises that, and the test `power_loss` checks it on real file
//! systems. Measurements of sled also showed that no fsync covers a large value.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use holm_raft::simulated::host::Key;

use crate::rng::Rng;

/// Directories in which a log may be, below the data directory.
const STORES: [&str; 2] = ["wal", "log"];
/// An fsync does not cover a value longer than this, in bytes.
const LARGE: usize = 4_096;

/// Bytes that a disk writes completely or not at all.
const SECTOR: usize = 512;

#[derive(Clone, Default)]
struct Inode {
    content: Vec<u8>,
    synced: Vec<u8>,
    /// Sectors written since the last fsync.
    dirty: BTreeSet<usize>,
}

impl Inode {
    fn write(&mut self, bytes: &[u8], offset: usize) {
        let end = offset + bytes.len();
        let begin = offset.min(self.content.len());
        self.content.resize(self.content.len().max(end), 0);
        self.content[offset..end].copy_from_slice(bytes);
        self.dirty.extend(begin / SECTOR..end.div_ceil(SECTOR));
    }

    fn sync(&mut self) {
        self.synced.resize(self.content.len(), 0);
        for sector in std::mem::take(&mut self.dirty) {
            self.keep(sector);
        }
    }

    /// Writes one sector to the disk.
    fn keep(&mut self, sector: usize) {
        let start = (sector * SECTOR).min(self.synced.len());
        let end = (start + SECTOR).min(self.synced.len()).min(self.content.len());
        if start < end {
            self.synced[start..end].copy_from_slice(&self.content[start..end]);
        }
    }

    /// Simulates a loss of power: any sector written since the last fsync may have reached the disk.
    fn lose(&mut self, rng: &mut Rng) {
        if self.dirty.is_empty() && self.content == self.synced {
            return;
        }
        let (one, other) = (self.synced.len(), self.content.len());
        let length = match rng.below(3) {
            0 => one,
            1 => other,
            _ => one.min(other) + rng.index(one.abs_diff(other) + 1),
        };
        self.synced.resize(length, 0);
        // Keep all sectors, none, or a part of them.
        let percent = [0, 50, 100][rng.index(3)];
        for sector in std::mem::take(&mut self.dirty) {
            if rng.percent(percent) {
                self.keep(sector);
            }
        }
        self.content.clone_from(&self.synced);
    }
}

/// Two trees: one with the parts of log entries, one with named values.
#[derive(Clone, Default)]
struct Content {
    log: BTreeMap<Key, Vec<u8>>,
    meta: BTreeMap<String, Vec<u8>>,
}

#[derive(Clone)]
enum Write {
    Log(Vec<(Key, Option<Vec<u8>>)>),
    Meta(String, Vec<u8>),
}

impl Content {
    fn take(&mut self, write: &Write) {
        match write {
            Write::Meta(name, value) => drop(self.meta.insert(name.clone(), value.clone())),
            Write::Log(changes) => {
                for (key, value) in changes {
                    match value {
                        Some(value) => drop(self.log.insert(*key, value.clone())),
                        None => drop(self.log.remove(key)),
                    }
                }
            }
        }
    }
}

#[derive(Clone, Default)]
struct Trees {
    now: Content,
    durable: Content,
    /// Writes that are in `now` but not yet in `durable`.
    journal: Vec<Write>,
}

/// How a process ends, as its disk sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CrashKind {
    /// The kernel keeps all data that the process wrote.
    Process,
    Power,
}

#[derive(Clone)]
pub(crate) struct Disk {
    rng: Rng,
    inodes: Vec<Inode>,
    names: BTreeMap<PathBuf, usize>,
    durable_names: BTreeMap<PathBuf, usize>,
    dirs: BTreeSet<PathBuf>,
    stores: BTreeMap<PathBuf, Trees>,
    /// Whether the next fsync of a store fails.
    pub(crate) fails_fsync: bool,
    /// Whether the next write to a store finds no space.
    pub(crate) is_full: bool,
    /// Whether one of those faults has hit the present process.
    pub(crate) has_failed: bool,
}

impl Disk {
    pub(crate) fn new(rng: Rng) -> Self {
        Self {
            rng,
            inodes: Vec::new(),
            names: BTreeMap::new(),
            durable_names: BTreeMap::new(),
            dirs: BTreeSet::new(),
            stores: BTreeMap::new(),
            fails_fsync: false,
            is_full: false,
            has_failed: false,
        }
    }

    fn inode(&mut self, path: &Path) -> io::Result<&mut Inode> {
        let at = *self.names.get(path).ok_or(io::ErrorKind::NotFound)?;
        Ok(&mut self.inodes[at])
    }

    pub(crate) fn read(&mut self, path: &Path) -> io::Result<Vec<u8>> {
        self.inode(path).map(|inode| inode.content.clone())
    }

    pub(crate) fn create(&mut self, path: &Path) {
        match self.inode(path) {
            Ok(inode) => {
                inode.content.clear();
                inode.dirty.clear();
            }
            Err(_) => {
                self.names.insert(path.to_owned(), self.inodes.len());
                self.inodes.push(Inode::default());
            }
        }
    }

    pub(crate) fn append(&mut self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        self.inode(path).map(|inode| inode.write(bytes, inode.content.len()))
    }

    /// Writes to a file of the log.
    pub(crate) fn write_at(&mut self, path: &Path, bytes: &[u8], offset: u64) -> io::Result<()> {
        let offset = usize::try_from(offset).map_err(io::Error::other)?;
        if std::mem::take(&mut self.is_full) {
            self.has_failed = true;
            let written = self.rng.index(bytes.len() + 1);
            self.inode(path)?.write(&bytes[..written], offset);
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.inode(path).map(|inode| inode.write(bytes, offset))
    }

    pub(crate) fn sync_log(&mut self, path: &Path) -> io::Result<()> {
        if std::mem::take(&mut self.fails_fsync) {
            self.has_failed = true;
            self.inode(path)?.dirty.clear();
            return Err(io::Error::other("the simulated disk took nothing"));
        }
        self.inode(path).map(Inode::sync)
    }

    pub(crate) fn set_len(&mut self, path: &Path, length: u64) -> io::Result<()> {
        let length = usize::try_from(length).map_err(io::Error::other)?;
        self.inode(path).map(|inode| inode.content.resize(length, 0))
    }

    pub(crate) fn names(&self, dir: &Path) -> Vec<String> {
        let here = self.names.keys().filter(|name| name.parent() == Some(dir));
        here.filter_map(|name| Some(name.file_name()?.to_string_lossy().into_owned())).collect()
    }

    pub(crate) fn sync(&mut self, path: &Path) {
        if let Ok(inode) = self.inode(path) {
            return inode.sync();
        }
        let here = |name: &Path| name.parent() == Some(path);
        self.durable_names.retain(|name, _| !here(name));
        let names = self.names.iter().filter(|(name, _)| here(name));
        self.durable_names.extend(names.map(|(name, inode)| (name.clone(), *inode)));
    }

    pub(crate) fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let inode = self.names.remove(from).ok_or(io::ErrorKind::NotFound)?;
        self.names.insert(to.to_owned(), inode);
        Ok(())
    }

    pub(crate) fn remove(&mut self, path: &Path) {
        self.names.retain(|name, _| !name.starts_with(path));
        self.dirs.retain(|dir| !dir.starts_with(path));
        self.stores.retain(|dir, _| !dir.starts_with(path));
    }

    pub(crate) fn create_dir(&mut self, path: &Path) {
        self.dirs.extend(path.ancestors().map(Path::to_owned));
    }

    pub(crate) fn exists(&self, path: &Path) -> bool {
        self.names.contains_key(path) || self.dirs.contains(path) || self.stores.contains_key(path)
    }

    pub(crate) fn has_store(&self, dir: &Path) -> bool {
        self.stores.contains_key(dir)
    }

    pub(crate) fn open_store(&mut self, dir: &Path) {
        self.stores.entry(dir.to_owned()).or_default();
    }

    fn store(&mut self, dir: &Path) -> io::Result<&mut Trees> {
        Ok(self.stores.get_mut(dir).ok_or(io::ErrorKind::NotFound)?)
    }

    pub(crate) fn get(&mut self, dir: &Path, name: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(self.store(dir)?.now.meta.get(name).cloned())
    }

    pub(crate) fn range(&mut self, dir: &Path, range: Range<Key>) -> io::Result<Vec<(Key, Vec<u8>)>> {
        let found = self.store(dir)?.now.log.range(range);
        Ok(found.map(|(key, value)| (*key, value.clone())).collect())
    }

    pub(crate) fn put(&mut self, dir: &Path, name: &str, value: &[u8]) -> io::Result<()> {
        self.write(dir, Write::Meta(name.to_owned(), value.to_owned()))
    }

    pub(crate) fn write_log(&mut self, dir: &Path, changes: &[(Key, Option<&[u8]>)]) -> io::Result<()> {
        let owned = changes.iter().map(|(key, value)| (*key, value.map(<[u8]>::to_vec)));
        self.write(dir, Write::Log(owned.collect()))
    }

    fn write(&mut self, dir: &Path, write: Write) -> io::Result<()> {
        if std::mem::take(&mut self.is_full) {
            self.has_failed = true;
            return Err(io::ErrorKind::StorageFull.into());
        }
        let trees = self.store(dir)?;
        trees.now.take(&write);
        trees.journal.push(write);
        Ok(())
    }

    pub(crate) fn fsync(&mut self, dir: &Path) -> io::Result<()> {
        if std::mem::take(&mut self.fails_fsync) {
            self.has_failed = true;
            return Err(io::Error::other("the simulated disk took nothing"));
        }
        let trees = self.store(dir)?;
        for write in trees.journal.drain(..) {
            trees.durable.take(&write);
        }
        Ok(())
    }

    pub(crate) fn has_blob(&mut self, dir: &Path) -> bool {
        self.store(dir).is_ok_and(|trees| {
            trees.journal.iter().any(|write| match write {
                Write::Log(changes) => changes.iter().any(|(_, value)| is_large(value.as_deref())),
                Write::Meta(_, value) => is_large(Some(value)),
            })
        })
    }

    /// Ends a process: afterwards the disk has the data that the next process finds.
    pub(crate) fn end(&mut self, end: CrashKind) {
        let Self { rng, .. } = self;
        for trees in self.stores.values_mut() {
            // sled keeps its last writes in memory for a while: they are lost when the process ends.
            let kept = rng.index(trees.journal.len() + 1);
            for write in &trees.journal[..kept] {
                trees.durable.take(write);
            }
            trees.journal.clear();
            if end == CrashKind::Power {
                for value in trees.durable.log.values_mut().filter(|value| is_large(Some(value))) {
                    let kept = rng.index(value.len());
                    value.truncate(kept);
                }
            }
            trees.now = trees.durable.clone();
        }
        if end == CrashKind::Power {
            self.lose_files();
        }
        self.fails_fsync = false;
        self.is_full = false;
        self.has_failed = false;
    }

    fn lose_files(&mut self) {
        let Self { rng, names, durable_names, inodes, .. } = self;
        let every: BTreeSet<PathBuf> = names.keys().chain(durable_names.keys()).cloned().collect();
        for path in every {
            let found = if rng.percent(50) { names.get(&path) } else { durable_names.get(&path) };
            match found.copied() {
                Some(inode) => drop(durable_names.insert(path, inode)),
                None => drop(durable_names.remove(&path)),
            }
        }
        *names = durable_names.clone();
        inodes.iter_mut().for_each(|inode| inode.lose(rng));
    }

    /// Deletes the store, as a mistaken `rm` does.
    pub(crate) fn lose_store(&mut self, data_dir: &Path) {
        STORES.iter().for_each(|store| self.remove(&data_dir.join(store)));
    }
}

fn is_large(value: Option<&[u8]>) -> bool {
    value.is_some_and(|value| value.len() > LARGE)
}

//! The files of a repository: its configuration, its keys, its owner, and the folders of files that are named by their hash.

mod setup;

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;

use holm_store::{File, Store, UNFINISHED};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub use self::setup::KEYS_MAX;
use crate::cache::Cache;
use crate::crypto::MasterKey;
use crate::error::{Error, Result, unless_lost};
use crate::id::Id;

const CONFIG: &str = "config";
/// restic ignores this folder.
const OWNER: &str = "holm/owner";
/// No file is read beyond this size, before or after decompression. restic's largest packs have 128 MiB.
pub(crate) const FILE_BYTES_MAX: u64 = 256 << 20;
const SMALL_FILE_BYTES_MAX: u64 = 64 << 10;

/// The first byte of a compressed document.
const COMPRESSED: u8 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Folder {
    Data,
    Index,
    Keys,
    Locks,
    Snapshots,
}

impl Folder {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Index => "index",
            Self::Keys => "keys",
            Self::Locks => "locks",
            Self::Snapshots => "snapshots",
        }
    }

    pub(crate) fn path(self, id: Id) -> String {
        match self {
            Self::Data => format!("data/{:02x}/{id}", id.0[0]),
            _ => format!("{}/{id}", self.name()),
        }
    }

    fn is_cached(self) -> bool {
        matches!(self, Self::Index | Self::Snapshots)
    }
}

#[derive(Serialize, Deserialize)]
struct Config {
    version: u32,
    id: Id,
    chunker_polynomial: String,
}

#[derive(Serialize, Deserialize)]
struct Owner {
    writer: String,
    cluster: String,
}

#[derive(Clone)]
pub struct Repository {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) key: MasterKey,
    pub(crate) cache: Cache,
}

impl Repository {
    /// Opens a repository whose master key is known. `cache` is a directory for this repository alone.
    pub fn open(store: Arc<dyn Store>, key: MasterKey, cache: Option<PathBuf>) -> Result<Self> {
        let this = Self { store, key, cache: Cache(cache) };
        this.check_present().map(|()| this)
    }

    pub fn master_key(&self) -> &MasterKey {
        &self.key
    }

    pub fn place(&self) -> String {
        self.store.show("").trim_end_matches('/').to_owned()
    }

    /// Checks that the store holds this repository, and not for example the empty directory under a share.
    pub(crate) fn check_present(&self) -> Result<()> {
        let sealed = self.read_small(CONFIG)?.ok_or_else(|| Error::NoRepository(self.place()))?;
        match self.key.open(&sealed).and_then(|plain| serde_json::from_slice::<Config>(&plain).ok()) {
            Some(Config { version: 2, .. }) => Ok(()),
            Some(Config { version, .. }) => Err(Error::Version(version)),
            None => Err(Error::OtherRepository(self.place())),
        }
    }

    /// Makes `writer` the only one that passes [`Repository::check_owner`].
    pub(crate) fn set_owner(&self, writer: &str, cluster: &str) -> Result<()> {
        let owner = Owner { writer: writer.to_owned(), cluster: cluster.to_owned() };
        self.write(OWNER, &self.key.seal(&to_json(&owner)))
    }

    pub(crate) fn check_owner(&self, writer: &str) -> Result<()> {
        let plain = self.read_small(OWNER)?.and_then(|sealed| self.key.open(&sealed));
        match plain.and_then(|plain| serde_json::from_slice::<Owner>(&plain).ok()) {
            Some(owner) if owner.writer == writer => Ok(()),
            Some(owner) => Err(Error::TakenOver(owner.cluster)),
            None => self.check_present().and(Err(Error::NoOwner)),
        }
    }

    pub fn list(&self, folder: Folder) -> Result<BTreeMap<Id, File>> {
        let files = self.store.list(folder.name()).map_err(self.failure("list", folder.name()))?;
        let with_id = |file: File| {
            let id = file.name.rsplit('/').next()?.parse().ok()?;
            (folder.path(id) == file.name).then_some((id, file))
        };
        Ok(files.into_iter().filter_map(with_id).collect())
    }

    /// The files that killed processes have left half written.
    pub(crate) fn list_unfinished(&self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for folder in ["data", "index", "keys", "locks", "snapshots", "holm"] {
            names.extend(self.names_in(folder)?.filter(|name| name.ends_with(UNFINISHED)));
        }
        Ok(names)
    }

    /// The files of a folder with their sizes. Each `expected` file that the listing omits is requested directly.
    pub(crate) fn list_confirmed<'a>(
        &self,
        folder: Folder,
        expected: impl IntoIterator<Item = &'a Id>,
    ) -> Result<BTreeMap<Id, u64>> {
        let mut files: BTreeMap<_, _> =
            self.list(folder)?.into_iter().map(|(id, file)| (id, file.bytes)).collect();
        for id in expected {
            if !files.contains_key(id) {
                files.extend(unless_lost(self.download(folder, *id))?.map(|bytes| (*id, bytes.len() as u64)));
            }
        }
        Ok(files)
    }

    /// Stores a file under its hash.
    pub(crate) fn add(&self, folder: Folder, bytes: &[u8]) -> Result<Id> {
        let id = Id::of(bytes);
        self.write(&folder.path(id), bytes)?;
        if folder.is_cached() {
            self.cache.put(folder.name(), id, bytes);
        }
        Ok(id)
    }

    /// Stores a document. Also returns its size.
    pub(crate) fn add_json(&self, folder: Folder, value: &impl Serialize) -> Result<(Id, u64)> {
        let mut plain = vec![COMPRESSED];
        plain.extend(zstd::bulk::compress(&to_json(value), 3).expect("memory takes all bytes"));
        let sealed = self.key.seal(&plain);
        Ok((self.add(folder, &sealed)?, sealed.len() as u64))
    }

    pub(crate) fn load_json<T: DeserializeOwned>(&self, folder: Folder, id: Id) -> Result<T> {
        let sealed = match self.cache.get(folder.name(), id).filter(|cached| Id::of(cached) == id) {
            Some(cached) => cached,
            None => {
                let sealed = Some(self.download(folder, id)?).filter(|sealed| Id::of(sealed) == id);
                let sealed = sealed.ok_or_else(|| self.damaged(folder, id))?;
                if folder.is_cached() {
                    self.cache.put(folder.name(), id, &sealed);
                }
                sealed
            }
        };
        let json = self.key.open(&sealed).and_then(|plain| match plain.split_first() {
            Some((&COMPRESSED, packed)) => read_all(zstd::Decoder::new(packed).ok()?, FILE_BYTES_MAX).ok(),
            _ => Some(plain),
        });
        json.and_then(|json| serde_json::from_slice(&json).ok()).ok_or_else(|| self.damaged(folder, id))
    }

    /// The bytes that the store has, which the caller must verify.
    pub(crate) fn download(&self, folder: Folder, id: Id) -> Result<Vec<u8>> {
        self.download_sized(folder, id, 0)
    }

    /// Allocates `expected_bytes` at once, because growing would copy a large file.
    pub(crate) fn download_sized(&self, folder: Folder, id: Id, expected_bytes: u64) -> Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(expected_bytes.min(FILE_BYTES_MAX) as usize);
        let read = self
            .store
            .open(&folder.path(id))
            .and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut bytes));
        read.map(|_| bytes).map_err(|cause| self.read_failure(folder, id, cause))
    }

    pub(crate) fn read_range(&self, folder: Folder, id: Id, offset: u64, length: usize) -> Result<Vec<u8>> {
        self.store
            .read_range(&folder.path(id), offset, length)
            .map_err(|cause| self.read_failure(folder, id, cause))
    }

    pub(crate) fn remove(&self, name: &str) -> Result<()> {
        self.store.remove(name).map_err(self.failure("delete", name))
    }

    pub(crate) fn damaged(&self, folder: Folder, file: Id) -> Error {
        Error::Damaged { place: self.store.show(&folder.path(file)), file }
    }

    pub(crate) fn missing(&self, folder: Folder, file: Id) -> Error {
        Error::Missing { place: self.store.show(&folder.path(file)), file }
    }

    fn read_failure(&self, folder: Folder, id: Id, cause: io::Error) -> Error {
        match cause.kind() {
            // A share that was unmounted has not lost its files.
            ErrorKind::NotFound => self.check_present().err().unwrap_or_else(|| self.missing(folder, id)),
            ErrorKind::UnexpectedEof => self.damaged(folder, id),
            _ => self.failure("read", &folder.path(id))(cause),
        }
    }

    fn read_small(&self, name: &str) -> Result<Option<Vec<u8>>> {
        self.read_named(name, SMALL_FILE_BYTES_MAX)
    }

    pub(crate) fn read_named(&self, name: &str, max_bytes: u64) -> Result<Option<Vec<u8>>> {
        match self.store.open(name).and_then(|file| read_all(file, max_bytes)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => read.map(Some).map_err(self.failure("read", name)),
        }
    }

    pub(crate) fn write(&self, name: &str, bytes: &[u8]) -> Result<()> {
        let written = self.store.create(name, bytes.len() as u64).and_then(|mut file| {
            file.write_all(bytes)?;
            file.finish()
        });
        written.map_err(self.failure("write", name))
    }

    fn failure(&self, action: &'static str, name: &str) -> impl FnOnce(io::Error) -> Error + use<> {
        let place = self.store.show(name);
        move |cause| match cause.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Error::Full { place, cause },
            _ => Error::Store { action, place, cause },
        }
    }
}

pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("the documents have only strings as keys")
}

fn read_all(reader: impl Read, max_bytes: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.take(max_bytes).read_to_end(&mut bytes).map(|_| bytes)
}

//! The files of a repository: its configuration, its keys, its owner, and the folders of files that are named by their hash.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;

use holm_store::{File, Store, UNFINISHED};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::cache::Cache;
use crate::crypto::{MasterKey, random};
use crate::error::{Error, Result};
use crate::id::Id;
use crate::key_file;

const CONFIG: &str = "config";
/// restic ignores this folder.
const OWNER: &str = "holm/owner";
/// No file is read beyond this size, before or after decompression. restic's largest packs have 128 MiB.
const FILE_BYTES_MAX: u64 = 256 << 20;
const SMALL_FILE_BYTES_MAX: u64 = 64 << 10;
/// As in restic, no more key files are tried.
const KEYS_MAX: usize = 20;
/// An irreducible polynomial of degree 53. Only restic's own backups use it.
const POLYNOMIAL: &str = "3da3358b4dc173";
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
    store: Arc<dyn Store>,
    pub(crate) key: MasterKey,
    pub(crate) cache: Cache,
}

impl Repository {
    /// Creates a repository in an empty store. Also returns the id of its key file.
    pub fn create(store: Arc<dyn Store>, passphrase: &str) -> Result<(Self, Id)> {
        let this = Self { store, key: MasterKey(random()), cache: Cache::default() };
        // An interrupted creation leaves at most a key, and file systems have folders of their own.
        let is_harmless = |file: &File| {
            ["keys/", "lost+found/", "."].iter().any(|start| file.name.starts_with(start))
                || file.name.ends_with(UNFINISHED)
                || file.name.ends_with('/')
                || file.name.is_empty()
        };
        if !this.store.list("").map_err(this.failure("list", ""))?.iter().all(is_harmless) {
            return Err(Error::NotEmpty(this.place()));
        }
        let key_file = this.add(Folder::Keys, &key_file::seal(&this.key, passphrase))?;
        let config = Config { version: 2, id: Id(random()), chunker_polynomial: POLYNOMIAL.to_owned() };
        this.write(CONFIG, &this.key.seal(&to_json(&config)))?;
        Ok((this, key_file))
    }

    /// Opens a repository with a passphrase. Also returns the id of the key file that it fits.
    pub fn unlock(store: Arc<dyn Store>, passphrase: &str) -> Result<(Self, Id)> {
        let mut this = Self { store, key: MasterKey([0; 64]), cache: Cache::default() };
        let config = this.read_small(CONFIG)?.ok_or_else(|| Error::NoRepository(this.place()))?;
        let mut keys: Vec<_> = this.list(Folder::Keys)?.into_iter().collect();
        // Files that an intruder has added must not hide the real one.
        keys.sort_by_key(|(_, file)| file.modified);
        for (id, _) in keys.into_iter().take(KEYS_MAX) {
            let key =
                this.read_small(&Folder::Keys.path(id))?.and_then(|file| key_file::open(&file, passphrase));
            if let Some(key) = key.filter(|key| key.open(&config).is_some()) {
                this.key = key;
                return this.check_present().map(|()| (this, id));
            }
        }
        Err(Error::Passphrase(this.place()))
    }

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
        let files = self.store.list("").map_err(self.failure("list", ""))?;
        Ok(files.into_iter().map(|file| file.name).filter(|name| name.ends_with(UNFINISHED)).collect())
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
        let read = self.store.open(&folder.path(id)).and_then(|file| read_all(file, FILE_BYTES_MAX));
        read.map_err(|cause| self.read_failure(folder, id, cause))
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
        match self.store.open(name).and_then(|file| read_all(file, SMALL_FILE_BYTES_MAX)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => read.map(Some).map_err(self.failure("read", name)),
        }
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Result<()> {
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

//! One backup in a store: its folder and its record.

use std::collections::BTreeMap;
use std::io;

use holm_api::backups::RestoreBackup;
pub use holm_api::restores::DiskFile;
use holm_api::{VmBackup, backup};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::keys::{KEY, Keyring};
use crate::output::record::DEFAULT_PROJECT;
use crate::store::{Cipher, Store};

/// The record of a plain backup, or the [`Label`] of an encrypted one.
pub const RECORD: &str = "vm.json";
pub const ENCRYPTED_RECORD: &str = "vm.json.age";
/// The format in a [`Label`]. Earlier releases refuse it, and their `--keep` then leaves the folder alone.
const LABEL_FORMAT: u32 = 7;
/// The disk, in each folder.
pub const DISK: &str = "disk.raw.zst";
/// The beginning of the names of the local volumes' files.
pub const VOLUME: &str = "volume-";
/// A longer record is none.
const RECORD_MAX: u64 = 1 << 20;

/// The record of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupRecord {
    #[serde(flatten)]
    pub backup: VmBackup,
    /// The file beside the record.
    pub disk: Option<DiskFile>,
    /// The files of `backup.volumes`, in the same order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volume_files: Vec<DiskFile>,
    /// Missing in the backups of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<Order>,
    #[serde(skip)]
    pub cipher: Cipher,
}

/// The part of a backup that can be read without its passphrase.
#[derive(Serialize, Deserialize)]
struct Label {
    format: u32,
    #[serde(default)]
    encrypted: bool,
    /// As in [`Order`], so that backups with different passphrases have one order.
    #[serde(default)]
    sequence: u64,
}

/// The result of reading a record.
pub enum Opened {
    Record(Box<BackupRecord>),
    /// The backup needs another passphrase.
    Locked {
        sequence: u64,
    },
}

/// The position of a backup among those in the same folder, independent of any clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// One more than the highest number that the folder held when this backup was written.
    pub sequence: u64,
    /// The backups without a number that the folder held then, each with the number that it follows, or 0.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unnumbered: BTreeMap<String, u64>,
}

/// The folder with all backups of the VM: its name, with its project unless that is `default`.
pub fn group_of(backup: &VmBackup) -> String {
    let VmBackup { vm, project, .. } = backup;
    if project == DEFAULT_PROJECT { vm.name.clone() } else { format!("{}@{project}", vm.name) }
}

/// An unused folder for a new backup, named by its time. A clock that was set back can repeat a time.
pub fn new_folder(store: &dyn Store, backup: &VmBackup) -> io::Result<String> {
    let by_time = format!("{}/{}", group_of(backup), backup.taken_at.0.replace(':', ""));
    let (mut folder, mut count) = (by_time.clone(), 1);
    while !store.list(&folder)?.is_empty() {
        count += 1;
        folder = format!("{by_time}-{count}");
    }
    Ok(folder)
}

impl BackupRecord {
    /// Writes the record, which makes the folder a backup.
    pub fn write(&self, store: &dyn Store, folder: &str) -> io::Result<()> {
        let (plain, mut text) = (Cipher::default(), serde_json::to_vec_pretty(self)?);
        if let Some(key) = &self.cipher.0 {
            plain.write(store, &join(folder, KEY), key.file())?;
            self.cipher.write(store, &join(folder, ENCRYPTED_RECORD), &text)?;
            let sequence = self.order.as_ref().map_or(0, |order| order.sequence);
            text = serde_json::to_vec_pretty(&Label { format: LABEL_FORMAT, encrypted: true, sequence })?;
        }
        plain.write(store, &join(folder, RECORD), &text)
    }

    /// Reads the record of the folder.
    pub fn read(store: &dyn Store, folder: &str, keyring: &Keyring) -> io::Result<Opened> {
        let text = Cipher::default().read(store, &join(folder, RECORD), RECORD_MAX)?;
        let Label { format: LABEL_FORMAT, encrypted: true, sequence } = parse(&text)? else {
            return Self::of_text(&text, Cipher::default());
        };
        let missing = |name: &'static str| {
            move |error: io::Error| match error.kind() {
                io::ErrorKind::NotFound => invalid(format!("{name} is missing")),
                _ => error,
            }
        };
        let cipher = Cipher(keyring.open(store, &join(folder, KEY)).map_err(missing(KEY))?);
        if cipher.0.is_none() {
            return Ok(Opened::Locked { sequence });
        }
        let text = cipher.read(store, &join(folder, ENCRYPTED_RECORD), RECORD_MAX);
        Self::of_text(&text.map_err(missing(ENCRYPTED_RECORD))?, cipher)
    }

    fn of_text(text: &[u8], cipher: Cipher) -> io::Result<Opened> {
        if parse::<Label>(text)?.format > backup::LATEST_FORMAT {
            return Err(invalid(
                "this backup was made by a later release of Holm. Use that release to read it",
            ));
        }
        let record = Self { cipher, ..parse(text)? };
        if record.volume_files.len() != record.backup.volumes.len() {
            return Err(invalid("the record does not list a file for each volume"));
        }
        Ok(Opened::Record(Box::new(record)))
    }

    /// The names of the disk files in the folder, in the order in which a restore sends them.
    pub fn files(&self) -> Vec<(String, &DiskFile)> {
        self.chosen_files(&RestoreBackup::default())
    }

    /// The part of [`Self::files`] that a restore with `options` sends.
    pub fn chosen_files(&self, options: &RestoreBackup) -> Vec<(String, &DiskFile)> {
        let is_chosen =
            |index: usize| self.backup.volumes.get(index).is_none_or(|it| options.selects(Some(&it.name)));
        let volumes = self.volume_files.iter().enumerate().filter(|(index, _)| is_chosen(*index));
        let root = self.disk.iter().filter(|_| options.selects(None)).map(|file| (DISK.to_owned(), file));
        let files = volumes.map(|(index, file)| (volume_file(index), file)).chain(root);
        files.map(|(name, file)| (self.cipher.name(&name), file)).collect()
    }
}

fn parse<T: DeserializeOwned>(text: &[u8]) -> io::Result<T> {
    serde_json::from_slice(text).map_err(|error| invalid(error.to_string()))
}

fn invalid(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason.into())
}

/// The file of a local volume. It has a number, because some stores do not distinguish the case of names.
pub fn volume_file(index: usize) -> String {
    format!("{VOLUME}{}.raw.zst", index + 1)
}

/// The name of a file in `folder`, which may be the store itself.
pub fn join(folder: &str, name: &str) -> String {
    if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") }
}

/// Whether two backups are of the same VM. Names are not compared, because they are reused.
pub fn is_same_vm(a: &VmBackup, b: &VmBackup) -> bool {
    a.id == b.id && a.cluster == b.cluster
}

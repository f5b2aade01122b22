//! One backup in a store: its folder and its record.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};

use holm_api::backups::RestoreBackup;
pub use holm_api::restores::DiskFile;
use holm_api::{VmBackup, backup};
use serde::{Deserialize, Serialize};

use crate::output::record::DEFAULT_PROJECT;
use crate::store::Store;

/// The record, in each folder.
pub const RECORD: &str = "vm.json";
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
        let mut file = store.create(&format!("{folder}/{RECORD}"), RECORD_MAX)?;
        file.write_all(&serde_json::to_vec_pretty(self)?)?;
        file.finish()
    }

    /// Reads the record of the folder.
    pub fn read(store: &dyn Store, folder: &str) -> io::Result<Self> {
        let mut text = Vec::new();
        store.open(&join(folder, RECORD))?.take(RECORD_MAX).read_to_end(&mut text)?;
        #[derive(Deserialize)]
        struct Format {
            format: u32,
        }
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        let Format { format } = serde_json::from_slice(&text).map_err(invalid)?;
        if format > backup::LATEST_FORMAT {
            let reason = "this backup was made by a later release of Holm. Use that release to read it";
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        let record: Self = serde_json::from_slice(&text).map_err(invalid)?;
        if record.volume_files.len() != record.backup.volumes.len() {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the record does not list a file for each volume",
            ));
        }
        Ok(record)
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
        volumes.map(|(index, file)| (volume_file(index), file)).chain(root).collect()
    }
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

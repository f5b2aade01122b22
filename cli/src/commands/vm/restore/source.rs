//! The place that a restore reads: one backup, or a folder with all backups of the VMs that had one name.

use std::path::Path;
use std::sync::Arc;

use holm_api::VmBackup;
use holm_api::backups::{Backup, PLACE_PREFIX};
use holm_api::restore::shell_word;

use super::warn;
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::backup::catalog::{Catalog, Entry};
use crate::commands::vm::backup::record::{BackupRecord, DiskFile};
use crate::commands::vm::backup::{blocking, cannot};
use crate::error::Error;
use crate::store::{self, Store};

pub struct Source {
    pub medium: Medium,
    /// Holds at least one backup.
    pub catalog: Catalog,
    /// Whether the node reads past the damage of a backup in a repository.
    pub salvages: bool,
}

pub enum Medium {
    /// This command reads the files. `root` is the place with the images, if there is one.
    Store { store: Arc<dyn Store>, root: Option<String> },
    /// The nodes read the backup with this reference.
    Repository(String),
}

impl Source {
    /// Opens a folder, or a backup in a repository of the cluster.
    pub async fn open(cx: &Context, place: &str) -> Result<Self, Error> {
        match place.strip_prefix(PLACE_PREFIX).filter(|_| !Path::new(place).exists()) {
            Some(reference) => {
                Self::of_repository(cx, &cx.client.get(&path::of("backups", reference, "")?).await?).await
            }
            None => {
                let place = place.to_owned();
                blocking(move || Self::of_folder(&place)).await
            }
        }
    }

    fn of_folder(place: &str) -> Result<Self, Error> {
        let store = store::open(place)?;
        let catalog = Catalog::read(&*store, "").map_err(cannot("read", &*store, ""))?;
        let is_one_backup = catalog.backups.iter().any(|entry| entry.folder.is_empty());
        let root = store::above(place, if is_one_backup { 2 } else { 1 });
        let source = Self { medium: Medium::Store { store, root }, catalog, salvages: false };
        if source.catalog.backups.is_empty() {
            source.latest(|_| true)?;
        }
        Ok(source)
    }

    /// The restore gets the backup's id as the digest of each disk, which ties it to this backup.
    pub async fn of_repository(cx: &Context, saved: &Backup) -> Result<Self, Error> {
        let reference = saved.reference();
        let backup: VmBackup =
            cx.client.for_store().get(&path::of("backups", &reference, "/record")?).await?;
        let file = |bytes| DiskFile { bytes, sha256: saved.id.clone() };
        let (disk, volume_files) =
            (backup.disk_bytes.map(|_| file(saved.data_bytes)), vec![file(0); backup.volumes.len()]);
        let catalog = Catalog::of_one(BackupRecord { backup, disk, volume_files, order: None });
        Ok(Self { medium: Medium::Repository(reference), catalog, salvages: false })
    }

    /// The last backup of any VM, for the name and project that all of them share.
    pub fn newest(&self) -> &VmBackup {
        &self.catalog.backups.last().expect("a source holds a backup").kept.backup
    }

    /// Whether the user named the folder of a single backup.
    pub fn is_one_backup(&self) -> bool {
        self.catalog.backups.iter().any(|entry| entry.folder.is_empty())
    }

    /// The absolute path or address of `folder`, which is empty for the source itself.
    pub fn place(&self, folder: &str) -> String {
        match &self.medium {
            Medium::Store { store, .. } => store.show(folder).trim_end_matches('/').to_owned(),
            Medium::Repository(reference) => format!("{PLACE_PREFIX}{reference}"),
        }
    }

    /// The latest usable backup that `is_wanted`. Warns about every newer one that is passed over.
    pub fn latest(&self, is_wanted: impl Fn(&VmBackup) -> bool) -> Result<&Entry, Error> {
        let wanted = || self.catalog.backups.iter().filter(|entry| is_wanted(&entry.kept.backup));
        let needs_disk = wanted().any(|entry| entry.kept.disk.is_some());
        let (latest, warnings) = self.catalog.latest(&|folder| self.place(folder), |entry| {
            is_wanted(&entry.kept.backup) && entry.kept.disk.is_some() == needs_disk
        });
        warnings.iter().for_each(|warning| warn(warning));
        if let Some(last) = wanted().next_back().filter(|last| needs_disk && last.kept.disk.is_none()) {
            warn(&format!("skipped the backup {}: it has no disk", self.place(&last.folder)));
        }
        latest.ok_or_else(|| {
            let hint = match self.catalog.deeper.first().and_then(|deeper| deeper.split('/').next()) {
                Some(group) => {
                    format!("name the VM's folder: `holm vm restore {}`", shell_word(&self.place(group)))
                }
                None => {
                    "create a backup with `holm vm backup NAME --to PLACE`. A folder without `vm.json` is incomplete"
                        .to_owned()
                }
            };
            let usable = if warnings.is_empty() { "" } else { " that can be restored" };
            Error::Failed {
                detail: format!("there is no backup in {}{usable}", self.place("")),
                hint: Some(hint),
            }
        })
    }
}

//! The folder that a restore reads: one backup, or all backups of the VMs that had one name.

use std::sync::Arc;

use holm_api::VmBackup;
use holm_api::restore::shell_word;

use super::warn;
use crate::commands::vm::backup::cannot;
use crate::commands::vm::backup::catalog::{Catalog, Entry};
use crate::error::Error;
use crate::store::{self, Store};

pub struct Source {
    pub store: Arc<dyn Store>,
    /// Holds at least one backup.
    pub catalog: Catalog,
    /// The place with the images, if there is one.
    pub root: Option<String>,
}

impl Source {
    pub fn open(place: &str) -> Result<Self, Error> {
        let store = store::open(place)?;
        let catalog = Catalog::read(&*store, "").map_err(cannot("read", &*store, ""))?;
        let mut source = Self { store, catalog, root: None };
        if source.catalog.backups.is_empty() {
            source.latest(|_| true)?;
        }
        source.root = store::above(place, if source.is_one_backup() { 2 } else { 1 });
        Ok(source)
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
        self.store.show(folder).trim_end_matches('/').to_owned()
    }

    /// The latest usable backup that `is_wanted`. Warns about every newer one that is passed over.
    pub fn latest(&self, is_wanted: impl Fn(&VmBackup) -> bool) -> Result<&Entry, Error> {
        let wanted = || self.catalog.backups.iter().filter(|entry| is_wanted(&entry.kept.backup));
        let needs_disk = wanted().any(|entry| entry.kept.disk.is_some());
        let (latest, warnings) = self.catalog.latest(&*self.store, |entry| {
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

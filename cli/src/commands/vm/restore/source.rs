//! The place that a restore reads: one backup, or a folder with all backups of the VMs that had one name.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use holm_api::VmBackup;
use holm_api::backups::{Backup, BackupListQuery};
use holm_api::restore::shell_word;

use crate::commands::Context;
use crate::commands::vm::backup::catalog::{Catalog, Entry};
use crate::commands::vm::backup::keys::Keyring;
use crate::commands::vm::backup::{blocking, cannot};
use crate::error::Error;
use crate::output::record::name_among_all;
use crate::output::warn;
use crate::store::{self, Store};

/// The cluster stores places of at most this many characters, which have up to four bytes each.
const PLACE_MAX: usize = 256;

pub struct Source {
    pub store: Arc<dyn Store>,
    /// The place with the images, if there is one.
    pub root: Option<String>,
    /// Holds at least one backup.
    pub catalog: Catalog,
}

impl Source {
    pub async fn open(cx: &Context, place: &str, passphrase_file: Option<PathBuf>) -> Result<Self, Error> {
        let folder = place.to_owned();
        let mut opened = blocking(move || Self::of_folder(&folder, passphrase_file.as_deref())).await;
        if let Err(Error::Usage { hint, .. } | Error::Failed { hint, .. }) = &mut opened
            && let Some(command) = command_for_repository(cx, place).await
        {
            *hint =
                Some(format!("this command reads folders. For the backup in a repository, run `{command}`"));
        }
        opened
    }

    fn of_folder(place: &str, passphrase_file: Option<&Path>) -> Result<Self, Error> {
        let store = store::open(place)?;
        let read =
            |keyring: &Keyring| Catalog::read(&*store, "", keyring).map_err(cannot("read", &*store, ""));
        let mut catalog = read(&Keyring::default())?;
        if !catalog.locked.is_empty() {
            catalog = read(&Keyring::ask(passphrase_file, false)??)?;
        }
        let is_one_backup = catalog.backups.iter().any(|entry| entry.folder.is_empty());
        let root = store::above(place, if is_one_backup { 2 } else { 1 });
        let source = Self { store, root, catalog };
        if source.catalog.backups.is_empty() {
            source.refuse_repository()?;
            source.latest(|_| true)?;
        }
        Ok(source)
    }

    fn refuse_repository(&self) -> Result<(), Error> {
        if self.catalog.incomplete.iter().all(|(folder, _)| folder != "keys") {
            return Ok(());
        }
        let detail = format!("{} is a backup repository, not a folder of `holm vm backup`", self.place(""));
        let hint = "run `holm backup list` to see its backups, and `holm backup restore VM` to restore one";
        Err(Error::Failed { detail, hint: Some(hint.to_owned()) })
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

    /// The place as the cluster shows it in its advice. One that the cluster cannot store becomes a placeholder.
    pub fn recorded_place(&self) -> String {
        let place = self.place("");
        let is_storable = place.chars().count() <= PLACE_MAX && !place.contains(char::is_control);
        if is_storable { place } else { "BACKUP".to_owned() }
    }

    /// The latest usable backup that `is_wanted`. Warns about every newer one that is passed over.
    pub fn latest(&self, is_wanted: impl Fn(&VmBackup) -> bool) -> Result<&Entry, Error> {
        let wanted = || self.catalog.backups.iter().filter(|entry| is_wanted(&entry.kept.backup));
        let needs_disk = wanted().any(|entry| entry.kept.disk.is_some());
        let (latest, warnings) = self.catalog.latest(&|folder| self.place(folder), |entry| {
            is_wanted(&entry.kept.backup) && entry.kept.disk.is_some() == needs_disk
        });
        warn(&warnings);
        // A mistyped passphrase must not bring back older data.
        if let Some(locked) = self.catalog.locked_after(latest) {
            let earlier = latest.map(|entry| shell_word(&self.place(&entry.folder)).to_string());
            let earlier = earlier
                .map(|it| format!(". To restore an earlier backup instead, name its folder, such as {it}"));
            return Err(Error::Failed {
                detail: format!("the passphrase is wrong for the backup {}", self.place(locked)),
                hint: Some(format!(
                    "use the passphrase with which it was saved{}",
                    earlier.unwrap_or_default()
                )),
            });
        }
        if let Some(last) = wanted().next_back().filter(|last| needs_disk && last.kept.disk.is_none()) {
            warn(&[format!("skipped the backup {}: it has no disk", self.place(&last.folder))]);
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

/// The command that the user meant, if `typed` names a VM, a backup or a repository in the cluster's catalogue.
async fn command_for_repository(cx: &Context, typed: &str) -> Option<String> {
    if typed.starts_with(['/', '.']) || typed.contains("://") {
        return None;
    }
    let query = BackupListQuery { all_projects: true, ..BackupListQuery::default() };
    let mut backups: Vec<Backup> = cx.client.list("/v1/backups", &query).await.ok()?;
    backups.sort_by_key(|it| it.project.as_ref() != Some(&cx.project));
    let words = backups.iter().find_map(|it| {
        let (project, vm) = it.project.as_ref().zip(it.vm.as_ref())?;
        let is_id = typed.len() >= 8 && (it.id.starts_with(typed) || it.reference().starts_with(typed));
        if typed == it.repository {
            Some(format!("VM --repository {typed}"))
        } else if typed == vm || typed == format!("{project}/{vm}") {
            Some(name_among_all(project, vm))
        } else {
            is_id.then(|| typed.to_owned())
        }
    })?;
    Some(format!("holm backup restore {words}"))
}

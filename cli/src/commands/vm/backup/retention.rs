//! `--keep`: deletes the old backups of one VM after a new one was written.
//!
//! Only backups that can be restored count. Backups of other VMs, backups whose record cannot be read, and images are never
//! deleted. Neither is the last backup of a volume that later backups leave out.

use std::collections::BTreeSet;
use std::io;

use holm_api::BackupVolume;

use super::catalog::{Catalog, Entry, split};
use super::images::{self, Stored};
use super::keys::KEY;
use super::record::{BackupRecord, DISK, RECORD, VOLUME, is_same_vm};
use crate::output;
use crate::store::{File, Store, is_abandoned};

/// Deletes backups of `earlier` so that `keep` remain, including the `new` one in `folder`. Adds each deleted folder
/// to `deleted`, also if another deletion fails. `others` has the serial numbers of excluded volumes that the VM does not have now.
pub fn prune(
    store: &dyn Store,
    earlier: &Catalog,
    new: &BackupRecord,
    folder: &str,
    (keep, others): (usize, &[String]),
    deleted: &mut Vec<String>,
) -> io::Result<()> {
    if let Some((_, last)) = earlier.locked.last() {
        output::warn(&[format!(
            "--keep neither counts nor deletes backups with another passphrase, such as {}",
            store.show(last)
        )]);
    }
    let images = Stored::read(store)?;
    let last = last_of_excluded_volumes(&earlier.backups, new, others);
    let expired = expired(&earlier.backups, new, &images, keep).into_iter().map(|entry| &entry.folder);
    let expired = expired.filter(|folder| !last.contains(folder.as_str()));
    // The new record shows the store's present time.
    let now = store.list(folder)?.into_iter().filter_map(|file| file.modified).max();
    for place in [split(folder).0, images::FOLDER] {
        // This needs permissions that the backup itself does not need.
        if let Some(Err(error)) = now.map(|now| store.abort_abandoned(place, now)) {
            output::note(&format!(
                "warning: cannot abort unfinished uploads in {}: {error}",
                store.show(place)
            ));
        }
    }
    let is_leftover = |file: &File| {
        let name = split(&file.name).1;
        [DISK, VOLUME, RECORD, KEY].iter().any(|prefix| name.starts_with(prefix))
            && file.modified.zip(now).is_some_and(|(changed, now)| is_abandoned(changed, now))
    };
    let abandoned = earlier.incomplete.iter().filter(|(other, files)| {
        let has_backups_below = earlier.deeper.iter().any(|deep| deep.starts_with(&format!("{other}/")));
        other != folder && !has_backups_below && files.iter().all(is_leftover)
    });
    // A backup that cannot be deleted must not stop the deletion of the others.
    let delete = |old: &String| store.delete(old).map(|()| deleted.push(store.show(old)));
    let results: Vec<_> = expired.chain(abandoned.map(|(folder, _)| folder)).map(delete).collect();
    results.into_iter().collect()
}

/// The backups of the VM that are older than its `keep` latest restorable ones.
fn expired<'a>(earlier: &'a [Entry], new: &BackupRecord, images: &Stored, keep: usize) -> Vec<&'a Entry> {
    let has_images =
        |kept: &BackupRecord| kept.backup.images.iter().all(|image| images.has(image, &kept.cipher));
    // A backup without a disk cannot replace one with a disk, so the two kinds are counted separately.
    let is_same_kind = |kept: &BackupRecord| {
        is_same_vm(&kept.backup, &new.backup) && kept.disk.is_some() == new.disk.is_some()
    };
    let mut restorable = usize::from(has_images(new));
    let newest_first = earlier.iter().rev().filter(|entry| is_same_kind(&entry.kept));
    let expired = newest_first.skip_while(|entry| {
        let is_needed = restorable < keep.max(1);
        restorable += usize::from(entry.damage.is_none() && has_images(&entry.kept));
        is_needed
    });
    expired.collect()
}

/// The folders of the last intact backup of each volume that a later one leaves out. If `new` no longer names the volume, the
/// last backup that does stays too, because the next run would otherwise not know about the exclusion.
fn last_of_excluded_volumes<'a>(
    earlier: &'a [Entry],
    new: &BackupRecord,
    others: &[String],
) -> BTreeSet<&'a str> {
    let own = || earlier.iter().rev().filter(|entry| is_same_vm(&entry.kept.backup, &new.backup));
    let named =
        own().flat_map(|entry| &entry.kept.backup.excluded_volumes).chain(&new.backup.excluded_volumes);
    let serials: BTreeSet<&str> =
        named.map(|volume| &volume.serial).chain(others).map(String::as_str).collect();
    let mut folders = BTreeSet::new();
    for serial in serials {
        let has = |volumes: &[BackupVolume]| volumes.iter().any(|volume| volume.serial == serial);
        let last = own().find(|entry| entry.damage.is_none() && has(&entry.kept.backup.volumes));
        let Some(last) = last.filter(|_| !has(&new.backup.volumes)) else { continue };
        folders.insert(last.folder.as_str());
        if !has(&new.backup.excluded_volumes) {
            let naming = own().find(|entry| has(&entry.kept.backup.excluded_volumes));
            folders.extend(naming.map(|entry| entry.folder.as_str()));
        }
    }
    folders
}

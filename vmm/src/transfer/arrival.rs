//! Decides on an offer, and prepares the VM's directory for it.
//!
//! ```text
//! incomplete.json ─► transfer.json ─► epoch.json ─► the files ─► remove incomplete.json
//! ```
//!
//! Each step is durable before the next, so the epoch never exists with partial disks that could start.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::Error;
use super::item::Item;
use super::message::Offer;
use super::record::{Received, Record};
use crate::disposal::remove_received as remove;
use crate::storage::{self, Placement, Storage, files};
use crate::{disk_floor, durable};

pub enum Admission {
    Accepted { can_reflink: bool, held_bytes: Vec<Option<u64>> },
    Complete,
}

/// Begins or resumes the epoch. A refused offer does not begin it.
pub fn admit(storage: &Storage, placement: Placement, offer: &Offer) -> Result<Admission, Error> {
    let dir = storage.dir(placement.vm);
    let path = |item: Item| item.path(storage, placement.vm);
    let (has_epoch, mut record) = (storage::has_epoch(&dir, placement)?, Record::read(&dir)?);
    let earlier = record.received.take().filter(|received| has_epoch && received.epoch == placement.epoch);
    let ours = match earlier {
        None if has_epoch => return Err(Error::EpochInUse(placement.epoch)),
        None => BTreeSet::new(),
        Some(earlier) if dir.has_incomplete_disks(placement.epoch)? => earlier.items,
        Some(earlier) if earlier.fingerprint.is_some() && earlier.fingerprint == offer.fingerprint => {
            // The earlier connection may have ended just before this sync.
            durable::sync_parent(&dir.epoch_mark())?;
            return Ok(Admission::Complete);
        }
        Some(_) => return Err(Error::Outdated),
    };
    let items: BTreeSet<Item> = offer.files.iter().map(|file| file.item).collect();
    if dir.has_copy() && (!offer.volumes.is_empty() || items.union(&ours).any(|item| item.is_replicable())) {
        return Err(Error::HasCopy);
    }
    for &volume in &offer.volumes {
        if !ours.contains(&Item::Volume(volume)) && storage.volume_path(volume).try_exists()? {
            let is_leftover = !has_epoch && record.volumes.contains(&volume);
            return Err(if is_leftover { Error::NotCleanedUp(volume) } else { Error::VolumeExists(volume) });
        }
    }

    for &item in ours.difference(&items) {
        match item {
            Item::Snapshot(snapshot, _) => remove(&dir.plain_snapshots().join(snapshot.to_string()))?,
            _ => remove(&path(item))?,
        }
    }
    let (can_reflink, mut held_bytes, mut needed_bytes) = (files::can_reflink(storage.root()), Vec::new(), 0);
    for file in &offer.files {
        let held =
            if ours.contains(&file.item) { resumable_bytes(file.item, &path(file.item))? } else { None };
        needed_bytes += file.needed_bytes(can_reflink).saturating_sub(held.unwrap_or(0));
        held_bytes.push(held);
    }
    disk_floor::admit(storage.root(), needed_bytes)?;

    record.volumes.extend(&offer.volumes);
    record.received =
        Some(Received { epoch: placement.epoch, items, fingerprint: offer.fingerprint.clone() });
    if has_epoch {
        record.write(&dir)?;
    } else {
        let _lock = storage::lock_stopped(&dir)?;
        // A release may have come first.
        storage::has_epoch(&dir, placement)?;
        storage::clear_for_new_epoch(&dir)?;
        [Item::Detached, Item::ConsoleLog, Item::RotatedConsoleLog]
            .into_iter()
            .try_for_each(|item| remove(&path(item)))?;
        dir.mark_disks_incomplete(placement.epoch)?;
        record.write(&dir)?;
        dir.begin_epoch(placement.epoch, Some(placement.cluster))?;
    }
    Ok(Admission::Accepted { can_reflink, held_bytes })
}

/// The data in a file that an earlier connection has left, or `None` if the file must be created.
fn resumable_bytes(item: Item, path: &Path) -> io::Result<Option<u64>> {
    match path.metadata() {
        // The driver has replaced the file with a link to an image, which must never be written.
        Ok(meta)
            if matches!(item, Item::Kernel | Item::Initramfs | Item::RescueKernel) && meta.nlink() > 1 =>
        {
            remove(path).map(|()| None)
        }
        Ok(meta) => Ok(Some(meta.blocks() * 512)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

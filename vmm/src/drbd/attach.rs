//! Makes the minors of a disconnected resource match a layout.
//!
//! The attachment id is withdrawn before the first change of a minor, and a new one is noted after the last. A resource
//! without an id is reported as diskless, so an interrupted attach is repeated.

use holm_model::mirror::record::AttachmentId;

use super::copy_files::{self, CopyFiles};
use super::notes::{self, Fencing, Volume};
use super::proc_drbd::{self, State};
use super::provision::{self, Provision};
use super::roles::{FENCING_OFF, FENCING_ON};
use super::session::Session;
use super::{Error, LaidOutDisk, Layout, kernel_module, listing, metadata, nodes, sizes, summary};
use crate::loop_device::{self, Loop};
use crate::storage::files;

/// A resynchronisation sends a range of zeros as a discard, which keeps the peer's file sparse.
const OPTIONS: [&str; 2] = ["--on-io-error=detach", "--discard-zeroes-if-aligned=yes"];

impl Session {
    pub fn attach(&mut self, files: &CopyFiles, layout: &Layout) -> Result<AttachmentId, Error> {
        kernel_module::load(&self.run_dir)?;
        loop_device::hide_from_udev().map_err(Error::Loop)?;
        if !summary::is_stand_alone(&self.states()?) {
            return Err(Error::NotStandAlone);
        }
        self.settle();
        self.clear_slot(layout)?;
        self.remove_unwanted(layout)?;

        files.storage.settle(self.vm)?;
        // Creating files can fail for ordinary reasons, which must not affect the disks of a running guest.
        let mut provision = Provision::begin(files, layout)?;
        let mut missing = Vec::new();
        for disk in &layout.disks {
            match self.state_of(disk)? {
                Some(state) if state.has_disk() => self.grow_backing(files, disk.id, disk.size_gib)?,
                state => missing.push((disk, self.prepare(&mut provision, disk, state.is_some())?)),
            }
        }

        let (is_primary, is_new) =
            (self.states()?.iter().any(|state| state.is_primary), self.notes.volumes.is_empty());
        self.note(|notes| {
            (notes.slot, notes.attachment, notes.home) =
                (Some(layout.slot), None, Some(provision.record.home()));
            if is_primary && !missing.is_empty() {
                notes.fencing = Fencing::Mixed;
            }
        })?;
        if is_new {
            self.drbdsetup(&["new-resource", self.name.as_str(), "--on-no-data-accessible=suspend-io"])?;
        }
        // DRBD continues a waiting guest only when no minor is diskless, so failed disks go before new minors.
        missing.sort_by_key(|(disk, _)| !self.notes.volumes.iter().any(|volume| volume.id == disk.id));
        for (disk, metadata) in missing {
            self.attach_disk(&provision, layout, disk, &metadata, is_primary)?;
        }
        if is_primary {
            self.promote_added()?;
        }
        if self.notes.fencing != Fencing::On {
            self.set_fencing(true)?;
        }
        if is_new {
            self.note(|notes| notes.resync_rate_bytes_per_s = layout.resync_rate_bytes_per_s)?;
        } else {
            self.set_rate(layout.resync_rate_bytes_per_s)?;
        }
        for volume in &self.notes.volumes {
            nodes::create(self.vm, volume.id, volume.minor)?;
        }
        let id = provision::random()?;
        self.note(|notes| notes.attachment = Some(id))?;
        Ok(attachment_id(id))
    }

    fn state_of(&self, disk: &LaidOutDisk) -> Result<Option<State>, Error> {
        Ok(self.minors()?.into_iter().find(|(volume, _)| volume.id == disk.id).map(|(_, minor)| minor.state))
    }

    /// Refuses a slot that another resource still has, and removes this resource's minors that were never noted.
    fn clear_slot(&mut self, layout: &Layout) -> Result<(), Error> {
        let in_use = |resource| Err(Error::SlotInUse { slot: layout.slot, resource });
        let mut others = notes::all(&self.run_dir)?.into_iter().filter(|(vm, _)| *vm != self.vm);
        if let Some((vm, _)) = others.find(|(_, notes)| notes.slot == Some(layout.slot)) {
            return in_use(listing::resource_name(vm));
        }
        let is_stray = |minor: u32| {
            layout.has_minor(minor) && !self.notes.volumes.iter().any(|volume| volume.minor == minor)
        };
        if !proc_drbd::read()?.into_keys().any(is_stray) {
            return Ok(());
        }
        let mut strays = listing::read("all")?.devices;
        strays.retain(|device| is_stray(device.minor));
        if let Some(device) = strays.iter().find(|device| device.resource != self.name) {
            return in_use(device.resource.clone());
        }
        if self.notes.volumes.is_empty() {
            return self.down();
        }
        strays.iter().try_for_each(|device| self.on_minor("del-minor", device.minor, &[]))
    }

    /// Removes the minors that are not in the layout. A diskless secondary is removed too, because it remembers the size
    /// and the data generation of its earlier disk.
    fn remove_unwanted(&mut self, layout: &Layout) -> Result<(), Error> {
        for (volume, minor) in self.minors()? {
            let is_wanted = layout.disks.iter().any(|disk| {
                (disk.id, disk.lineage, layout.minor(disk.number))
                    == (volume.id, volume.lineage, volume.minor)
            });
            if !is_wanted || !(minor.state.has_disk() || minor.state.is_primary) {
                self.remove_volume(volume, minor.state)?;
            }
        }
        Ok(())
    }

    /// Makes the files ready for DRBD, and returns the device of the metadata. A primary never gets new files.
    fn prepare(
        &self,
        provision: &mut Provision,
        disk: &LaidOutDisk,
        is_primary: bool,
    ) -> Result<Loop, Error> {
        let files = provision.files;
        let open = || {
            let file = copy_files::open(&files.metadata(disk.id))?;
            metadata::reserve(&file, disk.size_gib)?;
            Loop::new(&file).map_err(Error::Loop)
        };
        if provision.has_files(disk)? {
            let device = open()?;
            if metadata::apply_activity_log(self, &device.path())? {
                return Ok(device);
            }
        }
        if is_primary {
            return Err(Error::AttachRefused {
                disk: disk.id,
                reason: "its files are missing or damaged".to_owned(),
            });
        }
        provision.create(self, disk)?;
        open()
    }

    fn attach_disk(
        &mut self,
        provision: &Provision,
        layout: &Layout,
        disk: &LaidOutDisk,
        metadata: &Loop,
        is_primary: bool,
    ) -> Result<(), Error> {
        let (minor, had_failed) = (layout.minor(disk.number), self.state_of(disk)?.is_some());
        if !had_failed {
            // This fails if another resource has the minor, so the minor is noted afterwards.
            self.drbdsetup(&["new-minor", self.name.as_str(), &minor.to_string(), &disk.number.to_string()])?;
        }
        let file = copy_files::open(&provision.files.data(disk.id))?;
        // The VMM's user may have owned the plain file, and must not write to it behind DRBD.
        std::os::unix::fs::fchown(&file, Some(0), Some(0))?;
        files::set_synchronous(&file, true)?;
        let backing_gib = sizes::grow_file(&file, disk.size_gib)?;
        let data = Loop::new(&file).map_err(Error::Loop)?;
        let (id, number, lineage, is_pristine) =
            (disk.id, disk.number, disk.lineage, provision.is_pristine(disk.id));
        self.note(|notes| {
            notes.volumes.retain(|volume| volume.id != id);
            notes.volumes.push(Volume {
                id,
                number,
                minor,
                lineage,
                is_pristine,
                data_loop: data.number,
                backing_gib,
            });
            notes.volumes.sort_by_key(|volume| volume.number);
        })?;

        let sizes_gib: Vec<_> = layout.disks.iter().map(|disk| disk.size_gib).collect();
        let rate = sizes::rate_options(layout.resync_rate_bytes_per_s, disk.size_gib, &sizes_gib);
        let (data_path, metadata_path) = (data.path(), metadata.path());
        // Without fencing, a consistent disk becomes `UpToDate` at once, which a primary needs.
        let fencing = if is_primary { FENCING_OFF } else { FENCING_ON };
        let mut arguments = vec![data_path.as_str(), metadata_path.as_str(), "flexible", fencing];
        arguments.extend(OPTIONS);
        arguments.extend(rate.iter().map(String::as_str));
        match self.on_minor("attach", minor, &arguments) {
            Err(Error::Failed { output, .. }) if had_failed && is_refusal(&output) => {
                Err(Error::AttachRefused { disk: id, reason: output })
            }
            outcome => outcome,
        }
    }

    /// Promotes the new minors of a primary. After an interrupted attach, they have their fencing policy back.
    fn promote_added(&mut self) -> Result<(), Error> {
        if self.states()?.iter().all(|state| state.is_primary) {
            return Ok(());
        }
        self.note(|notes| notes.fencing = Fencing::Mixed)?;
        self.on_minors("disk-options", &[FENCING_OFF], |state| !state.is_primary)?;
        self.promote()
    }
}

pub fn attachment_id(noted: u64) -> AttachmentId {
    AttachmentId(noted as u32)
}

/// Whether DRBD has rejected the disk's data, as opposed to failing to read or write it. `drbdsetup` has one exit code for
/// both, and prints DRBD's code: 111 and 170 for a disk that is too small, 150 for another generation, and negative codes
/// for a state that is not allowed.
fn is_refusal(output: &str) -> bool {
    let code = output.split_once('(').and_then(|(_, rest)| rest.split_once(')')?.0.parse::<i32>().ok());
    matches!(code, Some(..0 | 111 | 150 | 170))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_storage_is_not_a_refusal() {
        assert!(is_refusal("1000: State change failed: (-2) Need access to UpToDate data"));
        assert!(is_refusal(
            "1000: Failure: (150) Can only attach to the data we lost last (see kernel log)."
        ));
        assert!(!is_refusal("1000: Failure: (118) IO error(s) occurred during initial access to meta-data."));
    }
}

//! The steps on one VM's resource.

use holm_model::Disposal;
use holm_model::mirror::record::AttachmentId;
use holm_model::{DiskId, VmId};

use super::copy_files::CopyFiles;
use super::session::Session;
use super::{Drbd, Error, Layout, Observed, Peer};
use crate::storage::Placement;

/// The DRBD resource of a VM, and the files of its copy on this node.
///
/// Each call takes the resource's lock, limits the time of each command, and is safe to repeat after a kill at any point.
#[derive(Clone, Debug)]
pub struct Resource {
    pub(super) drbd: Drbd,
    pub(super) files: CopyFiles,
    pub(super) vm: VmId,
}

impl Resource {
    /// Observes the resource. An interrupted change of the role ends as secondary first, and one of the fencing policy ends as on.
    pub fn observe(&self) -> Result<Observed, Error> {
        self.begin()?.observe(&self.files)
    }

    /// Makes the disconnected resource match `layout`, and chooses a new attachment id. A guest can use the unchanged disks meanwhile.
    ///
    /// This loads the module, creates missing files and grows small ones. A primary promotes the new disks. Fencing is on afterwards.
    ///
    /// # Errors
    /// [`Error::AttachRefused`] if a primary cannot continue with a failed disk, and [`Error::Open`] if a disk that must leave is in use.
    pub fn attach(&self, layout: &Layout) -> Result<AttachmentId, Error> {
        self.begin()?.attach(&self.files, layout)
    }

    /// Begins to connect. With `discard`, this copy loses a split brain. A secondary first keeps the blocks that a verification has marked.
    pub fn connect(&self, peer: &Peer, discard: bool) -> Result<(), Error> {
        self.begin()?.connect(&self.files, peer, discard)
    }

    /// Saves a secondary's version of the blocks that a verification has marked.
    pub fn keep_differing_blocks(&self) -> Result<(), Error> {
        self.begin()?.keep_differing_blocks(&self.files)
    }

    /// Drops the connection. A primary on either node then holds its I/O, unless its peer was `Inconsistent`.
    pub fn disconnect(&self) -> Result<(), Error> {
        self.begin()?.disconnect()
    }

    /// Sets the fencing policy. It must be off for a promotion without a connection.
    pub fn set_fencing(&self, on: bool) -> Result<(), Error> {
        self.begin()?.set_fencing(on)
    }

    /// Makes all disks primary. This is never forced, so DRBD refuses an `Inconsistent` or `Outdated` copy.
    pub fn promote(&self) -> Result<(), Error> {
        self.begin()?.promote()
    }

    /// Makes all disks secondary. Call it only after the VMM was stopped or killed, because requests that wait for a lost disk fail.
    pub fn demote(&self) -> Result<(), Error> {
        self.begin()?.demote()
    }

    /// Releases the held I/O of a disconnected resource.
    pub fn resume(&self) -> Result<(), Error> {
        self.begin()?.resume()
    }

    /// Detaches the disks that have not failed. A primary continues on its peer's copy.
    pub fn detach(&self) -> Result<(), Error> {
        self.begin()?.detach()
    }

    /// Allows or forbids two primaries, for both nodes and until the next `connect`.
    pub fn allow_two_primaries(&self, on: bool) -> Result<(), Error> {
        self.begin()?.allow_two_primaries(on)
    }

    /// Limits the resynchronisation that this node receives, and the verification that it starts.
    pub fn set_rate(&self, bytes_per_s: u64) -> Result<(), Error> {
        self.begin()?.set_rate(bytes_per_s)
    }

    /// Begins to compare all disks with the peer's. Differences appear in [`Observed::out_of_sync_bytes`].
    pub fn verify(&self) -> Result<(), Error> {
        self.begin()?.verify()
    }

    /// Makes a verification that this node has started end after a few more seconds.
    pub fn stop_verifying(&self) -> Result<(), Error> {
        self.begin()?.stop_verifying()
    }

    /// Grows this node's file of an attached disk to at least `gib`.
    pub fn grow_backing(&self, disk: DiskId, gib: u64) -> Result<(), Error> {
        self.begin()?.grow_backing(&self.files, disk, gib)
    }

    /// Grows a primary's device to the size of its file.
    ///
    /// # Errors
    /// [`Error::PeerTooSmall`] if a connected peer has not grown its file. DRBD also refuses during a resynchronisation or verification.
    pub fn grow_device(&self, disk: DiskId) -> Result<(), Error> {
        self.begin()?.grow_device(disk)
    }

    /// Removes the resource with its loop devices and device nodes. The files stay.
    pub fn down(&self) -> Result<(), Error> {
        self.begin()?.down()
    }

    /// Removes the resource, the copy directory, and the files of the copy's volumes except `keep_volumes`, as far as
    /// `disposal` covers them.
    pub fn delete(&self, keep_volumes: &[DiskId], disposal: &Disposal) -> Result<(), Error> {
        self.begin()?.delete(&self.files, keep_volumes, disposal)
    }

    /// The revision that created the mirror to which this node's copy belongs. None without the record of a copy.
    pub fn mirror_of_copy(&self) -> std::io::Result<Option<holm_model::Revision>> {
        Ok(self.files.read()?.map(|record| record.began))
    }

    /// Removes a copy directory that has lost its record, if there is one.
    pub fn dispose_of_unrecorded_copy(&self, disposal: &Disposal) -> std::io::Result<()> {
        self.files.remove_dir(disposal)
    }

    /// Removes the metadata of a disk that has left the resource. Its file becomes a plain file, unless
    /// `disposal` covers it.
    pub fn forget_disk(&self, disk: DiskId, disposal: &Disposal) -> Result<(), Error> {
        self.begin()?.forget_disk(&self.files, disk, disposal)
    }

    /// Removes the resource, and moves the root disk and the snapshots back into the VM's directory. The volumes stay.
    ///
    /// # Errors
    /// [`Error::Inconsistent`] if a disk of this copy is not complete.
    pub fn dissolve(&self, placement: Placement) -> Result<(), Error> {
        self.begin()?.dissolve(&self.files, placement)
    }

    fn begin(&self) -> Result<Session, Error> {
        Session::begin(&self.drbd.run_dir, self.vm)
    }
}

//! Observes a resource. This starts a process only while I/O is held, during a migration, or after an interrupted step.

use holm_model::mirror::NO_NODE;
use holm_model::mirror::record::AttachmentId;
use holm_model::mirror::status::{DiskState, Link, Status};
use holm_model::{DiskId, Revision};

use super::copy_files::CopyFiles;
use super::notes::{Fencing, Volume};
use super::proc_drbd::{Connection, Minor, State};
use super::session::Session;
use super::{Error, Home, Peer, attach, sizes, summary};

/// The state of a resource and of its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observed {
    /// The worst state of any disk. The peer's disk is `Unknown` if its disks differ and none is `Diskless`.
    pub status: Status,
    /// None exactly if `status.disk` is `Diskless`, which includes an interrupted attach.
    pub attachment: Option<AttachmentId>,
    /// None while the resource is `StandAlone`.
    pub peer: Option<Peer>,
    pub is_configured: bool,
    /// The disks in the resource, including those that have failed.
    pub disks: Vec<AttachedDisk>,
    /// None without a copy directory. Also None if the storage has failed, and `storage_usable` is then false.
    pub home: Option<Home>,
    /// Whether any disk is attached, even if `status.disk` is `Diskless`.
    pub has_attached_disk: bool,
    /// Whether only some disks are primary. An observation first tries to demote them.
    pub is_partly_primary: bool,
    pub peer_is_primary: bool,
    pub allows_two_primaries: bool,
    /// A verification also ends when the connection is lost.
    pub is_verifying: bool,
    /// The done and the total bytes of a resynchronisation or verification.
    pub progress: Option<(u64, u64)>,
    pub out_of_sync_bytes: u64,
    pub resync_rate_bytes_per_s: u64,
    /// Whether the storage accepts writes. It is tested only while the resource is diskless.
    pub storage_usable: bool,
}

/// A disk in a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttachedDisk {
    pub id: DiskId,
    pub number: u8,
    pub lineage: Revision,
    /// The size of this node's file.
    pub backing_gib: u64,
    /// The size that the guest sees.
    pub device_gib: u64,
    /// Whether this node seeded the lineage with content that [`Origin::Same`](super::Origin::Same) can create too.
    pub is_pristine: bool,
}

impl Session {
    pub fn observe(&mut self, files: &CopyFiles) -> Result<Observed, Error> {
        self.settle();
        let minors = self.minors()?;
        let states: Vec<State> = minors.iter().map(|(_, minor)| minor.state).collect();
        let mut status = summary::status(&states, self.notes.peer.as_ref().map_or(NO_NODE, |peer| peer.node));
        status.held = self.is_held(&states)?;
        status.fencing = self.notes.fencing == Fencing::On;
        let attachment = self.notes.attachment.filter(|_| status.disk != DiskState::Diskless);
        let (mut home, mut storage_usable) = (self.notes.home.clone(), true);
        if attachment.is_none() {
            status.disk = DiskState::Diskless;
            match files.read() {
                Ok(record) => (home, storage_usable) = (record.map(|r| r.home()), files.is_storage_usable()),
                Err(_) => storage_usable = false,
            }
        }
        Ok(Observed {
            status,
            attachment: attachment.map(attach::attachment_id),
            peer: self.notes.peer.clone().filter(|_| status.link != Link::StandAlone),
            is_configured: self.is_configured(),
            disks: self.notes.volumes.iter().map(attached_disk).collect::<Result<_, _>>()?,
            home,
            has_attached_disk: states.iter().any(State::has_disk),
            is_partly_primary: summary::is_partly_primary(&states),
            peer_is_primary: states.iter().any(|state| state.peer_is_primary),
            allows_two_primaries: self.allows_two_primaries(&states)?,
            is_verifying: states.iter().any(State::is_verifying),
            progress: self.progress(&minors)?,
            out_of_sync_bytes: minors.iter().map(|(_, minor)| minor.out_of_sync_bytes).sum(),
            resync_rate_bytes_per_s: self.notes.resync_rate_bytes_per_s,
            storage_usable,
        })
    }

    fn progress(&mut self, minors: &[(Volume, Minor)]) -> Result<Option<(u64, u64)>, Error> {
        let work = minors.iter().filter_map(|(_, minor)| {
            // DRBD shows no progress while it prepares a resynchronisation.
            let is_preparing = minor.state.connection == Connection::Resynchronising;
            minor.work.or(is_preparing.then_some((minor.out_of_sync_bytes, minor.out_of_sync_bytes)))
        });
        let sums = work.reduce(|sum, one| (sum.0 + one.0, sum.1 + one.1));
        let total = sums.map_or(0, |(_, total)| total.max(self.notes.work_bytes));
        self.note(|notes| notes.work_bytes = total)?;
        Ok(sums.map(|(left, _)| (total.saturating_sub(left), total)))
    }
}

fn attached_disk(volume: &Volume) -> std::io::Result<AttachedDisk> {
    let Volume { id, number, lineage, backing_gib, is_pristine, minor, data_loop: _ } = *volume;
    Ok(AttachedDisk { id, number, lineage, backing_gib, device_gib: sizes::device_gib(minor)?, is_pristine })
}

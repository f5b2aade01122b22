//! Grows disks, and divides the resynchronisation rate between them.

use std::fs::File;
use std::io;
use std::time::{Duration, Instant};

use holm_model::DiskId;

use super::copy_files::{self, CopyFiles};
use super::session::{POLL, Session};
use super::{Error, metadata};
use crate::loop_device;

/// The limits of DRBD's `c-max-rate`.
const RATE_KIB_PER_S: (u64, u64) = (250, 4 << 20);
/// How long the peer may take to report its new size.
const GROWTH_LIMIT: Duration = Duration::from_secs(3);

impl Session {
    pub fn grow_backing(&mut self, files: &CopyFiles, disk: DiskId, gib: u64) -> Result<(), Error> {
        let (volume, _) = self.attached(disk)?;
        if volume.backing_gib >= gib {
            return Ok(());
        }
        metadata::reserve(&copy_files::open(&files.metadata(disk))?, gib)?;
        let backing_gib = grow_file(&copy_files::open(&files.data(disk))?, gib)?;
        loop_device::update_capacity(volume.data_loop).map_err(Error::Loop)?;
        Ok(self.note(|notes| {
            notes
                .volumes
                .iter_mut()
                .filter(|volume| volume.id == disk)
                .for_each(|v| v.backing_gib = backing_gib);
        })?)
    }

    pub fn grow_device(&self, disk: DiskId) -> Result<(), Error> {
        let (volume, state) = self.attached(disk)?;
        if device_gib(volume.minor)? >= volume.backing_gib {
            return Ok(());
        }
        // The new part is a hole in both files. DRBD accepts that claim only from a node that has met its peer.
        let option = if state.is_connected() { "--assume-clean" } else { "--assume-peer-has-space" };
        self.on_minor("resize", volume.minor, &[option])?;
        let deadline = Instant::now() + GROWTH_LIMIT;
        while device_gib(volume.minor)? < volume.backing_gib {
            if Instant::now() >= deadline {
                return Err(Error::PeerTooSmall(disk));
            }
            std::thread::sleep(POLL);
        }
        Ok(())
    }

    pub fn set_rate(&mut self, bytes_per_s: u64) -> Result<(), Error> {
        self.note(|notes| notes.resync_rate_bytes_per_s = 0)?;
        let sizes_gib: Vec<_> = self.notes.volumes.iter().map(|volume| volume.backing_gib).collect();
        for (volume, _) in self.minors()?.into_iter().filter(|(_, minor)| minor.state.has_disk()) {
            let options = rate_options(bytes_per_s, volume.backing_gib, &sizes_gib);
            self.on_minor("disk-options", volume.minor, &options.each_ref().map(String::as_str))?;
        }
        Ok(self.note(|notes| notes.resync_rate_bytes_per_s = bytes_per_s)?)
    }
}

/// Grows a file to at least `gib`, and returns its size in GiB.
pub fn grow_file(file: &File, gib: u64) -> io::Result<u64> {
    let bytes = file.metadata()?.len();
    if bytes < gib << 30 {
        file.set_len(gib << 30)?;
        file.sync_all()?;
    }
    Ok(gib.max(bytes >> 30))
}

/// The size that the guest sees.
pub fn device_gib(minor: u32) -> io::Result<u64> {
    match std::fs::read_to_string(format!("/sys/block/drbd{minor}/size")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
        sectors => Ok(sectors?.trim().parse::<u64>().map_err(io::Error::other)? >> 21),
    }
}

/// The options of one disk.
///
/// DRBD requests data ten times a second. The fill target allows little more than one such round in flight, so a slow link
/// builds no queue that would delay Raft. A longer `c-plan-ahead` begins with requests of 4 KiB, and on synchronous files
/// it never leaves them. While the guest uses the disk, DRBD slows down to `c-min-rate`, whose default would take days.
pub fn rate_options(total_bytes_per_s: u64, size_gib: u64, all_gib: &[u64]) -> [String; 6] {
    let kib_per_s =
        share(total_bytes_per_s >> 10, size_gib, all_gib).clamp(RATE_KIB_PER_S.0, RATE_KIB_PER_S.1);
    let in_flight_kib = (kib_per_s / 8).clamp(64, 32 << 10);
    // Each hole of this size costs one synchronous discard. The last request of a round is cut short, and is stored as zeros.
    let hole_kib = 1 << (in_flight_kib / 16).clamp(4, 1 << 10).ilog2();
    [
        "--c-plan-ahead=1".to_owned(),
        format!("--c-fill-target={in_flight_kib}k"),
        format!("--c-max-rate={kib_per_s}k"),
        format!("--c-min-rate={}k", kib_per_s / 2),
        format!("--resync-rate={kib_per_s}k"),
        format!("--rs-discard-granularity={}", hole_kib << 10),
    ]
}

/// Half of the rate is divided by size, which suits a new copy. The other half is divided equally, because a small disk can have the most changes.
fn share(total: u64, size_gib: u64, all_gib: &[u64]) -> u64 {
    let half = total / 2;
    half / all_gib.len().max(1) as u64 + half.saturating_mul(size_gib) / all_gib.iter().sum::<u64>().max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disks_share_the_whole_rate() {
        assert_eq!(share(1000, 20, &[20]), 1000);
        assert_eq!([10, 90].map(|size_gib| share(1000, size_gib, &[10, 90])), [300, 700]);
    }

    #[test]
    fn holes_are_skipped_in_larger_steps_at_higher_rates() {
        let steps = [1 << 20, 64 << 20, 1 << 30].map(|rate| rate_options(rate, 1, &[1])[5].clone());
        assert_eq!(
            steps,
            ["8192", "524288", "1048576"].map(|bytes| format!("--rs-discard-granularity={bytes}"))
        );
    }

    #[test]
    fn rate_stays_within_the_limits_of_drbd() {
        assert_eq!(rate_options(1, 1, &[1])[2], "--c-max-rate=250k");
        assert_eq!(rate_options(u64::MAX, 1, &[1])[2], "--c-max-rate=4194304k");
    }
}

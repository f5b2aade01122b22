//! Measures how long the current operation of the disk takes. An fsync that hangs returns nothing, so another task
//! watches its duration. An idle storage thread writes a little from time to time, so that a hanging disk is noticed
//! before a write waits for it.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How often an idle storage thread tests the disk.
pub(super) const PROBE_PERIOD: Duration = Duration::from_secs(4);
/// Name of the file for the test, in the data directory.
pub const PROBE_FILE: &str = "probe";
/// One block, written in place: no journal, no new block.
const PROBE_BYTES: [u8; 4096] = [0; 4096];

/// The time at which the thread began its current operation, if it is busy.
#[derive(Default)]
pub(super) struct BusySince(Mutex<Option<Instant>>);

impl BusySince {
    pub(super) fn begin(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    pub(super) fn end(&self) {
        *self.0.lock() = None;
    }

    /// Duration of the current operation; zero between two operations.
    pub(super) fn elapsed(&self) -> Duration {
        self.0.lock().map_or(Duration::ZERO, |since| since.elapsed())
    }
}

/// Writes one block through to the disk of the data directory.
pub(super) fn probe(data_dir: &Path) -> io::Result<()> {
    let file: File =
        OpenOptions::new().create(true).truncate(false).write(true).open(data_dir.join(PROBE_FILE))?;
    file.write_all_at(&PROBE_BYTES, 0)?;
    file.sync_data()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_time_counts_from_the_beginning_of_an_operation_to_its_end() {
        let busy = BusySince::default();
        assert_eq!(busy.elapsed(), Duration::ZERO);
        busy.begin();
        std::thread::sleep(Duration::from_millis(5));
        assert!(busy.elapsed() >= Duration::from_millis(5));
        busy.end();
        assert_eq!(busy.elapsed(), Duration::ZERO);
    }

    #[test]
    fn the_disk_probe_writes_in_place() {
        let dir = tempfile::tempdir().unwrap();
        for _ in 0..2 {
            probe(dir.path()).unwrap();
            assert_eq!(dir.path().join(PROBE_FILE).metadata().unwrap().len(), 4096);
        }
    }
}

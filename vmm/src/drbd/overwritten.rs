//! Keeps the blocks that a verification has marked, before a resynchronisation overwrites them.
//!
//! DRBD marks a difference on both nodes, and repairs it at the next connection, even if the verification was interrupted. Nothing
//! shows which copy is right, so a secondary stores its own version before it is admitted again. After a power cut, both nodes
//! connect without an admission, so `connect` stores it too:
//!
//! ```text
//! overwritten/<disk>-<id>.blocks   a sparse file with each block at its offset in the disk
//! overwritten/<disk>-<id>.txt      the offset and the length of each range, in bytes. Written last
//! ```

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};

use holm_model::DiskId;

use super::Error;
use super::copy_files::{self, CopyFiles};
use super::metadata::{self, Differences};
use super::session::Session;
use crate::storage::files;
use crate::{durable, host};

impl Session {
    pub fn keep_differing_blocks(&self, copy: &CopyFiles) -> Result<(), Error> {
        for (volume, minor) in self.minors()? {
            if minor.out_of_sync_bytes == 0 || minor.state.is_primary || !minor.state.has_disk() {
                continue;
            }
            let Some(found) = metadata::differences(&copy.metadata(volume.id))? else { continue };
            let bytes = found.ranges.iter().map(|range| range.end - range.start).sum();
            // DRBD writes its bitmap in the background when a verification or a connection ends.
            if bytes < minor.out_of_sync_bytes {
                return Err(Error::Busy);
            }
            keep(copy, volume.id, &found, bytes)?;
        }
        Ok(())
    }
}

fn keep(copy: &CopyFiles, disk: DiskId, found: &Differences, bytes: u64) -> Result<(), Error> {
    let list: String =
        found.ranges.iter().map(|it| format!("{} {}\n", it.start, it.end - it.start)).collect();
    let (dir, id) = (copy.overwritten(), blake3::hash(format!("{} {list}", found.uuid).as_bytes()).to_hex());
    let path = |extension: &str| dir.join(format!("{disk}-{}.{extension}", &id[..12]));
    if path("txt").try_exists()? {
        return Ok(());
    }
    files::create_dir(&dir, 0o700)?;
    copy_files::remove_file(&path("blocks"))?;
    let mut source = File::open(copy.data(disk))?;
    let needed_bytes = bytes.min(files::allocated_bytes(&source)?) + copy_files::USABLE_BYTES;
    let lacking_bytes = needed_bytes.saturating_sub(host::disk_space(&dir)?.free_bytes);
    if lacking_bytes > 0 {
        return Err(Error::NoSpaceForDifferences { disk, mib: lacking_bytes.div_ceil(1 << 20) });
    }
    let mut target = files::nameless(&dir)?;
    for range in &found.ranges {
        source.seek(SeekFrom::Start(range.start))?;
        target.seek(SeekFrom::Start(range.start))?;
        io::copy(&mut (&source).take(range.end - range.start), &mut target)?;
    }
    target.sync_all()?;
    files::link(&target, &path("blocks"))?;
    Ok(durable::replace(&path("txt"), list.as_bytes(), 0o600, durable::Sync::Yes)?)
}

//! Checks that a device contains only zeros. A missing signature proves nothing, because encrypted and raw data have none.

use std::fs::File;
use std::io::{Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use holm_api::text::bytes;

use super::program::run;
use crate::commands::output::print;

pub const CHUNK_BYTES: usize = 4 << 20;
/// Partition tables and the headers of file systems, LVM, RAID and ZFS are this near to an end of a device.
const END_BYTES: u64 = 64 << 20;
pub const PROGRESS_EVERY: Duration = Duration::from_secs(10);

/// With `is_quick`, only both ends are read.
pub fn check(device: &File, path: &Path, is_quick: bool) -> Result<()> {
    print(&format!("Checking that {} is empty.", path.display()));
    scan(device, path, is_quick)
}

/// As [`check`], but a quick one prints nothing.
pub fn scan(mut device: &File, path: &Path, is_quick: bool) -> Result<()> {
    let size = device.seek(SeekFrom::End(0))?;
    let head = END_BYTES.min(size);
    let tail = size.saturating_sub(END_BYTES).max(head);
    let parts = [Some(0..head), Some(tail..size), (!is_quick).then_some(head..tail)];
    let (zeros, mut buffer) = (vec![0; CHUNK_BYTES], vec![0; CHUNK_BYTES]);
    let mut shown = Instant::now();
    for part in parts.into_iter().flatten() {
        for at in part.clone().step_by(CHUNK_BYTES) {
            let chunk = &mut buffer
                [..usize::try_from(part.end - at).map_or(CHUNK_BYTES, |rest| rest.min(CHUNK_BYTES))];
            device.read_exact_at(chunk, at).with_context(|| format!("cannot read {}", path.display()))?;
            if *chunk != zeros[..chunk.len()] {
                let first = at + chunk.iter().take_while(|byte| **byte == 0).count() as u64;
                return refuse(path, first);
            }
            if !is_quick && shown.elapsed() >= PROGRESS_EVERY {
                shown = Instant::now();
                print(&format!(
                    "Checked {} of {}. For a new disk, --storage-quick-check skips this step.",
                    bytes(at),
                    bytes(size)
                ));
            }
        }
    }
    Ok(())
}

fn refuse(path: &Path, offset: u64) -> Result<()> {
    let signature =
        run(Command::new("blkid").args(["-p", "-o", "value", "-s", "TYPE", "-s", "PTTYPE"]).arg(path));
    let content = match signature.unwrap_or_default().lines().next() {
        Some(kind) => format!("data of the type {kind}"),
        None => format!("data at byte {offset}"),
    };
    let remedy = match path.is_file() {
        true => "Move the file to another place".to_owned(),
        false => format!(
            "Choose an empty device. If you are sure that you no longer need its data, erase it with `blkdiscard --force --zeroout {}`",
            path.display()
        ),
    };
    bail!("{} contains {content}, and was not changed. {remedy}", path.display())
}

//! The cost of `holmd init --storage-file`: the same I/O on its XFS, and on the file system that contains the file.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::Context;
use holm_harness::disk::FileSystem;
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};

use super::report::{Measurement, Report, Sample};
use crate::process;
use crate::workspace::Programs;

const MIB: u64 = 1 << 20;
const DISK_MIB: u64 = 1024;
const SYNCED_WRITES: u64 = 500;
const ROUNDS: usize = 5;
const STEPS: [&str; 4] =
    ["write 1 GiB and sync", "read 1 GiB", "500 random 4 KiB writes, each synced", "copy 1 GiB and sync"];

/// Unmounts the storage of this data directory when it is dropped.
struct Mounted(PathBuf);

impl Drop for Mounted {
    fn drop(&mut self) {
        for name in ["vms", "images", "xfs"] {
            // Some may not be mounted.
            let _ = Command::new("umount").arg("--quiet").arg(self.0.join(name)).status();
        }
    }
}

/// # Errors
/// When the storage cannot be created, or I/O fails.
pub fn measure(programs: &Programs, parent: &Path, report: &mut Report) -> anyhow::Result<()> {
    let has_systemd = Path::new("/run/systemd/system")
        .exists()
        .then(|| "it would install mount units on this host".to_owned());
    if let Some(reason) = FileSystem::Xfs.missing().or(has_systemd) {
        report.note(format!("the storage file is not measured: {reason}"));
        return Ok(());
    }
    eprintln!("XFS in a file, and the file system below it");
    let folder = tempfile::tempdir_in(parent)?;
    let mounted = Mounted(folder.path().join("node"));
    let mut init = Command::new(&programs.holmd);
    process::capture(
        init.args(["init", "--name", "bench", "--storage-file", "4G", "--data-dir"]).arg(&mounted.0),
    )?;
    let backing = File::open(mounted.0.join("xfs.img"))?;
    let (mut plain, mut in_file) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        plain.push(round(folder.path(), &backing)?);
        in_file.push(round(&mounted.0.join("vms"), &backing)?);
    }
    let below = process::capture(Command::new("findmnt").args(["-no", "FSTYPE", "--target"]).arg(parent))?;
    for (step, name) in STEPS.iter().enumerate() {
        let sample = |rounds: &[[f64; 4]]| {
            Sample::new(rounds.iter().map(|round| round[step]).collect()).context("no rounds")
        };
        let (plain, in_file) = (sample(&plain)?, sample(&in_file)?);
        let note = format!("{:.2} times {}", in_file.at(0.5) / plain.at(0.5), below.trim());
        report.add([
            Measurement::spread(&format!("{}: {name}", below.trim()), "ms", &plain, ""),
            Measurement::spread(&format!("XFS in a file: {name}"), "ms", &in_file, &note),
        ]);
    }
    Ok(())
}

/// The milliseconds of each of [`STEPS`].
fn round(folder: &Path, backing: &File) -> anyhow::Result<[f64; 4]> {
    let (path, copy) = (folder.join("disk"), folder.join("copy"));
    let disk = OpenOptions::new().read(true).write(true).create_new(true).open(&path)?;
    let mut buffer = vec![7; 1 << 20];
    let write = timed(|| {
        (0..DISK_MIB).try_for_each(|at| disk.write_all_at(&buffer, at * MIB))?;
        Ok(disk.sync_all()?)
    })?;
    // Both layers cache the data.
    for file in [&disk, backing] {
        posix_fadvise(file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED)?;
    }
    let read = timed(|| Ok((0..DISK_MIB).try_for_each(|at| disk.read_exact_at(&mut buffer, at * MIB))?))?;
    let synced = timed(|| {
        let mut offsets = (0..SYNCED_WRITES).map(|n| n * 104_729 * 4096 % (DISK_MIB * MIB));
        Ok(offsets
            .try_for_each(|at| disk.write_all_at(&buffer[..4096], at).and_then(|()| disk.sync_data()))?)
    })?;
    let copied = timed(|| {
        process::capture(Command::new("cp").arg("--reflink=auto").arg(&path).arg(&copy))?;
        Ok(File::open(&copy)?.sync_all()?)
    })?;
    [path, copy].iter().try_for_each(fs::remove_file)?;
    Ok([write, read, synced, copied])
}

fn timed(work: impl FnOnce() -> anyhow::Result<()>) -> anyhow::Result<f64> {
    let start = Instant::now();
    work()?;
    Ok(start.elapsed().as_secs_f64() * 1e3)
}

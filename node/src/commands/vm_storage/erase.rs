//! Fills a disk with zeros, unless the host uses any part of it.

use std::fs::{self, File};
use std::io::{Seek, SeekFrom};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use holm_api::text::bytes;
use nix::fcntl::OFlag;

use super::blank::{CHUNK_BYTES, PROGRESS_EVERY};
use crate::commands::output::print;

/// Opens the disk exclusively. The kernel refuses that while a part is mounted, or belongs to swap, LVM, RAID or LUKS.
pub fn claim(sys_block: &Path, disk: &Path, is_writable: bool) -> Result<File> {
    let partitions = sys_block.join(disk.file_name().unwrap_or_default());
    let is_part = |path: &Path| {
        path == disk
            || path.strip_prefix("/dev").is_ok_and(|name| partitions.join(name).join("partition").exists())
    };
    let shown = disk.display();
    ensure!(!in_fstab()?.iter().any(|it| is_part(it)), "/etc/fstab uses {shown}, so Holm does not erase it");
    let in_use = || format!("{shown} is in use, so Holm does not erase it");
    ensure!(!open_files(sys_block).any(|it| is_part(&it)), in_use());
    match File::options().read(true).write(is_writable).custom_flags(OFlag::O_EXCL.bits()).open(disk) {
        Err(error) if error.kind() == std::io::ErrorKind::ResourceBusy => Err(error).with_context(in_use),
        opened => opened.with_context(|| format!("cannot open {shown}")),
    }
}

/// The devices of the system, even if they are not mounted now.
fn in_fstab() -> Result<Vec<PathBuf>> {
    let options = ["--fstab", "--evaluate", "--noheadings", "--output", "SOURCE"];
    let listed = Command::new("findmnt").args(options).output().context("cannot run findmnt")?;
    // An empty table also gives the exit code 1, but no message.
    let is_known = listed.status.success() || listed.stderr.is_empty() || !Path::new("/etc/fstab").exists();
    ensure!(is_known, "cannot read /etc/fstab: {}", String::from_utf8_lossy(&listed.stderr).trim());
    Ok(String::from_utf8_lossy(&listed.stdout)
        .lines()
        .filter_map(|it| fs::canonicalize(it.trim()).ok())
        .collect())
}

/// Processes and loop devices can use a disk without claiming it.
fn open_files(sys_block: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path());
    let descriptors = entries("/proc".into()).flat_map(move |process| entries(process.join("fd")));
    let loops =
        entries(sys_block.into()).filter_map(|it| fs::read_to_string(it.join("loop/backing_file")).ok());
    descriptors.filter_map(|it| fs::read_link(it).ok()).chain(loops.map(|it| PathBuf::from(it.trim())))
}

/// Writes only where the disk has data, which spares an SSD and shortens a second attempt.
pub fn erase(sys_block: &Path, disk: &Path) -> Result<()> {
    let mut device = claim(sys_block, disk, true)?;
    let size = device.seek(SeekFrom::End(0))?;
    let (zeros, mut buffer, mut due) = (vec![0; CHUNK_BYTES], vec![0; CHUNK_BYTES], Instant::now());
    for at in (0..size).step_by(CHUNK_BYTES) {
        if Instant::now() >= due {
            due = Instant::now() + PROGRESS_EVERY;
            print(&format!("Erasing {}: {} of {}.", disk.display(), bytes(at), bytes(size)));
        }
        let length = usize::try_from(size - at).map_or(CHUNK_BYTES, |rest| rest.min(CHUNK_BYTES));
        device.read_exact_at(&mut buffer[..length], at)?;
        if buffer[..length] != zeros[..length] {
            device.write_all_at(&zeros[..length], at)?;
        }
    }
    Ok(device.sync_all()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::vm_storage::disks::SYS_BLOCK;
    use crate::commands::vm_storage::program::run;

    struct Loop(PathBuf);

    impl Drop for Loop {
        fn drop(&mut self) {
            drop(run(Command::new("losetup").arg("--detach").arg(&self.0)));
        }
    }

    #[test]
    fn disk_is_erased_only_while_it_is_unused() {
        if !nix::unistd::geteuid().is_root() || !Path::new("/dev/loop-control").exists() {
            return holm_testing::skip("erasing a disk", "needs root and loop devices");
        }
        if holm_testing::skips_without("erasing a disk", &["losetup", "findmnt"]) {
            return;
        }
        let (file, sys_block) = (tempfile::NamedTempFile::new().unwrap(), Path::new(SYS_BLOCK));
        fs::write(&file, vec![7; CHUNK_BYTES + 4096]).unwrap();
        let disk =
            Loop(run(Command::new("losetup").args(["--find", "--show"]).arg(file.path())).unwrap().into());
        let user = File::open(&disk.0).unwrap();
        assert!(erase(sys_block, &disk.0).unwrap_err().to_string().contains("is in use"));
        assert!(!fs::read(&file).unwrap().contains(&0));
        drop(user);
        // udev may still be probing the new device.
        holm_testing::until_some("the disk is erased", || erase(sys_block, &disk.0).ok());
        assert!(!fs::read(&file).unwrap().contains(&7));
    }
}

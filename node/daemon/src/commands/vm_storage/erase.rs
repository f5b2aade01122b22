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

pub const FSTAB: &str = "/etc/fstab";

/// Opens the disk exclusively. The kernel refuses that while a part is mounted, or belongs to swap, LVM, RAID or LUKS.
pub fn claim(sys_block: &Path, fstab: &Path, disk: &Path, is_writable: bool) -> Result<File> {
    let partitions = sys_block.join(disk.file_name().unwrap_or_default());
    let is_part = |path: &Path| {
        path == disk
            || path.strip_prefix("/dev").is_ok_and(|name| partitions.join(name).join("partition").exists())
    };
    let shown = disk.display();
    ensure!(
        !in_fstab(fstab)?.iter().any(|it| is_part(it)),
        "/etc/fstab uses {shown}, so Holm does not erase it"
    );
    let in_use = || format!("{shown} is in use, so Holm does not erase it");
    ensure!(!open_files(sys_block).any(|it| is_part(&it)), in_use());
    match File::options().read(true).write(is_writable).custom_flags(OFlag::O_EXCL.bits()).open(disk) {
        Err(error) if error.kind() == std::io::ErrorKind::ResourceBusy => Err(error).with_context(in_use),
        opened => opened.with_context(|| format!("cannot open {shown}")),
    }
}

/// The devices of the system, even if they are not mounted now.
fn in_fstab(fstab: &Path) -> Result<Vec<PathBuf>> {
    if !fs::exists(fstab)? {
        return Ok(Vec::new());
    }
    let options = ["--fstab", "--evaluate", "--noheadings", "--output", "SOURCE", "--tab-file"];
    let listed = Command::new("findmnt").args(options).arg(fstab).output().context("cannot run findmnt")?;
    // An empty table gives the exit code 1. A skipped line gives only a message, and may name this disk.
    let is_known = matches!(listed.status.code(), Some(0 | 1)) && listed.stderr.is_empty();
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
pub fn erase(sys_block: &Path, fstab: &Path, disk: &Path) -> Result<()> {
    let mut device = claim(sys_block, fstab, disk, true)?;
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

    /// A loop device with a file system, and an fstab of its own.
    struct Disk {
        device: PathBuf,
        label: String,
        dir: tempfile::TempDir,
    }

    impl Disk {
        fn new() -> Option<Self> {
            if !nix::unistd::geteuid().is_root() || !Path::new("/dev/loop-control").exists() {
                holm_testing::skip("erasing a disk", "needs root and loop devices");
                return None;
            }
            if holm_testing::skips_without("erasing a disk", &["losetup", "findmnt", "mkfs.ext4", "mount"]) {
                return None;
            }
            let dir = tempfile::tempdir().unwrap();
            let (file, label) = (dir.path().join("disk"), uuid::Uuid::new_v4().to_string()[..13].to_owned());
            fs::write(&file, vec![7; CHUNK_BYTES + 4096]).unwrap();
            fs::create_dir(dir.path().join("mounted")).unwrap();
            run(Command::new("mkfs.ext4").args(["-q", "-E", "nodiscard", "-L", &label]).arg(&file)).unwrap();
            let device = run(Command::new("losetup").args(["--find", "--show"]).arg(&file)).unwrap().into();
            Some(Self { device, label, dir })
        }

        fn path(&self, name: &str) -> PathBuf {
            self.dir.path().join(name)
        }

        fn erase(&self) -> Result<()> {
            erase(Path::new(SYS_BLOCK), &self.path("fstab"), &self.device)
        }

        fn assert_is_refused(&self, cause: &str) {
            let before = fs::read(self.path("disk")).unwrap();
            let refusal = self.erase().unwrap_err().to_string();
            assert!(refusal.contains(cause), "{refusal}");
            assert!(fs::read(self.path("disk")).unwrap().eq(&before), "the disk has changed");
        }

        fn assert_is_erased(&self) {
            // udev may still be probing the device.
            holm_testing::until_some("the disk is erased", || self.erase().ok());
            assert!(fs::read(self.path("disk")).unwrap().iter().all(|byte| *byte == 0));
        }
    }

    impl Drop for Disk {
        fn drop(&mut self) {
            drop(run(Command::new("umount").arg(self.path("mounted"))));
            drop(run(Command::new("losetup").arg("--detach").arg(&self.device)));
        }
    }

    #[test]
    fn disk_is_erased_only_while_it_is_unused() {
        let Some(disk) = Disk::new() else { return };
        let user = File::open(&disk.device).unwrap();
        disk.assert_is_refused("is in use");
        drop(user);
        disk.assert_is_erased();
    }

    #[test]
    fn mounted_disk_is_not_erased() {
        let Some(disk) = Disk::new() else { return };
        run(Command::new("mount").args(["-o", "ro"]).arg(&disk.device).arg(disk.path("mounted"))).unwrap();
        disk.assert_is_refused("is in use");
    }

    #[test]
    fn disk_in_fstab_is_not_erased() {
        let Some(disk) = Disk::new() else { return };
        std::os::unix::fs::symlink(&disk.device, disk.path("link")).unwrap();
        for (line, cause) in [
            (format!("{} /srv ext4 noauto 0 0", disk.device.display()), "fstab uses"),
            (format!("{} none swap sw", disk.path("link").display()), "fstab uses"),
            (format!("LABEL={} /srv ext4 nofail", disk.label), "fstab uses"),
            (disk.device.display().to_string(), "cannot read /etc/fstab"),
        ] {
            fs::write(disk.path("fstab"), format!("proc /proc proc defaults 0 0\n{line}\n")).unwrap();
            disk.assert_is_refused(cause);
        }
        fs::write(disk.path("fstab"), format!("# {} /srv ext4 defaults\n", disk.device.display())).unwrap();
        disk.assert_is_erased();
    }
}

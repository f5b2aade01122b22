//! A node's disk: a file system in a file, whose power can be cut. The shutdown ioctl without a flush of the log
//! drops everything that was not durable. Removed when dropped, even after a panic.

use std::fs::File;
use std::io::Write;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use nix::errno::Errno;
use nix::mount::{MntFlags, MsFlags, mount, umount2};

use crate::netns::call;
use crate::process::Process;

/// Size of the sparse file, which takes only the space of its data.
const BYTES: u64 = 4 << 30;
/// Time limit for the last process of the harness to release the file system.
const RELEASE_LIMIT: Duration = Duration::from_secs(10);
const FILL_ATTEMPTS: usize = 20;

nix::ioctl_write_ptr_bad!(shut_down, 0x8004_587d, u32);
/// Flag that cuts the power at once, without even writing the journal.
const NO_LOG_FLUSH: u32 = 2;
/// Flag that writes the journal first, but no data.
const LOG_FLUSH: u32 = 1;

nix::ioctl_write_ptr_bad!(fifreeze, 0xc004_5877, i32);
nix::ioctl_write_ptr_bad!(fithaw, 0xc004_5878, i32);

/// A frozen file system, on which writes wait.
#[derive(Debug)]
pub struct FrozenDisk {
    root: File,
    probe: PathBuf,
}

impl FrozenDisk {
    /// Checks that a write waits.
    ///
    /// # Errors
    /// When the write ends.
    pub fn verify(&self) -> Result<()> {
        let (done, waits) = std::sync::mpsc::channel();
        let probe = self.probe.clone();
        std::thread::spawn(move || {
            let written = std::fs::write(&probe, "waits");
            let _ = std::fs::remove_file(&probe);
            let _ = done.send(written.is_ok());
        });
        ensure!(
            waits.recv_timeout(Duration::from_millis(200)).is_err(),
            "writes do not wait on a frozen disk"
        );
        Ok(())
    }

    /// Thaws the file system, so that writes continue.
    ///
    /// # Errors
    /// When it cannot be thawed.
    pub fn thaw(self) -> Result<()> {
        self.release().context("cannot thaw the file system")?;
        Ok(())
    }

    fn release(&self) -> nix::Result<i32> {
        // SAFETY: the descriptor is open, and the call reads one int behind a valid pointer, which it ignores.
        unsafe { fithaw(self.root.as_raw_fd(), &0) }
    }
}

impl Drop for FrozenDisk {
    fn drop(&mut self) {
        // After an orderly thaw, the second one is refused and does no harm.
        let _ = self.release();
    }
}

/// The format of a [`Disk`]. The power of btrfs cannot be cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileSystem {
    Ext4,
    Xfs,
    Btrfs,
}

impl FileSystem {
    /// Why such a disk cannot be made here, if it cannot.
    pub fn missing(self) -> Option<String> {
        let (name, mkfs) = (self.name(), format!("mkfs.{}", self.name()));
        if let Some(reason) = Disk::missing() {
            return Some(reason.to_owned());
        }
        if Command::new(&mkfs).arg("-V").output().is_err() {
            return Some(format!("{mkfs} is not installed"));
        }
        let is_built_in = Path::new("/sys/fs").join(name).exists();
        let is_known = is_built_in || call(Command::new("modprobe").arg(name)).is_ok();
        (!is_known).then(|| format!("the kernel has no {name}"))
    }

    fn name(self) -> &'static str {
        match self {
            Self::Ext4 => "ext4",
            Self::Xfs => "xfs",
            Self::Btrfs => "btrfs",
        }
    }
}

/// The disk of one node.
#[derive(Debug)]
pub struct Disk {
    file_system: FileSystem,
    file: PathBuf,
    mount_point: PathBuf,
    device: Option<PathBuf>,
    mounted: bool,
    /// Where a directory of the disk is mounted as well.
    bound_at: Option<PathBuf>,
}

impl Disk {
    /// Why disks cannot be made here; none if they can.
    pub fn missing() -> Option<&'static str> {
        if !nix::unistd::geteuid().is_root() {
            return Some("needs root to mount disks");
        }
        (!Path::new("/dev/loop-control").exists()).then_some("there are no loop devices")
    }

    /// Makes an empty ext4 disk in `file`, mounted at `mount_point`.
    ///
    /// # Errors
    /// When a step fails; no file or mount is then left behind.
    pub fn new(file: PathBuf, mount_point: PathBuf) -> Result<Self> {
        Self::with(FileSystem::Ext4, BYTES, file, mount_point)
    }

    /// As [`Disk::new`], with any file system and size. XFS needs at least 300 MiB.
    ///
    /// # Errors
    /// When a step fails.
    pub fn with(file_system: FileSystem, bytes: u64, file: PathBuf, mount_point: PathBuf) -> Result<Self> {
        std::fs::create_dir_all(&mount_point)?;
        File::create(&file)?.set_len(bytes)?;
        let options: &[&str] = match file_system {
            // A small journal: disks are made for every run.
            FileSystem::Ext4 => &["-q", "-F", "-b", "4096", "-J", "size=16"],
            FileSystem::Xfs => &["-q", "-m", "reflink=1"],
            FileSystem::Btrfs => &["-q"],
        };
        call(Command::new(format!("mkfs.{}", file_system.name())).args(options).arg(&file))?;
        let device = call(Command::new("losetup").args(["--find", "--show"]).arg(&file))?;
        let device = Some(device.trim().into());
        let mut disk = Self { file_system, file, mount_point, device, mounted: false, bound_at: None };
        disk.mount()?;
        Ok(disk)
    }

    pub fn mount_point(&self) -> &Path {
        &self.mount_point
    }

    /// The directory that [`bind`](Self::bind) mounts. The harness can always read it here.
    pub fn bound_dir(&self) -> PathBuf {
        self.mount_point.join("bound")
    }

    /// Mounts a directory of this disk at `target`.
    ///
    /// # Errors
    /// If it cannot be mounted.
    pub fn bind(&mut self, target: &Path) -> Result<()> {
        std::fs::create_dir_all(self.bound_dir())?;
        std::fs::create_dir_all(target)?;
        mount(Some(&self.bound_dir()), target, None::<&str>, MsFlags::MS_BIND, None::<&str>)
            .with_context(|| format!("cannot mount {}", target.display()))?;
        self.bound_at = Some(target.to_owned());
        Ok(())
    }

    /// Undoes [`bind`](Self::bind).
    ///
    /// # Errors
    /// If the directory cannot be unmounted.
    pub fn unbind(&mut self) -> Result<()> {
        let Some(target) = self.bound_at.take() else { return Ok(()) };
        umount2(&target, MntFlags::MNT_DETACH).with_context(|| format!("cannot unmount {}", target.display()))
    }

    /// Cuts the power: no later write reaches the device. Verified by a write that fails.
    ///
    /// # Errors
    /// When the file system still accepts writes.
    pub fn cut(&self) -> Result<()> {
        self.shut_down(NO_LOG_FLUSH)
    }

    /// Cuts the power just after the journal was written. All names survive, but only the data that was synced.
    ///
    /// # Errors
    /// When the file system still accepts writes.
    pub fn cut_after_journal(&self) -> Result<()> {
        self.shut_down(LOG_FLUSH)
    }

    fn shut_down(&self, flag: u32) -> Result<()> {
        let root = File::open(&self.mount_point)?;
        // SAFETY: the descriptor is open, and the call reads one u32 behind a valid pointer.
        unsafe { shut_down(root.as_raw_fd(), &flag) }.context("cannot shut the file system down")?;
        ensure!(
            File::create(self.mount_point.join("cut")).is_err(),
            "{} takes writes after its power was cut",
            self.file.display()
        );
        Ok(())
    }

    /// Makes ext4 meet an error under `errors=remount-ro`, which lasts until the next mount. Verified by a write that fails.
    ///
    /// # Errors
    /// If the file system still accepts writes.
    pub fn raise_error(&self) -> Result<()> {
        mount(None::<&str>, &self.mount_point, None::<&str>, MsFlags::MS_REMOUNT, Some("errors=remount-ro"))?;
        let device = self.device.as_ref().and_then(|device| device.file_name()).context("no device")?;
        std::fs::write(Path::new("/sys/fs/ext4").join(device).join("trigger_fs_error"), "holm-jepsen")?;
        let written = File::create(self.mount_point.join("probe"));
        ensure!(written.is_err(), "{} takes writes after an error", self.file.display());
        Ok(())
    }

    /// Takes all free space. Verified by a write that fails.
    ///
    /// # Errors
    /// When there is still space.
    pub fn fill(&self) -> Result<()> {
        let file = File::create(self.filling())?;
        // A node empties its trash meanwhile, and XFS frees the blocks of deleted files late.
        for _ in 0..FILL_ATTEMPTS {
            if self.take_free_space(&file)? {
                return Ok(());
            }
        }
        bail!("{} still takes writes", self.file.display())
    }

    /// Extends `file` as far as possible. Returns whether a write fails afterwards.
    fn take_free_space(&self, file: &File) -> Result<bool> {
        let mut chunk = 64 << 20;
        let mut length = file.metadata()?.len();
        // Blocks are reserved, not written: that fills the disk at once, and just as fully.
        while chunk >= 4096 {
            match nix::fcntl::fallocate(
                file,
                nix::fcntl::FallocateFlags::empty(),
                length as i64,
                chunk as i64,
            ) {
                Ok(()) => length += chunk,
                Err(nix::errno::Errno::ENOSPC) => chunk /= 2,
                Err(error) => return Err(error).context("cannot fill the disk"),
            }
        }
        // XFS has room for small writes after it has refused to reserve blocks.
        while file.write_all_at(&[1; 4096], length).and_then(|()| file.sync_data()).is_ok() {
            length += 4096;
        }
        let probe = self.mount_point.join("probe");
        let written = File::create(&probe).and_then(|mut probe| {
            probe.write_all(&[1; 16 << 10])?;
            probe.sync_all()
        });
        let _ = std::fs::remove_file(&probe);
        Ok(written.is_err())
    }

    /// Frees the space that [`fill`](Self::fill) took.
    ///
    /// # Errors
    /// When the file cannot be removed.
    pub fn make_room(&self) -> Result<()> {
        std::fs::remove_file(self.filling()).context("the file that fills the disk stays")
    }

    fn filling(&self) -> PathBuf {
        self.mount_point.join("filling")
    }

    /// Freezes the disk: every write waits until the returned value is thawed or dropped.
    ///
    /// # Errors
    /// When the file system does not freeze.
    pub fn freeze(&self) -> Result<FrozenDisk> {
        let root = File::open(&self.mount_point)?;
        // SAFETY: the descriptor is open, and the call reads one int behind a valid pointer, which it ignores.
        unsafe { fifreeze(root.as_raw_fd(), &0) }.context("cannot freeze the file system")?;
        Ok(FrozenDisk { root, probe: self.mount_point.join("probe") })
    }

    /// Unmounts the disk, and removes the file system from memory.
    ///
    /// # Errors
    /// When a process keeps it busy.
    pub fn unmount(&mut self) -> Result<()> {
        let began = Instant::now();
        // A child that another thread has just forked holds copies of our descriptors until its program starts.
        while let Err(error) = umount2(&self.mount_point, MntFlags::empty()) {
            if error != Errno::EBUSY || began.elapsed() > RELEASE_LIMIT {
                return Err(error).context("cannot unmount; a file is still open");
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        self.mounted = false;
        let device = self.device.as_ref().and_then(|device| device.file_name()).context("no device")?;
        let mounts = if self.file_system == FileSystem::Xfs { "/sys/fs/xfs" } else { "/proc/fs/ext4" };
        let alive = Path::new(mounts).join(device);
        while alive.exists() {
            if began.elapsed() > RELEASE_LIMIT {
                return self.move_away();
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        Ok(())
    }

    /// Uses a copy of the device. Another process made its mount namespace while the disk was mounted, which keeps the
    /// dead file system in memory. The device has everything that had become durable, so the node boots from a copy of
    /// it.
    fn move_away(&mut self) -> Result<()> {
        let held = holders(&self.mount_point);
        ensure!(!held.is_empty(), "{} is still held, by nobody", self.file.display());
        eprintln!("holm-jepsen: a copy of {} is used, since it is held by {held:?}", self.file.display());
        let copy = self.file.with_extension(format!("{:04x}", rand::random::<u16>()));
        call(Command::new("cp").arg("--sparse=always").arg(&self.file).arg(&copy))?;
        let device = call(Command::new("losetup").args(["--find", "--show"]).arg(&copy))?;
        if let Some(old) = self.device.replace(device.trim().into()) {
            // The old device is removed with its last user.
            call(Command::new("losetup").arg("--detach").arg(old))?;
        }
        self.file = copy;
        Ok(())
    }

    /// Mounts the device, which replays the journal.
    ///
    /// # Errors
    /// When it cannot be mounted.
    pub fn mount(&mut self) -> Result<()> {
        let device = self.device.as_ref().context("no device")?;
        mount(Some(device), &self.mount_point, Some(self.file_system.name()), MsFlags::empty(), None::<&str>)
            .with_context(|| format!("cannot mount {}", self.file.display()))?;
        self.mounted = true;
        Ok(())
    }
}

/// Processes whose mount namespace has a file system at `mount_point`.
fn holders(mount_point: &Path) -> Vec<Process> {
    let holds = |process: &procfs::process::Process| {
        let mounts = process.mountinfo().map(|mounts| mounts.0).unwrap_or_default();
        mounts.iter().any(|mount| mount.mount_point == mount_point)
    };
    let all = procfs::process::all_processes().into_iter().flatten().flatten();
    all.filter(holds).filter_map(|process| Process::find(process.pid)).collect()
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = self.unbind();
        if self.mounted {
            let _ = umount2(&self.mount_point, MntFlags::MNT_DETACH);
        }
        if let Some(device) = &self.device {
            let _ = Command::new("losetup").arg("--detach").arg(device).status();
        }
    }
}

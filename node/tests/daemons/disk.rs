//! Disks that can be frozen and filled: ext4 in a file, mounted in a namespace of this thread and its child processes.
//! A frozen disk is always thawed, even if the test is killed: by a process that waits for its end.

use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::time::Duration;

use holm_testing::{Wait, skip};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};

/// Why disks cannot be made here; none if they can.
pub fn missing() -> Option<&'static str> {
    if !nix::unistd::geteuid().is_root() {
        return Some("needs root to mount disks");
    }
    if !Path::new("/dev/loop-control").exists() {
        return Some("there are no loop devices");
    }
    let has = |program: &str| Command::new(program).arg("-V").output().is_ok();
    if !["mkfs.ext4", "fsfreeze", "mount"].into_iter().all(has) {
        return Some("mkfs.ext4, fsfreeze or mount is not installed");
    }
    None
}

/// Whether `test` has to be skipped here. Reports that past the test harness, which hides the output.
pub fn skipped(test: &str) -> bool {
    let Some(why) = missing() else { return false };
    skip(test, why);
    true
}

/// Gives this thread, and its child processes, mounts of their own, which end with the last of them.
pub fn enter_namespace() {
    unshare(CloneFlags::CLONE_NEWNS).expect("root may have mounts of its own");
    let private = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    mount(None::<&str>, "/", None::<&str>, private, None::<&str>).expect("mounts can be made private");
}

/// A mounted disk, removed when dropped.
pub struct Disk {
    mount_point: PathBuf,
    frozen: Option<Thaw>,
}

/// A process that thaws the disk when its input ends, at the latest with this process.
struct Thaw {
    child: Child,
    input: Option<ChildStdin>,
}

impl Disk {
    /// Makes an empty disk of `mib`, mounted at `mount_point`; its file is beside that.
    pub fn new(mount_point: &Path, mib: u64) -> Self {
        Self::with_features(mount_point, mib, "^has_journal,^metadata_csum")
    }

    /// As [`Disk::new`], for a disk that loses power.
    pub fn with_journal(mount_point: &Path, mib: u64) -> Self {
        Self::with_features(mount_point, mib, "has_journal")
    }

    fn with_features(mount_point: &Path, mib: u64, features: &str) -> Self {
        std::fs::create_dir_all(mount_point).expect("a mount point can be made");
        let file = mount_point.with_extension("img");
        File::create(&file).and_then(|file| file.set_len(mib << 20)).expect("an image can be made");
        let quiet = ["-q", "-F", "-O", features, "-m", "0"];
        call(Command::new("mkfs.ext4").args(quiet).arg(&file));
        // The loop device is removed with the mount.
        call(Command::new("mount").args(["-o", "loop"]).arg(&file).arg(mount_point));
        Self { mount_point: mount_point.to_owned(), frozen: None }
    }

    /// Mounts the disk again, without the data that had not reached the device. No process may be using it.
    pub fn cut_power(&mut self) {
        let [file, copy] = ["img", "cut"].map(|extension| self.mount_point.with_extension(extension));
        call(Command::new("cp").arg("--sparse=always").args([&file, &copy]));
        umount2(&self.mount_point, MntFlags::MNT_DETACH).expect("the disk is mounted");
        std::fs::rename(&copy, &file).expect("the image can be replaced");
        call(Command::new("mount").args(["-o", "loop"]).arg(&file).arg(&self.mount_point));
    }

    /// Freezes the disk: no write to it ends any more.
    pub fn freeze(&mut self) {
        let child = Command::new("sh")
            .args(["-c", "cat >/dev/null; fsfreeze -u \"$0\""])
            .arg(&self.mount_point)
            // A signal to the test's process group must not end this process.
            .process_group(0)
            .stdin(Stdio::piped())
            .spawn();
        let mut child = child.expect("sh runs");
        let input = child.stdin.take();
        self.frozen = Some(Thaw { child, input });
        call(Command::new("fsfreeze").arg("-f").arg(&self.mount_point));
    }

    pub fn thaw(&mut self) {
        self.frozen = None;
    }

    /// Remounts the disk with another option. A concurrent write makes that fail for a moment.
    pub fn remount(&self, option: &str) {
        let mut wait = Wait::up_to(Duration::from_secs(10));
        let options = format!("remount,{option}");
        let is_done = || Command::new("mount").args(["-o", &options]).arg(&self.mount_point).output();
        while !is_done().expect("mount runs").status.success() {
            assert!(wait.pause(), "{} is busy", self.mount_point.display());
        }
    }
}

impl Drop for Thaw {
    fn drop(&mut self) {
        drop(self.input.take());
        let _ = self.child.wait();
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.thaw();
        let _ = umount2(&self.mount_point, MntFlags::MNT_DETACH);
    }
}

fn call(command: &mut Command) {
    let output = command.stdin(Stdio::null()).output().expect("the program runs");
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}

//! The root directory of a confined VMM: a tmpfs in a mount namespace of its own, which ends with the process.

use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::sys::resource::{RLIM_INFINITY, Resource, setrlimit};
use nix::sys::stat::{Mode, SFlag, mknod, umask};
use nix::unistd::{Gid, Uid, chdir, chroot, pivot_root, setgid, setgroups, setuid};

use super::{grant, ioctl_filter, script};
use crate::host::VmmUser;

/// The places of shared libraries and interpreters.
const PROGRAM_DIRS: [&str; 11] = [
    "/bin",
    "/lib",
    "/lib64",
    "/usr/bin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/libexec",
    "/usr/local/bin",
    "/usr/local/lib",
    "/usr/local/libexec",
    "/nix/store",
];
const DEVICES: [&str; 6] =
    ["/dev/null", "/dev/zero", "/dev/random", "/dev/urandom", "/dev/kvm", "/dev/net/tun"];
const NONE: Option<&str> = None;

/// Everything that a VMM can see. Each path is the same as on the host.
#[derive(Clone, Debug)]
pub struct Jail {
    pub user: VmmUser,
    /// An empty directory of the host.
    pub root: PathBuf,
    pub dirs: Vec<PathBuf>,
    /// Directories with device nodes.
    pub device_dirs: Vec<PathBuf>,
    /// The program and the images. They are read-only.
    pub files: Vec<PathBuf>,
    /// A copy, because the guest loads it at each reboot, and replacing the host's file would end a mount.
    pub firmware: Option<PathBuf>,
    /// The device files of the IOMMU groups.
    pub vfio_groups: Vec<PathBuf>,
    /// Read-only files and directories that a script may need.
    pub optional: Vec<PathBuf>,
}

impl Jail {
    /// Adds the VMM's program. If that is a script, it also adds the programs that it may start.
    pub fn add_program(&mut self, program: &Path) {
        self.files.push(program.to_owned());
        let Some(named) = script::named_files(program) else { return };
        let is_missing =
            |path: &PathBuf| path != program && !PROGRAM_DIRS.iter().any(|dir| path.starts_with(dir));
        self.files.extend(named.into_iter().filter(is_missing));
        let own = self.files.iter().chain(&self.dirs).chain(&self.device_dirs).chain(&self.firmware);
        self.optional = script::public_parts(Path::new("/opt"), &Vec::from_iter(own));
    }

    /// Moves this process into the jail, and gives up its privileges. The process must have one thread.
    pub fn enter(&self) -> Result<(), String> {
        mount_root(&self.root, MsFlags::MS_NOSUID)?;
        let mask = umask(Mode::from_bits_truncate(0o022));
        self.fill()?;
        umask(mask);
        change_root(&self.root).map_err(failed("change the root directory"))?;
        if !self.vfio_groups.is_empty() {
            // VFIO pins all of the guest's memory.
            setrlimit(Resource::RLIMIT_MEMLOCK, RLIM_INFINITY, RLIM_INFINITY).map_err(failed(
                "lift the limit on locked memory for a PCI device. Set LimitMEMLOCK=infinity",
            ))?;
        }
        change_user(self.user)?;
        ioctl_filter::install().map_err(|error| format!("cannot install the seccomp filter: {error}"))
    }

    fn fill(&self) -> Result<(), String> {
        let add = |path: &Path, how: &dyn Fn(&Path, &Path) -> io::Result<()>| {
            let target = self.root.join(path.strip_prefix("/").unwrap_or(path));
            let parent = target.parent().map_or(Ok(()), std::fs::create_dir_all);
            parent
                .and_then(|()| how(path, &target))
                .map_err(|error| format!("cannot provide {}: {error}", path.display()))
        };
        let present = |paths: &[&'static str]| {
            Vec::from_iter(paths.iter().map(|it| Path::new(*it)).filter(|it| it.exists()))
        };
        let plain = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        for path in present(&PROGRAM_DIRS) {
            add(path, &|from, to| bind(from, to, MsFlags::MS_REC, plain | MsFlags::MS_RDONLY))?;
        }
        for path in &self.optional {
            let added = add(path, &|from, to| bind(from, to, MsFlags::MS_REC, plain | MsFlags::MS_RDONLY));
            // Its owner may have removed it meanwhile.
            if path.exists() {
                added?;
            }
        }
        for path in present(&["/proc", "/etc/ld.so.cache"]) {
            add(path, &|from, to| bind(from, to, MsFlags::empty(), plain | MsFlags::MS_RDONLY))?;
        }
        // Cloud Hypervisor looks its taps up there, and the host's mount can show another network namespace.
        add(Path::new("/sys"), &|_, to| {
            std::fs::create_dir(to)?;
            Ok(mount(Some("sysfs"), to, Some("sysfs"), plain | MsFlags::MS_RDONLY, NONE)?)
        })?;
        let vfio = self.vfio_groups.first().map(|_| Path::new("/dev/vfio/vfio"));
        for path in
            present(&DEVICES).into_iter().chain(vfio).chain(self.vfio_groups.iter().map(PathBuf::as_path))
        {
            add(path, &|from, to| {
                mknod(to, SFlag::S_IFCHR, Mode::empty(), from.metadata()?.rdev())?;
                grant(to, Some(self.user), true)
            })?;
        }
        for path in &self.dirs {
            add(path, &|from, to| bind(from, to, MsFlags::empty(), plain | MsFlags::MS_NOEXEC))?;
        }
        for path in &self.device_dirs {
            add(path, &|from, to| bind(from, to, MsFlags::empty(), MsFlags::MS_NOSUID | MsFlags::MS_NOEXEC))?;
        }
        for (path, is_copied) in
            self.files.iter().map(|it| (it, false)).chain(self.firmware.iter().map(|it| (it, true)))
        {
            add(path, &|from, to| {
                let mode = from.metadata()?.mode();
                let is_public = (mode >> 6) & 0o005 & !mode == 0;
                let source = if is_copied || !is_public { self.copy(from)? } else { from.to_owned() };
                bind(&source, to, MsFlags::empty(), plain | MsFlags::MS_RDONLY)
            })?;
        }
        Ok(())
    }

    /// The copy is mounted over its place, which can be in a directory of the host.
    fn copy(&self, file: &Path) -> io::Result<PathBuf> {
        let copy = self.root.join(format!(".copy-{}", file.metadata()?.ino()));
        std::fs::copy(file, &copy)?;
        std::fs::set_permissions(&copy, Permissions::from_mode(0o555)).map(|()| copy)
    }
}

/// Gives this process an empty root directory, which is mounted over `place`, no network, and `user`. It must have one thread.
pub fn enter_empty_jail(place: &Path, user: VmmUser) -> Result<(), String> {
    unshare(CloneFlags::CLONE_NEWNET).map_err(failed("create a network namespace"))?;
    mount_root(place, MsFlags::MS_NOSUID | MsFlags::MS_RDONLY)?;
    change_root(place).map_err(failed("change the root directory"))?;
    // No `exec` follows, so the change of user itself must drop the capabilities, which a secure bit can prevent.
    // SAFETY: plain system calls.
    if unsafe {
        libc::prctl(libc::PR_GET_SECUREBITS) & libc::SECBIT_NO_SETUID_FIXUP != 0
            && libc::prctl(libc::PR_SET_SECUREBITS, 0_u64) < 0
    } {
        return Err(failed("clear the secure bits")(Errno::last()));
    }
    change_user(user)?;
    // The VMM has the same user, and must not reach this process's descriptors through `/proc`.
    nix::sys::prctl::set_dumpable(false).map_err(failed("make the process private"))
}

fn failed(what: &'static str) -> impl Fn(Errno) -> String {
    move |error| format!("cannot {what}: {error}")
}

fn mount_root(root: &Path, flags: MsFlags) -> Result<(), String> {
    unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWIPC)
        .map_err(failed("create a mount namespace"))?;
    mount(NONE, "/", NONE, MsFlags::MS_REC | MsFlags::MS_PRIVATE, NONE)
        .map_err(failed("make the mounts private"))?;
    mount(Some("holm"), root, Some("tmpfs"), flags, Some("mode=755")).map_err(failed("mount a tmpfs"))
}

fn change_root(root: &Path) -> nix::Result<()> {
    chdir(root)?;
    match pivot_root(".", ".") {
        Ok(()) => umount2(".", MntFlags::MNT_DETACH)?,
        // The root of a host that runs from its initramfs cannot be unmounted.
        Err(Errno::EINVAL) => {
            mount(Some("."), "/", NONE, MsFlags::MS_MOVE, NONE).and_then(|()| chroot("."))?
        }
        Err(error) => return Err(error),
    }
    chdir("/")
}

fn change_user(user: VmmUser) -> Result<(), String> {
    setgroups(&[])
        .and_then(|()| setgid(Gid::from_raw(user.gid)))
        .and_then(|()| setuid(Uid::from_raw(user.uid)))
        .and_then(|()| nix::sys::prctl::set_no_new_privs())
        .map_err(failed("change the user"))?;
    drop_ambient_capabilities().map_err(failed("drop the capabilities"))
}

/// `flags` replace those of the source's mount.
fn bind(source: &Path, target: &Path, recursion: MsFlags, flags: MsFlags) -> io::Result<()> {
    if source.is_dir() {
        std::fs::create_dir_all(target)?;
    } else if !target.exists() {
        File::create_new(target)?;
    }
    mount(Some(source), target, NONE, MsFlags::MS_BIND | recursion, NONE)?;
    Ok(mount(NONE, target, NONE, MsFlags::MS_BIND | MsFlags::MS_REMOUNT | flags, NONE)?)
}

/// A change of user keeps these if the daemon has the secure bit `no-setuid-fixup`.
fn drop_ambient_capabilities() -> nix::Result<()> {
    // SAFETY: a plain system call.
    Errno::result(unsafe { libc::prctl(libc::PR_CAP_AMBIENT, libc::PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0) })
        .map(drop)
}

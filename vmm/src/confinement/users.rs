//! The ids of VMMs, and the hosts on which they can be used.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::{Path, PathBuf};

use holm_model::VmId;

use crate::host::{self, VmmUser};
use crate::vm_group::ID_MIN;

/// One link per id in use, which leads to the directory of its VM. All daemons of the host share it, and a reboot empties it.
const CLAIMS: &str = "/run/holm-users";
/// Some programs treat larger ids as negative.
const ID_END: u32 = 1 << 31;
/// The names and numbers in `linux/capability.h`.
const CAPABILITIES: [(&str, u32); 8] = [
    ("CAP_CHOWN", 0),
    ("CAP_DAC_OVERRIDE", 1),
    ("CAP_FOWNER", 3),
    ("CAP_KILL", 5),
    ("CAP_SETGID", 6),
    ("CAP_SETUID", 7),
    ("CAP_SYS_ADMIN", 21),
    ("CAP_MKNOD", 27),
];

/// The ids for the users and groups of VMMs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UserRange {
    first: u32,
    count: u32,
}

/// Why the VMMs of a host run as the daemon's own user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostLimit {
    #[error("holmd does not run as root")]
    NotRoot,
    #[error("holmd runs in a user namespace, where it cannot create device nodes")]
    UserNamespace,
    #[error("holmd lacks {}", .0.join(", "))]
    Capabilities(Vec<&'static str>),
}

/// Whether this process can confine VMMs. If the facts cannot be read, it tries, and a start fails instead of running as root.
pub fn check() -> Result<(), HostLimit> {
    if !nix::unistd::geteuid().is_root() {
        return Err(HostLimit::NotRoot);
    }
    limit(std::fs::read_to_string("/proc/self/uid_map").ok().as_deref(), host::capabilities())
}

fn limit(uid_map: Option<&str>, capabilities: Option<u64>) -> Result<(), HostLimit> {
    if uid_map.is_some_and(|map| !map.split_whitespace().eq(["0", "0", "4294967295"])) {
        return Err(HostLimit::UserNamespace);
    }
    let lacked = CAPABILITIES.iter().filter(|(_, bit)| capabilities.is_some_and(|held| held & 1 << bit == 0));
    let names = Vec::from_iter(lacked.map(|(name, _)| *name));
    if names.is_empty() { Ok(()) } else { Err(HostLimit::Capabilities(names)) }
}

impl UserRange {
    /// systemd leaves the ids from 1,879,048,192 to 2,147,352,575 unused, and `useradd` fills `/etc/subuid` only up to 600,100,000.
    pub const DEFAULT: Self = Self { first: 2_100_000_000, count: 65_536 };

    /// # Errors
    /// A text with the valid ids.
    pub fn new(first: Option<u32>, count: Option<u32>) -> Result<Self, String> {
        let (first, count) = (first.unwrap_or(Self::DEFAULT.first), count.unwrap_or(Self::DEFAULT.count));
        match first >= ID_MIN && count > 0 && first.checked_add(count).is_some_and(|end| end <= ID_END) {
            true => Ok(Self { first, count }),
            false => Err(format!("must give at least one id, and only ids from {ID_MIN} to {}", ID_END - 1)),
        }
    }

    /// Reserves an id for the VM in `vm_dir`. A VM usually gets the same one each time.
    pub(crate) fn claim(self, vm: VmId, vm_dir: &Path) -> io::Result<VmmUser> {
        DirBuilder::new().recursive(true).mode(0o700).create(CLAIMS)?;
        self.claim_in(Path::new(CLAIMS), vm, &vm_dir.canonicalize()?)
    }

    fn claim_in(self, claims: &Path, vm: VmId, vm_dir: &Path) -> io::Result<VmmUser> {
        let lock = File::open(claims)?;
        lock.lock()?;
        let preferred = vm.0.as_u64_pair().1 % u64::from(self.count);
        for step in 0..u64::from(self.count) {
            let id = self.first
                + u32::try_from((preferred + step) % u64::from(self.count)).expect("below the count");
            let claim = claims.join(id.to_string());
            match std::fs::read_link(&claim) {
                Ok(holder) if holder == vm_dir => {}
                // The directory of a development cluster can be deleted as a whole.
                Ok(holder) if !holder.try_exists().unwrap_or(true) && !has_process(id)? => {
                    std::fs::remove_file(&claim)?;
                    symlink(vm_dir, &claim)?;
                }
                Ok(_) => continue,
                Err(error) if error.kind() == io::ErrorKind::NotFound => symlink(vm_dir, &claim)?,
                Err(error) => return Err(error),
            }
            return Ok(VmmUser { uid: id, gid: id });
        }
        Err(io::Error::other(format!(
            "all {} ids from {} are in use. Raise `user_id_count` under `[hypervisor]` in holmd.toml",
            self.count, self.first
        )))
    }
}

pub(super) fn is_claimed_by(id: u32, vm_dir: &Path) -> bool {
    std::fs::read_link(claim_path(id))
        .is_ok_and(|holder| vm_dir.canonicalize().is_ok_and(|dir| dir == holder))
}

/// Reserves an id whose claim was lost while its group still has files.
pub(super) fn hold(id: u32, vm_dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(CLAIMS)?;
    symlink(vm_dir.canonicalize()?, claim_path(id))
}

/// Frees an id whose group has no file left.
pub(super) fn release(id: u32, vm_dir: &Path) -> io::Result<()> {
    if is_claimed_by(id, vm_dir) { std::fs::remove_file(claim_path(id)) } else { Ok(()) }
}

fn claim_path(id: u32) -> PathBuf {
    Path::new(CLAIMS).join(id.to_string())
}

fn has_process(id: u32) -> io::Result<bool> {
    let mut processes = procfs::process::all_processes().map_err(io::Error::other)?.flatten();
    Ok(processes.any(|process| process.status().is_ok_and(|status| status.ruid == id)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_is_reused_only_when_its_vm_is_gone() {
        let dir = tempfile::tempdir().unwrap();
        let range = UserRange::new(Some(2_000_000_000), Some(2)).unwrap();
        let claim = |name: &str| {
            std::fs::create_dir_all(dir.path().join(name)).unwrap();
            range
                .claim_in(dir.path(), VmId(uuid::Uuid::from_u128(1)), &dir.path().join(name))
                .map(|it| it.uid)
        };
        assert_eq!(
            ["a", "b", "a"].map(|name| claim(name).unwrap()),
            [2_000_000_001, 2_000_000_000, 2_000_000_001]
        );
        assert!(claim("c").unwrap_err().to_string().contains("Raise `user_id_count`"));
        std::fs::remove_dir(dir.path().join("b")).unwrap();
        assert_eq!(claim("c").unwrap(), 2_000_000_000);
    }

    #[test]
    fn range_excludes_the_ids_of_the_host() {
        for (first, count) in [(0, 1), (65_535, 5), (70_000, 0), (2_147_483_647, 2), (u32::MAX, 2)] {
            assert!(UserRange::new(Some(first), Some(count)).is_err(), "{first} {count}");
        }
        assert_eq!(UserRange::new(None, None), Ok(UserRange::DEFAULT));
    }

    #[test]
    fn only_a_known_limit_lets_vmms_run_as_root() {
        let host = Some("         0          0 4294967295\n");
        assert_eq!(limit(host, Some(u64::MAX)), Ok(()));
        assert_eq!(limit(None, None), Ok(()));
        assert_eq!(limit(Some("0 100000 65536\n"), Some(u64::MAX)), Err(HostLimit::UserNamespace));
        assert_eq!(limit(host, Some(!(1 << 21))).unwrap_err().to_string(), "holmd lacks CAP_SYS_ADMIN");
    }
}

//! Checks whether a host can hold copies of disks.

use std::io;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};

use nix::fcntl::{FcntlArg, OFlag, fcntl};

use super::programs::Program;
use super::{kernel_module, listing, notes, proc_drbd};
use crate::storage::files;

/// Why a node cannot hold copies.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    #[error("DRBD requires root. Run holmd as root")]
    NotRoot,
    #[error("the DRBD utilities are not installed. On Debian and Ubuntu, run `apt install drbd-utils`")]
    NoUtilities,
    #[error("`modprobe` is not installed. On Debian and Ubuntu, run `apt install kmod`")]
    NoModprobe,
    #[error(
        "the running kernel has no DRBD module. On Ubuntu, run `apt install linux-modules-extra-$(uname -r)`. \
         On Debian, run `apt install linux-image-$(dpkg --print-architecture)` and reboot"
    )]
    NoModule,
    #[error(
        "this host uses {found}, but Holm needs the kernel's own DRBD 8.4. Run `apt remove drbd-dkms` and reboot"
    )]
    OtherVersion { found: String },
    #[error(
        "other software uses DRBD on this host, for the resource `{resource}`. Holm changes a setting that affects \
         all resources, so it cannot share DRBD. Move that resource to another host"
    )]
    ForeignResource { resource: String },
    #[error("the file system of {} does not support {feature}. Use ext4 or XFS", dir.display())]
    FileSystem { dir: PathBuf, feature: &'static str },
}

pub fn check_software() -> Result<(), Unavailable> {
    if !nix::unistd::geteuid().is_root() {
        return Err(Unavailable::NotRoot);
    }
    Program::Drbdsetup.find()?;
    Program::Drbdmeta.find()?;
    kernel_module::check()
}

/// Refuses resources of other software. A process is started only if DRBD has a minor that this node did not create.
pub fn check_exclusive(run_dir: &Path) -> Result<(), Unavailable> {
    let minors = proc_drbd::read().unwrap_or_default();
    if minors.is_empty() {
        return Ok(());
    }
    let own = notes::all(run_dir).unwrap_or_default();
    let is_own = |minor: &u32| own.iter().flat_map(|(_, notes)| &notes.volumes).any(|v| v.minor == *minor);
    if minors.keys().all(is_own) {
        return Ok(());
    }
    let devices = listing::read("all").unwrap_or_default().devices;
    match devices.into_iter().find(|device| !listing::is_ours(&device.resource)) {
        Some(device) => Err(Unavailable::ForeignResource { resource: device.resource }),
        None => Ok(()),
    }
}

/// Returns false if the storage has failed or is full, which proves neither support nor its absence.
pub fn check_file_system(dir: &Path) -> Result<bool, Unavailable> {
    let supports = |feature, outcome: io::Result<()>| match outcome {
        Err(error)
            if matches!(error.raw_os_error(), Some(libc::ENOTTY | libc::EOPNOTSUPP | libc::EINVAL)) =>
        {
            Err(Unavailable::FileSystem { dir: dir.to_owned(), feature })
        }
        outcome => Ok(outcome.is_ok()),
    };
    let file = match files::nameless(dir) {
        Ok(file) => file,
        Err(error) => return supports("files without a name (O_TMPFILE)", Err(error)),
    };
    let direct = fcntl(file.as_fd(), FcntlArg::F_SETFL(OFlag::O_DIRECT)).map(drop).map_err(io::Error::from);
    Ok(supports("synchronous files (`chattr +S`)", files::set_synchronous(&file, true))?
        && supports("direct I/O", direct)?)
}

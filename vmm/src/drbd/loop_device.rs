//! Loop devices that the kernel removes when their last user closes them.
//!
//! `losetup` cannot create such a device. With it, neither a killed daemon nor a failed disk leaves a device behind.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;

use nix::sys::statfs::{BTRFS_SUPER_MAGIC, FsType, fstatfs};

use super::kernel_module;
use crate::durable;

pub const CONTROL: &str = "/dev/loop-control";

const LOOP_SET_CAPACITY: libc::Ioctl = 0x4C07;
const LOOP_CONFIGURE: libc::Ioctl = 0x4C0A;
const LOOP_CTL_GET_FREE: libc::Ioctl = 0x4C82;
const LO_FLAGS_AUTOCLEAR: u32 = 4;
const LO_FLAGS_DIRECT_IO: u32 = 16;
/// Another process can take a free device first.
const ATTEMPTS: usize = 64;

const UDEV_RULES: &str = "/run/udev/rules.d/10-holm-copies.rules";
const UDEV_RULE: &str = "SUBSYSTEM==\"block\", KERNEL==\"loop*\", \
    ATTR{loop/backing_file}==\"*/copies/*-*-*-*-*/root.img|*/volumes/*-*-*-*-*.img\", \
    ENV{UDEV_DISABLE_PERSISTENT_STORAGE_RULES_FLAG}=\"1\", ENV{DM_UDEV_DISABLE_OTHER_RULES_FLAG}=\"1\", \
    ENV{SYSTEMD_READY}=\"0\"\n";

/// `struct loop_config` of `<linux/loop.h>`. The fields that stay zero are not named.
#[repr(C, align(8))]
struct Config {
    fd: u32,
    block_size: u32,
    before_flags: [u8; 52],
    flags: u32,
    after_flags: [u8; 240],
}

const _: () = assert!(size_of::<Config>() == 304);

/// An open loop device. It stays after the drop only if DRBD has opened it too.
pub struct Loop {
    pub number: u32,
    _open: File,
}

impl Loop {
    /// Creates a device for `file`, which is open for reading and writing.
    pub fn new(file: &File) -> io::Result<Self> {
        let control = File::open(CONTROL)?;
        let is_direct =
            may_write_directly(&kernel_module::kernel_release(), fstatfs(file)?.filesystem_type());
        let direct = if is_direct { LO_FLAGS_DIRECT_IO } else { 0 };
        let config = Config {
            fd: file.as_raw_fd().cast_unsigned(),
            // The guest's sector size must not depend on the node's drive.
            block_size: 512,
            before_flags: [0; 52],
            flags: LO_FLAGS_AUTOCLEAR | direct,
            after_flags: [0; 240],
        };
        for _ in 0..ATTEMPTS {
            // SAFETY: the descriptor is open, and the request has no argument.
            let number = checked(unsafe { libc::ioctl(control.as_raw_fd(), LOOP_CTL_GET_FREE) })?;
            let device = File::options().read(true).write(true).open(path(number))?;
            // SAFETY: both descriptors are open, and the kernel only reads `config`, which has the expected layout.
            match checked(unsafe { libc::ioctl(device.as_raw_fd(), LOOP_CONFIGURE, &raw const config) }) {
                Err(error) if error.raw_os_error() == Some(libc::EBUSY) => {}
                configured => return configured.map(|_| Self { number, _open: device }),
            }
        }
        Err(io::ErrorKind::ResourceBusy.into())
    }

    pub fn path(&self) -> String {
        path(self.number)
    }
}

/// Keeps udev from probing the guests' data. The host would otherwise link a guest's file system labels under `/dev/disk`,
/// and could activate its LVM volumes.
pub fn hide_from_udev() -> io::Result<()> {
    let rules = Path::new(UDEV_RULES);
    if !Path::new("/run/udev").exists() || std::fs::read(rules).is_ok_and(|text| text == UDEV_RULE.as_bytes())
    {
        return Ok(());
    }
    rules.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    durable::replace(rules, UDEV_RULE.as_bytes(), 0o644, durable::Sync::No)
}

/// Makes the device as large as its file.
pub fn update_capacity(number: u32) -> io::Result<()> {
    let device = File::open(path(number))?;
    // SAFETY: the descriptor is open, and the request has no argument.
    checked(unsafe { libc::ioctl(device.as_raw_fd(), LOOP_SET_CAPACITY, 0) }).map(drop)
}

fn path(number: u32) -> String {
    format!("/dev/loop{number}")
}

fn checked(result: libc::c_int) -> io::Result<u32> {
    u32::try_from(result).map_err(|_| io::Error::last_os_error())
}

/// A guest may change a page while it is being written. With direct I/O, btrfs before Linux 6.15 then stores a wrong checksum,
/// and can no longer read the block. Later kernels use the page cache for such writes anyway.
fn may_write_directly(kernel_release: &str, file_system: FsType) -> bool {
    file_system != BTRFS_SUPER_MAGIC && direct_writes_are_synchronous(kernel_release)
}

/// Before Linux 6.0, the direct writes of a loop device ignore `chattr +S`, on which rule 26 depends.
fn direct_writes_are_synchronous(release: &str) -> bool {
    release.split('.').next().and_then(|major| major.parse::<u32>().ok()).is_some_and(|major| major >= 6)
}

#[cfg(test)]
mod tests {
    use nix::sys::statfs::XFS_SUPER_MAGIC;

    use super::*;

    #[test]
    fn direct_writes_need_linux_6_and_another_file_system_than_btrfs() {
        assert!(may_write_directly("6.1.0-37-amd64", XFS_SUPER_MAGIC));
        assert!(!may_write_directly("5.15.0-91-generic", XFS_SUPER_MAGIC));
        assert!(!may_write_directly("6.12.38+deb13-amd64", BTRFS_SUPER_MAGIC));
    }
}

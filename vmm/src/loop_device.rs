//! Loop devices of two kinds, neither of which `losetup` can create.
//!
//! The kernel removes a [`Loop`] when its last user closes it, so neither a killed daemon nor a failed disk leaves it behind.
//! A named device stays while a rebooting guest closes and opens it, and is detached only under its name.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::sys::statfs::{BTRFS_SUPER_MAGIC, FsType, fstatfs};

use crate::{durable, host};

pub const CONTROL: &str = "/dev/loop-control";

const LOOP_MAJOR: u32 = 7;
const LOOP_CLR_FD: libc::Ioctl = 0x4C01;
const LOOP_GET_STATUS64: libc::Ioctl = 0x4C05;
const LOOP_SET_CAPACITY: libc::Ioctl = 0x4C07;
const LOOP_CONFIGURE: libc::Ioctl = 0x4C0A;
const LOOP_CTL_GET_FREE: libc::Ioctl = 0x4C82;
const LO_FLAGS_READ_ONLY: u32 = 1;
const LO_FLAGS_AUTOCLEAR: u32 = 4;
const LO_FLAGS_DIRECT_IO: u32 = 16;
/// Another process can take a free device first.
const ATTEMPTS: usize = 64;

/// Has an empty file for each named device, by which udev recognises it.
const NAMED: &str = "/run/holm-loops";
const UDEV_RULES: &str = "/run/udev/rules.d/10-holm-copies.rules";
const UDEV_MATCHES: [&str; 2] = [
    r#"ATTR{loop/backing_file}=="*/copies/*-*-*-*-*/root.img|*/volumes/*-*-*-*-*.img""#,
    r#"TEST=="/run/holm-loops/%k""#,
];
const UDEV_SETTINGS: &str = r#"ENV{UDEV_DISABLE_PERSISTENT_STORAGE_RULES_FLAG}="1", ENV{DM_UDEV_DISABLE_OTHER_RULES_FLAG}="1", ENV{SYSTEMD_READY}="0""#;

/// `struct loop_config` of `<linux/loop.h>`. The fields that stay zero are not named.
#[repr(C)]
struct Config {
    fd: u32,
    block_size: u32,
    info: Info,
    reserved: [u64; 8],
}

/// `struct loop_info64`.
#[repr(C, align(8))]
struct Info {
    before_offset: [u8; 24],
    offset: u64,
    before_flags: [u8; 20],
    flags: u32,
    name: [u8; 64],
    after_name: [u8; 112],
}

const _: () = assert!(size_of::<Config>() == 304);

impl Info {
    fn new(flags: u32, name: &str) -> Self {
        let mut info = Self {
            before_offset: [0; 24],
            offset: 0,
            before_flags: [0; 20],
            flags,
            name: [0; 64],
            after_name: [0; 112],
        };
        info.name.iter_mut().zip(name.bytes().take(63)).for_each(|(to, byte)| *to = byte);
        info
    }
}

/// An open loop device. It stays after the drop only if DRBD has opened it too.
pub struct Loop {
    pub number: u32,
    _open: File,
}

impl Loop {
    /// Creates a device for `file`, which is open for reading and writing.
    pub fn new(file: &File) -> io::Result<Self> {
        let is_direct = may_write_directly(&host::kernel_release(), fstatfs(file)?.filesystem_type());
        let direct = if is_direct { LO_FLAGS_DIRECT_IO } else { 0 };
        Self::attach(file, Info::new(LO_FLAGS_AUTOCLEAR | direct, ""), |_, _| Ok(()))
    }

    /// `before` gets the number and the open file of each device that is tried.
    fn attach(file: &File, info: Info, before: impl Fn(u32, &File) -> io::Result<()>) -> io::Result<Self> {
        let control = File::open(CONTROL)?;
        // The guest's sector size must not depend on the node's drive.
        let config = Config { fd: file.as_raw_fd().cast_unsigned(), block_size: 512, info, reserved: [0; 8] };
        for _ in 0..ATTEMPTS {
            // SAFETY: the descriptor is open, and the request has no argument.
            let number = checked(unsafe { libc::ioctl(control.as_raw_fd(), LOOP_CTL_GET_FREE) })?;
            let device = File::options().read(true).write(true).open(path(number))?;
            before(number, &device)?;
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

/// Creates a device that reads and writes `file` through the page cache. `record` first gets the number of each device that is tried.
pub fn attach_named(file: &File, name: &str, record: impl Fn(u64) -> io::Result<()>) -> io::Result<()> {
    attach_recorded(file, Info::new(0, name), &record)
}

/// Creates an empty named device, which only keeps `file` open. The file's locks then outlast this process.
pub fn hold_open(file: &File, name: &str, record: impl Fn(u64) -> io::Result<()>) -> io::Result<()> {
    let beyond_the_end = 1 << 62;
    attach_recorded(file, Info { offset: beyond_the_end, ..Info::new(LO_FLAGS_READ_ONLY, name) }, &record)
}

fn attach_recorded(file: &File, info: Info, record: &dyn Fn(u64) -> io::Result<()>) -> io::Result<()> {
    hide_from_udev()?;
    std::fs::create_dir_all(NAMED)?;
    let attached = Loop::attach(file, info, |number, device| {
        File::create(Path::new(NAMED).join(format!("loop{number}")))?;
        record(device.metadata()?.rdev())
    });
    attached
        .map(drop)
        .map_err(|error| io::Error::new(error.kind(), format!("cannot create a loop device: {error}")))
}

/// Detaches the block device with the number `device`, if it is the loop device `name`.
pub fn detach_named(device: u64, name: &str) -> io::Result<()> {
    if libc::major(device) != LOOP_MAJOR {
        return Ok(());
    }
    let described = match std::fs::read_link(format!("/sys/dev/block/{LOOP_MAJOR}:{}", libc::minor(device))) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        described => described?,
    };
    let kernel_name = described.file_name().unwrap_or_default();
    let (device, mut info) = (File::open(Path::new("/dev").join(kernel_name))?, Info::new(0, ""));
    // SAFETY: the descriptor is open, and the kernel fills `info`, which has the expected layout.
    match checked(unsafe { libc::ioctl(device.as_raw_fd(), LOOP_GET_STATUS64, &raw mut info) }) {
        Ok(_) if info.name == Info::new(0, name).name => {}
        Err(error) if error.raw_os_error() != Some(libc::ENXIO) => return Err(error),
        Ok(_) | Err(_) => return Ok(()),
    }
    // On NFS, late writes from this cache could overwrite those of the guest's next node. An error must not keep the file locked.
    let flushed = device.sync_all().map_err(|error| {
        io::Error::other(format!("the guest's last writes to a shared volume may be lost: {error}"))
    });
    // No other file can get the device while it is open.
    let _ = std::fs::remove_file(Path::new(NAMED).join(kernel_name));
    // SAFETY: the descriptor is open, and the request has no argument.
    checked(unsafe { libc::ioctl(device.as_raw_fd(), LOOP_CLR_FD, 0) }).and(flushed)
}

/// Keeps udev from probing the guests' data. The host would otherwise link a guest's file system labels under `/dev/disk`,
/// and could activate its LVM volumes.
pub fn hide_from_udev() -> io::Result<()> {
    let rules = Path::new(UDEV_RULES);
    let wanted = UDEV_MATCHES
        .map(|it| format!("SUBSYSTEM==\"block\", KERNEL==\"loop*\", {it}, {UDEV_SETTINGS}\n"))
        .concat();
    if !Path::new("/run/udev").exists() || std::fs::read(rules).is_ok_and(|text| text == wanted.as_bytes()) {
        return Ok(());
    }
    rules.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    durable::replace(rules, wanted.as_bytes(), 0o644, durable::Sync::No)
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

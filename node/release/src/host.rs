//! The host's clock, processes and durable files.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use nix::time::{ClockId, clock_gettime};

use crate::error::{Error, failed};
use crate::trial::{Moment, Process};

impl Moment {
    pub fn now() -> Result<Self, Error> {
        let path = Path::new("/proc/sys/kernel/random/boot_id");
        let boot = fs::read_to_string(path).map_err(failed("read", path))?.trim().to_owned();
        let time = clock_gettime(ClockId::CLOCK_BOOTTIME).expect("Linux has this clock");
        let since_boot = std::time::Duration::from(time);
        Ok(Self { boot, ms: u64::try_from(since_boot.as_millis()).unwrap_or(u64::MAX) })
    }
}

impl Process {
    /// None if no such process lives.
    pub fn find(pid: u32) -> Option<Self> {
        let pid = i32::try_from(pid).ok()?;
        let stat = procfs::process::Process::new(pid).ok()?.stat().ok()?;
        (!matches!(stat.state, 'Z' | 'X')).then_some(Self { pid, start_ticks: stat.starttime })
    }

    pub fn current() -> Option<Self> {
        Self::find(std::process::id())
    }

    /// Valid only in the boot in which the process was found.
    pub fn is_alive(self) -> bool {
        Self::find(self.pid.cast_unsigned()) == Some(self)
    }

    /// Whether it has exited, but a thread still waits in the kernel. Its parent does not see its end until then.
    pub fn is_stuck(self) -> bool {
        let stat = procfs::process::Process::new(self.pid).and_then(|it| it.stat());
        stat.is_ok_and(|it| it.starttime == self.start_ticks && it.state == 'Z' && it.num_threads > 1)
    }
}

/// A reader sees the old or the new content. With `is_synced`, that also holds after a power cut.
pub(crate) fn replace(path: &Path, bytes: &[u8], is_synced: bool) -> Result<(), Error> {
    replace_with_mode(path, bytes, 0o644, is_synced)
}

pub(crate) fn replace_with_mode(path: &Path, bytes: &[u8], mode: u32, is_synced: bool) -> Result<(), Error> {
    let temporary = path.with_extension("tmp");
    let write = || -> io::Result<()> {
        let mut file = File::create(&temporary)?;
        file.write_all(bytes)?;
        file.set_permissions(fs::Permissions::from_mode(mode))?;
        if is_synced {
            file.sync_all()?;
        }
        fs::rename(&temporary, path)
    };
    write().map_err(failed("write", path))?;
    if is_synced { sync_parent(path) } else { Ok(()) }
}

pub(crate) fn sync_parent(path: &Path) -> Result<(), Error> {
    let Some(dir) = path.parent() else { return Ok(()) };
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(failed("sync", dir))
}

/// Treats a missing file as success.
pub(crate) fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

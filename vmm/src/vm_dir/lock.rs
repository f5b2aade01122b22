//! The locks that show whether a shim or a VMM is using a VM's directory.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsFd;
use std::path::Path;

use nix::fcntl::{FcntlArg, fcntl};

use super::VmDir;

impl VmDir {
    /// Takes the lock that a shim and its VMM hold together; `None` when another process holds it.
    ///
    /// The lock belongs to the open file, which the VMM inherits: it is free only when shim and VMM are gone.
    pub fn lock(&self) -> io::Result<Option<Lock>> {
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(self.lock_file())?;
        match fcntl(file.as_fd(), FcntlArg::F_OFD_SETLK(&whole_file())) {
            Ok(_) => Ok(Some(Lock { file: Some(file) })),
            Err(nix::errno::Errno::EAGAIN | nix::errno::Errno::EACCES) => Ok(None),
            Err(e) => Err(e.into()),
        }
    }

    /// Whether a shim or its VMM lives.
    pub fn is_locked(&self) -> io::Result<bool> {
        is_locked(&self.lock_file())
    }

    /// Opens `spec.json` with a lock that marks the start of a shim. The shim inherits the file as its standard input, so
    /// the mark lasts until the shim has the VM's lock, even if the daemon is killed.
    pub fn mark_shim_start(&self) -> io::Result<File> {
        let file = File::open(self.file("spec.json"))?;
        let shared = libc::flock { l_type: libc::F_RDLCK as libc::c_short, ..whole_file() };
        fcntl(file.as_fd(), FcntlArg::F_OFD_SETLK(&shared))?;
        Ok(file)
    }

    /// Whether a shim is starting, or a shim or its VMM lives.
    pub fn has_processes(&self) -> io::Result<bool> {
        // A shim takes the second lock before it gives up the first, so this order cannot miss it.
        Ok(is_locked(&self.file("spec.json"))? || self.is_locked()?)
    }
}

fn is_locked(path: &Path) -> io::Result<bool> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(e) => return Err(e),
    };
    let mut probe = whole_file();
    fcntl(file.as_fd(), FcntlArg::F_OFD_GETLK(&mut probe))?;
    Ok(i32::from(probe.l_type) != libc::F_UNLCK)
}

/// Proof that no process runs the VM of a directory, for as long as this process needs it. Dropping it frees
/// the lock even if a process that is being spawned right now has a copy of the descriptor.
pub struct Lock {
    file: Option<File>,
}

impl Lock {
    /// Makes the lock last until the last copy of its descriptor is gone, in whatever process.
    pub fn share(mut self) -> SharedLock {
        // The file is always there: only this method and drop take it, and both end the guard.
        SharedLock { file: self.file.take().expect("a lock has its file until it ends") }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        if let Some(file) = &self.file {
            let mut free = whole_file();
            free.l_type = libc::F_UNLCK as libc::c_short;
            let _ = fcntl(file.as_fd(), FcntlArg::F_OFD_SETLK(&free));
        }
    }
}

/// The lock as shim and VMM hold it together: freed when both are gone.
pub struct SharedLock {
    file: File,
}

impl AsFd for SharedLock {
    fn as_fd(&self) -> std::os::fd::BorrowedFd<'_> {
        self.file.as_fd()
    }
}

fn whole_file() -> libc::flock {
    libc::flock {
        l_type: libc::F_WRLCK as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn a_lock_ends_with_its_guard_and_a_shared_one_with_its_last_copy() {
        let root = tempfile::tempdir().expect("temporary directory");
        let dir = VmDir::at(root.path().to_owned());
        let lock = || dir.lock().expect("lock");
        assert!(!dir.is_locked().expect("probe"));
        let guard = lock().expect("free");
        let copy = guard.file.as_ref().expect("held").try_clone().expect("copy");
        assert!(dir.is_locked().expect("probe"));
        assert!(lock().is_none());
        drop(guard);
        assert!(!dir.is_locked().expect("probe"), "a copy in a process being spawned does not hold it");
        drop(copy);

        let shared = lock().expect("free").share();
        let copy = shared.file.try_clone().expect("copy");
        drop(shared);
        assert!(dir.is_locked().expect("probe"));
        drop(copy);
        // A process that another test starts has a copy too, until it executes its program.
        let begun = Instant::now();
        while dir.is_locked().expect("probe") {
            assert!(begun.elapsed() < Duration::from_secs(30), "no copy is left, and the lock is held");
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    #[test]
    fn starting_shim_counts_as_a_process() {
        let root = tempfile::tempdir().expect("temporary directory");
        let dir = VmDir::at(root.path().to_owned());
        std::fs::write(dir.file("spec.json"), "{}").expect("written");
        assert!(!dir.has_processes().expect("probe"));
        let _starting = dir.mark_shim_start().expect("marked");
        assert!(dir.has_processes().expect("probe"));
        assert!(dir.lock().expect("lock").is_some(), "the shim can still take the VM's lock");
    }
}

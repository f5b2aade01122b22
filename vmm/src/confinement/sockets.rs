//! The sockets that a VMM creates itself. It could put a link in their place, which root must not follow.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The directory for the socket of a migration. `run_dir` is that of the VM.
pub fn relay_dir(run_dir: &Path) -> PathBuf {
    run_dir.with_extension("relay")
}

/// A socket file that can no longer be exchanged.
pub struct Pinned(File);

impl Pinned {
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = File::options().read(true).custom_flags(libc::O_PATH | libc::O_NOFOLLOW).open(path)?;
        match file.metadata()?.file_type().is_socket() {
            true => Ok(Self(file)),
            false => Err(io::Error::other(format!("{} is not a socket", path.display()))),
        }
    }

    /// The path to connect to, while this value lives.
    pub fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.0.as_raw_fd()).into()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::{UnixListener, UnixStream};

    use super::*;

    #[test]
    fn link_to_another_socket_is_not_followed() {
        let dir = tempfile::tempdir_in(holm_testing::short_temp_dir()).unwrap();
        let (socket, link) = (dir.path().join("socket"), dir.path().join("link"));
        let _listener = UnixListener::bind(&socket).unwrap();
        std::os::unix::fs::symlink(&socket, &link).unwrap();
        assert!(Pinned::open(&link).is_err());
        let pinned = Pinned::open(&socket).unwrap();
        UnixStream::connect(pinned.path()).unwrap();
    }
}

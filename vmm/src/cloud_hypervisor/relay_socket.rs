//! The socket between the daemon and a migrating VMM. It has a directory of its own, because the VMM's user cannot
//! enter the VM's run directory, and the path of the VM's directory may be too long for a socket.
//!
//! All VMMs share one user, so each connection is checked to belong to the expected process.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use holm_model::VmId;
use tokio::net::{UnixListener, UnixStream};

use crate::host::VmmUser;
use crate::hypervisor::Error;
use crate::vm_files::io_error;

const CONNECT_POLL: Duration = Duration::from_millis(5);

/// The place of the socket, which is removed when this is dropped. An open connection does not need it.
pub struct RelaySocket {
    dir: PathBuf,
    user: Option<VmmUser>,
}

impl RelaySocket {
    /// The path is shorter than that of the console socket, whose length the driver has checked.
    pub fn dir(run_dir: &Path, vm: VmId) -> PathBuf {
        run_dir.join(format!("{vm}.relay"))
    }

    pub fn create(run_dir: &Path, vm: VmId, user: Option<VmmUser>) -> Result<Self, Error> {
        let dir = Self::dir(run_dir, vm);
        let _ = std::fs::remove_dir_all(&dir);
        let created = std::fs::create_dir(&dir)
            .and_then(|()| std::fs::set_permissions(&dir, Permissions::from_mode(0o711)));
        created.map_err(io_error("cannot create", &dir))?;
        Ok(Self { dir, user })
    }

    pub fn path(&self) -> PathBuf {
        self.dir.join("sock")
    }

    /// Listens for a source.
    pub fn listen(&self) -> Result<UnixListener, Error> {
        let path = self.path();
        let listener = UnixListener::bind(&path).map_err(io_error("cannot listen on", &path))?;
        self.give(&path).map(|()| listener)
    }

    /// Allows a receiver to create the socket.
    pub fn let_vmm_listen(&self) -> Result<(), Error> {
        self.give(&self.dir)
    }

    /// Waits until the receiver listens.
    pub async fn connect(&self, vmm_pid: u32) -> io::Result<UnixStream> {
        loop {
            match UnixStream::connect(self.path()).await {
                Ok(socket) => return check_peer(socket, vmm_pid),
                Err(e) if matches!(e.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) => {
                    tokio::time::sleep(CONNECT_POLL).await;
                }
                Err(e) => return Err(e),
            }
        }
    }

    fn give(&self, path: &Path) -> Result<(), Error> {
        let given = self.user.map_or(Ok(()), |user| chown(path, Some(user.uid), Some(user.gid)));
        given.map_err(io_error("cannot give Cloud Hypervisor's user access to", path))
    }
}

impl Drop for RelaySocket {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

/// Refuses a connection whose other end is not the VMM.
pub fn check_peer(socket: UnixStream, vmm_pid: u32) -> io::Result<UnixStream> {
    match socket.peer_cred()?.pid() {
        Some(pid) if u32::try_from(pid) == Ok(vmm_pid) => Ok(socket),
        _ => Err(io::Error::other("another process uses the migration socket")),
    }
}

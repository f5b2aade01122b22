//! The socket between the daemon and a migrating VMM. It has a directory of its own, because the VMM's user cannot
//! enter the VM's run directory, and the path of the VM's directory may be too long for a socket.
//!
//! VMMs that are not confined share one user, so each connection is checked to belong to the expected process.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::net::{UnixListener, UnixStream};

use crate::confinement::grant;
use crate::confinement::sockets::{Pinned, relay_dir};
use crate::host::VmmUser;
use crate::hypervisor::Error;
use crate::vm_files::io_error;

const CONNECT_POLL: Duration = Duration::from_millis(5);

/// The place of the socket, which is cleared when this is dropped. An open connection does not need it.
pub struct RelaySocket {
    dir: PathBuf,
    user: Option<VmmUser>,
}

impl RelaySocket {
    /// `run_dir` is that of the VM. The path is shorter than that of the console socket, whose length the driver has checked.
    pub fn create(run_dir: &Path, user: Option<VmmUser>) -> Result<Self, Error> {
        let socket = Self { dir: relay_dir(run_dir), user };
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&socket.dir);
        created.and_then(|()| socket.clear()).map_err(io_error("cannot create", &socket.dir))?;
        Ok(socket)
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
            let connected = async {
                let socket = Pinned::open(&self.path())?;
                UnixStream::connect(socket.path()).await
            };
            match connected.await {
                Ok(socket) => return check_peer(socket, vmm_pid),
                Err(e) if matches!(e.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) => {
                    tokio::time::sleep(CONNECT_POLL).await;
                }
                Err(e) => return Err(e),
            }
        }
    }

    /// The directory stays, because a confined VMM has it mounted. The VMM first loses the right to change it.
    fn clear(&self) -> io::Result<()> {
        grant(&self.dir, self.user, false)?;
        match std::fs::remove_file(self.path()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn give(&self, path: &Path) -> Result<(), Error> {
        grant(path, self.user, true).map_err(io_error("cannot give the VM's group access to", path))
    }
}

impl Drop for RelaySocket {
    fn drop(&mut self) {
        let _ = if self.user.is_some() { self.clear() } else { std::fs::remove_dir_all(&self.dir) };
    }
}

/// Refuses a connection whose other end is not the VMM.
pub fn check_peer(socket: UnixStream, vmm_pid: u32) -> io::Result<UnixStream> {
    match socket.peer_cred()?.pid() {
        Some(pid) if u32::try_from(pid) == Ok(vmm_pid) => Ok(socket),
        _ => Err(io::Error::other("another process uses the migration socket")),
    }
}

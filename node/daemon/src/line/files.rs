//! The files between the daemon and the process of the line. Two releases can share them, so fields are only added, with defaults.

use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use holm_model::lines::{Fault, Statement};
use holm_model::secret::Digest;
use holm_model::{ClusterId, NodeId};
use holm_release::trial::Process;
use holm_vmm::durable::{self, Sync};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The file in the data directory with the [`Endpoint`]. It is readable when the settings, the log or the snapshot are not.
pub const ENDPOINT: &str = "line.json";
/// The file in the data directory with the tickets of recoveries.
pub const TICKETS: &str = "line-tickets.json";

/// The top of this node. It contains no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub addresses: Vec<String>,
    pub fingerprint: Option<Digest>,
    pub cell: ClusterId,
    pub cell_name: String,
    pub node: NodeId,
    pub node_name: String,
    /// Changes when the keys must be read again.
    pub key: Option<Digest>,
}

/// The latest start of the daemon. The line ends when this is removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub start: Uuid,
    pub process: Process,
    pub is_supervised: bool,
    /// Covers the release and the environment. The line ends when they change, and the daemon starts a new one.
    pub program: Digest,
    pub endpoint: Endpoint,
    /// None until Raft runs.
    pub running: Option<Running>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Running {
    /// Stops rising when the daemon hangs.
    pub uptime_s: u64,
    /// Whether this node has the cell's link, or hears a leader that is responsible for it.
    pub is_linked: bool,
    pub statement: Statement,
}

impl Running {
    /// A daemon that fails again sooner has not recovered.
    pub fn is_stable(&self) -> bool {
        self.uptime_s >= 4
    }
}

/// Why a start has ended. It stays until a daemon has run for some seconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Failure {
    pub start: Uuid,
    pub fault: Fault,
}

/// The top's confirmation of this hardware.
#[derive(Serialize, Deserialize)]
pub struct Confirmation {
    /// The time since the boot at which it expires.
    pub until_ns: u64,
}

/// A record with its file in the run directory.
pub trait RunFile: Serialize + DeserializeOwned {
    const NAME: &str;

    fn read(dirs: &Dirs) -> Option<Self> {
        let read = durable::read_unsynced_json(&dirs.run.join(Self::NAME));
        read.inspect_err(|error| tracing::warn!(file = Self::NAME, %error, "cannot read a file of the line"))
            .ok()?
    }

    fn write(&self, dirs: &Dirs) -> io::Result<()> {
        durable::replace(&dirs.run.join(Self::NAME), &serde_json::to_vec(self)?, 0o600, Sync::No)
    }

    fn remove(dirs: &Dirs) -> io::Result<()> {
        remove(&dirs.run.join(Self::NAME))
    }
}

impl RunFile for Status {
    const NAME: &str = "line-status.json";
}

impl RunFile for Failure {
    const NAME: &str = "line-failure.json";
}

impl RunFile for Confirmation {
    const NAME: &str = "line-confirmation.json";
}

pub fn remove(path: &Path) -> io::Result<()> {
    std::fs::remove_file(path)
        .or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

#[derive(Clone, Debug)]
pub struct Dirs {
    pub data: PathBuf,
    pub run: PathBuf,
}

impl Dirs {
    pub fn end_line(&self) -> io::Result<()> {
        Status::remove(self).and_then(|()| Failure::remove(self))
    }

    /// The lock that the process of the line holds. None if that is running.
    pub fn lock(&self) -> io::Result<Option<File>> {
        let file = File::options().create(true).append(true).mode(0o600).open(self.run.join("line.lock"))?;
        Ok(file.try_lock().is_ok().then_some(file))
    }
}

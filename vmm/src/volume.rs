//! Shared volumes of a VM: storage that other nodes reach too. Before a VMM may open a volume, the volume is checked,
//! given to the VMM's user and, if the cluster says so, locked in the storage itself under the claim's epoch
//! (FENCING.md, rule 22). The shim does all that under the lock of the VM's directory, so that of two epochs on one
//! host the older one never comes second.
//!
//! The lock outlives the run: it is what a later epoch, on whatever node, finds and takes over. It is given up
//! only when the VM is deleted or the volume is detached.
//! Given up with the run, or with the claim, it would leave a moment in which a host
//! that froze an epoch or two ago could thaw and write.

mod device;
mod reservation;
mod scsi;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use holm_model::{Epoch, VolumeId};
use serde::{Deserialize, Serialize};

use self::device::Device;
pub use self::reservation::{Key, Reservation, Unit};

/// How long the storage may take to lock the volumes of a VM. The daemon waits for a shim a little longer.
const PATIENCE: Duration = Duration::from_secs(15);

/// A volume of one run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedVolume {
    /// The volume's id, which is part of the key of its lock.
    pub id: VolumeId,
    pub name: String,
    /// A path that leads to the same storage on every node.
    pub path: PathBuf,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    /// Whether the volume is locked by a persistent reservation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reserved: bool,
}

impl SharedVolume {
    /// Whether the host's page cache must stay out of the way: it holds old data when another node has written to the
    /// disk meanwhile.
    pub fn is_direct(&self) -> bool {
        self.path.starts_with("/dev")
    }
}

/// Why a volume cannot be used here now.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{} does not exist on this node. Connect the storage, or correct the volume's path", path.display())]
    Missing { path: PathBuf },
    #[error("cannot open {}", path.display())]
    Open {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("{} is neither a disk nor a file", path.display())]
    NoStorage { path: PathBuf },
    #[error("{} is in use on this node. It is either mounted or one path of a multipath device", path.display())]
    Busy { path: PathBuf },
    #[error("{} is {what}, but `lock: persistent-reservation` needs a whole SCSI disk", path.display())]
    NotReservable { path: PathBuf, what: &'static str },
    #[error("cannot lock {}", path.display())]
    Lock {
        path: PathBuf,
        #[source]
        source: reservation::Error,
    },
}

impl Error {
    /// Whether the error may pass by itself in a moment: storage is being connected, or changes controllers, or another
    /// program looks at the disk.
    fn is_passing(&self) -> bool {
        match self {
            // After a boot, storage on a network is connected beside the daemon.
            Self::Missing { .. } | Self::Busy { .. } => true,
            Self::Open { source, .. } => source.kind() != std::io::ErrorKind::PermissionDenied,
            Self::Lock { source, .. } => source.is_passing(),
            _ => false,
        }
    }
}

/// The refusal of a volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeRefusal {
    pub why: String,
    /// Whether to try again on this node for a while; if not, this node cannot run the VM.
    pub passing: bool,
}

/// Makes every volume ready for a VMM that runs under `epoch`. Blocks while the storage is opened, and for a
/// limited time while it is locked.
///
/// # Errors
/// The first volume that cannot be used; locks that were taken on earlier volumes stay: the epoch owns them.
pub fn prepare(volumes: &[SharedVolume], epoch: Epoch) -> Result<(), VolumeRefusal> {
    let until = Instant::now() + PATIENCE;
    volumes.iter().try_for_each(|volume| {
        prepare_one(volume, epoch, until)
            .map_err(|error| VolumeRefusal { why: told(&volume.name, &error), passing: error.is_passing() })
    })
}

fn prepare_one(volume: &SharedVolume, epoch: Epoch, until: Instant) -> Result<(), Error> {
    let device = Device::open(&volume.path, volume.read_only)?;
    if volume.reserved {
        let unit = device.reservable(until)?;
        let taken = reservation::take(&unit, Key::of(volume.id, epoch));
        taken.map_err(|source| Error::Lock { path: volume.path.clone(), source })?;
    }
    Ok(())
}

/// Gives up the locks that `epoch` holds, if it still does. A lock that cannot be given up stays until the next epoch
/// takes it over.
pub fn release(volumes: &[SharedVolume], epoch: Epoch) {
    let until = Instant::now() + PATIENCE;
    for volume in volumes.iter().filter(|volume| volume.reserved) {
        if let Ok(device) = Device::open(&volume.path, volume.read_only)
            && let Ok(unit) = device.reservable(until)
        {
            let _ = unit.unregister(Key::of(volume.id, epoch));
        }
    }
}

/// An error with its causes, in one line that names the volume.
pub(crate) fn told(name: &str, error: &dyn std::error::Error) -> String {
    let mut text = format!("volume `{name}`: {error}");
    let mut cause = error.source();
    while let Some(error) = cause {
        text += &format!(": {error}");
        cause = error.source();
    }
    text
}

//! The directory of one VM: which files it has and what is in them. The formats stay readable for ever,
//! because shims outlive upgrades of the daemon.
//!
//! ```text
//! <vm_dir>/<vm-id>/
//!   epoch.json    epoch and released mark, durable            written by the daemon
//!   sealed.json   the epoch may be handed over, see `seal.rs`  written by the daemon
//!   spec.json     everything the next run needs               written by the daemon
//!   kernel        hard link to the image, so that a guest can reset after the image is gone
//!   root.img      root disk of this epoch
//!   root.tmp-*    unfinished root disk; removed when the next one is made, or with the VM
//!   restored.img  left by an earlier release during a restore, and removed with the disks
//!   snapshots/    snapshots of the disks. Only `disposal` removes them and the root disk
//!   staged/, committed/  the journal of a replacement of disks, see `disk_journal`
//!   attached/     hard links to the volumes of the present run, see `volume_links.rs`
//!   rescue/       the temporary disk and kernel of a rescue, and the image that they came from
//!   detached.json the revision of the latest detachment of a volume, durable
//!   transfer.json the volumes and files that a migration has copied, durable, see `transfer`
//!   incomplete.json  the epoch whose disks are still being received, durable
//!   guest-lost    the VM was booted before the end of its live migration was reported, written by the agent
//!   seed.img      data for cloud-init, written at each start; holds secrets
//!   boot.img      the boot helper, written at each start that needs it
//!   shim.json     the latest run: processes, sockets, boot    written by the shim
//!   exit.json     how that run ended, durable                 written by the shim
//!   reserve       space set aside for exit.json while a run goes on
//!   lock          held by shim and VMM for as long as either lives
//!   console.log   what the guest printed (+ console.log.1)
//!   vmm.log       stderr of the VMM;   shim.log  of the shim
//!   failed-devices.json  the devices whose workers have ended, and their repair   written by the daemon
//!   usb.json      the USB devices of the latest run, if they have changed since its start   written by the daemon
//!   simulated.json  the latest run of the simulated driver
//!   *.sock        the screen of a simulated run
//!
//! <vm_dir>/copies/<vm-id>/   this node's copy of a replicated VM. It belongs to no epoch, and can exist alone
//!   root.img, snapshots/, staged/, committed/   take the place of those above
//! ```

mod lock;

use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use holm_model::vm::Hardware;
use holm_model::{BootId, ClusterId, Epoch, VmId};
use serde::{Deserialize, Serialize};

pub use self::lock::{Lock, SharedLock};
use crate::disposal::{ROOT_DISK, SNAPSHOTS, remove_scratch};
use crate::durable::{self, FORMAT, Sync};
use crate::hardware::Headroom;
use crate::host::ProcessId;
use crate::lease::Lease;
use crate::screen_status::{CD_DRIVES, Cd};
use crate::usb::WantedDevice;
use crate::vm_state::ExitCause;

/// Room for the record of an exit and its directory entry.
const RESERVE_BYTES: usize = 16 * 1024;
const SEAL: &str = "sealed.json";
const INCOMPLETE: &str = "incomplete.json";

/// `epoch.json`: the epoch that the directory belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochRecord {
    pub version: u32,
    pub epoch: Epoch,
    /// A released epoch is never started again here.
    pub released: bool,
    /// The cluster that placed the VM; the node's own if none is named.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterId>,
    /// The epoch may run under a lease only, whatever an older replica says.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bound: bool,
}

/// `sealed.json`: `epoch` may have been handed over to the reservation `to`.
#[derive(Serialize, Deserialize)]
struct SealRecord {
    version: u32,
    epoch: Epoch,
    to: Epoch,
}

/// The latest run and who runs it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShimRecord {
    pub version: u32,
    pub epoch: Epoch,
    pub run: u64,
    pub boot_id: BootId,
    pub shim: ProcessId,
    /// `None` until the VMM was forked.
    pub vmm: Option<ProcessId>,
    pub api_socket: PathBuf,
    pub control_socket: PathBuf,
    pub console_socket: PathBuf,
    /// The shim's own cgroup, where it could make one.
    pub cgroup: Option<PathBuf>,
    /// Whether this shim can end its VM with a lease.
    #[serde(default)]
    pub can_arm: bool,
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExitRecord {
    pub version: u32,
    pub epoch: Epoch,
    pub run: u64,
    pub boot_id: BootId,
    pub cause: ExitCause,
    /// Milliseconds since 1970, for people.
    pub ended_at_ms: u64,
}

/// `simulated.json`: the latest run of the simulated driver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SimulatedRecord {
    pub version: u32,
    pub epoch: Epoch,
    pub run: u64,
    pub boot_id: BootId,
    /// `None` while the run goes on.
    pub ended: Option<ExitCause>,
    /// The lease that the run depends on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<Lease>,
    /// As [`crate::hypervisor::StartSpec::start_order`].
    #[serde(default, skip_serializing_if = "is_zero")]
    pub start_order: i32,
    /// The guest's hardware and its headroom. Earlier releases did not record them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hardware: Option<(Hardware, Headroom)>,
    /// Whether a user has paused the guest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<SimulatedMigration>,
    /// As [`crate::hypervisor::StartSpec::is_replicated`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_replicated: bool,
    /// Whether the run has files for all its disks. The simulated driver of earlier releases created no root disk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_disks: bool,
    /// The CD drives of a run with a screen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cds: Option<[Option<Cd>; CD_DRIVES]>,
    /// The devices of a run with a USB controller.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usb: Option<Vec<WantedDevice>>,
}

/// Why a migration keeps a simulated guest from running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SimulatedMigration {
    /// The guest was sent, and waits for the outcome of the hand-over.
    Stopped,
    /// The guest is arriving.
    Receiving,
    /// The guest has arrived, and was not resumed yet.
    Incoming,
}

fn is_zero(n: &i32) -> bool {
    *n == 0
}

/// The directory of all copy directories, which is next to the directories of VMs in `root`.
pub fn copies_dir(root: &Path) -> PathBuf {
    root.join("copies")
}

/// A path that cannot be examined counts as present, so that its use fails instead of falling back to another file.
fn may_exist(path: &Path) -> bool {
    path.try_exists().unwrap_or(true)
}

/// The directory of one VM; it need not exist.
#[derive(Clone, Debug)]
pub struct VmDir {
    path: PathBuf,
}

impl VmDir {
    /// The directory of `vm` below `root`.
    pub fn new(root: &Path, vm: VmId) -> Self {
        Self { path: root.join(vm.to_string()) }
    }

    /// The directory at `path`.
    pub fn at(path: PathBuf) -> Self {
        Self { path }
    }

    /// Path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Creates the directory unless it exists. The users of other VMs cannot enter it.
    pub fn create(&self) -> io::Result<()> {
        std::fs::create_dir_all(self.root())?;
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.path)
    }

    /// Path of the file `name` in the directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Path of the link to the kernel.
    pub fn kernel(&self) -> PathBuf {
        self.file("kernel")
    }

    /// Path of the link to the initramfs.
    pub fn initramfs(&self) -> PathBuf {
        self.file("initramfs")
    }

    /// The directory that contains the directories of VMs.
    pub fn root(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// The directory of this node's copy of a replicated VM. The end of an epoch never changes it.
    pub fn copy_dir(&self) -> PathBuf {
        copies_dir(self.root()).join(self.path.file_name().unwrap_or_default())
    }

    /// Whether the copy directory exists.
    pub fn has_copy(&self) -> bool {
        may_exist(&self.copy_dir())
    }

    /// Whether the disks belong to a copy. This is not the case until a plain root disk has moved into the copy directory.
    pub fn uses_copy(&self) -> bool {
        self.has_copied_root_disk() || self.has_copy() && !may_exist(&self.plain_root_disk())
    }

    /// The root disk of the copy if there is one, and otherwise the plain one.
    pub fn root_disk(&self) -> PathBuf {
        if self.has_copied_root_disk() { self.copied_root_disk() } else { self.plain_root_disk() }
    }

    /// The root disk that belongs to the epoch.
    pub fn plain_root_disk(&self) -> PathBuf {
        self.file(ROOT_DISK)
    }

    /// The root disk in the copy directory.
    pub fn copied_root_disk(&self) -> PathBuf {
        self.copy_dir().join(ROOT_DISK)
    }

    /// Whether [`copied_root_disk`](Self::copied_root_disk) exists.
    pub fn has_copied_root_disk(&self) -> bool {
        may_exist(&self.copied_root_disk())
    }

    /// The directory of the copy's snapshots if there is one, and otherwise the plain one.
    pub fn snapshots(&self) -> PathBuf {
        Some(self.copied_snapshots()).filter(|path| may_exist(path)).unwrap_or_else(|| self.plain_snapshots())
    }

    /// The directory of the snapshots that belong to the epoch.
    pub fn plain_snapshots(&self) -> PathBuf {
        self.file(SNAPSHOTS)
    }

    /// The directory of snapshots in the copy directory.
    pub fn copied_snapshots(&self) -> PathBuf {
        self.copy_dir().join(SNAPSHOTS)
    }

    /// The directory of a rescue. It contains a root disk and a kernel, like the directory of a VM.
    pub fn rescue(&self) -> Self {
        Self::at(self.file("rescue"))
    }

    /// The disk for the guest's cloud-init.
    pub fn seed_disk(&self) -> PathBuf {
        self.file("seed.img")
    }

    /// The disk of the boot helper.
    pub fn boot_helper(&self) -> PathBuf {
        self.file("boot.img")
    }

    /// The console log.
    pub fn console_log(&self) -> PathBuf {
        self.file("console.log")
    }

    /// The file that [`lock`](Self::lock) locks.
    pub fn lock_file(&self) -> PathBuf {
        self.file("lock")
    }

    /// The file of the epoch mark.
    pub fn epoch_mark(&self) -> PathBuf {
        self.file("epoch.json")
    }

    /// The epoch mark; `None` where there is no directory or no mark.
    pub fn epoch(&self) -> io::Result<Option<EpochRecord>> {
        durable::read_json(&self.epoch_mark())
    }

    /// Writes the epoch mark durably, making the directory where it is missing. The other fields of this
    /// epoch's mark stay.
    pub fn set_epoch(&self, epoch: Epoch, released: bool) -> io::Result<()> {
        let known = self.epoch()?.filter(|mark| mark.epoch == epoch);
        let (cluster, bound) = known.map_or((None, false), |mark| (mark.cluster, mark.bound));
        self.set_mark(&EpochRecord { version: FORMAT, epoch, released, cluster, bound })
    }

    /// Begins an epoch that `cluster` placed here.
    pub fn begin_epoch(&self, epoch: Epoch, cluster: Option<ClusterId>) -> io::Result<()> {
        self.set_mark(&EpochRecord { version: FORMAT, epoch, released: false, cluster, bound: false })
    }

    /// Replaces the epoch mark durably, making the directory where it is missing.
    pub fn set_mark(&self, record: &EpochRecord) -> io::Result<()> {
        self.create()?;
        durable::sync_parent(&self.path)?;
        // A deletion needs the lock, and a full file system may have no inode for it.
        let _ = std::fs::OpenOptions::new().append(true).create(true).open(self.lock_file());
        durable::write_json_even_if_full(&self.epoch_mark(), record)
    }

    /// Records durably that the disks of `epoch` are about to be received.
    pub fn mark_disks_incomplete(&self, epoch: Epoch) -> io::Result<()> {
        durable::write_json(&self.file(INCOMPLETE), &epoch, Sync::Yes)
    }

    /// Records durably that all disks have been received. A removal needs one sync less than a new file.
    pub fn mark_disks_complete(&self) -> io::Result<()> {
        remove_scratch(&self.file(INCOMPLETE))?;
        durable::sync_parent(&self.file(INCOMPLETE))
    }

    /// Whether a transfer for `epoch` or a later one has begun and is not complete.
    pub fn has_incomplete_disks(&self, epoch: Epoch) -> io::Result<bool> {
        Ok(durable::read_json::<Epoch>(&self.file(INCOMPLETE))?.is_some_and(|marked| marked >= epoch))
    }

    /// The reservation for which `epoch` is sealed.
    pub fn sealed_for(&self, epoch: Epoch) -> io::Result<Option<Epoch>> {
        let seal = durable::read_json::<SealRecord>(&self.file(SEAL))?;
        Ok(seal.filter(|seal| seal.epoch == epoch).map(|seal| seal.to))
    }

    /// Writes the seal durably.
    pub fn set_seal(&self, epoch: Epoch, to: Epoch) -> io::Result<()> {
        durable::write_json(&self.file(SEAL), &SealRecord { version: FORMAT, epoch, to }, Sync::Yes)
    }

    /// Removes the seal durably.
    pub fn remove_seal(&self) -> io::Result<()> {
        remove_scratch(&self.file(SEAL))?;
        durable::sync_parent(&self.file(SEAL))
    }

    /// The latest run. The shims of earlier releases do not sync this record.
    pub fn shim(&self) -> io::Result<Option<ShimRecord>> {
        durable::read_unsynced_json(&self.file("shim.json"))
    }

    /// Records the latest run durably.
    pub fn set_shim(&self, record: &ShimRecord) -> io::Result<()> {
        durable::write_json(&self.file("shim.json"), record, Sync::Yes)
    }

    /// How the latest ended run ended.
    pub fn exit(&self) -> io::Result<Option<ExitRecord>> {
        durable::read_json(&self.file("exit.json"))
    }

    /// Writes down durably how a run ended.
    pub fn set_exit(&self, record: &ExitRecord) -> io::Result<()> {
        durable::write_json(&self.file("exit.json"), record, Sync::Yes)
    }

    /// Sets disk space aside for the record of the exit, so that a full disk does not lose it. Best effort:
    /// on a disk that is full already there is nothing to set aside.
    pub fn reserve_exit(&self) {
        let _ = std::fs::write(self.file("reserve"), [0; RESERVE_BYTES]);
    }

    /// Gives back the space that [`reserve_exit`](Self::reserve_exit) set aside.
    pub fn free_reserve(&self) {
        let _ = remove_scratch(&self.file("reserve"));
    }

    /// Removes the records of how an earlier run ended, and of its USB devices.
    pub fn clear_earlier_run(&self) -> io::Result<()> {
        ["exit.json", "usb.json"].into_iter().try_for_each(|name| remove_scratch(&self.file(name)).map(drop))
    }

    /// The USB devices of the latest run, if they have changed since its start.
    pub fn changed_usb(&self) -> io::Result<Option<Vec<WantedDevice>>> {
        durable::read_json(&self.file("usb.json"))
    }

    pub fn set_changed_usb(&self, devices: &[WantedDevice]) -> io::Result<()> {
        durable::write_json(&self.file("usb.json"), &devices, Sync::Yes)
    }

    /// The latest simulated run.
    pub fn simulated(&self) -> io::Result<Option<SimulatedRecord>> {
        durable::read_json(&self.file("simulated.json"))
    }

    /// Writes the latest simulated run durably.
    pub fn set_simulated(&self, record: &SimulatedRecord) -> io::Result<()> {
        durable::write_json_even_if_full(&self.file("simulated.json"), record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seal_of_the_first_version_applies_to_its_epoch_only() {
        let root = tempfile::tempdir().expect("temporary directory");
        let (dir, epoch) = (VmDir::at(root.path().to_owned()), |n| Epoch(holm_model::Revision(n)));
        std::fs::write(dir.file("sealed.json"), r#"{"version":1,"epoch":7,"to":9}"#).expect("written");
        let sealed = |n| dir.sealed_for(epoch(n)).expect("readable");
        assert_eq!((sealed(7), sealed(12)), (Some(epoch(9)), None));
    }

    #[test]
    fn files_written_by_the_first_version_stay_readable() {
        let epoch: EpochRecord =
            serde_json::from_str(r#"{"version":1,"epoch":7,"released":true}"#).expect("epoch.json");
        assert_eq!((epoch.epoch, epoch.cluster, epoch.bound), (Epoch(holm_model::Revision(7)), None, false));
        let exit: ExitRecord = serde_json::from_str(
            r#"{"version":1,"epoch":7,"run":2,"boot_id":"6f9619ff-8b86-4011-b42d-00c04fc964ff",
                "cause":{"failed":{"reason":"gone"}},"ended_at_ms":1}"#,
        )
        .expect("exit.json");
        assert_eq!(exit.cause, ExitCause::Failed { reason: "gone".into() });
        let lease_ended: ExitCause = serde_json::from_str(r#""lease-ended""#).expect("cause");
        assert_eq!(lease_ended, ExitCause::LeaseEnded);
        let shim: ShimRecord = serde_json::from_str(
            r#"{"version":1,"epoch":7,"run":2,"boot_id":"6f9619ff-8b86-4011-b42d-00c04fc964ff",
                "shim":{"pid":10,"start_ticks":99},"vmm":null,"api_socket":"/run/holm/a/api.sock",
                "control_socket":"/run/holm/a/shim.sock","console_socket":"/run/holm/a/console.sock",
                "cgroup":null}"#,
        )
        .expect("shim.json");
        assert_eq!(shim.shim, ProcessId { pid: 10, start_ticks: 99 });
        assert!(!shim.can_arm, "the first shims knew no leases");
    }
}

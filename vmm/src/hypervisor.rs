//! The interface between the agent and a hypervisor driver. Everything is level-triggered: `observe` reports the state
//! of a VM, the other calls move the VM one step, and each may be repeated or cut short (by dropping its future)
//! without harm. A call that fails or times out leaves the VM *unknown*, never *absent*.

mod outgoing;

use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::BoxFuture;
use holm_model::node::HypervisorFacts;
use holm_model::port::Mac;
use holm_model::smbios::Smbios;
use holm_model::vm::GuestLimits;
use holm_model::vm::{DEFAULT_STOP_TIMEOUT_S, GuestProfile, Hardware, StopMode, WINDOWS_STOP_TIMEOUT_S};
use holm_model::{BootId, ClusterId, Disposal, Epoch, VmId};
use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, recv};
use serde::{Deserialize, Serialize};
use tokio::net::UnixStream;
use tokio::sync::mpsc;

pub use self::outgoing::{Outgoing, SendOptions};
use crate::failed_device::FailedDevice;
use crate::guest_agent::GuestInterface;
pub use crate::hardware::{HostSize, LocalVolume, Reconfigured, WantedHardware};
pub use crate::lease::{Lease, LeaseId};
use crate::link::Link;
pub use crate::nic::{Nic, StaticAddress};
pub use crate::pci::PciAddress;
use crate::program::Binary;
pub use crate::screen_status::{CD_DRIVES, Cd, ScreenStatus};
pub use crate::seed::Seed;
use crate::usb::{UsbStatus, WantedDevice};
pub use crate::vm_state::ExitCause;
pub use crate::volume::SharedVolume;

/// The program with which a host starts guests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    pub program: Binary,
    /// Why the host does not use the program that it prefers, with the next step.
    pub obstacle: Option<String>,
}

/// A driver of VMs on this host.
pub trait Hypervisor: Send + Sync + 'static {
    /// The kind of hypervisor, and whether it can work; asked at start and again from time to time.
    fn facts(&self) -> BoxFuture<'_, HypervisorFacts>;

    /// None if the driver needs no program, or has none. It does not wait for a test guest, which can still change the choice.
    fn selection(&self) -> BoxFuture<'_, Option<Selection>> {
        Box::pin(async { None })
    }

    /// As [`selection`](Self::selection), after the test guests that are due.
    fn proven_selection(&self) -> BoxFuture<'_, Option<Selection>> {
        self.selection()
    }

    /// The present run of `vm`, and the version of its program. None without a run, or without a program.
    fn running_version(&self, _vm: VmId) -> BoxFuture<'_, Result<Option<(u64, String)>, Error>> {
        Box::pin(async { Ok(None) })
    }

    /// Every VM that has a directory here, whatever its state.
    fn vms(&self) -> BoxFuture<'_, Result<Vec<VmId>, Error>>;

    /// The present state of `vm` on this host.
    fn observe(&self, vm: VmId) -> BoxFuture<'_, Observation>;

    /// Begins run `spec.run` of epoch `spec.epoch`: directory, disks, VMM, boot. Answers once the VMM
    /// says that the guest runs. Refuses an epoch that was released here, and a VM that is running.
    fn start(&self, spec: StartSpec) -> BoxFuture<'_, Result<(), Error>>;

    /// Begins the epoch and creates the root disk of a VM that has no directory here, so that the caller can prepare the
    /// network meanwhile. This call is optional. The [`start`](Self::start) that follows waits for a small disk, and reports
    /// any failure.
    fn prepare_disk(&self, disk: NewRootDisk) -> BoxFuture<'_, ()>;

    /// Ends the run; answers when the VMM is gone. Graceful: power button, wait, then power off.
    fn stop(&self, vm: VmId, mode: StopMode) -> BoxFuture<'_, Result<(), Error>>;

    /// Binds the run to `lease`: it ends when the lease does (FENCING.md, rule 12). Answers once that is in force,
    /// which an observation shows, also to the next daemon. Refused if the lease has ended, and by a shim that is older
    /// than leases.
    fn arm(&self, vm: VmId, lease: Lease) -> BoxFuture<'_, Result<(), Error>>;

    /// Frees the run from its lease; a run whose lease has ended by now is ended all the same.
    fn disarm(&self, vm: VmId) -> BoxFuture<'_, Result<(), Error>>;

    /// Kills shim and VMM of a run whose lease has ended and whose shim has not ended it. Asks the shim nothing.
    fn enforce(&self, vm: VmId) -> BoxFuture<'_, Result<(), Error>>;

    /// Kills the VM's VMM. Returns as soon as there is no VMM or SIGKILL has been delivered to it, because a VMM whose I/O
    /// is held cannot exit. Repeatable. After the exit, the run has ended as [`ExitCause::LeaseEnded`] and can begin again.
    /// A run that was already stopping keeps its cause, and a shim of an earlier release records a failure.
    ///
    /// After an error, a guest may still run. The call does not cancel a [`start`](Self::start) that has no shim yet.
    fn kill(&self, vm: VmId) -> BoxFuture<'_, Result<(), Error>>;

    /// Whether a VMM may exist, or a shim is about to start one. True when in doubt, and until a killed VMM has exited.
    /// Contacts neither the shim nor the VMM.
    fn may_have_vmm(&self, vm: VmId) -> bool;

    /// Writes down, durably, whether `epoch` may run under a lease only: a node that reads an old replica after a power
    /// cut must not start the VM without one.
    fn bind(&self, vm: VmId, epoch: Epoch, bound: bool) -> BoxFuture<'_, Result<(), Error>>;

    /// The start order the latest run was given, so that a host can be shut down in order without the cluster.
    fn start_order(&self, vm: VmId) -> BoxFuture<'_, i32>;

    /// The time that the guest of the latest run gets to shut down with its host.
    fn stop_timeout_s(&self, _vm: VmId) -> u32 {
        DEFAULT_STOP_TIMEOUT_S
    }

    /// Marks `epoch` released, durably (fsync of file and directory): it is never started again here.
    /// Refused while a VMM runs.
    fn release(&self, vm: VmId, epoch: Epoch) -> BoxFuture<'_, Result<(), Error>>;

    /// Removes the disks of a released VM that `disposal` covers. The released mark stays.
    fn delete_disks(&self, vm: VmId, disposal: Disposal) -> BoxFuture<'_, Result<(), Error>>;

    /// Removes the VM's directory, mark included. Refused while a VMM runs, if the epoch is not released, and if the
    /// directory has a disk that `disposal` does not cover.
    fn forget(&self, vm: VmId, disposal: Disposal) -> BoxFuture<'_, Result<(), Error>>;

    /// The directory that contains the directories of VMs. Use `storage()` for the disks in it.
    fn vm_root(&self) -> &Path;

    /// Pauses the guest until the answer is dropped, or this process ends, or `limit` is over. Answers once the guest
    /// stands still.
    fn pause(&self, vm: VmId, limit: Duration) -> BoxFuture<'_, Result<Pause, Error>>;

    /// Has the guest's agent freeze its file systems until the result is dropped, this process ends, or `limit` has passed.
    /// `None` if the run has no device for an agent.
    fn freeze(&self, _vm: VmId, _limit: Duration) -> BoxFuture<'_, Result<Option<Pause>, Error>> {
        Box::pin(async { Ok(None) })
    }

    /// Succeeds if the guest's agent replies. `None` if the run has no device for an agent.
    fn ping_guest(&self, _vm: VmId) -> BoxFuture<'_, Result<Option<()>, Error>> {
        Box::pin(async { Ok(None) })
    }

    /// A text that changes whenever the guest boots, also within a run. `None` unless the guest is known to run, with its
    /// file systems thawed. The default is for guests that never reset.
    fn guest_boot(&self, _vm: VmId) -> BoxFuture<'_, Option<String>> {
        Box::pin(async { Some(String::new()) })
    }

    /// The network interfaces that the guest's agent reports. `None` if the run has no device for an agent.
    fn guest_interfaces(&self, _vm: VmId) -> BoxFuture<'_, Result<Option<Vec<GuestInterface>>, Error>> {
        Box::pin(async { Ok(None) })
    }

    /// Pauses or resumes the guest for a user. The pause outlasts this process and any temporary [`pause`](Self::pause),
    /// and ends with the run. Returns once [`Instance::paused_by_user`] shows the change and a paused guest stands still.
    /// Refused if the VM is not running, and by a shim of an earlier release.
    fn set_paused(&self, vm: VmId, paused: bool) -> BoxFuture<'_, Result<(), Error>>;

    /// Applies as much of `wanted` as possible to a running guest, or to the files of a stopped VM. A disk never shrinks.
    /// The call waits up to 10 s for the guest to release detached volumes, and as long for interfaces. If it does so later, the VM is
    /// reported by [`changes`](Self::changes). Do not call it concurrently with [`start`](Self::start) for the same VM.
    ///
    /// The files of a copy are never changed. A replicated run gets [`Error::NotYet`] until its devices have the wanted sizes.
    fn reconfigure(&self, vm: VmId, wanted: WantedHardware) -> BoxFuture<'_, Result<Reconfigured, Error>>;

    /// The hardware of the present run, as of its start or of the last completed [`reconfigure`](Self::reconfigure).
    /// Reads one file and does not contact the VMM. `None` if the VM is not running.
    fn hardware(&self, vm: VmId) -> BoxFuture<'_, Result<Option<Hardware>, Error>>;

    /// The devices of the present run that have stopped working. Such a guest is neither paused nor sent.
    fn failed_devices(&self, _vm: VmId) -> BoxFuture<'_, Result<Vec<FailedDevice>, Error>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Unplugs the failed network interfaces, whose taps must be up, and plugs them in again. Returns those that this call
    /// has plugged in. Repeat it while an interface is failed, but not concurrently with [`reconfigure`](Self::reconfigure).
    fn replace_failed_interfaces(&self, _vm: VmId) -> BoxFuture<'_, Result<Vec<Mac>, Error>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Marks `epoch` durably as possibly handed over to the reservation `to`. Afterwards [`start`](Self::start) refuses
    /// it. Does not stop the guest. Refused if the epoch is sealed for a later reservation.
    fn seal(&self, vm: VmId, epoch: Epoch, to: Epoch) -> BoxFuture<'_, Result<(), Error>>;

    /// Lets a stopped VMM continue, and removes the seal. Does nothing unless `epoch` is sealed for `to`. Drop the VM's
    /// [`Outgoing`] first.
    fn unseal(&self, vm: VmId, epoch: Epoch, to: Epoch) -> BoxFuture<'_, Result<(), Error>>;

    /// Begins to send a running guest. Returns when the destination has accepted its configuration and CPU features.
    /// From now on, a reboot or power-off of the guest ends the run as [`ExitCause::GuestReset`] or
    /// [`ExitCause::GuestOff`], and the guest cannot be paused.
    fn send(
        &self,
        vm: VmId,
        options: SendOptions,
        link: Link,
    ) -> BoxFuture<'_, Result<Box<dyn Outgoing>, Error>>;

    /// Receives a guest as run `spec.run` of `spec.epoch`, and returns when the receiver holds the paused guest. The
    /// disks must be complete before the source calls [`Outgoing::send_state`]. An incomplete receiver is killed on any
    /// error, when the call is dropped, and when this process ends. The guest keeps its hardware and headroom, and takes
    /// the lease, taps, host CPUs and shared volumes from `spec`.
    fn receive(&self, spec: StartSpec, link: Link) -> BoxFuture<'_, Result<(), Error>>;

    /// Takes over the shared volumes of a received guest, and lets it run. With `keep_paused`, it stays paused as by
    /// [`set_paused`](Self::set_paused). Returns the length of the migration's pause, if it is known. Repeatable.
    /// [`Error::Refused`] means that there is no complete receiver of `epoch`.
    fn resume_incoming(
        &self,
        vm: VmId,
        epoch: Epoch,
        keep_paused: bool,
    ) -> BoxFuture<'_, Result<Option<Duration>, Error>>;

    /// Whether the taps of the present run have several queues. The taps of a receiver must match.
    fn has_multi_queue_nics(&self, vm: VmId) -> BoxFuture<'_, Result<bool, Error>>;

    /// The guest's serial console: bytes both ways.
    fn console(&self, vm: VmId) -> BoxFuture<'_, Result<UnixStream, Error>>;

    /// Whether new runs can have a screen. The error names the cause and the remedy.
    fn check_screens(&self) -> Result<(), String>;

    /// A connection to the guest's screen, which speaks RFB 3.8. Refused if the present run has no screen.
    fn screen(&self, vm: VmId) -> BoxFuture<'_, Result<UnixStream, Error>>;

    /// The guest's screen as a PNG file. Refused like [`screen`](Self::screen).
    fn screenshot(&self, vm: VmId) -> BoxFuture<'_, Result<Vec<u8>, Error>>;

    /// `None` if the VM does not run, or was started without [`Extras::has_screen`].
    fn screen_status(&self, vm: VmId) -> BoxFuture<'_, Result<Option<ScreenStatus>, Error>>;

    /// Puts `iso` into drive 0 or 1 of the present run, or empties the drive. Returns when the drive has changed. The guest
    /// sees a new medium even if the file is the same. Refused like [`screen`](Self::screen).
    fn set_cd(&self, vm: VmId, drive: usize, iso: Option<PathBuf>) -> BoxFuture<'_, Result<(), Error>>;

    /// `None` if the VM does not run, or its run has no USB controller that takes devices of the host. The simulated driver
    /// looks for no device, so they all stay pending.
    fn usb_status(&self, vm: VmId) -> BoxFuture<'_, Result<Option<UsbStatus>, Error>>;

    /// Replaces the USB devices of the present run. The driver then attaches each one whenever it is plugged in, also without
    /// this process.
    fn set_usb(&self, vm: VmId, devices: Vec<WantedDevice>) -> BoxFuture<'_, Result<(), Error>>;

    /// The end of the console log, at most `max_bytes` of it; empty when nothing was printed.
    fn log(&self, vm: VmId, max_bytes: u64) -> BoxFuture<'_, Result<Vec<u8>, Error>>;

    /// Reports VMs whose state changed without a call of the agent. May report too many; the agent's periodic look
    /// covers a missed one. The channel can be taken once.
    fn changes(&self) -> mpsc::UnboundedReceiver<VmId>;
}

/// Keeps a guest paused or frozen for as long as it lives, see [`Hypervisor::pause`] and [`Hypervisor::freeze`].
pub struct Pause(Option<UnixStream>);

impl Pause {
    /// Pauses nothing: there is no guest.
    pub(crate) const fn nothing() -> Self {
        Self(None)
    }

    /// Lasts until `connection` is closed; whoever keeps the guest paused says there if the guest runs on before.
    pub(crate) const fn until_closed(connection: UnixStream) -> Self {
        Self(Some(connection))
    }

    /// Lets the guest run on. False if it did already.
    pub fn end(self) -> bool {
        self.0.is_none_or(|connection| {
            // Tokio's `try_read` would miss a message that its reactor has not noticed yet.
            recv(connection.as_raw_fd(), &mut [0], MsgFlags::MSG_DONTWAIT) == Err(Errno::EAGAIN)
        })
    }
}

/// Everything that a driver needs to begin a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartSpec {
    pub vm: VmId,
    pub name: String,
    pub epoch: Epoch,
    pub run: u64,
    pub vcpus: u32,
    pub memory_mib: u64,
    pub disk_gib: u64,
    pub boot: Boot,
    pub cmdline: Option<String>,
    /// The lease this run depends on: the run starts only while the lease lives, and ends with it (FENCING.md, rules 11
    /// and 16). `None` for a VM that no other node may run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<Lease>,
    /// Host CPUs that single vCPUs are bound to; other vCPUs run anywhere.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cpu_affinity: Vec<VcpuAffinity>,
    /// Host devices handed to the guest through VFIO.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pci_devices: Vec<PciAddress>,
    /// Shared volumes, in the order in which the guest sees them after its root disk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<SharedVolume>,
    /// Local volumes. The start creates missing files, and grows files that are too small.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub local_volumes: Vec<LocalVolume>,
    /// Decides whether the guest gets headroom and the current set of devices.
    #[serde(default)]
    pub profile: GuestProfile,
    /// The size of this node, which limits the headroom.
    #[serde(default)]
    pub host: HostSize,
    /// Whether the guest gets the Hyper-V interfaces that Windows needs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hyperv: bool,
    /// Boots this image instead of `boot`, from a temporary disk. The root disk follows it, with the serial number
    /// `holm-root`. The temporary disk is kept until a start without `rescue` or with another image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rescue: Option<Boot>,
    /// Network interfaces, in the order in which the guest finds them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nics: Vec<Nic>,
    /// Data for the guest's cloud-init, when the guest boots a disk. Holds secrets, so the seed disk is the only file
    /// with it.
    #[serde(skip)]
    pub seed: Option<Seed>,
    /// The cluster that starts the VM; it leaves the directories of other clusters alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterId>,
    /// Order at a shutdown of the host: the VM with the highest number goes first.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start_order: i32,
    /// Begins the same run once more: it was ended for a shutdown of its host, which did not come.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub again: bool,
    /// Whether the root disk and the local volumes are DRBD devices. They must exist, and their files are not touched.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_replicated: bool,
    /// Whether the cluster records that the root disk exists. The start then fails if the file is missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_root_disk: bool,
    #[serde(default)]
    pub extras: Extras,
}

/// Devices that only some guests have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Extras {
    /// An installer's file in the image store. It is in the first CD drive, or without a screen a read-only disk after the root disk.
    pub iso: Option<PathBuf>,
    /// Like `iso`, for the second drive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub second_iso: Option<PathBuf>,
    /// Whether the guest gets a display, a keyboard, a tablet and CD drives. It starts without them if the node cannot provide them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_screen: bool,
    /// The initramfs in the image store, for a run that boots a kernel.
    pub initramfs: Option<PathBuf>,
    /// Whether the VM was created without a seed. An adoption reads this if the VM's record is lost.
    pub has_no_seed: bool,
    /// Whether the booted disk needs the [boot helper](crate::boot_helper).
    pub needs_boot_helper: bool,
    /// Whether the guest gets a vsock device for its [agent](crate::guest_agent).
    pub has_guest_agent: bool,
    /// The USB devices at the start. With any, the guest gets a controller even without a screen.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub usb: Vec<WantedDevice>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub smbios: Option<Box<Smbios>>,
    #[serde(skip_serializing_if = "is_default")]
    pub limits: GuestLimits,
    /// Whether vCPUs that are added later join the socket of the others.
    #[serde(skip_serializing_if = "is_default")]
    pub has_one_socket: bool,
}

impl Extras {
    /// The ISOs, in the order of the drives.
    pub fn isos(&self) -> [Option<PathBuf>; CD_DRIVES] {
        [self.iso.clone(), self.second_iso.clone()]
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl StartSpec {
    /// Content of the seed disk; `None` for a guest that boots a kernel alone, unless it was given user data.
    pub fn seed_disk(&self) -> Option<&Seed> {
        self.seed
            .as_ref()
            .filter(|seed| seed.user_data.is_some() || matches!(self.booted(), Boot::Disk { .. }))
    }

    /// Whether this run has the boot helper. Without a screen, the firmware would not try an installer after it.
    pub fn has_boot_helper(&self) -> bool {
        self.extras.needs_boot_helper
            && (self.extras.has_screen || self.extras.iso.is_none())
            && self.booted().kernel().is_none()
    }

    /// The time that the guest gets to shut down with its host.
    pub fn stop_timeout_s(&self) -> u32 {
        if self.hyperv { WINDOWS_STOP_TIMEOUT_S } else { DEFAULT_STOP_TIMEOUT_S }
    }

    /// Whether the guest has a root disk.
    pub fn has_root_disk(&self) -> bool {
        matches!(self.boot, Boot::Disk { .. }) || self.disk_gib > 0
    }

    /// The image that this run boots.
    pub fn booted(&self) -> &Boot {
        self.rescue.as_ref().unwrap_or(&self.boot)
    }

    /// The hardware with which the run begins.
    pub fn hardware(&self) -> WantedHardware {
        WantedHardware {
            vcpus: self.vcpus,
            memory_mib: self.memory_mib,
            disk_gib: self.disk_gib,
            shared_volumes: self.volumes.clone(),
            local_volumes: self.local_volumes.clone(),
            missing_volumes: Vec::new(),
            interfaces: crate::nic::macs(&self.nics),
            nics: self.nics.clone(),
        }
    }
}

/// The root disk for the first run of an epoch.
#[derive(Clone, Debug)]
pub struct NewRootDisk {
    pub vm: VmId,
    pub epoch: Epoch,
    pub cluster: ClusterId,
    pub boot: Boot,
    pub disk_gib: u64,
}

/// The host CPUs on which one vCPU may run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VcpuAffinity {
    /// Number of the vCPU, from 0.
    pub vcpu: u32,
    /// Numbers of host CPUs, as Linux counts them.
    pub host_cpus: Vec<u32>,
}

/// The files that a guest boots from: verified files in the image store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Boot {
    /// A kernel, and a blank root disk when `disk_gib` > 0.
    Kernel { kernel: PathBuf },
    /// A disk copied from `source` once per epoch and grown to `disk_gib`; started by `kernel`, or by the
    /// configured firmware.
    Disk { source: PathBuf, format: DiskFormat, kernel: Option<PathBuf> },
}

impl Boot {
    /// The kernel, unless the firmware boots the guest.
    pub fn kernel(&self) -> Option<&PathBuf> {
        match self {
            Boot::Kernel { kernel } => Some(kernel),
            Boot::Disk { kernel, .. } => kernel.as_ref(),
        }
    }
}

/// Format of a disk image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskFormat {
    Raw,
    Qcow2,
}

/// The answer of [`Hypervisor::observe`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Observation {
    /// The VM has no directory on this host.
    Absent,
    /// The state of the VM could not be found out: do not act on it.
    Unknown {
        reason: String,
    },
    Known(Instance),
}

/// A VM that has a directory here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Instance {
    pub epoch: Epoch,
    /// The epoch was marked released.
    pub released: bool,
    /// The cluster that placed the VM; none in a directory of a release that did not record it.
    pub cluster: Option<ClusterId>,
    /// The epoch may run under a lease only, see [`Hypervisor::bind`].
    pub bound: bool,
    /// The latest run begun in this epoch; 0 before the first.
    pub run: u64,
    /// The boot of the host in which that run began.
    pub boot_id: Option<BootId>,
    /// The lease the run ends with; none for a run that needs none, and for an ended run.
    pub armed: Option<LeaseId>,
    /// Whether [`Hypervisor::arm`] works on the present run: not if its shim is older than leases. Every later run can
    /// be armed.
    pub can_arm: bool,
    /// Whether [`Hypervisor::set_paused`] holds the guest. The state is also `Paused` during a temporary pause.
    pub paused_by_user: bool,
    /// The reservation for which the epoch is sealed, see [`Hypervisor::seal`].
    pub sealed_for: Option<Epoch>,
    pub state: InstanceState,
}

/// State of the latest run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InstanceState {
    /// No run was begun.
    Prepared,
    /// A receiver exists and has not been resumed, see [`Hypervisor::receive`].
    Incoming,
    Running,
    /// Also the state of a VMM that [`Outgoing::send_state`] has stopped.
    Paused,
    /// The guest does not run, because a pause has failed or takes long. The driver resumes it as soon as it can.
    Frozen {
        reason: String,
    },
    /// The VMM process does not answer; it may be busy. A VM is never restarted for that.
    Unresponsive {
        reason: String,
    },
    Ended(ExitCause),
}

/// Why a step did not happen.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// This host cannot run this VM at present; another host might. The text is for the operator.
    #[error("{0}")]
    BuildFailed(String),
    /// Something that the VM needs is missing now and may come in a moment; if it does not, another host may do better.
    #[error("not ready: {0}")]
    NotYet(String),
    /// The call would break a rule (released epoch, VMM still running …).
    #[error("refused: {0}")]
    Refused(String),
    /// The lease of the start has ended; the run was not begun, and may begin with another lease.
    #[error("the node has no valid lease: {0}")]
    NoLease(String),
    /// A pause was tried and did not succeed. The guest may be [`InstanceState::Frozen`] for a while.
    #[error("{0}")]
    PauseFailed(String),
    /// A live migration has failed. The text is for the operator.
    #[error("{0}")]
    Migration(String),
    /// There is no such VM here.
    #[error("the VM is not on this node")]
    NotHere,
    /// It is not known whether the step took effect: observe again.
    #[error("outcome unknown: {0}")]
    Unknown(String),
    /// A file operation failed.
    #[error("{what} {}", path.display())]
    Io {
        what: &'static str,
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
}

//! Facts about the host as plain data: all that the evaluation needs, and no more.

use std::collections::BTreeSet;
use std::path::PathBuf;

use holm_net::Problem;

/// The facts of one check of the host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// The file system of the log, and that of VM disks if it is another one.
    pub disks: Vec<Disk>,
    /// Disk space for VMs; none while it cannot be measured.
    pub amount: Option<DiskAmount>,
    /// Why no snapshot of the log can be written, if that fails.
    pub snapshot_problem: Option<String>,
    pub memory: Option<Memory>,
    /// Why real VMs cannot run here although they should.
    pub hypervisor_problem: Option<String>,
    pub clock: Clock,
    /// State of the interfaces that have this node's addresses.
    pub links: Vec<Link>,
    pub vmms: Vmms,
    /// Whether this host keeps guests off that should run. Their records still show them as running.
    pub holds_guests: bool,
    pub binaries: Binaries,
    /// The watchdog that is fed on this host, if there is one.
    pub watchdog: Option<Watchdog>,
    /// Whether the watchdog is enabled, but is not fed.
    pub is_watchdog_lost: bool,
    /// Problems that keep guests from their networks.
    pub networks: BTreeSet<Problem>,
    /// Parts that the configuration offers to VMs but the host lacks.
    pub missing_parts: Vec<String>,
    /// The files of local volumes that have no record on this node.
    pub orphan_volumes: Vec<PathBuf>,
}

/// A file system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disk {
    pub dir: PathBuf,
    /// Result of `statvfs`.
    pub space: Result<Space, String>,
    /// Whether a write has not ended for a long time.
    pub is_hung: bool,
    /// Why the latest test write failed. After an error, ext4 and XFS refuse writes but still appear writable.
    pub write_error: Option<WriteError>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteError {
    Full,
    Other(String),
}

/// Disk space for VMs, as an inventory counts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskAmount {
    pub total_bytes: u64,
    /// Part of the space that images use.
    pub images_bytes: u64,
}

/// Space of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    pub total_bytes: u64,
    pub free_bytes: u64,
    /// Total number of inodes; 0 if the file system makes them as needed.
    pub inodes: u64,
    pub free_inodes: u64,
    pub is_read_only: bool,
}

/// Memory of the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    pub total_mib: u64,
    /// Memory available without swapping.
    pub available_mib: u64,
    /// Share of the last ten seconds in which all processes were stalled for lack of memory, in thousandths; none if
    /// the kernel does not report it.
    pub stalled_thousandths: Option<u64>,
    /// Whether the kernel recently killed a process for lack of memory.
    pub killed_lately: bool,
}

/// The wall clock, compared with the clock that counts from boot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    /// Milliseconds of a recent jump, if there was one.
    pub jump_ms: Option<i64>,
    /// Whether the clock shows a time before this program was built.
    pub is_before_build: bool,
}

/// The interface of one of this node's addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub address: std::net::IpAddr,
    pub state: LinkState,
}

/// State of a network interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkState {
    Running,
    /// The interface is switched off.
    Down {
        interface: String,
    },
    /// The interface is on, but its cable has no link.
    NoCarrier {
        interface: String,
    },
    /// No interface has the address.
    Missing,
}

/// VMs of this node, as their own processes report them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Vmms {
    pub vms: usize,
    /// Number of VMs whose state is unknown at present.
    pub silent: usize,
}

/// A watchdog, with the lease margin that it guards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watchdog {
    /// Seconds after the last good check until the host is reset.
    pub timeout_s: u32,
    /// Whether the device resets the host; false for a device that is no watchdog.
    pub resets: bool,
    /// Time beyond the end of a lease before its VMs start elsewhere.
    pub margin_ms: u64,
}

impl Watchdog {
    /// Whether the host is reset before its VMs run elsewhere.
    pub fn is_in_time(&self) -> bool {
        u64::from(self.timeout_s) * 1000 < self.margin_ms
    }
}

/// Programs that were replaced on disk while they run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Binaries {
    pub holmd: bool,
    /// Whether VMs run with an earlier Cloud Hypervisor than the one on disk.
    pub vmm: bool,
}

//! The parts of the benchmark, the executables that they need, and their sizes.

use std::time::Duration;

use clap::ValueEnum;

use super::build::{self, HOLM, HOLMD, Target};

/// Parts that may be measured alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// Duration of placement decisions.
    Placement,
    /// Replicated writes, compared with etcd's.
    Writes,
    /// VMs created, placed and committed.
    Creates,
    /// The time until writes resume after the leader is killed, compared with etcd's.
    Failover,
    /// Costs of an idle cluster.
    Idle,
    /// IP bytes between a top and an idle cell. Needs root.
    Link,
    /// Processor time and disk writes for the usage of 200 VMs.
    Usage,
    /// A cluster with 1,000 VMs and with 10,000, and reads compared with etcd's.
    Growth,
    /// The web page's list with 10,000 VMs in Chromium, compared with 100 VMs.
    Web,
    /// A list of 1,000 servers and a creation through the OpenStack API, compared with the REST API.
    Openstack,
    /// Backup and restore of a cluster with 10,000 VMs: time and size.
    Backup,
    /// Processor time, uploads and memory of scheduled backups, compared with restic's.
    Repository,
    /// Peak memory of backups of up to 1 TiB, with synthetic chunks. Needs no daemon.
    LargeDisks,
    /// A top with 50 cells and 500,000 VMs, beside one cell alone.
    Cells,
    /// `holm diff` of 1,000 VMs, and the plan of a rollout to 500 simulated cells.
    Sites,
    /// `holm diff` of 2,000 images, and the memory for refusing nested lists of 2 MB.
    SiteFiles,
    /// Real guests and their shims.
    Guests,
    /// Imports of images, compared with `cp` and `qemu-img convert`.
    Images,
    /// Writes, images between nodes and memory with TLS, compared with plain text.
    Tls,
    /// VMs with a disk, a seed and a network, compared with Cloud Hypervisor alone.
    Devices,
    /// Wake-ups, memory, processor time and traffic of a guest's screen.
    Screen,
    /// Snapshots and clones on XFS and ext4, compared with `cp`. Needs root.
    Disks,
    /// Disk I/O on XFS in the file of `holmd init --storage-file`, compared with the file system below it. Needs root.
    StorageFile,
    /// Security groups with 200 ports and 2,000 rules: a rule change, and throughput compared with no rules. Needs root.
    Groups,
    /// A cold migration, compared with `tar` through TLS, and the pause of a live one on XFS, which needs root.
    Migration,
    /// A replicated disk, compared with DRBD configured by hand, on the lab's emulated hosts. Needs root, and runs only
    /// if you name it.
    Copies,
    /// A guest's USB disk, compared with the same disk on the lab's emulated host. Needs root, and runs only if you name it.
    Usb,
    /// Disk, network and boot of a Linux guest, compared with Cloud Hypervisor alone and QEMU, and its waits during a backup.
    /// Uses the lab's emulated host if this machine has no KVM with hardware support. Needs root, and runs only if you name it.
    Guest,
}

impl Part {
    /// The name for `--only`.
    pub fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    pub fn targets(self) -> &'static [Target] {
        match self {
            Self::Placement => &[build::PLACEMENT],
            Self::LargeDisks => &[build::LARGE_DISKS],
            Self::Groups => &[build::GROUPS],
            Self::Usage => &[HOLM, HOLMD, build::USAGE],
            Self::Cells => &[HOLM, HOLMD, build::SIMULATION],
            Self::Migration => &[HOLM, HOLMD, build::STAND_IN],
            _ => &[HOLM, HOLMD],
        }
    }
}

/// Number of rounds and amounts of data.
pub struct Extent {
    pub write_time: Duration,
    pub creates: usize,
    pub batch: usize,
    pub boots: usize,
    pub kills: usize,
    /// Amount of data in an image.
    pub image_mib: u64,
    pub image_rounds: usize,
    pub idle_time: Duration,
    /// Numbers of VMs in a growing cluster.
    pub sizes: [usize; 2],
    /// Loads of the web page per number of VMs.
    pub page_loads: usize,
}

impl Extent {
    pub fn of(quick: bool) -> Self {
        if quick {
            Self {
                write_time: Duration::from_secs(2),
                creates: 20,
                batch: 500,
                boots: 3,
                kills: 2,
                image_mib: 128,
                image_rounds: 1,
                idle_time: Duration::from_secs(20),
                sizes: [200, 1_000],
                page_loads: 1,
            }
        } else {
            Self {
                write_time: Duration::from_secs(10),
                creates: 300,
                batch: 5_000,
                boots: 30,
                kills: 10,
                image_mib: 512,
                image_rounds: 5,
                idle_time: Duration::from_secs(120),
                sizes: [1_000, 10_000],
                page_loads: 5,
            }
        }
    }
}

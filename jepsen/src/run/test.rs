//! All tests, by the names that the command line takes.

use std::path::Path;

use clap::ValueEnum;

use crate::harness::disk::FileSystem;
use crate::harness::{cluster, uml};

/// All tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Test {
    /// Create and delete VMs while random nodes are killed.
    VmLifecycle,
    /// Read through every node while leaders are killed and restarted immediately.
    StaleRead,
    /// Read, write and compare-and-set metadata. Each key must be linearizable.
    Register,
    /// Read and append to several lists in transactions, which must be strictly serializable.
    Append,
    /// Create more VMs at once than quota and capacity allow.
    Limits,
    /// Inject faults into the nodes of failover and pinned VMs. Requires real guests.
    Failover,
    /// Write so much while a node is down that it needs a snapshot to catch up. Uses its own faults.
    CatchUp,
    /// Restart an isolated node whose replica predates a VM that runs on it. Requires real guests.
    LaggingHost,
    /// Restart an isolated node whose replica predates its release of a VM. Requires real guests.
    GivenBack,
    /// Erase the store of one of the only two nodes that have the acknowledged writes. Uses its own faults.
    Wiped,
    /// Migrate VMs, and aim faults at each step. Uses its own faults, and a stand-in for the VMM and its guest.
    Migration,
    /// Inject faults into the hosts of a VM with two copies on DRBD. Requires User-Mode Linux. One node is a witness.
    Copies,
    /// Mix all disk operations, and compare the files with a model. Uses its own faults. A round is one operation.
    Disks,
    /// Run only the last part of `disks`, in which faults hit scheduled backups. Six rounds have each fault once.
    BackupFaults,
    /// Run random commands without any option that discards data, also on nearly full disks. A round has each kind once.
    Defaults,
    /// Take an address, a LAN, a VMM or the ability to write from hosts, alone and in pairs. Six rounds have each fault.
    Partial,
    /// Run only the part of `partial` with sites of one and two machines behind a top. A round is one fault.
    SmallSites,
}

impl Test {
    /// The name on the command line.
    pub fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// Whether the test always needs nodes with networks and disks of their own.
    pub fn is_isolated(self) -> bool {
        matches!(
            self,
            Self::CatchUp
                | Self::Wiped
                | Self::LaggingHost
                | Self::GivenBack
                | Self::Migration
                | Self::Copies
                | Self::Disks
                | Self::Defaults
                | Self::Partial
                | Self::SmallSites
        )
    }

    /// Whether the test always runs real shims with `stand-in-vmm`, whichever hypervisor is requested.
    pub fn uses_stand_in(self) -> bool {
        matches!(self, Self::Migration | Self::Copies | Self::Partial | Self::SmallSites)
    }

    /// Why the test's nodes cannot get networks and disks of their own here, if they cannot.
    pub fn isolation_missing(self) -> Option<String> {
        match self {
            Self::Copies => uml::missing(),
            Self::Disks | Self::Defaults => FileSystem::Ext4.missing(),
            Self::Partial | Self::SmallSites if !Path::new("/dev/net/tun").exists() => {
                Some("there are no tap devices".to_owned())
            }
            _ => cluster::isolation_missing(),
        }
    }

    /// Number of faults by which the project's guarantee is measured.
    pub fn specified_rounds(self) -> u64 {
        match self {
            Self::Disks => 10_000,
            Self::Copies => 200,
            Self::Partial => 78,
            Self::SmallSites => crate::history::small_site::Fault::ALL.len() as u64,
            Self::VmLifecycle | Self::Migration => 30,
            Self::StaleRead => 20,
            Self::Register | Self::Append | Self::Limits | Self::Failover => 10,
            Self::LaggingHost | Self::BackupFaults | Self::Defaults => 6,
            Self::CatchUp | Self::GivenBack => 2,
            Self::Wiped => 1,
        }
    }
}

//! The command line of `holmd`, for operators and service managers.

mod guests;
mod install;
mod release;
mod repair;
mod run;
mod values;

use std::path::PathBuf;

use clap::{Parser, Subcommand};

pub use self::guests::{AllowGuests, Shim, StopGuests, TestGuest, Variant, Watchdog};
pub use self::install::{
    HypervisorRelease, Init, InstallHypervisor, InstallLvmFilter, Join, Node, VmStorage,
};
pub use self::release::{Adopt, CheckRelease, Spare};
pub use self::repair::{Recover, Reset, SetAddress};
pub use self::run::Run;

/// The Holm daemon, which runs on every node.
#[derive(Debug, Parser)]
#[command(name = "holmd", version, propagate_version = true)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

/// The commands of `holmd`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Create a cluster with this host as its first node.
    Init(Init),
    /// Add this host to an existing cluster as a new node.
    Join(Join),
    /// Wait as a spare machine until an administrator adopts this host with `holm node adopt`.
    ///
    /// The command prints a code for the machine's label. The code stays the same until the host is adopted.
    Spare(Spare),
    /// Install Cloud Hypervisor, its UEFI firmware and the option ROM for screens in /usr/local, if they are missing.
    ///
    /// Downloads the tested releases from github.com/cloud-hypervisor with curl, and verifies their checksums. A Cloud Hypervisor in
    /// /usr/local/bin is replaced only if Holm cannot use it, or if --hypervisor-release names another release.
    ///
    /// The ROM is made from Debian's package `ovmf`, or else from that of this host's distribution.
    InstallHypervisor(InstallHypervisor),
    /// Keep this host's LVM away from the disks of guests, with a filter in /etc/lvm/lvm.conf.
    ///
    /// New VMs with two copies and new shared volumes need the filter on every node that has LVM. `holmd init` and `holmd join`
    /// install it too. A filter of the host's own is never changed.
    InstallLvmFilter(InstallLvmFilter),
    /// Install the systemd units in /etc/systemd/system, for programs that `cargo install` has put in /usr/local/bin.
    InstallUnits,
    /// Restore the units and scripts that a release has replaced. A timer and the package start this process.
    #[command(hide = true)]
    RestoreHostFiles {
        /// Only if an earlier boot has installed them, and this one has not proved them.
        #[arg(long, required_unless_present = "before_release", conflicts_with = "before_release")]
        if_unproven: bool,
        /// Only if they are from a later release than this one.
        #[arg(long, value_name = "VERSION")]
        before_release: Option<String>,
    },
    /// Run the daemon.
    Run(Run),
    /// Recover the cluster after the permanent loss of most voters.
    ///
    /// Without options, this command changes no data. It shows the state of each node, the changes that could be lost,
    /// and the next command to run.
    Recover(Recover),
    /// Change the addresses of this node, or record the new addresses of other nodes. VMs keep running.
    SetAddress(SetAddress),
    /// Delete the node's data from this host, so that the host can join a cluster again.
    ///
    /// Use this command for a node that was removed from its cluster or has damaged data. Without --confirm, it only
    /// lists the data that it would delete.
    Reset(Reset),
    /// Shut down all guests on this host, for example before a reboot. Works without the daemon.
    StopGuests(StopGuests),
    /// Allow guests to start again after `holmd stop-guests`. A reboot has the same effect.
    AllowGuests(AllowGuests),
    /// Feed the hardware watchdog, which resets the host if a VM runs after its lease has expired.
    ///
    /// The systemd unit holm-watchdog.service runs this command.
    Watchdog(Watchdog),
    /// Supervise one VM. The daemon starts this process.
    #[command(hide = true, disable_help_flag = true)]
    Shim(Shim),
    /// Check that this release can run the node. The daemon of the previous release starts this process.
    #[command(hide = true)]
    CheckRelease(CheckRelease),
    /// Compare this host with the demands on standard input. `holmd spare` starts this process.
    #[command(hide = true)]
    CheckSpare {
        /// Data directory of the future node.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
    },
    /// Create the node that a top has ordered on standard input. `holmd spare` starts this process.
    #[command(hide = true)]
    Adopt(Adopt),
    /// End the trial of a release if its daemon fails. The daemon of the previous release starts this process.
    #[command(hide = true)]
    Guard { id: String },
    /// Hold this node's own line to the top of its cell. The daemon starts this process.
    #[command(hide = true)]
    Line { data_dir: PathBuf, run_dir: PathBuf },
    /// Write the built-in test guest, a kernel image of a few hundred bytes, to a file.
    TestGuest(TestGuest),
    /// Print the licences of the packages in the web page. Fails if this program does not include the page.
    #[command(hide = true)]
    WebLicenses,
    /// Write the option ROM for screens and its licence to a directory, for a package.
    #[command(hide = true)]
    MakeScreenRom {
        folder: PathBuf,
        /// Use this `ovmf` package instead of downloading one.
        #[arg(long, value_name = "FILE")]
        from: Option<PathBuf>,
    },
    /// Print this host's part of a support bundle as JSON. `holm support-bundle` runs this command.
    #[command(hide = true)]
    SupportFiles {
        /// Data directory of the node.
        #[arg(long, env = "HOLMD_DATA_DIR", default_value = holm_node_base::config::DEFAULT_DATA_DIR, value_name = "DIR")]
        data_dir: PathBuf,
    },
    /// Write the manual pages of this program to a directory.
    #[command(hide = true)]
    Manual { folder: PathBuf },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_sets_both_listen_addresses() {
        let listens = |words: &str| {
            let Command::Init(mut init) = Cli::try_parse_from(words.split(' ')).ok()?.command else {
                return None;
            };
            init.node.expand_address();
            Some(format!("{} {}", init.node.peer_listen, init.node.api_listen))
        };
        assert_eq!(listens("holmd init").unwrap(), "127.0.0.1:7461 127.0.0.1:7460");
        assert_eq!(listens("holmd init --address 192.0.2.1").unwrap(), "192.0.2.1:7461 192.0.2.1:7460");
        assert_eq!(listens("holmd init --address fd00::1").unwrap(), "[fd00::1]:7461 [fd00::1]:7460");
        assert_eq!(listens("holmd init --address 192.0.2.1 --api-listen 192.0.2.1:80"), None);
    }

    #[test]
    fn watchdog_timeout_is_read_as_people_write_durations() {
        for (text, seconds) in [("4", 4), ("4s", 4), ("4 seconds", 4), ("4.9s", 4), ("10m", 600)] {
            let cli = Cli::try_parse_from(["holmd", "watchdog", "--timeout", text]).expect(text);
            assert!(matches!(cli.command, Command::Watchdog(args) if args.timeout == seconds), "{text}");
        }
        for (text, why) in
            [("1s", "from `2s` to `10m`"), ("11m", "from `2s` to `10m`"), ("soon", "not a valid duration")]
        {
            let error =
                Cli::try_parse_from(["holmd", "watchdog", "--timeout", text]).expect_err(text).to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}

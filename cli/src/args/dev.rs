//! `holm dev …` as typed.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use serde::{Deserialize, Serialize};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Start a cluster on this machine's loopback address.
    ///
    /// Run the command again to restart daemons that have stopped.
    Up(Up),
    /// Show the local cluster's daemons.
    Status(Dir),
    /// Delete the local cluster's VMs, stop its daemons and remove its data.
    Down(Down),
    /// Write a tiny test kernel to a file, for use with `holm image import`.
    ///
    /// These guests ignore the power button. Use `--force` to stop or reboot them.
    Guest(Guest),
}

#[derive(Debug, Args)]
pub struct Dir {
    /// The directory of the local cluster [default: `holm-dev` in $XDG_STATE_HOME or ~/.local/state].
    #[arg(long, value_name = "DIR", env = "HOLM_DEV_DIR", hide_env_values = true)]
    pub dir: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct Up {
    /// The number of nodes [default: the current number, or 3 for a new cluster].
    #[arg(long, value_name = "N", value_parser = super::value::between(1, 32_u16))]
    pub nodes: Option<u16>,
    #[command(flatten)]
    pub dir: Dir,
    /// The hypervisor of the nodes [default: the current one, or `auto` for a new cluster].
    #[arg(long, value_enum)]
    pub hypervisor: Option<Hypervisor>,
    /// Download the tested Cloud Hypervisor into the cluster's directory, unless this machine has one. This needs no root.
    ///
    /// Without a usable /dev/kvm or a connection, the command prints the reason and continues.
    #[arg(long)]
    pub install_hypervisor: bool,
    /// The port at which new nodes begin to look for free ones [default: derived from the directory].
    #[arg(long, value_name = "PORT", env = "HOLM_DEV_FIRST_PORT", hide_env_values = true)]
    #[arg(value_parser = super::value::between(1_024, 31_000_u16))]
    pub first_port: Option<u16>,
}

/// The hypervisor of the nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[allow(clippy::enum_variant_names, reason = "Cloud Hypervisor is a name")]
pub enum Hypervisor {
    /// Use Cloud Hypervisor if it works on this machine, and otherwise simulate VMs.
    #[default]
    Auto,
    /// Simulate VMs in memory, without running a guest.
    Simulated,
    /// Run real guests. The command fails if this machine cannot run them.
    CloudHypervisor,
}

impl Hypervisor {
    /// The hypervisor's name as it is typed.
    pub fn name(self) -> String {
        self.to_possible_value().expect("no choice is hidden").get_name().into()
    }
}

#[derive(Debug, Args)]
pub struct Down {
    #[command(flatten)]
    pub dir: Dir,
    /// Keep the data and the VMs, so that `holm dev up` can start the same cluster again.
    #[arg(long)]
    pub keep: bool,
}

#[derive(Debug, Args)]
pub struct Guest {
    /// The file to write.
    pub file: PathBuf,
    /// The behaviour of the guest.
    #[arg(long, value_enum, default_value_t = Variant::Banner)]
    pub variant: Variant,
}

/// Behaviour of the test guest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Variant {
    /// Prints one line on its console and halts.
    Banner,
    /// Echoes console input, and powers off on `q`. This guest keeps one CPU busy.
    Echo,
    /// Powers off immediately.
    Poweroff,
    /// Resets in an endless loop.
    Reset,
    /// Prints in an endless loop.
    Flood,
}

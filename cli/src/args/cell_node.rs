//! `holm cell node …` as typed.

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// List the machines of a cell, with their faults and the next step.
    ///
    /// A machine opens its own line to the top while its cluster cannot report for it. The other commands need that line,
    /// a closed top and an administrator of the cell.
    List {
        /// The name or id of the cell.
        cell: String,
    },
    /// Print the latest messages of a machine's daemon and kernel.
    Logs {
        #[command(flatten)]
        machine: Machine,
        /// The number of lines from each log [default: 100].
        #[arg(long, value_name = "N", value_parser = super::value::count)]
        lines: Option<u32>,
    },
    /// Restart a machine's daemon. Its VMs keep running.
    Restart(Machine),
    /// Reboot a machine that allows reboots. The command does not wait for its return.
    Reboot {
        #[command(flatten)]
        machine: Machine,
        /// Accept that the machine's VMs stop for the reboot.
        #[arg(long)]
        allow_restart: bool,
    },
    /// Confirm that a machine with changed hardware is the only one with its node's data, as `holmd run --moved` does.
    ///
    /// If another machine has a copy of its disk, both can run the same VMs.
    ConfirmHardware(Machine),
    /// Recover a cell from quorum loss, as `holmd recover` does.
    ///
    /// Without options, it changes nothing, and shows the cost and the next command.
    Recover {
        #[command(flatten)]
        machine: Machine,
        /// Confirm that this node is off, and stays off. Repeat the option for each unreachable voter.
        #[arg(long, value_name = "NODE")]
        confirm_node_off: Vec<String>,
        /// Rejoin a cell that was recovered without this node.
        #[arg(long, conflicts_with = "confirm_node_off")]
        follow: bool,
    },
}

#[derive(Debug, Args)]
pub struct Machine {
    /// The name or id of the cell.
    pub cell: String,
    /// The name or id of the node, or the id of its line.
    #[arg(value_name = "NODE")]
    pub member: String,
}

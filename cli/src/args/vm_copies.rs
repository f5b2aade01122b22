//! `holm vm copies …` as typed.

use clap::{Args, Subcommand};

use super::value::{BoundedWait, Wait};
use super::vm::Target;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Show the state of each copy, and whether the VM would survive the failure of a node.
    Show(Target),
    /// Compare the copies block by block, while the VM keeps running.
    ///
    /// The command fails if the copies differ. Holm then overwrites the other copy with the data of the VM's node. Ctrl-C ends
    /// only the wait.
    Verify(Verify),
    /// Continue with the copy on one node, although Holm cannot prove that it has the latest writes.
    ///
    /// Use this command only if the VM is waiting for a copy that will not return, or after a recovery of the cluster. The
    /// other copy is overwritten. Without --accept-data-loss, the command only reports what may be lost.
    Keep(Keep),
}

#[derive(Debug, Args)]
pub struct Verify {
    /// The name or id of the VM.
    pub vm: String,
    #[command(flatten)]
    pub wait: Wait,
}

#[derive(Debug, Args)]
pub struct Keep {
    /// The name or id of the VM.
    pub vm: String,
    /// The name or id of the node whose copy you want to keep.
    #[arg(long)]
    pub node: String,
    /// Confirm that writes which only the other copy has are lost permanently.
    #[arg(long)]
    pub accept_data_loss: bool,
    #[command(flatten)]
    pub wait: BoundedWait,
}

//! `holm risk …` as typed.

use clap::{Args, Subcommand};
use holm_api::risk::LossKind;

use super::project::ListOfProject;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// List for each VM whether it would return by itself, and how much data it would lose. Also lists detached volumes.
    List(ListOfProject),
    /// Show the risks of one VM, with their causes and next steps.
    Show {
        /// The name or id of the VM. For a detached volume, write `volume:NAME`.
        vm: String,
    },
    /// Accept the present risks of a VM. The acceptance lapses if a risk becomes worse.
    Accept {
        #[command(flatten)]
        target: Target,
        /// Why the risk is acceptable.
        #[arg(long)]
        reason: String,
    },
    /// Undo the acceptance of a VM's risks.
    Revoke(Target),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name or id of the VM.
    pub vm: String,
    /// Only the loss of the `node`, the `disk` or the `site`. Separate several with commas [default: all].
    #[arg(long = "loss", value_name = "LOSS", value_delimiter = ',', value_parser = loss)]
    pub losses: Vec<LossKind>,
}

fn loss(typed: &str) -> Result<LossKind, String> {
    let known = LossKind::ALL.into_iter().find(|loss| loss.as_str() == typed);
    known.ok_or_else(|| "use `node`, `disk` or `site`".to_owned())
}

//! `holm keypair …` as typed.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::delete::Delete;
use super::project::ListOfProject;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Store a public SSH key under a name, for use with `holm vm create --keypair`.
    Create(Create),
    /// List the key pairs.
    List(ListOfProject),
    /// Show a key pair.
    Show(Target),
    /// Delete key pairs. Existing VMs keep the keys.
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct Target {
    /// The name of the key pair.
    pub keypair: String,
}

#[derive(Debug, Args)]
pub struct Create {
    /// The name. Use 1 to 63 letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// The file that contains the public key. Use `-` for standard input [default: your key in ~/.ssh].
    #[arg(long, value_name = "FILE")]
    pub public_key: Option<PathBuf>,
}

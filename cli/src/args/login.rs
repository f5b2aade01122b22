//! `holm login …` and `holm context …` as typed.

use std::path::PathBuf;

use clap::{Args, Subcommand};

#[derive(Debug, Args)]
pub struct Login {
    /// For single sign-on, the address of the web page, such as `https://holm.example.com`. Otherwise the login that
    /// `holm access token create` prints, or `-` to read it from standard input.
    /// If you omit it, `holm` prompts for it, which keeps it out of
    /// your shell history and the process list. If the nodes' addresses differ from those in the login, add
    /// `--endpoint HOST:PORT`. The context then stores that address.
    #[arg(value_name = "STRING")]
    pub login: Option<String>,
    /// Use single sign-on. Without an address, sign in to the cluster of the current context.
    #[arg(long)]
    pub sso: bool,
    /// Print the link for single sign-on without starting a browser. You can open it on any machine.
    #[arg(long)]
    pub no_browser: bool,
    /// Also trust the authorities in this PEM file for the address of the web page. The context stores them.
    #[arg(long, value_name = "FILE")]
    pub ca_certificate: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
pub enum ContextVerb {
    /// List the contexts.
    List,
    /// Set the current context, which commands use by default.
    Use {
        /// The name of the context.
        name: String,
    },
    /// Remove contexts.
    ///
    /// Their tokens stay valid until you delete them with `holm access token delete`.
    Delete {
        /// The names of the contexts.
        #[arg(required = true, value_name = "NAME")]
        names: Vec<String>,
    },
}

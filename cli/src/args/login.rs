//! `holm login …` and `holm context …` as typed.

use clap::{Args, Subcommand};

#[derive(Debug, Args)]
pub struct Login {
    /// The login, or `-` to read it from standard input. If you omit it, `holm` prompts for it, which keeps it out of
    /// your shell history and the process list. If the nodes' addresses differ from those in the login, add
    /// `--endpoint HOST:PORT`. The context then stores that address.
    #[arg(value_name = "STRING")]
    pub login: Option<String>,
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

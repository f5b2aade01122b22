//! `holm login …` and `holm context …` as typed.

use clap::{Args, Subcommand};

#[derive(Debug, Args)]
pub struct Login {
    /// The string; `-` reads it from standard input. Without this argument `holm` asks for the string, which then is neither
    /// in the history of the shell nor in the list of processes. If the nodes have other addresses than the string names,
    /// add `--endpoint HOST:PORT`: the login then uses and stores that address.
    #[arg(value_name = "STRING")]
    pub login: Option<String>,
}

#[derive(Debug, Subcommand)]
pub enum ContextVerb {
    /// Lists the contexts.
    List,
    /// Makes a context the current one, which commands use when no other is named.
    Use {
        /// Name.
        name: String,
    },
    /// Removes contexts. Their tokens stay valid until `holm access token delete`.
    Delete {
        /// Names.
        #[arg(required = true, value_name = "NAME")]
        names: Vec<String>,
    },
}

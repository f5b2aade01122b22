//! Arguments of every `delete` of records: names, and whether a missing one is an error.

use clap::Args;

/// Names of records to delete.
#[derive(Debug, Args)]
pub struct Delete {
    /// The names or ids to delete. If one of them does not exist, the command deletes none.
    #[arg(required = true, value_name = "NAME")]
    pub names: Vec<String>,
    #[command(flatten)]
    pub missing: IfExists,
}

/// The option that lets a script delete the same records twice.
#[derive(Clone, Copy, Debug, Args)]
pub struct IfExists {
    /// Skip names that do not exist, and delete the others.
    #[arg(long)]
    pub if_exists: bool,
}

//! The arguments of `holm support-bundle`.

use std::path::PathBuf;

use clap::Args;

#[derive(Debug, Args)]
pub struct SupportBundle {
    /// The archive to write, which must not exist [default: holm-support-CLUSTER-TIME.tar.gz].
    #[arg(value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// On a top, collect from this cell instead.
    #[arg(long)]
    pub cell: Option<String>,
    /// Collect over the line of this node of the cell, which works while the cell has no link.
    #[arg(long = "node", value_name = "NODE", requires = "cell")]
    pub member: Option<String>,
    /// Collect only from this host, without its daemon. This is the default if no node can be reached.
    #[arg(long, conflicts_with = "cell")]
    pub local: bool,
}

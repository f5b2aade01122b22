//! The arguments of `holm operation`.

use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use holm_api::OperationState;

use super::value::duration;

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// List running and recently finished operations, oldest first.
    List(List),
    /// Show an operation with its progress or its result, and the command that continues it.
    Show(Target),
    /// Wait until an operation has finished, and show its progress.
    ///
    /// The exit code is 0 if the operation succeeded, 1 if it failed or was cancelled, and 3 if it is still running when the wait
    /// ends. Ctrl-C ends only the wait.
    Wait(Wait),
    /// Cancel a running operation.
    ///
    /// For a restore, this also stops the upload. A VM that the restore created is deleted, and any other VM keeps its disk.
    Cancel(Cancel),
}

#[derive(Debug, Args)]
pub struct List {
    /// List only operations in this state.
    #[arg(long, ignore_case = true, value_parser = state())]
    pub state: Option<OperationState>,
    /// List only operations of this kind, such as `restore`.
    #[arg(long)]
    pub kind: Option<String>,
    /// List only operations on this VM, by name or id. The VM can be in a cell.
    #[arg(long)]
    pub vm: Option<String>,
    /// List only operations on this node, by name or id.
    #[arg(long)]
    pub node: Option<String>,
    /// List the operations of this cell instead of the top's own.
    #[arg(long)]
    pub cell: Option<String>,
    /// List the operations of all projects.
    #[arg(long)]
    pub all_projects: bool,
}

#[derive(Debug, Args)]
pub struct Target {
    /// The id of the operation, or a unique prefix of it.
    pub operation: String,
    /// The cell that runs the operation. By default, a top searches all its cells.
    #[arg(long)]
    pub cell: Option<String>,
}

#[derive(Debug, Args)]
pub struct Wait {
    #[command(flatten)]
    pub target: Target,
    /// Stop waiting after this long. By default, there is no limit.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub timeout: Option<Duration>,
}

#[derive(Debug, Args)]
pub struct Cancel {
    #[command(flatten)]
    pub target: Target,
    /// Cancel even if the node may already have replaced data. After a restore, the VM then has either its previous disk or the
    /// restored one.
    #[arg(long)]
    pub force: bool,
}

fn state() -> impl TypedValueParser<Value = OperationState> {
    PossibleValuesParser::new(OperationState::ALL.map(OperationState::as_str)).map(|typed| {
        let state = OperationState::ALL.into_iter().find(|state| state.as_str().eq_ignore_ascii_case(&typed));
        state.expect("the parser accepts only the names of states")
    })
}

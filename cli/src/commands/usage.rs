//! The usage in `holm vm show` and `holm node show`, and the commands `holm vm usage` and `holm node usage`.

use std::time::Duration;

use holm_api::{Code, Node, Usage, UsageHistory, UsageHistoryQuery, UsageState, Vm};

use super::Context;
use crate::args::usage::Period;
use crate::client::path;
use crate::error::Error;
use crate::output::record::usage::WithUsage;
use crate::output::warn;

/// Longest time by which the usage or other live data delays the output of a record.
pub const TIMEOUT: Duration = Duration::from_secs(2);
const OLDER_RELEASE: &str = "the node that responded runs an older release, which does not measure usage";

pub async fn of_vm(cx: &Context, vm: &Vm) -> Usage {
    match (&vm.cell, &vm.node) {
        (Some(cell), _) if vm.cell_up == Some(false) => {
            Usage::missing(UsageState::Unreachable, format!("cell `{cell}` is disconnected"))
        }
        (_, None) => Usage::missing(UsageState::Unplaced, "the VM is not placed on a node"),
        _ => current(cx, &format!("/v1/vms/{}/usage", vm.id)).await,
    }
}

/// Prints `node` with its usage.
pub async fn show_node(cx: &Context, node: Node) -> Result<(), Error> {
    let usage = current(cx, &format!("/v1/nodes/{}/usage", node.id)).await;
    cx.output.one(&WithUsage { record: node, usage })
}

/// Reads a usage. A failure becomes its state, so that the record is still shown.
async fn current(cx: &Context, target: &str) -> Usage {
    // The record was just read from the same node, so its copy of the state is recent enough.
    match tokio::time::timeout(TIMEOUT, cx.client.get(&path::stale(target))).await {
        Ok(Ok(usage)) => usage,
        Ok(Err(error)) if is_older_release(&error) => Usage::missing(UsageState::Unsupported, OLDER_RELEASE),
        Ok(Err(error)) => Usage::missing(UsageState::Unavailable, error.to_string()),
        Err(_) => Usage::missing(UsageState::Unreachable, "the request timed out"),
    }
}

/// Prints the history of the VM or node `name`.
pub async fn print_history(cx: &Context, collection: &str, name: &str, period: &Period) -> Result<(), Error> {
    let query =
        UsageHistoryQuery { last_s: period.last, step_s: period.step, ..UsageHistoryQuery::default() };
    let target = path::with_query(&path::of(collection, name, "/usage/history")?, &query, &[]);
    let history: UsageHistory = cx.client.get(&target).await.map_err(explain)?;
    warn(&history.warnings);
    cx.output.one(&history)
}

/// Rewords the refusal of a node that has no routes for usage.
pub fn explain(error: Error) -> Error {
    if !is_older_release(&error) {
        return error;
    }
    let hint = "upgrade holmd on that node, or choose an upgraded node with --endpoint";
    Error::Failed { detail: OLDER_RELEASE.to_owned(), hint: Some(hint.to_owned()) }
}

fn is_older_release(error: &Error) -> bool {
    matches!(error, Error::Problem(problem) if problem.code == Code::NoSuchRoute)
}

//! Long operations: finding, listing and cancelling them, and the calls with which a node does their work.

mod backups;
mod jobs;
mod migrations;
mod mirrors;
mod render;
mod work;

use holm_api::{CancelOperation, Code, OperationListQuery};
use holm_model::access::AccessRole;
use holm_model::operation::{Operation, Work};
use holm_model::reply::{Kind, Outcome};
use holm_model::{Command, OperationId, State, command};

pub use self::render::{Renderer, result_message};
pub use self::work::{advance, until_ended};
use super::{Accepted, Basis, Failure, Intent, Project, Result, perform};
use crate::app::App;

/// Most ids in the refusal of an ambiguous prefix.
const MATCHES_SHOWN: usize = 5;

/// Finds an operation of any project that the caller has access to, by its id or a prefix of it.
///
/// # Errors
/// `not_found`, or `invalid_field` if the prefix is ambiguous.
pub fn find<'a>(state: &'a State, project: &Project, prefix: &str) -> Result<&'a Operation> {
    project.known(state)?;
    let lower_case = prefix.to_ascii_lowercase();
    let visible = state.operations.values().filter(|found| !is_hidden(found, project));
    let visible = visible.filter_map(|found| project.visible(Some(found), |found| &found.project));
    let matches: Vec<_> = match prefix.parse::<OperationId>() {
        Ok(id) => visible.filter(|found| found.id == id).collect(),
        Err(_) => visible.filter(|found| found.id.to_string().starts_with(&lower_case)).collect(),
    };
    match matches[..] {
        [] => Err(Failure::not_found(Kind::Operation, prefix)),
        [found] => Ok(found),
        _ => Err(ambiguous(prefix, &matches.iter().map(|found| found.id.to_string()).collect::<Vec<_>>())),
    }
}

/// The result of a backup of several projects names the VMs of all.
fn is_hidden(operation: &Operation, project: &Project) -> bool {
    project.is_only() && operation.backup_run().is_some_and(|run| run.is_cluster_wide)
}

/// The refusal of a prefix that all `ids` begin with.
pub fn ambiguous(prefix: &str, ids: &[String]) -> Failure {
    let shown = ids[..ids.len().min(MATCHES_SHOWN)].join(", ");
    Failure::new(Code::InvalidField, format!("the ids of {} operations begin with `{prefix}`", ids.len()))
        .hint(format!("use a longer prefix, for example one of these ids: {shown}"))
}

/// The operations that match `query`, oldest first.
///
/// # Errors
/// When the project, the kind or the node does not exist.
pub fn list<'a>(
    state: &'a State,
    project: &Project,
    query: &OperationListQuery,
) -> Result<Vec<&'a Operation>> {
    let name = project.known(state)?;
    if let Some(kind) = query.kind.as_deref().filter(|kind| !Work::KINDS.contains(kind)) {
        let kinds = Work::KINDS.join(", ");
        return Err(Failure::invalid_query(
            "kind",
            format!("must be a kind of operation ({kinds}), not `{kind}`"),
        ));
    }
    let node = query.node.as_deref().map(|node| {
        let unknown =
            || Failure { code: Code::InvalidQuery, ..Failure::unknown_reference("node", Kind::Node, node) };
        state.find_node(node).map(|node| node.id).ok_or_else(unknown)
    });
    let node = node.transpose()?;
    // A name also matches the deleted VMs that had it.
    let is_on = |operation: &Operation, vm: &str| {
        operation.vm().is_some_and(|id| operation.target.name == vm || vm.parse() == Ok(id))
    };
    let matches = state.operations.values().filter(|operation| {
        (operation.project == name || query.all_projects && !project.is_only())
            && !is_hidden(operation, project)
            && query.state.is_none_or(|state| operation.state() == state)
            && query.kind.as_deref().is_none_or(|kind| operation.work.kind() == kind)
            && query.vm.as_deref().is_none_or(|vm| is_on(operation, vm))
            && node.is_none_or(|node| operation.node == Some(node))
    });
    let mut matches: Vec<_> = matches.collect();
    matches.sort_unstable_by_key(|operation| (operation.began, operation.id));
    Ok(matches)
}

/// Cancels a running operation, and returns its id. Its node stops the work when it has applied the cancellation.
///
/// # Errors
/// `wrong_state` if the operation has finished, or if it is committing and `body` has no `force`.
pub async fn cancel(
    app: &App,
    intent: &Intent,
    prefix: &str,
    body: CancelOperation,
) -> Result<(OperationId, Accepted)> {
    intent.require(AccessRole::Operator)?;
    let CancelOperation { force, damaged_input } = body;
    // Only the current state shows that a prefix is unique.
    let accepted = perform(&app.raft, intent, Basis::Fresh, |state| {
        let (operation, expected) = (find(state, &intent.project, prefix)?.id, intent.expected);
        Ok(Command::CancelOperation(command::CancelOperation { operation, force, damaged_input, expected }))
    })
    .await?;
    match accepted.done.outcome {
        Outcome::Operation(id) => Ok((id, accepted)),
        _ => Err(Failure::unexpected(&accepted)),
    }
}

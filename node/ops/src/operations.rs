//! Long operations: finding, listing and cancelling them, and the calls with which a node does their work.

mod backups;
mod downloads;
mod jobs;
mod migrations;
mod mirrors;
mod render;
mod rendered;
mod site_restores;
mod work;
pub mod workflow_status;
mod workflows;

use holm_api::operation::OperationKind;
use holm_api::{CancelOperation, Code, Operation, OperationListQuery, OperationState};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, OperationId, Reason, Revision, State, codes, command};
use holm_node_base::app::App;
use holm_raft::{Handle, ProgressView};
use uuid::Uuid;

pub use self::render::{Renderer, result_message};
use self::rendered::Rendered;
pub use self::work::{advance, until_ended};
use super::cell_limit::covers_task;
use super::spares::verdict::{self, Verdict};
use super::{Accepted, Basis, Failure, Intent, Project, READ_TIMEOUT, Result, perform};

/// Most ids in the refusal of an ambiguous prefix.
const MATCHES_SHOWN: usize = 5;

/// The selected operations of all kinds, oldest first.
fn select(state: &State, progress: ProgressView, is_wanted: &dyn Fn(Uuid) -> bool) -> Vec<Rendered> {
    let mut all = downloads::all(state, &progress);
    all.extend(site_restores::all(state, &progress));
    all.retain(|found| is_wanted(found.operation.id));
    all.extend(state.workflows.all().filter(|it| is_wanted(it.id.0)).map(|it| workflows::render(state, it)));
    let renderer = Renderer::with(state, progress);
    all.extend(state.operations.values().filter(|it| is_wanted(it.id.0)).map(|it| Rendered {
        began: it.began,
        // The result of a backup of several projects names the VMs of all.
        is_cluster_wide: it.backup_run().is_some_and(|run| run.is_cluster_wide),
        operation: renderer.render(it),
    }));
    for found in &mut all {
        found.operation.next_actions = super::next_actions::of_operation(&found.operation);
    }
    all.sort_unstable_by_key(|found| (found.began, found.operation.id));
    all
}

fn is_visible(state: &State, found: &Rendered, project: &Project) -> bool {
    if project.has_cell_limit()
        && !state
            .workflows
            .all()
            .any(|it| it.id.0 == found.operation.id && covers_task(state, project, it.task))
    {
        return false;
    }
    !project.is_only() || !found.is_cluster_wide && found.operation.project == project.name()
}

/// Adds the live progress to the running ones among `operations`.
pub async fn add_progress(raft: &Handle, state: &State, operations: &mut [Operation]) {
    let running: Vec<_> =
        operations.iter().filter(|it| it.state == OperationState::Running).map(|it| it.id).collect();
    if running.is_empty() {
        return;
    }
    let progress = raft.progress().await;
    for current in select(state, progress, &|id| running.contains(&id)) {
        if let Some(shown) = operations.iter_mut().find(|it| it.id == current.operation.id) {
            *shown = current.operation;
        }
    }
    for (workflow, adoption) in state.workflows.adoptions() {
        let shown = operations.iter_mut().find(|it| it.id == workflow.id.0);
        if let Some(shown) = shown
            && let Verdict::Running(status) =
                Box::pin(verdict::current(state, adoption, workflow.started_at, raft.now_in(state))).await
        {
            (shown.progress, shown.next_step) = (status.progress, status.next_step);
        }
    }
}

/// An operation with its live progress. The caller must have access to it.
pub async fn show(raft: &Handle, state: &State, id: Uuid) -> Option<Operation> {
    let mut operation = select(state, ProgressView::default(), &|other| other == id).pop()?.operation;
    add_progress(raft, state, std::slice::from_mut(&mut operation)).await;
    Some(operation)
}

/// Finds an operation of any project that the caller has access to, by its id or a prefix of it. It has no live progress.
///
/// # Errors
/// `not_found`, or `invalid_field` if the prefix is ambiguous.
pub fn find(state: &State, project: &Project, prefix: &str) -> Result<Operation> {
    project.known(state)?;
    let (whole, lower_case) = (prefix.parse::<Uuid>().ok(), prefix.to_ascii_lowercase());
    let is_match =
        |id: Uuid| whole.map_or_else(|| id.to_string().starts_with(&lower_case), |whole| whole == id);
    let mut matches = select(state, ProgressView::default(), &is_match);
    matches.retain(|found| is_visible(state, found, project));
    if matches.len() > 1 {
        return Err(ambiguous(
            prefix,
            &matches.iter().map(|found| found.operation.id.to_string()).collect::<Vec<_>>(),
        ));
    }
    matches.pop().map(|found| found.operation).ok_or_else(|| Failure::not_found(Kind::Operation, prefix))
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
pub fn list(state: &State, project: &Project, query: &OperationListQuery) -> Result<Vec<Rendered>> {
    let name = project.known(state)?;
    let kinds: Vec<_> = OperationKind::ALL.iter().map(|kind| kind.as_str()).collect();
    if let Some(kind) = query.kind.as_deref().filter(|kind| !kinds.contains(kind)) {
        let kinds = kinds.join(", ");
        return Err(Failure::invalid_query(
            "kind",
            format!("must be a kind of operation ({kinds}), not `{kind}`"),
        ));
    }
    let node = query.node.as_deref().map(|node| {
        let unknown =
            || Failure { code: Code::InvalidQuery, ..Failure::unknown_reference("node", Kind::Node, node) };
        state.find_node(node).map(|node| node.name.as_str()).ok_or_else(unknown)
    });
    let node = node.transpose()?;
    // A name also matches the deleted VMs that had it.
    let is_on = |operation: &Operation, vm: &str| {
        operation.target.kind == "vm"
            && (operation.target.name == vm || vm.parse() == Ok(operation.target.id))
    };
    let mut matches = select(state, ProgressView::default(), &|_| true);
    matches.retain(|found| {
        let operation = &found.operation;
        // A backup belongs to the project that requested it, whichever VMs it saves.
        let has_no_project =
            found.is_cluster_wide && !state.operations.contains_key(&OperationId(operation.id));
        is_visible(state, found, project)
            && (operation.project == name || query.all_projects || has_no_project)
            && query.state.is_none_or(|state| operation.state == state)
            && query.kind.as_deref().is_none_or(|kind| operation.kind == kind)
            && query.vm.as_deref().is_none_or(|vm| is_on(operation, state.local_name(vm)))
            && node.is_none_or(|node| operation.node.as_deref() == Some(node))
    });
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
) -> Result<(Uuid, Accepted)> {
    intent.require(AccessRole::Operator)?;
    // Only the current state shows that a prefix is unique.
    let current = app.raft.read(READ_TIMEOUT.min(intent.timeout)).await?;
    let Operation { id, kind, project, .. } = find(&current.state, &intent.project, prefix)?;
    let mut intent = intent.clone();
    if kind == OperationKind::SiteApplication.as_str() {
        intent.project = intent.project.of_record(&project);
    }
    let accepted =
        perform(&app.raft, &intent, Basis::Fresh, |state| cancellation(state, &intent, id, body)).await?;
    Ok((id, accepted))
}

fn cancellation(state: &State, intent: &Intent, id: Uuid, body: CancelOperation) -> Result<Command> {
    let (operation, expected, CancelOperation { force, damaged_input }) =
        (OperationId(id), intent.expected, body);
    if state.operations.contains_key(&operation) {
        return Ok(Command::CancelOperation(command::CancelOperation {
            operation,
            force,
            damaged_input,
            expected,
        }));
    }
    let found = find(state, &intent.project, &id.to_string())?;
    if let Some(expected) = expected.filter(|expected| expected.0 != found.revision) {
        return Err(Reason::RevisionMismatch { expected, actual: Revision(found.revision) }.into());
    }
    if found.state != OperationState::Running {
        return Err(Reason::WrongState {
            message: codes::operation_finished(&operation, &found.state.as_str()),
        }
        .into());
    }
    match state.workflows.running.values().find(|it| it.id == operation) {
        Some(workflow) => workflows::cancel(state, intent, workflow),
        None if found.kind == OperationKind::Download.as_str() => downloads::cancel(state, intent, id),
        None => site_restores::cancel(state, intent, id),
    }
}

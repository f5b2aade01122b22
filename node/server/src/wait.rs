//! Gives every response with status 202 the header `Holm-Wait`: the path of its operation, or that of a wait for its route's goal.
//! A read gets that header for the goal in its `Holm-Goal`.

use std::sync::Arc;

use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use holm_api::Code;
use holm_api::header::{GOAL, WAIT};
use holm_model::reply::Done;
use holm_model::version::Feature;
use holm_model::vm::WantPower;
use holm_model::workflow::Task;
use holm_model::{ClusterId, Outcome, Revision, State, VmId, VolumeId};
use holm_node_base::access::route_policy::Wait;
use holm_node_base::app::App;
use holm_node_ops::Failure;
use holm_node_ops::waits::{Goal, VmGoal, token};
use holm_raft::Published;
use uuid::Uuid;

const OPERATIONS: &str = "/v1/operations/";

/// The work behind a response. It travels in the response's extensions.
#[derive(Clone)]
pub enum Pending {
    Operation(Uuid),
    /// A write whose goal depends on the body of the request.
    Goal(Revision, Goal),
    /// A write, and a state that contains it. A repeated request has the same [`Done`].
    Write(Done, Arc<Published>),
    /// A request about a VM that the top passed to its cell.
    Relayed(ClusterId, VmId),
}

/// The function that completes the response to `request`.
pub fn completion<'a>(app: &'a App, request: &Request) -> impl FnOnce(Response) -> Response + use<'a> {
    let route = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let route = route.filter(|it| it.starts_with("/v1/"));
    let rule = route.and_then(|it| app.routes.get(request.method().as_str(), it)).map(|policy| policy.wait);
    let goal = request.headers().get(GOAL).filter(|_| request.method().is_safe());
    let named =
        goal.map(|goal| (String::from_utf8_lossy(goal.as_bytes()).into_owned(), request.uri().clone()));
    move |mut response: Response| {
        let pending = response.extensions_mut().remove::<Pending>();
        let path = match (rule, response.status(), named) {
            (Some(rule), StatusCode::ACCEPTED, _) => {
                path(rule, pending, &response).unwrap_or_else(|| wait(Revision::default(), Goal::Unknown))
            }
            // The cell sets the header for a read that is relayed to it.
            (Some(rule), StatusCode::OK, Some((goal, uri))) if rule != Wait::AtOnce => {
                match of_read(&app.raft.state().state, rule, &goal, uri.path()) {
                    Some(path) => path,
                    None => return unknown_goal(&goal).into_response(),
                }
            }
            _ => return response,
        };
        response.headers_mut().insert(WAIT, HeaderValue::from_str(&path).expect("the path is visible ASCII"));
        response
    }
}

fn unknown_goal(goal: &str) -> Failure {
    Failure::new(Code::InvalidHeader, format!("Holm-Goal: `{goal}` is not a goal of this record"))
        .hint("name a VM or a volume by its id, and use a goal that /openapi.json lists and that has been requested")
}

fn of_read(state: &State, rule: Wait, goal: &str, path: &str) -> Option<String> {
    let id = || path.rsplit('/').next()?.parse::<Uuid>().ok();
    let goal = match (rule, goal) {
        (Wait::OfVm, _) => Goal::Vm(VmId(id()?), VmGoal::named(goal)?),
        (Wait::OfVolume, "deleted") => Goal::VolumeGone(VolumeId(id()?)),
        (Wait::OfAccess, "keys") => Goal::Keys,
        (Wait::OfAccess, "rotated") => Goal::Workflow(Task::KeyRotation),
        (Wait::OfTop, "rotated") => Goal::TopSecret,
        (Wait::Reboot, "ended") => Goal::Workflow(Task::RollingReboot(state.reboot.as_ref()?.began)),
        (Wait::Upgrade, "ended") => Goal::Workflow(Task::Upgrade(state.upgrade.as_ref()?.id)),
        _ => return None,
    };
    let latest = state.workflows.all().filter(|it| goal == Goal::Workflow(it.task)).max_by_key(|it| it.began);
    // These goals would be reached at once, although nobody has requested them.
    let is_unrequested = match goal {
        Goal::Vm(vm, VmGoal::Protected) => {
            state.vms.get(&vm).is_some_and(|vm| !vm.spec.policies.is_replicated)
        }
        Goal::Workflow(Task::KeyRotation) => latest.is_none() && state.supports(Feature::LastSteps),
        _ => false,
    };
    let path = latest.map_or_else(|| wait(Revision::default(), goal), |it| format!("{OPERATIONS}{}", it.id));
    (!is_unrequested).then_some(path)
}

fn wait(revision: Revision, goal: Goal) -> String {
    format!("/v1/waits/{}", token(revision, goal))
}

fn path(rule: Wait, pending: Option<Pending>, response: &Response) -> Option<String> {
    let text = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
    // Another node has responded. Earlier releases name their operations only in `Location`.
    let theirs = text(WAIT).or_else(|| text("location").filter(|path| path.starts_with(OPERATIONS)));
    match (pending, rule) {
        (Some(Pending::Operation(id)), _) => Some(format!("{OPERATIONS}{id}")),
        (Some(Pending::Write(done, published)), rule) => of_write(&published.state, &done, rule),
        (Some(Pending::Goal(revision, goal)), _) => Some(wait(revision, goal)),
        // Only the cell's own wait has the setting that the request changed.
        (Some(Pending::Relayed(_, vm)), Wait::Vm(goal))
            if goal != VmGoal::Reconfigured || theirs.is_none() =>
        {
            Some(wait(Revision::default(), Goal::Vm(vm, goal)))
        }
        (Some(Pending::Relayed(..)), Wait::Recorded) => Some(wait(Revision::default(), Goal::Done)),
        (Some(Pending::Relayed(cell, _)), _) => theirs.map(|path| format!("{path}?cell={cell}")),
        (None, _) => theirs.map(str::to_owned),
    }
}

fn of_write(state: &State, done: &Done, rule: Wait) -> Option<String> {
    let goal = goal(state, &done.outcome, rule);
    let task = if let Some(Goal::Workflow(task)) = goal { Some(task) } else { None };
    let operation = match done.outcome {
        Outcome::Operation(id) => Some(id),
        _ => state.workflows.of_entry(done.revision, task).map(|workflow| workflow.id),
    };
    operation.map(|id| format!("{OPERATIONS}{id}")).or_else(|| goal.map(|goal| wait(done.revision, goal)))
}

fn of_new_vm(state: &State, id: VmId) -> VmGoal {
    // A VM with an operation gets its disks later.
    match state.vms.get(&id).filter(|vm| vm.operation.is_none()) {
        // Any node must be able to read the token, and 0.5.0 lacks this goal.
        Some(vm) if vm.spec.policies.is_replicated && state.supports(Feature::ProtectedGoal) => {
            VmGoal::Protected
        }
        Some(vm) if vm.power.want == WantPower::On => VmGoal::Running,
        // A top does not record whether the VM has two copies.
        None if state.cells.vms().get(&id).is_some() && state.supports(Feature::ProtectedGoal) => {
            VmGoal::Protected
        }
        _ => VmGoal::Settled,
    }
}

fn goal(state: &State, outcome: &Outcome, rule: Wait) -> Option<Goal> {
    Some(match (rule, outcome) {
        (Wait::Recorded, _) => Goal::Done,
        (Wait::Batch, _) => Goal::Batch,
        (Wait::Trashed, _) => Goal::Trashed,
        (Wait::TrashEmptied, _) => Goal::TrashEmptied,
        (Wait::Shutdown, _) => Goal::Workflow(Task::Shutdown),
        (Wait::KeyRotation, _) => Goal::Workflow(Task::KeyRotation),
        (Wait::SiteApplication, _) => Goal::Workflow(Task::SiteApplication),
        (Wait::Create, _) => match goal(state, outcome, Wait::Vm(VmGoal::Settled))? {
            Goal::Vm(vm, _) => Goal::Vm(vm, of_new_vm(state, vm)),
            batch => batch,
        },
        (Wait::Vm(goal), &Outcome::Vm(vm)) => Goal::Vm(vm, goal),
        (Wait::Vm(goal), Outcome::Vms { created, refused }) => match created[..] {
            [vm] if refused.is_empty() => Goal::Vm(vm, goal),
            _ => Goal::Batch,
        },
        (Wait::Drain, &Outcome::Node(node)) => Goal::Workflow(Task::Drain(node)),
        (Wait::Reboot, _) => Goal::Workflow(Task::RollingReboot(state.reboot.as_ref()?.began)),
        (Wait::Upgrade, _) => Goal::Workflow(Task::Upgrade(state.upgrade.as_ref()?.id)),
        (Wait::Move, &Outcome::Vm(vm)) => {
            let record = state.cells.vms().get(&vm)?;
            Goal::Workflow(Task::Move {
                vm,
                to: record.moving.as_ref().map(|moving| moving.to).or(record.cell)?,
            })
        }
        (Wait::FromTrash, &Outcome::Volume(id)) => Goal::VolumesRestored(id),
        (Wait::Ready, &Outcome::Volume(id)) => Goal::VolumeReady(id),
        (Wait::Ready, &Outcome::Node(id)) => Goal::StorageAccepted(id),
        (Wait::Removed, &Outcome::Volume(id)) => Goal::VolumeGone(id),
        (Wait::Removed, &Outcome::Snapshot(id)) => Goal::SnapshotGone(id),
        _ => return None,
    })
}

//! Gives every response with status 202 the header `Holm-Wait`: the path of its operation, or that of a wait for its route's goal.

use std::sync::Arc;

use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::Response;
use holm_api::header::WAIT;
use holm_model::reply::Done;
use holm_model::vm::WantPower;
use holm_model::workflow::Task;
use holm_model::{ClusterId, Outcome, Revision, State, VmId};
use holm_raft::Published;
use uuid::Uuid;

use crate::ops::waits::{Goal, System, VmGoal, token};

const OPERATIONS: &str = "/v1/operations/";

/// The collections whose records end with the write that deletes them.
const DELETED_AT_ONCE: &[&str] = &[
    "access-tokens",
    "aggregates",
    "alert-targets",
    "backup-repositories",
    "backup-schedules",
    "backups",
    "cells",
    "empty-networks",
    "flavors",
    "images",
    "join-tokens",
    "keypairs",
    "networks",
    "nodes",
    "people",
    "projects",
    "queued-images",
    "security-groups",
    "server-groups",
    "sites",
    "top",
];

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

/// How a route without an operation in its response finds its goal.
pub enum Rule {
    Fixed(Goal),
    Vm(VmGoal),
    Create,
    Drain,
    Reboot,
    Upgrade,
    Move,
    FromTrash,
    /// The goal follows from the kind of the changed record.
    Ready,
    Gone,
}

pub fn rule(method: &str, route: &str) -> Option<Rule> {
    let parts: Vec<&str> = route.split('/').skip(2).filter(|part| !part.starts_with('{')).collect();
    Some(match (method, parts.as_slice()) {
        ("DELETE", [collection]) if DELETED_AT_ONCE.contains(collection) => Rule::Fixed(Goal::Done),
        ("DELETE", ["vms", "snapshot-schedule"]) => Rule::Fixed(Goal::Done),
        ("DELETE", ["vms"]) => Rule::Vm(VmGoal::Gone),
        ("DELETE", ["volumes"] | ["vms", "snapshots"]) => Rule::Gone,
        ("DELETE", ["trash"]) => Rule::Fixed(Goal::TrashEmptied),
        ("DELETE", ["orphans"]) => Rule::Fixed(Goal::Trashed),
        ("POST", ["vms", "start" | "reboot" | "resume"]) => Rule::Vm(VmGoal::Running),
        ("POST", ["vms", "stop"]) => Rule::Vm(VmGoal::Off),
        ("POST", ["vms", "pause"]) => Rule::Vm(VmGoal::Paused),
        ("POST", ["vms", "rescue"]) => Rule::Vm(VmGoal::Booted(System::Rescue)),
        ("POST", ["vms", "unrescue"]) => Rule::Vm(VmGoal::Booted(System::Own)),
        ("POST", ["vms", "reset-state"]) => Rule::Vm(VmGoal::Reported),
        ("POST", ["vms"]) => Rule::Create,
        ("POST", ["vms", "evacuate" | "eject"] | ["vms", "copies", "keep"])
        | (_, ["from-top", "vms", ..]) => Rule::Vm(VmGoal::Settled),
        (_, ["vms", "resize" | "attach" | "detach" | "interfaces"]) => Rule::Vm(VmGoal::Reconfigured),
        ("POST", ["vms", "move"]) => Rule::Move,
        ("POST", ["trash", "restore"]) => Rule::FromTrash,
        ("POST", ["volumes", "resize"] | ["nodes", "accept-storage"]) => Rule::Ready,
        // The handler names the goal.
        ("POST", ["images", "pushes"]) | (_, ["vms", "cds"]) => Rule::Fixed(Goal::Unknown),
        ("POST", ["nodes", "drain"]) | ("PUT", ["nodes", "maintenance"]) => Rule::Drain,
        ("POST", ["rebalance"]) => Rule::Fixed(Goal::Batch),
        ("POST", ["cluster", "reboot"]) => Rule::Reboot,
        ("POST", ["cluster", "release"]) => Rule::Upgrade,
        ("POST", ["cluster", "shutdown"]) => Rule::Fixed(Goal::Workflow(Task::Shutdown)),
        ("POST", ["access", "rotate"]) => Rule::Fixed(Goal::Workflow(Task::KeyRotation)),
        ("POST", ["sites"]) => Rule::Fixed(Goal::Workflow(Task::SiteApplication)),
        _ => return None,
    })
}

/// The function that completes the response to `request`.
pub fn completion(request: &Request) -> impl FnOnce(Response) -> Response + use<> {
    let (method, route) = (request.method().clone(), request.extensions().get::<MatchedPath>().cloned());
    move |mut response: Response| {
        let pending = response.extensions_mut().remove::<Pending>();
        if let Some(route) = route
            .filter(|route| response.status() == StatusCode::ACCEPTED && route.as_str().starts_with("/v1/"))
        {
            let path = path(&method, route.as_str(), pending, &response)
                .unwrap_or_else(|| wait(Revision::default(), Goal::Unknown));
            response
                .headers_mut()
                .insert(WAIT, HeaderValue::from_str(&path).expect("the path is visible ASCII"));
        }
        response
    }
}

fn wait(revision: Revision, goal: Goal) -> String {
    format!("/v1/waits/{}", token(revision, goal))
}

fn path(method: &Method, route: &str, pending: Option<Pending>, response: &Response) -> Option<String> {
    let text = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
    // Another node has responded. Earlier releases name their operations only in `Location`.
    let theirs = text(WAIT).or_else(|| text("location").filter(|path| path.starts_with(OPERATIONS)));
    match (pending, rule(method.as_str(), route)) {
        (Some(Pending::Operation(id)), _) => Some(format!("{OPERATIONS}{id}")),
        (Some(Pending::Write(done, published)), rule) => of_write(&published.state, &done, rule),
        (Some(Pending::Goal(revision, goal)), _) => Some(wait(revision, goal)),
        // Only the cell's own wait has the setting that the request changed.
        (Some(Pending::Relayed(_, vm)), Some(Rule::Vm(goal)))
            if goal != VmGoal::Reconfigured || theirs.is_none() =>
        {
            Some(wait(Revision::default(), Goal::Vm(vm, goal)))
        }
        (Some(Pending::Relayed(..)), Some(Rule::Fixed(Goal::Done))) => {
            Some(wait(Revision::default(), Goal::Done))
        }
        (Some(Pending::Relayed(cell, _)), _) => theirs.map(|path| format!("{path}?cell={cell}")),
        (None, _) => theirs.map(str::to_owned),
    }
}

fn of_write(state: &State, done: &Done, rule: Option<Rule>) -> Option<String> {
    let goal = rule.and_then(|rule| goal(state, &done.outcome, rule));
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
        Some(vm) if vm.spec.policies.is_replicated && state.version() >= 9 => VmGoal::Protected,
        Some(vm) if vm.power.want == WantPower::On => VmGoal::Running,
        _ => VmGoal::Settled,
    }
}

fn goal(state: &State, outcome: &Outcome, rule: Rule) -> Option<Goal> {
    Some(match (rule, outcome) {
        (Rule::Fixed(goal), _) => goal,
        (Rule::Create, _) => match goal(state, outcome, Rule::Vm(VmGoal::Settled))? {
            Goal::Vm(vm, _) => Goal::Vm(vm, of_new_vm(state, vm)),
            batch => batch,
        },
        (Rule::Vm(goal), &Outcome::Vm(vm)) => Goal::Vm(vm, goal),
        (Rule::Vm(goal), Outcome::Vms { created, refused }) => match created[..] {
            [vm] if refused.is_empty() => Goal::Vm(vm, goal),
            _ => Goal::Batch,
        },
        (Rule::Drain, &Outcome::Node(node)) => Goal::Workflow(Task::Drain(node)),
        (Rule::Reboot, _) => Goal::Workflow(Task::RollingReboot(state.reboot.as_ref()?.began)),
        (Rule::Upgrade, _) => Goal::Workflow(Task::Upgrade(state.upgrade.as_ref()?.id)),
        (Rule::Move, &Outcome::Vm(vm)) => {
            let record = state.cells.vms().get(&vm)?;
            Goal::Workflow(Task::Move {
                vm,
                to: record.moving.as_ref().map(|moving| moving.to).or(record.cell)?,
            })
        }
        (Rule::FromTrash, &Outcome::Volume(id)) => Goal::VolumesRestored(id),
        (Rule::Ready, &Outcome::Volume(id)) => Goal::VolumeReady(id),
        (Rule::Ready, &Outcome::Node(id)) => Goal::StorageAccepted(id),
        (Rule::Gone, &Outcome::Volume(id)) => Goal::VolumeGone(id),
        (Rule::Gone, &Outcome::Snapshot(id)) => Goal::SnapshotGone(id),
        _ => return None,
    })
}

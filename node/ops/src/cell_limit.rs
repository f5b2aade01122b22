//! The rollouts, workflows and problems of a top that a caller with a limit to cells has access to. Pure.

use holm_model::alert::{AlertKind, Subject};
use holm_model::alerts::Readings;
use holm_model::problems::{self, Problem};
use holm_model::rollout::Rollout;
use holm_model::workflow::Task;
use holm_model::{ClusterId, State};

use super::Project;

/// Whether the rollout has one of the caller's cells.
pub fn sees_rollout(state: &State, project: &Project, rollout: &Rollout) -> bool {
    !project.has_cell_limit() || rollout.targets.keys().any(|cell| project.covers(state, Some(*cell)))
}

/// Whether the rollout can only affect the caller's cells.
pub fn covers_rollout(state: &State, project: &Project, rollout: &Rollout) -> bool {
    let is_foreign =
        |cell: &ClusterId| state.cells.cells.contains_key(cell) && !project.covers(state, Some(*cell));
    !project.has_cell_limit()
        || sees_rollout(state, project, rollout)
            && rollout.follow.is_none()
            && !rollout.targets.keys().any(is_foreign)
}

/// Whether the work is entirely within the caller's cells.
pub fn covers_task(state: &State, project: &Project, task: Task) -> bool {
    match task {
        _ if !project.has_cell_limit() => true,
        Task::Move { vm, to } => {
            project.covers(state, Some(to))
                && state.cells.vms().get(&vm).is_some_and(|vm| project.sees_cell_vm(state, vm))
        }
        Task::Rollout { number, .. } => {
            state.fleet.rollouts.get(&number).is_some_and(|it| covers_rollout(state, project, it))
        }
        _ => false,
    }
}

/// The problems that the caller may see, the worst first.
pub fn visible_problems(state: &State, project: &Project, readings: &Readings) -> Vec<Problem> {
    let mut all = problems::all(state, readings);
    all.retain(|it| sees_problem(state, project, it.kind, it.subject));
    all
}

/// Every caller sees a lost quorum, because the top's data about its cells is then out of date.
pub fn sees_problem(state: &State, project: &Project, kind: AlertKind, subject: Subject) -> bool {
    let cell = match subject {
        Subject::Cell(cell) => Some(cell),
        Subject::Vm(vm) => state.cells.vms().get(&vm).and_then(holm_model::cell_vm::CellVm::site),
        Subject::Node(_) | Subject::Repository(_) | Subject::Cluster => None,
    };
    kind == AlertKind::NoQuorum || project.covers(state, cell)
}

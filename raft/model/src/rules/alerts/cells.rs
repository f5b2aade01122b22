//! The problems of cells. A top has one alert for the warnings of each cell, and one for its other problems.

use super::rollouts::Causes;
use super::verdict::Verdict;
use crate::records::alert::{AlertKind, Subject};
use crate::records::cell::Cell;
use crate::records::cell_vm::CellVm;
use crate::records::vm::VmStatus;
use crate::rules::lines::Line;
use crate::rules::names::qualified_name;
use crate::state::replicated::State;
use crate::values::codes;
use crate::values::message::Message;
use crate::values::version::Feature;

/// Most lines that one alert describes.
const LINES_MAX: usize = 5;

/// Whether a firing alert is replaced when its message changes. It sums up several problems, and must not hide a new one.
pub fn is_renewable(state: &State, kind: AlertKind) -> bool {
    matches!(kind, AlertKind::CellUnhealthy | AlertKind::CellWarning | AlertKind::NodeDegraded)
        && state.supports(Feature::CellWarnings)
        || matches!(kind, AlertKind::CellDown | AlertKind::CellNodeFault) && state.supports(Feature::Lines)
}

pub fn down(_: &State, cell: &Cell, lines: &[Line]) -> Verdict {
    let message = || match lines.iter().any(|it| !it.statement.faults.is_empty()) {
        true => codes::alert_cell_broken(&cell.name),
        false => codes::alert_cell_down(&cell.name),
    };
    match (cell.up, cell.enabled) {
        (true, _) => Verdict::Clear,
        (false, true) => Verdict::Problem(message()),
        (false, false) => Verdict::Expected(message()),
    }
}

/// A line also ends with the site's uplink, so the alert lasts until the cell reports for its nodes again.
pub fn node_faults(state: &State, cell: &Cell, lines: &[Line]) -> Verdict {
    let problems: Vec<_> = lines.iter().filter_map(|it| it.problem(state, cell)).take(LINES_MAX).collect();
    match problems.is_empty() {
        false => Verdict::Problem(codes::problem_causes(&problems)),
        true if cell.up || cell.roster().is_none() => Verdict::Clear,
        true => Verdict::Undecided,
    }
}

pub fn ignores_tokens(state: &State, cell: &Cell) -> Verdict {
    state.is_ignored_by(cell).then(|| codes::problem_cell_ignores_tokens(&cell.name)).into()
}

pub fn unhealthy(state: &State, cell: &Cell) -> Verdict {
    let Some(summary) = cell.summary.as_ref().filter(|_| cell.up) else { return Verdict::Undecided };
    let Some(problems) = &summary.problems else {
        // Earlier releases report only the number of their nodes.
        let (up, all) = (summary.nodes_up, summary.nodes);
        return (up < all).then(|| codes::problem_cell_nodes_down(&cell.name, &up, &all)).into();
    };
    let failing = named(state, &problems.headlines, problems.failing);
    (problems.failing > 0).then(|| codes::problem_of_cell(&cell.name, &failing)).into()
}

/// `returned` is the address of a machine that was replaced.
pub fn warnings(state: &State, cell: &Cell, returned: Option<&String>) -> Verdict {
    match (
        returned.map(|address| codes::problem_replaced_machine(&cell.name, address)),
        own_warnings(state, cell),
    ) {
        (Some(machine), Verdict::Problem(own)) => {
            Verdict::Problem(codes::problem_causes(&vec![machine, own]))
        }
        (Some(machine), _) => Verdict::Problem(machine),
        (None, own) => own,
    }
}

fn own_warnings(state: &State, cell: &Cell) -> Verdict {
    let Some(problems) = cell.summary.as_ref().filter(|_| cell.up).and_then(|it| it.problems.as_ref()) else {
        return Verdict::Undecided;
    };
    let headlines = problems.headlines.get(problems.failing as usize..).unwrap_or_default();
    match problems.warnings {
        0 if problems.nodes_down.is_empty() => Verdict::Clear,
        // The warnings of a node that is down are unknown.
        0 => Verdict::Undecided,
        count => Verdict::Problem(codes::problem_cell_warnings(&cell.name, &named(state, headlines, count))),
    }
}

/// The failed VMs that no cell lists as a problem, because they have no cell or it runs an early release.
pub fn failed_vms(state: &State) -> Causes {
    let is_listed = |vm: &CellVm| {
        vm.cell.and_then(|id| state.cells.cells.get(&id)?.summary.as_ref()?.problems.as_ref()).is_some()
    };
    let failed = state.cells.vms().values().filter(|vm| vm.status == VmStatus::Error && !is_listed(vm));
    causes(failed, |name, cause| codes::alert_vm_failed(name, cause))
}

/// The VMs that no cell accepts so far.
pub fn waiting_vms(state: &State) -> Causes {
    let waits = |vm: &&CellVm| vm.status == VmStatus::Build && vm.cell.is_none() && vm.fault.is_some();
    causes(state.cells.vms().values().filter(waits), |name, cause| codes::problem_vm_waits(name, cause))
}

fn causes<'a>(
    vms: impl Iterator<Item = &'a CellVm>,
    problem: impl Fn(&Message, &Message) -> Message,
) -> Causes {
    let entry = |vm: &CellVm| {
        let cause = vm.fault.as_deref().cloned().unwrap_or_else(codes::cause_unknown);
        (Subject::Vm(vm.id), vec![problem(&qualified_name(vm.project(), vm.name()).into(), &cause)])
    };
    vms.map(entry).collect()
}

/// The headlines of `count` problems, and the number of those that the report has no headline for.
fn named(state: &State, headlines: &[String], count: u32) -> Vec<Message> {
    let mut named: Vec<Message> =
        headlines.iter().take(count as usize).map(|it| it.as_str().into()).collect();
    let unnamed = count as usize - named.len();
    if unnamed > 0 && state.supports(Feature::CellWarnings) {
        named.push(codes::problem_unnamed(&unnamed));
    }
    named
}

//! Explains the placement of a VM in a cell.

use std::cmp::Reverse;

use holm_api as api;
use holm_model::cell_vm::CellVm;
use holm_model::vm::VmStatus;
use holm_model::{self as model, State};
use holm_wording::Worded;

use crate::{Project, timestamp};

/// The way of a VM of a cell: requested, cell chosen, host chosen as the cell says by `decision`, and its present status.
/// The times come from the clocks of two clusters, so they must not decide the order.
pub fn steps(state: &State, vm: &CellVm, decision: Option<&api::Decision>) -> Vec<api::Step> {
    let step = |at: model::Timestamp, what: String| api::Step { at: timestamp(at), what };
    let cell = vm.cell.and_then(|cell| state.cells.cells.get(&cell)).map_or("?", |cell| cell.name.as_str());
    let mut steps = vec![match vm.chosen_at.is_some() || vm.cell.is_none() {
        true => step(vm.created_at, "requested".to_owned()),
        false => step(vm.created_at, format!("created in cell {cell}")),
    }];
    steps.extend(vm.chosen_at.map(|at| step(at, format!("cell {cell} chosen"))));
    let chosen = decision.and_then(|made| Some((made.at.clone(), made.chosen.as_ref()?)));
    steps.extend(chosen.map(|(at, node)| api::Step { at, what: format!("node {node} chosen") }));
    if vm.is_built() || vm.status != VmStatus::Build {
        steps.push(step(vm.updated_at, vm.status.to_string()));
    }
    steps
}

/// Explains a dry run, whose VM exists only in `state`. The cell that would get it counts as chosen.
pub fn preview(state: &State, project: &Project, vm: &CellVm, now: model::Timestamp) -> api::Explanation {
    let scores =
        holm_sched::cells::judge(state, vm, now).filter_map(|(cell, score)| Some((cell, score.ok()?)));
    let best = scores.max_by_key(|(cell, score)| (*score, Reverse(cell.id))).map(|(cell, _)| &cell.name);
    let fails = vm.request.as_ref().is_some_and(|request| request.demands.fail);
    let summary = match best {
        Some(cell) => format!("would be sent to cell {cell}"),
        None if fails => "would end in ERROR, because no cell fits".to_owned(),
        None => "would wait, because no cell fits".to_owned(),
    };
    let mut explanation =
        api::Explanation { summary, dry_run: true, ..explain_cell_vm(state, project, vm, now) };
    for verdict in &mut explanation.cells {
        verdict.chosen = best == Some(&verdict.cell);
    }
    explanation
}

/// Explains where a VM that no cell has built yet can go.
pub fn explain_cell_vm(
    state: &State,
    project: &Project,
    vm: &CellVm,
    now: model::Timestamp,
) -> api::Explanation {
    let judged =
        holm_sched::cells::judge(state, vm, now).filter(|(cell, _)| project.covers(state, Some(cell.id)));
    let cells: Vec<api::CellVerdict> = judged
        .map(|(cell, verdict)| {
            let chosen = vm.cell == Some(cell.id);
            let refusal = verdict.err().filter(|_| !chosen);
            api::CellVerdict {
                cell: cell.name.clone(),
                chosen,
                by: refusal.as_ref().map(|refusal| refusal.by.to_owned()),
                message: refusal.map(|refusal| refusal.message.worded()),
            }
        })
        .collect();
    let fits = cells.iter().filter(|cell| cell.by.is_none()).count();
    let summary = match (cells.iter().find(|cell| cell.chosen), &vm.fault) {
        (Some(cell), Some(fault)) => format!("being handed over to cell {}: {}", cell.cell, fault.worded()),
        (Some(cell), None) => format!("being handed over to cell {}", cell.cell),
        (None, Some(fault)) if vm.status == VmStatus::Error => {
            format!(
                "not placed in a cell: {}. Start the VM to try again ({fits} of {} cells fit now)",
                fault.worded(),
                cells.len()
            )
        }
        (None, _) => format!("waiting for a cell. {fits} of {} cells fit now", cells.len()),
    };
    api::Explanation {
        vm: vm.name().to_owned(),
        vm_id: vm.id.0,
        status: vm.status,
        task_state: vm.task_state,
        node: None,
        summary,
        cells,
        steps: steps(state, vm, None),
        hosts: Vec::new(),
        decision: None,
        eviction: None,
        advice: Vec::new(),
        migration: None,
        placements: Vec::new(),
        refused: Vec::new(),
        warnings: Vec::new(),
        dry_run: false,
    }
}

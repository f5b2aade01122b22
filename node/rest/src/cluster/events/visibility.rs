//! The events that a caller with a limit to a project or to cells may see.

use holm_model::{ClusterId, Event, ImageId, Kind, State, VmId};
use holm_node_ops::Project;
use holm_node_ops::cell_limit::{covers_rollout, sees_rollout};
use holm_node_ops::images::download::is_withheld;
use holm_wording::Worded;

pub fn sees(project: &Project, state: &State, event: &Event) -> bool {
    (!project.is_only() || is_for_project(project.name(), state, event))
        && (!project.has_cell_limit() || is_for_cells(project, state, event))
}

fn is_for_project(project: &str, state: &State, event: &Event) -> bool {
    // Events of clusters before version 4 do not tell their project.
    let owner = event.project.as_ref().or_else(|| state.project_of(event.kind, &event.id));
    event.kind == Kind::Flavor || owner.is_some_and(|owner| owner == project)
}

fn is_for_cells(project: &Project, state: &State, event: &Event) -> bool {
    // A message can name other cells.
    let is_plain = || event.message.worded().is_empty();
    match event.kind {
        Kind::Flavor | Kind::Keypair | Kind::Project => true,
        Kind::Image => {
            let image = event.id.parse::<ImageId>().ok().and_then(|id| state.images.get(&id));
            image.is_some_and(|image| !is_withheld(state, project, image)) && is_plain()
        }
        Kind::Cell => project.covers(state, event.id.parse::<ClusterId>().ok()),
        Kind::Vm if event.cell.is_some() => project.covers(state, event.cell),
        // The VM had no cell yet, or the cluster had an earlier version.
        Kind::Vm => {
            let vm = event.id.parse::<VmId>().ok().and_then(|id| state.cells.vms().get(&id));
            vm.is_some_and(|vm| project.covers(state, vm.site())) && is_plain()
        }
        Kind::Rollout => {
            let rollout = event.id.parse::<u32>().ok().and_then(|number| state.fleet.rollouts.get(&number));
            rollout.is_some_and(|it| {
                covers_rollout(state, project, it) || sees_rollout(state, project, it) && is_plain()
            })
        }
        _ => false,
    }
}

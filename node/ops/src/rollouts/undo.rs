//! The top's side of an undo: it collects the plans of the cells, and begins only if they have no obstacles.

use std::collections::BTreeMap;

use futures::StreamExt;
use holm_api::rollout::{CellPlan, RolloutPlan, UndoRollout};
use holm_api::{Cluster, Code, text};
use holm_model::command::RolloutChange;
use holm_model::rollout::Rollout;
use holm_model::rollouts::overtaken_by;
use holm_model::site::Stage;
use holm_model::version::Feature;
use holm_model::{ClusterId, State, wanted};
use holm_node_base::app::App;
use holm_node_cells::client::{CellClient, RequestError};
use holm_node_cells::exchange::{UNDO_PLAN, UndoQuery};
use holm_wording::Worded;

use super::approvals::of_missed_rollout;
use super::lookup::find_to_change;
use super::orders::Stored;
use super::visits::{risk_in_old_cell, ticket};
use super::wording::{AHEAD, named_cells};
use super::{PLANS_AT_ONCE, ask_for_plan, cell_plan, change, read_as_administrator};
use crate::sites::order::unpack;
use crate::{Accepted, Failure, Intent, Result, run_blocking};

fn refuse_update(rollout: &Rollout) -> Result<()> {
    if rollout.site != holm_model::rollout::UPDATES {
        return Ok(());
    }
    Err(Failure::new(
        Code::WrongState,
        "an update cannot be undone. Only a kernel that fails its trial is rolled back",
    )
    .hint(format!("to spare the remaining cells, run `holm rollout cancel {}`", rollout.number)))
}

pub async fn plan(app: &App, intent: &Intent, name: &str, body: UndoRollout) -> Result<RolloutPlan> {
    holm_node_base::audit::notes::dry_run();
    let state = read_as_administrator(app, intent).await?;
    let rollout = find_to_change(&state, intent, name)?;
    refuse_update(rollout)?;
    if rollout.is_for_hosts() {
        return Err(Failure::new(
            Code::WrongState,
            holm_model::codes::rollout_of_hosts_not_undone(&rollout.number).worded(),
        ));
    }
    if let Some(later) = overtaken_by(&state, rollout) {
        return Err(Failure::new(
            Code::WrongState,
            holm_model::codes::rollout_overtaken(&rollout.number, &later).worded(),
        ));
    }
    ask_cells(app, &state, rollout, body).await
}

pub async fn start(app: &App, intent: &Intent, name: &str, body: UndoRollout) -> Result<Accepted> {
    let state = read_as_administrator(app, intent).await?;
    let rollout = find_to_change(&state, intent, name)?;
    refuse_update(rollout)?;
    // Apply refuses the other cases, or repeats its reply to an earlier attempt of this request.
    if !body.ignore_plan
        && !rollout.is_undo
        && !rollout.is_for_hosts()
        && overtaken_by(&state, rollout).is_none()
    {
        refuse_obstacles(&ask_cells(app, &state, rollout, body).await?)?;
    }
    let undo = RolloutChange::Undo { is_urgent: body.now, accepts_data_loss: body.accept_data_loss };
    change(app, intent, &rollout.number.to_string(), undo).await
}

/// The request for one cell's plan. None if there is nothing to undo in the cell.
pub fn query(state: &State, rollout: &Rollout, cell: ClusterId, body: &UndoRollout) -> Option<UndoQuery> {
    let is_undone = rollout.is_undo && rollout.leaves_out(rollout.targets.get(&cell)?);
    Some(UndoQuery {
        ticket: ticket(state, cell, rollout).filter(|_| !is_undone)?,
        site: rollout.site.clone(),
        accepts_data_loss: body.accept_data_loss || rollout.accepts_data_loss,
        approved_at: None,
        age_ms: None,
        has_succeeded: !rollout.is_undo && rollout.targets.get(&cell)?.progress.stage == Stage::Succeeded,
        of_missed_rollout: Default::default(),
    })
}

pub fn refuse_obstacles(plan: &RolloutPlan) -> Result<()> {
    let blocked: Vec<_> =
        plan.cells.iter().filter_map(|it| Some((&it.cell, it.obstacles().into_iter().next()?))).collect();
    let Some((cell, obstacle)) = blocked.first() else { return Ok(()) };
    let (count, obstacle) = (
        text::count(blocked.len(), "cell"),
        obstacle.replace("--in-cell CELL ", &format!("--in-cell {cell} ")),
    );
    let detail = format!("the undo was not started, because {count} would fail. In cell {cell}, {obstacle}");
    Err(Failure::new(Code::WrongState, detail)
        .hint("--dry-run shows all obstacles. To undo the rollout in the other cells, add --ignore-plan"))
}

async fn ask_cells(app: &App, state: &State, rollout: &Rollout, body: UndoRollout) -> Result<RolloutPlan> {
    let order = rollout.order.clone();
    let stored = run_blocking(move || unpack::<Stored>(&order)).await??;
    let (mut asked, mut cells) = (Vec::new(), Vec::new());
    for (&id, target) in &rollout.targets {
        let Some(cell) = state.cells.cells.get(&id) else { continue };
        let (name, wave, is_up) = (cell.name.clone(), target.wave, cell.up);
        if wanted::is_ahead_of(state, id, rollout) {
            cells.push(CellPlan { cell: name, wave, problem: Some(AHEAD.to_owned()), ..CellPlan::default() });
            continue;
        }
        let Some(query) = query(state, rollout, id, &body) else { continue };
        let query = UndoQuery {
            approved_at: stored.approved_at(id),
            age_ms: Some(app.raft.now().since_ms(rollout.started_at)),
            of_missed_rollout: of_missed_rollout(state, id, rollout, &stored)?,
            ..query
        };
        let risk = risk_in_old_cell(state, rollout, stored.options).filter(|_| !query.accepts_data_loss);
        let (client, project) = (CellClient::new(app, id), rollout.project.clone());
        let has_window = !body.now && !rollout.is_urgent && stored.window_of(id)?.is_some();
        asked.push(async move {
            match ask_for_plan(&client, is_up, &project, UNDO_PLAN, &query).await {
                Err(RequestError::Refused(problem)) if problem.code == Code::NoSuchRoute => {
                    CellPlan { cell: name, wave, problem: risk, ..CellPlan::default() }
                }
                Ok(mut plan) if has_window && !plan.changes.is_empty() => {
                    let cluster = client.find::<Cluster>("/v1/cluster").await.ok().flatten();
                    plan.warnings.extend(expiry_warning(cluster.map(|it| it.version)));
                    cell_plan(name, wave, Ok(plan))
                }
                planned => cell_plan(name, wave, planned),
            }
        });
    }
    let planned: Vec<CellPlan> = futures::stream::iter(asked).buffer_unordered(PLANS_AT_ONCE).collect().await;
    cells.extend(planned);
    let copies = state.fleet.rollouts.values().filter(|it| it.copy_of == Some(rollout.number) && !it.is_undo);
    let warnings = copies.map(|copy| {
        let names: Vec<&str> = copy.targets.values().map(|it| it.name.as_str()).collect();
        format!(
            "{} has followed this rollout, and keeps the file until you run `holm rollout undo {}`",
            named_cells(&names),
            copy.number
        )
    });
    let warnings = warnings.chain(unplanned_warning(&cells)).chain(missed_warnings(state, rollout)).collect();
    Ok(RolloutPlan::new(rollout.site.clone(), cells, warnings))
}

/// For a cell that waits for its window. `version` is its cluster version, if that is known.
fn expiry_warning(version: Option<u32>) -> Option<String> {
    let needed = Feature::TrashHolds.version();
    version.is_none_or(|it| it < needed).then(|| {
        format!(
            "before cluster version {needed}, the earlier disks can expire while the undo waits for its window. Repeat the \
             undo with --now, or raise the time of the cell's trash"
        )
    })
}

/// The plan of such a cell does not show its final state.
fn missed_warnings(state: &State, undone: &Rollout) -> Vec<String> {
    let mut cells: BTreeMap<u32, Vec<&str>> = BTreeMap::new();
    for cell in undone.targets.keys() {
        if let Some((missed, target)) = wanted::after_undo(state, *cell, undone.file(), undone.number) {
            cells.entry(missed.number).or_default().push(&target.name);
        }
    }
    let warning = |(number, names): (u32, Vec<&str>)| {
        format!(
            "rollout {number} follows the undo in {}, where it was missed. It can rebuild, replace or prune VMs as its options \
             allow, and this plan does not show those changes",
            named_cells(&names)
        )
    };
    cells.into_iter().map(warning).collect()
}

/// Names the cells that will undo the rollout without a plan.
fn unplanned_warning(cells: &[CellPlan]) -> Option<String> {
    let unplanned = cells.iter().filter(|it| it.plan.is_none() && it.problem.is_none());
    let mut names: Vec<&str> = unplanned.map(|it| it.cell.as_str()).collect();
    names.sort_unstable();
    (!names.is_empty()).then(|| {
        format!(
            "Holm 0.4.0 cannot plan the undo in {}. It deletes the VMs that the rollout created, and takes no disks from the trash",
            named_cells(&names)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cell_that_may_not_hold_its_disks_gets_a_warning() {
        assert_eq!([None, Some(8), Some(9)].map(|it| expiry_warning(it).is_some()), [true, true, false]);
    }

    #[test]
    fn cell_that_cannot_plan_gets_a_warning() {
        let old = CellPlan { cell: "old".to_owned(), ..CellPlan::default() };
        let away = CellPlan { is_away: true, problem: Some("away".to_owned()), ..CellPlan::default() };
        assert!(old.obstacles().is_empty());
        assert!(unplanned_warning(&[old, away.clone()]).unwrap().contains("in cell old."));
        assert_eq!(unplanned_warning(&[away]), None);
    }
}

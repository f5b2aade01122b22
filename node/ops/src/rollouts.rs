//! The requests about rollouts, labels of cells and pushes of images. `holm_node_background::rollouts` does the work.

pub mod absences;
mod approvals;
pub mod hosts;
mod lookup;
pub mod orders;
pub mod problems;
pub mod pushes;
pub mod request;
pub mod undo;
pub mod variables;
pub mod visits;
pub mod waiting;
mod wording;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use holm_api::rollout::{self as api, CellPlan, CellSite, LabelCell, RolloutPlan, StartRollout};
use holm_api::site::SitePlan;
use holm_api::{Code, Problem};
use holm_model::access::AccessRole;
use holm_model::command::{FleetChange, RolloutChange};
use holm_model::reply::Kind;
use holm_model::rollout::{Proof, Rollout, is_for_hosts};
use holm_model::site::Stage;
use holm_model::version::Feature;
use holm_model::{ClusterId, Revision, State, wanted};
use holm_node_base::app::App;
use holm_node_cells::client::{CellClient, RequestError, is_final};
use holm_node_cells::exchange::SITE_PLAN;
use serde::Serialize;
use uuid::Uuid;

pub use self::lookup::find;
use self::lookup::{confined, find_to_change};
use self::request::Checked;
use super::cell_limit::covers_rollout;
use super::sites::command;
use super::waits::{Goal, token};
use super::{
    Accepted, Basis, Intent, Project, READ_TIMEOUT, Result, cells, perform, run_blocking, timestamp,
};
use crate::require_feature;

const PLANS_AT_ONCE: usize = 32;
const PLAN_TIMEOUT: Duration = Duration::from_secs(30);

type Planned = std::result::Result<SitePlan, RequestError>;

async fn read_as_administrator(app: &App, intent: &Intent) -> Result<State> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    Ok(app.raft.read(READ_TIMEOUT).await?.state.clone())
}

async fn check(
    app: &App,
    intent: &Intent,
    body: &StartRollout,
    keeps_orders: bool,
) -> Result<(State, Checked)> {
    let state = read_as_administrator(app, intent).await?;
    intent.project.known(&state)?;
    if body.follow {
        let allowed = intent.caller.require_all_cells("a rollout that follows its selector");
        allowed.map_err(|failure| failure.hint("start it without --follow"))?;
    }
    let (project, body) = (intent.project.clone(), body.clone());
    run_blocking(move || request::check(&state, &project, &body, keeps_orders).map(|it| (state, it))).await?
}

/// Asks each cell for its own plan.
pub async fn plan(app: &App, intent: &Intent, body: &StartRollout) -> Result<RolloutPlan> {
    holm_node_base::audit::notes::dry_run();
    let (state, Checked { site, cells, warnings, .. }) = check(app, intent, body, true).await?;
    let project: Arc<str> = intent.project.name().into();
    let mut asked = Vec::new();
    for (id, wave, order) in cells {
        let (cell, client, project) =
            (state.cells.cells[&id].clone(), CellClient::new(app, id), project.clone());
        asked.push(async move {
            let planned = ask_for_plan(&client, cell.up, &project, SITE_PLAN, &order).await;
            cell_plan(cell.name, wave, planned)
        });
    }
    let cells: Vec<CellPlan> = futures::stream::iter(asked).buffer_unordered(PLANS_AT_ONCE).collect().await;
    run_blocking(move || RolloutPlan::new(site, cells, warnings)).await
}

async fn ask_for_plan(
    client: &CellClient,
    is_up: bool,
    project: &str,
    path: &str,
    body: &impl Serialize,
) -> Planned {
    match is_up {
        true => client.post_for(project, path, body, PLAN_TIMEOUT).await,
        false => Err(RequestError::Unreachable("the cell is away".to_owned())),
    }
}

fn cell_plan(cell: String, wave: u32, planned: Planned) -> CellPlan {
    let (plan, is_away, problem) = match planned {
        Ok(plan) => (Some(plan), false, None),
        Err(RequestError::Refused(problem)) => (None, !is_final(&problem), Some(refusal(&problem))),
        Err(RequestError::Unreachable(why)) => (None, true, Some(why)),
    };
    CellPlan { cell, wave, plan, is_away, problem }
}

/// A cell's refusal in words.
pub fn refusal(problem: &Problem) -> String {
    match problem.code == Code::NoSuchRoute {
        true => "the cell's release of Holm has no site files. Upgrade the cell".to_owned(),
        false => problem.detail.clone(),
    }
}

pub async fn start(app: &App, intent: &Intent, body: &StartRollout) -> Result<Accepted> {
    let (state, checked) = check(app, intent, body, false).await?;
    let start = checked.command(&state, body, Uuid::new_v4())?;
    perform(&app.raft, intent, Basis::Local, |state| confined(state, intent, command(start.clone()))).await
}

pub async fn change(app: &App, intent: &Intent, name: &str, change: RolloutChange) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let rollout = find_to_change(state, intent, name)?;
        let accepts_problems = matches!(change, RolloutChange::AcceptProblems { .. });
        if accepts_problems {
            require_feature(state, Feature::AcceptedProblems, "accepting problems")?;
        }
        if accepts_problems || matches!(change, RolloutChange::Resume { .. }) {
            approvals::require_current(state, rollout)?;
        }
        absences::check_resumption(state, rollout, &change)?;
        Ok(command(FleetChange::Rollout { number: rollout.number, change: change.clone() }))
    })
    .await
}

pub async fn label_cell(app: &App, intent: &Intent, name: &str, body: &LabelCell) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::of(Kind::Cell, name), |state| {
        Ok(command(FleetChange::LabelCell { cell: cells::find(state, name)?, labels: body.labels.clone() }))
    })
    .await
}

/// The stored result may no longer be true, because the lost order can be the undo of this rollout.
fn lost_order(state: &State, cell: ClusterId, rollout: &Rollout) -> Option<String> {
    let has_succeeded = rollout.targets.get(&cell)?.progress.stage == Stage::Succeeded;
    (has_succeeded && wanted::is_ahead_of(state, cell, rollout)).then(|| wording::AHEAD.to_owned())
}

/// Another cell may have the name by now.
fn removal(state: &State, cell: ClusterId) -> Option<String> {
    let text = "this cell was removed from the top. A cell that has joined under its name is not part of this rollout";
    (!state.cells.cells.contains_key(&cell)).then(|| text.to_owned())
}

/// The rollout with the cells that the caller has access to.
pub fn shown(state: &State, project: &Project, rollout: &Rollout) -> api::Rollout {
    let problems: BTreeMap<_, _> = holm_model::rollouts::problems(state, rollout).collect();
    let cell = |(id, target): (&ClusterId, &holm_model::rollout::Target)| api::RolloutCell {
        cell: target.name.clone(),
        wave: target.wave,
        is_released: target.issued.is_some(),
        up: state.cells.cells.get(id).is_some_and(|cell| cell.up),
        stage: target.progress.stage,
        message: target.progress.message.clone(),
        warnings: target
            .progress
            .notes
            .iter()
            .cloned()
            .chain(lost_order(state, *id, rollout))
            .chain(removal(state, *id))
            .chain(target.accepted_problems.iter().map(|it| format!("this problem was accepted: {it}")))
            .collect(),
        problem: problems.get(id).map(|it| (*it).to_owned()),
        unproven: match target.proof.as_ref().filter(|_| target.progress.stage == Stage::Succeeded) {
            None | Some(Proof::Given) => None,
            Some(Proof::Missing(why) | Proof::Pending(why) | Proof::Problem(why)) => Some(why.clone()),
            Some(Proof::Away) => Some("the cell was away at the end of the soak".to_owned()),
            Some(Proof::Unsupported) => Some(
                "the cell cannot check its VMs again until its upgrade from 0.4.0 is finished".to_owned(),
            ),
        },
    };
    let mut cells: Vec<_> =
        rollout.targets.iter().filter(|(id, _)| project.covers(state, Some(**id))).map(cell).collect();
    cells.sort_by(|a, b| (a.wave, &a.cell).cmp(&(b.wave, &b.cell)));
    let (waiting, hosts) = (waiting::reason(state, rollout), orders::host_work(rollout));
    let is_whole = covers_rollout(state, project, rollout);
    let goal = Goal::Rollout { number: rollout.number, is_undo: rollout.is_undo };
    api::Rollout {
        id: rollout.number.to_string(),
        uuid: rollout.id().map(|id| id.to_string()),
        follow: rollout.follow.is_some() && rollout.cancelled_by.is_none(),
        site: rollout.site.clone(),
        release: hosts.release.map(|release| release.version),
        reboot: hosts.reboot,
        update: hosts.update,
        allow_restart: hosts.allows_restart,
        project: rollout.project.clone(),
        state: rollout.state,
        is_undo: rollout.is_undo,
        cancelled_by: rollout.cancelled_by.clone(),
        wait: is_whole.then(|| format!("/v1/waits/{}", token(Revision::default(), goal))),
        wave: rollout.wave,
        waves: rollout.last_wave(),
        soak_until: rollout
            .soak_until()
            .filter(|until| waiting.is_none() && Some(*until) != rollout.soak_since)
            .map(timestamp),
        // The reason can name any cell.
        waiting: waiting
            .map(|why| if is_whole { why } else { "the present wave has not passed its checks".to_owned() }),
        cells,
        actor: rollout.actor.clone(),
        started_at: timestamp(rollout.started_at),
        revision: rollout.revision.0,
    }
}

/// The wanted and the present state of each file of a cell.
pub fn cell_sites(state: &State, cell: ClusterId) -> Vec<CellSite> {
    let mut sites = Vec::new();
    for file in wanted::files(state, cell).into_iter().filter(|file| !is_for_hosts(file.1)) {
        let Some(site_state) = wanted::site_state(state, cell, file) else { continue };
        let present = wanted::present(state, cell, file);
        let taken = present.and_then(|present| match wanted::issuer(state, cell, present) {
            // The cell holds the ticket of a rollout that was undone or skipped.
            Some((it, target)) if it.leaves_out(target) => wanted::revisions(state, cell, file)
                .find(|(_, target)| target.progress.stage == Stage::Succeeded)
                .map(|(it, _)| it.number),
            _ => Some(present.ticket.rollout),
        });
        sites.push(CellSite {
            project: file.0.to_owned(),
            site: file.1.to_owned(),
            state: site_state,
            wanted: wanted::revisions(state, cell, file)
                .find(|part| wanted::counts(state, *part))
                .map(|(it, _)| it.number),
            present: wanted::lost_rollout(state, cell, file).or(taken),
            local_edits: present.map(|it| it.local_edits.clone()),
        });
    }
    sites
}

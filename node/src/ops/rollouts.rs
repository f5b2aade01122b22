//! The requests about rollouts, labels of cells and pushes of images. `crate::background::rollouts` does the work.

pub mod orders;
pub mod pushes;

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use holm_api::rollout::{self as api, CellPlan, LabelCell, RolloutPlan, StartRollout};
use holm_api::{Code, Problem};
use holm_model::access::AccessRole;
use holm_model::command::{FleetChange, NewRollout, RolloutChange};
use holm_model::reply::Kind;
use holm_model::rollout::{Rollout, RolloutState};
use holm_model::{ClusterId, State};

use self::orders::{Orders, Stored};
use super::sites::command;
use super::sites::order::pack;
use super::{
    Accepted, Basis, Failure, Intent, READ_TIMEOUT, Result, cells, perform, run_blocking, timestamp,
};
use crate::app::App;
use crate::cells::client::{CellClient, RequestError, is_final};
use crate::cells::exchange::{SITE_PLAN, SiteOrder};

const PLANS_AT_ONCE: usize = 32;
const PLAN_TIMEOUT: Duration = Duration::from_secs(30);

/// A request whose file can be read with the variables of each cell.
struct Checked {
    site: String,
    stored: Stored,
    /// With the wave of each.
    cells: Vec<(ClusterId, u32, SiteOrder)>,
}

async fn check(
    app: &App,
    intent: &Intent,
    body: &StartRollout,
    keeps_orders: bool,
) -> Result<(State, Checked)> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    let state = app.raft.read(READ_TIMEOUT).await?.state.clone();
    intent.project.known(&state)?;
    let (project, body) = (intent.project.clone(), body.clone());
    let checked = run_blocking(move || {
        let (mut stored, cells) = Stored::new(&state, &body)?;
        let sizes =
            api::wave_sizes(&body.waves, cells.len()).map_err(|why| Failure::invalid("waves", why))?;
        let waves = sizes.into_iter().zip(1..).flat_map(|(size, wave)| std::iter::repeat_n(wave, size));
        let (orders, mut names, mut all) = (Orders::new(&stored)?, Vec::new(), Vec::new());
        for (cell, wave) in cells.into_iter().zip(waves) {
            let name = &state.cells.cells[&cell].name;
            let about = |failure: Failure| Failure {
                detail: format!("for cell {name}, {}", failure.detail),
                field: None,
                ..failure
            };
            let (site, mut order) = orders.of(&state, &project, cell, name).map_err(about)?;
            if !keeps_orders {
                order.request = Default::default();
            }
            names.push(site);
            all.push((cell, wave, order));
        }
        names.dedup();
        let [site] = &names[..] else {
            return Err(Failure::new(
                Code::InvalidField,
                "the `name` of the file must be the same for all cells",
            ));
        };
        let site = site.clone();
        drop(orders);
        stored.images = all
            .iter()
            .flat_map(|(.., order)| &order.images)
            .map(|it| (it.name.clone(), it.sha256.clone()))
            .collect();
        Ok((state, Checked { site, stored, cells: all }))
    });
    checked.await?
}

/// Asks each cell for its own plan.
pub async fn plan(app: &App, intent: &Intent, body: &StartRollout) -> Result<RolloutPlan> {
    crate::audit::notes::dry_run();
    let (state, Checked { site, cells, .. }) = check(app, intent, body, true).await?;
    let project: Arc<str> = intent.project.name().into();
    let mut asked = Vec::new();
    for (id, wave, order) in cells {
        let (cell, client, project) =
            (state.cells.cells[&id].clone(), CellClient::new(app, id), project.clone());
        asked.push(async move {
            let planned = match cell.up {
                true => client.post_for(&project, SITE_PLAN, &order, PLAN_TIMEOUT).await,
                false => Err(RequestError::Unreachable("the cell is away".to_owned())),
            };
            let (plan, is_away, problem) = match planned {
                Ok(plan) => (Some(plan), false, None),
                Err(RequestError::Refused(problem)) => (None, !is_final(&problem), Some(refusal(&problem))),
                Err(RequestError::Unreachable(why)) => (None, true, Some(why)),
            };
            CellPlan { cell: cell.name, wave, plan, is_away, problem }
        });
    }
    let mut cells: Vec<CellPlan> =
        futures::stream::iter(asked).buffer_unordered(PLANS_AT_ONCE).collect().await;
    cells.sort_by(|a, b| (a.wave, &a.cell).cmp(&(b.wave, &b.cell)));
    Ok(RolloutPlan { site, cells })
}

/// A cell's refusal in words.
pub fn refusal(problem: &Problem) -> String {
    match problem.code == Code::NoSuchRoute {
        true => "the cell's release of Holm has no site files. Upgrade the cell".to_owned(),
        false => problem.detail.clone(),
    }
}

pub async fn start(app: &App, intent: &Intent, body: &StartRollout) -> Result<Accepted> {
    let (_, Checked { site, stored, cells }) = check(app, intent, body, false).await?;
    let waves =
        cells.chunk_by(|a, b| a.1 == b.1).map(|wave| wave.iter().map(|(cell, ..)| *cell).collect()).collect();
    let new = NewRollout { site, order: pack(&stored)?, waves, soak_ms: u64::from(body.soak_s) * 1_000 };
    perform(&app.raft, intent, Basis::Local, |_| Ok(command(FleetChange::StartRollout(new.clone())))).await
}

/// Finds a rollout by its number. `latest` is the newest one.
pub fn find<'a>(state: &'a State, name: &str) -> Result<&'a Rollout> {
    let rollouts = &state.fleet.rollouts;
    let found = if name == "latest" {
        rollouts.values().next_back()
    } else {
        name.parse::<u32>().ok().and_then(|it| rollouts.get(&it))
    };
    found.ok_or_else(|| match name {
        "latest" => Failure::new(holm_api::Code::NotFound, "the cluster has had no rollout")
            .hint("begin one with `holm rollout start`"),
        _ => Failure::not_found(Kind::Rollout, name),
    })
}

pub async fn change(app: &App, intent: &Intent, name: &str, change: RolloutChange) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        Ok(command(FleetChange::Rollout { number: find(state, name)?.number, change: change.clone() }))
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

pub fn shown(state: &State, rollout: &Rollout) -> api::Rollout {
    let cell = |(id, target): (&ClusterId, &holm_model::rollout::Target)| api::RolloutCell {
        cell: target.name.clone(),
        wave: target.wave,
        is_released: target.issued.is_some(),
        up: state.cells.cells.get(id).is_some_and(|cell| cell.up),
        stage: target.progress.stage,
        message: target.progress.message.clone(),
        warnings: target.progress.notes.clone(),
    };
    let mut cells: Vec<_> = rollout.targets.iter().map(cell).collect();
    cells.sort_by(|a, b| (a.wave, &a.cell).cmp(&(b.wave, &b.cell)));
    api::Rollout {
        id: rollout.number.to_string(),
        site: rollout.site.clone(),
        project: rollout.project.clone(),
        state: rollout.state,
        is_undo: rollout.is_undo,
        wave: rollout.wave,
        waves: rollout.last_wave(),
        soak_until: rollout
            .soak_since
            .filter(|_| rollout.state == RolloutState::Running)
            .map(|since| timestamp(since.after_ms(rollout.soak_ms))),
        cells,
        actor: rollout.actor.clone(),
        started_at: timestamp(rollout.started_at),
        revision: rollout.revision.0,
    }
}

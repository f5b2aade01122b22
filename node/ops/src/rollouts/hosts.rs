//! Rollouts that upgrade, update or reboot the hosts of the cells. They have the waves, windows and visits of a site file.

use std::collections::BTreeSet;

use futures::StreamExt;
use holm_api::Code;
use holm_api::release::StartHostRollout;
use holm_api::rollout::{CellPlan, RolloutPlan, StartRollout, wave_sizes};
use holm_model::command::{FleetChange, NewRollout};
use holm_model::project::DEFAULT;
use holm_model::rollout::{REBOOTS, RELEASES, Rollout, UPDATES};
use holm_model::site::Stage;
use holm_model::version::Feature;
use holm_model::{ClusterId, State};
use holm_node_base::app::App;
use holm_node_cells::client::{CellClient, RequestError};
use holm_node_cells::exchange::{HOST_PLAN, HostCall, HostOrder, ReleaseOrder, SiteCall, WantedImage};
use uuid::Uuid;

use super::lookup::confined;
use super::orders::Stored;
use super::request::unheld_image;
use super::{PLANS_AT_ONCE, ask_for_plan, cell_plan, read_as_administrator};
use crate::sites::command;
use crate::sites::order::{pack, unpack};
use crate::{Accepted, Basis, Failure, Intent, Result, perform, reboot, require_feature, upgrade};

/// A cell of 0.7.0 does not know its guests' hypervisors, so its plan omits their restarts.
const RESTARTS: &str = "after its upgrade, each cell restarts all running VMs whose Cloud Hypervisor is older than v55.0, even if its \
                        plan does not list them. With --reboot, it reboots their hosts instead";

struct Checked {
    name: &'static str,
    stored: Stored,
    waves: Vec<Vec<ClusterId>>,
}

fn check(state: &State, intent: &Intent, body: &StartHostRollout) -> Result<Checked> {
    upgrade::require_version(state)?;
    let name = match (&body.release, body.reboot, body.update) {
        (None, None, None) => {
            return Err(Failure::missing("release", "is required unless you set `reboot` or `update`"));
        }
        (Some(_), _, None) => RELEASES,
        (None, Some(_), None) => REBOOTS,
        (None, None, Some(_)) => UPDATES,
        (_, _, Some(_)) => {
            return Err(Failure::invalid("update", "cannot be combined with a release or a reboot"));
        }
    };
    if name == UPDATES || body.allow_restart {
        require_feature(
            state,
            Feature::HostUpdates,
            if name == UPDATES { "--update" } else { "--allow-restart" },
        )?;
    }
    if body.update.is_some_and(|it| !it.retry_kernel) {
        super::absences::check_new_update(state)?;
    }
    let mut variables = body.cells.iter().flat_map(|row| row.variables.keys());
    if let Some(name) = variables.find(|name| !["window", "time_zone"].contains(&name.as_str())) {
        return Err(Failure::invalid(
            "cells",
            format!("has the variable `{name}`, but only `window` and `time_zone` apply to hosts"),
        ));
    }
    let (window, time_zone) = (body.window.clone(), body.time_zone.clone());
    let request = StartRollout {
        cells: body.cells.clone(),
        selector: body.selector.clone(),
        window,
        time_zone,
        ..StartRollout::default()
    };
    let (mut stored, cells) = Stored::new(state, &intent.project, &request)?;
    cells.iter().try_for_each(|cell| stored.window_of(*cell).map(drop))?;
    let release = body.release.as_ref().map(|request| {
        upgrade::options(request)?;
        let (image, version) = upgrade::find_release(state, &intent.project, &request.image)?;
        // Every cell has this project.
        let image = WantedImage { project: DEFAULT.to_owned(), ..WantedImage::of(image) };
        Ok::<_, Failure>(ReleaseOrder { version: version.to_owned(), image, request: request.clone() })
    });
    stored.hosts = Some(HostOrder {
        release: release.transpose()?,
        reboot: body.reboot,
        update: body.update,
        allows_restart: body.allow_restart,
        window: None,
    });
    let sizes = wave_sizes(&body.waves, cells.len()).map_err(|why| Failure::invalid("waves", why))?;
    let mut cells = cells.into_iter();
    let waves = sizes.into_iter().map(|size| cells.by_ref().take(size).collect()).collect();
    Ok(Checked { name, stored, waves })
}

fn order(stored: &Stored, cell: ClusterId) -> Result<HostOrder> {
    let order = stored
        .hosts
        .clone()
        .ok_or_else(|| Failure::new(Code::WrongState, "the rollout has no work for hosts"))?;
    Ok(HostOrder { window: stored.window_of(cell)?, ..order })
}

/// An earlier release would ignore the update in its order, and report a success.
fn check_cell(state: &State, cell: ClusterId, order: &HostOrder) -> Result<()> {
    let summary = state.cells.cells.get(&cell).and_then(|it| it.summary.as_ref());
    if order.update.is_none() || summary.is_some_and(|it| it.software.is_some()) {
        return Ok(());
    }
    let detail = format!("--update needs cluster version {} in the cell", Feature::HostUpdates.version());
    Err(Failure::new(Code::WrongState, detail).hint("roll out a release of Holm to it first"))
}

/// Asks each cell for its own plan.
pub async fn plan(app: &App, intent: &Intent, body: &StartHostRollout) -> Result<RolloutPlan> {
    holm_node_base::audit::notes::dry_run();
    let state = read_as_administrator(app, intent).await?;
    let Checked { name, stored, waves } = check(&state, intent, body)?;
    let mut asked = Vec::new();
    for (id, wave) in
        waves.into_iter().zip(1..).flat_map(|(cells, wave)| cells.into_iter().map(move |id| (id, wave)))
    {
        let (cell, client, order) =
            (state.cells.cells[&id].clone(), CellClient::new(app, id), order(&stored, id)?);
        let checked = check_cell(&state, id, &order);
        asked.push(async move {
            if let Err(failure) = checked {
                return CellPlan {
                    cell: cell.name,
                    wave,
                    plan: None,
                    is_away: !cell.up,
                    problem: Some(failure.with_hint()),
                };
            }
            cell_plan(
                cell.name,
                wave,
                ask_for_plan(&client, cell.up, DEFAULT, HOST_PLAN, &order).await.map_err(explained),
            )
        });
    }
    let cells = futures::stream::iter(asked).buffer_unordered(PLANS_AT_ONCE).collect().await;
    let warning =
        body.release.as_ref().and_then(|release| unheld_image(&state, &intent.project, &release.image));
    let warning = warning.or(body.update.map(|_| reboot::plan::ONLY_THE_KERNEL.to_owned()));
    let restarts = (body.release.is_some() && body.allow_restart).then(|| RESTARTS.to_owned());
    Ok(RolloutPlan::new(name.to_owned(), cells, warning.into_iter().chain(restarts).collect()))
}

pub async fn start(app: &App, intent: &Intent, body: &StartHostRollout) -> Result<Accepted> {
    let state = read_as_administrator(app, intent).await?;
    let Checked { name, stored, waves } = check(&state, intent, body)?;
    let new = NewRollout::new(name.to_owned(), pack(&stored)?, waves, u64::from(body.soak_s) * 1_000);
    let start = command(FleetChange::StartRollout(NewRollout { id: Some(Uuid::new_v4()), ..new }));
    // Hosts belong to no project, so all their rollouts must meet in one.
    let mut intent = intent.clone();
    intent.project = intent.project.of_record(DEFAULT);
    perform(&app.raft, &intent, Basis::Local, |state| confined(state, &intent, start.clone())).await
}

/// The call for one visit, from that which a site file would get.
pub fn call(state: &State, rollout: &Rollout, cell: ClusterId, call: &SiteCall) -> Result<HostCall> {
    let order = order(&unpack(&rollout.order)?, cell)?;
    check_cell(state, cell, &order)?;
    let cells =
        state.cells.cells.values().filter(|_| order.update.is_some() && !rollout.has_fixed_versions());
    let hosts =
        cells.filter_map(|it| it.summary.as_ref()?.software.as_ref()).flat_map(|it| it.values().flatten());
    // A host that has got a newer kernel no longer counts.
    let failed = BTreeSet::from_iter(
        hosts.filter_map(|it| it.installed_kernel.clone().filter(|name| it.failed_kernels.contains(name))),
    );
    Ok(HostCall {
        failed_kernels: failed.into_iter().collect(),
        ticket: call.ticket,
        order,
        has_fixed_versions: rollout.has_fixed_versions(),
        versions: None,
        is_awaited: rollout.targets.get(&cell).is_some_and(|it| it.progress.stage == Stage::Applying),
        is_held: call.is_held,
        is_replaced: call.is_replaced,
        has_succeeded: call.is_soaking,
        wants_evidence: call.wants_evidence,
    })
}

/// Gives the refusal of a cell that lacks the routes for hosts its own advice.
pub fn explained(mut error: RequestError) -> RequestError {
    if let RequestError::Refused(problem) = &mut error
        && problem.code == Code::NoSuchRoute
    {
        problem.code = Code::WrongState;
        problem.detail = "the cell runs Holm 0.4.0 or earlier, which a rollout cannot upgrade or reboot. Install the package there once".into();
    }
    error
}

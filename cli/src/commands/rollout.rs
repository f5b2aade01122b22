//! `holm rollout …`

mod hosts;
mod prepare;
mod table;
mod target;

use std::time::Duration;

use holm_api::operation::WaitQuery;
use holm_api::rollout::{ResumeRollout, Rollout, RolloutPlan, RolloutVariables, StartRollout, UndoRollout};
use holm_api::{ListQuery, OperationState, text};
use hyper::Method;
use serde::Serialize;

use self::prepare::{Prepared, prepare, variables_path};
use super::Context;
use super::site::file::SiteFile;
use super::site::{prune, sources};
use super::wait::{Lines, Wait, clause};
use crate::args::Format;
use crate::args::rollout::{Start, Target, Undo, Verb};
use crate::client::{Ticket, path};
use crate::error::Error;
use crate::output;
use crate::output::record::Record;
use crate::output::record::rollout::subject;
use crate::work::Work;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Plan(typed) => {
            let Some(path) = &typed.file else { return Box::pin(hosts::plan(cx, &typed)).await };
            let Prepared { cx, file, body, changed_sources } = Box::pin(prepare(cx, &typed, path)).await?;
            show_plan(&cx, &plan(&cx, &file, &body).await?)?;
            sources::refuse(&changed_sources, "the rollout cannot start")
        }
        Verb::Start(typed) => Box::pin(start(cx, &typed)).await,
        Verb::List => {
            cx.output.list(&cx.client.list::<Rollout>("/v1/rollouts", &ListQuery::default()).await?)
        }
        Verb::Status(typed) => cx.output.one(&target::to_read(cx, &typed).await?),
        Verb::Wait { target, problem_timeout } => wait(cx, &target, problem_timeout).await,
        Verb::Pause(typed) => {
            steer(
                cx,
                &target::to_change(cx, &typed).await?,
                "/pause",
                &(),
                "is paused. Cells that have begun, or that cannot be reached, continue",
            )
            .await
        }
        Verb::Resume { target, skip_failed, accept_problems } => {
            let number = target::to_change(cx, &target).await?;
            steer(cx, &number, "/resume", &ResumeRollout { skip_failed, accept_problems }, "continues").await
        }
        Verb::Cancel(typed) => {
            let result = "is cancelled. Cells that have begun, or that have their order and cannot be reached, continue";
            steer(cx, &target::to_change(cx, &typed).await?, "/cancel", &(), result).await
        }
        Verb::Undo(typed) => Box::pin(undo(cx, &typed)).await,
        Verb::Variables { site } => Box::pin(variables(cx, site)).await,
    }
}

async fn plan(cx: &Context, file: &SiteFile, body: &StartRollout) -> Result<RolloutPlan, Error> {
    cx.client.for_store().preview("/v1/rollout-plan", body).await.map_err(|error| file.about(error))
}

fn show_plan(cx: &Context, plan: &RolloutPlan) -> Result<(), Error> {
    cx.output.one(plan)?;
    output::warn(&plan.warnings);
    refuse_obstacles(plan, "the plan cannot be carried out")
}

/// Formats for programs print only the rollout that follows.
fn announce_plan(cx: &Context, plan: &RolloutPlan) -> Result<(), Error> {
    if cx.output.format == Format::Table {
        output::print(&plan.detail(cx.output.now))?;
    }
    output::warn(&plan.warnings);
    Ok(())
}

async fn start(cx: &Context, typed: &Start) -> Result<(), Error> {
    let Some(path) = &typed.release.file else { return Box::pin(hosts::start(cx, typed)).await };
    let Prepared { cx, file, body, changed_sources } = Box::pin(prepare(cx, &typed.release, path)).await?;
    sources::refuse(&changed_sources, "the rollout was not started")?;
    let plan = plan(&cx, &file, &body).await?;
    announce_plan(&cx, &plan)?;
    refuse_start(&plan, typed)?;
    let emptied: Vec<usize> =
        plan.cells.iter().filter_map(|it| prune::of_every_vm(it.plan.as_ref()?)).collect();
    if body.options.prune && !typed.yes && !emptied.is_empty() {
        prune::confirm(&plan.site, emptied.iter().sum(), &text::count(emptied.len(), "cell"))?;
    }
    let started = cx
        .client
        .for_store()
        .write::<Rollout>(Method::POST, "/v1/rollouts", &body, "holm rollout list")
        .await;
    announce_start(&cx, &started.map_err(|error| file.about(error))?)
}

fn refuse_start(plan: &RolloutPlan, typed: &Start) -> Result<(), Error> {
    if typed.ignore_plan { Ok(()) } else { refuse_obstacles(plan, "the rollout was not started") }
}

fn refuse_obstacles(plan: &RolloutPlan, result: &str) -> Result<(), Error> {
    let blocked: Vec<_> = plan
        .cells
        .iter()
        .filter_map(|cell| Some((&cell.cell, cell.obstacles().into_iter().next()?)))
        .collect();
    if let Some((cell, obstacle)) = blocked.first() {
        return Err(Error::Failed {
            detail: format!(
                "{result}, because {} would fail. In cell {cell}, {}",
                text::count(blocked.len(), "cell"),
                crate::in_cell::from_cell(obstacle, cell)
            ),
            hint: Some("remove the obstacles, leave these cells out, or start with --ignore-plan".to_owned()),
        });
    }
    Ok(())
}

fn announce_start(cx: &Context, rollout: &Rollout) -> Result<(), Error> {
    let (cells, waves) =
        (text::count(rollout.cells.len(), "cell"), text::count(rollout.waves as usize, "wave"));
    cx.output.done(
        rollout,
        &format!(
            "rollout {0} has started, for {cells} in {waves}. Follow it with `holm rollout wait {0}`",
            rollout.id
        ),
    )
}

async fn wait(cx: &Context, typed: &Target, problem_timeout_s: Option<u32>) -> Result<(), Error> {
    let first = target::to_read(cx, typed).await?;
    let (target, look) =
        (path::of("rollouts", &first.id, "")?, format!("run `holm rollout status {}`", first.id));
    let query = WaitQuery { problem_timeout_s, ..WaitQuery::default() };
    let ticket = first.wait.map(|wait| Ticket::at(path::with_query(&wait, &query, &[])));
    let (ticket, name) = (ticket.unwrap_or_default(), format!("rollout {}", first.id));
    let mut wait = Wait::new(cx, ticket, Work::Rollout(&target), &name, &look)
        .lines(Lines::Messages)
        .stop_at("paused", Duration::ZERO);
    let status = wait.follow().await?;
    let ended: Rollout = cx.client.get(&target).await?;
    output::Output::new(cx.output.format).one(&ended)?;
    if status.state == OperationState::Succeeded {
        return Ok(());
    }
    let state = match status.code() {
        "incomplete" => "incomplete",
        "cell_problem" => "held up",
        _ => ended.state_name(),
    };
    let detail = match state {
        // The table has each cell's reason, with commands that are adapted to the top.
        "failed" | "paused" => format!("{name} is {state}"),
        _ => format!("{name} is {state}: {}", clause(status.message())),
    };
    Err(Error::Failed { detail, hint: status.next_step.as_deref().map(clause) })
}

async fn undo(cx: &Context, typed: &Undo) -> Result<(), Error> {
    let number = target::to_change(cx, &typed.target).await?;
    let body = UndoRollout {
        now: typed.now,
        ignore_plan: typed.ignore_plan,
        accept_data_loss: typed.accept_data_loss,
    };
    let route = path::of("rollouts", &number, "/undo-plan")?;
    match cx.client.for_store().preview::<RolloutPlan>(&route, &body).await {
        planned if typed.dry_run => return show_plan(cx, &planned?),
        Ok(plan) => announce_plan(cx, &plan)?,
        // The undo makes the same checks and reports their result. A top with 0.4.0 has no plan.
        Err(Error::Problem(_)) => {}
        Err(error) => return Err(error),
    }
    steer(cx, &number, "/undo", &body, "is being undone").await
}

async fn variables(cx: &Context, site: Option<String>) -> Result<(), Error> {
    let (client, site) = match site {
        Some(site) => (cx.client.for_store(), site),
        None => {
            let latest: Rollout = cx.client.get("/v1/rollouts/latest").await?;
            let project = if cx.is_project_chosen { &cx.project } else { &latest.project };
            (cx.client.for_project(Some(project.as_str())), latest.site)
        }
    };
    let stored: RolloutVariables = client.get(&variables_path(&site)).await?;
    if stored.cells.values().all(|variables| variables.is_empty()) {
        return cx.output.done(&stored, &format!("no variables are stored for site file {site}"));
    }
    cx.output.one(&stored)
}

async fn steer(
    cx: &Context,
    number: &str,
    action: &str,
    body: &impl Serialize,
    result: &str,
) -> Result<(), Error> {
    let rollout: Rollout = cx
        .client
        .for_store()
        .write(Method::POST, &path::of("rollouts", number, action)?, body, "holm rollout list")
        .await?;
    let kind = if rollout.is_for_hosts() { "" } else { "site file " };
    cx.output.done(&rollout, &format!("rollout {} of {kind}{} {result}", rollout.id, subject(&rollout)))
}

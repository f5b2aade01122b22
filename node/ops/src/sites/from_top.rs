//! A cell's side of a rollout: it plans a file for its top, takes each order once, and reports its progress.

use holm_api::Code;
use holm_api::site::SitePlan;
use holm_model::site::Stage;
use holm_model::version::Feature;
use holm_node_base::app::{App, Shared};
use holm_node_cells::exchange::{
    Evidence, SiteCall, SiteOrder, SiteReply, SiteStates, StatesQuery, UndoQuery,
};

use super::decision::{self, Decision};
use super::order::Order;
use super::{assess, command, find, present, readiness, site_command, undo};
use crate::{Basis, Failure, Intent, READ_TIMEOUT, Result, perform, run_blocking};

pub async fn plan(app: &Shared, intent: &Intent, body: &SiteOrder) -> Result<SitePlan> {
    holm_node_base::audit::notes::dry_run();
    let (order, site) =
        (Order::of_top(intent, body), super::read(&body.request.source, &intent.project).await?);
    let published = app.raft.read(READ_TIMEOUT).await?;
    let mut plan = assess::assess(app, &published.state, &order, &intent.project, site, true).await?;
    if !published.state.supports(Feature::SiteJournals) {
        plan.warnings.push(
            "the cell's upgrade is not finished, so it repeats no readiness check after a soak, and an undo can reverse \
             less. Run `holm cluster upgrade` in the cell first"
                .to_owned(),
        );
    }
    Ok(plan)
}

pub async fn plan_undo(app: &Shared, intent: &Intent, query: &UndoQuery) -> Result<SitePlan> {
    holm_node_base::audit::notes::dry_run();
    let published = app.raft.read(READ_TIMEOUT).await?;
    let project = intent.project.name();
    let held = published.state.fleet.site(project, &query.site).and_then(decision::assignment);
    let empty = SitePlan {
        name: query.site.clone(),
        project: project.to_owned(),
        survives_node_loss_now: true,
        ..SitePlan::default()
    };
    let is_forgotten =
        |age_ms: u64| decision::was_forgotten(&published.state, project, &query.site, age_ms, app.raft.now());
    match decision::to_undo(held, query.ticket) {
        Ok(Some(_)) => Box::pin(undo::plan(app, intent, query)).await,
        Ok(None) if query.has_succeeded || query.age_ms.is_some_and(is_forgotten) => {
            Ok(SitePlan { obstacles: vec![decision::FORGOTTEN.to_owned()], ..empty })
        }
        Ok(None) => Ok(SitePlan { warnings: vec![decision::NOT_REACHED.to_owned()], ..empty }),
        Err(why) => Ok(SitePlan { obstacles: vec![why.to_owned()], ..empty }),
    }
}

pub async fn states(app: &App, intent: &Intent, query: &StatesQuery) -> Result<SiteStates> {
    // An outdated state would look like that of a restored cell.
    let state = app.raft.read(READ_TIMEOUT).await?.state.clone();
    if let Some(change) = present::holds(&state, query, app.raft.now_in(&state)) {
        let own = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
        perform(&app.raft, &own, Basis::Local, |_| Ok(command(change.clone()))).await?;
    }
    run_blocking(move || present::states(&state)).await
}

/// Returns the progress with the call's ticket, or none if the call must be repeated with its order.
pub async fn take(app: &App, intent: &Intent, call: &SiteCall) -> Result<Option<SiteReply>> {
    let mut published = app.raft.read(READ_TIMEOUT).await?;
    let (state, project, now) = (&published.state, intent.project.name(), app.raft.now());
    let refusal = decision::forgotten_since(state, project, call, now)
        .or_else(|| decision::outdated_approval(state, project, call, now));
    let decided = match refusal {
        Some(refusal) => Decision::Reply(refusal),
        None => decision::decide(&published.state, intent, call)?,
    };
    if !matches!(decided, Decision::Write(_)) {
        holm_node_base::audit::notes::dry_run();
    }
    let changes = match decided {
        Decision::Reply(reply) => return Ok(Some(reply)),
        Decision::NeedsOrder => return Ok(None),
        Decision::Write(changes) => changes,
        Decision::Report => Vec::new(),
    };
    let revision =
        |state: &holm_model::State| state.fleet.site(intent.project.name(), &call.site).map(|it| it.revision);
    for change in changes {
        // Each write needs its own idempotency key.
        let own = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
        let command = site_command(&call.site, change);
        match perform(&app.raft, &own, Basis::Local, |_| Ok(command.clone())).await {
            Ok(accepted) => published = accepted.published,
            Err(failure) => {
                // If another write came first, the top repeats the call.
                let now = app.raft.read(READ_TIMEOUT).await?;
                let is_outdated = revision(&now.state) != revision(&published.state);
                return Err(if is_outdated {
                    Failure { code: Code::Unavailable, ..failure }
                } else {
                    failure
                });
            }
        }
    }
    let state = &published.state;
    let Some(mut reply) = decision::report(state, intent.project.name(), call) else { return Ok(None) };
    if reply.evidence == Some(Evidence::Proved) {
        let site = find(state, &intent.project, &call.site)?;
        match Box::pin(readiness::confirm(app, state, site)).await {
            Ok(evidence) => reply.evidence = Some(evidence),
            Err(why) => {
                (reply.progress.stage, reply.progress.message, reply.evidence) = (Stage::Failed, why, None)
            }
        }
    }
    Ok(Some(reply))
}

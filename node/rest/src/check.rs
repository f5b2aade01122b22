//! `/v1/check`: the findings of `holm check`, as this node observes the cluster. One check runs at a time, and its callers share
//! the report.

mod nodes;
pub(super) mod records;
mod states;
mod top;

use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::State;
use holm_api::Cell;
use holm_api::check::{CheckReport, ProblemList};
use holm_check::{Observations, evaluate};
use holm_macros::documented;
use holm_model::access::Creator;
use holm_model::alerts::Readings;
use holm_node_base::app::Shared;
use holm_node_base::app::checks::Checks;
use holm_node_base::diagnostics::problems;
use holm_node_base::host::clock;
use holm_node_ops::cell_limit::visible_problems;
use holm_node_ops::usage::current;
use holm_node_ops::{Caller, Project, Result, admission, node_name, run_blocking, run_detached};
use holm_node_server::{Route, route};

use crate::cluster::{health, members};
use crate::record::{Record, View};

/// How long a check waits for a quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);
/// A report is reused for this multiple of its computing time, which limits the load of a large cluster.
const REUSE_FACTOR: u32 = 10;
const REUSE_MIN: Duration = Duration::from_secs(1);
const REUSE_MAX: Duration = Duration::from_secs(10);

pub fn routes() -> Vec<Route> {
    vec![
        route!(check, Reader, Cluster, OwnCells, Relayed),
        route!(list_problems, Reader, Cluster, OwnCells, Relayed),
    ]
}

/// Check the cluster, as `holm check` does.
///
/// The responding node contacts all other nodes. The status is 200 whatever the findings are, even without a quorum.
/// Callers share a report for 1 to 10 seconds, and the states of the nodes are compared about once per minute.
/// A caller that is limited to cells gets only the findings about those.
#[documented(get, path = "/v1/check", tag = "health", responses((status = 200, body = CheckReport)))]
pub(super) async fn check(State(app): State<Shared>, caller: Caller) -> Result<Json<CheckReport>> {
    if !caller.cells.is_empty() {
        return Box::pin(check_cells(app, caller)).await.map(Json);
    }
    // A caller that disconnects must not cancel the check that others wait for.
    let report = run_detached(async move {
        let mut checks = app.checks.lock().await;
        match checks.report.get() {
            Some(report) => Ok(report.clone()),
            None => Box::pin(renew(&app, &mut checks)).await,
        }
    });
    report.await.map(Json)
}

async fn check_cells(app: Shared, caller: Caller) -> Result<CheckReport> {
    let project = Project::new(&caller, None)?;
    let Json(listed) = list_problems(State(app.clone()), caller).await?;
    let published = app.raft.state();
    let state = &published.state;
    let view = View { state, raft: &app.raft, lines: &app.lines, project: &project };
    let cells: Vec<Cell> = project.cells(state).filter_map(|cell| Cell::show(&view, &cell.id)).collect();
    Ok(CheckReport {
        node: node_name(state, app.raft.node_id()),
        checked_at: clock::timestamp(clock::now()),
        findings: holm_check::evaluate_cells(&cells, &listed),
        revision: state.revision.0,
    })
}

/// List the problems of the cluster.
///
/// The check, the alerts and the metrics all use this list. A node without a quorum reports that, and uses its own copy of the state.
#[documented(get, path = "/v1/problems", tag = "health", responses((status = 200, body = ProblemList)))]
async fn list_problems(State(app): State<Shared>, caller: Caller) -> Result<Json<ProblemList>> {
    let project = Project::new(&caller, None)?;
    let read = app.raft.read(QUORUM_TIMEOUT).await;
    let (has_quorum, published) = (read.is_ok(), read.unwrap_or_else(|_| app.raft.state()));
    let readings = readings(&app, &published.state, has_quorum).await;
    run_blocking(move || {
        let mut all = visible_problems(&published.state, &project, &readings);
        // The top itself reads this list only for its rollouts.
        if caller.name.starts_with(Creator::TOP_PREFIX) {
            all.iter_mut().for_each(|it| holm_node_base::health::excuse_for_rollout(it, &published.state));
        }
        Json(problems::list(all))
    })
    .await
}

async fn readings(app: &Shared, state: &holm_model::State, has_quorum: bool) -> Readings {
    Readings {
        disk_percent: current::disk_percent(app, state).await,
        without_quorum: (!has_quorum).then(|| app.raft.node_id()),
        ..app.readings()
    }
}

async fn renew(app: &Shared, checks: &mut Checks) -> Result<CheckReport> {
    let (published, quorum) = match app.raft.read(QUORUM_TIMEOUT).await {
        Ok(published) => (published, Ok(())),
        Err(error) => (app.raft.state(), Err(error.to_string())),
    };
    let (state, checked_at) = (&published.state, clock::timestamp(clock::now()));
    let (own_health, others, cluster, readings, top_notes) = tokio::join!(
        health::own_health(app),
        nodes::probe_others(app, state),
        members::cluster(app, state),
        readings(app, state, quorum.is_ok()),
        top::notes(app, state)
    );
    let responses = nodes::with_own(state, others, &own_health);
    let responding = state.nodes.values().zip(&responses).filter(|(_, (_, response))| response.is_ok());
    let responding: Vec<_> = responding.map(|(node, _)| node).collect();
    let comparison = states::compare(app, &responding, &mut checks.comparison).await;

    let (node, revision) = (node_name(state, app.raft.node_id()), state.revision.0);
    let (started, app) = (Instant::now(), app.clone());
    let warnings = match quorum {
        Ok(()) => admission::warnings(published.clone()).await?,
        Err(_) => Vec::new(),
    };
    let findings = run_blocking(move || -> Result<_> {
        let mut findings = evaluate(&Observations {
            contacted: vec![own_health],
            quorum,
            cluster: cluster.ok(),
            responses,
            checkpoints: comparison.checkpoints.clone(),
            warnings,
            problems: Some(problems::list(holm_model::problems::all(&published.state, &readings))),
            ..records::observe(&app, &published.state)?
        });
        findings.extend(top_notes);
        states::mark_if_incomplete(&mut findings, &comparison);
        for finding in &mut findings {
            finding.next_actions = holm_node_ops::next_actions::of([&finding.message]);
        }
        Ok(findings)
    });
    let report = CheckReport { node, checked_at, findings: findings.await??, revision };
    checks.report.set(report.clone(), (started.elapsed() * REUSE_FACTOR).clamp(REUSE_MIN, REUSE_MAX));
    Ok(report)
}

//! `/v1/rollouts`: site files for many cells, and the images that cells get in advance.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::release::StartHostRollout;
use holm_api::rollout::{
    ImagePushes, PushImage, ResumeRollout, Rollout, RolloutPlan, RolloutVariables, StartRollout, UndoRollout,
    VariablesQuery,
};
use holm_api::{List, ListQuery, ReadQuery};
use holm_macros::documented;
use holm_model::State as Model;
use holm_model::command::RolloutChange;
use holm_model::reply::{Kind, Outcome};
use holm_node_base::app::{App, Shared};
use holm_node_ops::cell_limit::sees_rollout;
use holm_node_ops::rollouts::{self, pushes};
use holm_node_ops::waits::{Goal, Push};
use holm_node_ops::{Intent, Project, READ_TIMEOUT, Result, Snapshot, images, run_blocking};
use holm_node_server::{
    Answer, Change, Keys, LargeChange, Named, NoBody, ProjectHeader, Query, Route, WriteHeaders, route,
};

use crate::record::{Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(start, Administrator, Cluster, OwnCells, Relayed => "Start {rollout}", AtOnce),
        route!(plan, Administrator, Cluster, OwnCells, Relayed => "Plan a rollout", AtOnce),
        route!(start_for_hosts, Administrator, Cluster, OwnCells, Relayed => "Start a rollout to hosts", AtOnce),
        route!(plan_for_hosts, Administrator, Cluster, OwnCells, Relayed => "Plan a rollout to hosts", AtOnce),
        route!(list, Reader, Cluster, OwnCells, Relayed),
        route!(show, Reader, Cluster, OwnCells, Relayed),
        route!(pause, Administrator, Cluster, OwnCells, Relayed => "Pause {rollout}", AtOnce),
        route!(resume, Administrator, Cluster, OwnCells, Relayed => "Resume {rollout}", AtOnce),
        route!(cancel, Administrator, Cluster, OwnCells, Relayed => "Cancel {rollout}", AtOnce),
        route!(undo, Administrator, Cluster, OwnCells, Relayed => "Undo {rollout}", AtOnce),
        route!(plan_undo, Administrator, Cluster, OwnCells, Relayed => "Plan the undo of {rollout}", AtOnce),
        route!(show_variables, Administrator, Cluster, OwnCells, Relayed),
        route!(push_image, Administrator, Cluster, AllCells, Relayed => "Push {image} to cells", ByHandler),
        route!(show_pushes, Reader, Cluster, AllCells, Relayed),
    ]
}

/// Release a site file to cells, in waves.
///
/// The file must be readable with the variables of every cell. The cells are not asked, so request the plan first.
#[documented(post, path = "/v1/rollouts", tag = "rollouts", params(WriteHeaders),
    request_body = StartRollout,
    responses((status = 201, body = Rollout)))]
async fn start(
    State(app): State<Shared>,
    LargeChange(change): LargeChange<StartRollout>,
) -> Result<Answer<Rollout>> {
    created(
        &app,
        &change.intent,
        "/v1/rollouts",
        &Box::pin(rollouts::start(&app, &change.intent, &change.body)).await?,
    )
}

/// Ask each cell of a rollout for its plan, without changing anything.
#[documented(post, path = "/v1/rollout-plan", tag = "rollouts", params(WriteHeaders),
    request_body = StartRollout,
    responses((status = 200, body = RolloutPlan)))]
async fn plan(
    State(app): State<Shared>,
    LargeChange(change): LargeChange<StartRollout>,
) -> Result<Answer<RolloutPlan>> {
    let plan = Box::pin(rollouts::plan(&app, &change.intent, &change.body)).await?;
    Ok(Answer::read(&Snapshot::of(app.raft.state()), plan))
}

/// Upgrade, update or reboot the hosts of cells, in waves.
///
/// The cells are not asked, so request the plan first. The rollout is listed and steered like that of a site file, but has no undo.
#[documented(post, path = "/v1/host-rollouts", tag = "rollouts", params(WriteHeaders),
    request_body = StartHostRollout,
    responses((status = 201, body = Rollout)))]
async fn start_for_hosts(
    State(app): State<Shared>,
    LargeChange(change): LargeChange<StartHostRollout>,
) -> Result<Answer<Rollout>> {
    let accepted = Box::pin(rollouts::hosts::start(&app, &change.intent, &change.body)).await?;
    created(&app, &change.intent, "/v1/rollouts", &accepted)
}

/// Ask each cell for its plan to upgrade, update or reboot its hosts, without changing anything.
#[documented(post, path = "/v1/host-rollout-plan", tag = "rollouts", params(WriteHeaders),
    request_body = StartHostRollout,
    responses((status = 200, body = RolloutPlan)))]
async fn plan_for_hosts(
    State(app): State<Shared>,
    LargeChange(change): LargeChange<StartHostRollout>,
) -> Result<Answer<RolloutPlan>> {
    let plan = Box::pin(rollouts::hosts::plan(&app, &change.intent, &change.body)).await?;
    Ok(Answer::read(&Snapshot::of(app.raft.state()), plan))
}

/// List the rollouts, oldest first.
#[documented(get, path = "/v1/rollouts", tag = "rollouts", params(ListQuery),
    responses((status = 200, body = List<Rollout>)))]
async fn list(request: ListRequest<Rollout>) -> Result<Answer<List<Rollout>>> {
    request.answer().await
}

/// Show a rollout and the progress of its cells.
#[documented(get, path = "/v1/rollouts/{rollout}", tag = "rollouts",
    params(("rollout" = String, Path, description = "Number, or `latest`"), ReadQuery),
    responses((status = 200, body = Rollout)))]
async fn show(request: ShowRequest<Rollout>) -> Result<Answer<Rollout>> {
    request.answer().await
}

/// Keep the cells that have not begun from beginning.
#[documented(post, path = "/v1/rollouts/{rollout}/pause", tag = "rollouts",
    params(("rollout" = String, Path, description = "Number, or `latest`"), WriteHeaders),
    responses((status = 200, body = Rollout)))]
async fn pause(State(app): State<Shared>, name: Named, change: Change<NoBody>) -> Result<Answer<Rollout>> {
    steer(&app, &change.intent, &name, RolloutChange::Pause).await
}

/// End a rollout or an undo permanently.
///
/// Cells that have not begun drop their orders. The others finish, and keep their changes.
#[documented(post, path = "/v1/rollouts/{rollout}/cancel", tag = "rollouts",
    params(("rollout" = String, Path, description = "Number, or `latest`"), WriteHeaders),
    responses((status = 200, body = Rollout)))]
async fn cancel(State(app): State<Shared>, name: Named, change: Change<NoBody>) -> Result<Answer<Rollout>> {
    steer(&app, &change.intent, &name, RolloutChange::Cancel).await
}

/// Continue a paused or failed rollout.
#[documented(post, path = "/v1/rollouts/{rollout}/resume", tag = "rollouts",
    params(("rollout" = String, Path, description = "Number, or `latest`"), WriteHeaders),
    request_body = ResumeRollout,
    responses((status = 200, body = Rollout)))]
async fn resume(
    State(app): State<Shared>,
    name: Named,
    change: Change<ResumeRollout>,
) -> Result<Answer<Rollout>> {
    let ResumeRollout { skip_failed: skips_failed, accept_problems } = change.body;
    let resume = match accept_problems {
        true => RolloutChange::AcceptProblems { skips_failed },
        false => RolloutChange::Resume { skips_failed },
    };
    steer(&app, &change.intent, &name, resume).await
}

/// Reverse the changes that the rollout has made in each cell.
///
/// The request is refused if the plan of a cell has obstacles, unless you set `ignore_plan`.
#[documented(post, path = "/v1/rollouts/{rollout}/undo", tag = "rollouts",
    params(("rollout" = String, Path, description = "Number, or `latest`"), WriteHeaders),
    request_body = UndoRollout,
    responses((status = 200, body = Rollout)))]
async fn undo(
    State(app): State<Shared>,
    name: Named,
    change: Change<UndoRollout>,
) -> Result<Answer<Rollout>> {
    let accepted = Box::pin(rollouts::undo::start(&app, &change.intent, &name, change.body)).await?;
    changed(&app, &change.intent, StatusCode::OK, &accepted)
}

/// Ask each cell for its plan to undo a rollout, without changing anything.
#[documented(post, path = "/v1/rollouts/{rollout}/undo-plan", tag = "rollouts",
    params(("rollout" = String, Path, description = "Number, or `latest`"), WriteHeaders),
    request_body = UndoRollout,
    responses((status = 200, body = RolloutPlan)))]
async fn plan_undo(
    State(app): State<Shared>,
    name: Named,
    change: Change<UndoRollout>,
) -> Result<Answer<RolloutPlan>> {
    let plan = Box::pin(rollouts::undo::plan(&app, &change.intent, &name, change.body)).await?;
    Ok(Answer::read(&Snapshot::of(app.raft.state()), plan))
}

/// Show the variables that are stored for the cells of a site file.
#[documented(get, path = "/v1/rollout-variables", tag = "rollouts", params(VariablesQuery, ProjectHeader),
    responses((status = 200, body = RolloutVariables)))]
async fn show_variables(
    State(app): State<Shared>,
    project: Project,
    Query(query): Query<VariablesQuery>,
) -> Result<Answer<RolloutVariables>> {
    let snapshot = Snapshot::of(app.raft.read(READ_TIMEOUT).await?);
    let state = snapshot.state().clone();
    let variables = run_blocking(move || rollouts::variables::shown(&state, &project, query.site)).await??;
    Ok(Answer::read(&snapshot, variables))
}

async fn steer(app: &App, intent: &Intent, name: &str, change: RolloutChange) -> Result<Answer<Rollout>> {
    changed(app, intent, StatusCode::OK, &rollouts::change(app, intent, name, change).await?)
}

/// Have cells fetch an image before they need it.
#[documented(post, path = "/v1/images/{image}/pushes", tag = "rollouts",
    params(("image" = String, Path, description = "Name or id"), WriteHeaders),
    request_body = PushImage,
    responses((status = 202, body = ImagePushes)))]
async fn push_image(
    State(app): State<Shared>,
    name: Named,
    change: Change<PushImage>,
) -> Result<Answer<ImagePushes>> {
    let accepted = pushes::push(&app, &change.intent, &name, &change.body).await?;
    let state = &accepted.published.state;
    let image = images::find_readable(state, &change.intent.project, &name)?;
    let goal = if change.body.cancel {
        Some(Goal::Done)
    } else {
        // The cells of a repeated request may be gone, and its result is then unknown.
        let cells = pushes::select(state, &change.body.cells, &change.body.selector);
        cells.ok().map(|cells| Goal::Pushed(Push::new(state, image.id, cells)))
    };
    Ok(Answer::accepted(StatusCode::ACCEPTED, &accepted, pushes::shown(state, image)).goal(goal))
}

/// Show the cells that an image is pushed to.
#[documented(get, path = "/v1/images/{image}/pushes", tag = "rollouts",
    params(("image" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = ImagePushes)))]
async fn show_pushes(
    State(app): State<Shared>,
    project: Project,
    name: Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<ImagePushes>> {
    let snapshot = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(
        &snapshot,
        pushes::shown(snapshot.state(), images::find_readable(snapshot.state(), &project, &name)?),
    ))
}

impl Listed for Rollout {
    type Key = u32;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<u32>) -> Result<impl Items<'a, Self>> {
        Ok(view
            .state
            .fleet
            .rollouts
            .range(keys)
            .filter(|(_, rollout)| sees_rollout(view.state, view.project, rollout))
            .map(|(number, rollout)| (*number, rollouts::shown(view.state, view.project, rollout))))
    }
}

impl Record for Rollout {
    const KIND: Kind = Kind::Rollout;
    type Id = u32;

    fn find(state: &Model, project: &Project, name: &str) -> Result<u32> {
        Ok(rollouts::find(state, project, name)?.number)
    }

    changed_by!(Outcome::Rollout);

    fn show(view: &View<'_>, number: &u32) -> Option<Self> {
        view.state
            .fleet
            .rollouts
            .get(number)
            .map(|rollout| rollouts::shown(view.state, view.project, rollout))
    }

    fn name(&self) -> &str {
        &self.id
    }

    fn revision(&self) -> u64 {
        self.revision
    }
}

//! `/v1/projects`: owners of VMs, server groups, images, volumes and quotas.

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{CreateProject, Deleted, List, ListQuery, PatchProject, Project, ReadQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{ProjectId, State as Model, project};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Result, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Administrator, Cluster, AllCells, Relayed => "Create {project}", AtOnce),
        route!(list, Reader, Cluster, OwnCells, Relayed),
        route!(show, Reader, NamedProject, OwnCells, Relayed),
        route!(patch, Administrator, NamedProject, AllCells, Relayed => "Change {project}", AtOnce),
        route!(delete, Administrator, NamedProject, AllCells, Relayed => "Delete {project}", Recorded),
    ]
}

/// Create a project.
///
/// Each project has its own names, quotas and placement rules, and a token can be limited to it. Requests select a
/// project with `Holm-Project`.
#[documented(post, path = "/v1/projects", tag = "projects", params(WriteHeaders),
    request_body = CreateProject,
    responses((status = 201, body = Project)))]
async fn create(State(app): State<Shared>, change: Change<CreateProject>) -> Result<Answer<Project>> {
    let Change { body, intent } = change;
    let accepted = ops::projects::create(&app, &intent, &body).await?;
    Ok(changed(&app, &intent, StatusCode::CREATED, &accepted)?
        .location(format!("/v1/projects/{}", body.name)))
}

/// List projects by name.
///
/// The project `default` always exists.
#[documented(get, path = "/v1/projects", tag = "projects", params(ListQuery),
    responses((status = 200, body = List<Project>)))]
async fn list(request: ListRequest<Project>) -> Result<Answer<List<Project>>> {
    request.answer().await
}

/// Show a project and the number of its records.
#[documented(get, path = "/v1/projects/{project}", tag = "projects",
    params(("project" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = Project)))]
async fn show(request: ShowRequest<Project>) -> Result<Answer<Project>> {
    request.answer().await
}

/// Change a project's description.
///
/// The name cannot be changed, because all records refer to the project by name.
#[documented(patch, path = "/v1/projects/{project}", tag = "projects",
    params(("project" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchProject,
    responses((status = 200, body = Project)))]
async fn patch(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<PatchProject>,
) -> Result<Answer<Project>> {
    let accepted = ops::projects::update(&app, &intent, &name, &body).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Delete a project.
///
/// The request is refused while the project has VMs (also in cells), server groups, images, volumes, networks, key
/// pairs, access tokens or a quota. The project `default` cannot be deleted.
#[documented(delete, path = "/v1/projects/{project}", tag = "projects",
    params(("project" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::projects::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<Project>(&accepted)
}

fn shown(view: &View<'_>, project: &project::Project) -> Project {
    let (state, name) = (view.state, project.name.as_str());
    let own = |count: usize| if view.project.has_cell_limit() { 0 } else { count as u64 };
    let in_cells = state.cells.vms_of(name).filter(|vm| view.project.covers(state, vm.site()));
    Project {
        id: project.id.0,
        name: name.to_owned(),
        description: project.description.clone(),
        vms: own(state.vms_of(name).count()) + in_cells.count() as u64,
        server_groups: own(state.groups_of(name).count()),
        images: state.images_of(name).count() as u64,
        volumes: own(state.volumes_of(name).count()),
        created_at: timestamp(project.created_at),
        revision: project.revision.0,
    }
}

impl Listed for Project {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        let projects = view.state.all_projects().into_iter().map(|project| (project.name.clone(), project));
        let projects =
            projects.collect::<BTreeMap<_, _>>().into_iter().filter(move |(name, _)| keys.contains(name));
        Ok(projects.map(|(name, project)| (name, shown(view, &project))))
    }
}

impl Record for Project {
    const KIND: Kind = Kind::Project;
    type Id = ProjectId;

    fn find(state: &Model, _: &ops::Project, name: &str) -> Result<ProjectId> {
        Ok(ops::projects::find(state, name)?.id)
    }

    fn show(view: &View<'_>, id: &ProjectId) -> Option<Self> {
        view.state.find_project(&id.to_string()).map(|project| shown(view, &project))
    }

    changed_by!(Outcome::Project);
    name_and_revision!();
}

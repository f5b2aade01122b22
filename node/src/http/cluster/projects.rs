//! `/v1/projects`: owners of VMs, server groups, images, volumes and quotas.

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{CreateProject, Deleted, List, ListQuery, PatchProject, Project, ReadQuery};
use holm_model::reply::{Kind, Outcome};
use holm_model::{Command, ProjectId, State as Model, command, project};
use uuid::Uuid;

use crate::app::Shared;
use crate::http::server::{
    Answer, Change, DeleteRequest, Keys, ListRequest, Listed, MatchHeader, Named, Record, Route, ShowRequest,
    View, WriteHeaders, change, changed, route,
};
use crate::ops::{Basis, Failure, Intent, Result, checked_name, perform, timestamp};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Administrator, Cluster),
        route!(list, Reader, Cluster),
        route!(show, Reader, NamedProject),
        route!(patch, Administrator, NamedProject),
        route!(delete, Administrator, NamedProject),
    ]
}

/// Create a project: names, quotas and placement are its own, and a token may be bound to it. Requests choose it by
/// `Holm-Project`.
#[utoipa::path(post, path = "/v1/projects", tag = "projects", params(WriteHeaders),
    request_body = CreateProject,
    responses((status = 201, body = Project)))]
async fn create(State(app): State<Shared>, change: Change<CreateProject>) -> Result<Answer<Project>> {
    let Change { body, intent } = change;
    let intent = of_the_cluster(intent);
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let id = ProjectId(Uuid::now_v7());
    let accepted = perform(&app.raft, &intent, Basis::Local, |_| {
        let (name, description) = (body.name.clone(), body.description.clone());
        Ok(Command::CreateProject(command::CreateProject { id, name, description }))
    })
    .await?;
    let location = format!("/v1/projects/{}", body.name);
    Ok(changed(&app, &intent, StatusCode::CREATED, &accepted)?.location(location))
}

/// List projects by name; `default` always exists.
#[utoipa::path(get, path = "/v1/projects", tag = "projects", params(ListQuery),
    responses((status = 200, body = List<Project>)))]
async fn list(request: ListRequest<Project>) -> Result<Answer<List<Project>>> {
    request.answer().await
}

/// Show a project and how much belongs to it.
#[utoipa::path(get, path = "/v1/projects/{project}", tag = "projects",
    params(("project" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = Project)))]
async fn show(request: ShowRequest<Project>) -> Result<Answer<Project>> {
    request.answer().await
}

/// Change a project's description. Its name stays: all records refer to the project by name.
#[utoipa::path(patch, path = "/v1/projects/{project}", tag = "projects",
    params(("project" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchProject,
    responses((status = 200, body = Project)))]
async fn patch(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<PatchProject>,
) -> Result<Answer<Project>> {
    let intent = of_the_cluster(intent);
    let command = |_: &Model, id| {
        let (description, expected) = (body.description.clone(), intent.expected);
        Ok(Command::UpdateProject(command::UpdateProject { id, description, expected }))
    };
    change(&app, &intent, &name, StatusCode::OK, command).await
}

/// Delete a project. Refused while VMs, server groups, images, volumes or a quota belong to it; `default` stays.
#[utoipa::path(delete, path = "/v1/projects/{project}", tag = "projects",
    params(("project" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(mut request: DeleteRequest<Project>) -> Result<Answer<Deleted>> {
    request.intent = of_the_cluster(request.intent);
    request.perform(|id, expected| Command::DeleteProject(command::DeleteProject { id, expected })).await
}

/// The intent of a write to a project. Projects belong to no project, so the one in the header need not exist yet.
fn of_the_cluster(mut intent: Intent) -> Intent {
    intent.project = Default::default();
    intent
}

/// Finds a project by name or id.
///
/// # Errors
/// When there is no such project.
pub fn find(state: &Model, name: &str) -> Result<project::Project> {
    state.find_project(name).ok_or_else(|| Project::missing(name))
}

fn shown(state: &Model, project: &project::Project) -> Project {
    let name = project.name.as_str();
    Project {
        id: project.id.0,
        name: name.to_owned(),
        description: project.description.clone(),
        vms: (state.vms_of(name).count() + state.cells.vms_of(name).count()) as u64,
        server_groups: state.groups_of(name).count() as u64,
        images: state.images_of(name).count() as u64,
        volumes: state.volumes_of(name).count() as u64,
        created_at: timestamp(project.created_at),
        revision: project.revision.0,
    }
}

impl Listed for Project {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        _: &'a ListQuery,
        keys: Keys<String>,
    ) -> Result<impl Iterator<Item = (String, Self)> + 'a> {
        let projects = view.state.all_projects().into_iter().map(|project| (project.name.clone(), project));
        let projects =
            projects.collect::<BTreeMap<_, _>>().into_iter().filter(move |(name, _)| keys.contains(name));
        Ok(projects.map(|(name, project)| (name, shown(view.state, &project))))
    }
}

impl Record for Project {
    const KIND: Kind = Kind::Project;
    type Id = ProjectId;

    fn find(state: &Model, _: &crate::ops::Project, name: &str) -> Result<Option<ProjectId>> {
        Ok(state.find_project(name).map(|project| project.id))
    }

    fn missing(name: &str) -> Failure {
        Failure::not_found(Kind::Project, name).field("project")
    }

    fn changed(outcome: &Outcome) -> Option<ProjectId> {
        if let Outcome::Project(id) = outcome { Some(*id) } else { None }
    }

    fn show(view: &View<'_>, id: &ProjectId) -> Option<Self> {
        view.state.find_project(&id.to_string()).map(|project| shown(view.state, &project))
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn revision(&self) -> u64 {
        self.revision
    }
}

//! Projects: the owners of VMs and other records.

use holm_api::{CreateProject, PatchProject};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, ProjectId, State as Model, command, project};
use holm_node_base::app::App;
use uuid::Uuid;

use super::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform};

pub async fn create(app: &App, intent: &Intent, body: &CreateProject) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    let intent = &without_project(intent);
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let id = ProjectId(Uuid::now_v7());
    perform(&app.raft, intent, Basis::Local, |_| {
        let (name, description) = (body.name.clone(), body.description.clone());
        Ok(Command::CreateProject(command::CreateProject { id, name, description }))
    })
    .await
}

/// Finds a project by name or id.
pub fn find(state: &Model, name: &str) -> Result<project::Project> {
    state.find_project(name).ok_or_else(|| Failure::not_found(Kind::Project, name).field("project"))
}

/// Deletes a project that owns no records.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    let intent = &without_project(intent);
    perform(&app.raft, intent, Basis::of(Kind::Project, name), |state| {
        let id = find(state, name)?.id;
        Ok(Command::DeleteProject(command::DeleteProject { id, expected: intent.expected }))
    })
    .await
}

/// Changes the description of a project.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchProject) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    let intent = &without_project(intent);
    perform(&app.raft, intent, Basis::of(Kind::Project, name), |state| {
        let (id, description) = (find(state, name)?.id, body.description.clone());
        Ok(Command::UpdateProject(command::UpdateProject { id, description, expected: intent.expected }))
    })
    .await
}

/// Projects belong to no project, so the project of the request does not need to exist.
fn without_project(intent: &Intent) -> Intent {
    let mut intent = intent.clone();
    intent.project = Project::default();
    intent
}

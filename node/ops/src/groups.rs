//! Server groups: VMs that are kept together or apart.

use holm_api::{CreateServerGroup, PatchServerGroup};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::{Command, GroupId, State as Model, command};
use holm_node_base::app::App;
use uuid::Uuid;

use super::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform};

pub async fn create(app: &App, intent: &Intent, body: &CreateServerGroup) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let id = GroupId(Uuid::now_v7());
    perform(&app.raft, intent, Basis::Local, |_| {
        Ok(Command::CreateGroup(command::CreateGroup {
            id,
            name: body.name.clone(),
            policy: body.policy,
            max_server_per_host: body.max_server_per_host,
        }))
    })
    .await
}

/// Finds a server group by name or id.
pub fn find(state: &Model, project: &Project, name: &str) -> Result<GroupId> {
    let found = project.visible(state.find_group(project.known(state)?, name), |group| &group.project);
    found.map(|group| group.id).ok_or_else(|| Failure::not_found(Kind::Group, name))
}

/// Deletes a server group that has no members.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Group, name), |state| {
        let id = find(state, &intent.project, name)?;
        Ok(Command::DeleteGroup(command::DeleteGroup { id, expected: intent.expected }))
    })
    .await
}

/// Changes the name of a server group, or its limit per node.
pub async fn update(app: &App, intent: &Intent, name: &str, body: &PatchServerGroup) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Group, name), |state| {
        let id = find(state, &intent.project, name)?;
        Ok(Command::UpdateGroup(command::UpdateGroup {
            id,
            name: body.name.clone(),
            max_server_per_host: body.max_server_per_host,
            expected: intent.expected,
        }))
    })
    .await
}

//! `/v1/server-groups`: VMs that are kept together or apart.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{
    CreateServerGroup, Deleted, GroupMember, List, PatchServerGroup, ProjectListQuery, ReadQuery, ServerGroup,
};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{GroupId, State as Model, group, vm};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Project, Result, node_name, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, ProjectHeader, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Operator, Project, AllCells, Relayed => "Create {server_group}", AtOnce),
        route!(list, Reader, Project, AllCells, Relayed),
        route!(show, Reader, Project, AllCells, Relayed),
        route!(patch, Operator, Project, AllCells, Relayed => "Change {server_group=group}", AtOnce),
        route!(delete, Operator, Project, AllCells, Relayed => "Delete {server_group=group}", Recorded),
    ]
}

/// Create a server group.
#[documented(post, path = "/v1/server-groups", tag = "server-groups", params(WriteHeaders),
    request_body = CreateServerGroup,
    responses((status = 201, body = ServerGroup)))]
async fn create(State(app): State<Shared>, change: Change<CreateServerGroup>) -> Result<Answer<ServerGroup>> {
    let Change { body, intent } = change;
    let accepted = ops::groups::create(&app, &intent, &body).await?;
    created(&app, &intent, "/v1/server-groups", &accepted)
}

/// List server groups.
#[documented(get, path = "/v1/server-groups", tag = "server-groups", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<ServerGroup>)))]
async fn list(request: ListRequest<ServerGroup>) -> Result<Answer<List<ServerGroup>>> {
    request.answer().await
}

/// Show a server group and the nodes of its members.
#[documented(get, path = "/v1/server-groups/{group}", tag = "server-groups",
    params(("group" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = ServerGroup)))]
async fn show(request: ShowRequest<ServerGroup>) -> Result<Answer<ServerGroup>> {
    request.answer().await
}

/// Change a server group's name or `max_server_per_host`.
#[documented(patch, path = "/v1/server-groups/{group}", tag = "server-groups",
    params(("group" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchServerGroup,
    responses((status = 200, body = ServerGroup)))]
async fn patch(
    State(app): State<Shared>,
    name: Named,
    Change { body, intent }: Change<PatchServerGroup>,
) -> Result<Answer<ServerGroup>> {
    let accepted = ops::groups::update(&app, &intent, &name, &body).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Delete a server group.
///
/// The request is refused while the group has members.
#[documented(delete, path = "/v1/server-groups/{group}", tag = "server-groups",
    params(("group" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::groups::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<ServerGroup>(&accepted)
}

fn shown(state: &Model, group: &group::ServerGroup) -> ServerGroup {
    let members = state.group_members.get(&group.id).into_iter().flatten();
    let member = |vm: &vm::Vm| GroupMember {
        id: vm.id.0,
        name: vm.name.clone(),
        node: vm.claim.as_ref().map(|claim| node_name(state, claim.node)),
    };
    ServerGroup {
        id: group.id.0,
        name: group.name.clone(),
        project: group.project.clone(),
        policy: group.policy,
        max_server_per_host: group.max_server_per_host,
        members: members.filter_map(|id| state.vms.get(id)).map(member).collect(),
        created_at: timestamp(group.created_at),
        revision: group.revision.0,
    }
}

impl Listed for ServerGroup {
    type Key = GroupId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<GroupId>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let wanted = move |group: &group::ServerGroup| query.all_projects || group.project == project;
        let groups = view.state.groups.range(keys).filter(move |(_, group)| wanted(group));
        Ok(groups.map(|(id, record)| (*id, shown(view.state, record))))
    }
}

impl Record for ServerGroup {
    const KIND: Kind = Kind::Group;
    type Id = GroupId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<GroupId> {
        ops::groups::find(state, project, name)
    }

    fn show(view: &View<'_>, id: &GroupId) -> Option<Self> {
        view.state.groups.get(id).map(|record| shown(view.state, record))
    }

    changed_by!(Outcome::Group);
    name_and_revision!();
}

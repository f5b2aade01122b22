//! `/v1/security-groups`: rules that restrict the connections of VMs.

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{
    CreateSecurityGroup, Deleted, List, PatchSecurityGroup, ProjectListQuery, ReadQuery, SecurityGroup,
};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{SecurityGroupId, State as Model, security_group};
use holm_node_base::app::Shared;
use holm_node_ops::security_groups::shown_rule;
use holm_node_ops::{Project, Result, security_groups, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, ProjectHeader, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create, Operator, Project, AllCells, Relayed => "Create {security_group}", AtOnce),
        route!(list, Reader, Project, AllCells, Relayed),
        route!(show, Reader, Project, AllCells, Relayed),
        route!(update, Operator, Project, AllCells, Relayed => "Change {security_group=group}", AtOnce),
        route!(delete, Operator, Project, AllCells, Relayed => "Delete {security_group=group}", Recorded),
    ]
}

/// Create a security group.
#[documented(post, path = "/v1/security-groups", tag = "security-groups", params(WriteHeaders),
    request_body = CreateSecurityGroup,
    responses((status = 201, body = SecurityGroup)))]
async fn create(
    State(app): State<Shared>,
    change: Change<CreateSecurityGroup>,
) -> Result<Answer<SecurityGroup>> {
    let Change { body, intent } = change;
    let accepted = security_groups::create(&app, &intent, &body).await?;
    created(&app, &intent, "/v1/security-groups", &accepted)
}

/// List the security groups of the project.
#[documented(get, path = "/v1/security-groups", tag = "security-groups", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<SecurityGroup>)))]
async fn list(request: ListRequest<SecurityGroup>) -> Result<Answer<List<SecurityGroup>>> {
    request.answer().await
}

/// Show a security group.
#[documented(get, path = "/v1/security-groups/{group}", tag = "security-groups",
    params(("group" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = SecurityGroup)))]
async fn show(request: ShowRequest<SecurityGroup>) -> Result<Answer<SecurityGroup>> {
    request.answer().await
}

/// Add or remove rules of a security group.
///
/// The change applies to running VMs. Removing a rule ends the connections that only it allowed.
#[documented(patch, path = "/v1/security-groups/{group}", tag = "security-groups",
    params(("group" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchSecurityGroup,
    responses((status = 200, body = SecurityGroup)))]
async fn update(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchSecurityGroup>,
) -> Result<Answer<SecurityGroup>> {
    let Change { body, intent } = change;
    let accepted = security_groups::update(&app, &intent, &name, &body).await?;
    changed(&app, &intent, StatusCode::OK, &accepted)
}

/// Delete a security group.
///
/// The request is refused while an interface is in the group, or a rule of another group names it.
#[documented(delete, path = "/v1/security-groups/{group}", tag = "security-groups",
    params(("group" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = security_groups::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<SecurityGroup>(&accepted)
}

fn shown(state: &Model, group: &security_group::SecurityGroup) -> SecurityGroup {
    let mut vms: Vec<String> = state.members_of(group.id).map(|vm| vm.name.clone()).collect();
    vms.sort();
    SecurityGroup {
        id: group.id.0,
        name: group.name.clone(),
        project: group.project.clone(),
        description: group.description.clone(),
        rules: group.rules.iter().map(|(number, rule)| shown_rule(state, *number, rule)).collect(),
        vms,
        created_at: timestamp(group.created_at),
        revision: group.revision.0,
    }
}

impl Listed for SecurityGroup {
    type Key = SecurityGroupId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<SecurityGroupId>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let groups = view.state.security_groups.range(keys);
        let wanted = groups.filter(move |(_, group)| query.all_projects || group.project == project);
        Ok(wanted.map(|(id, group)| (*id, shown(view.state, group))))
    }
}

impl Record for SecurityGroup {
    const KIND: Kind = Kind::SecurityGroup;
    type Id = SecurityGroupId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<SecurityGroupId> {
        security_groups::find(state, project, name)
    }

    fn show(view: &View<'_>, id: &SecurityGroupId) -> Option<Self> {
        view.state.security_groups.get(id).map(|group| shown(view.state, group))
    }

    changed_by!(Outcome::SecurityGroup);
    name_and_revision!();
}

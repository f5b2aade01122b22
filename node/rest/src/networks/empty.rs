//! `/v1/empty-networks`: networks that have no subnet yet.

use holm_api::{Deleted, EmptyNetwork, List, ProjectListQuery, ReadQuery};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_model::{NetworkId, State as Model, network};
use holm_node_ops::networks::empty;
use holm_node_ops::{Project, Result, timestamp};
use holm_node_server::{Answer, Keys, MatchHeader, ProjectHeader, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list, Reader, Project, AllCells, Relayed),
        route!(show, Reader, Project, AllCells, Relayed),
        route!(delete, Operator, Project, AllCells, Relayed => "Delete {network}", Recorded),
    ]
}

/// List the project's networks that have no subnet.
///
/// OpenStack clients create them. A network moves to `/v1/networks` when it gets its subnet.
#[documented(get, path = "/v1/empty-networks", tag = "empty-networks", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<EmptyNetwork>)))]
async fn list(request: ListRequest<EmptyNetwork>) -> Result<Answer<List<EmptyNetwork>>> {
    request.answer().await
}

/// Show a network that has no subnet.
#[documented(get, path = "/v1/empty-networks/{network}", tag = "empty-networks",
    params(("network" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = EmptyNetwork)))]
async fn show(request: ShowRequest<EmptyNetwork>) -> Result<Answer<EmptyNetwork>> {
    request.answer().await
}

/// Delete a network that has no subnet.
#[documented(delete, path = "/v1/empty-networks/{network}", tag = "empty-networks",
    params(("network" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = empty::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<EmptyNetwork>(&accepted)
}

fn shown(network: &network::EmptyNetwork) -> EmptyNetwork {
    let network::EmptyNetwork { id, project, name, description, created_at, revision } = network.clone();
    EmptyNetwork {
        id: id.0,
        name,
        project,
        description,
        created_at: timestamp(created_at),
        revision: revision.0,
    }
}

impl Listed for EmptyNetwork {
    type Key = NetworkId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<NetworkId>,
    ) -> Result<impl Items<'a, Self>> {
        let (project, all) = (view.project.known(view.state)?, view.state.empty_networks.range(keys));
        Ok(all
            .filter(move |(_, it)| query.all_projects || it.project == project)
            .map(|(id, it)| (*id, shown(it))))
    }
}

impl Record for EmptyNetwork {
    const KIND: Kind = Kind::Network;
    type Id = NetworkId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<NetworkId> {
        Ok(empty::find(state, project, name)?.id)
    }

    fn show(view: &View<'_>, id: &NetworkId) -> Option<Self> {
        view.state.empty_networks.get(id).map(shown)
    }

    changed_by!(Outcome::Network);
    name_and_revision!();
}

//! `/v1/networks`: networks that VMs are connected to.

mod empty;
mod hosts;
mod reachability;
mod security_groups;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{CreateNetwork, Deleted, List, Network, PatchNetwork, ProjectListQuery, ReadQuery};
use holm_macros::documented;
use holm_model::network::{self, NetworkKind};
use holm_model::reply::{Kind, Outcome};
use holm_model::{NetworkId, State as Model};
use holm_node_base::app::Shared;
use holm_node_ops::{self as ops, Project, Result, timestamp};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, ProjectHeader, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    let mut routes = vec![
        route!(create, Operator, Project, AllCells, Relayed => "Create {network}", AtOnce),
        route!(list, Reader, Project, AllCells, Relayed),
        route!(show, Reader, Project, AllCells, Relayed),
        route!(update, Operator, Project, AllCells, Relayed => "Change {network}", AtOnce),
        route!(delete, Operator, Project, AllCells, Relayed => "Delete {network}", Recorded),
    ];
    routes.extend(empty::routes());
    routes.extend(hosts::routes());
    routes.extend(reachability::routes());
    routes.extend(security_groups::routes());
    routes
}

/// Create a network.
///
/// A network with `kind: nat` needs only a name. A network that conflicts with a host's own addresses or managed
/// interfaces is refused, unless an administrator sets `force`.
#[documented(post, path = "/v1/networks", tag = "networks", params(WriteHeaders),
    request_body = CreateNetwork,
    responses((status = 201, body = Network)))]
async fn create(State(app): State<Shared>, change: Change<CreateNetwork>) -> Result<Answer<Network>> {
    let Change { body, intent } = change;
    let (accepted, warnings) = ops::networks::create(&app, &intent, &body).await?;
    let mut answer: Answer<Network> = created(&app, &intent, "/v1/networks", &accepted)?;
    answer.body.warnings = warnings;
    Ok(answer)
}

/// List the networks of the project and of `default`.
#[documented(get, path = "/v1/networks", tag = "networks", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<Network>)))]
async fn list(request: ListRequest<Network>) -> Result<Answer<List<Network>>> {
    request.answer().await
}

/// Show a network.
#[documented(get, path = "/v1/networks/{network}", tag = "networks",
    params(("network" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = Network)))]
async fn show(request: ShowRequest<Network>) -> Result<Answer<Network>> {
    request.answer().await
}

/// Change the LAN, IPv6, DNS, encryption or isolation settings of a network.
#[documented(patch, path = "/v1/networks/{network}", tag = "networks",
    params(("network" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchNetwork,
    responses((status = 200, body = Network)))]
async fn update(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchNetwork>,
) -> Result<Answer<Network>> {
    let Change { body, intent } = change;
    let (accepted, warnings) = ops::networks::update(&app, &intent, &name, &body).await?;
    let mut answer: Answer<Network> = changed(&app, &intent, StatusCode::OK, &accepted)?;
    answer.body.warnings = warnings;
    Ok(answer)
}

/// Delete a network.
///
/// The request is refused while a VM is connected to the network.
#[documented(delete, path = "/v1/networks/{network}", tag = "networks",
    params(("network" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest) -> Result<Answer<Deleted>> {
    let accepted = ops::networks::delete(&request.app, &request.intent, &request.name).await?;
    request.answer::<Network>(&accepted)
}

fn shown(view: &View<'_>, network: &network::Network) -> Network {
    let users = view.state.users_of_network(network.id);
    let vm_count = users.filter(|vm| view.project.visible(Some(*vm), |vm| &vm.project).is_some()).count();
    let bridge = match &network.kind {
        NetworkKind::Nat { .. } => None,
        NetworkKind::Bridge(bridge) => Some(bridge),
    };
    Network {
        id: network.id.0,
        name: network.name.clone(),
        project: network.project.clone(),
        kind: if bridge.is_some() { holm_api::NetworkKind::Bridge } else { holm_api::NetworkKind::Nat },
        subnet: network.subnet().map(|subnet| subnet.to_string()),
        gateway: network.gateway().map(|gateway| gateway.to_string()),
        range: network.range().map(|(first, last)| format!("{first}-{last}")),
        device: bridge.map(|bridge| bridge.device.clone()),
        vlan: bridge.and_then(|bridge| bridge.vlan),
        subnet6: network.settings.subnet6.map(|subnet| subnet.to_string()),
        gateway6: network.gateway6().map(|gateway| gateway.to_string()),
        resolvers: network.settings.resolvers.iter().map(ToString::to_string).collect(),
        domain: network.domain(),
        encrypted: network.settings.is_encrypted,
        isolated: network.settings.is_isolated,
        allow: network.settings.allowed.iter().map(ToString::to_string).collect(),
        vm_count: vm_count as u64,
        created_at: timestamp(network.created_at),
        revision: network.revision.0,
        warnings: Vec::new(),
    }
}

impl Listed for Network {
    type Key = NetworkId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<NetworkId>,
    ) -> Result<impl Items<'a, Self>> {
        let project = view.project.known(view.state)?;
        let wanted = move |network: &network::Network| query.all_projects || network.is_usable_by(project);
        let networks = view.state.networks.range(keys).filter(move |(_, network)| wanted(network));
        Ok(networks.map(|(id, record)| (*id, shown(view, record))))
    }
}

impl Record for Network {
    const KIND: Kind = Kind::Network;
    type Id = NetworkId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<NetworkId> {
        ops::networks::find_usable(state, project, name)
    }

    fn show(view: &View<'_>, id: &NetworkId) -> Option<Self> {
        view.state.networks.get(id).map(|record| shown(view, record))
    }

    changed_by!(Outcome::Network);
    name_and_revision!();
}

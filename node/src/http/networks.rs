//! `/v1/networks`: networks that VMs are connected to.

mod conflicts;
mod hosts;

use std::net::Ipv4Addr;

use axum::extract::State;
use holm_api::{Code, CreateNetwork, Deleted, List, Network, Port, ProjectListQuery, ReadQuery};
use holm_model::access::AccessRole;
use holm_model::network::{self, Addresses, Bridge, NetworkKind};
use holm_model::reply::{Kind, Outcome};
use holm_model::{Command, NetworkId, State as Model, VmId, command, port};
use ipnet::Ipv4Net;
use uuid::Uuid;

use self::hosts::Host;
use crate::app::Shared;
use crate::http::server::{
    Answer, Change, DeleteRequest, Keys, ListRequest, Listed, MatchHeader, ProjectHeader, Record, Route,
    ShowRequest, View, WriteHeaders, created, route,
};
use crate::ops::{Basis, Failure, Project, Result, attempt, checked_name, timestamp};

/// How often another free subnet is chosen because a concurrent request took the last one.
const SUBNET_TRIES: usize = 32;

pub fn routes() -> Vec<Route> {
    let mut routes = vec![
        route!(create, Operator, Project),
        route!(list, Reader, Project),
        route!(show, Reader, Project),
        route!(delete, Operator, Project),
    ];
    routes.extend(hosts::routes());
    routes
}

/// Create a network. With `kind: nat` it needs no more than a name. A network that conflicts with a host's own
/// addresses or managed interfaces is refused, unless an administrator sets `force`.
#[utoipa::path(post, path = "/v1/networks", tag = "networks", params(WriteHeaders),
    request_body = CreateNetwork,
    responses((status = 201, body = Network)))]
async fn create(State(app): State<Shared>, change: Change<CreateNetwork>) -> Result<Answer<Network>> {
    let Change { body, intent } = change;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let wanted = kind(&body)?;
    if matches!(wanted, Some(NetworkKind::Bridge(_))) {
        // The network changes a device of every host.
        intent.caller.require(AccessRole::Administrator, "a network of the kind `bridge`")?;
    }
    if body.force {
        intent.caller.require(AccessRole::Administrator, "`--force` (`force`)")?;
    }
    let hosts = hosts::survey(&app).await;
    let id = NetworkId(Uuid::now_v7());
    let build = |state: &Model| {
        let kind = match &wanted {
            Some(NetworkKind::Bridge(bridge)) => {
                // Creating a network must not raise the cluster's version, or wait for the upgrade of all nodes.
                let unmanaged_only = !body.force && state.version() >= 6;
                NetworkKind::Bridge(Bridge { unmanaged_only, ..bridge.clone() })
            }
            Some(kind) => kind.clone(),
            None => NetworkKind::Nat { subnet: free_subnet(state, &hosts)? },
        };
        if !body.force {
            conflicts::check(&kind, &hosts)?;
        }
        Ok(Command::CreateNetwork(command::CreateNetwork { id, name: body.name.clone(), kind }))
    };
    let mut intent = intent;
    for _ in 0..SUBNET_TRIES {
        let refused = match attempt(&app.raft, &intent, Basis::Local, &build).await {
            Ok(Ok(accepted)) => {
                let mut answer: Answer<Network> = created(&app, &intent, "/v1/networks", &accepted)?;
                answer.body.warnings = conflicts::unchecked(&hosts);
                if let Some(NetworkKind::Bridge(bridge)) = &wanted {
                    answer.body.warnings.extend(conflicts::managed_vlans(bridge, &hosts));
                }
                return Ok(answer);
            }
            Ok(Err(reason)) => Failure::from(reason),
            // The cluster refused it too, when it got the same request before.
            Err(failure) if failure.duplicate => failure,
            Err(failure) => return Err(failure),
        };
        if wanted.is_some() || refused.field.as_deref() != Some("subnet") {
            return Err(refused);
        }
        intent = intent.next_try();
    }
    let busy = "networks that were created at the same time took each subnet chosen for this network";
    Err(Failure::new(Code::Unavailable, busy).hint("try again, or give a `subnet`"))
}

/// List the networks a project may use, its own and those of `default`.
#[utoipa::path(get, path = "/v1/networks", tag = "networks", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<Network>)))]
async fn list(request: ListRequest<Network>) -> Result<Answer<List<Network>>> {
    request.answer().await
}

/// Show a network.
#[utoipa::path(get, path = "/v1/networks/{network}", tag = "networks",
    params(("network" = String, Path, description = "Name or id"), ReadQuery, ProjectHeader),
    responses((status = 200, body = Network)))]
async fn show(request: ShowRequest<Network>) -> Result<Answer<Network>> {
    request.answer().await
}

/// Delete a network. Refused while a VM is on it.
#[utoipa::path(delete, path = "/v1/networks/{network}", tag = "networks",
    params(("network" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete(request: DeleteRequest<Network>) -> Result<Answer<Deleted>> {
    request.perform(|id, expected| Command::DeleteNetwork(command::DeleteNetwork { id, expected })).await
}

/// The kind of network that the body asks for; none for a `nat` network whose subnet the cluster chooses.
fn kind(body: &CreateNetwork) -> Result<Option<NetworkKind>> {
    let subnet = body.subnet.as_deref().map(read_subnet).transpose()?;
    if body.kind == holm_api::NetworkKind::Nat {
        let of_bridges = [
            ("device", body.device.is_some()),
            ("vlan", body.vlan.is_some()),
            ("gateway", body.gateway.is_some()),
            ("range", body.range.is_some()),
        ];
        return match of_bridges.into_iter().find(|(_, given)| *given) {
            Some((field, _)) => Err(Failure::invalid(field, "goes with `kind: bridge`")),
            None => Ok(subnet.map(|subnet| NetworkKind::Nat { subnet })),
        };
    }
    let Some(device) = body.device.clone() else {
        let message =
            "is needed with `kind: bridge`: the bridge or interface of the LAN on each node, as eth0";
        return Err(Failure::invalid("device", message));
    };
    let addresses = match (subnet, &body.range) {
        (None, None) if body.gateway.is_some() => {
            return Err(Failure::invalid("gateway", "needs `subnet` and `range`"));
        }
        (None, None) => None,
        (None, Some(_)) => {
            return Err(Failure::invalid("subnet", "is needed with `range`, as 192.168.1.0/24"));
        }
        (Some(subnet), None) => {
            let message = format!(
                "is needed with `subnet`: addresses of {subnet} that no other machine uses and the site's DHCP does \
                 not give out. Without both, the site's DHCP gives VMs their addresses"
            );
            return Err(Failure::invalid("range", message));
        }
        (Some(subnet), Some(range)) => {
            let (first, last) = read_range(range)?;
            let gateway = body.gateway.as_deref().map(|text| read_ip("gateway", text)).transpose()?;
            Some(Addresses { subnet, gateway, first, last })
        }
    };
    Ok(Some(NetworkKind::Bridge(Bridge { device, vlan: body.vlan, addresses, unmanaged_only: false })))
}

fn read_subnet(text: &str) -> Result<Ipv4Net> {
    let message = || format!("{text:?} is not an IPv4 subnet: write it as 10.90.0.0/16");
    text.trim().parse().map_err(|_| Failure::invalid("subnet", message()))
}

/// An IPv4 address in `field`.
pub fn read_ip(field: &str, text: &str) -> Result<Ipv4Addr> {
    let message = || format!("{text:?} is not an IPv4 address: write it as 10.90.0.7");
    text.trim().parse().map_err(|_| Failure::invalid(field, message()))
}

fn read_range(text: &str) -> Result<(Ipv4Addr, Ipv4Addr)> {
    let Some((first, last)) = text.split_once(['-', '–']) else {
        let message = format!("{text:?} is not a range: write it as 192.168.1.100-192.168.1.150");
        return Err(Failure::invalid("range", message));
    };
    Ok((read_ip("range", first)?, read_ip("range", last)?))
}

/// The first /16 of 10.0.0.0/8 after that of `default` that no network and no host uses.
fn free_subnet(state: &Model, hosts: &[Host]) -> Result<Ipv4Net> {
    let of_networks = state.networks.values().filter_map(network::Network::subnet);
    let taken: Vec<Ipv4Net> = of_networks.chain(conflicts::node_subnets(hosts).map(|(_, own)| own)).collect();
    let second = network::DEFAULT_SUBNET.addr().octets()[1];
    let candidates = (second..=u8::MAX).chain(1..second);
    let subnets = candidates.filter_map(|second| Ipv4Net::new(Ipv4Addr::new(10, second, 0, 0), 16).ok());
    let is_free = |subnet: &Ipv4Net| taken.iter().all(|taken| !conflicts::overlap(*taken, *subnet));
    let free = subnets.into_iter().find(is_free);
    free.ok_or_else(|| Failure::invalid("subnet", "no /16 of 10.0.0.0/8 is free: give one, as 172.20.0.0/24"))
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
        vm_count: vm_count as u64,
        created_at: timestamp(network.created_at),
        revision: network.revision.0,
        warnings: Vec::new(),
    }
}

/// The interfaces of a VM, in the order in which its guest has them.
pub fn ports(state: &Model, vm: VmId) -> Vec<Port> {
    let port = |port: &port::Port| Port {
        network: state.networks.get(&port.network).map(|network| network.name.clone()).unwrap_or_default(),
        network_id: port.network.0,
        mac: port.mac.to_string(),
        ip: port.ip.map(|ip| ip.to_string()),
        publish: port.publish.iter().map(ToString::to_string).collect(),
    };
    state.ports_of(vm).iter().map(port).collect()
}

impl Listed for Network {
    type Key = NetworkId;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<NetworkId>,
    ) -> Result<impl Iterator<Item = (NetworkId, Self)> + 'a> {
        let project = view.project.known(view.state)?;
        let wanted = move |network: &network::Network| query.all_projects || network.is_usable_by(project);
        let networks = view.state.networks.range(keys).filter(move |(_, network)| wanted(network));
        Ok(networks.map(|(id, record)| (*id, shown(view, record))))
    }
}

impl Record for Network {
    const KIND: Kind = Kind::Network;
    type Id = NetworkId;

    fn find(state: &Model, project: &Project, name: &str) -> Result<Option<NetworkId>> {
        let network = state.find_network(project.known(state)?, name);
        Ok(project.visible(network, |network| &network.project).map(|network| network.id))
    }

    fn find_readable(state: &Model, project: &Project, name: &str) -> Result<Option<NetworkId>> {
        Ok(state.find_usable_network(project.known(state)?, name).map(|network| network.id))
    }

    fn changed(outcome: &Outcome) -> Option<NetworkId> {
        if let Outcome::Network(id) = outcome { Some(*id) } else { None }
    }

    fn show(view: &View<'_>, id: &NetworkId) -> Option<Self> {
        view.state.networks.get(id).map(|record| shown(view, record))
    }

    fn name(&self) -> &str {
        &self.name
    }

    fn revision(&self) -> u64 {
        self.revision
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(change: impl FnOnce(&mut CreateNetwork)) -> (String, String) {
        let mut body = CreateNetwork {
            name: "lan".into(),
            kind: holm_api::NetworkKind::Bridge,
            device: Some("eth0".into()),
            ..CreateNetwork::default()
        };
        change(&mut body);
        let failure = kind(&body).expect_err("the request is refused");
        (failure.field.expect("a field is named"), failure.detail)
    }

    #[test]
    fn a_network_that_says_too_little_or_too_much_is_refused_by_field() {
        assert_eq!(refused(|body| body.device = None).0, "device");
        assert_eq!(refused(|body| body.kind = holm_api::NetworkKind::Nat).0, "device");
        assert_eq!(refused(|body| body.subnet = Some("192.168.1.0/24".into())).0, "range");
        assert_eq!(refused(|body| body.range = Some("192.168.1.7-192.168.1.9".into())).0, "subnet");
        assert_eq!(refused(|body| body.gateway = Some("192.168.1.1".into())).0, "gateway");
        let (field, detail) = refused(|body| body.subnet = Some("192.168.1.0".into()));
        assert_eq!(field, "subnet");
        assert!(detail.contains("write it as 10.90.0.0/16"), "{detail}");
    }

    #[test]
    fn a_range_is_read_with_spaces_and_a_long_dash() {
        let range = ([192, 168, 1, 7].into(), [192, 168, 1, 9].into());
        for text in ["192.168.1.7-192.168.1.9", "192.168.1.7 – 192.168.1.9"] {
            assert_eq!(read_range(text).expect(text), range);
        }
    }

    #[test]
    fn a_subnet_is_chosen_that_overlaps_no_other() {
        assert_eq!(free_subnet(&Model::default(), &[]).expect("all are free").to_string(), "10.86.0.0/16");
    }
}

//! Finds the connections that the isolation of a network would end, from the connection tracking of the nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use futures::future::join_all;
use holm_api::{Code, ExposedConnection, ExposedConnections};
use holm_model::allowance::Allowance;
use holm_model::network::Network;
use holm_model::node::{HypervisorKind, Node};
use holm_model::port::Protocol;
use holm_model::security_group::{ICMP, ICMPV6, TCP, UDP, protocol_name};
use holm_model::vm::Vm;
use holm_model::{State, isolation, reachability};
use holm_net::nft::conntrack::{self, Flow};
use holm_net::nft::table::Family;
use holm_node_base::app::App;
use ipnet::IpNet;

use super::hosts;
use crate::{Failure, Result, run_blocking};

/// The most lines of one node, and of one message.
const LISTED_MAX: usize = 1000;
const SHOWN_MAX: usize = 30;
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// The tracked connections of this host that isolation ends, unless they are allowed.
pub async fn own(app: &App, network: &Network) -> Result<ExposedConnections> {
    let is_simulated = app.hypervisor.facts().await.kind == HypervisorKind::Simulated;
    if is_simulated || app.networks.is_enabled(CHECK_TIMEOUT).await == Some(false) {
        return Ok(ExposedConnections::default());
    }
    let own = hosts::own().await?.into_iter().flat_map(|interface| interface.addresses);
    let gateways = [network.gateway().map(IpAddr::V4), network.gateway6().map(IpAddr::V6)];
    let own = own.filter_map(|text| Some(text.parse::<IpNet>().ok()?.addr()));
    let own: BTreeSet<IpAddr> = own.chain(gateways.into_iter().flatten()).collect();
    let (published, network) = (app.raft.state(), network.clone());
    let counted = run_blocking(move || {
        let (judge, mut counts) = (Judge::new(&published.state, &network, own), BTreeMap::new());
        for family in
            [Some(Family::Ipv4), network.settings.subnet6.map(|_| Family::Ipv6)].into_iter().flatten()
        {
            conntrack::visit_flows(family, None, |flow| {
                judge.exposed(flow).into_iter().for_each(|key| *counts.entry(key).or_default() += 1);
            })?;
        }
        std::io::Result::Ok(counts)
    });
    let counts: BTreeMap<ExposedConnection, u64> = counted.await?.map_err(|error| {
        Failure::new(Code::Internal, format!("cannot list the host's tracked connections: {error}"))
    })?;
    let omitted = counts.len().saturating_sub(LISTED_MAX) as u64;
    let items = counts.into_iter().take(LISTED_MAX).map(|(key, count)| ExposedConnection { count, ..key });
    Ok(ExposedConnections { items: items.collect(), omitted })
}

struct Judge<'a> {
    state: &'a State,
    guests: BTreeMap<IpAddr, &'a Vm>,
    own: BTreeSet<IpAddr>,
    gateways: [Option<IpAddr>; 2],
    subnets: [Option<IpNet>; 2],
}

impl<'a> Judge<'a> {
    fn new(state: &'a State, network: &Network, own: BTreeSet<IpAddr>) -> Self {
        let mut guests = BTreeMap::new();
        for vm in state.users_of_network(network.id) {
            for port in state.ports_of(vm.id).iter().filter(|port| port.network == network.id) {
                let addresses = [port.ip.map(IpAddr::V4), network.ipv6_of(port.mac).map(IpAddr::V6)];
                guests.extend(addresses.into_iter().flatten().map(|address| (address, vm)));
            }
        }
        let gateways = [network.gateway().map(IpAddr::V4), network.gateway6().map(IpAddr::V6)];
        let subnets = [network.subnet().map(IpNet::V4), network.settings.subnet6.map(IpNet::V6)];
        Self { state, guests, own, gateways, subnets }
    }

    fn exposed(&self, flow: Flow) -> Option<ExposedConnection> {
        let (from, to) = (flow.original.from.ip(), flow.original.to);
        let is_from_guest = self.subnets.iter().flatten().any(|subnet| subnet.contains(&from));
        if !flow.has_reply || !is_from_guest || self.own.contains(&from) {
            return None;
        }
        let source = self.guests.get(&from);
        let is_to_node = self.own.contains(&to.ip())
            || self.state.nodes.values().any(|node| reachability::has_address(node, to.ip()));
        let allowance = match source.zip(self.guests.get(&to.ip())) {
            Some((one, other)) if one.project == other.project => return None,
            Some((one, other)) => Some(Allowance::projects(&one.project, &other.project)),
            None if is_to_node => self.host_service(flow)?,
            None => Some(flow.leaves_from_low_port().then_some(Allowance::LowPorts)?),
        };
        Some(ExposedConnection {
            vm: source.map_or_else(|| from.to_string(), |vm| format!("{}/{}", vm.project, vm.name)),
            to: if to.port() == 0 { to.ip().to_string() } else { to.to_string() },
            protocol: protocol_name(flow.protocol).to_string(),
            allowance: allowance.map(|it| it.to_string()),
            count: 0,
        })
    }

    /// None for the traffic that nodes always accept. Otherwise the allowance for it, if there is one.
    fn host_service(&self, flow: Flow) -> Option<Option<Allowance>> {
        let to = flow.original.to;
        let protocol = match flow.protocol {
            TCP => Protocol::Tcp,
            UDP => Protocol::Udp,
            ICMP | ICMPV6 => return None,
            _ => return Some(None),
        };
        let is_of_gateway = self.gateways.contains(&Some(to.ip())) && [53, 67].contains(&to.port());
        // A program of this host can have taken a published port.
        let stays_here = self.own.contains(&flow.reply.from.ip());
        let is_published =
            self.state.port_index.published.contains_key(&(protocol, to.port())) && !stays_here;
        (!is_of_gateway && !is_published).then_some(Some(Allowance::HostService(to.port(), protocol)))
    }
}

/// One line for each effect that isolating `network`, which has its new settings, would have on its guests.
pub async fn losses(app: &App, state: &State, network: &Network) -> Vec<String> {
    let used: BTreeSet<_> =
        state.users_of_network(network.id).filter_map(|vm| Some(vm.claim.as_ref()?.node)).collect();
    let of_node = async |node: &Node| match fetch(app, node, network).await {
        Ok(found) => lines(node, network, &found),
        Err(cause) => vec![format!("the connections on node {} are unknown: {cause}", node.name)],
    };
    let nodes = state.nodes.values().filter(|node| used.contains(&node.id));
    let mut all = [separations(state, network), join_all(nodes.map(of_node)).await.concat()].concat();
    if all.len() > SHOWN_MAX {
        let more = all.split_off(SHOWN_MAX).len();
        all.push(format!("{more} more, which `GET /v1/nodes/NODE/connections/{}` lists", network.id));
    }
    all
}

async fn fetch(app: &App, node: &Node, network: &Network) -> std::result::Result<ExposedConnections, String> {
    match node.id == app.raft.node_id() {
        true => own(app, network).await.map_err(|failure| failure.detail),
        false => hosts::read(app, node, &format!("connections/{}", network.id)).await,
    }
}

fn lines(node: &Node, network: &Network, found: &ExposedConnections) -> Vec<String> {
    let is_allowed = |text: &String| text.parse().is_ok_and(|allowance| network.permits(&allowance));
    let ending = found.items.iter().filter(|it| !it.allowance.as_ref().is_some_and(is_allowed));
    let lines = ending.map(|ExposedConnection { vm, to, protocol, allowance, count }| {
        let remedy =
            allowance.as_ref().map(|it| format!(", unless you add `--allow {it}`")).unwrap_or_default();
        format!(
            "{} from {vm} to {to}{remedy}",
            holm_api::text::count(*count as usize, &format!("{protocol} connection"))
        )
    });
    let omitted = (found.omitted > 0)
        .then(|| format!("{} more kinds of connections on node {}", found.omitted, node.name));
    lines.chain(omitted).collect()
}

/// Most hosts do not track the frames that cross a bridge, so these pairs come from the records.
fn separations(state: &State, network: &Network) -> Vec<String> {
    let projects = Vec::from_iter(isolation::projects_on(state, network));
    let pairs = projects
        .iter()
        .enumerate()
        .flat_map(|(at, one)| projects[at + 1..].iter().map(move |other| (one, other)));
    let separated = pairs.filter(|(one, other)| !network.connects(one, other));
    separated
        .map(|(one, other)| {
            let allowance = Allowance::projects(one, other);
            format!(
                "any connection between the projects {one} and {other}, unless you add `--allow {allowance}`"
            )
        })
        .collect()
}

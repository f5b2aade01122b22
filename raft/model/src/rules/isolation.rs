//! The connections that an isolated `nat` network refuses. Nodes enforce these rules, and explanations follow them.

use std::collections::BTreeSet;

use crate::records::allowance::Allowance;
use crate::records::network::Network;
use crate::records::node::Node;
use crate::records::port::Protocol;
use crate::rules::web_service::exposed_listener;
use crate::state::replicated::State;

const TUNNEL_PORT: u16 = 4789;

impl Network {
    /// Whether the network's isolation, if it has any, lets such a connection pass.
    pub fn permits(&self, needed: &Allowance) -> bool {
        !self.settings.is_isolated || self.settings.allowed.contains(needed)
    }

    /// Whether the guests of two projects reach each other on this network.
    pub fn connects(&self, one: &str, other: &str) -> bool {
        one == other || self.permits(&Allowance::projects(one, other))
    }
}

/// The projects that have VMs on the network.
pub fn projects_on<'a>(state: &'a State, network: &Network) -> BTreeSet<&'a str> {
    state.users_of_network(network.id).map(|vm| vm.project.as_str()).collect()
}

/// Whether the node's daemon listens on the port. No allowance opens it for guests.
pub fn is_daemon_port(state: &State, node: &Node, protocol: Protocol, port: u16) -> bool {
    let port_of = |address: &String| address.rsplit_once(':')?.1.parse::<u16>().ok();
    match protocol {
        Protocol::Tcp => {
            [&node.peer_addr, &node.api_addr].map(port_of).contains(&Some(port))
                || state.access.web.as_ref().is_some_and(|web| web.port == port)
                || exposed_listener(node).is_some_and(|at| at.port() == port)
                || state.mirrors_on(node.id).any(|(_, mirror)| mirror.port() == port)
        }
        Protocol::Udp => port == TUNNEL_PORT,
    }
}

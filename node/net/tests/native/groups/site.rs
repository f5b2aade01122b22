//! Three nodes and a client on one LAN, with guests on a `nat` network and, through a second cable, on that LAN.

use std::collections::BTreeMap;
use std::net::IpAddr;

use holm_net::Watch;
use holm_net::{Networks, Outcome, tap_name};
use tempfile::TempDir;

use super::calls::Servers;
use super::records::{Records, VMS, is_on_lan, node_addresses, number};
use crate::dual_stack;
use crate::guest::Guest;
use crate::namespace::{Namespace, until};
use crate::node::{Node, port};

pub struct Site {
    pub records: Records,
    pub nodes: [Node; 3],
    pub run_dirs: [TempDir; 3],
    pub servers: Servers,
    daemons: [Networks; 3],
    client: Namespace,
    guests: BTreeMap<u8, Guest>,
    /// Never runs, because these guests need neither DHCP nor DNS.
    runtime: tokio::runtime::Runtime,
}

/// The index of `node1`, `node2` or `node3`.
pub fn node_index(name: &str) -> Option<usize> {
    Some(name.strip_prefix("node")?.parse::<usize>().ok()? - 1)
}

/// The address of a VM, a node or the client.
pub fn address(name: &str, is_ipv6: bool) -> IpAddr {
    let on_lan = |n: u8| [format!("192.0.2.{n}"), format!("2001:db8::{n}")];
    let both = match (name, node_index(name)) {
        (_, Some(node)) => return node_addresses(node)[usize::from(is_ipv6)],
        ("client", _) => on_lan(100),
        _ if is_on_lan(number(name)) => on_lan(number(name)),
        _ => [format!("10.86.0.{}", number(name)), dual_stack::address(number(name))],
    };
    both[usize::from(is_ipv6)].parse().expect("an address")
}

impl Site {
    /// `filters_bridges` is the setting of `br_netfilter` on the nodes.
    pub fn new(records: Records, filters_bridges: u8) -> Self {
        let (nodes, client) = dual_stack::nodes(filters_bridges);
        for (n, node) in nodes.iter().enumerate() {
            node.namespace.sh("echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore");
            node.namespace.connect("eth1", &client, &format!("guests{n}"));
            client.sh(&format!("ip link set guests{n} master switch"));
        }
        let run_dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
        let nodes = [0, 1, 2].map(|n| nodes[n].beside(run_dirs[n].path().to_str().expect("a plain path")));
        let daemons = [0, 1, 2].map(|n| nodes[n].networks(run_dirs[n].path()));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let (servers, guests) = (Servers::default(), BTreeMap::new());
        let mut site = Self { records, nodes, run_dirs, servers, daemons, client, guests, runtime };
        site.follow();
        site.servers.start(&site.client);
        site.nodes.iter().for_each(|node| Servers::allow_pings(&node.namespace));
        VMS.iter().for_each(|(name, ..)| site.boot(name));
        site
    }

    /// Starts a new guest on the VM's node.
    pub fn boot(&mut self, name: &str) {
        let n = number(name);
        self.guests.remove(&n);
        let node = &self.nodes[self.records.node_of(n)];
        let guest = if is_on_lan(n) { node.guest(&port(n)) } else { dual_stack::guest(node, n) };
        if is_on_lan(n) {
            guest.namespace.sh(&format!(
                "ip address add 192.0.2.{n}/24 dev eth0; ip address add 2001:db8::{n}/64 dev eth0 nodad"
            ));
        }
        self.servers.start(&guest.namespace);
        self.guests.insert(n, guest);
    }

    /// Moves a running guest of the `nat` network to another node.
    pub fn migrate(&mut self, name: &str, to: usize) {
        let n = number(name);
        self.records.incoming = Some((n, to));
        self.follow();
        self.records.incoming = None;
        self.records.migrated = Some((n, self.records.node_of(n)));
        self.records.place(name, to);
        self.follow();
        let (node, guest) = (&self.nodes[to], self.guests.get_mut(&n).expect("the guest runs"));
        guest.move_to(&node.namespace, &tap_name(node.host.scope, port(n).vm, 0));
    }

    /// A VM, a node or the client.
    pub fn host(&self, name: &str) -> &Namespace {
        match (name, node_index(name)) {
            (_, Some(node)) => &self.nodes[node].namespace,
            ("client", _) => &self.client,
            _ => &self.guests[&number(name)].namespace,
        }
    }

    /// Makes all nodes follow the records, which must cause no problem.
    pub fn follow(&mut self) {
        for node in 0..3 {
            until("the node has followed", || {
                let outcome = self.look(node);
                assert!(outcome.problems.is_empty(), "{:#?}", outcome.problems);
                outcome.is_settled
            });
        }
    }

    pub fn look(&mut self, node: usize) -> Outcome {
        let (wanted, daemon) = (self.records.wanted(node), &mut self.daemons[node]);
        self.nodes[node].namespace.run(|| {
            let _runtime = self.runtime.enter();
            daemon.follow(1, wanted)
        })
    }

    pub fn watch(&self, node: usize) -> Watch {
        self.daemons[node].watch_rules()
    }

    pub fn restart_daemon(&mut self, node: usize) {
        self.daemons[node] = self.nodes[node].networks(self.run_dirs[node].path());
    }
}

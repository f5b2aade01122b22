//! Three nodes and a site that have both IP versions, with a `nat` network that has them too. Node `n` has the
//! addresses 192.0.2.`n + 1` and 2001:db8::`n + 1`, and the site has 192.0.2.100 and 2001:db8::100.

use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use holm_net::desired::{DesiredState, Port};

use crate::guest::Guest;
use crate::namespace::{Namespace, PATIENCE};
use crate::node::{Node, port};
use crate::several_nodes;

pub const GATEWAY: &str = "fd00:86::1";
pub const ROUTER: &str = "fe80::48:4dff:fe00:1";

/// `filters_bridges` is the setting of `br_netfilter`, which Docker switches on.
pub fn nodes(filters_bridges: u8) -> ([Node; 3], Namespace) {
    let (nodes, site) = Node::connected(["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    site.sh("ip address add 192.0.2.100/24 dev switch; ip address add 2001:db8::100/64 dev switch nodad");
    for (n, node) in (1..).zip(&nodes) {
        node.namespace.sh(&format!(
            "ip address add 2001:db8::{n}/64 dev eth0 nodad
             for setting in /proc/sys/net/bridge/bridge-nf-call-ip*tables; do
                 [ ! -e $setting ] || echo {filters_bridges} > $setting
             done"
        ));
    }
    (nodes, site)
}

/// The desired state of each node when node `n` holds `ports[n]`.
pub fn wanted(nodes: &[Node; 3], ports: &[Vec<Port>; 3]) -> [DesiredState; 3] {
    let mut all = several_nodes::wanted(nodes, ports);
    let extra = ports.iter().flatten().flat_map(|port| &port.options.extra_addresses);
    for (id, wanted) in (1..).zip(&mut all) {
        wanted.node = id;
        wanted.networks[0].subnet6 = "fd00:86::/64".parse().ok();
        wanted.networks[0].extra_addresses = extra.clone().copied().collect();
    }
    all
}

#[track_caller]
pub fn settle(nodes: &[Node; 3], wanted: &[DesiredState; 3]) {
    nodes.iter().zip(wanted).for_each(|(node, wanted)| node.settle(wanted, "with both IP versions"));
}

/// The IPv6 address of port `n`.
pub fn address(n: u8) -> String {
    format!("fd00:86::5054:ff:fe00:{n:x}")
}

pub fn link_local(n: u8) -> String {
    format!("fe80::5054:ff:fe00:{n:x}")
}

/// The guest of port `n`, configured as DHCP and a router advertisement would do it.
pub fn guest(node: &Node, n: u8) -> Guest {
    let guest = node.guest(&port(n));
    guest.configure(n);
    configure(&guest, &address(n), ROUTER);
    guest
}

pub fn configure(guest: &Guest, address: &str, router: &str) {
    guest.namespace.sh(&format!(
        "ip link set eth0 mtu 1450
         ip address add {address}/64 dev eth0 nodad
         ip route add default via {router} dev eth0"
    ));
}

/// A TCP server for both IP versions.
pub fn listen(host: &Namespace, port: u16) -> TcpListener {
    host.run(|| TcpListener::bind(("::", port))).expect("a server")
}

/// Connects to `to`, and returns the address that `server` sees.
#[track_caller]
pub fn seen_as(caller: &Namespace, to: &str, server: &TcpListener) -> String {
    let address: SocketAddr = to.parse().expect("an address");
    let _client = caller.run(|| TcpStream::connect_timeout(&address, PATIENCE)).expect(to);
    server.accept().expect("the call").1.ip().to_canonical().to_string()
}

pub fn is_closed(caller: &Namespace, to: &str) -> bool {
    let address: SocketAddr = to.parse().expect("an address");
    caller.run(|| TcpStream::connect_timeout(&address, Duration::from_secs(1))).is_err()
}

/// A UDP socket for both IP versions.
pub fn receiver(host: &Namespace, port: u16) -> UdpSocket {
    host.run(|| UdpSocket::bind(("::", port))).expect("a socket")
}

/// Sends a datagram of one byte from the address `from`, which the sender need not have a route for.
#[track_caller]
pub fn send(sender: &Namespace, from: &str, to: &str, content: u8) {
    let socket = sender.run(|| UdpSocket::bind((from, 0))).expect(from);
    socket.set_broadcast(true).expect("broadcasts are allowed");
    socket.send_to(&[content], to).expect(to);
}

#[track_caller]
pub fn next(socket: &UdpSocket) -> u8 {
    let mut content = [0];
    socket.set_read_timeout(Some(PATIENCE)).expect("a time limit");
    socket.recv(&mut content).expect("a datagram arrives");
    content[0]
}

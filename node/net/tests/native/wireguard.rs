//! A WireGuard mesh of two nodes. On a kernel without WireGuard, `wireguard-go` provides the interfaces.

use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Stdio};

use holm_net::Scope;
use holm_net::mesh::{Config, Mesh, Peer, PrivateKey};
use holm_testing::skips_without;

use crate::namespace::{Namespace, is_possible, until};
use crate::node::Node;

/// The nodes 192.0.2.1 and 192.0.2.2 on one switch.
pub struct MeshedNodes {
    pub nodes: [Node; 2],
    pub switch: Namespace,
    /// The scopes of their WireGuard interfaces.
    pub scopes: [Scope; 2],
    _userspace: Vec<Userspace>,
}

impl MeshedNodes {
    /// None if `test` cannot run here.
    pub fn new(test: &str, programs: &[&str]) -> Option<Self> {
        if !is_possible(test, programs) {
            return None;
        }
        let (nodes, switch) = Node::connected(["192.0.2.1", "192.0.2.2"]);
        let (scopes, _userspace) = prepare(test, &nodes)?;
        let meshed = Self { nodes, switch, scopes, _userspace };
        meshed.restart(["a", "b"]);
        Some(meshed)
    }

    /// Applies the settings as daemons with these identities do at their start.
    pub fn restart(&self, identities: [&str; 2]) {
        for (own, (node, scope)) in (1..).zip(self.nodes.iter().zip(self.scopes)) {
            node.namespace.run(|| Mesh::new(scope).apply(&config(own, identities))).expect("applied");
        }
    }
}

/// The scopes for the nodes' WireGuard interfaces, and the processes that provide them if the kernel cannot. None if
/// `test` cannot run here.
pub fn prepare<const N: usize>(test: &str, nodes: &[Node; N]) -> Option<([Scope; N], Vec<Userspace>)> {
    let probe = Namespace::new();
    let has_module = probe.succeeds("ip link add probe type wireguard");
    if skips_without(test, if has_module { &["wg"] } else { &["wg", "wireguard-go"] }) {
        return None;
    }
    // All namespaces share the sockets of `wireguard-go`, so the interfaces need different names.
    let scopes: [Scope; N] = std::array::from_fn(|at| Scope::of(Path::new(&format!("/run/{test}/{at}"))));
    let lacking = nodes.iter().zip(scopes).filter(|_| !has_module);
    Some((scopes, lacking.map(|(node, scope)| Userspace::start(&node.namespace, scope.mesh())).collect()))
}

/// The settings of node `own`, whose peer is the other one of nodes 1 and 2. `identities` has the identity of each.
pub fn config(own: u8, identities: [&str; 2]) -> Config {
    let key = |node: u8| PrivateKey::derive(identities[usize::from(node) - 1].as_bytes());
    let other = 3 - own;
    let endpoint = Some(SocketAddr::from(([192, 0, 2, other], 7461)));
    let peer = Peer { key: key(other).public(), address: [240, 0, 0, other].into(), endpoint };
    Config { key: key(own), port: 7461, address: [240, 0, 0, own].into(), peers: vec![peer] }
}

/// A process of `wireguard-go`, and the name of its interface.
pub struct Userspace(Child, String);

impl Userspace {
    fn start(namespace: &Namespace, interface: String) -> Self {
        let mut command = namespace.command("wireguard-go");
        command.args(["--foreground", &interface]).stdout(Stdio::null()).stderr(Stdio::null());
        let process = Self(command.spawn().expect("wireguard-go starts"), interface);
        // `wg` deletes a socket that exists but does not listen yet, and `wireguard-go` then exits.
        until("wireguard-go listens", || UnixStream::connect(process.socket()).is_ok());
        until("wireguard-go serves its interface", || namespace.succeeds(&format!("wg show {}", process.1)));
        process
    }

    fn socket(&self) -> String {
        format!("/var/run/wireguard/{}.sock", self.1)
    }
}

impl Drop for Userspace {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
        let _ = std::fs::remove_file(self.socket());
    }
}

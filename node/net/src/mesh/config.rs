//! The settings of the WireGuard interface, and their text for `wg`. Pure.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};

use super::key::{PrivateKey, encode};

/// A peer with keepalives begins its handshake as soon as it is configured, which shortens a change of keys.
const KEEPALIVE_S: u16 = 25;

/// The wanted state of the interface.
#[derive(Clone, Debug)]
pub struct Config {
    pub key: PrivateKey,
    /// The UDP port on which this node listens.
    pub port: u16,
    /// This node's inner address.
    pub address: Ipv4Addr,
    pub peers: Vec<Peer>,
}

/// Another node of the mesh.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The public key.
    pub key: [u8; 32],
    /// The inner address.
    pub address: Ipv4Addr,
    /// None while the node's name cannot be resolved. The kernel then keeps the last endpoint.
    pub endpoint: Option<SocketAddr>,
}

impl Config {
    /// The input of `wg syncconf`. It contains the private key.
    pub(super) fn render(&self) -> String {
        let mut text =
            format!("[Interface]\nPrivateKey = {}\nListenPort = {}\n", self.key.reveal(), self.port);
        for Peer { key, address, endpoint } in &self.peers {
            text += &format!("[Peer]\nPublicKey = {}\nAllowedIPs = {address}/32\n", encode(key));
            text += &format!("PersistentKeepalive = {KEEPALIVE_S}\n");
            text.extend(endpoint.map(|endpoint| format!("Endpoint = {endpoint}\n")));
        }
        text
    }

    /// Whether the output of `wg show INTERFACE dump` has these settings, apart from the endpoints.
    pub(super) fn matches(&self, dump: &str) -> bool {
        let mut lines = dump.lines().map(|line| line.split('\t').collect::<Vec<_>>());
        let has_interface = lines.next().is_some_and(|fields| {
            matches!(fields[..], [_, key, port, ..] if key == encode(&self.key.public()) && port == self.port.to_string())
        });
        let found = lines.map(|fields| match fields[..] {
            [key, _, _, allowed, ..] => Some((key.to_owned(), allowed.to_owned())),
            _ => None,
        });
        let wanted = self.peers.iter().map(|peer| Some((encode(&peer.key), format!("{}/32", peer.address))));
        has_interface && found.collect::<BTreeSet<_>>() == wanted.collect::<BTreeSet<_>>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER_KEY: &str = "AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI=";

    fn config() -> Config {
        let endpoint = "[2001:db8::2]:7461".parse().ok();
        let peers = vec![Peer { key: [2; 32], address: Ipv4Addr::new(240, 0, 0, 2), endpoint }];
        Config {
            key: PrivateKey::derive(b"identity"),
            port: 7461,
            address: Ipv4Addr::new(240, 0, 0, 1),
            peers,
        }
    }

    #[test]
    fn peer_may_send_only_from_its_inner_address() {
        let text = config().render();
        let (_, peer) = text.split_once("[Peer]\n").unwrap();
        let rest = "AllowedIPs = 240.0.0.2/32\nPersistentKeepalive = 25\nEndpoint = [2001:db8::2]:7461\n";
        assert_eq!(peer, format!("PublicKey = {PEER_KEY}\n{rest}"));
    }

    #[test]
    fn only_the_endpoint_may_differ_from_the_settings() {
        let config = config();
        let own = format!("secret\t{}\t7461\toff\n", encode(&config.key.public()));
        let peer = format!("{PEER_KEY}\t(none)\t192.0.2.9:7461\t240.0.0.2/32\t0\t0\t0\t25\n");
        let dump = format!("{own}{peer}");
        assert!(config.matches(&dump));
        for other in [
            "(none)\t(none)\t0\toff\n".to_owned(),
            own.clone(),
            dump.replace("\t7461\t", "\t51820\t"),
            dump.replace("240.0.0.2/32", "0.0.0.0/0"),
            format!("{dump}{}", peer.replace("AgIC", "AwMD")),
        ] {
            assert!(!config.matches(&other), "{other}");
        }
    }
}

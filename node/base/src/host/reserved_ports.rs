//! The syntax of published ports, and the ports that the nodes of every cluster need for themselves.

use holm_model::port::{Protocol, Publish};
use holm_net::perform::TUNNEL_PORT;

/// Parses a published port: `8080:80`, `5353:53/udp`, or `80` for the same port on both sides.
pub fn parse(text: &str) -> Option<Publish> {
    let (ports, protocol) = match text.trim().rsplit_once('/') {
        None => (text.trim(), Protocol::Tcp),
        Some((ports, protocol)) if protocol.eq_ignore_ascii_case("tcp") => (ports, Protocol::Tcp),
        Some((ports, protocol)) if protocol.eq_ignore_ascii_case("udp") => (ports, Protocol::Udp),
        Some(_) => return None,
    };
    let (node, guest) = ports.split_once(':').unwrap_or((ports, ports));
    let number = |text: &str| text.trim().parse::<u16>().ok().filter(|port| *port > 0);
    Some(Publish { protocol, node_port: number(node)?, guest_port: number(guest)? })
}

/// The purpose of a port that is reserved in every cluster.
pub fn standard_use(port: &Publish) -> Option<String> {
    let purpose = match port.key() {
        (Protocol::Tcp, 22) => "SSH",
        (Protocol::Tcp, 7460) => "Holm's REST API",
        (Protocol::Tcp, 7461) => "traffic between nodes",
        (Protocol::Udp, TUNNEL_PORT) => "the tunnels between nodes",
        _ => return None,
    };
    Some(purpose.to_owned())
}

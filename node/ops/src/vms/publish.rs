//! Published ports in requests: their syntax, and the ports that the nodes need for themselves.

use holm_api::PatchVmNetworks;
use holm_model::access::AccessRole;
use holm_model::port::{Protocol, Publish};
use holm_model::replication::{Transport, transport};
use holm_model::{State, limits};
use holm_node_base::host::reserved_ports::{parse, standard_use};

use crate::{Caller, Failure, Result};

/// Checks that the caller may use `allow_reserved_ports`, if the request sets it.
pub fn check_override(caller: &Caller, allow_reserved_ports: bool) -> Result<()> {
    match allow_reserved_ports {
        true => caller.require(AccessRole::Administrator, "`--allow-reserved-ports`"),
        false => Ok(()),
    }
}

/// The purpose of a port that a node of this cluster is configured to use.
fn configured_use(state: &State, port: &Publish) -> Option<String> {
    let is_it =
        |address: &str| address.rsplit(':').next().and_then(|it| it.parse().ok()) == Some(port.node_port);
    // Releases could publish the ports of the replication, so these are reserved only while they are in use.
    let is_replication = match port.protocol {
        Protocol::Tcp => {
            if let Some(node) =
                state.nodes.values().find(|node| is_it(&node.api_addr) || is_it(&node.peer_addr))
            {
                return Some(format!("the daemon of node `{}`", node.name));
            }
            if let Some(web) = state.access.web.as_ref().filter(|web| web.port == port.node_port) {
                return Some(format!("the web name {}", web.name));
            }
            state.mirrors().any(|(_, mirror)| mirror.port() == port.node_port)
        }
        Protocol::Udp => {
            let mut nodes = state.nodes.values().filter(|node| is_it(&node.peer_addr));
            transport(state) == Transport::WireGuard
                && nodes.any(|node| state.mirrors_on(node.id).next().is_some())
        }
    };
    is_replication.then(|| "the replication of disks".to_owned())
}

fn refuse<'a>(
    ports: impl IntoIterator<Item = &'a Publish>,
    purpose: impl Fn(&Publish) -> Option<String>,
) -> Result<()> {
    let Some((port, purpose)) = ports.into_iter().find_map(|port| Some((port, purpose(port)?))) else {
        return Ok(());
    };
    let (protocol, number) = port.key();
    let message = format!("port {number} of the nodes is reserved for {purpose} ({number}/{protocol})");
    Err(Failure::invalid("publish", message).own_sentence().hint(
        "publish another port of the nodes, such as 2222:22. An administrator can publish this port with \
         `--allow-reserved-ports`",
    ))
}

/// Refuses the ports that the nodes of this cluster need.
pub fn refuse_reserved<'a>(state: &State, ports: impl IntoIterator<Item = &'a Publish>) -> Result<()> {
    refuse(ports, |port| standard_use(port).or_else(|| configured_use(state, port)))
}

/// Refuses the ports that are reserved in every cluster. A top does not know the ports of a cell's nodes, so the cell
/// checks those.
pub fn refuse_standard(ports: &[String]) -> Result<()> {
    refuse(&read_all("publish", ports)?, standard_use)
}

/// Refuses the ports that only this cluster reserves. A VM that moves here was already allowed to publish the others.
pub fn refuse_for_move(state: &State, ports: &[String]) -> Result<()> {
    let ports = read_all("publish", ports)?;
    refuse(ports.iter().filter(|port| standard_use(port).is_none()), |port| configured_use(state, port))
}

/// The published ports after a patch. Closing comes first, so that one request can redirect a port.
pub fn patched(mut ports: Vec<Publish>, patch: &PatchVmNetworks) -> Result<Vec<Publish>> {
    let published = ports.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let mut closed = Vec::new();
    for (text, port) in patch.unpublish.iter().zip(read_all("unpublish", &patch.unpublish)?) {
        let names_it =
            |other: &&Publish| if text.contains(':') { **other == port } else { other.key() == port.key() };
        let Some(found) = ports.iter().find(names_it) else {
            let hint = if published.is_empty() { "no ports" } else { &published };
            return Err(Failure::invalid("unpublish", format!("the VM does not publish {}", text.trim()))
                .own_sentence()
                .hint(format!("the VM publishes {hint}")));
        };
        closed.push(*found);
    }
    ports.retain(|port| !closed.contains(port));
    for port in read_all("publish_add", &patch.publish_add)? {
        match ports.iter().find(|other| other.key() == port.key()) {
            None => ports.push(port),
            Some(other) if *other == port => {}
            Some(other) => {
                return Err(Failure::invalid(
                    "publish_add",
                    format!("{port} conflicts with the VM's port {other}"),
                )
                .own_sentence()
                .hint(format!("to replace it, add `--unpublish {other}`")));
            }
        }
    }
    Ok(ports)
}

/// Reads the published ports in `field`.
pub fn read_all(field: &str, texts: &[String]) -> Result<Vec<Publish>> {
    limits::count(field, texts.len())?;
    texts.iter().map(|text| read(field, text)).collect()
}

fn read(field: &str, text: &str) -> Result<Publish> {
    parse(text).ok_or_else(|| {
        let message = format!(
            "{text:?} is not a pair of ports between 1 and 65535. Write the node's port first, as in 8080:80 or 5353:53/udp"
        );
        Failure::invalid(field, message)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_ports_are_read_as_people_write_them() {
        for (text, meant) in [
            ("8080:80", "8080:80"),
            ("80", "80:80"),
            ("5353:53/UDP", "5353:53/udp"),
            (" 22 : 22/tcp", "22:22"),
        ] {
            assert_eq!(read("publish", text).expect(text).to_string(), meant);
        }
        for text in ["", "80:", "0:80", "70000:80", "8080:80/icmp", "127.0.0.1:8080:80", "http"] {
            assert_eq!(read("publish", text).expect_err(text).field.as_deref(), Some("publish"));
        }
    }
}

//! The addresses in `holmd.toml`.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use holm_vmm::durable::{self, Sync};

use super::record::{Moves, Record};
use crate::agent::peer_addresses::resolve;
use crate::config::{Config, FILE};
use crate::health::host_addresses;

/// The address of the peer service. For a wildcard it is the advertised one, if that is not a name.
pub fn peer(config: &Config) -> SocketAddr {
    let listen = config.peer.listen;
    config.peer.advertised().parse().ok().filter(|_| listen.ip().is_unspecified()).unwrap_or(listen)
}

/// The addresses of the node that can get lost.
pub fn own(config: &Config) -> BTreeSet<IpAddr> {
    let all = [peer(config).ip(), config.api.listen.ip()];
    all.into_iter().filter(|ip| !ip.is_loopback() && !ip.is_unspecified()).collect()
}

/// An advertised address that the host never had is not missing. It belongs to a router that forwards to the host.
pub fn missing(config: &Config, record: &Record) -> BTreeSet<IpAddr> {
    let listens = [config.peer.listen.ip(), config.api.listen.ip()];
    let needed =
        own(config).into_iter().filter(|ip| listens.contains(ip) || record.interfaces.contains_key(ip));
    needed
        .filter(|ip| UdpSocket::bind((*ip, 0)).is_err_and(|it| it.kind() == ErrorKind::AddrNotAvailable))
        .collect()
}

/// Names the `missing` addresses and those that the host has.
pub fn describe(missing: &BTreeSet<IpAddr>) -> String {
    let missing: Vec<_> = missing.iter().map(IpAddr::to_string).collect();
    let here = host_addresses().unwrap_or_default().into_iter();
    let here = here.filter(|it| it.address.is_ipv4() && !it.address.is_loopback());
    let here: Vec<_> = here.take(3).map(|it| format!("{} on {}", it.address, it.interface)).collect();
    let instead = if here.is_empty() { String::new() } else { format!(", but has {}", here.join(", ")) };
    format!("the host does not have the node's address {}{instead}", missing.join(" and "))
}

/// The advertised name of the peer service with its replacement, if the name leads nowhere or to the old address.
fn stale_name(config: &Config, moves: &Moves) -> Option<(String, IpAddr)> {
    let (advertised, old) = (config.peer.advertise.as_ref()?, config.peer.listen.ip());
    let (name, new) = (advertised.rsplit_once(':')?.0, *moves.get(&old)?);
    resolve(advertised).iter().all(|it| *it == old).then(|| (name.to_owned(), new))
}

/// Changes the addresses for the next start. It edits the text, so that the operator's comments and permissions stay.
pub fn change(data_dir: &Path, record: &Record, moves: &Moves) -> Result<()> {
    let path = data_dir.join(FILE);
    let change = || {
        let before = std::fs::read_to_string(&path)?;
        let mut text = before.clone();
        let literals = moves.iter().map(|(old, new)| (old.to_string(), *new));
        for (old, new) in literals.chain(stale_name(&Config::read(data_dir)?, moves)) {
            for quote in ['"', '\''] {
                text = text.replace(&format!("{quote}{old}:"), &format!("{quote}{new}:"));
            }
        }
        ensure!(text != before, "the file no longer has the old address");
        Ok(durable::replace(&path, text.as_bytes(), path.metadata()?.mode() & 0o777, Sync::Yes)?)
    };
    change().with_context(|| format!("cannot write the new address to {}", path.display()))?;
    tracing::warn!(?moves, "this node takes the new address of its host");
    let mut record = Record { moves: moves.clone(), ..record.clone() };
    for (old, new) in moves {
        let interface = record.interfaces.remove(old);
        record.interfaces.extend(interface.map(|interface| (*new, interface)));
    }
    if let Err(error) = record.write(data_dir) {
        tracing::warn!(%error, "cannot record the change of the address, so no alert reports it");
    }
    Ok(())
}

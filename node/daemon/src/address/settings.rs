//! The addresses in `holmd.toml`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use holm_node_agent::peer_addresses::resolve;
use holm_node_base::config::{Config, FILE};
use holm_node_base::health::host_addresses;
use holm_vmm::durable::{self, Sync};
use toml_edit::visit_mut::VisitMut;
use toml_edit::{DocumentMut, Formatted, Item, TableLike, Value};

use super::record::{Moves, Record};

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

/// Changes the addresses for the next start.
pub fn change(data_dir: &Path, record: &Record, moves: &Moves) -> Result<()> {
    edit(data_dir, |before| {
        let literals = moves.iter().map(|(old, new)| (old.to_string(), *new));
        with_new_hosts(before, literals.chain(stale_name(&Config::read(data_dir)?, moves)).collect())
    })?;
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

/// Stores the addresses of both services of `config`.
pub fn store(data_dir: &Path, config: &Config) -> Result<()> {
    edit(data_dir, |before| {
        let mut document = before.parse::<DocumentMut>()?;
        for (name, service) in [("peer", &config.peer), ("api", &config.api)] {
            let table = document.get_mut(name).and_then(Item::as_table_like_mut);
            let table = table.with_context(|| format!("the file no longer has the section [{name}]"))?;
            set(table, "listen", &service.listen.to_string());
            match &service.advertise {
                Some(address) => set(table, "advertise", address),
                None => drop(table.remove("advertise")),
            }
        }
        Ok(document.to_string())
    })
}

/// Replaces the file, or the target of its link, with the edited text. Its comments, mode and owner stay.
fn edit(data_dir: &Path, edited: impl FnOnce(&str) -> Result<String>) -> Result<()> {
    let path = data_dir.join(FILE);
    let replace = || -> Result<()> {
        let file = path.canonicalize()?;
        let (before, text) = (file.metadata()?, edited(&std::fs::read_to_string(&file)?)?);
        durable::replace(&file, text.as_bytes(), before.mode() & 0o777, Sync::Yes)?;
        if let Err(error) = chown(&file, Some(before.uid()), Some(before.gid())) {
            tracing::warn!(%error, file = %file.display(), "cannot keep the owner and the group of the file");
        }
        Ok(())
    };
    replace().with_context(|| format!("cannot write the new address to {}", path.display()))
}

fn set(table: &mut dyn TableLike, key: &str, text: &str) {
    match table.get_mut(key).and_then(Item::as_value_mut) {
        Some(Value::String(value)) => replace_text(value, text.to_owned()),
        _ => drop(table.insert(key, toml_edit::value(text))),
    }
}

/// Keeps the spaces and the comment around the value.
fn replace_text(value: &mut Formatted<String>, text: String) {
    if *value.value() != text {
        let mut changed = Formatted::new(text);
        changed.decor_mut().clone_from(value.decor());
        *value = changed;
    }
}

/// Replaces the host in each value of the form `HOST:PORT`.
fn with_new_hosts(before: &str, hosts: BTreeMap<String, IpAddr>) -> Result<String> {
    let (mut document, mut replacement) = (before.parse::<DocumentMut>()?, Replacement { hosts, count: 0 });
    replacement.visit_document_mut(&mut document);
    ensure!(replacement.count > 0, "the file no longer has the old address");
    Ok(document.to_string())
}

struct Replacement {
    hosts: BTreeMap<String, IpAddr>,
    count: usize,
}

impl VisitMut for Replacement {
    fn visit_string_mut(&mut self, value: &mut Formatted<String>) {
        let Some((host, port)) = value.value().rsplit_once(':') else { return };
        let Some(new) = self.hosts.get(host) else { return };
        replace_text(value, format!("{new}:{port}"));
        self.count += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_values_change_and_each_only_once() {
        let hosts = [("10.0.0.1", "10.0.0.2"), ("10.0.0.2", "10.0.0.3")];
        let hosts = BTreeMap::from(hosts.map(|(old, new)| (old.to_owned(), new.parse().unwrap())));
        let before = "# was \"10.0.0.1:1\"\npeer = { listen = '10.0.0.1:7461' }\n[api]\nlisten = \"10.0.0.2:7460\" # LAN\n";
        let after = "# was \"10.0.0.1:1\"\npeer = { listen = \"10.0.0.2:7461\" }\n[api]\nlisten = \"10.0.0.3:7460\" # LAN\n";
        assert_eq!(with_new_hosts(before, hosts.clone()).unwrap(), after);
        assert!(with_new_hosts("# \"10.0.0.1:1\"\n", hosts).is_err());
    }
}

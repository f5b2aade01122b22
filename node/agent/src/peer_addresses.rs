//! The IP addresses of nodes, whose records may give a host name.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Age at which a name is looked up again.
const REFRESH: Duration = Duration::from_secs(30);

/// Resolves `host:port`, and follows changes in DNS.
#[derive(Default)]
pub struct PeerAddresses(BTreeMap<String, Resolved>);

struct Resolved {
    addresses: Vec<IpAddr>,
    asked_at: Instant,
    /// A lookup runs in the background, so that a slow DNS server does not delay the start of VMs.
    lookup: Option<JoinHandle<Vec<IpAddr>>>,
}

impl PeerAddresses {
    /// The addresses of `host:port`, the preferred one first. A name keeps its addresses while lookups fail.
    pub fn find(&mut self, peer: &str) -> Vec<IpAddr> {
        if let Ok(address) = peer.parse::<SocketAddr>() {
            return vec![address.ip()];
        }
        let first = || Resolved { addresses: Vec::new(), asked_at: Instant::now(), lookup: None };
        let known = self.0.entry(peer.to_owned()).or_insert_with(first);
        if let Some(lookup) = known.lookup.take_if(|lookup| lookup.is_finished()) {
            known.update(lookup.join().unwrap_or_default());
        }
        if known.addresses.is_empty() {
            known.update(resolve(peer));
        } else if known.lookup.is_none() && known.asked_at.elapsed() >= REFRESH {
            let peer = peer.to_owned();
            known.lookup = std::thread::Builder::new().spawn(move || resolve(&peer)).ok();
            known.asked_at = Instant::now();
        }
        known.addresses.clone()
    }
}

impl Resolved {
    /// Keeps the preferred address while it is valid, because DNS servers rotate their answers.
    fn update(&mut self, mut found: Vec<IpAddr>) {
        if !found.is_empty() {
            found.sort_by_key(|ip| Some(ip) != self.addresses.first());
            self.addresses = found;
        }
    }
}

/// The addresses of `host:port`, IPv4 first.
pub fn resolve(peer: &str) -> Vec<IpAddr> {
    let mut all: Vec<IpAddr> =
        peer.to_socket_addrs().into_iter().flatten().map(|address| address.ip()).collect();
    all.sort_by_key(IpAddr::is_ipv6);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_follows_dns_but_survives_failed_lookups_and_rotation() {
        let [one, two, three] = [1, 2, 3].map(|n| IpAddr::from([192, 0, 2, n]));
        let mut known = Resolved { addresses: vec![one, two], asked_at: Instant::now(), lookup: None };
        for (found, expected) in
            [(vec![], vec![one, two]), (vec![two, one], vec![one, two]), (vec![three], vec![three])]
        {
            known.update(found);
            assert_eq!(known.addresses, expected);
        }
    }
}

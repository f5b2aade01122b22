//! The names that one project has on one network, and the lookup in the zones of a guest.

use std::collections::BTreeMap;
use std::net::IpAddr;

use hickory_proto::rr::rdata::PTR;
use hickory_proto::rr::{Name, RData, RecordType};
use ipnet::IpNet;

use crate::desired::{Kind, Network};

/// The labels of a name in lower case, beginning at the root. A name sorts directly before its subdomains.
type Labels = Vec<Vec<u8>>;

fn labels_of_text(text: &str) -> Labels {
    text.rsplit('.').map(|label| label.as_bytes().to_ascii_lowercase()).collect()
}

/// The VMs of one project on one network.
#[derive(Debug, PartialEq, Eq)]
pub struct Zone {
    domain: Option<Labels>,
    /// Whether other servers can have names in the domain.
    is_domain_shared: bool,
    /// The subnets whose reverse names only Holm has.
    subnets: Vec<IpNet>,
    addresses: BTreeMap<Labels, Vec<IpAddr>>,
    host_names: BTreeMap<IpAddr, Labels>,
}

/// The result of a lookup for which Holm is the authority.
#[derive(Debug)]
pub struct Entry {
    /// The name of the zone.
    pub apex: Name,
    /// The records of all types, or `None` if the name does not exist.
    pub records: Option<Vec<RData>>,
}

impl Zone {
    /// The zone of `project`. Without a project, it has no VMs.
    pub fn new(network: &Network, project: Option<&str>) -> Self {
        let (mut addresses, mut host_names) = (BTreeMap::<Labels, Vec<IpAddr>>::new(), BTreeMap::new());
        for name in network.names.iter().filter(|name| Some(name.project.as_str()) == project) {
            let host_name = labels_of_text(&name.host_name);
            for ip in [IpAddr::V4(name.ip)].into_iter().chain(name.ip6.map(IpAddr::V6)) {
                addresses.entry(host_name.clone()).or_default().push(ip);
                host_names.insert(ip, host_name.clone());
            }
        }
        let subnets = match network.kind {
            Kind::Nat { subnet } => {
                [subnet.into()].into_iter().chain(network.subnet6.map(IpNet::V6)).collect()
            }
            Kind::Lan(_) => Vec::new(),
        };
        let domain = network.domain.as_deref().map(labels_of_text);
        Self { domain, is_domain_shared: network.is_domain_shared, subnets, addresses, host_names }
    }

    /// The part of `name` below the domain.
    fn within<'a>(&self, name: &'a [Vec<u8>]) -> Option<&'a [Vec<u8>]> {
        name.strip_prefix(self.domain.as_deref()?)
    }

    fn address_records(&self, host_name: &[Vec<u8>]) -> Option<Vec<RData>> {
        let record = |ip: &IpAddr| match *ip {
            IpAddr::V4(ip) => RData::A(ip.into()),
            IpAddr::V6(ip) => RData::AAAA(ip.into()),
        };
        Some(self.addresses.get(host_name)?.iter().map(record).collect())
    }

    fn pointer(&self, ip: IpAddr) -> Option<RData> {
        let labels = self.domain.iter().flatten().chain(self.host_names.get(&ip)?);
        Some(RData::PTR(PTR(Name::from_labels(labels.rev().map(Vec::as_slice)).ok()?)))
    }

    /// Whether a host name ends with these labels, as `web.shop` ends with `shop`.
    fn has_names_below(&self, labels: &[Vec<u8>]) -> bool {
        self.addresses.range(labels.to_vec()..).next().is_some_and(|(next, _)| next.starts_with(labels))
    }
}

/// Looks `name` up in the zones of a guest, of which the first takes precedence. Returns `None` if other servers are
/// responsible for the name.
pub fn look_up(zones: &[impl AsRef<Zone>], name: &Name, kind: RecordType) -> Option<Entry> {
    let zones: Vec<&Zone> = zones.iter().map(AsRef::as_ref).collect();
    let labels: Labels = name.iter().rev().map(<[u8]>::to_ascii_lowercase).collect();
    short_name(&zones, name, &labels, kind)
        .or_else(|| reverse_name(&zones, name))
        .or_else(|| full_name(&zones, name, &labels))
}

/// Only a single label is a short name, so that a VM called `example.org` does not hide that domain.
fn short_name(zones: &[&Zone], name: &Name, labels: &Labels, kind: RecordType) -> Option<Entry> {
    // A validating resolver in the guest needs these records of a top-level domain, even if a VM has its name.
    let is_for_delegation = matches!(kind, RecordType::NS | RecordType::DS | RecordType::DNSKEY);
    if labels.len() != 1 || is_for_delegation {
        return None;
    }
    let records = zones.iter().find_map(|zone| zone.address_records(labels))?;
    Some(Entry { apex: name.clone(), records: Some(records) })
}

fn full_name(zones: &[&Zone], name: &Name, labels: &Labels) -> Option<Entry> {
    let matching = || zones.iter().filter_map(|zone| Some((zone, zone.within(labels)?)));
    let entry = |host: &[Vec<u8>], records| Entry { apex: name.trim_to(labels.len() - host.len()), records };
    let found = matching().find_map(|(zone, host)| Some(entry(host, Some(zone.address_records(host)?))));
    found.or_else(|| {
        let (closest, host) = matching().min_by_key(|(zone, host)| (host.len(), !zone.is_domain_shared))?;
        let exists = host.is_empty() || matching().any(|(zone, host)| zone.has_names_below(host));
        (!closest.is_domain_shared).then(|| entry(host, exists.then(Vec::new)))
    })
}

fn reverse_name(zones: &[&Zone], name: &Name) -> Option<Entry> {
    let length = name.iter().len();
    // The longest end of the name that stands for a range of addresses. That of an IPv6 address has 34 labels.
    let (parsed, range) = (2..=length.min(34)).rev().find_map(|labels| {
        let range = name.trim_to(labels).parse_arpa_name().ok()?;
        Some((labels, range))
    })?;
    let (label_bits, address_labels) = if range.addr().is_ipv4() { (8, 4) } else { (4, 32) };
    let is_address = range.prefix_len() == range.max_prefix_len();
    let apex =
        |prefix: u8| name.trim_to(2 + usize::from(prefix.div_ceil(label_bits).min(address_labels - 1)));
    let pointer =
        zones.iter().filter(|_| is_address && parsed == length).find_map(|zone| zone.pointer(range.addr()));
    let subnet = zones.iter().flat_map(|zone| &zone.subnets).find(|subnet| subnet.contains(&range));
    match (pointer, subnet) {
        (Some(pointer), _) => {
            Some(Entry { apex: apex(subnet.unwrap_or(&range).prefix_len()), records: Some(vec![pointer]) })
        }
        // Every range exists, so that the response does not reveal which ranges have VMs.
        (None, Some(subnet)) => Some(Entry {
            apex: apex(subnet.prefix_len()),
            records: (!is_address && parsed == length).then(Vec::new),
        }),
        (None, None) => None,
    }
}

//! `/subnets`. A network has one IPv4 subnet, and can have one IPv6 subnet in addition.

use holm_api::{Code, CreateNetwork, PatchNetwork};
use holm_model::network::{Network, NetworkKind, NetworkLabels, SubnetLabel};
use holm_model::project::DEFAULT;
use holm_model::{NetworkId, State};
use holm_node_ops::networks::{self, empty};
use holm_node_ops::{Failure, Result};
use holm_node_server::Route;
use ipnet::IpNet;
use serde_json::{Value, json};
use uuid::Uuid;

use super::owner::owned;
use crate::call::{Call, Reply, created, no_content, ok};
use crate::fields::{Fields, unsupported};
use crate::formats::{masked, not_found};
use crate::listing;

/// The masks that derive the ids of the subnets from that of their network.
const IPV4_MASK: u128 = 0x5b4e_7004_0000_0000_0000_0000_0000_0004;
const IPV6_MASK: u128 = 0x5b4e_7006_0000_0000_0000_0000_0000_0006;

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/subnets", list, Reader, Project),
        endpoint!(POST, "/subnets", create, Operator, Project => "Add a subnet to {network}"),
        endpoint!(GET, "/subnets/{id}", show, Reader, Project),
        endpoint!(PUT, "/subnets/{id}", update, Operator, Project => "Change the subnet of {network}"),
        endpoint!(DELETE, "/subnets/{id}", delete, Operator, Project => "Remove the subnet of {network}"),
    ]
}

pub struct Subnet<'a> {
    network: &'a Network,
    cidr: IpNet,
}

pub fn id(network: NetworkId, is_ipv6: bool) -> Uuid {
    masked(network.0, if is_ipv6 { IPV6_MASK } else { IPV4_MASK })
}

pub fn of(network: &Network) -> impl Iterator<Item = Subnet<'_>> {
    let both = [network.subnet().map(IpNet::from), network.settings.subnet6.map(IpNet::from)];
    both.into_iter().flatten().map(move |cidr| Subnet { network, cidr })
}

impl Subnet<'_> {
    pub fn id(&self) -> Uuid {
        id(self.network.id, self.is_ipv6())
    }

    fn is_ipv6(&self) -> bool {
        self.cidr.addr().is_ipv6()
    }

    fn label(&self) -> SubnetLabel {
        let labels = &self.network.settings.labels;
        let (own, suffix) = if self.is_ipv6() { (&labels.subnet6, "-ipv6") } else { (&labels.subnet, "") };
        own.clone().unwrap_or_else(|| SubnetLabel {
            name: format!("{}{suffix}", self.network.name),
            description: String::new(),
        })
    }

    /// The fields that follow from the subnet. A request can repeat them, but cannot choose others.
    fn layout(&self) -> Value {
        let network = self.network;
        match self.cidr {
            IpNet::V4(_) => {
                json!({"gateway_ip": network.gateway(), "ipv6_address_mode": null, "ipv6_ra_mode": null,
                "allocation_pools": network.range().map(|(start, end)| json!({"start": start, "end": end})).as_slice()})
            }
            IpNet::V6(_) => {
                json!({"gateway_ip": network.gateway6(), "ipv6_address_mode": "slaac", "ipv6_ra_mode": "slaac",
                "allocation_pools": []})
            }
        }
    }

    fn record(&self, state: &State) -> Value {
        let (network, SubnetLabel { name, description }) = (self.network, self.label());
        let resolvers = if self.is_ipv6() { &[][..] } else { &network.settings.resolvers };
        let mut record = json!({"id": self.id(), "name": name, "description": description, "network_id": network.id,
            "cidr": self.cidr, "ip_version": if self.is_ipv6() { 6 } else { 4 }, "enable_dhcp": true, "dns_nameservers": resolvers,
            "host_routes": [], "service_types": [], "subnetpool_id": null, "revision_number": network.revision});
        for (key, value) in self.layout().as_object().into_iter().flatten() {
            record[key] = value.clone();
        }
        owned(record, state, &network.project, network.created_at)
    }

    /// Refuses the remaining fields of a request, unless they describe this subnet.
    fn finish(&self, mut fields: Fields) -> Result<()> {
        // A null gateway asks for a subnet without a way out.
        let wants_no_gateway = fields.has("gateway_ip") && fields.clone().value("gateway_ip").is_none();
        for (key, own) in self.layout().as_object().into_iter().flatten() {
            let differs =
                fields.value(key).is_some_and(|given| given != *own && given != "" && given != json!([]));
            if differs || key == "gateway_ip" && wants_no_gateway && !own.is_null() {
                return Err(Failure::invalid(key, format!("must be {own} for this subnet in Holm"))
                    .hint("omit it to get that value"));
            }
        }
        // The SDK sends false unless its caller asks for DHCP. Guests learn their addresses only that way in Holm, so it
        // stays on, and the response says so.
        fields.flag("enable_dhcp")?;
        fields.refuse("host_routes", "Holm gives guests only a default route")?;
        fields.finish()
    }
}

fn find<'a>(call: &Call, state: &'a State, id: &str) -> Result<Subnet<'a>> {
    let visible = state
        .networks
        .values()
        .filter(|it| it.project == DEFAULT || call.project.visible(Some(*it), |it| &it.project).is_some());
    visible.flat_map(of).find(|subnet| id.parse() == Ok(subnet.id())).ok_or_else(|| not_found("subnet", id))
}

async fn list(call: &Call) -> Reply {
    let (state, is_listed) = (&call.read().await?.state, call.listed_projects()?);
    let listed = state.networks.values().filter(|it| it.project == DEFAULT || is_listed(&it.project));
    listing::answer(call, "subnets", listed.flat_map(of).map(|subnet| subnet.record(state)).collect())
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"subnet": find(call, state, call.id())?.record(state)}))
}

/// Checks the remaining fields against a subnet that does not exist yet.
fn check_planned(cidr: IpNet, fields: Fields) -> Result<()> {
    let mut network = Network {
        id: NetworkId::default(),
        project: String::new(),
        name: String::new(),
        kind: NetworkKind::Nat { subnet: Default::default() },
        number: 0,
        last_given: None,
        outdated_leases: Default::default(),
        settings: Default::default(),
        created_at: Default::default(),
        revision: Default::default(),
    };
    match cidr {
        IpNet::V4(subnet) => network.kind = NetworkKind::Nat { subnet },
        IpNet::V6(subnet) => network.settings.subnet6 = Some(subnet),
    }
    Subnet { network: &network, cidr }.finish(fields)
}

async fn create(call: &Call) -> Reply {
    let (mut fields, state) = (call.fields("subnet").await?, &call.read().await?.state);
    let (network, cidr) = (fields.need_text("network_id")?, fields.need_text("cidr")?);
    let cidr: IpNet =
        cidr.parse().map_err(|_| Failure::invalid("cidr", "must be a subnet such as 10.9.0.0/24"))?;
    let is_ipv6 = cidr.addr().is_ipv6();
    fields.one_of("ip_version", &[if is_ipv6 { "6" } else { "4" }], &format!("the subnet is {cidr}"))?;
    let label = SubnetLabel {
        name: fields.text("name")?.unwrap_or_default(),
        description: fields.text("description")?.unwrap_or_default(),
    };
    let resolvers = read_resolvers(&mut fields, is_ipv6)?.unwrap_or_default();
    let (network, project, name, is_free) = match empty::find(state, &call.project, &network) {
        Ok(_) if is_ipv6 => {
            return Err(unsupported("Holm has no networks with only IPv6. Create the IPv4 subnet first"));
        }
        Ok(empty) => (empty.id, &empty.project, &empty.name, true),
        Err(_) => {
            let full = &state.networks[&networks::find(state, &call.project, &network)?];
            (full.id, &full.project, &full.name, is_ipv6 && full.settings.subnet6.is_none())
        }
    };
    if !is_free {
        return Err(Failure::new(
            Code::WrongState,
            format!("network `{name}` cannot get another subnet of this IP version"),
        )
        .hint("in Holm a network has one IPv4 subnet and at most one IPv6 subnet. Create another network"));
    }
    let owner = crate::formats::project_id(state, project).to_string();
    for key in ["project_id", "tenant_id"] {
        fields.one_of(
            key,
            &[&owner, &call.login()?.project.id.to_string()],
            "a subnet belongs to the project of its network",
        )?;
    }
    check_planned(cidr, fields)?;
    let (app, intent, text) = (&call.app, call.intent_in(project)?, Some(cidr.to_string()));
    let (accepted, warnings) = if is_ipv6 {
        let (id, patch) = (network.to_string(), PatchNetwork { subnet6: text, ..PatchNetwork::default() });
        let relabel = |labels: &mut NetworkLabels| labels.subnet6 = Some(label.clone());
        call.retry(|| networks::update_with_labels(app, &intent, &id, &patch, &relabel)).await?
    } else {
        let body = CreateNetwork { name: name.clone(), subnet: text, resolvers, ..CreateNetwork::default() };
        call.retry(|| networks::create_from(app, &intent, &body, Some((network, &label)))).await?
    };
    // Neutron's responses have no place for warnings.
    warnings
        .iter()
        .for_each(|warning| tracing::warn!(network = name, warning, "a subnet was created with a warning"));
    let state = &accepted.published.state;
    created(json!({"subnet": find(call, state, &id(network, is_ipv6).to_string())?.record(state)}))
}

fn read_resolvers(fields: &mut Fields, is_ipv6: bool) -> Result<Option<Vec<String>>> {
    if is_ipv6 {
        fields
            .refuse("dns_nameservers", "Holm uses those of the network's IPv4 subnet for both IP versions")?;
    }
    fields.take("dns_nameservers")
}

async fn update(call: &Call) -> Reply {
    let (mut fields, intent, state) =
        (call.fields("subnet").await?, call.intent(), &call.read().await?.state);
    let subnet = find(call, state, call.id())?;
    let (before, is_ipv6) = (subnet.label(), subnet.is_ipv6());
    let label = SubnetLabel {
        name: fields.take("name")?.unwrap_or(before.name),
        description: fields.take("description")?.unwrap_or(before.description),
    };
    let patch = PatchNetwork { resolvers: read_resolvers(&mut fields, is_ipv6)?, ..PatchNetwork::default() };
    subnet.finish(fields)?;
    let relabel = |labels: &mut NetworkLabels| {
        *(if is_ipv6 { &mut labels.subnet6 } else { &mut labels.subnet }) = Some(label.clone())
    };
    let network = subnet.network.id.to_string();
    call.retry(|| networks::update_with_labels(&call.app, &intent, &network, &patch, &relabel)).await?;
    show(call).await
}

async fn delete(call: &Call) -> Reply {
    let (intent, state) = (call.intent(), &call.read().await?.state);
    let subnet = find(call, state, call.id())?;
    let (network, id) = (subnet.network, subnet.network.id.to_string());
    let conflict = |why: &str| {
        Err(Failure::new(
            Code::InUse,
            format!("this subnet of network `{}` cannot be deleted, because {why}", network.name),
        ))
    };
    match (subnet.is_ipv6(), &network.kind) {
        (true, _) if state.users_of_network(network.id).next().is_some() => {
            return conflict("servers have addresses in it");
        }
        (true, _) => {
            let patch = PatchNetwork { ipv6: Some(false), ..PatchNetwork::default() };
            call.retry(|| networks::update(&call.app, &intent, &id, &patch)).await?;
        }
        (false, NetworkKind::Bridge(_)) => {
            return conflict("it is that of the site's LAN. Delete the network instead");
        }
        (false, _) if network.settings.subnet6.is_some() => {
            return conflict("the IPv6 subnet depends on it. Delete that one first");
        }
        (false, _) => drop(call.retry(|| empty::remove_subnet(&call.app, &intent, &id)).await?),
    }
    no_content()
}

//! Networks that VMs are connected to.

mod allowances;
mod conflicts;
pub mod connections;
pub mod empty;
pub mod hosts;
mod isolation;
mod lan;
pub mod request;
pub(super) mod settings;

use std::net::Ipv4Addr;

use holm_api::{Code, CreateNetwork, PatchNetwork, Port};
use holm_model::access::{AccessMode, AccessRole};
use holm_model::network::{self, Bridge, NetworkKind, NetworkLabels, NetworkSettings, SubnetLabel};
use holm_model::reply::Kind;
use holm_model::version::Feature;
use holm_model::vm::{Vm, WantPower};
use holm_model::{Command, NetworkId, SecurityGroupId, State as Model, VmId, command, port};
use holm_node_base::app::App;
use ipnet::Ipv4Net;
use parking_lot::Mutex;
use uuid::Uuid;

use self::hosts::Host;
use super::{
    Accepted, Basis, Failure, Intent, Project, Result, attempt, checked_name, perform, perform_until_current,
};

/// How often another free subnet is chosen because a concurrent request took the last one.
const SUBNET_TRIES: usize = 32;

/// Creates a network, unless it conflicts with a host's own configuration. It completes an empty network of the same name.
/// Also returns warnings.
pub async fn create(app: &App, intent: &Intent, body: &CreateNetwork) -> Result<(Accepted, Vec<String>)> {
    create_from(app, intent, body, None).await
}

/// As [`create`]. `empty` is the empty network that must be completed, with the label of its subnet.
pub async fn create_from(
    app: &App,
    intent: &Intent,
    body: &CreateNetwork,
    empty: Option<(NetworkId, &SubnetLabel)>,
) -> Result<(Accepted, Vec<String>)> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let wanted = request::kind(body)?;
    if matches!(wanted, Some(NetworkKind::Bridge(_))) {
        // The network changes a device of every host.
        intent.caller.require(AccessRole::Administrator, "a network of the kind `bridge`")?;
    }
    if body.force {
        intent.caller.require(AccessRole::Administrator, "`--force`")?;
    }
    let hosts = hosts::survey(app).await;
    let id = NetworkId(Uuid::now_v7());
    let asked = PatchNetwork {
        ipv6: body.ipv6.then_some(true),
        subnet6: body.subnet6.clone(),
        resolvers: Some(body.resolvers.clone()),
        domain: body.domain.clone(),
        encrypted: body.encrypted,
        allow: body.allow.clone().unwrap_or_default(),
        ..PatchNetwork::default()
    };
    isolation::check_rights(&intent.caller, &asked)?;
    let build = |state: &Model| {
        let kind = match &wanted {
            Some(NetworkKind::Bridge(bridge)) => {
                // Creating a network must not raise the cluster's version, or wait for the upgrade of all nodes.
                let unmanaged_only = !body.force && state.supports(Feature::NetworkSettings);
                NetworkKind::Bridge(Bridge { unmanaged_only, ..bridge.clone() })
            }
            Some(kind) => kind.clone(),
            None => NetworkKind::Nat { subnet: free_subnet(state, &hosts)? },
        };
        let mut settings = settings::changed(state, id, &NetworkSettings::default(), &asked)?;
        if body.encrypted.is_none() && matches!(kind, NetworkKind::Nat { .. }) {
            settings.is_encrypted = state.access.mode == AccessMode::Closed;
        }
        if !body.force {
            conflicts::check(&kind, &hosts)?;
            conflicts::check_subnet6(settings.subnet6, &hosts)?;
        }
        settings.labels.subnet = empty.map(|(_, label)| label.clone());
        let network = command::CreateNetwork { id, name: body.name.clone(), kind, settings };
        let same_name = state.find_empty_network(intent.project.name(), &body.name).map(|it| it.id);
        Ok(match empty.map(|(id, _)| id).or(same_name) {
            Some(id) => Command::AddSubnet(command::CreateNetwork { id, ..network }),
            None => Command::CreateNetwork(network),
        })
    };
    let mut intent = intent.clone();
    for _ in 0..SUBNET_TRIES {
        let refused = match attempt(&app.raft, &intent, Basis::Fresh, &build).await {
            Ok(Ok(accepted)) => {
                let mut warnings = conflicts::unchecked(&hosts);
                if let Some(NetworkKind::Bridge(bridge)) = &wanted {
                    warnings.extend(conflicts::missing_device(bridge, &hosts));
                    warnings.extend(conflicts::managed_vlans(bridge, &hosts));
                }
                return Ok((accepted, warnings));
            }
            Ok(Err(reason)) => Failure::from(reason),
            // The cluster refused it too, when it got the same request before.
            Err(failure) if failure.duplicate => failure,
            Err(failure) => return Err(failure),
        };
        if wanted.is_some() || refused.field.as_deref() != Some("subnet") {
            return Err(refused);
        }
        intent = intent.next_try();
    }
    let busy = "concurrent requests took every subnet that was chosen for this network";
    Err(Failure::new(Code::Unavailable, busy).hint("try again, or specify a subnet"))
}

/// Changes the settings of a network. Also returns warnings.
pub async fn update(
    app: &App,
    intent: &Intent,
    name: &str,
    body: &PatchNetwork,
) -> Result<(Accepted, Vec<String>)> {
    intent.require(AccessRole::Operator)?;
    if *body
        == (PatchNetwork {
            force: body.force,
            end_connections: body.end_connections,
            ..PatchNetwork::default()
        })
    {
        return Err(Failure::missing("ipv6", "is required, unless the request changes another setting"));
    }
    update_with_labels(app, intent, name, body, &|_| {}).await
}

/// As [`update`], and also changes the texts about the network.
pub async fn update_with_labels(
    app: &App,
    intent: &Intent,
    name: &str,
    body: &PatchNetwork,
    relabel: &(dyn Fn(&mut NetworkLabels) + Sync),
) -> Result<(Accepted, Vec<String>)> {
    intent.require(AccessRole::Operator)?;
    if body.force {
        intent.caller.require(AccessRole::Administrator, "`--force`")?;
    }
    isolation::check_rights(&intent.caller, body)?;
    let ended = isolation::check_switch(app, |state| find(state, &intent.project, name), body).await?;
    let changes_lan = lan::is_requested(body);
    if changes_lan {
        intent.caller.require(AccessRole::Administrator, "a change of a network's LAN")?;
    }
    let hosts = if changes_lan || body.subnet6.is_some() && !body.force {
        hosts::survey(app).await
    } else {
        Vec::new()
    };
    let warnings = Mutex::new(Vec::new());
    let build = |state: &Model| {
        let id = find(state, &intent.project, name)?;
        let network = state.networks.get(&id).ok_or_else(|| Failure::not_found(Kind::Network, name))?;
        let lan = lan::changed(network, body, &hosts)?;
        let mut settings = settings::changed(state, id, &network.settings, body)?;
        relabel(&mut settings.labels);
        conflicts::check_subnet6(settings.subnet6, &hosts)?;
        let is_used = state.users_of_network(id).any(|vm| vm.power.want != WantPower::Off);
        *warnings.lock() = if is_used { settings::effects_on_guests(network, &settings) } else { Vec::new() };
        if let Some(lan) = &lan {
            let has_vms = state.users_of_network(id).next().is_some();
            warnings.lock().extend(lan::warnings(network, lan, &hosts, has_vms));
        }
        let publishes =
            |vm: &Vm| state.ports_of(vm.id).iter().any(|it| it.network == id && !it.publish.is_empty());
        if network.settings.subnet6.is_none()
            && settings.subnet6.is_some()
            && state.users_of_network(id).any(publishes)
        {
            let opened = "the network's published ports are now also open at the IPv6 addresses of the nodes. Check that \
                          your site's firewall protects these addresses";
            warnings.lock().push(opened.to_owned());
        }
        // The command repeats the settings that the request omits, so it must not overwrite a later change of them.
        let expected = intent.expected.or(Some(network.revision));
        Ok(Command::UpdateNetwork(command::UpdateNetwork { id, settings, lan, expected }))
    };
    let accepted = perform_until_current(&app.raft, intent, &build).await?;
    Ok((accepted, [conflicts::unchecked(&hosts), warnings.into_inner(), ended].concat()))
}

/// Finds a network that the project may change.
pub fn find(state: &Model, project: &Project, name: &str) -> Result<NetworkId> {
    let found = project.visible(state.find_network(project.known(state)?, name), |network| &network.project);
    found.map(|network| network.id).ok_or_else(|| Failure::not_found(Kind::Network, name))
}

/// Finds a network that the project may use: its own, or a shared one.
pub fn find_usable(state: &Model, project: &Project, name: &str) -> Result<NetworkId> {
    state
        .find_usable_network(project.known(state)?, name)
        .map(|network| network.id)
        .ok_or_else(|| Failure::not_found(Kind::Network, name))
}

/// Deletes a network that no VM uses.
pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    perform(&app.raft, intent, Basis::of(Kind::Network, name), |state| {
        let id = find(state, &intent.project, name)?;
        Ok(Command::DeleteNetwork(command::DeleteNetwork { id, expected: intent.expected }))
    })
    .await
}

/// The first /16 of 10.0.0.0/8 after that of `default` that no network and no host uses.
fn free_subnet(state: &Model, hosts: &[Host]) -> Result<Ipv4Net> {
    let of_networks = state.networks.values().filter_map(network::Network::subnet);
    let taken: Vec<Ipv4Net> = of_networks.chain(conflicts::node_subnets(hosts).map(|(_, own)| own)).collect();
    let second = network::DEFAULT_SUBNET.addr().octets()[1];
    let candidates = (second..=u8::MAX).chain(1..second);
    let subnets = candidates.filter_map(|second| Ipv4Net::new(Ipv4Addr::new(10, second, 0, 0), 16).ok());
    let is_free = |subnet: &Ipv4Net| taken.iter().all(|taken| !conflicts::overlap(*taken, *subnet));
    let free = subnets.into_iter().find(is_free);
    free.ok_or_else(|| {
        Failure::invalid(
            "subnet",
            "is required, because no /16 of 10.0.0.0/8 is free. Specify a subnet such as 172.20.0.0/24",
        )
    })
}

/// The interfaces of a VM, in the order in which its guest has them.
pub fn ports(state: &Model, vm: VmId) -> Vec<Port> {
    shown_ports(state, state.ports_of(vm))
}

pub fn shown_ports(state: &Model, ports: &[port::Port]) -> Vec<Port> {
    let group = |id: &SecurityGroupId| state.security_groups.get(id).map(|group| group.name.clone());
    let port = |port: &port::Port| Port {
        network: state.networks.get(&port.network).map(|network| network.name.clone()).unwrap_or_default(),
        network_id: port.network.0,
        mac: port.mac.to_string(),
        ip: port.ip.map(|ip| ip.to_string()),
        publish: port.publish.iter().map(ToString::to_string).collect(),
        ip6: state.networks.get(&port.network).and_then(|it| it.ipv6_of(port.mac)).map(|ip| ip.to_string()),
        security_groups: port.options.groups.iter().filter_map(group).collect(),
        ingress_bits_per_s: port.options.ingress_bits_per_s,
        egress_bits_per_s: port.options.egress_bits_per_s,
        extra_addresses: port.options.extra_addresses.iter().map(ToString::to_string).collect(),
    };
    ports.iter().map(port).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subnet_is_chosen_that_overlaps_no_other() {
        assert_eq!(free_subnet(&Model::default(), &[]).expect("all are free").to_string(), "10.86.0.0/16");
    }
}

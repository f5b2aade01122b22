//! `/ports`: the interfaces of VMs. Their security groups and allowed address pairs can be changed.

use std::collections::BTreeSet;

use holm_api::InterfaceOptions;
use holm_model::port::{ExtraAddress, Port};
use holm_model::vm::{Vm, VmStatus};
use holm_model::{NetworkId, SecurityGroupId, State, VmId};
use holm_node_ops::openstack::default_groups::{self, DENY_ALL};
use holm_node_ops::{Result, security_groups, vms};
use holm_node_server::Route;
use serde_json::{Value, json};
use uuid::Uuid;

use super::owner::owned;
use super::subnets;
use super::visible_groups::groups_of;
use crate::call::{Call, Reply, ok};
use crate::fields::Fields;
use crate::formats::{masked, not_found};
use crate::listing;

/// Keeps the id of a port on the network `default`, whose id is nil, apart from that of its VM.
const MASK: u128 = 0x9027_0000_0000_0000_0000_0000_0000_0001;

type Groups = BTreeSet<SecurityGroupId>;

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/ports", list, Reader, Project),
        endpoint!(GET, "/ports/{id}", show, Reader, Project),
        endpoint!(PUT, "/ports/{id}", update, Operator, Project => "Change a port of {VM}"),
    ]
}

/// A VM has at most one port on each network. The mask leaves the version and the variant of the UUID alone.
pub fn id(vm: VmId, network: NetworkId) -> Uuid {
    masked(vm.0, (network.0.as_u128() & !0xf000_c000_0000_0000_0000) ^ MASK)
}

pub fn status(vm: &Vm) -> &'static str {
    if matches!(vm.status, VmStatus::Active | VmStatus::Paused | VmStatus::Migrating) {
        "ACTIVE"
    } else {
        "DOWN"
    }
}

pub fn fixed_ips(state: &State, port: &Port) -> Vec<Value> {
    let ipv6 = state.networks.get(&port.network).and_then(|network| network.ipv6_of(port.mac));
    let both = [port.ip.map(std::net::IpAddr::from), ipv6.map(Into::into)].into_iter().flatten();
    both.map(|ip| json!({"subnet_id": subnets::id(port.network, ip.is_ipv6()), "ip_address": ip})).collect()
}

fn record(state: &State, vm: &Vm, port: &Port) -> Value {
    let pair = |extra: &ExtraAddress| {
        let address = extra.single().map_or_else(|| extra.subnet.to_string(), |ip| ip.to_string());
        json!({"ip_address": address, "mac_address": extra.mac.unwrap_or(port.mac)})
    };
    let groups: Vec<_> = groups_of(state, std::slice::from_ref(port)).map(|group| group.id).collect();
    let record = json!({"id": id(vm.id, port.network), "name": "", "description": "", "network_id": port.network,
        "mac_address": port.mac, "fixed_ips": fixed_ips(state, port), "status": status(vm), "admin_state_up": true,
        "device_id": vm.id, "device_owner": "compute:nova", "security_groups": groups, "port_security_enabled": port.is_filtered(),
        "allowed_address_pairs": port.options.extra_addresses.iter().map(pair).collect::<Value>(), "extra_dhcp_opts": []});
    owned(record, state, &vm.project, vm.created_at)
}

fn find<'a>(call: &Call, state: &'a State) -> Result<(&'a Vm, &'a Port)> {
    let on = |network: &NetworkId| {
        let vm = state.vms.get(&VmId(id(call.id().parse().ok()?, *network)));
        let vm = call.project.visible(vm, |vm| &vm.project)?;
        Some((vm, state.ports_of(vm.id).iter().find(|port| port.network == *network)?))
    };
    state.networks.keys().find_map(on).ok_or_else(|| not_found("port", call.id()))
}

async fn list(call: &Call) -> Reply {
    let (state, is_listed) = (&call.read().await?.state, call.listed_projects()?);
    // Clients ask for the ports of each server that they list.
    let devices: Vec<_> = call
        .query
        .iter()
        .filter(|(key, _)| key == "device_id")
        .map(|(_, id)| id.parse::<VmId>().ok())
        .collect();
    let vms: Vec<_> = match devices.is_empty() {
        true => state.vms.values().collect(),
        false => devices.iter().filter_map(|id| state.vms.get(id.as_ref()?)).collect(),
    };
    let listed = vms.into_iter().filter(|vm| is_listed(&vm.project));
    let records = listed.flat_map(|vm| state.ports_of(vm.id).iter().map(move |port| record(state, vm, port)));
    listing::answer(call, "ports", records.collect())
}

async fn show(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let (vm, port) = find(call, state)?;
    ok(json!({"port": record(state, vm, port)}))
}

/// The groups of a port as Holm needs them. In Neutron a port without groups passes nothing, and in Holm everything.
fn enforced(state: &State, vm: &Vm, mut groups: Groups) -> Vec<String> {
    if let Some(placeholder) = state.find_security_group(&vm.project, DENY_ALL) {
        groups.remove(&placeholder.id);
    }
    if groups.is_empty() {
        vec![DENY_ALL.to_owned()]
    } else {
        groups.iter().map(ToString::to_string).collect()
    }
}

async fn ensure_deny_all(call: &Call, state: &State, vm: &Vm) -> Result<()> {
    if state.find_security_group(&vm.project, DENY_ALL).is_some() {
        return Ok(());
    }
    let intent = call.intent_in(&vm.project)?;
    call.retry(|| default_groups::create_deny_all(&call.app, &intent)).await
}

/// Gives each port of `vm` the groups that `change` returns for it, if it returns any.
pub async fn regroup(
    call: &Call,
    state: &State,
    vm: &Vm,
    change: &(dyn Fn(&Port) -> Option<Groups> + Sync),
) -> Result<()> {
    if state.ports_of(vm.id).iter().filter_map(change).any(|groups| groups.is_empty()) {
        ensure_deny_all(call, state, vm).await?;
    }
    let groups = |port: &Port| match change(port) {
        Some(groups) => enforced(state, vm, groups),
        None => port.options.groups.iter().map(ToString::to_string).collect(),
    };
    let (intent, id) = (call.intent(), vm.id.to_string());
    call.retry(|| vms::networks::regroup(&call.app, &intent, &id, &groups)).await.map(drop)
}

fn read_pair(mut pair: Fields, port: &Port) -> Result<String> {
    let (address, mac) = (pair.need_text("ip_address")?, pair.text("mac_address")?);
    pair.finish()?;
    Ok(mac
        .filter(|mac| mac.parse().ok() != Some(port.mac))
        .map_or_else(|| address.clone(), |mac| format!("{address}@{mac}")))
}

async fn update(call: &Call) -> Reply {
    let (mut fields, intent, state) = (call.fields("port").await?, call.intent(), &call.read().await?.state);
    let (vm, port) = find(call, state)?;
    let group = |name: &String| security_groups::reference(state, &vm.project, "security_groups", name);
    let groups = fields
        .take::<Vec<String>>("security_groups")?
        .map(|names| names.iter().map(group).collect::<Result<Groups>>());
    let pairs = fields
        .objects("allowed_address_pairs")?
        .map(|all| all.into_iter().map(|pair| read_pair(pair, port)).collect());
    let options = InterfaceOptions {
        security_groups: groups.transpose()?.map(|groups| enforced(state, vm, groups)),
        extra_addresses: pairs.transpose()?,
        ..InterfaceOptions::default()
    };
    fields.fixed("admin_state_up", true, "Holm cannot disable a port")?;
    fields.fixed(
        "port_security_enabled",
        true,
        "Holm always prevents spoofing. An administrator can add allowed address pairs",
    )?;
    fields.finish()?;
    if options.security_groups.iter().flatten().any(|name| name == DENY_ALL) {
        ensure_deny_all(call, state, vm).await?;
    }
    if options != InterfaceOptions::default() {
        let (vm, network) = (vm.id.to_string(), port.network.to_string());
        call.retry(|| vms::interfaces::update(&call.app, &intent, &vm, &network, &options)).await?;
    }
    show(call).await
}

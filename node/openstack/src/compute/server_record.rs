//! Nova's record of a server. It is a typed structure, because a list has up to a thousand of them.

use std::collections::BTreeMap;
use std::net::IpAddr;

use holm_model::openstack::KEY_PREFIX;
use holm_model::port::Mac;
use holm_model::secret::Digest;
use holm_model::vm::Vm;
use holm_model::{ImageId, ProjectId, State, VmId, VolumeId};
use holm_node_server::openstack::Service;
use serde::Serialize;
use serde_json::{Value, json};

use super::flavors::id_of_server;
use super::status::{self, Status};
use crate::call::Call;
use crate::formats::{Link, links, project_id, seconds};
use crate::network::groups_of;

/// The keys of a VM's metadata that hold the fields which only Nova has.
pub const USER_ID: &str = "openstack:user_id";
pub const KEY_NAME: &str = "openstack:key_name";
pub const ACCESS_IPV4: &str = "openstack:access_ipv4";
pub const ACCESS_IPV6: &str = "openstack:access_ipv6";
pub const DISK_CONFIG: &str = "openstack:disk_config";

#[derive(Serialize)]
pub struct Summary<'a> {
    id: VmId,
    name: &'a str,
    links: [Link; 1],
}

/// The record without the fields that Nova omits in its response to an update.
#[derive(Serialize)]
pub struct Server<'a> {
    #[serde(flatten)]
    summary: Summary<'a>,
    status: &'static str,
    tenant_id: ProjectId,
    user_id: &'a str,
    created: String,
    updated: String,
    metadata: BTreeMap<&'a str, &'a str>,
    image: Reference<ImageId>,
    flavor: Flavor<'a>,
    addresses: BTreeMap<&'a str, Vec<Address>>,
    #[serde(rename = "hostId")]
    host_id: String,
    #[serde(rename = "accessIPv4")]
    access_ipv4: &'a str,
    #[serde(rename = "accessIPv6")]
    access_ipv6: &'a str,
    #[serde(rename = "OS-DCF:diskConfig")]
    disk_config: &'a str,
    progress: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    locked: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<Option<&'a str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tags: Option<Vec<&'a String>>,
}

#[derive(Serialize)]
pub struct Detail<'a> {
    #[serde(flatten)]
    server: Server<'a>,
    key_name: Option<&'a str>,
    config_drive: &'static str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    security_groups: Vec<Named<'a>>,
    #[serde(rename = "os-extended-volumes:volumes_attached")]
    volumes: Vec<Volume>,
    #[serde(rename = "OS-EXT-STS:vm_state")]
    vm_state: &'static str,
    #[serde(rename = "OS-EXT-STS:task_state")]
    task_state: Option<&'static str>,
    #[serde(rename = "OS-EXT-STS:power_state")]
    power_state: u8,
    #[serde(rename = "OS-EXT-AZ:availability_zone")]
    zone: &'a str,
    #[serde(rename = "OS-SRV-USG:launched_at")]
    launched_at: (),
    #[serde(rename = "OS-SRV-USG:terminated_at")]
    terminated_at: (),
    #[serde(flatten)]
    host: Option<Host<'a>>,
}

/// The fields for callers who may see the nodes.
#[derive(Serialize)]
struct Host<'a> {
    #[serde(rename = "OS-EXT-SRV-ATTR:host")]
    host: Option<&'a str>,
    #[serde(rename = "OS-EXT-SRV-ATTR:hypervisor_hostname")]
    hypervisor: Option<&'a str>,
    #[serde(rename = "OS-EXT-SRV-ATTR:instance_name")]
    instance_name: &'a str,
}

#[derive(Serialize)]
struct Reference<Id> {
    id: Id,
    links: [Link; 1],
}

#[derive(Serialize)]
#[serde(untagged)]
enum Flavor<'a> {
    Reference(Reference<String>),
    Sizes {
        original_name: &'a str,
        vcpus: u32,
        ram: u64,
        disk: u64,
        ephemeral: u8,
        swap: u8,
        extra_specs: &'a BTreeMap<String, String>,
    },
}

#[derive(Serialize)]
pub struct Address {
    pub addr: IpAddr,
    version: u8,
    #[serde(rename = "OS-EXT-IPS:type", skip_serializing_if = "Option::is_none")]
    kind: Option<&'static str>,
    #[serde(rename = "OS-EXT-IPS-MAC:mac_addr", skip_serializing_if = "Option::is_none")]
    mac: Option<Mac>,
}

#[derive(Serialize)]
struct Named<'a> {
    name: &'a str,
}

#[derive(Serialize)]
struct Volume {
    id: VolumeId,
    #[serde(skip_serializing_if = "Option::is_none")]
    delete_on_termination: Option<bool>,
}

pub fn stored<'a>(vm: &'a Vm, key: &str) -> Option<&'a str> {
    vm.metadata.pairs.get(key).map(String::as_str)
}

/// The metadata that the user has set.
pub fn metadata(vm: &Vm) -> BTreeMap<&str, &str> {
    let own = vm.metadata.pairs.iter().filter(|(key, _)| !key.starts_with(KEY_PREFIX));
    own.map(|(key, value)| (key.as_str(), value.as_str())).collect()
}

/// The addresses by the name of their network. Holm does not know those from a site's DHCP server.
pub fn addresses<'a>(state: &'a State, vm: &Vm) -> BTreeMap<&'a str, Vec<Address>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for port in state.ports_of(vm.id) {
        let Some(network) = state.networks.get(&port.network) else { continue };
        let both = [port.ip.map(IpAddr::from), network.ipv6_of(port.mac).map(IpAddr::from)];
        let address = |addr: IpAddr| Address {
            addr,
            version: if addr.is_ipv4() { 4 } else { 6 },
            kind: Some("fixed"),
            mac: Some(port.mac),
        };
        all.entry(network.name.as_str()).or_default().extend(both.into_iter().flatten().map(address));
    }
    all
}

pub fn host<'a>(state: &'a State, vm: &Vm) -> Option<&'a str> {
    Some(&state.nodes.get(&vm.claim.as_ref()?.node)?.name)
}

pub fn zone<'a>(state: &'a State, vm: &'a Vm) -> &'a str {
    let placed = vm.claim.as_ref().map(|claim| state.zone_of(claim.node));
    placed.or(vm.spec.scheduling.availability_zone.as_deref()).unwrap_or_default()
}

pub fn summary<'a>(call: &Call, vm: &'a Vm) -> Summary<'a> {
    Summary { id: vm.id, name: &vm.name, links: links(call, Service::Compute, "servers", vm.id) }
}

/// The response to an update or a rebuild, in which Nova lists only the addresses of the interfaces.
pub fn updated<'a>(call: &Call, state: &'a State, vm: &'a Vm) -> Server<'a> {
    let mut record = server(call, state, vm);
    for address in record.addresses.values_mut().flatten() {
        (address.kind, address.mac) = (None, None);
    }
    record
}

fn server<'a>(call: &Call, state: &'a State, vm: &'a Vm) -> Server<'a> {
    let description = Some(vm.metadata.description.as_str()).filter(|text| !text.is_empty());
    // Nova lets a project see which of its servers share a host, but not which host that is.
    let host_id = |host| Digest::of(format!("{} {host}", vm.project).as_bytes()).to_string();
    Server {
        summary: summary(call, vm),
        status: Status::of(state, vm).status,
        tenant_id: project_id(state, &vm.project),
        user_id: stored(vm, USER_ID).unwrap_or_default(),
        created: seconds(vm.created_at),
        updated: seconds(vm.updated_at),
        metadata: metadata(vm),
        image: Reference { id: vm.spec.image, links: links(call, Service::Image, "images", vm.spec.image) },
        flavor: flavor(call, state, vm),
        addresses: addresses(state, vm),
        host_id: host(state, vm).map(host_id).unwrap_or_default(),
        access_ipv4: stored(vm, ACCESS_IPV4).unwrap_or_default(),
        access_ipv6: stored(vm, ACCESS_IPV6).unwrap_or_default(),
        disk_config: stored(vm, DISK_CONFIG).unwrap_or("MANUAL"),
        progress: 0,
        fault: status::fault(state, vm)
            .map(|(message, at)| json!({"code": 500, "message": message, "created": seconds(at)})),
        locked: (call.version >= 9).then_some(false),
        description: (call.version >= 19).then_some(description),
        tags: (call.version >= 26).then(|| vm.metadata.tags.iter().collect()),
    }
}

fn flavor<'a>(call: &Call, state: &State, vm: &'a Vm) -> Flavor<'a> {
    let (spec, size) = (&vm.spec, vm.spec.size);
    if call.version < 47 {
        let id = id_of_server(state, vm);
        return Flavor::Reference(Reference { links: links(call, Service::Compute, "flavors", &id), id });
    }
    let (original_name, extra_specs) = (&*spec.flavor_name, &spec.extra_specs);
    Flavor::Sizes {
        original_name,
        vcpus: size.vcpus,
        ram: size.memory_mib,
        disk: size.disk_gib,
        ephemeral: 0,
        swap: 0,
        extra_specs,
    }
}

pub fn detail<'a>(call: &Call, state: &'a State, vm: &'a Vm) -> Detail<'a> {
    let (Status { vm_state, task, power, .. }, host) = (Status::of(state, vm), host(state, vm));
    let delete_on_termination = (call.version >= 3).then_some(false);
    Detail {
        server: server(call, state, vm),
        key_name: stored(vm, KEY_NAME),
        config_drive: if state.seeds.contains_key(&vm.id) { "True" } else { "" },
        security_groups: groups_of(state, state.ports_of(vm.id))
            .map(|group| Named { name: &group.name })
            .collect(),
        volumes: vm.used_volumes().map(|id| Volume { id, delete_on_termination }).collect(),
        vm_state,
        task_state: task,
        power_state: power,
        zone: zone(state, vm),
        launched_at: (),
        terminated_at: (),
        host: (!call.project.is_only()).then_some(Host { host, hypervisor: host, instance_name: &vm.name }),
    }
}

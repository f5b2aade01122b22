//! The volumes and the network interfaces of a server.

use holm_api::{PortRequest, VolumeAttachment};
use holm_model::port::Port;
use holm_model::vm::Vm;
use holm_model::volume::Volume;
use holm_model::{State, VmId};
use holm_node_ops::openstack::default_groups;
use holm_node_ops::vms::{attachments, interfaces};
use holm_node_ops::volumes::status::guest_path;
use holm_node_ops::{Failure, Result};
use holm_node_server::Route;
use serde_json::{Value, json};

use crate::call::{Call, Reply, accepted, ok};
use crate::fields::{Fields, unsupported};
use crate::formats::not_found;
use crate::network::ports;
use crate::refused;

pub fn routes() -> Vec<Route> {
    let (volumes, volume) =
        ("/servers/{id}/os-volume_attachments", "/servers/{id}/os-volume_attachments/{key}");
    let (interfaces, interface) = ("/servers/{id}/os-interface", "/servers/{id}/os-interface/{key}");
    vec![
        endpoint!(GET, volumes, list_volumes, Reader, Project),
        endpoint!(POST, volumes, attach_volume, Operator, Project => "Attach {volume} to {VM=id}"),
        endpoint!(GET, volume, show_volume, Reader, Project),
        endpoint!(DELETE, volume, detach_volume, Operator, Project => "Detach {volume=key} from {VM=id}"),
        endpoint!(GET, interfaces, list_interfaces, Reader, Project),
        endpoint!(POST, interfaces, attach_interface, Operator, Project => "Attach a network interface to {VM=id}"),
        endpoint!(GET, interface, show_interface, Reader, Project),
        endpoint!(DELETE, interface, detach_interface, Operator, Project => "Detach a network interface from {VM=id}"),
    ]
}

/// Waits briefly until the VM's node has made the change, or has found that it cannot.
async fn settle(call: &Call, vm: VmId) {
    let is_settled = |state: &State| {
        state.vms.get(&vm).and_then(|vm| vm.pending.as_ref()).is_none_or(|pending| pending.obstacle.is_some())
    };
    call.settle(&is_settled).await;
}

fn volume_record(vm: &Vm, volume: &Volume) -> Value {
    json!({"id": volume.id, "volumeId": volume.id, "serverId": vm.id, "device": guest_path(volume)})
}

fn volumes_of<'a>(state: &'a State, vm: &'a Vm) -> impl Iterator<Item = &'a Volume> {
    vm.used_volumes().filter_map(|id| state.volumes.get(&id))
}

fn find_volume<'a>(call: &Call, state: &'a State, id: &str) -> Result<(&'a Vm, &'a Volume)> {
    let vm = call.project.find_vm(state, call.id())?;
    let volume = volumes_of(state, vm).find(|volume| id.parse() == Ok(volume.id) || volume.name == id);
    Ok((vm, volume.ok_or_else(|| not_found("attached volume", id))?))
}

async fn list_volumes(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let vm = call.project.find_vm(state, call.id())?;
    ok(
        json!({"volumeAttachments": volumes_of(state, vm).map(|volume| volume_record(vm, volume)).collect::<Value>()}),
    )
}

async fn show_volume(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let (vm, volume) = find_volume(call, state, call.param("key"))?;
    ok(json!({"volumeAttachment": volume_record(vm, volume)}))
}

async fn attach_volume(call: &Call) -> Reply {
    let (mut fields, intent) = (call.fields("volumeAttachment").await?, call.intent());
    let body = VolumeAttachment { volume: fields.need_text("volumeId")? };
    fields.refuse(
        "device",
        "the guest chooses the names of its devices. It finds the volume in /dev/disk/by-id",
    )?;
    fields.finish()?;
    let attached = call.retry(|| attachments::attach(&call.app, &intent, call.id(), &body)).await?;
    let (vm, volume) = find_volume(call, &attached.accepted.published.state, &body.volume)?;
    settle(call, vm.id).await;
    ok(json!({"volumeAttachment": volume_record(vm, volume)}))
}

async fn detach_volume(call: &Call) -> Reply {
    let (state, intent) = (&call.read().await?.state, call.intent());
    let (vm, volume) = find_volume(call, state, call.param("key"))?;
    let body = VolumeAttachment { volume: volume.id.to_string() };
    call.retry(|| attachments::detach(&call.app, &intent, call.id(), &body)).await?;
    settle(call, vm.id).await;
    accepted()
}

fn interface_record(state: &State, vm: &Vm, port: &Port) -> Value {
    json!({"port_id": ports::id(vm.id, port.network), "net_id": port.network, "mac_addr": port.mac,
        "port_state": ports::status(vm), "fixed_ips": ports::fixed_ips(state, port)})
}

fn find_interface<'a>(call: &Call, state: &'a State) -> Result<(&'a Vm, &'a Port)> {
    let (vm, id) = (call.project.find_vm(state, call.id())?, call.param("key"));
    let port = state.ports_of(vm.id).iter().find(|port| id.parse() == Ok(ports::id(vm.id, port.network)));
    Ok((vm, port.ok_or_else(|| not_found("port", id))?))
}

async fn list_interfaces(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let vm = call.project.find_vm(state, call.id())?;
    let all = state.ports_of(vm.id).iter().map(|port| interface_record(state, vm, port));
    ok(json!({"interfaceAttachments": all.collect::<Value>()}))
}

async fn show_interface(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    let (vm, port) = find_interface(call, state)?;
    ok(json!({"interfaceAttachment": interface_record(state, vm, port)}))
}

fn read_interface(mut fields: Fields) -> Result<PortRequest> {
    if fields.text("port_id")?.is_some() {
        return Err(unsupported(refused::PORTS));
    }
    let mut addresses = fields.objects("fixed_ips")?.unwrap_or_default();
    let ip = addresses.pop().map(|mut address| address.need_text("ip_address")).transpose()?;
    if !addresses.is_empty() {
        return Err(Failure::invalid("fixed_ips", "can have only one address"));
    }
    let request = PortRequest { network: fields.need_text("net_id")?, ip, ..PortRequest::default() };
    fields.finish().map(|()| request)
}

async fn attach_interface(call: &Call) -> Reply {
    let (mut body, intent) = (read_interface(call.fields("interfaceAttachment").await?)?, call.intent());
    let state = &call.read().await?.state;
    let vm = call.project.find_vm(state, call.id())?;
    // A further interface takes over the groups of the others.
    let default = state.find_security_group(&vm.project, default_groups::DEFAULT);
    body.security_groups =
        default.filter(|_| state.ports_of(vm.id).is_empty()).map(|group| vec![group.id.to_string()]);
    let changed = call.retry(|| interfaces::attach(&call.app, &intent, call.id(), &body)).await?;
    let state = &changed.accepted.published.state;
    let network = state.find_usable_network(&vm.project, &body.network).map(|network| network.id);
    let port = state.ports_of(vm.id).iter().find(|port| Some(port.network) == network);
    let port = port.ok_or_else(|| not_found("port on the network", &body.network))?;
    settle(call, vm.id).await;
    ok(json!({"interfaceAttachment": interface_record(state, vm, port)}))
}

async fn detach_interface(call: &Call) -> Reply {
    let (state, intent) = (&call.read().await?.state, call.intent());
    let (vm, port) = find_interface(call, state)?;
    let network = port.network.to_string();
    call.retry(|| interfaces::detach(&call.app, &intent, call.id(), &network)).await?;
    settle(call, vm.id).await;
    accepted()
}

//! Nodes as Nova's services, hypervisors and availability zones. Witnesses run no VMs, so they are left out.

use std::collections::BTreeMap;

use holm_api::PatchNode;
use holm_model::node::{HypervisorKind, Node, version_number};
use holm_model::{Kind, ResourceClass, State};
use holm_node_ops::{Failure, Result, nodes};
use holm_node_server::Route;
use holm_wording::Worded;
use serde_json::{Value, json};

use crate::call::{Call, Reply, ok};
use crate::fields::Fields;
use crate::formats::{microseconds, number_of, uuid_of};
use crate::listing;

const BINARY: &str = "nova-compute";

pub fn routes() -> Vec<Route> {
    vec![
        endpoint!(GET, "/os-services", list_services, Reader, Cluster),
        endpoint!(PUT, "/os-services/{id}", update_service, Administrator, Cluster => "Change {node}"),
        endpoint!(GET, "/os-hypervisors", list_hypervisors, Reader, Cluster),
        endpoint!(GET, "/os-hypervisors/detail", list_hypervisors, Reader, Cluster),
        endpoint!(GET, "/os-hypervisors/{id}", show_hypervisor, Reader, Cluster),
        endpoint!(GET, "/os-hypervisors/{id}/uptime", show_uptime, Reader, Cluster),
        endpoint!(GET, "/os-availability-zone", list_zones, Reader, Project),
        endpoint!(GET, "/os-availability-zone/detail", list_zones, Reader, Cluster),
    ]
}

fn hosts(state: &State) -> impl Iterator<Item = &Node> {
    state.nodes.values().filter(|node| !node.witness)
}

fn id(call: &Call, node: &Node) -> Value {
    if call.version >= 53 { json!(uuid_of(node.id.0)) } else { json!(node.id) }
}

/// Finds a node by its name, or by either form of its id.
pub fn find<'a>(state: &'a State, name: &str) -> Result<&'a Node> {
    let number = name.parse().ok().and_then(number_of).map(|number| number.to_string());
    let found = state.find_node(number.as_deref().unwrap_or(name)).filter(|node| !node.witness);
    found.ok_or_else(|| Failure::not_found(Kind::Node, name))
}

fn status(node: &Node) -> (&'static str, &'static str) {
    (if node.enabled { "enabled" } else { "disabled" }, if node.up { "up" } else { "down" })
}

fn service(call: &Call, state: &State, node: &Node) -> Value {
    let (status, up) = status(node);
    let mut service = json!({"id": id(call, node), "binary": BINARY, "host": node.name, "zone": state.zone_of(node.id),
        "status": status, "state": up, "updated_at": microseconds(node.up_changed_at),
        "disabled_reason": node.disabled_reason.as_ref().map(Worded::worded)});
    if call.version >= 11 {
        service["forced_down"] = false.into();
    }
    service
}

async fn list_services(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    listing::answer(call, "services", hosts(state).map(|node| service(call, state, node)).collect())
}

/// Before version 2.53 the path has the action and the body has the host.
async fn update_service(call: &Call) -> Reply {
    let (mut fields, intent) = (Fields::of("the body", call.json().await?)?, call.intent());
    fields.one_of("binary", &[BINARY], "Holm has only that service")?;
    fields.fixed("forced_down", false, "Holm detects and fences a lost node itself")?;
    let (host, wanted) = match call.id() {
        "enable" => (fields.need_text("host")?, "enabled".to_owned()),
        "disable" | "disable-log-reason" => (fields.need_text("host")?, "disabled".to_owned()),
        id => (id.to_owned(), fields.need_text("status")?),
    };
    if wanted != "enabled" && wanted != "disabled" {
        return Err(Failure::invalid("status", "must be enabled or disabled"));
    }
    holm_node_base::audit::notes::detail(if wanted == "enabled" { "enable" } else { "disable" });
    let body = PatchNode {
        enabled: Some(wanted == "enabled"),
        reason: fields.text("disabled_reason")?,
        ..PatchNode::default()
    };
    fields.finish()?;
    let node = find(&call.read().await?.state, &host)?.id.to_string();
    let accepted = call.retry(|| nodes::update(&call.app, &intent, &node, &body)).await?;
    let state = &accepted.published.state;
    let node = find(state, &node)?;
    if call.version >= 53 {
        return ok(json!({"service": service(call, state, node)}));
    }
    let mut short = json!({"host": node.name, "binary": BINARY, "status": wanted});
    if let Some(reason) = body.reason {
        short["disabled_reason"] = reason.into();
    }
    ok(json!({"service": short}))
}

fn hypervisor_summary(call: &Call, node: &Node) -> Value {
    let (status, state) = status(node);
    json!({"id": id(call, node), "hypervisor_hostname": node.name, "status": status, "state": state})
}

/// The advertised address without its port. It can be a DNS name, because Prometheus cannot use a hypervisor without one.
fn host_address(node: &Node) -> Option<&str> {
    node.api_addr.rsplit_once(':').map(|(host, _)| host.trim_matches(['[', ']']))
}

fn hypervisor(call: &Call, state: &State, node: &Node) -> Value {
    let amounts = |class| (node.inventory.get(&class).map_or(0, |it| it.total), node.allocated.get(&class));
    let [cpus, memory, disk] =
        [ResourceClass::Vcpu, ResourceClass::MemoryMb, ResourceClass::DiskGb].map(amounts);
    let facts = node.report.as_ref().map(|report| &report.hypervisor);
    let kind =
        facts.map(|it| if it.kind == HypervisorKind::Simulated { "simulated" } else { "cloud-hypervisor" });
    let capability = |name: &str| node.report.as_ref().and_then(|report| report.capabilities.get(name));
    let cpu = json!({"arch": capability("arch"), "model": capability("cpu_model")});
    let (status, up) = status(node);
    json!({"id": id(call, node), "hypervisor_hostname": node.name, "status": status, "state": up,
        "host_ip": host_address(node),
        "hypervisor_type": kind.unwrap_or_default(), "hypervisor_version": facts.map_or(0, |it| version_number(&it.version)),
        "cpu_info": if call.version >= 28 { cpu } else { cpu.to_string().into() },
        "vcpus": cpus.0, "vcpus_used": cpus.1,
        "memory_mb": memory.0, "memory_mb_used": memory.1, "free_ram_mb": memory.0.saturating_sub(memory.1),
        "local_gb": disk.0, "local_gb_used": disk.1, "free_disk_gb": disk.0.saturating_sub(disk.1), "disk_available_least": null,
        "running_vms": state.vms_on(node.id).count(),
        "current_workload": state.vms_on(node.id).filter(|vm| vm.task_state.is_some()).count(),
        "service": {"id": id(call, node), "host": node.name, "disabled_reason": node.disabled_reason.as_ref().map(Worded::worded)}})
}

async fn list_hypervisors(call: &Call) -> Reply {
    let (state, is_detailed) = (&call.read().await?.state, call.parts.uri.path().ends_with("/detail"));
    let listed = hosts(state)
        .filter(|node| node.name.contains(call.asked("hypervisor_hostname_pattern").unwrap_or_default()));
    let record =
        |node| if is_detailed { hypervisor(call, state, node) } else { hypervisor_summary(call, node) };
    listing::answer(call, "hypervisors", listed.map(record).collect())
}

async fn show_hypervisor(call: &Call) -> Reply {
    let state = &call.read().await?.state;
    ok(json!({"hypervisor": hypervisor(call, state, find(state, call.id())?)}))
}

/// Holm does not record the uptime, but `openstack hypervisor show` needs a response.
async fn show_uptime(call: &Call) -> Reply {
    let mut record = hypervisor_summary(call, find(&call.read().await?.state, call.id())?);
    record["uptime"] = "".into();
    ok(json!({"hypervisor": record}))
}

async fn list_zones(call: &Call) -> Reply {
    let (state, is_detailed) = (&call.read().await?.state, call.parts.uri.path().ends_with("/detail"));
    let mut zones = BTreeMap::<_, Vec<_>>::new();
    hosts(state).for_each(|node| zones.entry(state.zone_of(node.id)).or_default().push(node));
    let host = |node: &&Node| {
        let service = json!({"available": node.up, "active": node.enabled, "updated_at": microseconds(node.up_changed_at)});
        (node.name.clone(), json!({BINARY: service}))
    };
    let zone = |(name, nodes): (&str, Vec<&Node>)| {
        json!({"zoneName": name, "zoneState": {"available": nodes.iter().any(|node| node.up && node.enabled)},
            "hosts": is_detailed.then(|| nodes.iter().map(host).collect::<Value>())})
    };
    ok(json!({"availabilityZoneInfo": zones.into_iter().map(zone).collect::<Value>()}))
}

//! The current usage of VMs and nodes. A node that does not respond gives a state and a reason, never a failure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use holm_api::usage::SAMPLE_PERIOD_S;
use holm_api::{Usage, UsageState};
use holm_model::node::{HypervisorKind, Node};
use holm_model::vm::{Vm, VmStatus};
use holm_model::{NodeId, State, VmId};
use holm_node_base::app::App;
use holm_node_base::host::clock;
use holm_node_base::usage::rates::Sample;
use holm_node_base::usage::series::{self, Figures};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::remote;
use crate::timestamp;

const TIMEOUT: Duration = Duration::from_secs(1);
/// An older sample is not shown as current.
const AGE_MAX_S: u64 = 6 * SAMPLE_PERIOD_S;

/// The usage that one node has measured. Nodes of different releases exchange this.
#[derive(Serialize, Deserialize)]
pub struct Report {
    host: Usage,
    vms: BTreeMap<Uuid, Usage>,
}

/// The usage of this host, and of all its running and stopped VMs or of `only` one.
pub fn own_report(app: &App, only: Option<Uuid>) -> Report {
    let sample = match fresh_sample(app) {
        Ok(sample) => sample,
        Err(host) => return Report { host: *host, vms: BTreeMap::new() },
    };
    let size = sample.readings.host_size;
    let host = sized(measured(&sample, &sample.host), size.cpus, size.memory_bytes, size.disk_bytes);
    let vms = sample.vms.iter().filter(|(vm, _)| only.is_none_or(|only| only == vm.0));
    Report { host, vms: vms.map(|(vm, figures)| (vm.0, measured(&sample, figures))).collect() }
}

/// The latest sample of this node, or the reason why it has no current one.
pub fn fresh_sample(app: &App) -> Result<std::sync::Arc<Sample>, Box<Usage>> {
    let sample = app.usage.latest().ok_or_else(pending)?;
    let age_s = (clock::boot_ns() / 1_000_000).saturating_sub(sample.boot_ms) / 1000;
    if age_s > AGE_MAX_S {
        let reason =
            format!("the node has not completed a measurement for {age_s} seconds. Its disk may hang");
        return Err(Usage::missing(UsageState::Unavailable, reason).into());
    }
    Ok(sample)
}

/// The usage of `node`.
pub async fn of_node(app: &App, node: &Node) -> Usage {
    report(app, node, Some(Uuid::nil())).await.host
}

/// The used share of each node's disk. A node that was not measured is missing.
pub async fn disk_percent(app: &App, state: &State) -> BTreeMap<NodeId, u8> {
    let measured =
        state.nodes.values().map(async |node| Some((node.id, used_percent(&of_node(app, node).await)?)));
    join_all(measured).await.into_iter().flatten().collect()
}

pub fn own_disk_percent(app: &App) -> Option<u8> {
    used_percent(&own_report(app, Some(Uuid::nil())).host)
}

fn used_percent(usage: &Usage) -> Option<u8> {
    u8::try_from((u128::from(usage.disk_used_bytes?) * 100).checked_div(usage.disk_total_bytes?.into())?).ok()
}

/// The usage of each of `vms`, in the same order. Each node gets one request.
pub async fn of_vms(app: &App, state: &State, vms: &[VmId]) -> Vec<Usage> {
    let only = if let [vm] = vms { Some(vm.0) } else { None };
    let real_node = |vm| node_of(state, state.vms.get(vm)?).filter(|node| !is_simulated(node));
    let nodes: BTreeSet<NodeId> = vms.iter().filter_map(real_node).map(|node| node.id).collect();
    let nodes = nodes.iter().filter_map(|node| state.nodes.get(node));
    let reports = join_all(nodes.map(async |node| (node.id, report(app, node, only).await))).await;
    let reports = BTreeMap::from_iter(reports);
    vms.iter().map(|vm| of_vm(state, *vm, &reports)).collect()
}

pub fn is_simulated(node: &Node) -> bool {
    node.report.as_ref().is_some_and(|report| report.hypervisor.kind == HypervisorKind::Simulated)
}

pub fn node_of<'a>(state: &'a State, vm: &Vm) -> Option<&'a Node> {
    state.nodes.get(&vm.claim.as_ref()?.node)
}

async fn report(app: &App, node: &Node, only: Option<Uuid>) -> Report {
    if node.id == app.raft.node_id() {
        return own_report(app, only);
    }
    let rest = only.map_or_else(|| "usage".to_owned(), |vm| format!("usage?vm={vm}"));
    remote::read(app, node, &rest, TIMEOUT).await.unwrap_or_else(|missing| Report {
        host: Usage::missing(missing.state, missing.reason),
        vms: BTreeMap::new(),
    })
}

fn of_vm(state: &State, id: VmId, reports: &BTreeMap<NodeId, Report>) -> Usage {
    if let Some(cell) = state.cells.vms().get(&id).and_then(|vm| state.cells.cells.get(&vm.cell?)) {
        let reason = format!("run `holm vm top` in cell `{}`, or `holm vm show NAME` here", cell.name);
        return Usage::missing(UsageState::InCell, reason);
    }
    let Some((vm, node)) = state.vms.get(&id).and_then(|vm| Some((vm, node_of(state, vm)?))) else {
        return Usage::missing(UsageState::Unplaced, "the VM is not placed on a node");
    };
    let Some(report) = reports.get(&node.id) else {
        if !node.up {
            return Usage::missing(UsageState::Unreachable, format!("node `{}` is down", node.name));
        }
        return Usage::missing(UsageState::Simulated, "no guest runs, so there are no figures");
    };
    let usage = match report.vms.get(&id.0) {
        Some(usage) => with_status(usage, vm.status),
        None if report.host.state == UsageState::Measured => return pending(),
        None => {
            return Usage {
                state: report.host.state,
                reason: report.host.reason.clone(),
                ..Usage::default()
            };
        }
    };
    let size = &vm.spec.size;
    let has = vm.pending.as_ref().map(|pending| &pending.has);
    let (vcpus, memory_mib) = has.map_or((size.vcpus, size.memory_mib), |has| (has.vcpus, has.memory_mib));
    let disk_gib: u64 = state.local_disks_of(vm).iter().map(|disk| disk.size_gib).sum();
    sized(usage, Some(vcpus), Some(memory_mib << 20), Some(disk_gib << 30))
}

/// Marks a VM as stopped. Its status can be more recent than the sample.
fn with_status(usage: &Usage, status: VmStatus) -> Usage {
    let has_process = usage.memory_bytes.is_some();
    if status == VmStatus::Shutoff || status == VmStatus::Error && !has_process {
        let stopped = Usage::missing(UsageState::Stopped, "the VM is not running");
        return Usage {
            measured_at: usage.measured_at.clone(),
            disk_used_bytes: usage.disk_used_bytes,
            ..stopped
        };
    }
    usage.clone()
}

fn pending() -> Usage {
    let reason = format!("the first measurement takes up to {} seconds", 2 * SAMPLE_PERIOD_S);
    Usage::missing(UsageState::Pending, reason)
}

fn measured(sample: &Sample, figures: &Figures) -> Usage {
    let cpu_cores = cores(figures[series::CPU_MILLICORES]);
    let base = cpu_cores.map_or_else(pending, |_| Usage { state: UsageState::Measured, ..Usage::default() });
    Usage {
        measured_at: Some(timestamp(sample.at)),
        cpu_cores,
        cpu_wait_cores: cores(figures[series::CPU_WAIT_MILLICORES]),
        memory_bytes: figures[series::MEMORY_BYTES],
        disk_used_bytes: figures[series::DISK_USED_BYTES],
        disk_read_bytes_per_s: figures[series::READ_BYTES_PER_S],
        disk_write_bytes_per_s: figures[series::WRITE_BYTES_PER_S],
        network_receive_bytes_per_s: figures[series::RECEIVE_BYTES_PER_S],
        network_transmit_bytes_per_s: figures[series::TRANSMIT_BYTES_PER_S],
        ..base
    }
}

pub(super) fn cores(millicores: Option<u64>) -> Option<f64> {
    millicores.map(|millicores| millicores as f64 / 1000.0)
}

fn sized(
    usage: Usage,
    cpus: Option<u32>,
    memory_total_bytes: Option<u64>,
    disk_total_bytes: Option<u64>,
) -> Usage {
    let percent = |(cores, cpus): (f64, u32)| (cores * 1000.0 / f64::from(cpus.max(1))).round() / 10.0;
    let cpu_percent = usage.cpu_cores.zip(cpus).map(percent);
    let cpu_wait_percent = usage.cpu_wait_cores.zip(cpus).map(percent);
    Usage { cpu_percent, cpu_wait_percent, cpus, memory_total_bytes, disk_total_bytes, ..usage }
}

//! Samples the resource use of this host and its VMs every few seconds, and ranks the VMs that it finds for the OOM killer.

use std::sync::Arc;
use std::time::Duration;

use holm_api::usage::SAMPLE_PERIOD_S;
use holm_model::disk::DiskOwner;
use holm_model::node::HypervisorKind;
use holm_model::{DiskId, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_base::host::clock;
use holm_node_base::usage::SAMPLER_THREAD;
use holm_node_base::usage::rates::Sample;
use holm_vmm::usage::{Reader, Reading, Readings};
use tokio_util::sync::CancellationToken;

/// A rate needs two samples, so the second one follows sooner.
const FIRST_PERIOD: Duration = Duration::from_secs(1);

/// Takes samples until cancelled, and then saves the history. The samples are taken on a thread, because a disk can hang.
pub async fn run(app: Shared, reader: Reader, stop: CancellationToken) {
    let (shared, cancelled) = (app.clone(), stop.clone());
    let thread = std::thread::Builder::new().name(SAMPLER_THREAD.to_owned());
    if let Err(error) = thread.spawn(move || sample(&shared, reader, &cancelled)) {
        tracing::warn!(%error, "cannot measure usage. Restart holmd to try again");
    }
    stop.cancelled().await;
    app.usage.save().await;
}

fn sample(app: &App, mut reader: Reader, stop: &CancellationToken) {
    let (mut period, mut has_warned) = (FIRST_PERIOD, false);
    while !stop.is_cancelled() {
        let readings = reader.read(&real_vms(app));
        if let Err(error) = rank(app, &readings)
            && !std::mem::replace(&mut has_warned, true)
        {
            tracing::warn!(%error, "cannot make the kernel end VMs in the order of their priorities when memory runs out");
        }
        let boot_ms = clock::boot_ns() / 1_000_000;
        let sample = Sample::new(app.usage.latest().as_deref(), readings, clock::now(), boot_ms);
        app.usage.publish(Arc::new(sample));
        std::thread::sleep(period);
        period = Duration::from_secs(SAMPLE_PERIOD_S);
    }
}

fn rank(app: &App, readings: &Readings) -> std::io::Result<()> {
    let published = app.raft.state();
    let with_priority = |(vm, reading): (&VmId, &Reading)| {
        Some((reading.process?, published.state.vms.get(vm)?.spec.scheduling.priority))
    };
    holm_vmm::oom::rank(&Vec::from_iter(readings.vms.iter().filter_map(with_priority)))
}

/// The VMs of this node with their local volumes. Simulated VMs have nothing to measure.
fn real_vms(app: &App) -> Vec<(VmId, Vec<DiskId>)> {
    let (published, node) = (app.raft.state(), app.raft.node_id());
    let state = &published.state;
    let report = state.nodes.get(&node).and_then(|node| node.report.as_ref());
    if report.is_none_or(|report| report.hypervisor.kind == HypervisorKind::Simulated) {
        return Vec::new();
    }
    let with_volumes = |id: &VmId| {
        let disks = state.local_disks_of(state.vms.get(id)?);
        let volumes = disks.iter().filter(|disk| matches!(disk.owner, DiskOwner::Volume(_)));
        Some((*id, volumes.map(|disk| disk.id).collect()))
    };
    state.vms_by_node.get(&node).into_iter().flatten().filter_map(with_volumes).collect()
}

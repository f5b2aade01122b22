//! One cluster with a thousand VMs, and with ten thousand: what grows, and how fast it is read beside etcd.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use serde_json::json;

use super::etcd::Etcd;
use super::load::{self, Request, Script, Server};
use super::report::{Measurement, Report};
use super::{creates, memory};
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::interrupt;

/// VMs in one request.
pub const BATCH: usize = 100;
/// Longest wait until all VMs run.
const LIMIT: Duration = Duration::from_secs(600);
/// Clients that read at the same time.
const READERS: usize = 8;

/// The measurements at one size of the cluster.
struct Size {
    vms: usize,
    creates: f64,
    placed_ms: f64,
    memory_mib: f64,
    list: f64,
    restart_s: f64,
}

/// Measures a cluster with each number of VMs in `sizes`, and the last beside the first.
///
/// # Errors
/// When a VM does not run, or a read fails.
pub fn measure(
    cluster: &DevCluster,
    parent: &Path,
    sizes: &[usize],
    time: Duration,
    report: &mut Report,
) -> anyhow::Result<()> {
    let mut seen = Vec::new();
    for vms in sizes {
        let before = seen.last().map_or(0, |size: &Size| size.vms);
        let size = at(cluster, before, *vms, time, report)?;
        if seen.is_empty() {
            beside_etcd(cluster, parent, *vms, time, report)?;
        }
        seen.push(size);
    }
    let (Some(first), Some(last)) = (seen.first(), seen.last()) else { return Ok(()) };
    let of = format!("{} VMs / {}", last.vms, first.vms);
    for (what, first, last) in [
        ("creates a second", first.creates, last.creates),
        ("create → placed", first.placed_ms, last.placed_ms),
        ("daemon memory", first.memory_mib, last.memory_mib),
        ("lists of 1,000 VMs a second", first.list, last.list),
        ("restart of a daemon", first.restart_s, last.restart_s),
    ] {
        report.add([Measurement::number(&format!("{what}, {of}"), "×", last / first, "")]);
    }
    Ok(())
}

/// Adds VMs until there are `vms`, and measures the cluster with them.
fn at(
    cluster: &DevCluster,
    before: usize,
    vms: usize,
    time: Duration,
    report: &mut Report,
) -> anyhow::Result<Size> {
    let start = Instant::now();
    let created = fill(cluster, before, vms)?;
    let (run_s, rate) = (start.elapsed().as_secs_f64(), (vms - before) as f64 / created.as_secs_f64());
    report.add([
        Measurement::number(
            &format!("{vms} VMs: creates"),
            "VMs/s",
            rate,
            "acknowledged; one client, count=100",
        ),
        Measurement::number(&format!("{vms} VMs: all run after"), "s", run_s, "simulated guests"),
    ]);
    let placed = creates::one_by_one(cluster, 20)?.remove(0);
    let memory = memory::daemons(cluster, &format!("{vms} VMs"), "target < 250 at 10,000")?.remove(0);
    let list = load::run(&format!("{vms} VMs: lists of 1,000"), "reads/s", readers(cluster, true)?, time)?;
    let one = load::run(&format!("{vms} VMs: reads of one VM"), "reads/s", readers(cluster, false)?, time)?;
    let size = Size {
        vms,
        creates: rate,
        placed_ms: placed.value,
        memory_mib: memory.value,
        list: list.value,
        restart_s: restart(cluster)?,
    };
    let placed = Measurement { name: format!("{vms} VMs: create → placed and committed"), ..placed };
    let restart =
        Measurement::number(&format!("{vms} VMs: a killed daemon is ready again"), "s", size.restart_s, "");
    report.add([placed, memory, list, one, restart]);
    Ok(size)
}

/// Gives each node room for all VMs: no guest runs, so the host's own size is no limit.
pub fn make_room(cluster: &DevCluster) -> anyhow::Result<()> {
    let client = Client::new(&cluster.leader()?.endpoint(), Duration::from_secs(30));
    for node in cluster.nodes()? {
        let room =
            json!({ "inventory": { "VCPU": { "total": 100_000 }, "MEMORY_MB": { "total": 10_000_000 } } });
        client.patch(&format!("/v1/nodes/{}", node.name), &room)?;
    }
    Ok(())
}

/// Adds VMs to the `before` that there are until there are `vms`, and waits until all run. Returns how long the cluster took to accept
/// them.
pub fn fill(cluster: &DevCluster, before: usize, vms: usize) -> anyhow::Result<Duration> {
    let client = Client::new(&cluster.leader()?.endpoint(), Duration::from_secs(30));
    let start = Instant::now();
    for first in (before..vms).step_by(BATCH) {
        interrupt::check()?;
        let vms =
            json!({ "name": format!("vm-{first}"), "flavor": "bench", "image": "guest", "count": BATCH });
        client.post("/v1/vms", &vms)?;
    }
    let created = start.elapsed();
    interrupt::wait_for("all VMs to run", LIMIT, || {
        let metrics = String::from_utf8(client.get_bytes("/metrics")?)?;
        let active = metrics.lines().find_map(|line| line.strip_prefix("holm_vms{status=\"ACTIVE\"} "));
        let active: usize = active.context("no count of VMs")?.parse()?;
        std::thread::sleep(Duration::from_millis(200));
        Ok((active >= vms).then_some(()))
    })?;
    Ok(created)
}

/// Kills a daemon that does not lead, and returns how long its next process takes to be ready.
fn restart(cluster: &DevCluster) -> anyhow::Result<f64> {
    let leader = cluster.leader()?.name;
    let follower = cluster.nodes()?.into_iter().find(|node| node.name != leader).context("one node only")?;
    cluster.kill(&follower)?;
    let start = Instant::now();
    cluster.start_missing()?;
    Ok(start.elapsed().as_secs_f64())
}

/// Clients that read one VM or a list of a thousand, as a quorum confirms it, spread over the nodes.
fn readers(cluster: &DevCluster, all: bool) -> anyhow::Result<Vec<Script>> {
    let nodes = cluster.nodes()?;
    let path = if all { "/v1/vms?limit=1000" } else { "/v1/vms/vm-0-1" };
    let reader = |n: usize| Script {
        server: Server::new(&nodes[n % nodes.len()].endpoint(), cluster.token()),
        requests: vec![Request::get(path)],
    };
    Ok((0..READERS).map(reader).collect())
}

/// Reads the same amount of data from etcd, in the same run.
fn beside_etcd(
    cluster: &DevCluster,
    parent: &Path,
    vms: usize,
    time: Duration,
    report: &mut Report,
) -> anyhow::Result<()> {
    let folder = tempfile::Builder::new().prefix("etcd-").tempdir_in(parent)?;
    let Some(etcd) = Etcd::start(folder.path())? else {
        report.note("etcd is not on PATH, so the reads are not compared with it".to_owned());
        return Ok(());
    };
    let client = Client::new(&cluster.leader()?.endpoint(), Duration::from_secs(30));
    let bytes = client.get_bytes("/v1/vms/vm-0-1")?.len();
    etcd.fill(vms.min(1_000), bytes)?;
    for (what, all) in [("lists of 1,000", true), ("reads of one", false)] {
        let ours = load::run(&format!("Holm, {what}"), "reads/s", readers(cluster, all)?, time)?;
        let theirs = load::run(&format!("etcd, {what}"), "reads/s", etcd.readers(READERS, all), time)?;
        let ratio = Measurement::number(&format!("Holm / etcd, {what}"), "×", ours.value / theirs.value, "");
        let note = format!("{}; values of {bytes} bytes; {}", etcd.version, theirs.note);
        report.add([ours, Measurement { note, ..theirs }, ratio]);
    }
    Ok(())
}

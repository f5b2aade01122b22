//! Replicated writes through the REST API of three daemons, each one log entry, fsynced by a majority
//! before it is acknowledged. Clients are spread over the nodes, so two in three writes are forwarded.

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context;
use serde_json::json;

use super::etcd::Etcd;
use super::load::{self, Request, Script, Server};
use super::report::{Measurement, Report};
use super::{growth, prepare};
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::workspace::Programs;

const CLIENTS: [usize; 3] = [1, 64, 256];
/// Each client updates its own VM.
const VMS: usize = 64;
/// Each round moves the clients on by one node, so a single client meets the leader once, whichever node leads.
const ROUNDS: u32 = 3;

/// The same kind of writes for Holm and for etcd.
struct Workload {
    /// Added to the names of its rows.
    suffix: &'static str,
    clients: &'static [usize],
    /// Runs once on each cluster, before the workload's first round.
    prepare: fn(&Programs, &DevCluster) -> anyhow::Result<()>,
    holm: fn(&DevCluster, Range<usize>) -> anyhow::Result<Vec<Script>>,
    etcd: fn(&Etcd, Range<usize>) -> Vec<Script>,
}

/// Half of the first workload's writes are deletions, which since 0.6.0 also wait for the copies of their audit records.
/// The VMs come last, because they remain in the cluster.
const WORKLOADS: [Workload; 3] = [
    Workload { suffix: "", clients: &CLIENTS, prepare: |_, _| Ok(()), holm: writers, etcd: Etcd::writers },
    Workload {
        suffix: ", updates only",
        clients: &CLIENTS,
        prepare: |_, _| Ok(()),
        holm: updaters,
        etcd: Etcd::updaters,
    },
    Workload {
        suffix: ", updates of VMs",
        clients: &[VMS],
        prepare: create_vms,
        holm: vm_updaters,
        etcd: Etcd::updaters,
    },
];

/// Measures writes of Holm, etcd and the baseline for `time` each, in alternating rounds, so that all meet the machine in the same state.
///
/// # Errors
/// When a write fails.
pub fn measure(
    programs: &Programs,
    cluster: &DevCluster,
    baseline: Option<&Programs>,
    parent: &Path,
    time: Duration,
    report: &mut Report,
) -> anyhow::Result<()> {
    let folder = tempfile::Builder::new().prefix("etcd-").tempdir_in(parent)?;
    let etcd = Etcd::start(folder.path())?;
    if etcd.is_none() {
        report.note("etcd is not on PATH, so the writes are not compared with it".to_owned());
    }
    let earlier_programs = baseline;
    let baseline = baseline.map(|programs| DevCluster::up(programs, parent, 3, "simulated")).transpose()?;
    for (workload, &clients) in WORKLOADS.iter().flat_map(|it| it.clients.iter().map(move |n| (it, n))) {
        if clients == workload.clients[0] {
            (workload.prepare)(programs, cluster)?;
            if let Some((programs, cluster)) = earlier_programs.zip(baseline.as_ref()) {
                (workload.prepare)(programs, cluster).context("the baseline")?;
            }
        }
        let case = format!("{clients} clients{}", workload.suffix);
        let (mut ours, mut theirs, mut earlier) = (Rounds::default(), Rounds::default(), Rounds::default());
        for first in 0..ROUNDS as usize {
            ours.run_holm(cluster, workload, first..first + clients, time / ROUNDS).context("Holm")?;
            if let Some(baseline) = &baseline {
                earlier
                    .run_holm(baseline, workload, first..first + clients, time / ROUNDS)
                    .context("the baseline")?;
            }
            if let Some(etcd) = &etcd {
                theirs
                    .run((workload.etcd)(etcd, first..first + clients), &etcd.pids(), time / ROUNDS)
                    .context("etcd")?;
            }
        }
        let ours = ours.measurement(&format!("Holm, replicated writes, {case}"), time)?;
        let rate = ours.value;
        report.add([ours]);
        if baseline.is_some() {
            let earlier = earlier.measurement(&format!("baseline, replicated writes, {case}"), time)?;
            let name = format!("Holm / baseline, {case}");
            let ratio = Measurement::number(&name, "×", rate / earlier.value, "target ≥ 1");
            report.add([earlier, ratio]);
        }
        if let Some(etcd) = &etcd {
            let theirs = theirs.measurement(&format!("etcd, replicated writes, {case}"), time)?;
            let note = format!("target > 1, then 2; {} through gRPC", etcd.version);
            let ratio = Measurement::number(&format!("Holm / etcd, {case}"), "×", rate / theirs.value, &note);
            report.add([theirs, ratio]);
        }
    }
    baseline.map_or(Ok(()), DevCluster::down)
}

/// The rounds of one cluster under one number of clients.
#[derive(Default)]
struct Rounds {
    latencies_ms: Vec<f64>,
    /// Writes and the servers' processor time, both with the warm-ups.
    writes: usize,
    cpu_s: f64,
}

impl Rounds {
    fn run_holm(
        &mut self,
        cluster: &DevCluster,
        workload: &Workload,
        clients: Range<usize>,
        time: Duration,
    ) -> anyhow::Result<()> {
        let daemons: Vec<i32> = cluster.nodes()?.iter().map(|node| node.process.pid).collect();
        self.run((workload.holm)(cluster, clients)?, &daemons, time)
    }

    fn run(&mut self, writers: Vec<Script>, servers: &[i32], time: Duration) -> anyhow::Result<()> {
        let cpu_s = || servers.iter().map(|pid| load::cpu_s(*pid)).sum::<anyhow::Result<f64>>();
        let before = cpu_s()?;
        let answers = load::answers(writers, time)?;
        self.cpu_s += cpu_s()? - before;
        self.writes += answers.in_warm_up + answers.latencies_ms.len();
        self.latencies_ms.extend(answers.latencies_ms);
        Ok(())
    }

    fn measurement(self, name: &str, time: Duration) -> anyhow::Result<Measurement> {
        let rate = load::rate(name, "writes/s", self.latencies_ms, time)?;
        let cpu_us = self.cpu_s * 1e6 / self.writes as f64;
        Ok(Measurement {
            note: format!("{}; {cpu_us:.0} µs of the servers' processor time a write", rate.note),
            ..rate
        })
    }
}

/// A client for each of `numbers`, which spread them over the nodes.
///
/// # Errors
/// When the cluster's nodes cannot be read.
pub fn writers(cluster: &DevCluster, numbers: Range<usize>) -> anyhow::Result<Vec<Script>> {
    // Writers of an earlier measurement may have ended between creation and deletion.
    static MEASUREMENTS: AtomicU64 = AtomicU64::new(0);
    let measurement = MEASUREMENTS.fetch_add(1, Ordering::Relaxed);
    let nodes = cluster.nodes()?;
    // A flavor is created and deleted in turn: both are writes.
    let writer = |n: usize| {
        let name = format!("load-{measurement}-{n}");
        Script {
            server: Server::new(&nodes[n % nodes.len()].endpoint(), cluster.token()),
            requests: vec![
                Request::post("/v1/flavors", &json!({ "name": name, "vcpus": 1, "memory_mib": 16 })),
                Request::delete(&format!("/v1/flavors/{name}")),
            ],
        }
    };
    Ok(numbers.map(writer).collect())
}

/// As [`writers`], but each client gets a flavor beforehand, and sets an extra spec of it to two values in turn.
fn updaters(cluster: &DevCluster, numbers: Range<usize>) -> anyhow::Result<Vec<Script>> {
    let nodes = cluster.nodes()?;
    let round = format!("{}-{}", numbers.start, numbers.end);
    let updater = |n: usize| -> anyhow::Result<Script> {
        let name = format!("update-{round}-{n}");
        let creation = Script {
            server: Server::new(&nodes[n % nodes.len()].endpoint(), cluster.token()),
            requests: vec![Request::post(
                "/v1/flavors",
                &json!({ "name": name, "vcpus": 1, "memory_mib": 16 }),
            )],
        };
        load::response_sizes(&creation)?;
        let path = format!("/v1/flavors/{name}");
        let update = |value: &str| Request::patch(&path, &json!({ "extra_specs": { "bench": value } }));
        Ok(Script { server: creation.server, requests: vec![update("a"), update("b")] })
    };
    numbers.map(updater).collect()
}

fn create_vms(programs: &Programs, cluster: &DevCluster) -> anyhow::Result<()> {
    growth::make_room(cluster)?;
    prepare(programs, cluster)?;
    growth::fill(cluster, 0, VMS.next_multiple_of(growth::BATCH)).map(drop)
}

/// Each client sets the description of a running VM to two values in turn.
fn vm_updaters(cluster: &DevCluster, numbers: Range<usize>) -> anyhow::Result<Vec<Script>> {
    let nodes = cluster.nodes()?;
    let vms = Client::new(&cluster.leader()?.endpoint(), Duration::from_secs(30)).get("/v1/vms")?;
    let updater = |n: usize| {
        let name = vms["items"][n % VMS]["name"].as_str().context("a VM is missing from the list")?;
        let update = |text: &str| Request::patch(&format!("/v1/vms/{name}"), &json!({ "description": text }));
        let server = Server::new(&nodes[n % nodes.len()].endpoint(), cluster.token());
        Ok(Script { server, requests: vec![update("a"), update("b")] })
    };
    numbers.map(updater).collect()
}

//! Costs of an idle daemon: processor time, wake-ups, bytes written and log entries. A baseline runs at the same time.

mod meter;

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use nix::sched::{CloneFlags, unshare};

use self::meter::{Count, Meter};
use super::report::{Measurement, Report};
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::workspace::Programs;
use crate::{interrupt, process};

/// A cluster whose log has not grown for this long has ended its elections and first reports.
const QUIET: Duration = Duration::from_secs(10);
/// Longest wait for a quiet log.
const SETTLING: Duration = Duration::from_secs(120);
const TIMEOUT: Duration = Duration::from_secs(5);
const SAMPLE_PERIOD: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
struct Site {
    name: &'static str,
    nodes: u16,
    vms: usize,
    /// Whether it has Cloud Hypervisor and networks.
    is_real: bool,
}

const SITES: [Site; 5] = [
    Site { name: "3 nodes", nodes: 3, vms: 0, is_real: false },
    Site { name: "3 nodes, 5 VMs", nodes: 3, vms: 5, is_real: false },
    Site { name: "1 node", nodes: 1, vms: 0, is_real: false },
    Site { name: "1 node, 3 VMs", nodes: 1, vms: 3, is_real: false },
    Site { name: "1 node, 3 guests on a network", nodes: 1, vms: 3, is_real: true },
];

/// A name, a unit and a counter.
type Figure = (&'static str, &'static str, fn(&Count) -> f64);

const FIGURES: [Figure; 4] = [
    ("processor time", "ms/min", |count| count.cpu_ms),
    ("wake-ups", "/min", |count| count.wake_ups),
    ("context switches", "/min", |count| count.switches),
    ("written to disk", "KiB/min", |count| count.written_kib),
];

/// Counts the work of each kind of site within `time`, without any request.
///
/// # Errors
/// When a daemon has ended, or its counters cannot be read.
pub fn measure(
    programs: &Programs,
    baseline: Option<&Programs>,
    parent: &Path,
    time: Duration,
    has_real_guests: bool,
    report: &mut Report,
) -> anyhow::Result<()> {
    let can_be_real = has_real_guests && nix::unistd::geteuid().is_root();
    for site in SITES {
        if site.is_real && !can_be_real {
            report.note(format!("idle, {}: not measured without root and real guests", site.name));
            continue;
        }
        // Each build has a thread, which can enter its own network namespace.
        let (ours, earlier) = thread::scope(|scope| {
            let earlier = baseline.map(|it| scope.spawn(move || site.measure(it, parent, time)));
            let ours = scope.spawn(move || site.measure(programs, parent, time));
            (ours.join(), earlier.map(thread::ScopedJoinHandle::join).transpose())
        });
        let mut ours = ours.map_err(|_| anyhow!("the thread panicked"))??;
        let earlier = earlier.map_err(|_| anyhow!("the baseline's thread panicked"))?.transpose()?;
        for (ours, earlier) in ours.iter_mut().zip(earlier.unwrap_or_default()) {
            ours.note = if earlier.value > 0.0 {
                format!("baseline {:.0}, ratio {:.2}", earlier.value, ours.value / earlier.value)
            } else {
                "baseline 0".to_owned()
            };
        }
        report.add(ours);
    }
    Ok(())
}

impl Site {
    fn start(self, programs: &Programs, parent: &Path) -> anyhow::Result<DevCluster> {
        let cluster = if self.is_real {
            unshare(CloneFlags::CLONE_NEWNET).context("cannot make a network namespace")?;
            process::capture(Command::new("ip").args(["link", "set", "lo", "up"]))?;
            let cluster = DevCluster::up_with_networks(programs, parent, self.nodes, "cloud-hypervisor")?;
            process::capture(&mut cluster.holm(&[
                "network",
                "create",
                "idle",
                "--subnet",
                "10.9.0.0/24",
            ])?)?;
            cluster
        } else {
            DevCluster::up(programs, parent, self.nodes, "simulated")?
        };
        super::prepare(programs, &cluster)?;
        for number in 0..self.vms {
            let name = format!("idle-{number}");
            let mut create =
                cluster.holm(&["vm", "create", &name, "--flavor", "bench", "--image", "guest"])?;
            process::capture(create.args(self.is_real.then_some("--network=idle")))?;
        }
        Ok(cluster)
    }

    fn measure(self, programs: &Programs, parent: &Path, time: Duration) -> anyhow::Result<Vec<Measurement>> {
        let cluster = self.start(programs, parent)?;
        let (leader, mut nodes) = (cluster.leader()?, cluster.nodes()?);
        nodes.sort_by_key(|node| node.name != leader.name);
        let client = Client::new(&leader.endpoint(), TIMEOUT);
        let first_index = quiet_index(&client)?;
        let mut meters =
            nodes.iter().map(|it| Meter::new(it.process.pid)).collect::<anyhow::Result<Vec<_>>>()?;
        let mut read = || meters.iter_mut().map(Meter::read).collect::<anyhow::Result<Vec<Count>>>();
        let (before, begun) = (read()?, Instant::now());
        let mut after = before.clone();
        while begun.elapsed() < time {
            interrupt::check()?;
            thread::sleep(SAMPLE_PERIOD);
            after = read()?;
        }
        let minutes = begun.elapsed().as_secs_f64() / 60.0;
        ensure!(cluster.leader()?.name == leader.name, "the leader of an idle cluster has changed");
        let entries = last_index(&client)?.saturating_sub(first_index) as f64 / minutes;
        cluster.down()?;

        let name = format!("idle, {}", self.name);
        let mut rows =
            vec![Measurement::number(&format!("{name}: log entries"), "/min", entries, "target 0")];
        let roles = [("leader", 0..1), ("follower", 1..nodes.len())];
        for (role, members) in roles.into_iter().filter(|(_, members)| !members.is_empty()) {
            for (figure, unit, of) in FIGURES {
                let sum: f64 = members.clone().map(|at| of(&after[at]) - of(&before[at])).sum();
                let mean = sum / members.len() as f64 / minutes;
                rows.push(Measurement::number(&format!("{name}, {role}: {figure}"), unit, mean, ""));
            }
        }
        Ok(rows)
    }
}

/// Waits until the log has stopped growing, and returns its last index.
fn quiet_index(client: &Client) -> anyhow::Result<u64> {
    let started = Instant::now();
    let (mut last, mut grown_at) = (last_index(client)?, started);
    while grown_at.elapsed() < QUIET {
        ensure!(
            started.elapsed() < SETTLING,
            "the log of an idle cluster still grows after {} s",
            SETTLING.as_secs()
        );
        thread::sleep(SAMPLE_PERIOD);
        let now = last_index(client)?;
        if now != last {
            (last, grown_at) = (now, Instant::now());
        }
    }
    Ok(last)
}

fn last_index(client: &Client) -> anyhow::Result<u64> {
    let metrics = String::from_utf8(client.get_bytes("/metrics")?)?;
    let index = metrics.lines().find_map(|line| line.strip_prefix("holm_raft_last_log_index "));
    Ok(index.context("the metrics have no log index")?.parse()?)
}

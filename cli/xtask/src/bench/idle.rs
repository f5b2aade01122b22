//! Costs of an idle cluster: log entries, bytes written and processor time of each node.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};

use super::load;
use super::report::{Measurement, Sample};
use crate::client::Client;
use crate::dev_cluster::{DevCluster, DevNode};

/// A cluster whose log has not grown for this long has ended its elections and first reports.
const QUIET: Duration = Duration::from_secs(10);
/// Longest wait for a quiet log.
const SETTLING: Duration = Duration::from_secs(120);
const TIMEOUT: Duration = Duration::from_secs(5);

/// Values that the kernel and the node have counted for a daemon so far.
struct Count {
    entries: f64,
    written_kib: f64,
    cpu_s: f64,
}

/// Counts what the cluster does within `time`, without any request.
///
/// # Errors
/// When a daemon has ended, or its counters cannot be read.
pub fn measure(cluster: &DevCluster, time: Duration) -> anyhow::Result<Vec<Measurement>> {
    let nodes = cluster.nodes()?;
    let counts = || nodes.iter().map(count).collect::<anyhow::Result<Vec<Count>>>();
    let entries = || anyhow::Ok(counts()?.iter().map(|count| count.entries).collect::<Vec<f64>>());
    let started = Instant::now();
    let (mut last, mut grown_at) = (entries()?, started);
    while grown_at.elapsed() < QUIET {
        if started.elapsed() > SETTLING {
            bail!("the log of a cluster that nobody uses still grows after {} s", SETTLING.as_secs());
        }
        thread::sleep(Duration::from_millis(500));
        let now = entries()?;
        if now != last {
            (last, grown_at) = (now, Instant::now());
        }
    }
    let (before, begun) = (counts()?, Instant::now());
    thread::sleep(time);
    let (after, minutes) = (counts()?, begun.elapsed().as_secs_f64() / 60.0);
    let grown = |of: fn(&Count) -> f64| {
        let each = before.iter().zip(&after).map(|(before, after)| (of(after) - of(before)) / minutes);
        Sample::new(each.collect()).context("no daemons")
    };
    let cpu = grown(|count| count.cpu_s)?;
    let note = format!("a minute and node; the busiest (the leader) {:.2} s", cpu.at(1.0));
    Ok(vec![
        Measurement::spread("idle: log entries", "/min", &grown(|count| count.entries)?, "target 0"),
        Measurement::spread("idle: written to disk", "KiB/min", &grown(|count| count.written_kib)?, ""),
        Measurement::spread("idle: processor time", "s/min", &cpu, &note),
    ])
}

fn count(node: &DevNode) -> anyhow::Result<Count> {
    let process = procfs::process::Process::new(node.process.pid).context("the daemon has ended")?;
    let written = process.io().context("cannot read what the daemon wrote")?.write_bytes;
    let metrics = Client::new(&node.endpoint(), TIMEOUT).get_bytes("/metrics")?;
    let metrics = String::from_utf8(metrics)?;
    let entries = metrics
        .lines()
        .find_map(|line| line.strip_prefix("holm_raft_last_log_index "))
        .context("no index")?;
    Ok(Count {
        entries: entries.parse()?,
        written_kib: written as f64 / 1024.0,
        cpu_s: load::cpu_s(node.process.pid)?,
    })
}

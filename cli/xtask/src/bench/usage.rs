//! The cost of usage data: the processor time for collecting it, and the disk writes of its history.

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context;

use super::report::{Measurement, Report};
use super::{growth, load};
use crate::dev_cluster::DevCluster;
use crate::{interrupt, process};

const VMS: usize = 200;
const LIMIT: Duration = Duration::from_secs(120);
/// The interval at which `holm vm top` sends its request.
const TOP_PERIOD: Duration = Duration::from_secs(5);

/// Runs the daemon's example that simulates a month.
///
/// # Errors
/// When the example fails.
pub fn history(example: &Path, parent: &Path, quick: bool, report: &mut Report) -> anyhow::Result<()> {
    for vms in [0, 20, VMS] {
        let mut example = Command::new(example);
        example.arg(parent).arg(vms.to_string()).arg(if quick { "3" } else { "35" });
        for line in process::capture(&mut example)?.lines() {
            report.add([serde_json::from_str(line).with_context(|| format!("not a measurement: {line}"))?]);
        }
    }
    Ok(())
}

/// Measures the processor time of the threads that collect the usage of real guests, and that of their whole daemon.
///
/// # Errors
/// When a guest does not start, or its usage is not measured.
pub fn collection(cluster: &DevCluster, time: Duration) -> anyhow::Result<Vec<Measurement>> {
    let node = cluster.leader()?;
    let client = cluster.client(&node, LIMIT);
    let top = || client.get("/v1/usage/vms?limit=1000");
    growth::fill(cluster, 0, VMS)?;
    interrupt::wait_for("the usage of all VMs", LIMIT, || {
        let list = top()?;
        let measured =
            list["items"].as_array().into_iter().flatten().filter(|vm| vm["usage"]["state"] == "measured");
        Ok((measured.count() >= VMS).then_some(()))
    })?;
    let pid = node.process.pid;
    let (threads_s, daemon_s, begun) = (usage_cpu_s(pid)?, load::cpu_s(pid)?, Instant::now());
    while begun.elapsed() < time {
        interrupt::check()?;
        top()?;
        thread::sleep(TOP_PERIOD);
    }
    let share = |name: &str, cpu_s: f64, note: &str| {
        let percent = cpu_s / begun.elapsed().as_secs_f64() * 100.0;
        Measurement::number(&format!("200 real guests: {name}"), "% of a core", percent, note)
    };
    Ok(vec![
        share("collecting usage", usage_cpu_s(pid)? - threads_s, "target < 2"),
        share(
            "whole daemon",
            load::cpu_s(pid)? - daemon_s,
            "includes Raft, the supervision of the guests and `holm vm top`",
        ),
    ])
}

/// The processor time of the daemon's threads that sample usage and store its history.
fn usage_cpu_s(pid: i32) -> anyhow::Result<f64> {
    let threads = procfs::process::Process::new(pid)?.tasks()?.filter_map(|thread| thread.ok()?.stat().ok());
    let of_usage = threads.filter(|stat| stat.comm.starts_with("usage ") || stat.comm.starts_with("sled-io"));
    let ticks: Vec<u64> = of_usage.map(|stat| stat.utime + stat.stime).collect();
    anyhow::ensure!(!ticks.is_empty(), "the daemon has no threads for usage");
    Ok(ticks.iter().sum::<u64>() as f64 / procfs::ticks_per_second() as f64)
}

//! The IP bytes between a top and an idle cell with five VMs. Both are closed and have three nodes.
//!
//! Each pair has its own network namespace, in which nftables counts the packets to and from the top's API ports.

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use holm_harness::netns::Network;
use nix::sched::{CloneFlags, unshare};

use super::report::{Measurement, Report};
use super::{prepare, tls};
use crate::dev_cluster::DevCluster;
use crate::interrupt::wait_for;
use crate::process::capture;
use crate::workspace::Programs;

/// Also the duration of the count, which therefore covers one round of heartbeats.
const LONG_INTERVAL: Duration = Duration::from_secs(120);
/// A cell closes its surplus connections after a minute.
const SETTLING: Duration = Duration::from_secs(80);
const PATIENCE: Duration = Duration::from_secs(60);
const MONTH_S: f64 = 30.0 * 24.0 * 3_600.0;
const VMS: u64 = 5;

/// Measures the default, the long interval and the baseline at the same time.
///
/// # Errors
/// When a cluster does not start, or the top misses its cell.
pub fn measure(
    programs: &Programs,
    baseline: Option<&Programs>,
    parent: &Path,
    report: &mut Report,
) -> anyhow::Result<()> {
    if let Some(reason) = Network::missing() {
        report.note(format!("`link` is not measured: {reason}"));
        return Ok(());
    }
    let mut cases = vec![
        ("idle link", programs, None, "target < 130"),
        ("idle link, interval of 2 minutes", programs, Some(LONG_INTERVAL), "target < 15"),
    ];
    cases.extend(baseline.map(|it| ("idle link, baseline", it, None, "")));
    let rows = thread::scope(|scope| {
        let mut threads = Vec::new();
        for (name, programs, interval, note) in cases {
            threads.push(scope.spawn(move || {
                let megabytes = megabytes_per_month(programs, parent, interval).context(name)?;
                anyhow::Ok(Measurement::number(name, "MB/month", megabytes, note))
            }));
        }
        let rows = threads.into_iter().map(|it| it.join().map_err(|_| anyhow!("the thread panicked"))?);
        rows.collect::<anyhow::Result<Vec<Measurement>>>()
    })?;
    let mut ratios = Vec::new();
    if let [default, long, baseline] = &rows[..] {
        for row in [default, long] {
            ratios.push(Measurement::number(
                &format!("{} / baseline", row.name),
                "%",
                100.0 * row.value / baseline.value,
                "",
            ));
        }
    }
    report.add(rows);
    report.add(ratios);
    Ok(())
}

/// Moves the calling thread into a new network namespace.
fn megabytes_per_month(
    programs: &Programs,
    parent: &Path,
    interval: Option<Duration>,
) -> anyhow::Result<f64> {
    unshare(CloneFlags::CLONE_NEWNET).context("cannot create a network namespace")?;
    // Each packet then has its own headers, as on a cable.
    capture(Command::new("ip").args(["link", "set", "lo", "up", "mtu", "1500", "gso_max_segs", "1"]))?;
    let mut top = DevCluster::up(programs, parent, 3, "simulated")?;
    let mut cell = DevCluster::up(programs, parent, 3, "simulated")?;
    prepare(programs, &cell)?;
    holm(&cell, &format!("vm create till --image guest --flavor bench --count {VMS}"))?;
    if let Some(interval) = interval {
        holm(&cell, &format!("cluster link --interval {}s", interval.as_secs()))?;
    }
    tls::close(&mut top)?;
    tls::close(&mut cell)?;
    let token = holm(&top, "cell token create")?;
    holm(&cell, &format!("cell join {} --name shop", token.trim()))?;
    let nodes = top.nodes()?;
    let shown = || top.client(&nodes[0], PATIENCE).get("/v1/cells/shop");
    let before = wait_for("the cell's report", PATIENCE, || {
        Ok(Some(shown()?).filter(|it| it["up"] == true && it["vms"] == VMS))
    })?;
    idle(SETTLING)?;

    let ports: Vec<_> = nodes.iter().filter_map(|node| node.api.rsplit(':').next()).collect();
    let bytes = count_bytes(&ports.join(", "))?;
    ensure!(shown()?["up_changed_at"] == before["up_changed_at"], "the top has missed its cell");
    cell.down()?;
    top.down()?;
    Ok(bytes / LONG_INTERVAL.as_secs_f64() * MONTH_S / 1e6)
}

fn count_bytes(ports: &str) -> anyhow::Result<f64> {
    let nft = |commands: &str| capture(Command::new("nft").arg(commands));
    nft(&format!(
        "add table ip bench; add counter ip bench traffic; add chain ip bench arriving {{ type filter hook input priority 0; }}; \
         add rule ip bench arriving tcp dport {{ {ports} }} counter name traffic; \
         add rule ip bench arriving tcp sport {{ {ports} }} counter name traffic"
    ))?;
    idle(LONG_INTERVAL)?;
    let listed = nft("list counter ip bench traffic")?;
    Ok(listed
        .split_whitespace()
        .skip_while(|word| *word != "bytes")
        .nth(1)
        .context("nft has listed no bytes")?
        .parse()?)
}

fn holm(cluster: &DevCluster, words: &str) -> anyhow::Result<String> {
    capture(&mut cluster.holm(&words.split(' ').collect::<Vec<_>>())?)
}

/// Sleeps, but ends on Ctrl-C.
fn idle(time: Duration) -> anyhow::Result<()> {
    let end = Instant::now() + time;
    wait_for("the end of the idle time", time + PATIENCE, || Ok((Instant::now() >= end).then_some(())))
}

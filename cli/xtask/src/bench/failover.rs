//! Kills the leader repeatedly, and measures the time until writes are acknowledged again.

use std::path::Path;

use anyhow::Context;

use super::etcd::Etcd;
use super::report::{Measurement, Report, Sample};
use crate::dev_cluster::DevCluster;
use crate::probe;

/// Kills the leader `kills` times; each one is back before the next is killed. Does the same with etcd, whose data is in `parent`.
///
/// # Errors
/// When writes are not acknowledged again, or a daemon does not start.
pub fn measure(cluster: &DevCluster, parent: &Path, kills: usize, report: &mut Report) -> anyhow::Result<()> {
    let mut ms = Vec::new();
    for kill in 0..kills {
        let leader = cluster.leader()?;
        let others = cluster.nodes()?.into_iter().filter(|node| node.name != leader.name);
        let endpoints: Vec<String> = others.map(|node| node.endpoint()).collect();
        let name = format!("kill-{kill}");
        let unavailable = probe::unavailability(&name, &endpoints, || cluster.kill(&leader))?;
        ms.push(unavailable.as_secs_f64() * 1e3);
        cluster.start_missing()?;
    }
    let sample = Sample::new(ms).context("no kills")?;
    let note = format!("target p50 < 2000, p99 < 4000; {kills} kills");
    report.add([Measurement::spread("leader killed → writes acknowledged", "ms", &sample, &note)]);

    let folder = tempfile::Builder::new().prefix("etcd-").tempdir_in(parent)?;
    let Some(mut etcd) = Etcd::start(folder.path())? else {
        report.note("etcd is not on PATH, so the loss of a leader is not compared with it".to_owned());
        return Ok(());
    };
    let theirs =
        (0..kills).map(|_| Ok(etcd.kill_leader()?.as_secs_f64() * 1e3)).collect::<anyhow::Result<_>>()?;
    let theirs = Sample::new(theirs).context("no kills")?;
    let note = format!(
        "Holm takes {:.2} times as long, target < 1; {}",
        sample.at(0.5) / theirs.at(0.5),
        etcd.version
    );
    report.add([Measurement::spread("etcd: leader killed → writes acknowledged", "ms", &theirs, &note)]);
    Ok(())
}

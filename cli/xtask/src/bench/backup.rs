//! A backup of a cluster with many VMs: how long it takes to save, to check and to restore, and how large it is.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use holm_harness::address;

use super::growth;
use super::report::{Measurement, Report};
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::interrupt::wait_for;
use crate::process::{Running, capture};
use crate::workspace::Programs;

/// Longest wait for the restored cluster to answer.
const START: Duration = Duration::from_secs(120);

/// Measures a cluster with so many VMs.
///
/// # Errors
/// When the backup cannot be saved or restored, or the restored cluster lacks a VM.
pub fn measure(
    programs: &Programs,
    cluster: &DevCluster,
    vms: usize,
    report: &mut Report,
) -> anyhow::Result<()> {
    growth::fill(cluster, 0, vms)?;
    let file = cluster.scratch().join("cluster.holm");
    let mut took = |what: &str, note: &str, command: &mut Command| {
        let start = Instant::now();
        capture(command.env("HOLM_BACKUP_PASSPHRASE", "a passphrase"))?;
        let seconds = start.elapsed().as_secs_f64();
        report.add([Measurement::number(&format!("{vms} VMs: {what}"), "s", seconds, note)]);
        anyhow::Ok(())
    };
    took("backup", "`holm cluster backup`", cluster.holm(&["cluster", "backup"])?.arg(&file))?;
    took("check of the backup", "", cluster.holm(&["cluster", "backup", "verify"])?.arg(&file))?;
    let (addresses, dir) = (address::pick(1)?[0], cluster.scratch().join("restored"));
    let mut init = Command::new(&programs.holmd);
    init.args(["init", "--insecure", "--name", "restored", "--restore"])
        .arg(&file)
        .arg("--data-dir")
        .arg(&dir);
    init.args(["--peer-listen", &addresses.peer.to_string(), "--api-listen", &addresses.api.to_string()]);
    took("restore", "`holmd init --restore`", &mut init)?;

    let start = Instant::now();
    let mut run = Command::new(&programs.holmd);
    run.args(["run", "--hypervisor", "simulated", "--networks", "false", "--log", "error", "--data-dir"])
        .arg(&dir);
    let _daemon = Running::start(run.arg("--run-dir").arg(dir.join("run")))?;
    let client = Client::new(&format!("http://{}", addresses.api), Duration::from_secs(30));
    let last = wait_for("the restored cluster", START, || Ok(client.get("/v1/vms?limit=1000").ok()))?;
    let seconds = start.elapsed().as_secs_f64();
    ensure!(last["items"].as_array().context("no list")?.len() == vms.min(1_000), "VMs are missing");
    let size = std::fs::metadata(&file)?.len() as f64 / 1024.0 / 1024.0;
    report.add([
        Measurement::number(
            &format!("{vms} VMs: first start after the restore"),
            "s",
            seconds,
            "until it lists VMs",
        ),
        Measurement::number(&format!("{vms} VMs: size of the backup"), "MiB", size, "encrypted"),
    ]);
    Ok(())
}

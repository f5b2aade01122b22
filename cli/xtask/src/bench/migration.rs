//! Migrations of a 20 GiB disk that holds 2 GiB, between the daemons of a closed cluster.

mod tar_pipe;

use std::fs::OpenOptions;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use holm_harness::disk::{Disk, FileSystem};
use serde_json::{Value, json};

use self::tar_pipe::TarPipe;
use super::disks::{self, DATA_BYTES, FILE_SYSTEM_BYTES, LIMIT, elapsed_ms, until};
use super::report::{Measurement, Report, Sample};
use super::tls;
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::interrupt;
use crate::workspace::Programs;

const NODES: u16 = 3;
const EXTENTS: u64 = 1_000;
const WRITE_INTERVAL: Duration = Duration::from_millis(10);
const VM: &str = "/v1/vms/moving";

#[derive(Clone, Copy)]
struct Work {
    data_bytes: u64,
    rounds: usize,
}

/// Measures with files that are kept in `parent`.
///
/// # Errors
/// When a migration fails.
pub fn measure(
    programs: &Programs,
    stand_in: &Path,
    parent: &Path,
    quick: bool,
    report: &mut Report,
) -> anyhow::Result<()> {
    let work = if quick {
        Work { data_bytes: 128 << 20, rounds: 1 }
    } else {
        Work { data_bytes: DATA_BYTES, rounds: 5 }
    };
    match TarPipe::missing() {
        Some(program) => report.note(format!("no cold migration: `{program}` is not installed")),
        None => cold(programs, parent, work, report)?,
    }
    match FileSystem::Xfs.missing() {
        Some(reason) => report.note(format!("no live migration on XFS: {reason}")),
        None => live(programs, stand_in, parent, work, report)?,
    }
    Ok(())
}

fn cold(programs: &Programs, parent: &Path, work: Work, report: &mut Report) -> anyhow::Result<()> {
    eprintln!("a closed cluster, hypervisor simulated");
    let site = Site::new(programs, DevCluster::up(programs, parent, NODES, "simulated")?, work)?;
    site.client.post(&format!("{VM}/stop"), &json!({ "force": true }))?;
    until(&site.client, VM, "status", "SHUTOFF")?;
    let pipe = TarPipe::new(site.cluster.scratch())?;
    let rate = |took_ms: f64| (work.data_bytes >> 20) as f64 / took_ms * 1e3;
    let (mut tar, mut holm) = (Vec::new(), Vec::new());
    for _ in 0..work.rounds {
        nix::unistd::sync();
        tar.push(rate(pipe.copy(&site.disk()?)?));
        nix::unistd::sync();
        holm.push(rate(site.migrate(&json!({ "cold": true }))?.0));
    }
    let (tar, holm) = (Sample::new(tar).context("no rounds")?, Sample::new(holm).context("no rounds")?);
    let data = format!("{} MiB of data", work.data_bytes >> 20);
    report.add([
        Measurement::spread("tar --sparse through TLS, and sync", "MiB/s", &tar, &data),
        Measurement::spread("cold migration", "MiB/s", &holm, &data),
        Measurement::number("cold migration / tar", "×", holm.at(0.5) / tar.at(0.5), "target ≥ 0.8"),
    ]);
    site.cluster.down()
}

fn live(
    programs: &Programs,
    stand_in: &Path,
    parent: &Path,
    work: Work,
    report: &mut Report,
) -> anyhow::Result<()> {
    eprintln!("a closed cluster on XFS, with a stand-in for Cloud Hypervisor");
    let folder = tempfile::tempdir_in(parent)?;
    // The sockets of the VMs are below the mount point, so its path must be short.
    let mount = tempfile::tempdir()?;
    let disk =
        Disk::with(FileSystem::Xfs, FILE_SYSTEM_BYTES, folder.path().join("disk"), mount.path().join("m"))?;
    let site = Site::new(
        programs,
        DevCluster::up_with_stand_in(programs, disk.mount_point(), NODES, stand_in)?,
        work,
    )?;
    let pause_ms = |_| {
        nix::unistd::sync();
        let (_, operation) = while_writing(&site.disk()?, &site.data, || site.migrate(&json!({})))?;
        let pause_ms = operation["details"]["pause_ms"].as_str().and_then(|text| text.parse().ok());
        pause_ms.with_context(|| format!("the operation has no pause: {operation}"))
    };
    let pauses =
        Sample::new((0..work.rounds).map(pause_ms).collect::<anyhow::Result<_>>()?).context("no rounds")?;
    let note = format!("target < 200; stand-in VMM, {} MiB of data, 100 writes/s", work.data_bytes >> 20);
    report.add([Measurement::spread("XFS: Holm's share of a live migration's pause", "ms", &pauses, &note)]);
    site.cluster.down()
}

/// A closed cluster with one VM.
struct Site {
    cluster: DevCluster,
    client: Client,
    /// The ranges of the VM's disk that have data.
    data: Vec<Range<u64>>,
}

impl Site {
    fn new(programs: &Programs, mut cluster: DevCluster, work: Work) -> anyhow::Result<Self> {
        super::prepare(programs, &cluster)?;
        let leader = cluster.leader()?;
        tls::close(&mut cluster)?;
        let mut site = Self { client: cluster.client(&leader, LIMIT).patient(), cluster, data: Vec::new() };
        site.client.post("/v1/vms", &disks::creation("moving"))?;
        until(&site.client, VM, "status", "ACTIVE")?;
        site.data = disks::fill(&site.disk()?, work.data_bytes, EXTENTS)?;
        Ok(site)
    }

    /// The root disk on the VM's present node.
    fn disk(&self) -> anyhow::Result<PathBuf> {
        let vm = self.client.get(VM)?;
        let node = self.cluster.nodes()?.into_iter().find(|node| vm["node"] == node.name.as_str());
        let vms = node.context("the VM has no node")?.data_dir.join("vms");
        Ok(vms.join(vm["id"].as_str().context("the VM has no id")?).join("root.img"))
    }

    /// Returns the milliseconds from the request until the operation has succeeded, and the operation.
    fn migrate(&self, request: &Value) -> anyhow::Result<(f64, Value)> {
        let (old_disk, start) = (self.disk()?, Instant::now());
        let begun = self.client.post(&format!("{VM}/migrate"), request)?;
        let id = begun["id"].as_str().context("the operation has no id")?;
        let operation = until(&self.client, &format!("/v1/operations/{id}"), "state", "succeeded")?;
        let took_ms = elapsed_ms(start);
        let data_bytes: u64 = self.data.iter().map(|range| range.end - range.start).sum();
        ensure!(self.disk()?.metadata()?.blocks() * 512 >= data_bytes, "the migrated disk lacks data");
        interrupt::wait_for(
            "the deletion of the old disk",
            LIMIT,
            || Ok((!old_disk.exists()).then_some(())),
        )?;
        Ok((took_ms, operation))
    }
}

/// Runs `work` while a thread overwrites scattered blocks in `data`. Unlike a guest, the thread continues during the pause.
fn while_writing<T>(
    disk: &Path,
    data: &[Range<u64>],
    work: impl FnOnce() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let disk = OpenOptions::new().write(true).open(disk)?;
    let (running, ended) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        let writer = scope.spawn(move || {
            let (mut due, mut random) = (Instant::now(), 1_u64);
            while ended.recv_timeout(due.saturating_duration_since(Instant::now()))
                == Err(RecvTimeoutError::Timeout)
            {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let range = &data[(random >> 48) as usize % data.len()];
                let block = (random >> 24) % ((range.end - range.start) / 4096);
                disk.write_all_at(&[random as u8 | 1; 4096], range.start + block * 4096)?;
                due += WRITE_INTERVAL;
            }
            anyhow::Ok(())
        });
        let outcome = work();
        drop(running);
        writer.join().ok().context("the writer has panicked")?.and(outcome)
    })
}

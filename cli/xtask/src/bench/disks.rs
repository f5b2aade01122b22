//! Snapshots and clones of a 20 GiB disk that holds 2 GiB, through a daemon whose data is on a loop device.

use std::fs::{self, OpenOptions};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use holm_harness::disk::{Disk, FileSystem};
use serde_json::{Value, json};

use super::report::{Measurement, Report, Sample};
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::workspace::Programs;
use crate::{interrupt, process};

const DISK_GIB: u64 = 20;
pub const DATA_BYTES: u64 = 2 << 30;
/// The sparse file system has capacity for a VM, its snapshot and its clone at their full sizes.
pub const FILE_SYSTEM_BYTES: u64 = 128 << 30;
const ROUNDS: usize = 3;
pub const LIMIT: Duration = Duration::from_secs(600);

/// Measures on XFS and on ext4, whose files are kept in `parent`.
///
/// # Errors
/// When a snapshot or a clone fails.
pub fn measure(
    programs: &Programs,
    parent: &Path,
    hypervisor: &'static str,
    report: &mut Report,
) -> anyhow::Result<()> {
    for file_system in [FileSystem::Xfs, FileSystem::Ext4] {
        if let Some(reason) = file_system.missing() {
            report.note(format!("no disks on {file_system:?}: {reason}"));
            continue;
        }
        eprintln!("one daemon on {file_system:?}, hypervisor {hypervisor}");
        let folder = tempfile::tempdir_in(parent)?;
        let disk =
            Disk::with(file_system, FILE_SYSTEM_BYTES, folder.path().join("disk"), folder.path().join("m"))?;
        let cluster = DevCluster::up(programs, disk.mount_point(), 1, hypervisor)?;
        super::prepare(programs, &cluster)?;
        let node = cluster.leader()?;
        let site = Site {
            client: Client::new(&node.endpoint(), LIMIT),
            vms: node.data_dir.join("vms"),
            copy: cluster.scratch().join("copy"),
        };
        if file_system == FileSystem::Xfs {
            site.reflinks(1_000, "target < 100", report)?;
            site.reflinks(50_000, "", report)?;
        } else {
            site.copies(report)?;
        }
        cluster.down()?;
    }
    Ok(())
}

struct Site {
    client: Client,
    /// The daemon's directory of VMs.
    vms: PathBuf,
    /// The target of `cp`.
    copy: PathBuf,
}

impl Site {
    fn reflinks(&self, extents: u64, pause_target: &str, report: &mut Report) -> anyhow::Result<()> {
        let disk = self.source(extents)?;
        let pause = rounds(&|| Ok(self.snapshot()?.1))?;
        let cp = rounds(&|| self.run("cp --reflink=always \"$0\" \"$1\"", &disk))?;
        let create = rounds(&|| self.time_to_active("/v1/vms", &creation("new")))?;
        let clone = rounds(&|| self.time_to_active("/v1/vms/source/clone", &json!({ "name": "new" })))?;
        let budget =
            format!("target ≤ {:.0}: one create and twice `cp --reflink`", create.at(0.5) + 2.0 * cp.at(0.5));
        let line = |name: &str, sample: &Sample, note: &str| {
            Measurement::spread(&format!("XFS, {extents} extents: {name}"), "ms", sample, note)
        };
        report.add([
            line("pause for a snapshot", &pause, pause_target),
            line("cp --reflink", &cp, ""),
            line("create → ACTIVE", &create, ""),
            line("clone → ACTIVE", &clone, &budget),
        ]);
        self.delete("/v1/vms/source")
    }

    fn copies(&self, report: &mut Report) -> anyhow::Result<()> {
        let disk = self.source(1_000)?;
        let cp = rounds(&|| self.run("cp --sparse=always \"$0\" \"$1\" && sync", &disk))?;
        let idle = rounds(&|| Ok(self.snapshot()?.0))?;
        let writing = rounds(&|| {
            // After a recent write, the whole disk is read again during the pause.
            OpenOptions::new().write(true).open(&disk)?.write_all_at(b"written", 0)?;
            Ok(self.snapshot()?.0)
        })?;
        self.client.post("/v1/vms/source/stop", &json!({ "force": true }))?;
        until(&self.client, "/v1/vms/source", "status", "SHUTOFF")?;
        let stopped = rounds(&|| Ok(self.snapshot()?.0))?;
        report.add([Measurement::spread("ext4: cp --sparse=always and sync", "ms", &cp, "")]);
        for (name, sample) in
            [("a stopped VM", stopped), ("an idle guest", idle), ("a guest that writes", writing)]
        {
            let note = format!("{:.2} times cp, target ≤ 1.5", sample.at(0.5) / cp.at(0.5));
            report.add([Measurement::spread(&format!("ext4: snapshot of {name}"), "ms", &sample, &note)]);
        }
        self.delete("/v1/vms/source")
    }

    /// Creates the running VM `source`, and returns its disk. Holes separate the extents of its data.
    fn source(&self, extents: u64) -> anyhow::Result<PathBuf> {
        self.client.post("/v1/vms", &creation("source"))?;
        let vm = until(&self.client, "/v1/vms/source", "status", "ACTIVE")?;
        let path = self.vms.join(vm["id"].as_str().context("the VM has no id")?).join("root.img");
        fill(&path, DATA_BYTES, extents)?;
        Ok(path)
    }

    /// Takes a snapshot and deletes it. Returns its duration and the guest's pause in milliseconds.
    fn snapshot(&self) -> anyhow::Result<(f64, f64)> {
        let start = Instant::now();
        let operation = self.client.post("/v1/vms/source/snapshots", &json!({ "name": "bench" }))?;
        let id = operation["id"].as_str().context("the operation has no id")?;
        until(&self.client, &format!("/v1/operations/{id}"), "state", "succeeded")?;
        let took_ms = elapsed_ms(start);
        let path = "/v1/vms/source/snapshots/bench";
        let paused_ms = self.client.get(path)?["paused_ms"].as_f64().context("the snapshot has no pause")?;
        self.delete(path)?;
        Ok((took_ms, paused_ms))
    }

    /// The milliseconds until the VM `new` runs, which is then deleted.
    fn time_to_active(&self, path: &str, body: &Value) -> anyhow::Result<f64> {
        let start = Instant::now();
        self.client.post(path, body)?;
        until(&self.client, "/v1/vms/new", "status", "ACTIVE")?;
        let took_ms = elapsed_ms(start);
        self.delete("/v1/vms/new")?;
        Ok(took_ms)
    }

    /// The milliseconds that `script` takes to copy `$0` to `$1`.
    fn run(&self, script: &str, disk: &Path) -> anyhow::Result<f64> {
        let start = Instant::now();
        process::capture(Command::new("sh").args(["-c", script]).arg(disk).arg(&self.copy))?;
        let took_ms = elapsed_ms(start);
        fs::remove_file(&self.copy)?;
        Ok(took_ms)
    }

    fn delete(&self, path: &str) -> anyhow::Result<()> {
        let query = if path.contains("/snapshots/") { "" } else { "?purge=true" };
        self.client.delete(&format!("{path}{query}"))?;
        interrupt::wait_for("a deletion", LIMIT, || Ok(self.client.get(path).is_err().then_some(())))
    }
}

/// Spreads data evenly over a root disk, and returns the ranges that have it.
pub fn fill(path: &Path, data_bytes: u64, extents: u64) -> anyhow::Result<Vec<Range<u64>>> {
    // A simulated VM has no disk of its own.
    let disk = OpenOptions::new().write(true).create(true).truncate(false).open(path)?;
    disk.set_len(DISK_GIB << 30)?;
    let data = vec![7; (data_bytes / extents).next_multiple_of(4096) as usize];
    let stride = (DISK_GIB << 30) / extents / 4096 * 4096;
    let ranges: Vec<_> =
        (0..extents).map(|extent| extent * stride..extent * stride + data.len() as u64).collect();
    ranges.iter().try_for_each(|range| disk.write_all_at(&data, range.start))?;
    disk.sync_all()?;
    Ok(ranges)
}

/// Waits until the record at `path` has `value` in `field`, and returns it.
pub fn until(client: &Client, path: &str, field: &str, value: &str) -> anyhow::Result<Value> {
    let start = Instant::now();
    loop {
        interrupt::check()?;
        let record = client.get(path)?;
        if record[field] == value {
            return Ok(record);
        }
        if start.elapsed() > LIMIT || record[field] == "failed" || record[field] == "ERROR" {
            bail!("{path} did not become {value}: {record}");
        }
        // Frequent requests would take the processor from a long copy.
        std::thread::sleep(Duration::from_millis(1).max(start.elapsed() / 100));
    }
}

pub fn creation(name: &str) -> Value {
    json!({ "name": name, "flavor": "bench", "image": "guest", "disk_gib": DISK_GIB })
}

/// Repeats a measurement. Each round begins without unwritten data from the one before.
fn rounds(measure: &dyn Fn() -> anyhow::Result<f64>) -> anyhow::Result<Sample> {
    let round = |_| {
        nix::unistd::sync();
        measure()
    };
    Sample::new((0..ROUNDS).map(round).collect::<anyhow::Result<_>>()?).context("no rounds")
}

pub fn elapsed_ms(start: Instant) -> f64 {
    start.elapsed().as_secs_f64() * 1e3
}

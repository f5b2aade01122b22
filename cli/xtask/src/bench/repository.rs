//! Backups of a sparse 20 GiB disk to a directory, by Holm's daemon and by restic.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use serde_json::Value;

use super::report::{Measurement, Report};
use crate::dev_cluster::DevCluster;
use crate::process::capture;
use crate::workspace::Programs;

const DATA_MIB: u64 = 750;
const BLOCK: usize = 4096;
/// The disk gets the programs and libraries of this machine, which compress like those of a guest.
const SAMPLES: [&str; 3] = ["/usr/bin", "/usr/lib", "/usr/share"];

/// # Errors
/// When a backup fails, or this machine has too few files.
pub fn measure(programs: &Programs, parent: &Path, report: &mut Report) -> anyhow::Result<()> {
    if Command::new("restic").arg("version").output().is_err() {
        report.note("SKIPPED: repository: there is no restic".to_owned());
        return Ok(());
    }
    let cluster = DevCluster::up(programs, parent, 1, "simulated")?;
    let (disk, pid) = (create_vm(&cluster)?, cluster.nodes()?[0].process.pid);
    let (ours, theirs) = (cluster.scratch().join("holm"), cluster.scratch().join("restic"));
    fs::create_dir(&ours)?;
    capture(cluster.holm(&["backup", "repository", "create", "nas"])?.arg(&ours))?;
    let restic = |words: &[&str]| {
        let mut restic = Command::new("restic");
        restic.args(words).env("RESTIC_PASSWORD", "a passphrase").env("RESTIC_REPOSITORY", &theirs);
        restic.env("RESTIC_CACHE_DIR", cluster.scratch().join("cache"));
        restic
    };
    capture(&mut restic(&["init"]))?;
    let file = File::options().read(true).write(true).open(&disk)?;
    let holm = || cost(&ours, &|| daemon_seconds(pid), &mut cluster.holm(&["backup", "create", "db"])?);
    fill(&file)?;
    // Resets the peak, which includes the derivation of the repository's key.
    fs::write(format!("/proc/{pid}/clear_refs"), "5")?;
    for (case, target) in [("first", "target: 0.5"), ("unchanged", "target: 0.1"), ("1 % scattered", "")] {
        if target.is_empty() {
            scatter(&file)?;
        }
        let (seconds, mib) = holm()?;
        let (their_seconds, their_mib) =
            cost(&theirs, &children_seconds, restic(&["backup", "--force"]).arg(&disk))?;
        let note = format!("{seconds:.2} s against {their_seconds:.2} s. {target}");
        report.add([Measurement::number(
            &format!("{case}: processor time"),
            "× restic",
            seconds / their_seconds,
            &note,
        )]);
        if case != "unchanged" {
            let note = format!(
                "{mib:.0} MiB against {their_mib:.0} MiB{}",
                if target.is_empty() { ". target: 0.33" } else { "" }
            );
            report.add([Measurement::number(&format!("{case}: upload"), "× restic", mib / their_mib, &note)]);
        }
    }
    report.add([peak(pid, DATA_MIB)?]);
    multiply(&file)?;
    for _ in 0..2 {
        holm()?;
    }
    report.add([peak(pid, 10 * DATA_MIB)?]);
    cluster.down()
}

/// Creates a stopped VM, whose disk needs no temporary copy. Returns the path of that disk.
fn create_vm(cluster: &DevCluster) -> anyhow::Result<PathBuf> {
    let image = cluster.scratch().join("empty.raw");
    fs::write(&image, [7; BLOCK])?;
    capture(cluster.holm(&["image", "import"])?.arg(&image))?;
    let create = ["vm", "create", "db", "--image", "empty", "--memory", "64M", "--disk", "20G", "-o", "json"];
    let vm: Value = serde_json::from_str(&capture(&mut cluster.holm(&create)?)?)?;
    capture(&mut cluster.holm(&["vm", "stop", "db"])?)?;
    Ok(cluster.nodes()?[0].data_dir.join("vms").join(vm["id"].as_str().context("no id")?).join("root.img"))
}

/// The processor time of `command` by `clock`, and the MiB that it adds to `repository`.
fn cost(
    repository: &Path,
    clock: &dyn Fn() -> anyhow::Result<f64>,
    command: &mut Command,
) -> anyhow::Result<(f64, f64)> {
    let bytes = || {
        files(repository).iter().filter_map(|file| file.metadata().ok()).map(|meta| meta.len()).sum::<u64>()
    };
    let (before_bytes, before_s) = (bytes(), clock()?);
    capture(command)?;
    Ok((clock()? - before_s, (bytes() - before_bytes) as f64 / f64::from(1 << 20)))
}

fn daemon_seconds(pid: i32) -> anyhow::Result<f64> {
    let stat = procfs::process::Process::new(pid)?.stat()?;
    Ok((stat.utime + stat.stime) as f64 / procfs::ticks_per_second() as f64)
}

fn children_seconds() -> anyhow::Result<f64> {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    Ok((usage.user_time() + usage.system_time()).num_microseconds() as f64 / 1e6)
}

fn peak(pid: i32, data_mib: u64) -> anyhow::Result<Measurement> {
    let kib = procfs::process::Process::new(pid)?
        .status()?
        .vmhwm
        .context("the kernel reports no peak of memory")?;
    Ok(Measurement::number(
        &format!("{data_mib} MiB of data: peak memory"),
        "MiB",
        kib as f64 / 1024.0,
        "the whole daemon. target: 200",
    ))
}

/// The regular files below `dir`, in order.
fn files(dir: &Path) -> Vec<PathBuf> {
    let mut entries: Vec<_> = fs::read_dir(dir).into_iter().flatten().flatten().collect();
    entries.sort_by_key(fs::DirEntry::path);
    let below = |entry: fs::DirEntry| match entry.file_type() {
        Ok(kind) if kind.is_dir() => files(&entry.path()),
        Ok(kind) if kind.is_file() => vec![entry.path()],
        _ => Vec::new(),
    };
    entries.into_iter().flat_map(below).collect()
}

/// Writes files at block boundaries, as a file system does.
fn fill(disk: &File) -> anyhow::Result<()> {
    let mut offset = 0;
    for bytes in SAMPLES.iter().flat_map(|dir| files(Path::new(dir))).filter_map(|file| fs::read(file).ok()) {
        let part = &bytes[..bytes.len().min(((DATA_MIB << 20) - offset) as usize)];
        disk.write_all_at(part, offset)?;
        offset += part.len().next_multiple_of(BLOCK) as u64;
        if offset == DATA_MIB << 20 {
            break;
        }
    }
    ensure!(offset == DATA_MIB << 20, "{SAMPLES:?} have less than {DATA_MIB} MiB");
    Ok(disk.sync_all()?)
}

/// Overwrites 1 % of the used blocks with random bytes.
fn scatter(disk: &File) -> anyhow::Result<()> {
    let (mut random, mut block, blocks) =
        (File::open("/dev/urandom")?, [0; BLOCK], (DATA_MIB << 20) / BLOCK as u64);
    for _ in 0..blocks / 100 {
        random.read_exact(&mut block)?;
        let number = u64::from_le_bytes(*block.first_chunk().expect("a block has eight bytes")) % blocks;
        disk.write_all_at(&block, number * BLOCK as u64)?;
    }
    Ok(disk.sync_all()?)
}

/// Adds nine copies of the data, in which every block differs.
fn multiply(disk: &File) -> anyhow::Result<()> {
    let mut piece = vec![0; 1 << 20];
    for mib in DATA_MIB..10 * DATA_MIB {
        disk.read_exact_at(&mut piece, (mib % DATA_MIB) << 20)?;
        piece
            .chunks_mut(BLOCK)
            .zip(mib << 8..)
            .for_each(|(block, number)| block[..8].copy_from_slice(&number.to_le_bytes()));
        disk.write_all_at(&piece, mib << 20)?;
    }
    Ok(disk.sync_all()?)
}

//! The peak memory of the work on backups of full disks, as lines of JSON. Usage: `memory_bench DISK_GIB CHUNK_KIB VMS`.
//!
//! The chunks are synthetic. There are as many as in the real disks and all differ, but each has only 8 bytes.
//! Each step runs in its own process. To measure 0.5.0, copy this folder into its source.

#[path = "../../../../src/allocator.rs"]
mod allocator;
mod store;

use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use holm_restic::{
    ChunkList, Earlier, Folder, Id, Log, MasterKey, Reader, Records, Repository, Sample, Snapshot, Step,
    Writer,
};
use holm_store::Directory;
use nix::sys::resource::{UsageWho, getrusage};

#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

/// The limits in the manual, for up to four full disks of 128 GiB.
const BACKUP_LIMIT_MIB: f64 = 512.0;
const READER_LIMIT_MIB: f64 = 256.0;
const CHUNK_BYTES: u32 = 8;
const PACKS_PER_GIB: u64 = 256;
const DISK: &str = "disks/root.raw";
const WRITER: &str = "bench";
const FIRST: &str = "first backup";
const INCREMENTAL: &str = "incremental backup";
const RESTORE: &str = "start of a restore";
const CHECK: &str = "check";
const PRUNE: &str = "prune";

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

struct Accepting;

impl Log for Accepting {
    fn accept(&self, _: &[Id], _: &[Id]) -> holm_restic::Result<()> {
        Ok(())
    }

    fn progress(&self, _: Step, _: u64, _: u64) -> holm_restic::Result<()> {
        Ok(())
    }
}

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [_, _, _] => run_steps(&arguments),
        [_, step, dir, gib, kib, vms] => {
            measure(step, Path::new(dir), gib.parse()?, kib.parse()?, vms.parse()?)
        }
        _ => Err("usage: memory_bench DISK_GIB CHUNK_KIB VMS".into()),
    }
}

fn run_steps(sizes: &[String]) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let (repository, _) = Repository::create(Arc::new(Directory::open(dir.path())?), "a benchmark")?;
    repository.take_over(WRITER, WRITER)?;
    fs::write(dir.path().join("key"), repository.master_key().0)?;
    for step in [FIRST, INCREMENTAL, RESTORE, CHECK, PRUNE] {
        // The argument `run` selects the daemon's allocator.
        let status = Command::new(std::env::current_exe()?)
            .args(["run", step])
            .arg(dir.path())
            .args(sizes)
            .status()?;
        if !status.success() {
            return Err(format!("the {step} failed: {status}").into());
        }
    }
    Ok(())
}

fn measure(step: &str, dir: &Path, disk_gib: u64, chunk_kib: u64, vms: u64) -> Result<()> {
    let store = store::Padded { store: Directory::open(dir)?, packs: vms * disk_gib * PACKS_PER_GIB };
    let key = MasterKey(fs::read(dir.join("key"))?[..].try_into()?);
    let repository = Repository::open(Arc::new(store), key, Some(dir.join("cache")))?;
    let chunks = (disk_gib << 20) / chunk_kib;
    match step {
        FIRST => (0..vms).rev().try_for_each(|vm| back_up(&repository, dir, &disk(vm, chunks, 0)?, None))?,
        INCREMENTAL => back_up(&repository, dir, &disk(0, chunks, chunks / 100)?, Some(chunks / 100))?,
        CHECK => {
            let key_file = repository.list(Folder::Keys)?.into_keys().next().ok_or("no key")?;
            let sample = Sample { cursor: None, bytes: u64::MAX, suspect: None, key_file };
            holm_restic::check(&repository, &records(&repository)?, sample, false, &Accepting)?;
        }
        PRUNE => {
            let mut records = records(&repository)?;
            records.forgotten.extend(records.backups.pop_first());
            if holm_restic::prune(&repository, &records, 0, &Accepting)?.lacks_data {
                return Err("the prune did not find all chunks".into());
            }
        }
        _ => {
            let snapshot = repository.list(Folder::Snapshots)?.into_keys().next().ok_or("no backup")?;
            Reader::new(&repository)?.open(snapshot, DISK)?.next_piece()?;
        }
    }
    let mib = getrusage(UsageWho::RUSAGE_SELF)?.max_rss() as f64 / 1024.0;
    let name = format!("{step}, {vms} x {disk_gib} GiB, synthetic chunks");
    let limit_mib = if [FIRST, INCREMENTAL].contains(&step) { BACKUP_LIMIT_MIB } else { READER_LIMIT_MIB };
    let note = format!("{:.2} of the limit, {limit_mib} MiB", mib / limit_mib);
    println!("{}", serde_json::json!({ "name": name, "unit": "MiB RSS", "value": mib, "note": note }));
    Ok(())
}

fn records(repository: &Repository) -> Result<Records> {
    let indexes = repository.list(Folder::Index)?.into_keys().collect();
    let backups = repository.list(Folder::Snapshots)?.into_keys().collect();
    Ok(Records { writer: WRITER.into(), indexes, backups, ..Records::default() })
}

/// A disk whose first `changed` chunks have new content.
fn disk(vm: u64, chunks: u64, changed: u64) -> Result<File> {
    let mut file = BufWriter::new(tempfile::tempfile()?);
    for at in 0..chunks {
        let number = 1 + vm * chunks + at;
        file.write_all(&if at < changed { !number } else { number }.to_le_bytes())?;
    }
    Ok(file.into_inner()?)
}

/// Holds the lists of chunks for as long as the daemon does.
fn back_up(repository: &Repository, dir: &Path, disk: &File, changed: Option<u64>) -> Result<()> {
    let records = records(repository)?;
    let (mut writer, note) = (Writer::begin(repository, &records, &Accepting, None)?, dir.join("chunks"));
    let list = match changed {
        Some(count) => {
            let chunks = ChunkList::decode(&fs::read(&note)?).ok_or("the list of chunks is damaged")?;
            let range = 0..count * u64::from(CHUNK_BYTES);
            let earlier = Earlier { chunks: &chunks, changed: std::slice::from_ref(&range) };
            writer.add_file(DISK, disk, CHUNK_BYTES, Some(earlier))?
        }
        None => writer.add_file(DISK, disk, CHUNK_BYTES, None)?,
    };
    writer.finish(|tree, _| Snapshot {
        time: "2027-01-01T02:00:00Z".into(),
        tree,
        paths: Vec::new(),
        hostname: String::new(),
        tags: Vec::new(),
        holm: None,
    })?;
    Ok(fs::write(note, list.encode())?)
}

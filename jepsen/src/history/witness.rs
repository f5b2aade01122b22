//! Reads the file to which the guests of `stand-in-vmm` report. All of them append to one file, so its order is the order
//! in time, and no daemon is involved.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// Consecutive reports of one process about one VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stint {
    pub vm: Uuid,
    pub node: String,
    pub pid: u32,
    /// When the process first reported, by the clock of its host.
    #[serde(default)]
    pub since_ns: u64,
    pub start: Start,
    /// The number of the last block that was synced in this stint.
    pub synced: Option<u64>,
}

impl Stint {
    /// Identifies the process. Emulated hosts number their processes independently, and use the same numbers after a reboot.
    pub fn process(&self) -> (&str, u32, u64) {
        (&self.node, self.pid, self.since_ns)
    }
}

/// How a stint began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Start {
    Booted(Disk),
    /// The guest was resumed, and its memory says that it has written `counter` blocks.
    Resumed {
        disk: Disk,
        counter: u64,
    },
    /// The process wrote a block, although the previous report about the VM came from another process.
    Interleaved,
}

/// The contents of a guest's disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    /// The highest number of a block, or 0 on an empty disk.
    pub found: u64,
    /// The number of earlier blocks that are absent or outdated.
    pub missing: u64,
}

#[derive(Deserialize)]
struct Line {
    event: Event,
    pid: u32,
    #[serde(default)]
    since_ns: u64,
    #[serde(default)]
    host: String,
    disk: PathBuf,
    number: u64,
    #[serde(flatten)]
    contents: Disk,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Event {
    Boot,
    Write,
    Pause,
    Resume,
}

/// The witness file of one cluster.
#[derive(Debug)]
pub struct Witness {
    /// The cluster's directory, which has a subdirectory for each node.
    folder: PathBuf,
    reader: BufReader<File>,
    /// The beginning of a line that is still being written.
    partial: String,
    stints: Vec<Stint>,
}

impl Witness {
    const FILE: &str = "witness.jsonl";

    /// Creates the file in the cluster's directory.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn create(folder: &Path) -> Result<Self> {
        let file = File::create_new(folder.join(Self::FILE)).context("cannot create the witness file")?;
        let reader = BufReader::new(file);
        Ok(Self { folder: folder.to_owned(), reader, partial: String::new(), stints: Vec::new() })
    }

    pub fn path(&self) -> PathBuf {
        self.folder.join(Self::FILE)
    }

    /// The kernel command line of a guest that reports to this file.
    pub fn command_line(&self) -> String {
        let file = self.path();
        format!("stand-in.witness={} stand-in.rate=40 stand-in.memory_kib=1024", file.display())
    }

    /// Reads the new reports, and returns all stints in the order in which they began.
    ///
    /// # Errors
    /// If a report cannot be read.
    pub fn stints(&mut self) -> Result<&[Stint]> {
        while self.reader.read_line(&mut self.partial)? > 0 && self.partial.ends_with('\n') {
            let text = std::mem::take(&mut self.partial);
            let added = serde_json::from_str(&text).ok().and_then(|line| self.add(&line));
            added.with_context(|| format!("the witness file has an invalid line: {text}"))?;
        }
        Ok(&self.stints)
    }

    fn add(&mut self, line: &Line) -> Option<()> {
        // A node either has a subdirectory in the cluster's directory, or an emulated host with its name.
        let node = match line.disk.strip_prefix(&self.folder) {
            Ok(below) => below.iter().next()?.to_str()?.to_owned(),
            Err(_) => line.host.clone(),
        };
        let vm = line.disk.iter().find_map(|part| Uuid::parse_str(part.to_str()?).ok())?;
        let (start, synced) = match line.event {
            Event::Pause => return Some(()),
            Event::Boot => (Start::Booted(line.contents), None),
            Event::Resume => (Start::Resumed { disk: line.contents, counter: line.number }, None),
            Event::Write => (Start::Interleaved, Some(line.number)),
        };
        let Line { pid, since_ns, .. } = *line;
        match self.stints.iter_mut().rfind(|stint| stint.vm == vm) {
            Some(last) if synced.is_some() && last.process() == (&*node, pid, since_ns) => {
                last.synced = synced
            }
            _ => self.stints.push(Stint { vm, node, pid, since_ns, start, synced }),
        }
        Some(())
    }
}

#[cfg(test)]
pub mod tests {
    use std::io::Write;

    use super::*;

    pub const VM: Uuid = Uuid::from_u128(7);

    /// A stint of the process `pid` on the node `n<pid>`.
    pub fn stint(pid: u32, start: Start, synced: u64) -> Stint {
        Stint { vm: VM, node: format!("n{pid}"), pid, since_ns: 0, start, synced: Some(synced) }
    }

    pub fn booted(found: u64) -> Start {
        Start::Booted(Disk { found, missing: 0 })
    }

    pub fn resumed(found: u64) -> Start {
        Start::Resumed { disk: Disk { found, missing: 0 }, counter: found }
    }

    #[test]
    fn reports_become_stints_once_their_line_is_complete() {
        let folder = tempfile::tempdir().unwrap();
        let mut witness = Witness::create(folder.path()).unwrap();
        let mut file = File::options().append(true).open(folder.path().join("witness.jsonl")).unwrap();
        let events = [
            (1, "boot", 0),
            (1, "write", 1),
            (1, "pause", 1),
            (2, "resume", 1),
            (2, "write", 2),
            (1, "write", 2),
        ];
        for (pid, event, number) in events {
            let disk = folder.path().join(format!("n{pid}/data/vms/{VM}/root.img"));
            let line = serde_json::json!({"pid": pid, "event": event, "number": number, "found": number, "disk": disk});
            let before = witness.stints().unwrap().to_vec();
            write!(file, "{line}").unwrap();
            assert_eq!(witness.stints().unwrap(), before);
            writeln!(file).unwrap();
        }
        let expected = [stint(1, booted(0), 1), stint(2, resumed(1), 2), stint(1, Start::Interleaved, 2)];
        assert_eq!(witness.stints().unwrap(), expected);
    }
}

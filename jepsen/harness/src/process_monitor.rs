//! Lifetimes of VMMs as the operating system shows them: every process that runs `cloud-hypervisor` for this cluster,
//! whose VM and node are read from the files it has open. The daemon is never asked.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::process::Process;
use crate::real::VMM;

/// Time between two observations. A VMM that lives shorter may be missed; two that live at the same time are not.
const PERIOD: Duration = Duration::from_millis(25);

/// The lifetime of one process of one VM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lifetime {
    pub vm: Uuid,
    pub node: String,
    pub pid: i32,
    /// Distinguishes the process from a later one with the same pid.
    pub start_ticks: u64,
    /// The epoch under which the VM's shim started this process, by the shim's own record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
    /// Times at which the process was first and last seen.
    pub from_ns: u64,
    pub until_ns: u64,
}

/// Watches in the background until dropped or finished.
#[derive(Debug)]
pub struct ProcessMonitor {
    seen: Arc<Mutex<BTreeMap<(i32, u64), Lifetime>>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl ProcessMonitor {
    /// Watches the VMMs of the cluster in `folder`; `now_ns` reads the clock of the history that lifetimes belong to.
    pub fn start(folder: &Path, now_ns: impl Fn() -> u64 + Send + 'static) -> Self {
        let (seen, stop) = (Arc::new(Mutex::default()), Arc::new(AtomicBool::new(false)));
        let (to, until, folder) = (Arc::clone(&seen), Arc::clone(&stop), folder.to_owned());
        let thread = std::thread::spawn(move || {
            while !until.load(Ordering::Relaxed) {
                look(&folder, now_ns(), &to);
                std::thread::sleep(PERIOD);
            }
            // A last observation, which began after the end was requested.
            look(&folder, now_ns(), &to);
        });
        Self { seen, stop, thread: Some(thread) }
    }

    /// VMs that had a process at the latest observation, with its node.
    pub fn alive(&self) -> Vec<(Uuid, String)> {
        let seen = self.seen.lock();
        let latest = seen.values().map(|lifetime| lifetime.until_ns).max();
        let alive = seen.values().filter(|lifetime| Some(lifetime.until_ns) == latest);
        alive.map(|lifetime| (lifetime.vm, lifetime.node.clone())).collect()
    }

    /// All lifetimes; the processes that existed at the last observation have the greatest `until_ns`.
    pub fn finish(mut self) -> Vec<Lifetime> {
        self.end();
        self.seen.lock().values().cloned().collect()
    }

    fn end(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl Drop for ProcessMonitor {
    fn drop(&mut self) {
        self.end();
    }
}

impl super::Cluster {
    /// The VMMs that run on a node, each with its VM.
    pub fn vmms_of(&self, at: usize) -> Vec<(Uuid, Process)> {
        let name = &self.daemons[at].name;
        let found = self.vmms().into_iter().filter_map(|vmm| {
            let (node, vm) = identity(vmm.pid, self.scratch.path())?;
            (node == *name).then_some((vm, vmm))
        });
        found.collect()
    }
}

/// Records all processes with one time, taken before the search: two that live in one observation have it in common.
fn look(folder: &Path, now: u64, seen: &Mutex<BTreeMap<(i32, u64), Lifetime>>) {
    let pids = fs::read_dir("/proc").into_iter().flatten().flatten();
    for pid in pids.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok()) {
        let exe = fs::read_link(format!("/proc/{pid}/exe")).unwrap_or_default();
        if exe.file_name().is_none_or(|name| name != VMM) {
            continue;
        }
        let Some(process) = Process::find(pid) else { continue };
        let mut seen = seen.lock();
        let key = (pid, process.start_ticks);
        if let Some(lifetime) = seen.get_mut(&key) {
            lifetime.until_ns = now;
            // The shim writes the record just after the process started.
            lifetime.epoch = lifetime.epoch.or_else(|| epoch(folder, &lifetime.node, lifetime.vm, pid));
        } else if let Some((node, vm)) = identity(pid, folder) {
            let (start_ticks, epoch) = (process.start_ticks, epoch(folder, &node, vm, pid));
            seen.insert(key, Lifetime { vm, node, pid, start_ticks, epoch, from_ns: now, until_ns: now });
        }
    }
}

/// The epoch in the shim's own record, if that is about this process.
fn epoch(folder: &Path, node: &str, vm: Uuid, pid: i32) -> Option<u64> {
    let file = folder.join(node).join("data/vms").join(vm.to_string()).join("shim.json");
    let record: serde_json::Value = serde_json::from_slice(&fs::read(file).ok()?).ok()?;
    let is_its_own = record["vmm"]["pid"].as_i64() == Some(i64::from(pid));
    record["epoch"].as_u64().filter(|_| is_its_own)
}

/// The node and the VM in whose directory the process has a file open.
fn identity(pid: i32, folder: &Path) -> Option<(String, Uuid)> {
    let open = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten();
    open.filter_map(|entry| fs::read_link(entry.path()).ok()).find_map(|file| named(&file, folder))
}

fn named(file: &Path, folder: &Path) -> Option<(String, Uuid)> {
    let below: PathBuf = file.strip_prefix(folder).ok()?.to_owned();
    let mut parts = below.components().map(|part| part.as_os_str().to_string_lossy().into_owned());
    let node = parts.next()?;
    parts.find_map(|part| Uuid::parse_str(&part).ok()).map(|vm| (node, vm))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_file_names_node_and_vm() {
        let vm = Uuid::from_u128(7);
        let file = format!("/tmp/holm-a/n2/data/vms/{vm}/lock");
        assert_eq!(named(Path::new(&file), Path::new("/tmp/holm-a")), Some(("n2".into(), vm)));
        assert_eq!(named(Path::new(&file), Path::new("/tmp/holm-b")), None);
        assert_eq!(named(Path::new("/tmp/holm-a/n2/log"), Path::new("/tmp/holm-a")), None);
    }
}

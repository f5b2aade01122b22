//! Reads the resource use of this host and its VMs from the kernel. No shim or VMM is involved, so a reading never
//! delays them, and it works for VMs that any release has started. A value that cannot be read is absent, never zero.

mod cpu_wait;
mod parse;

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use holm_model::{BootId, DiskId, VmId};
use serde::Deserialize;

use self::cpu_wait::CpuWait;
use crate::host::ProcessId;
use crate::vm_dir::VmDir;
use crate::{disposal, durable};

/// The counters and levels of a VM or a host at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// The VMM of a running VM. The counters of different processes cannot be compared.
    pub process: Option<ProcessId>,
    pub cpu_ms: Option<u64>,
    /// The time that a VM's vCPUs have waited for host CPUs since the reader first saw them.
    pub cpu_wait_ms: Option<u64>,
    pub memory_bytes: Option<u64>,
    pub disk_used_bytes: Option<u64>,
    /// One entry for all disks of a VM, or one per physical disk of a host.
    pub disks: Vec<Traffic>,
    /// The interfaces of a VM by their number, or the physical interfaces of a host.
    pub interfaces: Vec<Traffic>,
}

/// The byte counters of one device, as its guest or host sees them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Traffic {
    pub device: String,
    /// Bytes that were read or received.
    pub in_bytes: u64,
    /// Bytes that were written or transmitted.
    pub out_bytes: u64,
}

/// The resources that a VM or a host has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    pub cpus: Option<u32>,
    pub memory_bytes: Option<u64>,
    pub disk_bytes: Option<u64>,
}

/// The readings of a host and its VMs.
#[derive(Clone, Debug, Default)]
pub struct Readings {
    pub host: Reading,
    pub host_size: Size,
    pub vms: BTreeMap<VmId, Reading>,
}

/// Takes readings. It remembers the process and the taps of each running VM.
pub struct Reader {
    proc: PathBuf,
    sys: PathBuf,
    vm_root: PathBuf,
    boot_id: BootId,
    runs: BTreeMap<VmId, Run>,
    /// By the pid and the start time of the VMM.
    waits: BTreeMap<(u32, u64), CpuWait>,
}

struct Run {
    vmm: ProcessId,
    /// The shim of a run with a screen.
    screen_parent: Option<u32>,
    /// The taps, with the numbers of their interfaces.
    taps: Vec<(u8, String)>,
    /// The time of `spec.json`, which is written again when the interfaces change.
    written_at: Option<SystemTime>,
}

/// The part of `spec.json` that names the taps and the screen.
#[derive(Deserialize)]
struct Spec {
    start: Start,
}

#[derive(Deserialize)]
struct Start {
    #[serde(default)]
    nics: Vec<crate::nic::Nic>,
    #[serde(default)]
    extras: crate::hypervisor::Extras,
}

impl Reader {
    /// A reader for the VMs below `vm_root`.
    pub fn new(vm_root: PathBuf, boot_id: BootId) -> Self {
        Self {
            proc: "/proc".into(),
            sys: "/sys".into(),
            vm_root,
            boot_id,
            runs: BTreeMap::new(),
            waits: BTreeMap::new(),
        }
    }

    /// Reads the host, and each VM with its local volumes. This blocks while a disk hangs.
    pub fn read(&mut self, vms: &[(VmId, Vec<DiskId>)]) -> Readings {
        let interfaces = self.proc_file("net/dev");
        let mut interfaces = parse::interfaces(&interfaces);
        let mut earlier_runs = std::mem::take(&mut self.runs);
        let mut earlier_waits = std::mem::take(&mut self.waits);
        let mut readings = Readings::default();
        for (vm, volumes) in vms {
            let dir = VmDir::new(&self.vm_root, *vm);
            let known = earlier_runs
                .remove(vm)
                .filter(|run| run.written_at == spec_time(&dir))
                .and_then(|run| Some((self.process(run.vmm)?, run)));
            let running = known.or_else(|| self.find_run(&dir));
            let mut reading = Reading::default();
            if let Some((of_process, run)) = running {
                reading = Reading { interfaces: take_taps(&run.taps, &mut interfaces), ..of_process };
                if let Some(shim) = run.screen_parent {
                    reading.memory_bytes = reading.memory_bytes.map(|bytes| bytes + self.screen_bytes(shim));
                }
                let process = (run.vmm.pid, run.vmm.start_ticks);
                let mut wait = earlier_waits.remove(&process).unwrap_or_default();
                reading.cpu_wait_ms = wait.read_ms(&self.proc.join(format!("{}/task", run.vmm.pid)));
                self.waits.insert(process, wait);
                self.runs.insert(*vm, run);
            }
            let volumes = volumes.iter().map(|disk| disposal::volume_path(&self.vm_root, *disk));
            reading.disk_used_bytes = volumes.chain([dir.root_disk()]).map(|disk| occupied(&disk)).sum();
            readings.vms.insert(*vm, reading);
        }
        (readings.host, readings.host_size) = self.host(interfaces);
        readings
    }

    fn find_run(&self, dir: &VmDir) -> Option<(Reading, Run)> {
        let record = dir.shim().ok()?.filter(|record| record.boot_id == self.boot_id)?;
        let vmm = record.vmm?;
        let reading = self.process(vmm)?;
        let written_at = spec_time(dir);
        let spec = durable::read_json::<Spec>(&dir.file("spec.json")).ok().flatten();
        let screen_parent =
            spec.as_ref().is_some_and(|spec| spec.start.extras.has_screen).then_some(record.shim.pid);
        let nics = (0..).zip(spec.into_iter().flat_map(|spec| spec.start.nics));
        let taps = nics.map(|(position, nic)| (nic.index.unwrap_or(position), nic.tap)).collect();
        Some((reading, Run { vmm, screen_parent, taps, written_at }))
    }

    /// The reading of a VMM, unless it has ended. Its CPU time includes the guest's.
    fn process(&self, vmm: ProcessId) -> Option<Reading> {
        // The start time is checked last, in case another process has taken the pid.
        let disks = parse::process_io(&self.proc_file(&format!("{}/io", vmm.pid)));
        let stat = parse::process_stat(&self.proc_file(&format!("{}/stat", vmm.pid)))?;
        (stat.start_ticks == vmm.start_ticks).then(|| Reading {
            process: Some(vmm),
            cpu_ms: Some(milliseconds(stat.cpu_ticks)),
            memory_bytes: Some(stat.resident_pages * procfs::page_size()),
            disks: disks.into_iter().collect(),
            ..Reading::default()
        })
    }

    /// The private memory of a screen's process. The guest's memory and the pixels are shared, and count for the VMM.
    fn screen_bytes(&self, shim: u32) -> u64 {
        let children = self.proc_file(&format!("{shim}/task/{shim}/children"));
        let bytes = |pid: &str| parse::screen_bytes(&self.proc_file(&format!("{pid}/status")));
        children.split_ascii_whitespace().filter_map(bytes).sum()
    }

    fn host(&self, interfaces: BTreeMap<&str, (u64, u64)>) -> (Reading, Size) {
        let cpu = parse::host_cpu(&self.proc_file("stat"));
        let memory = parse::host_memory(&self.proc_file("meminfo"));
        let space = nix::sys::statvfs::statvfs(&self.vm_root).ok();
        let reading = Reading {
            process: None,
            cpu_ms: cpu.map(|(busy_ticks, _)| milliseconds(busy_ticks)),
            cpu_wait_ms: None,
            memory_bytes: memory.map(|(used, _)| used),
            disk_used_bytes: space
                .map(|fs| fs.blocks().saturating_sub(fs.blocks_free()) * fs.fragment_size()),
            disks: self.physical("block", parse::disks(&self.proc_file("diskstats"))),
            interfaces: self.physical("class/net", interfaces),
        };
        let size = Size {
            cpus: cpu.map(|(_, cpus)| cpus),
            memory_bytes: memory.map(|(_, total)| total),
            disk_bytes: space.map(|fs| fs.blocks() * fs.fragment_size()),
        };
        (reading, size)
    }

    /// Keeps the devices that have hardware. Partitions, bridges and the hidden paths of an NVMe disk would count the
    /// same bytes again.
    fn physical(&self, class: &str, devices: BTreeMap<&str, (u64, u64)>) -> Vec<Traffic> {
        let is_physical = |name: &str| {
            let dir = self.sys.join(class).join(name);
            dir.join("device").exists() && !std::fs::read(dir.join("hidden")).is_ok_and(|flag| flag == b"1\n")
        };
        let physical = devices.into_iter().filter(|(name, _)| is_physical(name));
        physical
            .map(|(name, (in_bytes, out_bytes))| Traffic { device: name.to_owned(), in_bytes, out_bytes })
            .collect()
    }

    /// The text of a file, which is empty if it cannot be read.
    fn proc_file(&self, name: &str) -> String {
        String::from_utf8_lossy(&std::fs::read(self.proc.join(name)).unwrap_or_default()).into_owned()
    }
}

/// Takes a VM's taps out of `interfaces`. A tap receives the bytes that its guest transmits.
fn take_taps(taps: &[(u8, String)], interfaces: &mut BTreeMap<&str, (u64, u64)>) -> Vec<Traffic> {
    let traffic = |(number, tap): &(u8, String)| {
        let (out_bytes, in_bytes) = interfaces.remove(tap.as_str())?;
        Some(Traffic { device: number.to_string(), in_bytes, out_bytes })
    };
    taps.iter().filter_map(traffic).collect()
}

fn spec_time(dir: &VmDir) -> Option<SystemTime> {
    dir.file("spec.json").metadata().and_then(|metadata| metadata.modified()).ok()
}

/// The space that a sparse file occupies. A disk that was not created yet occupies none.
fn occupied(file: &Path) -> Option<u64> {
    match file.metadata() {
        Ok(metadata) => Some(metadata.blocks() * 512),
        Err(error) => (error.kind() == std::io::ErrorKind::NotFound).then_some(0),
    }
}

fn milliseconds(ticks: u64) -> u64 {
    ticks * 1000 / procfs::ticks_per_second()
}

#[cfg(test)]
mod tests;

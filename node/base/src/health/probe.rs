//! Gathers facts about the host. Reads that may hang on a disk run on a thread of their own, so that every check ends.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use holm_model::node::{HypervisorFacts, HypervisorKind};
use holm_model::vm::{ObservedState, Vm};
use holm_model::{NodeId, State};
use holm_raft::RaftStatus;
use holm_vmm::ImageStore;
use holm_vmm::host::{self, DiskSpace};
use holm_vmm::task::Task;
use tokio::sync::Notify;

use super::binary;
use super::clock::ClockWatch;
use super::disk::{self, Prober};
use super::facts::{Binaries, Disk, DiskAmount, Facts, Vmms, Watchdog};
use super::links::{self, HostAddress, LinkWatch};
use super::memory::MemoryWatch;
use super::smart::SmartSource;
use super::watchdog::WatchdogWatch;
use crate::host::{clock, guest_hold};

/// A check of disks and processes that takes longer than this hangs on a disk.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// Paths, addresses and names that the checks examine.
#[derive(Clone, Debug)]
pub struct ProbePaths {
    /// Directory of the log.
    pub data_dir: PathBuf,
    /// Directory of the VM disks.
    pub vm_dir: PathBuf,
    /// The image store, for the space that images use.
    pub images: Arc<ImageStore>,
    /// Directory in which the watchdog reports.
    pub run_dir: PathBuf,
    /// Addresses by which others reach this node; those of no network of this host do not count.
    pub addresses: BTreeSet<IpAddr>,
    /// Name of the VMM's program.
    pub vmm: OsString,
    /// `/proc`, except in tests.
    pub proc: PathBuf,
    /// The disks whose SMART data is read.
    pub smart: SmartSource,
}

/// Checks the host, and remembers earlier checks to compare with.
pub struct HostProbe {
    places: Arc<ProbePaths>,
    /// One for each file system, by its directory.
    probers: BTreeMap<PathBuf, Prober>,
    changed: Arc<Notify>,
    watchdog: WatchdogWatch,
    clock: ClockWatch,
    links: LinkWatch,
    memory: MemoryWatch,
    /// A check of the disks that has not ended: while a disk hangs, no further one begins.
    looking: Option<Task<OnDisk>>,
}

/// Facts that are read apart from the daemon's own threads.
struct OnDisk {
    disks: Vec<Disk>,
    binaries: Binaries,
    amount: Option<DiskAmount>,
}

impl HostProbe {
    pub fn new(places: ProbePaths) -> Self {
        let changed = Arc::new(Notify::new());
        let root = match places.smart {
            SmartSource::Below(_) => PathBuf::from("/"),
            SmartSource::Simulated => places.data_dir.join("host"),
        };
        Self {
            watchdog: WatchdogWatch::start(root, &places.data_dir, &places.run_dir, Arc::clone(&changed)),
            places: Arc::new(places),
            probers: BTreeMap::new(),
            changed,
            clock: ClockWatch::default(),
            links: LinkWatch::default(),
            memory: MemoryWatch::default(),
            looking: None,
        }
    }

    /// Gathers all facts, including those from Raft, the hypervisor and the applied state.
    pub async fn probe(
        &mut self,
        raft: &RaftStatus,
        hypervisor: &HypervisorFacts,
        state: &State,
        me: NodeId,
    ) -> Facts {
        let OnDisk { mut disks, binaries, amount } = self.on_disk().await;
        self.probers.retain(|dir, _| disks.iter().any(|disk| disk.dir == *dir));
        for disk in &mut disks {
            self.add_writes(disk, raft).await;
        }
        let carriers = links::host_addresses().unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot list the network interfaces");
            Vec::<HostAddress>::new()
        });
        Facts {
            disks,
            amount,
            snapshot_problem: raft.snapshot_problem.clone(),
            memory: self.memory.probe(&self.places.proc),
            hypervisor_problem: hypervisor_problem(hypervisor),
            clock: self.clock.probe(clock::boot_ns(), clock::now().0),
            links: self.links.probe(&self.places.addresses, &carriers),
            vmms: vmms(state, me),
            holds_guests: guest_hold::hold_file(&self.places.run_dir).exists()
                && state.vms_on(me).any(Vm::is_on),
            binaries,
            watchdog: watchdog(&self.places.run_dir, state.policy.margin_ms),
            is_watchdog_lost: self.watchdog.is_lost(),
            networks: BTreeSet::new(),
            missing_parts: Vec::new(),
            orphan_volumes: Vec::new(),
        }
    }
}

impl HostProbe {
    /// Returns when a fact has changed that must not wait for the next check.
    pub async fn changed(&mut self) {
        self.changed.notified().await;
    }

    async fn add_writes(&mut self, disk: &mut Disk, raft: &RaftStatus) {
        let of_log = disk.dir == self.places.data_dir;
        if let Entry::Vacant(place) = self.probers.entry(disk.dir.clone()) {
            let file = disk.dir.join(if of_log { holm_raft::store::PROBE_FILE } else { ".probe" });
            match Prober::start(file, Arc::clone(&self.changed)).await {
                Ok(prober) => _ = place.insert(prober),
                Err(error) => disk.space = Err(format!("cannot start the test of writes: {error}")),
            }
        }
        let prober = self.probers.get(&disk.dir);
        disk.is_hung |= if of_log { raft.disk_stalled_ms > 0 } else { prober.is_some_and(Prober::is_hung) };
        disk.write_error = prober.and_then(Prober::error);
    }

    async fn on_disk(&mut self) -> OnDisk {
        let begin = || {
            let places = Arc::clone(&self.places);
            holm_vmm::task::spawn_blocking(move || read(&places))
        };
        let mut look = self.looking.take().unwrap_or_else(begin);
        match tokio::time::timeout(PROBE_TIMEOUT, &mut look).await {
            Ok(Ok(found)) => return found,
            Ok(Err(error)) => tracing::error!(%error, "the probe of this host's disks failed"),
            Err(_) => {
                tracing::warn!("the probe of this host's disks hangs");
                self.looking = Some(look);
            }
        }
        let dirs: BTreeSet<PathBuf> = self.probers.keys().chain([&self.places.data_dir]).cloned().collect();
        let hung = |dir| Disk {
            dir,
            space: Err("the disk does not respond".to_owned()),
            is_hung: true,
            write_error: None,
        };
        OnDisk { disks: dirs.into_iter().map(hung).collect(), binaries: Binaries::default(), amount: None }
    }
}

fn read(places: &ProbePaths) -> OnDisk {
    let mut dirs = vec![places.data_dir.clone()];
    dirs.extend(disk::is_apart(&places.data_dir, &places.vm_dir).then(|| places.vm_dir.clone()));
    let disk = |dir: PathBuf| {
        let space = disk::space(&dir).map_err(|error| error.to_string());
        Disk { dir, space, is_hung: false, write_error: None }
    };
    let binaries = binary::probe(&places.proc, &places.vmm);
    let amount = host::disk_space(&places.vm_dir).ok().map(|DiskSpace { total_bytes, .. }| DiskAmount {
        total_bytes,
        images_bytes: places.images.used_bytes(),
    });
    OnDisk { disks: dirs.into_iter().map(disk).collect(), binaries, amount }
}

/// Why real VMs cannot run. The simulated hypervisor has no problem: an operator who chose it knows that no guest runs.
fn hypervisor_problem(facts: &HypervisorFacts) -> Option<String> {
    let is_real = facts.kind == HypervisorKind::CloudHypervisor;
    (is_real && !facts.reason.is_empty()).then(|| facts.reason.clone())
}

/// The watchdog that is fed here. Its file is on tmpfs, so reading it never waits.
fn watchdog(run_dir: &Path, margin_ms: u64) -> Option<Watchdog> {
    let record = holm_vmm::watchdog::Record::read(run_dir).unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot read the watchdog's record in the run directory");
        None
    })?;
    Some(Watchdog { timeout_s: record.timeout_s, resets: record.resets, margin_ms })
}

/// Number of this node's VMs, and of those that it reported as unknown.
fn vmms(state: &State, me: NodeId) -> Vmms {
    let mut vmms = Vmms::default();
    for vm in state.vms_on(me) {
        vmms.vms += 1;
        let observed = vm.observed.as_ref().map(|observed| &observed.state);
        vmms.silent += usize::from(matches!(observed, Some(ObservedState::Unknown { .. })));
    }
    vmms
}

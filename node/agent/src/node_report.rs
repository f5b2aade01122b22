//! Reports this node to the cluster: boot, version, hypervisor, inventory, and problems ([`holm_node_base::health`]). Proposed
//! at start and whenever it differs from the cluster's record.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::command::{Command, ReportNode};
use holm_model::condition::{
    CLONE_QUIET_MS, DISK_FULL, DISK_HUNG, DISK_READ_ONLY, KVM_MISSING, RIVAL_RECOVERY, STORAGE_UNRECOGNISED,
    TASK_FAILING, TEST_GUEST_FAILED,
};
use holm_model::host_devices::Offer;
use holm_model::host_software::HostSoftware;
use holm_model::node::{HypervisorFacts, HypervisorKind, NodeReport};
use holm_model::node_profile::NodeProfile;
use holm_model::reply::Done;
use holm_model::resources::PCPU;
use holm_model::usb::UsbReport;
use holm_model::version::Feature;
use holm_model::{
    BootId, Inventory, Outcome, Reason, Reply, ResourceClass, Revision, VmId, hypervisors, rolling_reboot,
    screen,
};
use holm_node_base::app::Shared;
use holm_node_base::app::recognition::Recognition;
use holm_node_base::config::{InventoryConfig, RebootConfig};
use holm_node_base::consensus::propose::propose_after;
use holm_node_base::health::{self, Facts, HostProbe, ProbePaths, SmartSource, SmartWatch};
use holm_node_base::host::time_window::is_known_zone;
use holm_node_base::host::{clock, lvm};
use holm_raft::generation::rivals;
use holm_vmm::cloud_hypervisor::{firmware, landlock};
use holm_vmm::drbd::Drbd;
use holm_vmm::host;
use tokio_util::sync::CancellationToken;

use super::guest_versions::GuestVersions;
use super::host_facts::{self, Cpu};
use super::host_parts::{DedicatedParts, DetectedParts};
use super::host_setup::SetupProbe;
use super::host_topology::Topology;
use super::hypervisor_facts::{self, HypervisorProbe};
use super::migration_facts::{self, MigrationProbe};
use super::orphans::Orphans;
use super::recovery_survey::RecoverySurvey;
use super::{failed_devices, lan_facts, load, replication_facts};

/// How often the host is examined.
const PERIOD: Duration = Duration::from_secs(10);
/// Pause before a report that was not accepted is tried again.
const RETRY: Duration = Duration::from_millis(500);
/// Longest pause after a report whose list of orphans was provisional.
const RESURVEY: Duration = Duration::from_secs(2);
/// Pause before a node without a lease repeats a report that the cluster already has.
const REPEAT_AFTER: Duration = Duration::from_secs(20);
/// Disk space kept for the log and other files of the daemon.
pub const DISK_RESERVE_GIB: u64 = 10;
const GIB: u64 = 1 << 30;
/// Directory in which the kernel describes the host.
const SYSFS: &str = "/sys";
const FILES_UNREADABLE: &str = "VmFilesUnreadable";
/// These make many tasks fail, which are then not reported separately.
const STORAGE_FAULTS: [&str; 5] =
    [DISK_FULL, DISK_HUNG, DISK_READ_ONLY, STORAGE_UNRECOGNISED, FILES_UNREADABLE];

/// Facts about the node that do not change while the daemon runs.
#[derive(Clone, Debug)]
pub struct NodeSettings {
    pub boot_id: BootId,
    pub peer_addr: String,
    pub api_addr: String,
    pub ratios: InventoryConfig,
    /// CPUs and PCI devices that single VMs may have for themselves.
    pub dedicated: DedicatedParts,
    /// Firmware that boots disk images, if it is not in a usual place.
    pub firmware: Option<PathBuf>,
    /// Why the latest test guest has failed.
    pub guest_failure: tokio::sync::watch::Receiver<Option<String>>,
    /// None until the host has been examined.
    pub software: tokio::sync::watch::Receiver<Option<HostSoftware>>,
    /// Likewise.
    pub usb: tokio::sync::watch::Receiver<Option<UsbReport>>,
    /// None if the host has no LVM.
    pub lvm_filter: tokio::sync::watch::Receiver<Option<String>>,
    /// The capabilities about the parts of the release that the host lacks.
    pub release_gaps: tokio::sync::watch::Receiver<BTreeMap<String, String>>,
    /// Whether a simulation would be a fault.
    pub expects_real_guests: bool,
    pub cpu: Cpu,
    pub reboot: RebootConfig,
    pub power_off: RebootConfig,
    pub profile: Option<NodeProfile>,
    /// Directories and addresses that the health checks examine.
    pub places: ProbePaths,
}

/// Reports the node whenever it changes, until cancelled.
pub async fn run(app: Shared, here: NodeSettings, drbd: Drbd, found: Arc<Orphans>, stop: CancellationToken) {
    let mut last: Option<NodeReport> = None;
    let mut reported_at: Option<Instant> = None;
    let mut smart = SmartWatch::start(here.places.smart.clone(), here.places.data_dir.clone());
    let mut probe = HostProbe::new(here.places.clone());
    let mut hypervisor = HypervisorProbe::default();
    let mut guest_versions = GuestVersions::default();
    // Nodes for development and tests do not examine the machine that they share.
    let mut setup = matches!(here.places.smart, SmartSource::Below(_)).then(SetupProbe::default);
    let mut survey = RecoverySurvey::new(&app, Arc::clone(&found));
    let migration = MigrationProbe::new(&app).await;
    let mut networks = app.networks.watch_missing();
    let mut storage = app.storage.watch();
    let mut power = app.power.subscribe();
    let mut address = app.address_conditions.subscribe();
    let mut guest_failure = here.guest_failure.clone();
    let mut software = here.software.clone();
    let mut usb = here.usb.clone();
    let mut lvm_filter = here.lvm_filter.clone();
    let mut release_gaps = here.release_gaps.clone();
    let mut tasks = app.tasks.watch();
    let mut rivalry = app.raft.watch_rivalry();
    let mut web = app.web.facts.subscribe();
    let mut inputs = app.raft.watch_part(|before, now| {
        before.version() == now.version()
            && hypervisor_facts::has_same_inputs(before, now)
            && migration_facts::has_same_inputs(before, now)
            && replication_facts::has_same_inputs(before, now)
    });
    loop {
        inputs.mark_unchanged();
        let Some(orphans) = survey.orphans(&app).await else {
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(PERIOD) => continue,
            }
        };
        let facts = app.hypervisor.facts().await;
        let of_hypervisor = hypervisor.capabilities(app.hypervisor.as_ref()).await;
        let mut report =
            next_report(&app, &here, &mut probe, facts, orphans, found.volumes(), last.as_ref()).await;
        report.capabilities.extend(of_hypervisor);
        report.capabilities.extend(app.web.capabilities());
        report.capabilities.extend(release_gaps.borrow_and_update().clone());
        guest_versions.add_to(&app, &mut report).await;
        if let Some(setup) = &mut setup {
            setup.add_to(&app, &mut report).await;
        }
        add_disk_health(&app, &mut smart, &mut report, last.as_ref());
        let replication = replication_facts::facts(&app, &drbd).await;
        let report = NodeReport { migration: migration.facts(&app).await, replication, ..report };
        // A node that gets no lease may have missed that another host reports as this node: its own report reveals it.
        let refused = app.lease.live().is_none() && reported_at.is_none_or(|at| at.elapsed() >= REPEAT_AFTER);
        let pause = if known(&app, &here, &report) && !refused {
            app.set_recognised();
            last = Some(report);
            PERIOD
        } else if let Some(seen) = may_report(&app, here.boot_id).await {
            let command = Command::ReportNode(ReportNode {
                node: app.raft.node_id(),
                sequence: clock::boot_ns(),
                peer_addr: here.peer_addr.clone(),
                api_addr: here.api_addr.clone(),
                report: report.clone(),
            });
            reported_at = Some(Instant::now());
            match propose_after(&app.raft, command, seen).await {
                Some(Reply::Done(Done { outcome: Outcome::OtherHost(_), .. })) => {
                    tracing::error!(
                        node = %app.raft.node_id(),
                        boot = %here.boot_id,
                        "another host uses this node's identity and has reported more recently, so this host no longer starts VMs. \
                         Power off the copy, and then reboot this host"
                    );
                    PERIOD
                }
                Some(Reply::Done(_)) => {
                    app.set_recognised();
                    last = Some(report);
                    PERIOD
                }
                // Another host was recorded meanwhile, or a later report of this host.
                Some(Reply::Rejected(Reason::StaleReport)) => PERIOD,
                // Every refusal is an entry of the log, so the next try waits.
                Some(_) => {
                    app.set_recognised();
                    PERIOD
                }
                None => RETRY,
            }
        } else {
            RETRY
        };
        let pause = if survey.is_complete() { pause } else { pause.min(RESURVEY) };
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(pause) => {}
            Ok(()) = inputs.changed() => {}
            Ok(()) = networks.changed() => {}
            () = smart.changed() => {}
            () = probe.changed() => {}
            Ok(()) = storage.changed() => {}
            Ok(()) = power.changed() => {}
            Ok(()) = address.changed() => {}
            Ok(()) = guest_failure.changed() => {}
            Ok(()) = software.changed() => {}
            Ok(()) = usb.changed() => {}
            Ok(()) = lvm_filter.changed() => {}
            Ok(()) = release_gaps.changed() => {}
            Ok(()) = tasks.changed() => {}
            Ok(()) = rivalry.changed() => {}
            Ok(()) = web.changed() => {}
        }
    }
}

fn add_disk_health(app: &Shared, smart: &mut SmartWatch, report: &mut NodeReport, last: Option<&NodeReport>) {
    let known = app.raft.state();
    let recorded = known.state.nodes.get(&app.raft.node_id()).and_then(|node| node.report.as_ref());
    smart.add_to(report, last.or(recorded));
    health::defer_during_trial(report, &known.state, app.raft.node_id());
}

/// Returns the revision from which this host may report. A host that the record does not name first asks the cluster
/// whether it is the only one: a copy must not take the place of the node it was copied from (FENCING.md, rule 24).
async fn may_report(app: &Shared, boot: BootId) -> Option<Revision> {
    let published = app.raft.state();
    let record = published.state.nodes.get(&app.raft.node_id());
    let is_named =
        record.is_some_and(|node| node.report.as_ref().is_none_or(|report| report.boot_id == boot));
    // The cluster has accepted another host as this node since: report, so that it learns that there are two.
    let is_over = record.is_some_and(|node| node.past_boots.contains(&boot));
    if is_named || is_over { Some(published.state.revision) } else { app.raft.only_host(boot).await }
}

/// Whether the applied state already has this report.
fn known(app: &Shared, here: &NodeSettings, report: &NodeReport) -> bool {
    let published = app.raft.state();
    published.state.nodes.get(&app.raft.node_id()).is_some_and(|node| {
        node.report.as_ref() == Some(report)
            // After a recovery the cluster waits for a new report, even if nothing has changed on this host.
            && !published.state.awaits_report_of(node.id)
            && node.peer_addr == here.peer_addr
            && node.api_addr == here.api_addr
            // One more report shows that this host is now the only one.
            && node.cloned_at.is_none_or(|at| app.raft.now_in(&published.state).since_ms(at) < CLONE_QUIET_MS)
    })
}

async fn next_report(
    app: &Shared,
    here: &NodeSettings,
    probe: &mut HostProbe,
    facts: HypervisorFacts,
    orphans: BTreeMap<VmId, holm_model::Message>,
    orphan_volumes: Vec<PathBuf>,
    last: Option<&NodeReport>,
) -> NodeReport {
    let known = app.raft.state();
    let recorded = known.state.nodes.get(&app.raft.node_id()).and_then(|node| node.report.as_ref());
    let last = last.or(recorded);
    let status = app.raft.status().borrow().clone();
    let topology = Topology::read(Path::new(SYSFS));
    let DetectedParts { offer, missing } = here.dedicated.find(&topology, Path::new(SYSFS));
    let host = probe.probe(&status, &facts, &known.state, app.raft.node_id()).await;
    let is_witness = known.state.nodes.get(&app.raft.node_id()).is_some_and(|node| node.witness);
    let host = if is_witness {
        // It holds no VMs, and so misses nothing that they need.
        Facts { hypervisor_problem: None, ..host }
    } else {
        let mut networks = app.networks.problems();
        // A new condition fails the trial of a release, and 0.5.0 did not notice an unplugged cable.
        if known.state.running_upgrade().is_some_and(|it| it.stage(app.raft.node_id()).is_on_trial()) {
            networks.retain(|problem| !matches!(problem, holm_net::Problem::NoUplink { .. }));
        }
        let mesh = app.replication_links.mesh_health().problem;
        networks.extend(mesh.map(|message| holm_net::Problem::Other { message }));
        Facts { missing_parts: missing, networks, orphan_volumes, ..host }
    };
    let before = last.map(|report| report.conditions.clone()).unwrap_or_default();
    let mut found = health::evaluate(&host, &before.keys().map(String::as_str).collect());
    if let Recognition::Unrecognised(problem) = app.storage.watch().borrow().clone()
        && !is_witness
    {
        // Members of an earlier release must also keep new VMs away, and do so only for the conditions that they know.
        found.insert(if known.state.has_trash() { STORAGE_UNRECOGNISED } else { DISK_READ_ONLY }, problem);
    }
    found.extend(here.guest_failure.borrow().clone().map(|failure| (TEST_GUEST_FAILED, failure)));
    found.extend(
        failed_devices::condition(app, &known.state).map(|problem| (health::VM_DEVICE_FAILED, problem)),
    );
    found.extend(app.raft.rival().map(|rival| (RIVAL_RECOVERY, rivals::describe(&rival))));
    found.extend(app.power.borrow().clone());
    found.extend(app.address_conditions.borrow().clone());
    found.extend(app.storage.unreadable_files.lock().clone().map(|problem| (FILES_UNREADABLE, problem)));
    *app.disk_faults.lock() = STORAGE_FAULTS.iter().filter_map(|name| found.get(name).cloned()).collect();
    if !STORAGE_FAULTS.iter().any(|name| found.contains_key(name)) {
        found.extend(app.tasks.problem().map(|problem| (TASK_FAILING, problem)));
    }
    if let Some(window) = known.state.fleet.link.window.as_ref().filter(|it| !is_known_zone(&it.time_zone)) {
        let message = format!(
            "the time zone {} is unknown, so the window of the link uses UTC. Update the package tzdata, or set \
             the window again with `holm cluster link`",
            window.time_zone
        );
        found.insert("TimeZoneUnknown", message);
    }
    found.extend(
        hypervisor_facts::condition(&known.state, &facts, here.expects_real_guests).filter(|_| !is_witness),
    );
    let needs_no_kvm = hypervisors::is_top_without_vms(&known.state) && found.remove(KVM_MISSING).is_some();
    if let Some(message) =
        found.get_mut(KVM_MISSING).filter(|_| known.state.vms.is_empty() && known.state.top.is_none())
    {
        message.push_str(". A top without VMs needs no KVM, so this also ends when a cell joins");
    }
    let vcpus_max = topology.kvm.map_or(u64::MAX, |kvm| kvm.max_vcpus as u64);
    let mut inventory =
        inventory(here.ratios, amounts(&host, shared_cpus(&topology, &offer)), vcpus_max, last);
    // Without the condition, only the fault of a real hypervisor would keep VMs away.
    if is_witness || needs_no_kvm && facts.kind == HypervisorKind::Simulated {
        inventory.clear();
    } else if !offer.cpus.is_empty() {
        let dedicated = offer.cpus.len() as u64;
        inventory.insert(ResourceClass::Custom(PCPU.to_owned()), Inventory::bounded(dedicated, vcpus_max));
    }
    let boots_disks = firmware::find(here.firmware.as_deref()).is_ok();
    let mut capabilities =
        host_facts::capabilities(&here.cpu, &facts, boots_disks, landlock::check(), host.watchdog);
    capabilities.extend(host_facts::confinement(&facts, holm_vmm::confinement::check()));
    capabilities.extend(topology.capabilities());
    capabilities.extend(here.lvm_filter.borrow().clone().map(|value| (lvm::CAPABILITY.into(), value)));
    if !is_witness {
        let fault = app.hypervisor.check_screens().err();
        capabilities.insert(screen::CAPABILITY.into(), fault.unwrap_or_else(|| screen::AVAILABLE.into()));
    }
    capabilities.extend(holm_node_base::host::release::capabilities());
    capabilities.extend(app.power_status.borrow().capabilities());
    capabilities
        .extend(here.reboot.capability().map(|value| (rolling_reboot::CAPABILITY.into(), value.into())));
    let powers_off = here.power_off.capability().filter(|_| here.power_off.enabled);
    capabilities.extend(powers_off.map(|value| (holm_model::shutdown::CAPABILITY.into(), value.into())));
    let software = here.software.borrow().clone().map(Box::new).or_else(|| last?.software.clone());
    let usb = here.usb.borrow().clone().map(Box::new).or_else(|| last?.usb.clone());
    let load = || load::thousandths(topology.cpus().unwrap_or(1));
    let reported_load = last.map_or(0, |last| last.load_thousandths);
    let mut report = NodeReport {
        boot_id: here.boot_id,
        version: holm_release::launch::own_version().to_owned(),
        capabilities,
        hypervisor: facts,
        inventory,
        offer,
        conditions: health::conditions(found, &before, clock::now()),
        traits: here.cpu.traits.clone(),
        load_thousandths: match load::is_replicated(&known.state) {
            true => host_facts::coarse_load(load(), reported_load),
            false => 0,
        },
        orphans,
        migration: None,
        replication: None,
        software: software.filter(|_| known.state.supports(Feature::HostUpdates)),
        usb: usb.filter(|it| **it != UsbReport::default() && known.state.supports(Feature::Usb)),
        lans: lan_facts::facts(app).await,
        profile: here
            .profile
            .clone()
            .filter(|_| known.state.supports(Feature::ReleaseArchives))
            .map(Box::new),
    };
    report.clip();
    report
}

/// Number of CPUs that VMs share: the online CPUs that are not dedicated. The CPUs to which this process is bound do
/// not matter: binding is the usual way to keep the daemon off dedicated CPUs.
fn shared_cpus(topology: &Topology, offer: &Offer) -> Option<u64> {
    let online = topology.online.as_ref()?;
    Some(online.iter().filter(|cpu| !offer.cpus.contains_key(cpu)).count() as u64)
}

/// The memory that a host keeps for itself.
pub fn memory_reserve_mib(total_mib: u64) -> u64 {
    (total_mib / 20).max(1024)
}

/// Total and reserved amount of each class; none for a class that cannot be measured at present.
fn amounts(facts: &Facts, cpus: Option<u64>) -> [(ResourceClass, Option<(u64, u64)>); 3] {
    let memory = host::memory_mib().map(|mib| (mib, memory_reserve_mib(mib)));
    let disk =
        facts.amount.map(|disk| (disk.total_bytes / GIB, DISK_RESERVE_GIB + disk.images_bytes.div_ceil(GIB)));
    [
        (ResourceClass::Vcpu, cpus.map(|cpus| (cpus, 0))),
        (ResourceClass::MemoryMb, memory.ok()),
        (ResourceClass::DiskGb, disk),
    ]
}

/// Builds the inventory. A class that cannot be measured keeps its last report. One VM gets at most what the host has,
/// whatever the ratio, as with Nova's drivers: two of its vCPUs on one CPU would wait for each other.
fn inventory(
    ratios: InventoryConfig,
    amounts: [(ResourceClass, Option<(u64, u64)>); 3],
    vcpus_max: u64,
    last: Option<&NodeReport>,
) -> BTreeMap<ResourceClass, Inventory> {
    let ratio = |class: &ResourceClass| match class {
        ResourceClass::Vcpu => ratios.cpu_allocation_ratio,
        ResourceClass::MemoryMb => ratios.ram_allocation_ratio,
        _ => ratios.disk_allocation_ratio,
    };
    let of = |(class, amount): (ResourceClass, Option<(u64, u64)>)| {
        let inventory = match amount {
            Some((total, reserved)) => Inventory {
                reserved,
                allocation_ratio_thousandths: (ratio(&class) * 1000.0).round() as u64,
                ..Inventory::bounded(total, if class == ResourceClass::Vcpu { vcpus_max } else { u64::MAX })
            },
            None => last?.inventory.get(&class)?.clone(),
        };
        Some((class, inventory))
    };
    amounts.into_iter().filter_map(of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpus_set_apart_are_taken_off_those_of_the_host_once() {
        let topology = |online: Option<&str>| Topology {
            online: online.and_then(host::cpu_list),
            ..Topology::default()
        };
        let offer =
            |cpus: &[u32]| Offer { cpus: cpus.iter().map(|cpu| (*cpu, 0)).collect(), ..Offer::default() };
        for (online, dedicated, expected) in [
            (Some("0-7"), &[2, 3, 4, 5, 6, 7][..], Some(2)),
            (Some("0-7"), &[], Some(8)),
            (Some("0-3,8-9"), &[8, 9], Some(4)),
            (Some("0-1"), &[0, 1], Some(0)),
            (None, &[], None),
        ] {
            assert_eq!(
                shared_cpus(&topology(online), &offer(dedicated)),
                expected,
                "{online:?} {dedicated:?}"
            );
        }
    }

    /// Nova's libvirt driver reports `max_unit` = total for VCPU, PCPU, MEMORY_MB and DISK_GB.
    #[test]
    fn largest_vm_is_limited_by_the_host_whatever_the_ratio() {
        let ratios = InventoryConfig { cpu_allocation_ratio: 4.0, ..InventoryConfig::default() };
        let amounts = |cpus| {
            [
                (ResourceClass::Vcpu, Some((cpus, 0))),
                (ResourceClass::MemoryMb, Some((8192, 1024))),
                (ResourceClass::DiskGb, Some((100, 10))),
            ]
        };
        let most = |cpus, vcpus_max| {
            let reported = inventory(ratios, amounts(cpus), vcpus_max, None);
            reported.into_values().map(|inventory| inventory.max_unit).collect::<Vec<_>>()
        };
        assert_eq!(most(4, u64::MAX), [4, 8192, 100]);
        assert_eq!(most(4096, 1024), [1024, 8192, 100], "KVM's bound");
        assert_eq!(most(0, u64::MAX), [1, 8192, 100], "all CPUs are set apart");
    }

    /// Runs as a daemon that is bound to the CPUs that are not dedicated, as `CPUAffinity=` of its unit does it.
    #[test]
    fn a_daemon_bound_to_one_cpu_answers_for_the_whole_host() {
        let first = *host::online_cpus().expect("CPUs").first().expect("one");
        let mut one = nix::sched::CpuSet::new();
        one.set(usize::try_from(first).expect("small")).expect("a CPU");
        let bound = std::thread::spawn(move || {
            nix::sched::sched_setaffinity(nix::unistd::Pid::from_raw(0), &one).expect("it may be bound");
            (std::thread::available_parallelism().expect("one").get(), Topology::read(Path::new(SYSFS)))
        });
        let (usable, topology) = bound.join().expect("it ends");
        assert_eq!(usable, 1);
        assert_eq!(topology.online, host::online_cpus().ok());
    }
}

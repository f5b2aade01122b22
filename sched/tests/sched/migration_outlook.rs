//! The destination of a migration, the obstacles to a live one, and the effect of its reservation on other decisions.

use holm_model::command::{Command, CreateLocalVolume, NewPort, ReportVolume, VolumeReport};
use holm_model::flavor::Size;
use holm_model::group::GroupPolicy;
use holm_model::host_devices::PciDevice;
use holm_model::migration_facts::MigrationFacts;
use holm_model::node::{HypervisorKind, NodeReport};
use holm_model::operation::{MigrationCause, MigrationRequest};
use holm_model::policy::NPlusOne;
use holm_model::{BootId, NodeId, VmId, VolumeId};
use holm_sched::controllers::Placement;
use holm_sched::rebalance::{Bounds, Scope, due, rebalance};
use holm_sched::what_if::Voters;
use holm_sched::{Controller, Facts, Policy, n_plus_one, what_if};
use holm_wording::Worded;
use uuid::Uuid;

use crate::cluster::{Cluster, HostSize, MEDIUM, SMALL_VM};
use crate::migrating::{cold, to};

const LARGE_VM: Size = Size { vcpus: 5, memory_mib: 1024, disk_gib: 1 };

fn any() -> MigrationRequest {
    MigrationRequest::default()
}

fn destination(cluster: &Cluster, vm: VmId, request: MigrationRequest) -> Option<u64> {
    cluster.outlook(vm, request).destination.map(|node| node.0)
}

fn failure(cluster: &Cluster, vm: VmId, request: MigrationRequest) -> String {
    cluster.outlook(vm, request).failure(&cluster.state).expect("the migration is impossible").worded()
}

#[test]
fn weighers_choose_the_destination_unless_one_is_named() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let vm = cluster.small_on(1);
    cluster.small_on(2);
    assert_eq!((destination(&cluster, vm, any()), destination(&cluster, vm, to(2))), (Some(3), Some(2)));
    cluster.cordon(2, "repair");
    assert_eq!(failure(&cluster, vm, to(2)), "no node can take the VM (n2: the node is cordoned: repair)");
}

#[test]
fn single_node_has_no_destination() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    let vm = cluster.small_on(1);
    assert_eq!(failure(&cluster, vm, any()), "the cluster has no other node");
}

#[test]
fn vm_created_for_a_node_needs_a_named_destination() {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    let vm = cluster.running_on(1, |cluster| cluster.create(SMALL_VM, |vm| vm.node = Some(NodeId(1))));
    assert!(failure(&cluster, vm, any()).starts_with("the VM is tied to node `n1`"));
    assert_eq!((destination(&cluster, vm, cold()), destination(&cluster, vm, to(2))), (None, Some(2)));
}

#[test]
fn local_volume_moves_with_its_vm_and_needs_space() {
    let mut cluster =
        Cluster::of(&[MEDIUM, HostSize { disk_gib: 50, ..MEDIUM }, HostSize { vcpus: 1, ..MEDIUM }]);
    let id = VolumeId(Uuid::from_u128(9000));
    cluster.done(Command::CreateLocalVolume(CreateLocalVolume {
        id,
        name: "data".into(),
        size_gib: 60,
        no_backup: false,
    }));
    let vm = cluster.running_on(1, |cluster| cluster.create(SMALL_VM, |vm| vm.volumes = vec![id]));
    cluster.done(Command::ReportVolume(ReportVolume {
        node: NodeId(1),
        boot_id: BootId(Uuid::from_u128(1)),
        volume: id,
        report: VolumeReport::Present { size_gib: 60 },
    }));
    let outlook = cluster.outlook(vm, any());
    assert_eq!(outlook.destination, Some(NodeId(3)));
    assert_eq!(outlook.refusals[0].message.worded(), "DISK_GB: 61 wanted, 50 free of 50");
}

/// A cluster with real hypervisors whose node 2 differs from node 1, and a VM on node 1.
fn differing(change: impl FnOnce(&mut NodeReport)) -> (Cluster, VmId) {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    for n in [1, 2] {
        cluster.report_with(n, |report| {
            (report.hypervisor.kind, report.hypervisor.version) =
                (HypervisorKind::CloudHypervisor, "v56.1".into());
            report.hypervisor.reason.clear();
            report.capabilities =
                crate::cluster::strings(&[("arch", "x86_64"), ("cpu_vendor", "GenuineIntel")]);
            report.migration = Some(MigrationFacts {
                cpu_features: vec![1 << 28, 0, 1 << 5 | 1 << 6],
                ..Default::default()
            });
        });
    }
    let vm = cluster.small_on(1);
    cluster.report_with(2, change);
    (cluster, vm)
}

type Change = Box<dyn FnOnce(&mut NodeReport)>;

fn version(version: &'static str) -> Change {
    Box::new(move |report| report.hypervisor.version = version.into())
}

fn capability(key: &'static str, value: &'static str) -> Change {
    Box::new(move |report| _ = report.capabilities.insert(key.into(), value.into()))
}

fn features(cpu_features: [u32; 3]) -> Change {
    Box::new(move |report| {
        report.migration = Some(MigrationFacts { cpu_features: cpu_features.into(), ..Default::default() })
    })
}

#[test]
fn obstacle_to_a_live_migration_leaves_the_cold_one() {
    let cases = [
        (
            features([0, 1, 0]),
            "the node's CPU lacks features that the running guest has: avx, avx2, CPUID 0x7.0 EBX bit 6",
        ),
        (
            capability("cpu_vendor", "AuthenticAMD"),
            "the node's CPU vendor is AuthenticAMD, but the guest runs on GenuineIntel",
        ),
        (
            version("v55.0"),
            "the node has Cloud Hypervisor v55.0, which is older than v56.1, on which the guest runs. Upgrade it first",
        ),
        (
            version("v59.0"),
            "the node has Cloud Hypervisor v59.0, which is more than 2 releases newer than v56.1, on which the guest runs",
        ),
    ];
    for (change, expected) in cases {
        let (cluster, vm) = differing(change);
        let outlook = cluster.outlook(vm, any());
        assert_eq!(outlook.obstacles[0].message.worded(), expected);
        assert_eq!((outlook.destination, outlook.cold_destination), (None, Some(NodeId(2))), "{expected}");
        assert_eq!(destination(&cluster, vm, cold()), Some(2), "{expected}");
    }
}

#[test]
fn narrower_cpu_prevents_a_live_migration() {
    let with_bits = |source, target| {
        let (mut cluster, vm) = differing(capability("guest_address_bits", target));
        cluster.report_with(1, capability("guest_address_bits", source));
        let outlook = cluster.outlook(vm, any());
        assert_eq!(destination(&cluster, vm, cold()), Some(2));
        outlook.obstacles.first().map(|obstacle| obstacle.message.worded())
    };
    assert_eq!(with_bits("39", "46"), None);
    assert_eq!(
        with_bits("46", "39").unwrap(),
        "the node's CPU has 39 physical address bits, but the guest was booted with 46"
    );
}

#[test]
fn version_of_the_running_guest_counts_instead_of_the_installed_one() {
    let obstacle = |run_offset, running: &str| {
        let (mut cluster, vm) = differing(version("v55.0"));
        let run = cluster.state.vms[&vm].power.run + run_offset;
        let capability = holm_model::hypervisor_versions::capability(vm, run, running);
        cluster.report_with(1, |report| report.capabilities.extend([capability]));
        assert_eq!(destination(&cluster, vm, cold()), Some(2));
        cluster.outlook(vm, any()).obstacles.first().map(|obstacle| obstacle.message.worded())
    };
    assert_eq!(obstacle(0, "v55.0"), None);
    assert_eq!(obstacle(0, "v54.2"), None);
    assert_eq!(
        obstacle(0, "v53.0-246-gae44c2971").unwrap(),
        "the guest runs on Cloud Hypervisor v53.0-246-gae44c2971, whose live migration can damage its data"
    );
    assert!(obstacle(1, "v55.0").unwrap().contains("older than v56.1"), "the report is about another run");
}

#[test]
fn newer_node_or_unknown_facts_are_no_obstacle() {
    let unreported: Change = Box::new(|report| report.migration = None);
    for change in [version("v56.0"), version("v58.3"), features([u32::MAX; 3]), unreported] {
        let (cluster, vm) = differing(change);
        assert_eq!(destination(&cluster, vm, any()), Some(2));
    }
}

#[test]
fn another_platform_prevents_a_cold_migration_too() {
    let simulated: Change = Box::new(|report| report.hypervisor.kind = HypervisorKind::Simulated);
    for (change, by) in [(simulated, "Hypervisor"), (capability("arch", "aarch64"), "Cpu")] {
        let (cluster, vm) = differing(change);
        let outlook = cluster.outlook(vm, any());
        assert_eq!(
            (outlook.destination, outlook.cold_destination, outlook.refusals[0].by.as_str()),
            (None, None, by)
        );
    }
}

#[test]
fn node_without_the_vms_network_is_the_last_choice_of_a_cold_migration() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let network = *cluster.state.networks.keys().next().expect("every cluster has a network");
    let port = NewPort::on(network);
    let vm = cluster.running_on(1, |cluster| cluster.create(SMALL_VM, |vm| vm.guest.ports = vec![port]));
    cluster.small_on(3);
    let lacking = MigrationFacts { missing_networks: [network].into(), ..Default::default() };
    cluster.report_facts(2, lacking.clone());
    assert_eq!(
        failure(&cluster, vm, to(2)),
        "no node can take the VM (n2: the node cannot connect guests to network `default`)"
    );
    assert_eq!(destination(&cluster, vm, cold()), Some(3));
    cluster.cordon(3, "repair");
    assert_eq!(destination(&cluster, vm, cold()), Some(2));
    cluster.report_facts(1, lacking);
    assert_eq!(destination(&cluster, vm, any()), Some(2), "the guest has no such interface now");
}

#[test]
fn passed_through_device_needs_a_cold_migration_to_a_node_that_has_one() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let gpu =
        PciDevice { alias: "gpu".into(), vendor: "10de".into(), product: "20b0".into(), numa_node: None };
    for n in [1, 3] {
        cluster.report_with(n, |report| report.offer.devices = [("0000:3b:00.0".into(), gpu.clone())].into());
    }
    let vm = cluster.running_on(1, |cluster| cluster.vm_of(&[("pci_passthrough:alias", "gpu:1")]));
    assert_eq!(
        failure(&cluster, vm, any()),
        "the guest uses a passed-through device (0000:3b:00.0), whose state cannot be copied"
    );
    assert_eq!(cluster.outlook(vm, any()).cold_destination, Some(NodeId(3)));
}

fn member(cluster: &mut Cluster, group: holm_model::GroupId) -> VmId {
    cluster.create(SMALL_VM, |vm| vm.scheduling.group = Some(group))
}

#[test]
fn anti_affinity_counts_claims_and_reservations() {
    let mut cluster = Cluster::of(&[MEDIUM; 3]);
    let group = cluster.group(1, GroupPolicy::AntiAffinity, None);
    let [first, second] = [1, 2].map(|n| cluster.running_on(n, |cluster| member(cluster, group)));
    cluster.begin(first, any());
    cluster.control();
    assert_eq!((cluster.reserved(first), destination(&cluster, second, any())), (Some(3), None));
    let third = member(&mut cluster, group);
    assert_eq!(cluster.placed_on(third), None);
}

#[test]
fn new_member_of_an_affinity_group_waits_for_the_migration() {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    let group = cluster.group(1, GroupPolicy::Affinity, None);
    let first = cluster.running_on(1, |cluster| member(cluster, group));
    cluster.begin(first, any());
    cluster.control();
    let second = member(&mut cluster, group);
    assert_eq!(cluster.placed_on(second), None);
    cluster.complete(first);
    assert_eq!(cluster.placed_on(second), Some(2));
}

#[test]
fn destination_keeps_n_plus_one_except_in_a_drain() {
    // Only node 2 can take the failover VM of node 1.
    let mut cluster =
        Cluster::of(&[MEDIUM, MEDIUM, HostSize { vcpus: 4, ..MEDIUM }, HostSize { vcpus: 4, ..MEDIUM }]);
    cluster.failover_on(1, LARGE_VM);
    let vm = cluster.running_on(3, |cluster| cluster.vm(Size { vcpus: 4, ..SMALL_VM }));
    assert_eq!(destination(&cluster, vm, any()), Some(2));
    cluster.policy(|policy| policy.n_plus_one = NPlusOne::Refuse);
    assert_eq!(destination(&cluster, vm, any()), Some(4));
    assert_eq!(cluster.outlook(vm, to(2)).refusals[0].by, "NPlusOne");
    assert_eq!(
        destination(&cluster, vm, MigrationRequest { cause: MigrationCause::Drain, ..to(2) }),
        Some(2)
    );
}

#[test]
fn predictions_do_not_count_a_migrating_vm_twice() {
    let mut cluster = Cluster::of(&[MEDIUM, MEDIUM, HostSize { vcpus: 1, ..MEDIUM }]);
    let vm = cluster.failover_on(1, LARGE_VM);
    cluster.begin(vm, any());
    cluster.control();
    assert_eq!(cluster.reserved(vm), Some(2));
    assert!(n_plus_one(&cluster.state).holds());
    assert_eq!(what_if(&cluster.state, &[NodeId(1)], &[], &Voters::All).moves[0].to, NodeId(2));
}

#[test]
fn no_vm_is_evicted_for_capacity_that_a_migration_will_free() {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    cluster.policy(|policy| policy.preemption = true);
    let preemptible = |cluster: &mut Cluster| {
        cluster.create(Size { vcpus: 4, ..SMALL_VM }, |vm| {
            (vm.scheduling.preemptible, vm.policies.disk_loss) = (true, holm_model::vm::DiskLoss::Recreate);
        })
    };
    let [leaving, _] = [1, 1].map(|n| cluster.running_on(n, preemptible));
    cluster.begin(leaving, any());
    cluster.control();
    cluster.create(SMALL_VM, |vm| (vm.node, vm.scheduling.priority) = (Some(NodeId(1)), 10));
    let commands = Placement.decide(&cluster.state, &Facts { now: cluster.now, ..Facts::default() });
    assert!(!commands.iter().any(|command| matches!(command, Command::PreemptVms(_))), "{commands:?}");
}

#[test]
fn all_migrations_of_a_rebalance_are_due_at_once() {
    let mut cluster = Cluster::of(&[MEDIUM; 6]);
    (0..12).for_each(|n| _ = cluster.small_on(1 + n % 3));
    let policy = Policy::default();
    let plan = rebalance(&cluster.state, &policy, Bounds { max_moves: 6, min_gain: 1 }, Scope::All);
    assert_eq!(due(&cluster.state, &policy, &plan).len(), 6);
}

#[test]
fn rebalance_by_migration_moves_running_pinned_vms_once() {
    let mut cluster = Cluster::of(&[MEDIUM; 2]);
    (0..4).for_each(|_| _ = cluster.small_on(1));
    let policy = Policy::default();
    assert_eq!(rebalance(&cluster.state, &policy, Bounds::default(), Scope::Failover).moves, []);
    let plan = rebalance(&cluster.state, &policy, Bounds::default(), Scope::All);
    let moves: Vec<_> = due(&cluster.state, &policy, &plan).into_iter().map(|of| (of.vm, of.to.0)).collect();
    assert_eq!(moves.len(), 2);
    for (vm, node) in moves {
        cluster.begin(vm, MigrationRequest { cause: MigrationCause::Rebalance, ..to(node) });
    }
    cluster.control();
    let next = rebalance(&cluster.state, &policy, Bounds::default(), Scope::All);
    assert_eq!((next.before, next.moves), (0, Vec::new()), "one VM is copying and one is queued");
}

#[test]
fn rebalance_by_migration_stops_no_guest() {
    let (mut cluster, first) = differing(version("v55.0"));
    cluster.small_on(1);
    let moved = |cluster: &Cluster| -> Vec<VmId> {
        let plan = rebalance(&cluster.state, &Policy::default(), Bounds::default(), Scope::All);
        plan.moves.iter().map(|of| of.vm).collect()
    };
    assert_eq!(moved(&cluster), []);
    let plan = rebalance(&cluster.state, &Policy::default(), Bounds::default(), Scope::All);
    assert!(plan.fixed[0].why.contains("v55.0"), "{plan:?}");
    cluster.switch_off(first);
    assert_eq!(moved(&cluster), [first]);
}

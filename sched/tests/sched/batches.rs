//! Tests of atomic batches: all VMs of a batch get hosts in one entry, or none does.

use holm_model::command::{BatchFit, Choice, CreateVm, CreateVms, DeleteVm, NoHost, PlaceVms};
use holm_model::flavor::Size;
use holm_model::policy::{BUILD_TIMEOUT_S, NPlusOne};
use holm_model::vm::{Availability, DiskLoss, OnNoHost, VmStatus, WantPower};
use holm_model::{Actor, Command, Outcome, Reason, Reply, VmId};
use holm_sched::admissible_prefix::admissible_prefix;
use holm_sched::admission::{admitted_at, objections};
use holm_sched::controllers::Placement;
use holm_sched::{Controller, Facts, NPlusOneChecker, decide_again, forecast, n_plus_one};
use holm_wording::Worded;

use crate::cluster::{Cluster, HostSize, MEDIUM};

/// Half of a small host.
const HALF: Size = Size { vcpus: 4, memory_mib: 1024, disk_gib: 0 };
const SMALL: HostSize = HostSize { vcpus: 8, memory_mib: 8192, disk_gib: 100 };

fn batch(cluster: &mut Cluster, count: usize, on_no_host: OnNoHost) -> Vec<VmId> {
    let flavor = cluster.flavor_with(HALF, &[]);
    let items: Vec<_> =
        (0..count).map(|_| cluster.request(flavor, |vm| vm.on_no_host = on_no_host)).collect();
    match cluster.done(Command::CreateVms(CreateVms { items, atomic: true })).outcome {
        Outcome::Vms { created, .. } => created,
        other => panic!("{other:?}"),
    }
}

fn decide(cluster: &Cluster) -> Vec<Command> {
    Placement.decide(&cluster.state, &Facts { now: cluster.now, ..Facts::default() })
}

fn placed(cluster: &Cluster, vms: &[VmId]) -> usize {
    vms.iter().filter(|vm| cluster.record(**vm).claim.is_some()).count()
}

#[test]
fn an_atomic_batch_is_placed_only_when_all_its_vms_fit() {
    let mut cluster = Cluster::of(&[SMALL; 3]);
    let vms = batch(&mut cluster, 10, OnNoHost::Queue);
    let commands = decide(&cluster);
    let [Command::NoHost(told)] = commands.as_slice() else {
        panic!("one entry for all of them: {commands:?}")
    };
    assert_eq!(told.batch, Some(BatchFit { fit: 6, of: 10 }));
    cluster.carry_out(commands);
    for vm in &vms {
        let record = cluster.record(*vm);
        assert_eq!((record.status, record.claim.is_none()), (VmStatus::Build, true));
        let why = &record.fault.as_ref().expect("it waits for a reason").message.worded();
        let expected = "only 6 of the 10 VMs of its atomic batch fit. For the next VM, no \
                        node fits it (3 × Capacity)";
        assert_eq!(why, expected);
        assert_eq!(
            decide_again(&cluster.state, *vm, record.decision.as_ref().expect("it is kept")).candidates,
            0
        );
    }
    assert_eq!(decide(&cluster), [], "what was said is not said again");
    for gone in &vms[7..9] {
        cluster.done(Command::DeleteVm(DeleteVm { vm: *gone, expected: None }));
    }
    cluster.carry_out(decide(&cluster));
    assert_eq!(placed(&cluster, &vms[..7]), 0, "seven of eight still are not all");
    // The batch holds up no other VM: a small one goes past.
    let small = cluster.vm(Size { vcpus: 1, memory_mib: 64, disk_gib: 0 });
    assert!(cluster.placed_on(small).is_some());
    cluster.update(1, |node| {
        let more = holm_model::resources::InventoryOverride {
            allocation_ratio_thousandths: Some(16_000),
            ..Default::default()
        };
        node.inventory.insert(holm_model::ResourceClass::Vcpu, Some(more));
    });
    let commands = decide(&cluster);
    let [Command::PlaceVms(all)] = commands.as_slice() else { panic!("{commands:?}") };
    assert!(all.atomic && all.placements.len() == 8);
    let seen = cluster.state.clone();
    cluster.carry_out(commands);
    for vm in vms.iter().filter(|vm| cluster.state.vms.contains_key(*vm)) {
        let record = cluster.record(*vm);
        assert_eq!((record.claim.is_some(), record.batch), (true, None), "from now on each is for itself");
        let made = record.decision.as_ref().expect("it is kept");
        assert_eq!(&decide_again(&seen, *vm, made), made);
    }
}

#[test]
fn an_atomic_batch_that_does_not_wait_fails_as_a_whole() {
    let mut cluster = Cluster::of(&[SMALL; 3]);
    let vms = batch(&mut cluster, 7, OnNoHost::Fail);
    cluster.carry_out(decide(&cluster));
    for vm in &vms {
        let record = cluster.record(*vm);
        assert_eq!((record.status, record.batch), (VmStatus::Error, None));
        assert!(record.fault.as_ref().expect("why").message.worded().starts_with("only 6 of the 7"));
    }
    let vms = batch(&mut cluster, 6, OnNoHost::Fail);
    cluster.carry_out(decide(&cluster));
    assert_eq!(placed(&cluster, &vms), 6);
}

#[test]
fn a_batch_has_its_turn_when_its_first_is_due() {
    let mut cluster = Cluster::of(&[SMALL]);
    let first = batch(&mut cluster, 2, OnNoHost::Queue);
    let later = cluster.vm(HALF);
    let commands = decide(&cluster);
    let entries: Vec<(bool, usize)> = commands
        .iter()
        .filter_map(|command| match command {
            Command::PlaceVms(PlaceVms { atomic, placements, .. }) => Some((*atomic, placements.len())),
            _ => None,
        })
        .collect();
    assert_eq!(entries, [(true, 2)]);
    cluster.carry_out(commands);
    assert_eq!((placed(&cluster, &first), placed(&cluster, &[later])), (2, 0));
    // A batch that does not fit holds up no VM behind it.
    let mut cluster = Cluster::of(&[SMALL]);
    let first = batch(&mut cluster, 3, OnNoHost::Queue);
    let later = cluster.vm(HALF);
    cluster.carry_out(decide(&cluster));
    assert_eq!((placed(&cluster, &first), placed(&cluster, &[later])), (0, 1));
}

#[test]
fn a_late_entry_places_no_vm_of_an_atomic_batch() {
    let mut cluster = Cluster::of(&[SMALL; 2]);
    let vms = batch(&mut cluster, 4, OnNoHost::Queue);
    let commands = decide(&cluster);
    cluster.cordon(2, "meanwhile");
    let [late] = &commands[..] else { panic!("{commands:?}") };
    cluster.done(late.clone());
    assert_eq!(placed(&cluster, &vms), 0);
    assert!(vms.iter().all(|vm| cluster.record(*vm).batch.is_some()), "they still wait together");
    let [Command::NoHost(told)] = &decide(&cluster)[..] else { panic!("they do not fit") };
    assert_eq!(told.batch, Some(BatchFit { fit: 2, of: 4 }));
}

#[test]
fn a_batch_of_a_thousand_vms_is_placed_in_one_entry() {
    let mut cluster = Cluster::of(&[HostSize { vcpus: 5_000, memory_mib: 2_000_000, disk_gib: 100 }; 3]);
    let before = cluster.vm(HALF);
    let vms = batch(&mut cluster, 1_000, OnNoHost::Queue);
    for _ in 0..2 {
        cluster.carry_out(decide(&cluster));
    }
    assert_eq!(placed(&cluster, &[before]), 1);
    let revisions: std::collections::BTreeSet<_> =
        vms.iter().filter_map(|vm| cluster.record(*vm).claim.as_ref()).map(|claim| claim.epoch).collect();
    assert_eq!((placed(&cluster, &vms), revisions.len()), (1_000, 1));
}

#[test]
fn a_dry_run_says_what_becomes_of_a_batch() {
    let mut cluster = Cluster::of(&[SMALL; 3]);
    let vms = batch(&mut cluster, 7, OnNoHost::Queue);
    let foreseen = forecast(&cluster.state, &vms);
    let fits: Vec<_> =
        foreseen.vms.iter().map(|(_, outcome)| outcome.as_ref().err().map(|why| why.batch)).collect();
    assert_eq!(fits, [Some(Some(BatchFit { fit: 6, of: 7 })); 7]);
    cluster.done(Command::DeleteVm(DeleteVm { vm: vms[0], expected: None }));
    let foreseen = forecast(&cluster.state, &vms[1..]);
    cluster.carry_out(decide(&cluster));
    for (vm, outcome) in foreseen.vms {
        assert_eq!(outcome.ok(), cluster.record(vm).claim.as_ref().map(|claim| claim.node));
    }
}

#[test]
fn no_vm_is_evicted_and_no_host_reserved_for_a_batch() {
    let mut cluster = Cluster::of(&[MEDIUM]);
    cluster.policy(|policy| policy.preemption = true);
    let flavor = cluster.flavor_with(Size { vcpus: 8, memory_mib: 64, disk_gib: 0 }, &[]);
    let cheap =
        cluster.create_of(flavor, |vm| (vm.scheduling.preemptible, vm.scheduling.priority) = (true, -1));
    assert_eq!(cluster.placed_on(cheap), Some(1));
    cluster.run(cheap);
    batch(&mut cluster, 2, OnNoHost::Queue);
    cluster.now.0 += 40_000;
    let commands = decide(&cluster);
    let [Command::NoHost(NoHost { reserve: None, choice: Some(Choice { candidates: 0, .. }), .. })] =
        &commands[..]
    else {
        panic!("{commands:?}")
    };
}

/// Each of three hosts takes two VMs: with four VMs, the cluster can lose any one host.
#[test]
fn n_plus_one_admits_the_first_vms_of_a_divisible_batch() {
    let mut cluster = Cluster::of(&[SMALL; 3]);
    cluster.policy(|policy| policy.n_plus_one = NPlusOne::Refuse);
    let flavor = cluster.flavor_with(HALF, &[]);
    let failover = |vm: &mut CreateVm| {
        (vm.availability, vm.policies.disk_loss) = (Availability::Failover, DiskLoss::Recreate);
    };
    let items: Vec<_> = (0..10).map(|_| cluster.request(flavor, failover)).collect();
    let actor = Actor { name: "test".into(), project: "default".into() };
    let of = |atomic, items: &[CreateVm]| {
        admitted_at(Command::CreateVms(CreateVms { items: items.to_vec(), atomic }), cluster.state.revision)
    };
    let part = |command: &Command| {
        let said = objections(&mut NPlusOneChecker::default(), &cluster.state, cluster.now, &actor, command)
            .expect("apply takes it");
        assert!(!said.is_empty());
        admissible_prefix(&mut NPlusOneChecker::default(), &cluster.state, cluster.now, &actor, command, said)
    };
    assert_eq!(part(&of(true, &items)), None, "all or none");
    let part = part(&of(false, &items)).expect("some of it");
    assert_eq!((part.vms, part.objections.len()), (4, 3));
    let Outcome::Vms { created, refused } = cluster.done(part.command).outcome else { panic!("a batch") };
    assert_eq!(created, items[..4].iter().map(|item| item.id).collect::<Vec<_>>());
    assert!(
        refused.iter().all(|(_, reason)| matches!(reason, Reason::Unadmitted { .. })) && refused.len() == 6
    );
    cluster.carry_out(decide(&cluster));
    assert!(n_plus_one(&cluster.state).holds());
    // Now that the room is used up, no VM of another batch is admitted.
    let more: Vec<_> = (0..2).map(|_| cluster.request(flavor, failover)).collect();
    let command =
        admitted_at(Command::CreateVms(CreateVms { items: more, atomic: false }), cluster.state.revision);
    let said = objections(&mut NPlusOneChecker::default(), &cluster.state, cluster.now, &actor, &command)
        .expect("apply takes it");
    assert_eq!(
        admissible_prefix(
            &mut NPlusOneChecker::default(),
            &cluster.state,
            cluster.now,
            &actor,
            &command,
            said
        ),
        None
    );
}

#[test]
fn a_vm_that_is_started_after_its_batch_failed_is_placed_alone() {
    let mut cluster = Cluster::of(&[SMALL; 3]);
    let vms = batch(&mut cluster, 7, OnNoHost::Fail);
    cluster.carry_out(decide(&cluster));
    assert!(matches!(cluster.power(vms[3], WantPower::On, None), Reply::Done(_)));
    assert!(cluster.placed_on(vms[3]).is_some());
    assert_eq!(placed(&cluster, &vms), 1);
}

#[test]
fn the_time_out_ends_all_of_a_batch_at_once() {
    let mut cluster = Cluster::of(&[SMALL; 3]);
    let vms = batch(&mut cluster, 7, OnNoHost::Queue);
    cluster.carry_out(decide(&cluster));
    cluster.now.0 += u64::from(BUILD_TIMEOUT_S) * 1_000;
    let commands = decide(&cluster);
    assert_eq!(commands.len(), 1, "{commands:?}");
    cluster.carry_out(commands);
    for vm in vms {
        let record = cluster.record(vm);
        assert_eq!((record.status, record.batch), (VmStatus::Error, None));
    }
}

#[test]
fn a_vm_that_fails_takes_its_atomic_batch_along_in_one_entry() {
    let mut cluster = Cluster::of(&[SMALL; 3]);
    let vms = batch(&mut cluster, 7, OnNoHost::Queue);
    let other = cluster.vm(HALF);
    let no_host = NoHost {
        leadership: cluster.leadership(),
        vm: vms[3],
        refusals: Vec::new(),
        give_up: true,
        counts: Default::default(),
        reserve: None,
        retry: false,
        choice: None,
        batch: None,
        also: vec![vms[3], vms[4]],
    };
    cluster.done(Command::NoHost(no_host));
    for vm in &vms {
        let record = cluster.record(*vm);
        assert_eq!((record.status, record.batch), (VmStatus::Error, None));
        assert_eq!(cluster.events_of(*vm).iter().filter(|event| event.contains("error")).count(), 1);
    }
    assert_eq!(cluster.placed_on(other).map(|_| ()), Some(()), "who is in no batch is none of it");
}

//! Compares the judgement of N+1 by counts, which are kept from one state to the next, with the judgement that places
//! every VM.

use holm_model::group::GroupPolicy;
use holm_model::vm::{Availability, DiskLoss};
use holm_sched::{NPlusOneChecker, n_plus_one_by_placing};
use proptest::prelude::*;

use crate::admission::any_command;
use crate::cluster::{Cluster, HostSize, MEDIUM, SMALL_VM};
use crate::n_plus_one::TWO;
use crate::properties::come_to_rest;
use crate::sweep;
use crate::world::{Dice, world};

/// Many hosts, somewhat or quite full of failover VMs, some of them apart from each other.
fn many_hosts(seed: u64) -> Cluster {
    let mut dice = Dice(seed);
    let hosts: Vec<_> =
        (0..6 + dice.roll(14)).map(|_| dice.pick(&[MEDIUM, HostSize { vcpus: 4, ..MEDIUM }])).collect();
    let mut cluster = Cluster::of(&hosts);
    let groups = [1, 2]
        .map(|n| cluster.group(n, dice.pick(&[GroupPolicy::AntiAffinity, GroupPolicy::SoftAffinity]), None));
    let flavors = [SMALL_VM, TWO].map(|size| cluster.flavor_with(size, &[]));
    for _ in 0..hosts.len() as u64 * (1 + dice.roll(5)) {
        let (flavor, in_group, is_pinned) = (dice.pick(&flavors), dice.once_in(6), dice.once_in(5));
        let group = in_group.then(|| dice.pick(&groups));
        cluster.create_of(flavor, |vm| {
            (vm.policies.disk_loss, vm.scheduling.group) = (DiskLoss::Recreate, group);
            vm.availability = if is_pinned { Availability::Pinned } else { Availability::Failover };
        });
    }
    cluster
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(sweep(60)) })]

    #[test]
    fn counting_the_room_of_many_hosts_agrees_with_placing_every_vm(seed: u64) {
        let mut cluster = many_hosts(seed);
        let mut judge = NPlusOneChecker::default();
        prop_assert_eq!(judge.judge(&cluster.state), n_plus_one_by_placing(&cluster.state));
        come_to_rest(&mut cluster);
        prop_assert_eq!(judge.judge(&cluster.state), n_plus_one_by_placing(&cluster.state));
    }

    #[test]
    fn a_judge_that_follows_a_cluster_agrees_with_placing_every_vm(seed: u64) {
        let mut cluster = world(seed);
        let (mut judge, mut dice) = (NPlusOneChecker::default(), Dice(seed ^ 21));
        for _ in 0..8 {
            prop_assert_eq!(judge.judge(&cluster.state), n_plus_one_by_placing(&cluster.state));
            if cluster.state.vms.is_empty() {
                break;
            }
            let command = any_command(&mut cluster, &mut dice);
            cluster.apply(command);
            if dice.once_in(2) {
                come_to_rest(&mut cluster);
            }
        }
    }
}

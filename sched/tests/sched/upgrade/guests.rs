//! Guests whose run ends during a trial.

use holm_model::VmId;
use holm_model::upgrade::UpgradePhase as Phase;
use holm_model::vm::{ObservedState, RestartPolicy};
use holm_sched::Controller;
use holm_sched::controllers::Restart;

use super::site::Site;
use crate::cluster::SMALL_VM;

fn soaking_with_guest() -> (Site, VmId) {
    let mut site = Site::staging();
    let vm = site.cluster.create(SMALL_VM, |vm| vm.policies.restart_policy = RestartPolicy::Always);
    site.cluster.placed_on(vm);
    site.cluster.run(vm);
    site.stage_all();
    for node in [2, 3, 1] {
        site.pass(node);
    }
    (site, vm)
}

fn end_and_restart(site: &mut Site, vm: VmId, end: ObservedState) -> Phase {
    site.cluster.tell(vm, end);
    site.wait(5);
    let commands = Restart.decide(&site.cluster.state, &site.facts);
    site.cluster.carry_out(commands);
    site.cluster.run(vm);
    site.wait(0);
    site.run().phase
}

#[test]
fn guest_may_power_itself_off_once() {
    let (mut site, vm) = soaking_with_guest();
    assert_eq!(end_and_restart(&mut site, vm, ObservedState::GuestOff), Phase::Soaking);
    assert_eq!(end_and_restart(&mut site, vm, ObservedState::GuestOff), Phase::Returning);
}

#[test]
fn one_crash_of_a_guest_undoes_the_release() {
    let (mut site, vm) = soaking_with_guest();
    let crash = ObservedState::Failed { reason: "signal 9".into() };
    assert_eq!(end_and_restart(&mut site, vm, crash), Phase::Returning);
}

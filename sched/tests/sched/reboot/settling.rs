//! The time for which a rebooted node must be healthy before the next node has its turn.

use holm_model::rolling_reboot::{RebootOptions, RebootStep};
use holm_sched::controllers::Reboot;

use super::{OPTIONS, Site};

#[test]
fn a_rebooted_node_settles_and_may_keep_its_old_conditions() {
    let mut site = Site::of(3);
    site.add_condition("DiskLow");
    site.begin(RebootOptions { settle_s: 15, ..OPTIONS });
    while site.run().turn.as_ref().is_none_or(|turn| turn.step != RebootStep::Recovering) {
        site.proceed();
    }
    site.add_condition("ClockJump");
    site.cluster.now.0 += 14_999;
    assert!(!site.decide(&Reboot));
    site.cluster.now.0 += 1;
    assert!(site.decide(&Reboot) && !site.is_in_maintenance(2));
}

#[test]
fn problem_restarts_the_time_to_settle() {
    let mut site = Site::of(3);
    site.begin(RebootOptions { settle_s: 15, ..OPTIONS });
    while site.run().turn.as_ref().is_none_or(|turn| turn.step != RebootStep::Recovering) {
        site.proceed();
    }
    for is_up in [false, true] {
        site.cluster.set_up(2, is_up);
        site.cluster.now.0 += 20_000;
        assert!(site.decide(&Reboot) && site.is_in_maintenance(2));
    }
    site.cluster.now.0 += 14_999;
    assert!(!site.decide(&Reboot));
    site.cluster.now.0 += 1;
    assert!(site.decide(&Reboot) && !site.is_in_maintenance(2));
}

//! A rolling reboot never takes a node while a replicated VM has no other current copy.

use holm_model::NodeId;
use holm_model::rolling_reboot::{RebootOptions, RebootStep};
use holm_sched::controllers::Reboot;

use super::{OPTIONS, Site};
use crate::copies::DB;

/// A site whose VM runs on node `owner`, with its other copy on node `other`. Node 2 has the first turn.
fn replicated(owner: u64, other: u64) -> Site {
    let mut site = Site::of(3);
    site.cluster.delete(site.vm);
    (1..=3).for_each(|n| site.cluster.install_drbd(n));
    site.vm = site.cluster.protected_on(owner, other, DB);
    site
}

fn proceed_to(site: &mut Site, step: RebootStep) {
    while site.run().turn.as_ref().is_none_or(|turn| turn.step != step) {
        site.proceed();
    }
}

#[test]
fn turn_ends_only_when_the_copies_of_the_node_are_current() {
    for (owner, other, return_vms) in [(2, 3, true), (2, 3, false), (3, 2, true)] {
        let mut site = replicated(owner, other);
        site.begin(RebootOptions { return_vms, ..OPTIONS });
        proceed_to(&mut site, RebootStep::Rebooting);
        assert_eq!(site.node_of_vm(), 3);
        site.cluster.drop_copy(site.vm, 2);
        proceed_to(&mut site, RebootStep::Returning);
        site.cluster.rejoin(site.vm, 2);
        assert!(!site.decide(&Reboot));
        assert_eq!(site.turn().node, NodeId(2));

        site.cluster.confirm(site.vm);
        site.finish();
        if return_vms {
            assert_eq!(site.node_of_vm(), owner);
        }
    }
}

#[test]
fn node_with_the_only_current_copy_is_not_rebooted() {
    let mut site = replicated(3, 2);
    site.cluster.drop_copy(site.vm, 3);
    site.begin(OPTIONS);
    proceed_to(&mut site, RebootStep::Draining);
    assert!(!site.decide(&Reboot));
    site.cluster.rejoin(site.vm, 3);
    site.cluster.confirm(site.vm);
    assert!(site.decide(&Reboot));
    assert_eq!(site.turn().step, RebootStep::Requested);
}

#[test]
fn request_is_withdrawn_when_the_other_copy_fails() {
    let mut site = replicated(3, 2);
    site.begin(OPTIONS);
    proceed_to(&mut site, RebootStep::Requested);
    site.cluster.drop_copy(site.vm, 3);
    assert!(site.decide(&Reboot));
    assert_eq!(site.turn().step, RebootStep::Draining);
}

//! The output for replicated VMs.

use holm_api::{Availability, Verification, Vm};

use crate::output::Record;
use crate::output::record::fixtures::{NOW, active, at, replicated};
use crate::output::record::replication::{Report, deleted_copies, with_one_copy, with_two_copies};

#[test]
fn report_shows_each_copy_and_the_reason() {
    let mut replication = *replicated("degraded", Some("node n2 is down"), "outdated").replication.unwrap();
    (replication.copies[1].node_up, replication.copies[1].problem) = (false, Some("the disk is full".into()));
    replication.verification =
        Some(Verification { at: at("11:50:00"), differing_bytes: 0, needs_repair: false });
    let expected = "\
VM:                  web
State:               degraded
Survives a failure:  no
Reason:              node n2 is down
Transport:           WireGuard, encrypted
TCP port:            17000
Verified:            10m ago: the copies were equal

NODE       ROLE       STATE     BEHIND FOR  PROBLEM
n1         primary    current   -           -
n2 (down)  secondary  outdated  5m          the disk is full
";
    assert_eq!(Report { vm: "web".into(), replication, work: None }.detail(NOW), expected);
}

#[test]
fn list_names_only_unprotected_vms() {
    let (protected, degraded) = (
        replicated("protected", None, "current"),
        replicated("degraded", Some("node n2 is down"), "outdated"),
    );
    assert!(protected.detail(NOW).contains("protected. The VM would survive the failure of a node\n"));
    assert!(degraded.detail(NOW).contains("current on n1, outdated on n2\n"));
    assert_eq!(
        Vm::footer(&[protected, degraded]),
        ["VM web would not survive the failure of a node: node n2 is down"]
    );
}

#[test]
fn change_of_copies_names_the_restart_or_the_deleted_copy() {
    let running = replicated("restart_needed", Some("why"), "outdated");
    assert!(with_two_copies(&running).ends_with("Run `holm vm reboot web`"));
    let after = Vm { availability: Availability::Pinned, ..active() };
    assert!(with_one_copy(&after).starts_with("VM web has one copy and is now pinned."));
    assert_eq!(deleted_copies(&running, &after), ["The copy on node n2 is deleted"]);
}

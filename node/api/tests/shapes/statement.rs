//! A problem's headline and message become one text.

use holm_api::check::statement;

#[test]
fn subject_is_named_once() {
    for (message, expected) in [
        ("node n1 is ill. Run this", "node n1 is ill. Run this"),
        ("n1: DiskWorn: replace sda", "node n1 is ill: replace sda"),
        ("n1: DiskLow: 2 GiB left", "node n1 is ill: DiskLow: 2 GiB left"),
        ("on node n1, a fan stops", "node n1 is ill: a fan stops"),
        ("n1 does not respond", "node n1 is ill: it does not respond"),
        ("a file on node `n1` has no record", "a file on node `n1` has no record"),
        ("node n10 is silent", "node n1 is ill: node n10 is silent"),
    ] {
        assert_eq!(statement("other", "node n1 is ill", message), expected);
        assert_eq!(statement("other", "node n1 is ill", expected), expected);
    }
}

#[test]
fn missing_disk_names_its_vm_and_project() {
    let stated = |message| statement("disk-missing", "VM shop/db is missing a disk", message);
    for (message, expected) in [
        ("the root disk of VM `shop/db` is missing", "the root disk of VM `shop/db` is missing"),
        ("volume `data` has no file", "VM shop/db is missing a disk: volume `data` has no file"),
    ] {
        assert_eq!([message, expected].map(stated), [expected; 2]);
    }
}

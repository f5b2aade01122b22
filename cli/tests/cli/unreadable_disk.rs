//! A disk that exists but cannot be opened is not healthy.

use std::fs;

use holm_testing::until_some;

use crate::cluster::Cluster;

#[test]
fn unreadable_disk_fails_the_check_until_it_is_repaired() {
    let Some(site) = Cluster::down() else { return };
    fs::write(site.path("debian.raw"), "x".repeat(4096)).unwrap();
    site.good("dev up --nodes 1 --hypervisor simulated");
    site.good("image import @/debian.raw");
    site.good("vm create db --image debian --memory 64M --disk 1G");
    let disk = site.disk("db");
    let (saved, link) = (disk.with_extension("saved"), disk.with_extension("link"));
    fs::hard_link(&disk, &saved).unwrap();
    // Even root cannot open a link to itself.
    std::os::unix::fs::symlink(&disk, &link).unwrap();
    fs::rename(&link, &disk).unwrap();
    let is_reported = || site.json("node show n1")["conditions"].get("VmFilesUnreadable").is_some();
    until_some("the disk is reported", || is_reported().then_some(()));
    assert_eq!(site.run("check").status.code(), Some(1));

    fs::rename(&saved, &disk).unwrap();
    until_some("the condition has ended", || (!is_reported()).then_some(()));
}

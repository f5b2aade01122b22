//! Only a setting simulates VMs.

use std::fs;

use holm_testing::until_some;

use super::{import_guest, site};
use crate::hosts::host::Host;
use crate::hosts::publisher::Publisher;
use crate::hosts::site::{Site, until_equal};

/// Keeps the node from finding a hypervisor that the machine of the test may have.
fn hide_hypervisor(host: &Host) {
    let file = host.path("data/holmd.toml");
    let settings = fs::read_to_string(&file).unwrap();
    fs::write(file, settings.replace("[hypervisor]", "[hypervisor]\nbinary = '/nonexistent/vmm'")).unwrap();
}

fn until_kvm_is_missed(site: &Site, is_missed: bool) {
    let look = || Some(site.read("node show n1")?["conditions"]["KvmMissing"].is_object());
    until_equal(&Some(is_missed), look);
    let check = site.run("check");
    assert_eq!(String::from_utf8_lossy(&check.stdout).contains("KvmMissing"), is_missed, "{check:?}");
    assert!(!(is_missed && check.status.success()));
}

fn assert_fits_nowhere(site: &Site, cause: &str) {
    let plan = site.run("vm create new --image guest --memory 64M --dry-run -o json");
    assert!(String::from_utf8_lossy(&plan.stdout).contains(cause), "{plan:?}");
}

#[test]
fn new_host_without_kvm_takes_no_vm_but_can_be_a_top() {
    let Some(publisher) = Publisher::new("a host without KVM") else { return };
    let mut top = Site::new(&publisher, 1);
    let host = &mut top.hosts[0];
    host.stop();
    host.shell(&format!(
        "rm -r data; holmd init --insecure --name n1 --address {}",
        host.addresses.peer.ip()
    ));
    hide_hypervisor(host);
    host.start_with(&["run", "--hypervisor", "auto"]);
    top.until_node("n1", true);
    import_guest(&publisher, &top);
    until_kvm_is_missed(&top, true);
    assert_fits_nowhere(&top, "its hypervisor cannot run VMs");

    Site::new(&publisher, 1).join(&top, "shop");
    until_kvm_is_missed(&top, false);
}

#[test]
fn simulated_vms_are_a_problem_that_fails_no_rollout() {
    let Some(publisher) = Publisher::new("the upgrade of a node that simulates") else { return };
    let (top, cell) = (Site::new(&publisher, 1), site(&publisher, 1));
    cell.good("vm create web --image guest --memory 64M");
    cell.join(&top, "shop");
    // As with release 0.7.0, the node has simulated without a problem until the upgrade.
    hide_hypervisor(&cell.hosts[0]);
    publisher.release_with("9.1.0", "export HOLMD_HYPERVISOR=auto", 0);
    top.good("rollout start --release @/9.1.0.tar.zst --waves 100% --settle 0s --trial-soak 1s");
    until_some("the rollout succeeds", || top.read("rollout status").filter(|it| it["state"] == "done"));

    until_kvm_is_missed(&cell, true);
    assert_eq!(cell.json("vm show web")["status"], "ACTIVE");
    assert_fits_nowhere(&cell, "KvmMissing");
}

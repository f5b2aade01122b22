//! Network interfaces of a VM, on a tap in a network namespace of the test's own.

use std::process::Command;

use holm_model::vm::StopMode;
use holm_testing::skip;
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{Nic, StartSpec};
use holm_vmm::test_guest::Variant;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};

use crate::rig::Rig;

/// Moves this thread, and the processes it starts, into a network without the machine's interfaces.
fn leave_the_machines_network() -> nix::Result<()> {
    let none = None::<&str>;
    unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWNET)?;
    mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none)?;
    mount(Some("sysfs"), "/sys", Some("sysfs"), MsFlags::empty(), none)
}

fn ip(arguments: &str) {
    let status = Command::new("ip").args(arguments.split(' ')).status().expect("ip runs");
    assert!(status.success(), "ip {arguments}");
}

#[tokio::test]
async fn vm_runs_on_the_tap_that_belongs_to_the_user_of_its_vmm() {
    const TEST: &str = "network interface";
    let Some(rig) = Rig::real(TEST).await else { return };
    if Command::new("ip").arg("-V").output().is_err() {
        return skip(TEST, "ip is not installed");
    }
    if let Err(why) = leave_the_machines_network() {
        return skip(TEST, format!("no network namespace of its own: {why}"));
    }
    ip("tuntap add dev tap7 mode tap user 0");
    ip("link set tap7 mtu 1450 up");
    let nic = Nic {
        tap: "tap7".into(),
        mac: "52:54:00:00:00:07".into(),
        mtu: 1450,
        is_multi_queue: false,
        index: None,
        address: None,
    };
    let spec = StartSpec { nics: vec![nic], ..rig.spec(Variant::ResetOnInput) };
    let carrier = || std::fs::read_to_string("/sys/class/net/tap7/carrier").expect("tap7");
    assert_eq!(carrier(), "0\n");
    rig.driver.start(spec.clone()).await.expect("started");
    rig.until_printed(spec.vm, "Holm test guest").await;
    // udev can change the address after the VMM has read it.
    ip("link set tap7 address 02:00:00:00:00:77");
    crate::hotplug::reset_guest(&rig, spec.vm).await;
    assert_eq!(carrier(), "1\n");
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(spec.vm);
    assert_eq!(carrier(), "0\n", "the tap stays for the next start");

    ip("tuntap add dev tap8 mode tap multi_queue user 0");
    ip("link set tap8 up");
    let nic = Nic { tap: "tap8".into(), is_multi_queue: true, ..spec.nics[0].clone() };
    rig.driver.start(StartSpec { run: 2, vcpus: 3, nics: vec![nic], ..spec.clone() }).await.expect("started");
    let queues = std::fs::read_dir("/sys/class/net/tap8/queues").expect("tap8");
    assert_eq!(queues.count(), 6, "a receive and a transmit queue for each vCPU");
    let owner = |tap: &str| std::fs::read_to_string(format!("/sys/class/net/{tap}/owner")).expect("tap");
    assert_eq!(
        (owner("tap7"), owner("tap8")),
        ("0\n".to_owned(), format!("{}\n", crate::confinement::user_of(&rig, spec.vm)))
    );
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
}

#[tokio::test]
async fn vm_opens_its_tap_although_sysfs_shows_another_network() {
    const TEST: &str = "tap without sysfs";
    let Some(rig) = Rig::real(TEST).await else { return };
    if holm_testing::skips_without(TEST, &["ip"]) {
        return;
    }
    if let Err(why) = unshare(CloneFlags::CLONE_NEWNET) {
        return skip(TEST, format!("no network namespace of its own: {why}"));
    }
    ip("tuntap add dev tap9 mode tap user 0");
    ip("link set tap9 up");
    let (tap, mac) = ("tap9".into(), "52:54:00:00:00:09".into());
    let nic = Nic { tap, mac, mtu: 1500, is_multi_queue: false, index: None, address: None };
    let spec = StartSpec { nics: vec![nic], ..rig.spec(Variant::Banner) };
    rig.driver.start(spec.clone()).await.expect("started");
    rig.until_printed(spec.vm, "Holm test guest").await;
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
}

//! Network interfaces of a VM, on a tap in a network namespace of the test's own.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use holm_model::vm::StopMode;
use holm_testing::skip;
use holm_vmm::Hypervisor;
use holm_vmm::cloud_hypervisor::VmmUser;
use holm_vmm::hypervisor::{Nic, StartSpec};
use holm_vmm::test_guest::Variant;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};

use crate::rig::Rig;

const NOBODY: VmmUser = VmmUser { uid: 65534, gid: 65534 };

/// Moves this thread, and the processes it starts, into a network without the machine's interfaces.
fn leave_the_machines_network() -> nix::Result<()> {
    let none = None::<&str>;
    unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWNET)?;
    mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none)?;
    mount(Some("sysfs"), "/sys", Some("sysfs"), MsFlags::empty(), none)
}

/// Whether any user may open the devices that a VMM needs, as distributions have it.
fn devices_are_for_everybody() -> bool {
    let mode = |device| std::fs::metadata(device).map_or(0, |meta| meta.permissions().mode());
    ["/dev/kvm", "/dev/net/tun"].iter().all(|device| mode(device) & 0o006 == 0o006)
}

fn ip(arguments: &str) {
    let status = Command::new("ip").args(arguments.split(' ')).status().expect("ip runs");
    assert!(status.success(), "ip {arguments}");
}

#[tokio::test]
async fn vm_runs_on_the_tap_that_belongs_to_the_user_of_its_vmm() {
    const TEST: &str = "network interface";
    let user = devices_are_for_everybody().then_some(NOBODY);
    let Some(rig) = Rig::real_with(TEST, |_, settings| settings.vmm_user = user).await else { return };
    if user.is_none() {
        skip("network interface without privileges", "/dev/kvm or /dev/net/tun is for root only here");
    }
    if Command::new("ip").arg("-V").output().is_err() {
        return skip(TEST, "ip is not installed");
    }
    if let Err(why) = leave_the_machines_network() {
        return skip(TEST, format!("no network namespace of its own: {why}"));
    }
    ip(&format!("tuntap add dev tap7 mode tap user {}", user.map_or(0, |user| user.uid)));
    ip("link set tap7 mtu 1450 up");
    let nic = Nic {
        tap: "tap7".into(),
        mac: "52:54:00:00:00:07".into(),
        mtu: 1450,
        is_multi_queue: false,
        index: None,
        address: None,
    };
    let spec = StartSpec { nics: vec![nic], ..rig.spec(Variant::Banner) };
    let carrier = || std::fs::read_to_string("/sys/class/net/tap7/carrier").expect("tap7");
    assert_eq!(carrier(), "0\n");
    rig.driver.start(spec.clone()).await.expect("started");
    rig.until_printed(spec.vm, "Holm test guest").await;
    assert_eq!(carrier(), "1\n");
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(spec.vm);
    assert_eq!(carrier(), "0\n", "the tap stays for the next start");

    ip(&format!("tuntap add dev tap8 mode tap multi_queue user {}", user.map_or(0, |user| user.uid)));
    ip("link set tap8 up");
    let nic = Nic { tap: "tap8".into(), is_multi_queue: true, ..spec.nics[0].clone() };
    rig.driver.start(StartSpec { run: 2, vcpus: 3, nics: vec![nic], ..spec.clone() }).await.expect("started");
    let queues = std::fs::read_dir("/sys/class/net/tap8/queues").expect("tap8");
    assert_eq!(queues.count(), 6, "a receive and a transmit queue for each vCPU");
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
}

//! The process of a screen under the real VMM. Like firmware, a tiny guest never releases a device.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use holm_model::VmId;
use holm_model::vm::{GuestProfile, StopMode};
use holm_testing::{Wait, skip};
use holm_vmm::cloud_hypervisor::Settings;
use holm_vmm::hypervisor::{
    Boot, Cd, DiskFormat, Error, Extras, InstanceState, ScreenStatus, SendOptions, StartSpec, WantedHardware,
};
use holm_vmm::test_guest::{BANNER, Variant};
use holm_vmm::{Hypervisor, confinement, option_rom};
use serde_json::json;

use crate::confinement::user_of;
use crate::hotplug::{info, of_disks, reset_guest};
use crate::rig::{Death, PATIENCE, Rig, read_until, signal};

pub fn provide_rom(root: &Path, settings: &mut Settings) {
    std::fs::write(root.join("screen.rom"), option_rom::assemble(&[b"MZ"])).unwrap();
    settings.screen_rom = Some(root.join("screen.rom"));
}

fn iso(rig: &Rig, name: &str) -> PathBuf {
    std::fs::write(rig.path().join(name), [7; 8192]).unwrap();
    rig.path().join(name)
}

pub async fn start(rig: &Rig, variant: Variant) -> StartSpec {
    let extras = Extras { has_screen: true, iso: Some(iso(rig, "first.iso")), ..Extras::default() };
    let spec = StartSpec { extras, memory_mib: 128, profile: GuestProfile::Current, ..rig.spec(variant) };
    rig.driver.start(spec.clone()).await.unwrap();
    rig.until_printed(spec.vm, BANNER).await;
    spec
}

pub async fn status(rig: &Rig, vm: VmId) -> ScreenStatus {
    rig.driver.screen_status(vm).await.unwrap().expect("a screen")
}

pub fn process_of(rig: &Rig, vm: VmId) -> u32 {
    let shim = rig.processes(vm).0;
    let children = std::fs::read_to_string(format!("/proc/{shim}/task/{shim}/children")).unwrap();
    let is_screen =
        |pid: &&str| std::fs::read(format!("/proc/{pid}/comm")).is_ok_and(|it| it == b"holm-screen\n");
    children.split_whitespace().rfind(is_screen).expect("the screen's process").parse().unwrap()
}

/// Signals the process, and waits for the next one.
pub async fn interrupt(rig: &Rig, vm: VmId, number: i32) {
    let (pid, restarts, begun) = (process_of(rig, vm), status(rig, vm).await.restarts, Instant::now());
    let death = Death::of(pid);
    signal(pid, number);
    death.seen().await;
    assert!(begun.elapsed() < Duration::from_secs(5));
    let mut wait = Wait::up_to(PATIENCE);
    loop {
        let status = status(rig, vm).await;
        if status.restarts == restarts + 1 && status.failure.is_none() {
            return;
        }
        assert!(wait.pause_async().await, "{status:?}");
    }
}

pub async fn until_controllers(rig: &Rig, vm: VmId, configured: &str, plugged: usize) {
    let mut wait = Wait::up_to(PATIENCE);
    loop {
        let info = info(rig, vm).await;
        let ids = Vec::from_iter(
            info["config"]["user_devices"].as_array().unwrap().iter().map(|it| it["id"].as_str().unwrap()),
        );
        let count =
            info["device_tree"].as_object().unwrap().keys().filter(|id| id.starts_with("usb-")).count();
        if ids == ["display", configured] && count == plugged {
            return;
        }
        assert!(wait.pause_async().await, "{ids:?} are configured, and {count} controllers are plugged in");
    }
}

#[tokio::test]
async fn changed_cds_outlive_the_daemon_the_process_and_their_files() {
    let Some(mut rig) = Rig::real_with("CDs", provide_rom).await else { return };
    let vm = start(&rig, Variant::Banner).await.vm;
    let cds = [Some(Cd::inserted(rig.path().join("first.iso"))), None];
    assert_eq!(status(&rig, vm).await, ScreenStatus { cds, ..ScreenStatus::default() });
    assert_eq!(of_disks(&rig, vm, "id").await, json!([]));
    let second = iso(&rig, "second.iso");
    rig.driver.set_cd(vm, 0, None).await.unwrap();
    rig.driver.set_cd(vm, 1, Some(second.clone())).await.unwrap();
    std::fs::remove_file(&second).unwrap();
    assert!(matches!(rig.driver.set_cd(vm, 0, Some(second.clone())).await, Err(Error::Io { .. })));
    assert!(matches!(rig.driver.set_cd(vm, 2, None).await, Err(Error::Refused(_))));

    rig.restart();
    interrupt(&rig, vm, libc::SIGKILL).await;
    assert_eq!(status(&rig, vm).await.cds, [None, Some(Cd::inserted(second))]);
    read_until(&mut rig.driver.screen(vm).await.unwrap(), "RFB 003.008\n").await;
    assert!(rig.driver.screenshot(vm).await.unwrap().starts_with(b"\x89PNG"));

    let (link, _far) = tokio::io::duplex(4096);
    let sent = rig.driver.send(vm, SendOptions { downtime_ms: 300 }, Box::new(link)).await;
    assert!(sent.err().unwrap().to_string().contains("CD"));

    let death = Death::of(process_of(&rig, vm));
    rig.driver.stop(vm, StopMode::Force).await.unwrap();
    death.seen().await;
    rig.assert_no_leak(vm);
    assert_eq!(rig.driver.screen_status(vm).await.unwrap(), None);
}

#[tokio::test]
async fn next_boot_has_one_controller_after_a_kill_and_a_suspension() {
    let Some(rig) = Rig::real_with("replugged USB", provide_rom).await else { return };
    let spec = start(&rig, Variant::ResetOnInput).await;
    let vm = spec.vm;
    interrupt(&rig, vm, libc::SIGKILL).await;
    until_controllers(&rig, vm, "usb-29", 2).await;
    rig.driver.set_paused(vm, true).await.unwrap();
    interrupt(&rig, vm, libc::SIGSTOP).await;
    rig.driver.set_paused(vm, false).await.unwrap();
    until_controllers(&rig, vm, "usb-28", 3).await;

    let grow = || rig.driver.reconfigure(vm, WantedHardware { memory_mib: 256, ..spec.hardware() });
    assert!(matches!(grow().await, Err(Error::NotYet(_))));
    reset_guest(&rig, vm).await;
    until_controllers(&rig, vm, "usb-28", 1).await;
    // This succeeds only if both devices are connected.
    assert_eq!(grow().await.unwrap().has.memory_mib, 256);
}

#[tokio::test]
async fn unconfined_process_restarts_after_its_program_was_deleted() {
    let programs = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let change = |root: &Path, settings: &mut Settings| {
        provide_rom(root, settings);
        let program = programs.path().join("shim");
        std::fs::hard_link(&settings.shim.exe, &program).unwrap();
        (settings.shim.exe, settings.vmm_users) = (program, None);
    };
    let Some(rig) = Rig::real_with("deleted program", change).await else { return };
    let vm = start(&rig, Variant::Banner).await.vm;
    programs.close().unwrap();
    interrupt(&rig, vm, libc::SIGKILL).await;
    assert_eq!(rig.instance(vm).await.state, InstanceState::Running);
}

#[tokio::test]
async fn process_is_confined_and_dies_with_its_shim() {
    if let Err(limit) = confinement::check() {
        skip("confined screen", limit);
        return;
    }
    let Some(rig) = Rig::real_with("confined screen", provide_rom).await else { return };
    let vm = start(&rig, Variant::Banner).await.vm;
    let ((shim, vmm), pid) = (rig.processes(vm), process_of(&rig, vm));
    let status = procfs::process::Process::new(pid as i32).unwrap().status().unwrap();
    assert_eq!([status.ruid, status.euid, status.suid, status.egid], [user_of(&rig, vm); 4]);
    assert_eq!((status.capprm, status.nonewprivs, status.seccomp), (0, Some(1), Some(2)));
    let of = |pid: u32, name: &str| PathBuf::from(format!("/proc/{pid}/{name}"));
    assert_eq!(of(pid, "root").read_dir().unwrap().count(), 0);
    assert_eq!(of(pid, "fd").metadata().unwrap().uid(), 0, "the VMM's user cannot open its descriptors");
    assert_ne!(of(pid, "ns/net").read_link().unwrap(), of(shim, "ns/net").read_link().unwrap());
    assert_eq!(std::fs::read(of(pid, "cgroup")).unwrap(), std::fs::read(of(vmm, "cgroup")).unwrap());
    let seen = of(vmm, "root").join(rig.run_dir(vm).strip_prefix("/").unwrap());
    let sockets = ["display.sock", "usb.sock", "screen.sock", "screenshot.sock"];
    assert_eq!(sockets.map(|name| seen.join(name).exists()), [true, true, false, false]);

    // A suspended process cannot react to its closed control socket.
    let death = Death::of(pid);
    signal(shim, libc::SIGSTOP);
    signal(pid, libc::SIGSTOP);
    signal(shim, libc::SIGKILL);
    death.seen().await;
}

#[tokio::test]
async fn vm_starts_without_its_screen_if_the_rom_is_missing() {
    let Some(rig) = Rig::real_with("missing ROM", provide_rom).await else { return };
    std::fs::remove_file(rig.path().join("screen.rom")).unwrap();
    let vm = start(&rig, Variant::Banner).await.vm;
    let reason = rig.driver.check_screens().unwrap_err();
    assert!(matches!(rig.driver.screenshot(vm).await, Err(Error::Refused(why)) if why.contains(&reason)));
    assert_eq!(status(&rig, vm).await.missing, Some(reason));
    assert_eq!(of_disks(&rig, vm, "id").await, json!(["iso"]));
    assert_eq!(info(&rig, vm).await["config"]["memory"]["shared"], false);
}

#[tokio::test]
async fn rescue_system_gets_the_screen_and_the_cd() {
    let Some(rig) = Rig::real_with("rescue with a screen", provide_rom).await else { return };
    let (cd, kernel) = (iso(&rig, "first.iso"), Some(rig.image(Variant::Banner)));
    let rescue = Some(Boot::Disk { source: iso(&rig, "rescue.img"), format: DiskFormat::Raw, kernel });
    let extras = Extras { has_screen: true, iso: Some(cd.clone()), ..Extras::default() };
    // The VM's own kernel prints nothing.
    let spec = StartSpec { rescue, extras, disk_gib: 1, ..rig.spec(Variant::Poweroff) };
    let vm = spec.vm;
    rig.driver.start(spec).await.unwrap();
    rig.until_printed(vm, BANNER).await;
    assert_eq!(of_disks(&rig, vm, "id").await, json!(["rescue", "root"]));
    until_controllers(&rig, vm, "usb-31", 1).await;
    assert_eq!(status(&rig, vm).await.cds, [Some(Cd::inserted(cd)), None]);
    assert!(rig.driver.screenshot(vm).await.unwrap().starts_with(b"\x89PNG"));
}

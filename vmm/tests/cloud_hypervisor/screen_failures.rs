//! A screen whose process cannot start, or is held without a signal.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use holm_testing::{Wait, skip};
use holm_vmm::Hypervisor;
use holm_vmm::cloud_hypervisor::Settings;
use holm_vmm::hypervisor::{Error, InstanceState};
use holm_vmm::test_guest::Variant;
use serde_json::json;

use crate::hotplug::{info, of_disks, reset_guest};
use crate::rig::{Death, PATIENCE, Rig, script, signal};
use crate::screen::{interrupt, process_of, provide_rom, start, status, until_controllers};

/// The shim reads the ROM from a pipe, which ends when its program is no longer executable.
const FORBID_EXECUTION: &str =
    "rm screen.rom; mkfifo screen.rom; (exec >/dev/null 2>&1; chmod 600 program 3>screen.rom) &";

/// Runs shell commands in `root`, and then a copy of the shim that is named `program`.
fn copy_shim(root: &Path, settings: &mut Settings, commands: &str) {
    provide_rom(root, settings);
    let (dir, shim) = (root.display(), settings.shim.exe.display());
    let text = format!("#!/bin/sh -e\ncd '{dir}'\ncp '{shim}' program\n{commands}\nexec ./program \"$@\"\n");
    settings.shim.exe = script(root, "copied-shim", &text);
}

#[tokio::test]
async fn vm_starts_without_its_screen_if_the_process_cannot_start() {
    let change = |root: &Path, settings: &mut Settings| copy_shim(root, settings, FORBID_EXECUTION);
    let Some(rig) = Rig::real_with("screen that cannot start", change).await else { return };
    let vm = start(&rig, Variant::Banner).await.vm;
    let reason = status(&rig, vm).await.missing.unwrap();
    assert!(reason.contains("Permission denied"), "{reason}");
    assert!(
        matches!(rig.driver.set_cd(vm, 0, None).await, Err(Error::Refused(why)) if why.contains(&reason))
    );
    assert_eq!(of_disks(&rig, vm, "id").await, json!(["iso"]));
    let info = info(&rig, vm).await;
    assert_eq!(info["config"]["memory"]["shared"], false);
    assert!(info["config"]["user_devices"].is_null());
    let open = procfs::process::Process::new(rig.processes(vm).0 as i32).unwrap().fd().unwrap();
    let open = format!("{:?}", Vec::from_iter(open.flatten().map(|it| it.target)));
    assert!(!open.contains("screen-pixels") && !open.contains("first.iso"), "{open}");
}

#[tokio::test]
async fn guest_outlives_an_outage_and_gets_its_screen_back_at_a_reboot() {
    let change = |root: &Path, settings: &mut Settings| copy_shim(root, settings, "");
    let Some(rig) = Rig::real_with("outage of a screen", change).await else { return };
    let vm = start(&rig, Variant::ResetOnInput).await.vm;
    let set_mode = |mode| std::fs::set_permissions(rig.path().join("program"), Permissions::from_mode(mode));
    set_mode(0o600).unwrap();
    signal(process_of(&rig, vm), libc::SIGKILL);
    let log = || std::fs::read_to_string(rig.vm_dir(vm).join("shim.log")).unwrap();
    let mut wait = Wait::up_to(PATIENCE);
    while !log().contains("continues without its display") {
        assert!(wait.pause_async().await, "{}", log());
    }
    assert!(status(&rig, vm).await.failure.unwrap().contains("Permission denied"));
    assert_eq!(rig.instance(vm).await.state, InstanceState::Running);

    set_mode(0o700).unwrap();
    reset_guest(&rig, vm).await;
    until_controllers(&rig, vm, "usb-31", 1).await;
    while let Some(failure) = status(&rig, vm).await.failure {
        assert!(wait.pause_async().await, "{failure}");
    }
    while status(&rig, vm).await.has_lost_display {
        assert!(wait.pause_async().await, "the display is still lost");
    }
}

#[tokio::test]
async fn process_that_a_debugger_holds_is_killed_without_a_request() {
    let Some(rig) = Rig::real_with("traced screen", provide_rom).await else { return };
    let vm = start(&rig, Variant::Banner).await.vm;
    let pid = process_of(&rig, vm);
    let (death, begun) = (Death::of(pid), Instant::now());
    for request in [libc::PTRACE_SEIZE, libc::PTRACE_INTERRUPT] {
        // SAFETY: these requests access no memory.
        if unsafe { libc::ptrace(request, pid, 0_usize, 0_usize) } < 0 {
            skip("traced screen", format!("cannot trace: {}", std::io::Error::last_os_error()));
            return;
        }
    }
    death.seen().await;
    assert!(begun.elapsed() < Duration::from_secs(5));
    until_controllers(&rig, vm, "usb-29", 2).await;
}

#[tokio::test]
async fn guest_without_a_free_slot_loses_only_its_usb_devices_until_it_reboots() {
    let Some(rig) = Rig::real_with("no slot for USB", provide_rom).await else { return };
    let vm = start(&rig, Variant::ResetOnInput).await.vm;
    for (configured, plugged) in [("usb-31", 1), ("usb-29", 2), ("usb-28", 3), ("usb-27", 4)] {
        until_controllers(&rig, vm, configured, plugged).await;
        interrupt(&rig, vm, libc::SIGKILL).await;
    }
    let mut wait = Wait::up_to(PATIENCE);
    while !status(&rig, vm).await.has_lost_usb {
        assert!(wait.pause_async().await, "the loss is not reported");
    }
    let found = status(&rig, vm).await;
    assert_eq!((found.failure, found.has_lost_display), (None, false));
    assert!(rig.driver.screenshot(vm).await.unwrap().starts_with(b"\x89PNG"));
    reset_guest(&rig, vm).await;
    while status(&rig, vm).await.has_lost_usb {
        assert!(wait.pause_async().await, "the devices are still lost");
    }
}

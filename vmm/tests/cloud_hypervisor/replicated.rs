//! Runs on replicated disks, with real shims and `stand-in-vmm`. Loop devices take the place of DRBD's devices.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use holm_model::vm::{GuestProfile, StopMode};
use holm_model::{DiskId, VmId};
use holm_testing::skip;
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{Error, ExitCause, InstanceState, StartSpec, WantedHardware};
use holm_vmm::lease::{Lease, LeaseFile, LeaseId};
use holm_vmm::test_guest::Variant;
use nix::sys::stat::{Mode, SFlag, mknod};

use crate::hotplug::local;
use crate::migration::pair::stand_in;
use crate::rig::{Death, Rig, signal};

/// A loop device of 1 GiB with a private device node.
struct Device {
    file: File,
    device: String,
    node: PathBuf,
}

impl Device {
    fn new(rig: &Rig, vm: VmId, disk: DiskId) -> Result<Self, String> {
        let path = rig.path().join(disk.to_string());
        let file = File::create(&path).expect("backing file");
        file.set_len(1 << 30).expect("sized");
        let device = losetup(&["--find", "--show", &path.to_string_lossy()])?;
        let made = Self { file, device, node: format!("/dev/holm/{vm}/{disk}").into() };
        std::fs::create_dir_all(made.node.parent().expect("directory")).expect("directory");
        let number = Path::new(&made.device).metadata().expect("loop device").rdev();
        mknod(&made.node, SFlag::S_IFBLK, Mode::S_IRUSR | Mode::S_IWUSR, number)
            .map_err(|e| e.to_string())?;
        Ok(made)
    }

    fn grow(&self, size_gib: u64) {
        self.file.set_len(size_gib << 30).expect("grown");
        losetup(&["--set-capacity", &self.device]).expect("resized");
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        let _ = losetup(&["--detach", &self.device]);
        let _ = std::fs::remove_file(&self.node);
        let _ = self.node.parent().map(std::fs::remove_dir);
    }
}

pub fn losetup(args: &[&str]) -> Result<String, String> {
    let output = Command::new("losetup").args(args).output().map_err(|e| format!("losetup: {e}"))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

#[tokio::test]
async fn replicated_run_waits_for_its_devices_and_creates_no_disk_file() {
    const TEST: &str = "replicated run";
    let Some(rig) = stand_in(TEST) else { return };
    let plain = rig.spec(Variant::Banner);
    let spec = StartSpec { is_replicated: true, disk_gib: 1, profile: GuestProfile::Current, ..plain };
    let (vm, data) = (spec.vm, local("data", 1));
    assert!(matches!(rig.driver.start(spec.clone()).await, Err(Error::NotYet(_))));
    let root = match Device::new(&rig, vm, DiskId(vm.0)) {
        Ok(root) => root,
        Err(reason) => return skip(TEST, reason),
    };
    rig.driver.start(spec.clone()).await.expect("started");

    let wanted = WantedHardware { disk_gib: 2, local_volumes: vec![data.clone()], ..spec.hardware() };
    assert!(matches!(rig.driver.reconfigure(vm, wanted.clone()).await, Err(Error::NotYet(_))));
    root.grow(3);
    assert!(matches!(rig.driver.reconfigure(vm, wanted.clone()).await, Err(Error::NotYet(_))));
    assert_eq!(rig.driver.hardware(vm).await.expect("hardware").map(|has| has.disk_gib), Some(2));
    let _volume = Device::new(&rig, vm, data.id.into()).expect("device");
    let done = rig.driver.reconfigure(vm, wanted.clone()).await.expect("reconfigured");
    assert_eq!((done.has, done.obstacle), (wanted.as_hardware(), None));

    assert!(!rig.driver.storage().root_path(vm).exists());
    assert!(rig.driver.storage().volumes().expect("list").is_empty());
    rig.driver.stop(vm, StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(vm);
}

#[tokio::test]
async fn shim_steps_down_only_for_a_replicated_run() {
    let Some(rig) = stand_in("step down") else { return };
    let file = LeaseFile::open_or_create(&rig.path().join("lease")).expect("lease file");
    file.grant(LeaseId(1), u64::MAX / 2).expect("granted");
    let lease = Some(Lease { file: file.path().to_owned(), id: LeaseId(1) });
    let specs = [false, true].map(|is_replicated| StartSpec {
        is_replicated,
        lease: lease.clone(),
        ..rig.spec(Variant::Banner)
    });
    for spec in &specs {
        rig.driver.start(spec.clone()).await.expect("started");
    }
    file.end();
    for spec in specs {
        let state = rig.until(spec.vm, |state| matches!(state, InstanceState::Ended(_))).await;
        assert_eq!(state, InstanceState::Ended(ExitCause::LeaseEnded));
        rig.assert_no_leak(spec.vm);
        let log = std::fs::read_to_string(rig.vm_dir(spec.vm).join("shim.log")).expect("shim.log");
        assert_eq!(log.contains("demoted the replicated disks"), spec.is_replicated, "{log}");
    }
}

#[tokio::test]
async fn kill_needs_no_shim_and_lets_the_run_begin_again() {
    let Some(rig) = stand_in("kill") else { return };
    let spec = rig.spec(Variant::Banner);
    assert!(!rig.driver.may_have_vmm(spec.vm));
    rig.driver.start(spec.clone()).await.expect("started");
    let (shim, vmm) = rig.processes(spec.vm);
    let death = Death::of(vmm);
    signal(shim, libc::SIGSTOP);
    rig.driver.kill(spec.vm).await.expect("killed");
    death.seen().await;
    rig.driver.kill(spec.vm).await.expect("repeated");
    assert!(rig.driver.may_have_vmm(spec.vm));
    signal(shim, libc::SIGCONT);
    let state = rig.until(spec.vm, |state| matches!(state, InstanceState::Ended(_))).await;
    assert_eq!(state, InstanceState::Ended(ExitCause::LeaseEnded));
    rig.assert_no_leak(spec.vm);

    rig.driver.start(spec.clone()).await.expect("the same run");
    assert_eq!(rig.instance(spec.vm).await.state, InstanceState::Running);
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(spec.vm);
}

//! The users and jails of VMMs, as the kernel reports them.

use std::fs::Permissions;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use holm_model::VmId;
use holm_model::vm::{GuestProfile, StopMode};
use holm_testing::skip;
use holm_vmm::Hypervisor;
use holm_vmm::confinement::{self, UserRange, shared_devices};
use holm_vmm::host::VmmUser;
use holm_vmm::hypervisor::{Error, InstanceState, SharedVolume, StartSpec, WantedHardware};
use holm_vmm::test_guest::{BANNER, Variant};

use crate::hotplug::{local, of_disks, reset_guest, shared};
use crate::rig::{PATIENCE, Rig, random_vm, signal};

async fn confined(test: &str, users: UserRange) -> Option<Rig> {
    confinement::check().map_err(|limit| skip(test, limit)).ok()?;
    Rig::real_with(test, |_, settings| settings.vmm_users = Some(users)).await
}

fn with_disks(rig: &Rig, variant: Variant) -> StartSpec {
    let local_volumes = vec![local("data", 1)];
    StartSpec {
        vm: random_vm(),
        disk_gib: 1,
        local_volumes,
        profile: GuestProfile::Current,
        ..rig.spec(variant)
    }
}

fn of_vmm(rig: &Rig, vm: VmId, name: &str) -> PathBuf {
    format!("/proc/{}/{name}", rig.processes(vm).1).into()
}

pub fn user_of(rig: &Rig, vm: VmId) -> u32 {
    procfs::process::Process::new(rig.processes(vm).1 as i32).unwrap().status().unwrap().ruid
}

fn find(dir: &Path, tests: &str) -> String {
    String::from_utf8(Command::new("find").arg(dir).args(tests.split(' ')).output().unwrap().stdout).unwrap()
}

/// The loop devices of a file.
fn loops(file: &Path) -> usize {
    let backs = |device: &std::fs::DirEntry| {
        std::fs::read_to_string(device.path().join("loop/backing_file"))
            .is_ok_and(|it| Path::new(it.trim()) == file)
    };
    std::fs::read_dir("/sys/block").unwrap().flatten().filter(backs).count()
}

#[tokio::test]
async fn each_vmm_has_its_own_user_and_sees_only_its_vm_below_a_private_directory() {
    let Some(rig) = confined("VMM users", UserRange::DEFAULT).await else { return };
    std::fs::set_permissions(rig.path(), Permissions::from_mode(0o700)).unwrap();
    let specs = [with_disks(&rig, Variant::Banner), with_disks(&rig, Variant::Banner)];
    for spec in &specs {
        rig.driver.start(spec.clone()).await.unwrap();
        rig.until_printed(spec.vm, BANNER).await;
        let status =
            procfs::process::Process::new(rig.processes(spec.vm).1 as i32).unwrap().status().unwrap();
        assert!((2_100_000_000..2_100_065_536).contains(&status.ruid), "{status:?}");
        assert_eq!([status.euid, status.suid, status.rgid, status.egid], [status.ruid; 4]);
        assert_eq!(
            (status.groups.len(), status.capeff, status.capprm, status.nonewprivs),
            (0, 0, 0, Some(1))
        );
    }
    let [one, other] = specs.map(|it| it.vm);
    assert_ne!(user_of(&rig, one), user_of(&rig, other));
    let sees = |path: &Path| of_vmm(&rig, one, "root").join(path.strip_prefix("/").unwrap()).exists();
    assert!(sees(&rig.vm_dir(one).join("root.img")));
    for hidden in [
        rig.vm_dir(other),
        rig.run_dir(one).join("shim.sock"),
        rig.image(Variant::Banner),
        "/etc/passwd".into(),
    ] {
        assert!(hidden.exists() && !sees(&hidden), "{}", hidden.display());
    }
}

#[tokio::test]
async fn reused_id_inherits_no_file() {
    // Other runs of this test may share the host.
    let id = 2_120_000_000 + std::process::id();
    let Some(rig) = confined("reused id", UserRange::new(Some(id), Some(1)).unwrap()).await else {
        return;
    };
    let [first, second, third] = [(); 3].map(|()| with_disks(&rig, Variant::Banner));
    rig.driver.start(first.clone()).await.unwrap();
    let refused = rig.driver.start(second.clone()).await;
    assert!(matches!(&refused, Err(Error::BuildFailed(why)) if why.contains("user_id_count")), "{refused:?}");

    signal(rig.processes(first.vm).0, libc::SIGKILL);
    rig.until(first.vm, |state| matches!(state, InstanceState::Ended(_))).await;
    rig.driver.release(first.vm, first.epoch).await.unwrap();
    let owned = format!("-uid {id} -o -gid {id}");
    assert_eq!(find(rig.path(), &owned), "");
    rig.driver.start(second.clone()).await.unwrap();
    assert_eq!(user_of(&rig, second.vm), id);

    // A running VM keeps its files even without a claim.
    let claim = format!("/run/holm-users/{id}");
    std::fs::remove_file(&claim).unwrap();
    confinement::reclaim_unclaimed(&rig.path().join("vms")).unwrap();
    assert!(find(rig.path(), &owned).contains("root.img") && Path::new(&claim).exists());

    // A reboot of the host forgets the claims.
    rig.driver.stop(second.vm, StopMode::Force).await.unwrap();
    assert_ne!(find(rig.path(), &owned), "");
    std::fs::remove_file(&claim).unwrap();
    confinement::reclaim_unclaimed(&rig.path().join("vms")).unwrap();
    assert_eq!(find(rig.path(), &owned), "");
    rig.driver.start(third.clone()).await.unwrap();
    rig.driver.stop(third.vm, StopMode::Force).await.unwrap();
    rig.driver.release(third.vm, third.epoch).await.unwrap();
}

#[tokio::test]
async fn private_files_are_shared_volumes_and_stay_unchanged() {
    let Some(rig) = confined("private shared volumes", UserRange::DEFAULT).await else { return };
    if !Path::new("/dev/loop-control").exists() {
        return skip("private shared volumes", "this kernel has no loop devices");
    }
    let (data, tools) = (shared(&rig, "data"), SharedVolume { read_only: true, ..shared(&rig, "tools") });
    let identity = |volume: &SharedVolume| {
        volume.path.metadata().map(|it| (it.uid(), it.gid(), it.mode() & 0o777)).unwrap()
    };
    for volume in [&data, &tools] {
        std::os::unix::fs::chown(&volume.path, Some(1234), Some(70_000)).unwrap();
        std::fs::set_permissions(&volume.path, Permissions::from_mode(0o600)).unwrap();
    }
    let spec = StartSpec { volumes: vec![data.clone()], ..with_disks(&rig, Variant::ResetOnInput) };
    rig.driver.start(spec.clone()).await.unwrap();
    let wanted = WantedHardware { shared_volumes: vec![data.clone(), tools.clone()], ..spec.hardware() };
    assert_eq!(rig.driver.reconfigure(spec.vm, wanted).await.unwrap().obstacle, None);
    reset_guest(&rig, spec.vm).await;

    let paths = of_disks(&rig, spec.vm, "path").await;
    let open = |position: usize| {
        let path = of_vmm(&rig, spec.vm, "root").join(&paths[position].as_str().unwrap()[1..]);
        std::fs::File::options().write(true).open(path)
    };
    let device = open(1).unwrap();
    device.write_all_at(b"guest", 0).and_then(|()| device.sync_all()).unwrap();
    drop(device);
    assert!(std::fs::read(&data.path).unwrap().starts_with(b"guest"));
    assert!(open(3).and_then(|it| it.write_all_at(b"guest", 0)).is_err());
    assert_eq!([&data, &tools].map(|it| (identity(it), loops(&it.path))), [((1234, 70_000, 0o600), 1); 2]);
    rig.driver.stop(spec.vm, StopMode::Force).await.unwrap();
    rig.assert_no_leak(spec.vm);
    holm_testing::until("the loop devices are gone", PATIENCE, || {
        loops(&data.path) + loops(&tools.path) == 0
    });

    rig.driver.start(StartSpec { run: 2, ..spec.clone() }).await.unwrap();
    signal(rig.processes(spec.vm).0, libc::SIGKILL);
    rig.until(spec.vm, |state| matches!(state, InstanceState::Ended(_))).await;
    rig.driver.release(spec.vm, spec.epoch).await.unwrap();
    holm_testing::until("the loop device of a killed shim is gone", PATIENCE, || loops(&data.path) == 0);
}

#[tokio::test]
async fn storage_under_two_names_has_only_one_writer() {
    let Some(rig) = confined("storage under two names", UserRange::DEFAULT).await else { return };
    let (file, disk) = (shared(&rig, "file"), shared(&rig, "disk"));
    let device = match crate::replicated::losetup(&["--find", "--show", &disk.path.to_string_lossy()]) {
        Ok(device) => device,
        Err(why) => return skip("storage under two names", why),
    };
    let mut results = Vec::new();
    for (volume, storage) in [(file.clone(), file.path), (disk, device.clone().into())] {
        for alias in ["one", "other"].map(|name| rig.path().join(format!("{}-{name}", volume.name))) {
            std::os::unix::fs::symlink(&storage, &alias).unwrap();
            let volumes = vec![SharedVolume { path: alias, ..volume.clone() }];
            let started =
                rig.driver.start(StartSpec { vm: random_vm(), volumes, ..rig.spec(Variant::Banner) }).await;
            results.push(started.map_err(|error| error.to_string().contains("another VM or program uses")));
        }
    }
    for vm in rig.driver.vms().await.unwrap() {
        rig.driver.stop(vm, StopMode::Force).await.unwrap();
    }
    crate::replicated::losetup(&["--detach", &device]).unwrap();
    assert_eq!(results, [Ok(()), Err(true), Ok(()), Err(true)]);
    assert_eq!(loops(&rig.path().join("file")), 0);
}

fn qemu_can_write(storage: &Path) -> bool {
    let output =
        Command::new("qemu-io").args(["-f", "raw", "-c", "write 0 512"]).arg(storage).output().unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() || error.contains("lock"), "{error}");
    output.status.success()
}

#[tokio::test]
async fn shared_block_device_is_locked_against_qemu() {
    let test = "lock of a block device";
    let Some(rig) = confined(test, UserRange::DEFAULT).await else { return };
    if holm_testing::skips_without(test, &["qemu-io"]) {
        return;
    }
    let disk = shared(&rig, "disk");
    let device = match crate::replicated::losetup(&["--find", "--show", &disk.path.to_string_lossy()]) {
        Ok(device) => device,
        Err(why) => return skip(test, why),
    };
    // The kernel removes the device when this is closed, even after a panic.
    let _open = std::fs::File::open(&device).unwrap();
    crate::replicated::losetup(&["--detach", &device]).unwrap();
    let volumes = vec![SharedVolume { path: device.clone().into(), ..disk }];
    let spec = StartSpec { volumes, ..with_disks(&rig, Variant::ResetOnInput) };
    rig.driver.start(spec.clone()).await.unwrap();
    rig.driver.reconfigure(spec.vm, spec.hardware()).await.unwrap();
    reset_guest(&rig, spec.vm).await;
    let was_writable = qemu_can_write(device.as_ref());
    rig.driver.stop(spec.vm, StopMode::Force).await.unwrap();
    assert!(!was_writable);
    rig.assert_no_leak(spec.vm);
    holm_testing::until("the lock is free", PATIENCE, || qemu_can_write(device.as_ref()));
}

/// Makes the calls of both ends of a live migration, because not every KVM can migrate a guest.
#[tokio::test]
async fn arriving_guest_locks_its_file_when_the_source_ends() {
    let test = "lock after a migration";
    let Some(rig) = confined(test, UserRange::DEFAULT).await else { return };
    if !Path::new("/dev/loop-control").exists() {
        return skip(test, "this kernel has no loop devices");
    }
    if holm_testing::skips_without(test, &["qemu-io"]) {
        return;
    }
    let (data, user) = (shared(&rig, "data"), VmmUser { uid: 1234, gid: 1234 });
    let [source, destination] = ["source/vm", "destination/vm"].map(|name| rig.path().join(name));
    for (run_dir, is_arriving) in [(&source, false), (&destination, true)] {
        std::fs::create_dir_all(shared_devices::directory(run_dir)).unwrap();
        shared_devices::create(run_dir, &data, user, is_arriving).unwrap();
    }
    shared_devices::keep_only(&source, &[]).unwrap();
    holm_testing::until("the source has ended", PATIENCE, || loops(&data.path) == 1);
    holm_testing::until("the destination has the lock", PATIENCE, || !qemu_can_write(&data.path));
    shared_devices::keep_only(&destination, &[]).unwrap();
    holm_testing::until("the lock is free", PATIENCE, || qemu_can_write(&data.path));
}

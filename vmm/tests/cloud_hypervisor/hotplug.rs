//! Changes to a running guest. A tiny guest has no drivers, so these tests ask the VMM what it provides. Such a guest
//! releases a device only by resetting itself.

use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;

use holm_model::vm::{GuestProfile, Obstacle, StopMode};
use holm_model::{VmId, VolumeId};
use holm_testing::{Wait, skip};
use holm_vmm::Hypervisor;
use holm_vmm::cloud_hypervisor::landlock;
use holm_vmm::hypervisor::{Error, LocalVolume, Reconfigured, SharedVolume, StartSpec, WantedHardware};
use holm_vmm::shim::protocol::{Endpoint, Op, Reply};
use holm_vmm::shim::{CONTROL_SOCKET, client};
use holm_vmm::test_guest::{BANNER, Variant};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

use crate::rig::{PATIENCE, Rig, random_vm};

const GIB: u64 = 1 << 30;

pub fn local(name: &str, size_gib: u64) -> LocalVolume {
    LocalVolume { id: VolumeId(random_vm().0), name: name.to_owned(), size_gib, kept_serial: None }
}

pub fn shared(rig: &Rig, name: &str) -> SharedVolume {
    let path = rig.path().join(name);
    std::fs::write(&path, vec![0; 1 << 20]).expect("volume");
    SharedVolume {
        id: VolumeId(random_vm().0),
        name: name.to_owned(),
        path,
        read_only: false,
        reserved: false,
    }
}

async fn call(rig: &Rig, vm: VmId, endpoint: Endpoint, body: String) -> Reply {
    let socket = rig.run_dir(vm).join(CONTROL_SOCKET);
    let status = client::call(&socket, Op::Forward { endpoint, body }, PATIENCE).await;
    status.expect("the shim responds").reply.expect("a reply")
}

/// The response to `vm.info`.
pub async fn info(rig: &Rig, vm: VmId) -> Value {
    match call(rig, vm, Endpoint::Info, String::new()).await {
        Reply::Done(body) => serde_json::from_str(&body).expect("JSON"),
        other => panic!("{other:?}"),
    }
}

/// One field of each configured disk.
pub async fn of_disks(rig: &Rig, vm: VmId, field: &str) -> Value {
    let info = info(rig, vm).await;
    info["config"]["disks"].as_array().into_iter().flatten().map(|disk| disk[field].clone()).collect()
}

/// Waits until the guest was asked to release the volume.
pub async fn until_leaving(rig: &Rig, vm: VmId, volume: VolumeId) {
    let mut wait = Wait::up_to(PATIENCE);
    while of_disks(rig, vm, "id").await.to_string().contains(&volume.to_string()) {
        assert!(wait.pause_async().await, "the volume is still configured");
    }
}

/// Makes the guest [`Variant::ResetOnInput`] reset itself for the first time in this run.
pub async fn reset_guest(rig: &Rig, vm: VmId) {
    rig.until_printed(vm, BANNER).await;
    let mut console = rig.driver.console(vm).await.expect("console");
    console.write_all(b"x").await.expect("typed");
    rig.until_printed(vm, &BANNER.repeat(2)).await;
}

fn file_of(rig: &Rig, volume: &LocalVolume) -> PathBuf {
    rig.driver.storage().volume_path(volume.id.into())
}

/// The length of the volume's file, and its number of names.
fn size_and_links(rig: &Rig, volume: &LocalVolume) -> (u64, u64) {
    let meta = file_of(rig, volume).metadata().expect("the volume's file");
    (meta.len(), meta.nlink())
}

fn current(rig: &Rig, variant: Variant) -> StartSpec {
    StartSpec { profile: GuestProfile::Current, disk_gib: 1, ..rig.spec(variant) }
}

async fn apply(rig: &Rig, vm: VmId, wanted: &WantedHardware) {
    let done = rig.driver.reconfigure(vm, wanted.clone()).await.expect("reconfigured");
    assert!(done.obstacle.is_none() && wanted.is_met_by(&done.has), "{done:?}");
}

async fn stop(rig: &Rig, vm: VmId) {
    rig.driver.stop(vm, StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(vm);
}

#[tokio::test]
async fn guest_grows_while_it_runs_and_keeps_its_hardware_and_headroom_after_a_reset() {
    let Some(mut rig) = Rig::real("live resize").await else { return };
    let spec = current(&rig, Variant::ResetOnInput);
    rig.driver.start(spec.clone()).await.expect("started");
    let data = local("data", 1);
    let mut wanted = WantedHardware {
        vcpus: 2,
        memory_mib: 192,
        disk_gib: 2,
        local_volumes: vec![data.clone()],
        ..spec.hardware()
    };
    apply(&rig, spec.vm, &wanted).await;
    rig.restart();
    assert_eq!(rig.driver.hardware(spec.vm).await.expect("read"), Some(wanted.as_hardware()));
    reset_guest(&rig, spec.vm).await;
    let config = &info(&rig, spec.vm).await["config"];
    assert_eq!((&config["cpus"]["boot_vcpus"], &config["memory"]["size"]), (&json!(2), &json!(192 << 20)));
    assert_eq!(of_disks(&rig, spec.vm, "serial").await, json!([null, "data"]));
    assert_eq!(of_disks(&rig, spec.vm, "num_queues").await, json!([1, 2]));

    (wanted.vcpus, wanted.memory_mib, wanted.local_volumes[0].size_gib) = (4, 64 + 8064, 3);
    apply(&rig, spec.vm, &wanted).await;
    assert_eq!(size_and_links(&rig, &data), (3 * GIB, 2));
    assert_eq!(rig.vm_dir(spec.vm).join("root.img").metadata().expect("root").len(), 2 * GIB);
    stop(&rig, spec.vm).await;
    assert_eq!(size_and_links(&rig, &data), (3 * GIB, 1));
    assert_eq!(rig.driver.hardware(spec.vm).await.expect("read"), None);
}

#[tokio::test]
async fn only_current_guests_get_a_uuid_free_page_reporting_and_queues() {
    let Some(rig) = Rig::real("guest profiles").await else { return };
    for (profile, max_vcpus) in
        [(GuestProfile::Original, 2), (GuestProfile::Resizable, 4), (GuestProfile::Current, 4)]
    {
        let spec = StartSpec { profile, vcpus: 2, ..current(&rig, Variant::Banner) };
        rig.driver.start(spec.clone()).await.expect("started");
        rig.until_printed(spec.vm, BANNER).await;
        let config = &info(&rig, spec.vm).await["config"];
        assert_eq!(config["cpus"]["max_vcpus"], max_vcpus);
        let uuid = &config["platform"]["system_uuid"];
        let found = json!([uuid, config["balloon"]["free_page_reporting"], config["disks"][0]["num_queues"]]);
        let is_current = profile == GuestProfile::Current;
        assert_eq!(found, if is_current { json!([spec.vm, true, 2]) } else { json!([null, null, 1]) });
        stop(&rig, spec.vm).await;
    }
}

#[tokio::test]
async fn windows_guest_gets_hyperv_or_an_error_that_names_the_missing_support() {
    let Some(rig) = Rig::real("Hyper-V").await else { return };
    let spec = StartSpec { hyperv: true, ..current(&rig, Variant::Banner) };
    let started = rig.driver.start(spec.clone()).await;
    if holm_vmm::host::kvm_has_hyperv() {
        started.expect("started");
        assert_eq!(info(&rig, spec.vm).await["config"]["cpus"]["kvm_hyperv"], true);
    } else {
        let is_explained =
            matches!(&started, Err(Error::BuildFailed(why)) if why.contains("CONFIG_KVM_HYPERV"));
        assert!(is_explained, "{started:?}");
    }
    stop(&rig, spec.vm).await;
}

#[tokio::test]
async fn obstacle_is_reported_and_other_changes_are_still_made() {
    let Some(rig) = Rig::real("obstacles").await else { return };
    let spec = StartSpec { vcpus: 2, memory_mib: 128, ..current(&rig, Variant::Banner) };
    rig.driver.start(spec.clone()).await.expect("started");
    let base = WantedHardware { disk_gib: 2, ..spec.hardware() };
    let reserved = SharedVolume { reserved: true, ..shared(&rig, "lun") };
    let cases = [
        (WantedHardware { vcpus: 1, ..base.clone() }, Obstacle::CannotShrink),
        (WantedHardware { memory_mib: 64, ..base.clone() }, Obstacle::CannotShrink),
        (WantedHardware { vcpus: 5, ..base.clone() }, Obstacle::NoHeadroom),
        (WantedHardware { memory_mib: 16 << 10, ..base.clone() }, Obstacle::NoHeadroom),
        (WantedHardware { shared_volumes: vec![reserved], ..base.clone() }, Obstacle::VolumeNeedsRestart),
    ];
    for (wanted, obstacle) in cases {
        let done = rig.driver.reconfigure(spec.vm, wanted).await.expect("reconfigured");
        assert_eq!(done, Reconfigured { has: base.as_hardware(), obstacle: Some(obstacle) });
    }
    stop(&rig, spec.vm).await;
}

#[tokio::test]
async fn ninth_addition_of_memory_needs_a_restart() {
    let Some(rig) = Rig::real("memory slots").await else { return };
    let spec = current(&rig, Variant::Banner);
    rig.driver.start(spec.clone()).await.expect("started");
    let after = |additions: u64| WantedHardware { memory_mib: 64 + additions * 128, ..spec.hardware() };
    for additions in 1..=8 {
        apply(&rig, spec.vm, &after(additions)).await;
    }
    let done = rig.driver.reconfigure(spec.vm, after(9)).await.expect("reconfigured");
    assert_eq!(done, Reconfigured { has: after(8).as_hardware(), obstacle: Some(Obstacle::NoHeadroom) });
    stop(&rig, spec.vm).await;
}

#[tokio::test]
async fn file_that_is_larger_than_requested_is_never_truncated() {
    let Some(rig) = Rig::real("no truncation").await else { return };
    let spec = current(&rig, Variant::Banner);
    rig.driver.start(spec.clone()).await.expect("started");
    let root = std::fs::File::options().write(true).open(rig.vm_dir(spec.vm).join("root.img")).expect("root");
    root.write_all_at(&[7; 512], 3 * GIB - 512).expect("written");
    apply(&rig, spec.vm, &WantedHardware { disk_gib: 2, ..spec.hardware() }).await;
    assert_eq!(root.metadata().expect("root").len(), 3 * GIB);
    stop(&rig, spec.vm).await;
}

#[tokio::test]
async fn change_that_was_made_but_not_recorded_is_not_made_twice() {
    let Some(mut rig) = Rig::real("interrupted change").await else { return };
    let spec = current(&rig, Variant::Banner);
    rig.driver.start(spec.clone()).await.expect("started");
    let record = rig.vm_dir(spec.vm).join("spec.json");
    let before = std::fs::read(&record).expect("spec.json");
    let mut wanted = WantedHardware { vcpus: 2, memory_mib: 192, disk_gib: 2, ..spec.hardware() };
    wanted.local_volumes.push(local("data", 1));
    wanted.shared_volumes.push(shared(&rig, "tools"));
    // Each attempt is dropped at a later wait than the one before, as if its daemon was killed there.
    for waits in 0.. {
        std::fs::write(&record, &before).expect("reverted");
        rig.restart();
        let mut attempt = rig.driver.reconfigure(spec.vm, wanted.clone());
        let mut left = waits;
        let is_complete = std::future::poll_fn(|cx| match attempt.as_mut().poll(cx) {
            std::task::Poll::Pending if left > 0 => {
                left -= 1;
                std::task::Poll::Pending
            }
            polled => std::task::Poll::Ready(polled.is_ready()),
        });
        if is_complete.await {
            break;
        }
    }
    std::fs::write(&record, &before).expect("reverted");
    apply(&rig, spec.vm, &wanted).await;
    assert_eq!(of_disks(&rig, spec.vm, "serial").await, json!([null, "tools", "data"]));
    assert_eq!(info(&rig, spec.vm).await["memory_actual_size"], 192 << 20);
    stop(&rig, spec.vm).await;
}

#[tokio::test]
async fn volume_stays_attached_until_the_guest_releases_it() {
    let Some(rig) = Rig::real("detach").await else { return };
    // A restored volume keeps the serial number of its original.
    let data = LocalVolume { kept_serial: Some("data".into()), ..local("copy-data", 1) };
    let spec = StartSpec { local_volumes: vec![data.clone()], ..current(&rig, Variant::ResetOnInput) };
    rig.driver.start(spec.clone()).await.expect("started");
    let without = WantedHardware { local_volumes: Vec::new(), ..spec.hardware() };
    tokio::select! {
        done = rig.driver.reconfigure(spec.vm, without.clone()) => panic!("the guest was not awaited: {done:?}"),
        () = until_leaving(&rig, spec.vm, data.id) => {}
    }
    let kept =
        Reconfigured { has: spec.hardware().as_hardware(), obstacle: Some(Obstacle::GuestKeepsDevice) };
    for wanted in [without.clone(), spec.hardware()] {
        assert_eq!(rig.driver.reconfigure(spec.vm, wanted).await.expect("reconfigured"), kept);
    }
    assert_eq!(size_and_links(&rig, &data), (GIB, 2));
    assert!(!of_disks(&rig, spec.vm, "id").await.to_string().contains("reminder"), "a reboot would keep it");

    let mut changes = rig.driver.changes();
    reset_guest(&rig, spec.vm).await;
    assert_eq!(tokio::time::timeout(PATIENCE, changes.recv()).await, Ok(Some(spec.vm)));
    apply(&rig, spec.vm, &without).await;
    assert_eq!(size_and_links(&rig, &data), (GIB, 1));
    apply(&rig, spec.vm, &spec.hardware()).await;
    assert_eq!(of_disks(&rig, spec.vm, "serial").await, json!([null, "data"]));
    stop(&rig, spec.vm).await;
}

#[tokio::test]
async fn landlock_alone_keeps_a_vmm_from_the_volume_of_another_vm() {
    let Some(rig) = Rig::real_with("volume isolation", |_, settings| settings.vmm_users = None).await else {
        return;
    };
    if let Err(why) = landlock::check() {
        return skip("volume isolation", format!("Landlock {why}"));
    }
    let spec = StartSpec { local_volumes: vec![local("own", 1)], ..current(&rig, Variant::Banner) };
    rig.driver.start(spec.clone()).await.expect("started");
    let other = local("other", 1);
    rig.driver.storage().ensure_volume(other.id.into(), 1).expect("created");
    let disk = json!({"path": file_of(&rig, &other), "image_type": "Raw"});
    let reply = call(&rig, spec.vm, Endpoint::AddDisk, disk.to_string()).await;
    assert!(matches!(&reply, Reply::Refused(why) if why.contains("Permission denied")), "{reply:?}");
    stop(&rig, spec.vm).await;
}

#[tokio::test]
async fn paused_guest_is_not_changed() {
    let Some(rig) = Rig::real("change during a pause").await else { return };
    let spec = current(&rig, Variant::Banner);
    rig.driver.start(spec.clone()).await.expect("started");
    let pause = rig.driver.pause(spec.vm, PATIENCE).await.expect("paused");
    let refused = rig.driver.reconfigure(spec.vm, WantedHardware { disk_gib: 2, ..spec.hardware() }).await;
    assert!(matches!(refused, Err(Error::NotYet(_))), "{refused:?}");
    assert_eq!(rig.vm_dir(spec.vm).join("root.img").metadata().expect("root").len(), GIB);
    assert!(pause.end());
    stop(&rig, spec.vm).await;
}

#[tokio::test]
async fn disks_of_a_stopped_vm_grow_at_once_or_at_its_start() {
    let Some(rig) = Rig::real("change while off").await else { return };
    let spec = current(&rig, Variant::Banner);
    rig.driver.start(spec.clone()).await.expect("started");
    stop(&rig, spec.vm).await;
    let data = local("data", 1);
    let sizes = || {
        let root = rig.vm_dir(spec.vm).join("root.img").metadata().expect("root");
        (root.len(), size_and_links(&rig, &data))
    };
    let wanted =
        WantedHardware { vcpus: 9, disk_gib: 2, local_volumes: vec![data.clone()], ..spec.hardware() };
    apply(&rig, spec.vm, &wanted).await;
    assert_eq!(sizes(), (2 * GIB, (GIB, 1)));
    let local_volumes = vec![LocalVolume { size_gib: 2, ..data.clone() }];
    rig.driver
        .start(StartSpec { run: 2, disk_gib: 3, local_volumes, ..spec.clone() })
        .await
        .expect("started");
    assert_eq!(sizes(), (3 * GIB, (2 * GIB, 2)));
    stop(&rig, spec.vm).await;
}

#[tokio::test]
async fn shim_of_an_earlier_release_is_an_obstacle() {
    const OLD: &[u8] = br#"{"v":1,"epoch":7,"run":1,"phase":"running","vmm_pid":3,"resets":0,"unanswered":null,"error":"request not understood by protocol version 1: unknown variant"}
"#;
    let Some(rig) = Rig::real("old shim").await else { return };
    let spec = current(&rig, Variant::Banner);
    rig.driver.start(spec.clone()).await.expect("started");
    let socket = rig.run_dir(spec.vm).join(CONTROL_SOCKET);
    std::fs::remove_file(&socket).expect("removed");
    let old = tokio::net::UnixListener::bind(&socket).expect("socket");
    tokio::spawn(async move {
        while let Ok((stream, _)) = old.accept().await {
            let mut stream = BufReader::new(stream);
            let _ = stream.read_line(&mut String::new()).await;
            let _ = stream.write_all(OLD).await;
        }
    });
    let done = rig.driver.reconfigure(spec.vm, WantedHardware { vcpus: 2, ..spec.hardware() }).await;
    let obstacle = Some(Obstacle::StartedByEarlierRelease);
    assert_eq!(done.expect("reconfigured"), Reconfigured { has: spec.hardware().as_hardware(), obstacle });
    apply(&rig, spec.vm, &spec.hardware()).await;
    assert!(matches!(rig.driver.set_paused(spec.vm, true).await, Err(Error::Refused(_))));
}

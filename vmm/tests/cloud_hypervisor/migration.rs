//! Live migration between two drivers with real shims. Most tests use `stand-in-vmm`, which needs no KVM.

mod failures;
pub mod pair;

use std::time::Duration;

use holm_model::vm::{Obstacle, StopMode};
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{Error, HostSize, InstanceState, StartSpec};
use holm_vmm::test_guest::{BANNER, Variant};

use self::pair::Pair;
use crate::hotplug::{info, local};
use crate::rig::PATIENCE;

#[tokio::test]
async fn guest_moves_and_returns_with_its_writes_and_console_log() {
    let Some(mut pair) = Pair::writing("migration and return", "").await else { return };
    let vm = pair.vm;
    for (typed, log) in [("a", "a"), ("b", "ab")] {
        pair.type_on_source(typed).await;
        pair.source.until_printed(vm, log).await;
        pair.transfer().await;
        let (old, new) = (pair.source.instance(vm).await, pair.destination.instance(vm).await);
        assert_eq!((old.state, old.sealed_for), (InstanceState::Paused, Some(pair.to())));
        assert_eq!((new.state, new.epoch, new.run), (InstanceState::Incoming, pair.to(), 1));
        assert_eq!(pair.events().last().expect("event")["event"], "pause");
        let pause = pair.commit(false).await;
        assert!(pause > Some(Duration::ZERO));
        let repeated = pair.source.driver.resume_incoming(vm, pair.spec.epoch, true).await;
        assert_eq!(repeated.expect("repeated"), pause);
        pair.until_writes_on(&pair.source).await;
    }
    pair.type_on_source("rc").await;
    pair.source.until_printed(vm, "abc").await;
    pair.until_writes_on(&pair.source).await;
    assert_eq!(pair.events().iter().filter(|event| event["event"] == "boot").count(), 2);
}

#[tokio::test]
async fn guest_keeps_its_added_hardware_and_its_headroom() {
    let Some(mut pair) = Pair::writing("hardware after a migration", "").await else { return };
    let vm = pair.vm;
    // With this size at boot, the guest would have got more headroom.
    let host = HostSize { vcpus: 64, memory_mib: 1 << 20 };
    pair.spec = StartSpec {
        vcpus: 2,
        memory_mib: 192,
        local_volumes: vec![local("data", 1)],
        host,
        ..pair.spec.clone()
    };
    let grown = pair.source.driver.reconfigure(vm, pair.spec.hardware()).await.expect("changed");
    assert_eq!(grown.obstacle, None);
    pair.transfer().await;
    pair.commit(false).await;

    let driver = &pair.source.driver;
    assert_eq!(driver.hardware(vm).await.expect("hardware"), Some(grown.has));
    let mut wanted = pair.spec.hardware();
    (wanted.vcpus, wanted.local_volumes[0].size_gib) = (4, 2);
    assert_eq!(driver.reconfigure(vm, wanted.clone()).await.expect("changed").obstacle, None);
    let volume = driver.storage().volume_path(wanted.local_volumes[0].id.into());
    assert_eq!(volume.metadata().expect("volume").len(), 2 << 30);
    wanted.vcpus = 5;
    assert_eq!(driver.reconfigure(vm, wanted).await.expect("tried").obstacle, Some(Obstacle::NoHeadroom));
    assert!(driver.pause(vm, PATIENCE).await.expect("paused").end());
    pair.until_writes_on(&pair.source).await;
}

#[tokio::test]
async fn paused_guest_stays_paused_and_its_receiver_outlasts_the_daemon() {
    let Some(mut pair) = Pair::writing("migration of a paused guest", "").await else { return };
    let vm = pair.vm;
    pair.source.driver.set_paused(vm, true).await.expect("paused");
    pair.transfer().await;
    pair.destination.restart();
    assert!(matches!(pair.destination.driver.start(pair.arriving_spec()).await, Err(Error::Refused(_))));
    assert_eq!(pair.commit(true).await, None);
    let arrived = pair.source.instance(vm).await;
    assert_eq!((arrived.state, arrived.paused_by_user), (InstanceState::Paused, true));
    assert_eq!(pair.events().last().expect("event")["event"], "pause");
    pair.source.driver.set_paused(vm, false).await.expect("resumed");
    pair.until_writes_on(&pair.source).await;
}

#[tokio::test]
async fn real_guest_moves_and_reboots_on_the_destination() {
    let Some(mut pair) = Pair::real("migration of a real guest", Variant::ResetOnInput).await else { return };
    let vm = pair.vm;
    pair.source.until_printed(vm, BANNER).await;
    pair.transfer().await;
    pair.commit(false).await;
    let root = pair.source.driver.storage().root_path(vm);
    assert_eq!(info(&pair.source, vm).await["config"]["disks"][0]["path"].as_str(), root.to_str());
    pair.type_on_source("x").await;
    pair.source.until_printed(vm, &BANNER.repeat(2)).await;
    pair.source.driver.stop(vm, StopMode::Force).await.expect("stopped");
    pair.source.assert_no_leak(vm);
}

#[tokio::test]
async fn real_guest_whose_memory_travels_in_many_parts_moves() {
    let Some(mut pair) = Pair::real_with_memory("migration of a large guest", Variant::Echo, 1024).await
    else {
        return;
    };
    pair.source.until_printed(pair.vm, BANNER).await;
    pair.transfer().await;
    pair.commit(false).await;
    pair.type_on_source("arrived").await;
    pair.source.until_printed(pair.vm, "arrived").await;
}

#[tokio::test]
async fn real_guest_continues_when_its_hand_over_fails() {
    let Some(pair) = Pair::real("failed hand-over of a real guest", Variant::Echo).await else { return };
    pair.source.until_printed(pair.vm, BANNER).await;
    pair.transfer().await;
    pair.destination.driver.stop(pair.vm, StopMode::Force).await.expect("stopped");
    pair.destination.assert_no_process_or_file(pair.vm);
    pair.unseal().await;
    pair.type_on_source("still alive").await;
    pair.source.until_printed(pair.vm, "still alive").await;
}

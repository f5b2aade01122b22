//! Interfaces that are attached and detached while a guest runs, with real shims and `stand-in-vmm`, which opens no tap.

use holm_model::vm::Obstacle;
use holm_testing::Wait;
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{Nic, Reconfigured, WantedHardware};
use serde_json::{Value, json};

use crate::hotplug::info;
use crate::migration::pair::Pair;
use crate::rig::PATIENCE;

fn nic(tap: &str, number: u8) -> Nic {
    let mac = format!("52:54:00:00:00:{number:02x}");
    Nic { tap: tap.to_owned(), index: Some(number), mac, mtu: 1450, is_multi_queue: false, address: None }
}

fn wanted(pair: &Pair, nics: &[Nic]) -> WantedHardware {
    let interfaces = nics.iter().filter_map(Nic::parsed_mac).collect();
    WantedHardware { interfaces, nics: nics.to_vec(), ..pair.spec.hardware() }
}

/// Returns the last bytes of the guest's MAC addresses, and the obstacle.
async fn change(pair: &Pair, wanted: WantedHardware) -> (Vec<u8>, Option<Obstacle>) {
    let Reconfigured { has, obstacle } =
        pair.source.driver.reconfigure(pair.vm, wanted).await.expect("tried");
    assert_eq!(pair.source.driver.hardware(pair.vm).await.expect("read").as_ref(), Some(&has));
    (has.interfaces.iter().map(|mac| mac.0[5]).collect(), obstacle)
}

async fn taps(pair: &Pair) -> Value {
    let info = info(&pair.source, pair.vm).await;
    info["config"]["net"].as_array().into_iter().flatten().map(|net| net["tap"].clone()).collect()
}

#[tokio::test]
async fn interfaces_are_attached_moved_and_detached() {
    let Some(pair) = Pair::writing("interface changes", "").await else { return };
    assert_eq!(change(&pair, wanted(&pair, &[nic("a", 1), nic("b", 2)])).await, (vec![1, 2], None));
    let without_taps =
        WantedHardware { nics: Vec::new(), ..wanted(&pair, &[nic("a", 1), nic("b", 2), nic("c", 3)]) };
    assert_eq!(change(&pair, without_taps).await, (vec![1, 2], None));
    assert_eq!(change(&pair, wanted(&pair, &[nic("a", 3), nic("c", 2)])).await, (vec![3, 2], None));
    assert_eq!(taps(&pair).await, json!(["a", "c"]));
    assert_eq!(change(&pair, wanted(&pair, &[])).await, (vec![], None));
}

#[tokio::test]
async fn change_that_a_killed_daemon_did_not_record_is_not_repeated() {
    let Some(mut pair) = Pair::writing("unrecorded interfaces", "").await else { return };
    let record = pair.source.vm_dir(pair.vm).join("spec.json");
    for (nics, expected) in [(vec![nic("a", 1)], vec![1]), (vec![nic("a", 2)], vec![2]), (vec![], vec![])] {
        let before = std::fs::read(&record).expect("spec.json");
        change(&pair, wanted(&pair, &nics)).await;
        std::fs::write(&record, before).expect("reverted");
        pair.source.restart();
        assert_eq!(change(&pair, wanted(&pair, &nics)).await, (expected, None));
    }
}

#[tokio::test]
async fn tap_is_not_reused_until_the_guest_releases_its_interface() {
    let Some(pair) = Pair::writing("kept interface", "stand-in.keep=1").await else { return };
    change(&pair, wanted(&pair, &[nic("a", 1)])).await;
    let replaced = wanted(&pair, &[nic("a", 2)]);
    assert_eq!(change(&pair, replaced.clone()).await, (vec![1], Some(Obstacle::GuestKeepsDevice)));
    assert_eq!(taps(&pair).await, json!([]));
    pair.type_on_source("r").await;
    let mut wait = Wait::up_to(PATIENCE);
    while change(&pair, replaced.clone()).await != (vec![2], None) {
        assert!(wait.pause_async().await, "the reboot has not released the interface");
    }
}

#[tokio::test]
async fn attached_interface_migrates_and_is_detached_on_the_destination() {
    let Some(mut pair) = Pair::writing("migration of interfaces", "").await else { return };
    let with_queues = |tap: &str, number| Nic { is_multi_queue: true, ..nic(tap, number) };
    let grown = WantedHardware { vcpus: 2, ..wanted(&pair, &[with_queues("a", 1), with_queues("b", 2)]) };
    assert_eq!(change(&pair, grown).await, (vec![1, 2], None));
    assert!(pair.source.driver.has_multi_queue_nics(pair.vm).await.expect("read"));
    (pair.spec.vcpus, pair.spec.nics) = (2, vec![with_queues("c", 1), with_queues("d", 2)]);
    pair.transfer().await;
    pair.commit(false).await;
    assert_eq!(taps(&pair).await, json!(["c", "d"]));
    assert_eq!(change(&pair, wanted(&pair, &[with_queues("d", 2)])).await, (vec![2], None));
}

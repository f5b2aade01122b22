//! Whatever fails during a migration, the guest continues on the source or runs nowhere.

use std::sync::Arc;
use std::time::Duration;

use holm_model::vm::StopMode;
use holm_model::{Epoch, Revision};
use holm_testing::Wait;
use holm_vmm::hypervisor::{Error, ExitCause, InstanceState, SendOptions, StartSpec};
use holm_vmm::lease::{Lease, LeaseFile, LeaseId};
use holm_vmm::{Hypervisor, host};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};

use super::pair::Pair;
use crate::rig::script;
use crate::rig::{PATIENCE, Rig, signal};
use holm_vmm::test_guest::Variant;

fn has_ended(state: &InstanceState) -> bool {
    matches!(state, InstanceState::Ended(_))
}

async fn until_logged(rig: &Rig, pair: &Pair, text: &str) {
    let (log, mut wait) = (rig.vm_dir(pair.vm).join("vmm.log"), Wait::up_to(PATIENCE));
    while !std::fs::read_to_string(&log).is_ok_and(|log| log.contains(text)) {
        assert!(wait.pause_async().await, "the VMM did not log {text:?}");
    }
}

/// Releases the destination's epoch. Like the agent, this tries again while an ending shim still holds the lock.
async fn release_receiver(pair: &Pair) {
    let mut wait = Wait::up_to(PATIENCE);
    while let Err(error) = pair.destination.driver.release(pair.vm, pair.to()).await {
        assert!(matches!(error, Error::Refused(_)) && wait.pause_async().await, "not released: {error}");
    }
}

/// Makes the source's shim look like one of an earlier release, which knows no operation for migrations.
fn age_shim(pair: &Pair) {
    let path = pair.source.vm_dir(pair.vm).join("shim.json");
    let mut record: Value = serde_json::from_slice(&std::fs::read(&path).expect("record")).expect("JSON");
    let (proxy, shim) = (pair.source.path().join("old.sock"), record["control_socket"].take());
    let listener = UnixListener::bind(&proxy).expect("socket");
    record["control_socket"] = json!(proxy);
    std::fs::write(&path, record.to_string()).expect("record");
    let serve = async |client: UnixStream, shim: Value| {
        let (mut client, mut request) = (BufReader::new(client), String::new());
        let mut shim = UnixStream::connect(shim.as_str().expect("path")).await?;
        client.read_line(&mut request).await?;
        shim.write_all(request.replace("-source", "-unknown").as_bytes()).await?;
        tokio::io::copy_bidirectional(&mut client, &mut shim).await
    };
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(serve(client, shim.clone()));
        }
    });
}

#[tokio::test]
async fn cancel_at_any_step_continues_the_source_and_kills_the_receiver() {
    for step in ["config", "memory", "state"] {
        let Some(pair) = Pair::writing("cancelled migration", "stand-in.memory_kib=8192").await else {
            return;
        };
        let (mut outgoing, receiving) = pair.begin().await;
        assert!(matches!(pair.source.driver.pause(pair.vm, PATIENCE).await, Err(Error::Refused(_))));
        if step == "memory" {
            let progress = Arc::<holm_vmm::storage::Progress>::default();
            let has_begun = async {
                while progress.bytes().0 == 0 {
                    tokio::task::yield_now().await;
                }
            };
            tokio::select! {
                biased;
                () = has_begun => {}
                sent = outgoing.send_memory(progress.clone()) => panic!("{sent:?}"),
            }
        } else if step == "state" {
            pair.prepare_state(&mut *outgoing).await;
        }
        drop(outgoing);
        receiving.await.expect("task").expect_err(step);
        pair.until_cancelled().await;
    }
}

#[tokio::test]
async fn stuck_receiver_dies_with_its_daemon_a_stop_or_its_lease() {
    for end in ["daemon", "stop", "lease"] {
        let Some(pair) = Pair::writing("stuck receiver", "").await else { return };
        let (vm, driver) = (pair.vm, &pair.destination.driver);
        pair.misbehave("stand-in.hang=state");
        let lease = Lease { file: pair.destination.path().join("lease"), id: LeaseId(1) };
        let file = LeaseFile::open_or_create(&lease.file).expect("lease file");
        file.grant(lease.id, host::boottime_ns() + 1_000_000_000_000).expect("granted");
        let (outgoing, receiving) =
            pair.begin_as(StartSpec { lease: Some(lease), ..pair.arriving_spec() }).await;
        let mut outgoing = outgoing.expect("accepted");
        pair.prepare_state(&mut *outgoing).await;
        let interrupt = async {
            until_logged(&pair.destination, &pair, "hangs").await;
            let seen = pair.destination.instance(vm).await;
            assert_eq!((seen.state, seen.armed), (InstanceState::Incoming, Some(LeaseId(1))));
            assert!(matches!(driver.resume_incoming(vm, pair.to(), false).await, Err(Error::Refused(_))));
            match end {
                // Like the death of the daemon, this closes the connections and runs no clean-up.
                "daemon" => receiving.abort(),
                "stop" => driver.stop(vm, StopMode::Graceful { timeout_s: 3600 }).await.expect("stopped"),
                _ => driver.enforce(vm).await.expect("enforced"),
            }
        };
        tokio::join!(outgoing.send_state(), interrupt).0.expect_err(end);
        pair.destination.until(vm, has_ended).await;
        release_receiver(&pair).await;
        pair.until_cancelled().await;
    }
}

#[tokio::test]
async fn refusal_of_the_destination_reaches_the_source_as_text() {
    let Some(pair) = Pair::writing("refused migration", "").await else { return };
    let refusal = async |pair: &Pair, spec| {
        let (outgoing, receiving) = pair.begin_as(spec).await;
        receiving.await.expect("task").expect_err("refused");
        outgoing.err().expect("refused").to_string()
    };
    pair.misbehave("stand-in.refuse=config");
    let text = refusal(&pair, pair.arriving_spec()).await;
    assert!(
        text.contains("CPU lacks a feature") && text.ends_with("the stand-in refuses the config"),
        "{text}"
    );
    pair.until_cancelled().await;
    let text = refusal(&pair, StartSpec { epoch: Epoch(Revision(8)), ..pair.arriving_spec() }).await;
    assert!(text.ends_with("epoch 8 was replaced on this host by epoch 17"), "{text}");

    pair.misbehave("");
    release_receiver(&pair).await;
    pair.destination.driver.forget(pair.vm, crate::any_disposal()).await.expect("forgotten");
    let (mut outgoing, _) = pair.begin().await;
    pair.prepare_state(&mut *outgoing).await;
    std::fs::remove_file(pair.destination.driver.storage().root_path(pair.vm)).expect("removed");
    let text = outgoing.send_state().await.expect_err("no disk").to_string();
    assert!(text.contains("cannot use the transferred disk"), "{text}");
    pair.until_cancelled().await;
}

#[tokio::test]
async fn late_failure_of_a_receive_call_spares_a_later_run() {
    let Some(pair) = Pair::writing("late failure of a receive call", "").await else { return };
    let (outgoing, receiving) = pair.begin().await;
    let driver = &pair.destination.driver;
    driver.stop(pair.vm, StopMode::Force).await.expect("stopped");
    let later = StartSpec { epoch: Epoch(Revision(30)), cmdline: None, ..pair.arriving_spec() };
    driver.start(later).await.expect("started");
    drop(outgoing);
    receiving.await.expect("task").expect_err("the link is closed");
    assert_eq!(pair.destination.instance(pair.vm).await.state, InstanceState::Running);
}

#[tokio::test]
async fn guest_that_never_converges_ends_in_an_error() {
    let Some(pair) = Pair::writing("busy guest", "stand-in.busy=1").await else { return };
    let (mut outgoing, _) = pair.begin().await;
    let text = outgoing.send_memory(Arc::default()).await.expect_err("too busy").to_string();
    assert!(text.contains("faster than it can be copied. After 11 passes"), "{text}");
    drop(outgoing);
    pair.until_cancelled().await;
}

#[tokio::test]
async fn broken_link_in_the_last_pass_does_not_keep_the_guest_paused() {
    let Some(pair) = Pair::writing("silent link in the last pass", "").await else { return };
    let ((near, mut input), (far, output)) = (tokio::io::duplex(64 << 10), tokio::io::duplex(64 << 10));
    let (mut from_source, mut to_source) = tokio::io::split(&mut input);
    let (mut answers, mut to_destination) = tokio::io::split(output);
    // Each piece waits for a write of the guest, so the last pass is not empty, and is never forwarded.
    let forward = async {
        let mut piece = vec![0; 64 << 10];
        while let Ok(length @ 1..) = from_source.read(&mut piece).await {
            let seen = pair.events().len();
            while pair.events()[seen..].iter().all(|event| event["event"] != "write") {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            to_destination.write_all(&piece[..length]).await.expect("forwarded");
        }
    };
    let send = async {
        let sent = pair.source.driver.send(pair.vm, SendOptions { downtime_ms: 2000 }, Box::new(near)).await;
        sent.expect("accepted").send_memory(Arc::default()).await
    };
    let text = tokio::select! {
        sent = send => sent.expect_err("too late").to_string(),
        received = pair.destination.driver.receive(pair.arriving_spec(), Box::new(far)) => panic!("{received:?}"),
        _ = async { tokio::join!(forward, tokio::io::copy(&mut answers, &mut to_source)) } => panic!("closed"),
    };
    assert!(text.contains("did not arrive within 12 s"), "{text}");
    pair.until_cancelled().await;
}

#[tokio::test]
async fn state_is_not_sent_without_a_seal() {
    let Some(pair) = Pair::writing("state without a seal", "").await else { return };
    let (mut outgoing, _) = pair.begin().await;
    pair.prepare_state(&mut *outgoing).await;
    pair.unseal().await;
    assert!(matches!(outgoing.send_state().await, Err(Error::Refused(_))));
    drop(outgoing);
    pair.until_cancelled().await;
}

#[tokio::test]
async fn stopped_source_outlasts_its_daemon_and_continues_only_when_unsealed() {
    for is_old in [false, true] {
        let Some(mut pair) = Pair::writing("stopped source", "").await else { return };
        let vm = pair.vm;
        if is_old {
            age_shim(&pair);
        }
        pair.transfer().await;
        pair.source.restart();
        pair.source.driver.unseal(vm, pair.spec.epoch, Epoch(Revision(8))).await.expect("another seal");
        assert!(matches!(pair.source.driver.start(pair.spec.clone()).await, Err(Error::Refused(_))));
        assert_eq!(pair.source.instance(vm).await.state, InstanceState::Paused);
        if !is_old {
            signal(pair.source.processes(vm).1, libc::SIGCONT);
        }
        pair.destination.driver.stop(vm, StopMode::Force).await.expect("stopped");
        assert_eq!(pair.events().last().expect("event")["event"], "pause");
        pair.unseal().await;
        assert_eq!(pair.source.instance(vm).await.sealed_for, None);
        pair.until_cancelled().await;
    }
}

#[tokio::test]
async fn stopped_source_is_killed_by_any_stop_and_does_not_start_again() {
    for (end, cause) in [("host", ExitCause::HostLost), ("old shim", ExitCause::Requested)] {
        let Some(mut pair) = Pair::writing("stop of a stopped source", "").await else { return };
        let vm = pair.vm;
        if end == "old shim" {
            age_shim(&pair);
        }
        pair.transfer().await;
        if end == "host" {
            pair.source.restart();
            let (shim, vmm) = pair.source.processes(vm);
            // systemd sends SIGCONT to every process that it stops.
            signal(vmm, libc::SIGCONT);
            signal(shim, libc::SIGTERM);
        } else {
            pair.source.driver.stop(vm, StopMode::Graceful { timeout_s: 3600 }).await.expect("stopped");
        }
        pair.source.until_ended_on_disk(vm).await;
        assert_eq!(pair.source.until(vm, has_ended).await, InstanceState::Ended(cause));
        assert_eq!(pair.events().last().expect("event")["event"], "pause");
        let refusal = pair.source.driver.start(StartSpec { run: 2, ..pair.spec.clone() }).await;
        assert!(matches!(refusal, Err(Error::Refused(_))), "{refusal:?}");
        pair.commit(false).await;
        pair.until_writes_on(&pair.source).await;
    }
}

#[tokio::test]
async fn reboot_and_power_off_during_a_migration_are_told_apart() {
    for (key, cause, text) in [
        ("r", ExitCause::GuestReset, "the guest rebooted during the migration"),
        ("q", ExitCause::GuestOff, "the guest powered off during the migration"),
    ] {
        let Some(pair) = Pair::writing("guest that ends during a migration", "").await else { return };
        let (mut outgoing, _) = pair.begin().await;
        pair.type_on_source(key).await;
        until_logged(&pair.source, &pair, "the guest has ended").await;
        assert_eq!(outgoing.send_memory(Arc::default()).await.expect_err(key).to_string(), text);
        drop(outgoing);
        assert_eq!(pair.source.instance(pair.vm).await.state, InstanceState::Ended(cause));
        pair.source.driver.start(StartSpec { run: 2, ..pair.spec.clone() }).await.expect("next run");
        pair.destination.until(pair.vm, has_ended).await;
        assert_eq!(pair.source.instance(pair.vm).await.state, InstanceState::Running);
    }
}

#[tokio::test]
async fn guest_on_a_faulty_release_is_never_sent() {
    if super::pair::stand_in("a faulty sender").is_none() {
        return;
    }
    let text = holm_harness::real::stand_in_script("v53.0").expect("the stand-in is built");
    let rig = Rig::with_settings(|root, settings| settings.vmm_binary = Some(script(root, "old", &text)));
    let spec = rig.spec(Variant::Banner);
    rig.driver.start(spec.clone()).await.expect("started");
    // The daemon of 0.7.0 records no version, and the program can have been replaced since.
    let path = rig.vm_dir(spec.vm).join("spec.json");
    let recorded = std::fs::read_to_string(&path).expect("spec.json");
    for run in [recorded.clone(), recorded.replace("vmm_version", "unknown_field")] {
        std::fs::write(&path, run).expect("written");
        let version = rig.driver.running_version(spec.vm).await.expect("known");
        assert_eq!(version, Some((spec.run, "v53.0.0-stand-in".to_owned())));
        let (near, _far) = tokio::io::duplex(1);
        let sent = rig.driver.send(spec.vm, SendOptions { downtime_ms: 300 }, Box::new(near)).await;
        let refusal = sent.err().expect("refused").to_string();
        assert!(refusal.contains("v53.0.0-stand-in, whose live migration can damage its data"), "{refusal}");
    }
}

#[tokio::test]
#[ignore = "slow: waits for timers or retries"]
async fn receiver_outlasts_a_source_that_needs_long_to_begin() {
    let Some(pair) = Pair::real("a slow beginning", Variant::Echo).await else { return };
    let ((near, source_side), (far, destination_side)) =
        (tokio::io::duplex(1 << 16), tokio::io::duplex(1 << 16));
    let (mut from_source, mut to_source) = tokio::io::split(source_side);
    let (mut from_destination, mut to_destination) = tokio::io::split(destination_side);
    tokio::spawn(async move { tokio::io::copy(&mut from_source, &mut to_destination).await });
    tokio::spawn(async move {
        let first = from_destination.read_u8().await?;
        // The subject of the test: Cloud Hypervisor waits 10 seconds for its first request.
        tokio::time::sleep(Duration::from_secs(12)).await;
        to_source.write_u8(first).await?;
        tokio::io::copy(&mut from_destination, &mut to_source).await
    });
    let (driver, spec) = (pair.destination.driver.clone(), pair.arriving_spec());
    tokio::spawn(async move { driver.receive(spec, Box::new(far)).await });
    pair.source
        .driver
        .send(pair.vm, SendOptions { downtime_ms: 300 }, Box::new(near))
        .await
        .expect("accepted");
}

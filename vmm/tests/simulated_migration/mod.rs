//! A simulated guest migrates through the same states and marks as a real one.

use std::sync::Arc;

use holm_model::{Epoch, Revision};
use holm_vmm::hypervisor::{Error, ExitCause, InstanceState, Outgoing, SendOptions, StartSpec};
use holm_vmm::{Hypervisor, Simulated};
use tokio::task::JoinHandle;

use crate::{driver, spec, state};

const FROM: Epoch = Epoch(Revision(7));
const TO: Epoch = Epoch(Revision(9));

/// Starts a guest on `source`, and sends its memory.
async fn begin(
    source: &Simulated,
    destination: Simulated,
) -> (Box<dyn Outgoing>, JoinHandle<Result<(), Error>>) {
    source.start(spec(1)).await.expect("started");
    let (near, far) = tokio::io::duplex(4096);
    let receiving =
        tokio::spawn(
            async move { destination.receive(StartSpec { epoch: TO, ..spec(1) }, Box::new(far)).await },
        );
    let sent = source.send(spec(1).vm, SendOptions { downtime_ms: 300 }, Box::new(near)).await;
    let mut outgoing = sent.expect("accepted");
    outgoing.send_memory(Arc::default()).await.expect("memory");
    (outgoing, receiving)
}

#[tokio::test]
async fn both_copies_wait_across_restarts_until_they_are_told_to_run() {
    let ([a, b], vm) = ([(); 2].map(|()| tempfile::tempdir().expect("temporary directory")), spec(1).vm);
    let source = driver(&a);
    let (mut outgoing, receiving) = begin(&source, driver(&b)).await;
    source.seal(vm, FROM, TO).await.expect("sealed");
    outgoing.send_state().await.expect("state");
    receiving.await.expect("task").expect("received");

    let (source, destination) = (driver(&a), driver(&b));
    let earlier = Epoch(Revision(8));
    assert!(matches!(source.seal(vm, FROM, earlier).await, Err(Error::Refused(_))));
    source.unseal(vm, FROM, earlier).await.expect("nothing to do");
    assert_eq!(state(&source, vm).await, InstanceState::Paused);
    assert_eq!(state(&destination, vm).await, InstanceState::Incoming);
    source.unseal(vm, FROM, TO).await.expect("unsealed");
    assert_eq!(state(&source, vm).await, InstanceState::Running);
    destination.resume_incoming(vm, TO, false).await.expect("resumed");
    assert_eq!(state(&destination, vm).await, InstanceState::Running);
}

#[tokio::test]
async fn incomplete_receiver_ends_with_its_daemon() {
    let ([a, b], vm) = ([(); 2].map(|()| tempfile::tempdir().expect("temporary directory")), spec(1).vm);
    let (source, destination) = (driver(&a), driver(&b));
    let _migration = begin(&source, destination.clone()).await;
    assert_eq!(state(&destination, vm).await, InstanceState::Incoming);
    assert!(matches!(destination.resume_incoming(vm, TO, false).await, Err(Error::Refused(_))));
    assert!(matches!(state(&driver(&b), vm).await, InstanceState::Ended(ExitCause::Failed { .. })));
    assert_eq!(state(&source, vm).await, InstanceState::Running);
}

#[tokio::test]
async fn sealed_epoch_does_not_start() {
    let (dir, vm) = (tempfile::tempdir().expect("temporary directory"), spec(1).vm);
    driver(&dir).seal(vm, FROM, TO).await.expect("sealed");
    let driver = driver(&dir);
    assert!(matches!(driver.start(spec(1)).await, Err(Error::Refused(_))));
    driver.unseal(vm, FROM, TO).await.expect("unsealed");
    driver.start(spec(1)).await.expect("started");
}

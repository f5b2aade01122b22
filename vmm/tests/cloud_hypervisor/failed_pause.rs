//! A `vm.pause` of the real Cloud Hypervisor fails and leaves the vCPU parked.
//!
//! A disk that hangs causes this after 30 s, which the lab's proof `failed-pause` shows. These tests hold the vCPU's thread
//! with ptrace instead, which has the same effect after one second.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use holm_model::VmId;
use holm_model::vm::StopMode;
use holm_testing::skip;
use holm_vmm::hypervisor::{Error, ExitCause, InstanceState, StartSpec};
use holm_vmm::lease::{Lease, LeaseFile, LeaseId};
use holm_vmm::test_guest::Variant;
use holm_vmm::{Hypervisor, host};
use tokio::io::AsyncWriteExt;

use crate::rig::{Death, Rig, signal};

const LONG: Duration = Duration::from_secs(3600);

/// Keeps the first vCPU of a VMM from responding, until it is dropped.
struct HeldVcpu {
    _release: mpsc::Sender<()>,
}

impl HeldVcpu {
    fn of(vmm: u32) -> Option<Self> {
        let tasks = std::fs::read_dir(format!("/proc/{vmm}/task")).expect("the VMM runs").flatten();
        let mut vcpus =
            tasks.filter(|task| std::fs::read(task.path().join("comm")).is_ok_and(|name| name == b"vcpu0\n"));
        let thread: i32 = vcpus.next().expect("a vCPU").file_name().to_string_lossy().parse().expect("an id");
        let ((release, released), (held, is_held)) = (mpsc::channel(), mpsc::channel());
        // The kernel lets the vCPU continue when the tracing thread ends.
        std::thread::spawn(move || {
            // SAFETY: these requests take no pointers, and the status is not requested.
            let wait = |flags| unsafe { libc::waitpid(thread, std::ptr::null_mut(), libc::__WALL | flags) };
            // SAFETY: as above.
            let trace = |request| unsafe { libc::ptrace(request, thread, 0usize, 0usize) == 0 };
            let stopped = trace(libc::PTRACE_SEIZE) && trace(libc::PTRACE_INTERRUPT) && wait(0) == thread;
            held.send(stopped).expect("the test waits");
            // A killed VMM is gone only when its traced thread has been waited for.
            while released.recv_timeout(Duration::from_millis(5)) == Err(RecvTimeoutError::Timeout) {
                wait(libc::WNOHANG);
            }
        });
        if !is_held.recv().expect("the tracer responds") {
            skip("failed pause", "ptrace is not permitted");
            return None;
        }
        Some(Self { _release: release })
    }
}

async fn start_and_hold(rig: &Rig, spec: &StartSpec) -> Option<HeldVcpu> {
    rig.driver.start(spec.clone()).await.expect("started");
    rig.until_printed(spec.vm, "Holm test guest").await;
    HeldVcpu::of(rig.processes(spec.vm).1)
}

async fn until_pause_has_failed(rig: &Rig, vm: VmId) {
    let is_failure =
        |reason: &str| reason.contains("Cause: vm.pause: ") && reason.contains("signalling vCPUs");
    rig.until(vm, |state| matches!(state, InstanceState::Frozen { reason } if is_failure(reason))).await;
}

async fn fail_pause(rig: &Rig, vm: VmId) {
    assert!(matches!(rig.driver.pause(vm, LONG).await, Err(Error::PauseFailed(_))));
    until_pause_has_failed(rig, vm).await;
}

#[tokio::test]
async fn guest_is_shown_as_frozen_after_a_failed_pause_and_runs_again_without_a_daemon() {
    let Some(mut rig) = Rig::real("failed pause").await else { return };
    let spec = rig.spec(Variant::ResetOnInput);
    let Some(held) = start_and_hold(&rig, &spec).await else { return };
    fail_pause(&rig, spec.vm).await;
    assert!(matches!(rig.driver.pause(spec.vm, LONG).await, Err(Error::Refused(_))));
    rig.restart();
    until_pause_has_failed(&rig, spec.vm).await;

    drop(held);
    // Neither the console nor the log makes a request to the shim's control socket.
    let mut console = rig.driver.console(spec.vm).await.expect("console");
    console.write_all(b"x").await.expect("typed");
    rig.until_printed(spec.vm, "Holm test guest\r\nHolm test guest").await;
    rig.until(spec.vm, |state| *state == InstanceState::Running).await;
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
    rig.assert_no_leak(spec.vm);
}

#[tokio::test]
async fn pause_that_fails_after_its_client_is_gone_is_recovered() {
    let Some(rig) = Rig::real("failed pause without a client").await else { return };
    let spec = rig.spec(Variant::Banner);
    let Some(held) = start_and_hold(&rig, &spec).await else { return };
    assert!(rig.driver.pause(spec.vm, Duration::from_millis(1)).await.is_err());
    until_pause_has_failed(&rig, spec.vm).await;
    drop(held);
    rig.until(spec.vm, |state| *state == InstanceState::Running).await;
    assert!(rig.driver.pause(spec.vm, LONG).await.expect("the next pause succeeds").end());
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
}

#[tokio::test]
async fn frozen_guest_can_be_stopped_and_deleted() {
    let Some(rig) = Rig::real("stop after a failed pause").await else { return };
    let spec = rig.spec(Variant::Banner);
    let Some(_held) = start_and_hold(&rig, &spec).await else { return };
    fail_pause(&rig, spec.vm).await;
    rig.driver.stop(spec.vm, StopMode::Graceful { timeout_s: 1 }).await.expect("stopped");
    assert_eq!(rig.instance(spec.vm).await.state, InstanceState::Ended(ExitCause::Requested));
    rig.assert_no_leak(spec.vm);
    rig.driver.release(spec.vm, spec.epoch).await.expect("released");
    rig.driver.forget(spec.vm, crate::any_disposal()).await.expect("removed");
}

#[tokio::test]
async fn frozen_guest_ends_with_its_lease() {
    let Some(rig) = Rig::real("lease after a failed pause").await else { return };
    let lease = Lease { file: rig.path().join("lease"), id: LeaseId(1) };
    let file = LeaseFile::open_or_create(&lease.file).expect("lease file");
    let deadline_ns = host::boottime_ns() + 3_600_000_000_000;
    file.grant(LeaseId(1), deadline_ns).expect("granted");
    let spec = StartSpec { lease: Some(lease), ..rig.spec(Variant::Banner) };
    let Some(_held) = start_and_hold(&rig, &spec).await else { return };
    fail_pause(&rig, spec.vm).await;
    let death = Death::of(rig.processes(spec.vm).1);
    file.grant(LeaseId(2), deadline_ns).expect("the lease is replaced");
    death.seen().await;
    rig.until(spec.vm, |state| *state == InstanceState::Ended(ExitCause::LeaseEnded)).await;
}

#[tokio::test]
async fn pause_may_take_longer_than_other_requests_to_the_shim() {
    let Some(rig) = Rig::real("slow pause").await else { return };
    let spec = rig.spec(Variant::Banner);
    rig.driver.start(spec.clone()).await.expect("started");
    let vmm = rig.processes(spec.vm).1;
    signal(vmm, libc::SIGSTOP);
    let mut pausing = rig.driver.pause(spec.vm, LONG);
    // This is the time-out of other requests, and one second more.
    assert!(tokio::time::timeout(Duration::from_secs(6), &mut pausing).await.is_err(), "it still waits");
    let state = rig.instance(spec.vm).await.state;
    assert!(
        matches!(&state, InstanceState::Frozen { reason } if reason.contains("being paused")),
        "{state:?}"
    );
    signal(vmm, libc::SIGCONT);
    assert!(pausing.await.expect("paused").end());
    rig.until(spec.vm, |state| *state == InstanceState::Running).await;
    rig.driver.stop(spec.vm, StopMode::Force).await.expect("stopped");
}

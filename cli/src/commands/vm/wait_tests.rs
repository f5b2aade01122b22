//! Waiting for a VM: its progress in words, and servers of earlier releases.

use holm_api::vm::{Observed, ObservedState, TaskState};
use holm_api::wait::of_vm;
use serde_json::json;

use super::*;
use crate::args::Format;
use crate::client::test_server::{Act, TestServer};
use crate::client::{Client, Endpoint};
use crate::output::Output;
use crate::output::record::fixtures::{active, at, building, failed, unreachable_and_simulated};

fn vm(status: VmStatus, task_state: Option<TaskState>) -> Vm {
    Vm { status, task_state, ..active() }
}

fn pending(vm: &Vm) -> String {
    of_vm(vm, Goal::Running).unwrap().message().to_owned()
}

#[test]
fn vm_that_no_cell_accepts_is_queued_with_the_reason() {
    let waiting = Vm { refusals: Vec::new(), fault: failed().fault, ..building() };
    let status = of_vm(&waiting, Goal::Settled).unwrap();
    assert_eq!((status.step(), status.message()), ("queued", "scheduling: guest kernel panicked: no init"));
}

#[test]
fn stop_of_a_vm_without_a_node_does_not_advise_to_start_it() {
    let unplaced = Vm { node: None, ..failed() };
    let hint = |goal| match missed(&unplaced, goal, "is ERROR") {
        Error::Failed { hint, .. } => hint.unwrap(),
        other => panic!("{other}"),
    };
    assert!(hint(Goal::Running).contains("holm vm start"));
    assert!(hint(Goal::Off).contains("nothing to stop") && !hint(Goal::Off).contains("holm vm start"));
}

#[test]
fn a_pending_vm_is_described_by_its_step_and_its_hindrance() {
    assert_eq!(
        pending(&building()),
        "scheduling, no node fits yet (n1: Capacity: MEMORY_MB: 528 wanted, 100 free of 4096; n2: \
         ComputeStatus: the node is down)"
    );
    let observed = Observed {
        state: ObservedState::Progress,
        step: Some("fetching image 40 %".into()),
        reason: None,
        run: 1,
        at: at("11:59:40"),
    };
    let spawning = Vm { observed: Some(observed), ..vm(VmStatus::Build, Some(TaskState::Spawning)) };
    assert_eq!(pending(&spawning), "spawning on n1: fetching image 40 %");
    let of_an_earlier_run = Vm { run: 2, ..spawning };
    assert_eq!(pending(&of_an_earlier_run), "spawning on n1");
    let lost = Vm { task_state: Some(TaskState::PoweringOff), ..unreachable_and_simulated() };
    assert_eq!(of_vm(&lost, Goal::Off).unwrap().step(), "node_down");
}

/// A server whose VM is `before` until an event stream was opened, then `after`.
async fn server(before: Vm, after: Option<Vm>) -> TestServer {
    let (before, after) = (Box::new(before), Box::new(after));
    let opened = std::sync::atomic::AtomicBool::new(false);
    TestServer::start(move |_, got| {
        if got.target.starts_with("/v1/events") {
            opened.store(true, std::sync::atomic::Ordering::SeqCst);
            let event = json!({
                "revision": 90, "n": 0, "at": "2026-11-30T12:00:00.000Z", "kind": "vm", "id": before.id,
                "name": "web", "what": "active", "message": "", "actor": "node/1",
            });
            return Act::Stream("text/event-stream", format!("data: {event}\n\n"));
        }
        match (opened.load(std::sync::atomic::Ordering::SeqCst), &*after) {
            (false, _) => Act::json(200, &serde_json::to_value(&before).unwrap()),
            (true, Some(after)) => Act::json(200, &serde_json::to_value(after).unwrap()),
            (true, None) => Act::problem(404, "not_found", "there is no VM"),
        }
    })
    .await
}

fn context(server: &TestServer) -> Context {
    let endpoint = Endpoint::parse(&server.address.to_string()).unwrap();
    Context {
        client: Client::new(vec![endpoint]),
        output: Output::new(Format::Table),
        project: "default".into(),
        is_project_chosen: false,
        context: None,
    }
}

const LIMIT: Duration = Duration::from_secs(30);

#[tokio::test]
async fn waiting_ends_when_an_event_shows_the_goal() {
    let server = Box::pin(server(building(), Some(Vm { id: building().id, ..active() }))).await;
    let vm = until(&context(&server), building(), Goal::Running, LIMIT).await.unwrap();
    assert_eq!(vm.status, VmStatus::Active);
}

#[tokio::test]
async fn an_error_ends_the_wait_with_the_reasons_of_each_host() {
    let server = Box::pin(server(building(), Some(failed()))).await;
    let error = until(&context(&server), building(), Goal::Running, LIMIT).await.unwrap_err();
    assert_eq!(error.exit_code(), 1);
    insta::assert_snapshot!(error.to_string());
}

#[tokio::test]
async fn waiting_for_a_deleted_vm_succeeds_only_for_a_delete() {
    let deleting = vm(VmStatus::Deleting, Some(TaskState::Deleting));
    let server = Box::pin(server(deleting.clone(), None)).await;
    let cx = context(&server);
    until_gone(&cx, deleting, LIMIT).await.unwrap();
    let error = until(&cx, building(), Goal::Running, LIMIT).await.unwrap_err();
    assert_eq!(error.to_string(), "VM `web` was deleted while this command waited for it");
}

#[tokio::test]
async fn a_wait_that_ends_early_describes_the_vm() {
    let server = Box::pin(server(building(), Some(building()))).await;
    let error =
        until(&context(&server), building(), Goal::Running, Duration::from_millis(300)).await.unwrap_err();
    assert_eq!(error.exit_code(), 3);
    assert!(
        error
            .to_string()
            .starts_with("VM `web`: the wait timed out after 300 ms. Its current state is scheduling"),
        "{error}"
    );
}

#[tokio::test]
async fn verdict_of_the_daemon_overrules_the_record() {
    let server = TestServer::start(|_, got| match got.target == "/v1/waits/7" {
        true => {
            Act::json(200, &json!(WaitStatus::ended(OperationState::Cancelled, "superseded", "Replaced")))
        }
        false => Act::json(200, &json!(active())),
    })
    .await;
    let begun = (active(), Ticket::at("/v1/waits/7"));
    let error = follow(&context(&server), begun, Goal::Reconfigured, LIMIT).await.unwrap_err();
    assert!(error.exit_code() == 1 && error.to_string().contains("requested state. Replaced"), "{error}");
}

#[tokio::test]
async fn wait_stops_for_a_restart_that_an_earlier_daemon_does_not_name() {
    let mut record = json!(active());
    record["pending"] = json!({
        "changes": [], "needs_restart": true, "obstacle": "cannot_shrink", "reason": "it runs", "current_vcpus": 1,
        "current_memory_mib": 64, "current_disk_gib": 0, "current_volumes": [],
    });
    let server = TestServer::start(move |_, got| match got.target.starts_with("/v1/waits/") {
        true => Act::json(200, &json!(WaitStatus::running("waiting_for_node", "the change is pending"))),
        false => Act::json(200, &record),
    })
    .await;
    let vm = until(&context(&server), active(), Goal::Reconfigured, LIMIT).await.unwrap();
    assert!(vm.pending.unwrap().needs_restart);
}

#[tokio::test]
async fn start_on_a_node_that_is_down_is_no_success_with_an_earlier_daemon() {
    let server = TestServer::start(|_, got| match got.target.starts_with("/v1/waits/") {
        true => Act::json(200, &json!(WaitStatus::succeeded("The VM is ACTIVE"))),
        false => Act::json(200, &json!(Vm { node_up: Some(false), availability_in_force: None, ..active() })),
    })
    .await;
    let error = until(&context(&server), active(), Goal::Running, Duration::ZERO).await.unwrap_err();
    assert!(error.exit_code() == 3 && error.to_string().contains("which is down"), "{error}");
}

#[tokio::test]
async fn deletion_on_a_node_that_is_down_does_not_advise_to_start_the_vm() {
    let record = json!(Vm { node_up: Some(false), availability_in_force: None, ..active() });
    let server = TestServer::start(move |_, _| Act::json(200, &record)).await;
    let waited = follow_deletion(&context(&server), &active(), Ticket::default(), Duration::ZERO).await;
    let Err(Error::OutcomeUnknown { hint: Some(hint), .. }) = waited else { panic!("{waited:?}") };
    assert!(hint.contains("to complete the deletion"), "{hint}");
}

//! A move between cells keeps the settings of its VM, and never undoes a change that was made meanwhile.

use hyper::Method;
use nix::sys::signal::Signal;
use serde_json::json;

use crate::cell_moves::{move_to_hamburg, until_settled};
use crate::cells::{import_guest, listed, top_with_cells, until_listed};

#[tokio::test(flavor = "multi_thread")]
async fn moved_vm_keeps_its_schedule_and_its_queueing() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    import_guest(&cells[0]).await;
    let body = json!({"name": "web", "memory_mib": 16, "disk_gib": 1, "image": "guest"});
    cells[0].post("/v1/vms", body).await.expect(202);
    let (schedule, headers) = (json!({"every_s": 86_400, "keep": 7}), [("content-type", "application/json")]);
    let path = "/v1/vms/web/snapshot-schedule";
    cells[0].send(Method::PUT, path, &headers, schedule.to_string().into()).await.expect(200);

    let web = move_to_hamburg(&top, &cells).await;
    let kept = json!([web["cell"], web["snapshot_schedule"]["keep"], web["on_no_host"], web["move_changes"]]);
    assert_eq!(kept, json!(["hamburg", 7, "queue", null]));
}

#[tokio::test(flavor = "multi_thread")]
async fn resize_during_the_preparation_ends_the_move() {
    let (top, cells) = top_with_cells(&["berlin", "hamburg"]).await;
    let [berlin, hamburg] = &cells[..] else { unreachable!() };
    import_guest(berlin).await;
    import_guest(hamburg).await;
    berlin.post("/v1/vms", json!({"name": "web", "memory_mib": 16, "image": "guest"})).await.expect(202);
    until_listed(&top, &[listed("web", "berlin", "ACTIVE")]).await;
    top.post("/v1/vms/web/move", json!({"cell": "hamburg"})).await.expect(202);
    // The preparation waits for the placement of the copy, which takes longer than one request.
    while hamburg.get("/v1/vms/web").await.status != 200 {}
    hamburg.signal(Signal::SIGSTOP);
    let resized = berlin.post("/v1/vms/web/resize", json!({"memory_mib": 32})).await;
    hamburg.signal(Signal::SIGCONT);
    resized.expect(202);

    let web = until_settled(&top, &cells).await;
    assert_eq!(json!([web["cell"], web["flavor"]["memory_mib"]]), json!(["berlin", 32]), "{web}");
    let message = web["cell_move"]["message"].as_str().expect("a reason");
    assert!(message.contains("changed") && message.contains("during the move"), "{message}");
}

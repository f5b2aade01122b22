//! The routes of a screen: through another node and through a top, with their rights and their audit records.

use futures::SinkExt;
use hyper::Method;
use serde_json::json;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;

use crate::cells::join;
use crate::closed::close;
use crate::daemon::{Daemon, HttpResponse};
use crate::waits::{end, path};
use crate::web_console::{close_code, connect, next, open_at};
use crate::web_sessions::{Browser, bearer};

const SCREEN: &str = "/v1/vms/web/screen";
const PROTOCOL: &str = "holm-screen";

async fn start_vm(through: &Daemon, place: &str, name: &str) {
    let vm = json!({"name": "web", "flavor": "tiny", "image": "guest", "screen": true, place: name});
    through.post("/v1/vms", vm).await.expect(202);
    through.until_status("web", "ACTIVE").await;
}

/// Imports `tools`, an ISO with only its volume descriptors.
async fn import_iso(node: &Daemon) {
    let mut iso = vec![0_u8; 32 * 2048];
    let primary = &mut iso[16 * 2048..];
    primary[..7].copy_from_slice(b"\x01CD001\x01");
    primary[80..88].copy_from_slice(&[32, 0, 0, 0, 0, 0, 0, 32]);
    primary[128..130].copy_from_slice(&2048_u16.to_le_bytes());
    iso[17 * 2048..][..7].copy_from_slice(b"\xffCD001\x01");
    node.send(Method::POST, "/v1/images?name=tools&kind=raw-disk", &[], iso.into()).await.expect(201);
}

/// Exchanges the versions. The screen then offers the one security type None.
async fn assert_rfb<S: AsyncRead + AsyncWrite + Unpin>(socket: &mut WebSocketStream<S>) {
    let version = Message::binary(&b"RFB 003.008\n"[..]);
    assert_eq!(next(socket).await.as_ref(), Some(&version));
    socket.send(version).await.expect("the screen is open");
    assert_eq!(next(socket).await, Some(Message::binary(vec![1_u8, 1])));
}

fn assert_png(response: HttpResponse) {
    let response = response.expect(200);
    assert_eq!(
        (response.header("content-type"), response.header("cache-control")),
        ("image/png", "no-store")
    );
    assert!(response.bytes.starts_with(b"\x89PNG"));
}

async fn assert_cds_change(node: &Daemon) {
    let inserted = path(node.put("/v1/vms/web/cds/2", json!({"image": "tools"})).await);
    assert_eq!(end(node, &inserted).await["state"], "succeeded");
    let vm = node.get("/v1/vms/web").await.json;
    assert_eq!(json!([vm["second_iso"]["name"], vm["run_screen"]["pending_cds"]]), json!(["tools", []]));
    let ejected = path(node.delete("/v1/vms/web/cds/2").await);
    assert_eq!(end(node, &ejected).await["state"], "succeeded");
    assert_eq!(end(node, &inserted).await["state"], "cancelled");
}

#[tokio::test]
async fn screen_works_through_another_node_until_the_vm_stops() {
    let first = Daemon::first().await;
    let second = Daemon::joined("n2", &first).await;
    first.make_guest().await;
    import_iso(&first).await;
    start_vm(&first, "node", "n2").await;
    assert_eq!(first.get(SCREEN).await.expect(426).header("upgrade"), PROTOCOL);
    let mut socket = open_at(SCREEN, connect(&first).await, &[PROTOCOL], &[]).await.unwrap();
    assert_rfb(&mut socket).await;
    let log = first.get("/v1/audit").await.json.to_string();
    assert!(log.contains("\"status\":101"), "the screen is audited while it is open: {log}");
    assert_png(first.get("/v1/vms/web/screenshot").await);
    Box::pin(assert_cds_change(&first)).await;
    let refused = first.put("/v1/vms/web/cds/1", json!({"image": "guest"})).await.json;
    assert_eq!(json!([refused["code"], refused["field"]]), json!(["invalid_field", "image"]));

    first.post("/v1/vms/web/stop", json!({"force": true})).await.expect(202);
    assert_eq!(close_code(&mut socket).await, Some(1000));
    second.until_status("web", "SHUTOFF").await;
    first.get("/v1/vms/web/screenshot").await.expect(409);
    let status = first.get("/v1/vms/web/screen/status").await.expect(200).json;
    assert_eq!(status["available"], false);
    assert!(status["reason"].as_str().unwrap().contains("holm vm start web"), "{status}");
}

#[tokio::test]
async fn change_of_a_cd_waits_for_the_node() {
    let mut nodes = Daemon::three().await;
    import_iso(&nodes[0]).await;
    start_vm(&nodes[0], "node", "n3").await;
    nodes[2].kill();
    let inserted = path(nodes[0].put("/v1/vms/web/cds/1", json!({"image": "tools"})).await);
    assert_eq!(nodes[0].get(&inserted).await.json["state"], "running");
    nodes[2].restart().await;
    assert_eq!(end(&nodes[0], &inserted).await["state"], "succeeded");
}

/// The top uses only the connections that the cell has opened, as it must behind NAT.
#[tokio::test(flavor = "multi_thread")]
async fn screen_in_a_cell_needs_an_operator_is_audited_and_ends_with_the_session() {
    let (mut tops, mut cells) = ([Daemon::first().await], [Daemon::first().await]);
    tops[0].make_guest().await;
    import_iso(&cells[0]).await;
    let browser = Browser::after_closing(&mut tops).await;
    close(&mut cells).await;
    let top = &tops[0];
    join(&cells[0], top, "berlin").await;
    start_vm(top, "cell", "berlin").await;
    Box::pin(assert_cds_change(top)).await;

    let reader = browser.sign_in(&bearer(top, "monitor", "reader").await).await;
    assert_eq!(browser.websocket(&reader, SCREEN, PROTOCOL).await.err(), Some(403));
    for line in ["GET /v1/vms/web/screenshot", "PUT /v1/vms/web/cds/1", "DELETE /v1/vms/web/cds/1"] {
        browser.send(line, &reader.headers()).await.expect(403);
    }
    let status = browser.send("GET /v1/vms/web/screen/status", &reader.headers()).await.expect(200).json;
    assert_eq!(json!([status["available"], status["has_usb_driver"]]), json!([true, false]));

    let anna = browser.sign_in(&bearer(top, "anna", "operator").await).await;
    browser.send("GET /v1/vms/web/screen/status", &anna.headers()).await.expect(200);
    assert_png(browser.send("GET /v1/vms/web/screenshot", &anna.headers()).await);
    let mut socket = browser.websocket(&anna, SCREEN, PROTOCOL).await.unwrap();
    assert_rfb(&mut socket).await;
    let recorded = async |node: &Daemon| {
        let log = node.get("/v1/audit?actor=anna").await.json.to_string();
        (log.contains("web/screen\"") && log.contains("web/screenshot")).then_some(log)
    };
    let log = top.until("the open screen and the screenshot are audited", recorded).await;
    assert!(!log.contains("screen/status"), "{log}");
    browser.send("DELETE /v1/sessions/current", &anna.headers()).await.expect(204);
    assert_eq!(next(&mut socket).await, None);

    let boss = browser.sign_in(&bearer(top, "boss", "administrator").await).await;
    let mut socket =
        browser.websocket(&boss, &format!("/v1/cells/berlin/api{SCREEN}"), PROTOCOL).await.unwrap();
    assert_rfb(&mut socket).await;
    top.delete("/v1/access-tokens/boss").await.expect(202);
    assert_eq!(next(&mut socket).await, None);

    cells[0].kill();
    for (target, advises_deletion) in [("/v1/vms/web/cds/1", false), ("/v1/vms/web", true)] {
        let refused = top.delete(target).await.json;
        assert_eq!(refused["code"], "cell_unreachable");
        assert_eq!(refused.to_string().contains("holm vm delete"), advises_deletion, "{refused}");
    }
}

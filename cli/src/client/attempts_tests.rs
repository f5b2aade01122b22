//! The client against real servers that answer, refuse, hang and break.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;
use crate::client::test_server::{Act, Got, TestServer, nobody};

/// A client that waits longer than a busy machine takes for any answer.
fn client(addresses: &[SocketAddr]) -> Client {
    client_with_patience(addresses, Duration::from_secs(30))
}

/// A client that soon gives up, for servers that always hang or refuse.
fn impatient_client(addresses: &[SocketAddr]) -> Client {
    client_with_patience(addresses, Duration::from_secs(4))
}

fn client_with_patience(addresses: &[SocketAddr], retry_limit: Duration) -> Client {
    let endpoints = addresses.iter().map(|address| Endpoint::parse(&address.to_string()).unwrap());
    Client::new(endpoints.collect())
        .with_retry_limit(retry_limit)
        .with_timeouts(retry_limit, Duration::from_millis(500))
}

async fn write(client: &Client) -> Result<Value, Error> {
    client.write(Method::POST, "/v1/vms", &json!({"name": "web"}), "holm vm show web").await
}

fn is_health(got: &Got) -> bool {
    got.target == "/health"
}

async fn healthy(act: impl Fn(usize) -> Act + Send + Sync + 'static) -> TestServer {
    TestServer::start(move |before, got| if is_health(got) { Act::health(7) } else { act(before) }).await
}

#[tokio::test]
async fn an_invalid_project_from_a_file_gets_the_refusal_of_the_node() {
    let server = healthy(|_| Act::problem(400, "invalid_header", "the project is not valid")).await;
    for project in ["büro", "a\nb"] {
        let client = client(&[server.address]).with_project(Some(project));
        let error = client.get::<Value>("/v1/vms").await.unwrap_err();
        assert!(error.to_string().contains("the project is not valid"), "{error}");
    }
}

#[tokio::test]
async fn a_read_goes_to_the_next_endpoint_and_stays_there() {
    let server = healthy(|_| Act::json(200, &json!({"x": 1}))).await;
    let client = client(&[nobody(), server.address]);
    for _ in 0..2 {
        let read: Value = client.get("/v1/cluster").await.unwrap();
        assert_eq!(read, json!({"x": 1}));
    }
    assert_eq!(client.order().collect::<Vec<_>>(), [1, 0]);
}

#[tokio::test]
async fn a_write_without_an_answer_is_repeated_elsewhere_with_the_same_key_and_revision() {
    let breaking = healthy(|_| Act::Close).await;
    let working = TestServer::start(|_, got| match is_health(got) {
        true => Act::health(99),
        false => Act::json(201, &json!({"ok": true})),
    });
    let working = working.await;
    let client = client(&[breaking.address, working.address]);
    assert_eq!(write(&client).await.unwrap(), json!({"ok": true}));
    let (first, second) = (&breaking.got()[0], &working.got()[0]);
    assert!(first.header(header::IDEMPOTENCY_KEY).is_some_and(|key| key.len() >= 32));
    assert_eq!(first.header(header::IDEMPOTENCY_KEY), second.header(header::IDEMPOTENCY_KEY));
    assert_eq!((first.header(header::SEEN), second.header(header::SEEN)), (Some("7"), Some("7")));
    assert_eq!(first.body, second.body);
}

#[tokio::test]
async fn two_writes_have_two_keys() {
    let server = healthy(|_| Act::json(201, &json!({}))).await;
    let client = client(&[server.address]);
    write(&client).await.unwrap();
    write(&client).await.unwrap();
    let keys: Vec<_> =
        server.got().iter().map(|got| got.header(header::IDEMPOTENCY_KEY).map(str::to_owned)).collect();
    assert_ne!(keys[0], keys[1]);
}

#[tokio::test]
async fn unavailable_and_unknown_answers_are_tried_again() {
    let server = healthy(|before| match before {
        0 => Act::problem(503, "unavailable", "no leader"),
        1 => Act::problem(504, "outcome_unknown", "the leader went away"),
        _ => Act::json(201, &json!({"ok": true})),
    });
    let server = server.await;
    assert_eq!(write(&client(&[server.address])).await.unwrap(), json!({"ok": true}));
    assert_eq!(server.got().len(), 3);
}

#[tokio::test]
async fn a_read_without_an_answer_reports_the_last_refusal() {
    let server = TestServer::start(|before, _| match before {
        0 => Act::problem(503, "unavailable", "no quorum confirmed it in time"),
        _ => Act::Hang,
    });
    let server = server.await;
    let error = impatient_client(&[server.address]).get::<Value>("/v1/vms").await.unwrap_err();
    let expected =
        format!("the cluster is unavailable (http://{}: no quorum confirmed it in time)", server.address);
    assert_eq!((error.exit_code(), error.to_string()), (3, expected));
}

#[tokio::test]
async fn silent_cell_is_not_reported_as_a_lost_quorum() {
    const DETAIL: &str = "cell `ship` does not respond: the cell has no connection to this node";
    let server = TestServer::start(|_, _| Act::problem(503, "unavailable", DETAIL)).await;
    let error = impatient_client(&[server.address]).get::<Value>("/v1/vms").await.unwrap_err();
    let Error::Unreachable { detail, hint: Some(hint) } = &error else { panic!("{error}") };
    assert_eq!(detail, DETAIL);
    assert!(hint.contains("the site's link") && !hint.contains("--stale"), "{hint}");
}

#[tokio::test]
async fn removed_node_is_recognised_by_its_health() {
    for (removed, hint) in
        [(true, "choose a node that is still a member"), (false, "a majority of the voters")]
    {
        let server = TestServer::start(move |_, got| match got.target.as_str() {
            "/health" => Act::json(
                503,
                &json!({
                    "live": true, "ready": false, "node": "n1", "node_id": 1, "version": "0.1.0", "uptime_s": 1,
                    "revision": 7, "removed": removed,
                }),
            ),
            _ => Act::problem(503, "unavailable", "any text"),
        });
        let server = server.await;
        let error = client(&[server.address])
            .with_retry_limit(Duration::ZERO)
            .get::<Value>("/v1/vms")
            .await
            .unwrap_err();
        assert!(
            matches!(&error, Error::Unreachable { hint: Some(given), .. } if given.starts_with(hint)),
            "{error:?}"
        );
    }
}

#[tokio::test]
async fn a_write_says_how_long_the_client_waits_for_the_answer() {
    let server = healthy(|_| Act::json(201, &json!({}))).await;
    let endpoint = |address: SocketAddr| Endpoint::parse(&address.to_string()).unwrap();
    write(&Client::new(vec![endpoint(server.address)])).await.unwrap();
    write(&Client::new(vec![endpoint(server.address), endpoint(nobody())])).await.unwrap();
    let seconds = |got: &Got| got.header(header::PREFER)?.strip_prefix("wait=")?.parse::<u64>().ok();
    let told: Vec<_> = server.got().iter().filter_map(seconds).collect();
    // Ten and three seconds, less the time that the attempt has taken.
    assert!(matches!(told[..], [5..=10, 1..=3]), "{told:?}");
}

#[tokio::test]
async fn a_write_that_may_have_happened_ends_as_unknown_with_the_way_to_find_out() {
    let server = healthy(|before| match before {
        0 => Act::Close,
        _ => Act::problem(503, "unavailable", "no leader"),
    });
    let server = server.await;
    let error = write(&impatient_client(&[server.address])).await.unwrap_err();
    assert_eq!(error.exit_code(), 3);
    let Error::OutcomeUnknown { hint: Some(hint), .. } = error else { panic!("{error:?}") };
    assert!(hint.contains("`holm vm show web`"), "{hint}");
}

#[tokio::test]
async fn a_write_that_never_left_is_unreachable_not_unknown() {
    let server = healthy(|_| Act::problem(503, "unavailable", "no leader")).await;
    let error = write(&impatient_client(&[server.address])).await.unwrap_err();
    assert!(matches!(error, Error::Unreachable { .. }), "{error:?}");
    assert!(error.to_string().contains("no leader"), "{error}");
}

#[tokio::test]
async fn a_request_to_a_hanging_daemon_times_out() {
    let server = TestServer::start(|_, _| Act::Hang).await;
    let error = write(&impatient_client(&[server.address])).await.unwrap_err();
    assert!(matches!(error, Error::Unreachable { .. }), "the write was not sent yet: {error:?}");
    let server = healthy(|_| Act::Hang).await;
    let error = write(&impatient_client(&[server.address])).await.unwrap_err();
    assert!(matches!(error, Error::OutcomeUnknown { .. }), "{error:?}");
}

#[tokio::test]
async fn an_expired_key_after_an_unknown_attempt_stays_unknown() {
    let server = healthy(|before| match before {
        0 => Act::Close,
        _ => Act::problem(409, "expired", "too old"),
    });
    let server = server.await;
    let error = write(&client(&[server.address])).await.unwrap_err();
    assert!(matches!(error, Error::OutcomeUnknown { .. }), "{error:?}");
}

#[tokio::test]
async fn a_refusal_is_final() {
    let server = healthy(|_| Act::problem(409, "name_taken", "the VM name `web` is taken")).await;
    let error = write(&client(&[server.address])).await.unwrap_err();
    assert_eq!((error.exit_code(), error.to_string()), (1, "the VM name `web` is taken".into()));
    assert_eq!(server.got().len(), 1);
}

#[tokio::test]
async fn an_address_without_a_server_is_reported_at_once() {
    let (first, second) = (nobody(), nobody());
    let error = client(&[first, second]).get::<Value>("/v1/cluster").await.unwrap_err();
    let expected = format!(
        "cannot reach Holm (http://{first}: connection refused; http://{second}: connection refused)"
    );
    assert_eq!((error.exit_code(), error.to_string()), (3, expected));
}

#[tokio::test]
async fn a_foreign_service_is_recognised_before_anything_is_written() {
    let web = TestServer::start(|_, _| Act::Answer(404, "text/html", "<html>".into())).await;
    let error = client(&[web.address]).get::<Value>("/v1/cluster").await.unwrap_err();
    assert!(error.to_string().starts_with("the server is not the API of a Holm node"), "{error}");
    let error = write(&client(&[web.address])).await.unwrap_err();
    assert!(error.to_string().starts_with("the server is not the API of a Holm node"), "{error}");
    assert_eq!(
        web.got().iter().filter(|got| got.method == Method::POST).count(),
        0,
        "nothing is written there"
    );
}

#[tokio::test]
async fn a_write_to_a_closed_cluster_without_tls_is_refused_in_the_clusters_words() {
    let server =
        TestServer::start(|_, _| Act::problem(426, "upgrade_required", "this cluster is closed")).await;
    let error = write(&client(&[server.address])).await.unwrap_err();
    assert_eq!((error.exit_code(), error.to_string()), (1, "this cluster is closed".into()));
    assert_eq!(server.got().len(), 0, "the write was not sent");
}

#[tokio::test]
async fn a_tls_port_is_recognised() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let serving = tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let _ = stream.read(&mut [0; 1024]).await;
            // A TLS alert: fatal, unexpected message.
            let _ = stream.write_all(&[0x15, 0x03, 0x01, 0x00, 0x02, 0x02, 0x0a]).await;
        }
    });
    let error = client(&[address]).get::<Value>("/v1/cluster").await.unwrap_err();
    serving.abort();
    assert!(error.to_string().contains("does not use HTTP"), "{error}");
}

#[tokio::test]
async fn a_list_is_read_to_its_last_page() {
    let server = TestServer::start(|_, got| match got.target.contains("marker=b") {
        false => Act::json(200, &json!({"items": [1, 2], "next": "b", "revision": 3})),
        true => Act::json(200, &json!({"items": [3], "next": null, "revision": 3})),
    });
    let server = server.await;
    let items: Vec<u32> = client(&[server.address]).list("/v1/vms", &json!({})).await.unwrap();
    assert_eq!(items, [1, 2, 3]);
}

#[tokio::test]
async fn events_go_on_after_a_broken_stream_without_a_gap_or_a_repetition() {
    let event = |revision: u64, n: u32| {
        let event = json!({
            "revision": revision, "n": n, "at": "2026-11-30T12:00:00.000Z", "kind": "vm", "id": "i",
            "name": "web", "what": "created", "message": "", "actor": "admin",
        });
        format!("id: {revision}\ndata: {event}\n\n")
    };
    let server = TestServer::start(move |before, _| {
        let body = match before {
            0 => event(5, 0) + &event(6, 0),
            1 => event(6, 0) + &event(6, 1) + &event(7, 0),
            _ => return Act::Hang,
        };
        Act::Answer(200, "text/event-stream", body)
    });
    let server = server.await;
    let client = client(&[server.address]);
    let mut events = crate::client::events::Events::new(&client, Some(4));
    let mut places = Vec::new();
    for _ in 0..4 {
        let event = events.next().await.unwrap();
        places.push((event.revision, event.n));
    }
    assert_eq!(places, [(5, 0), (6, 0), (6, 1), (7, 0)]);
    let asked: Vec<_> = server.got().into_iter().map(|got| got.target).collect();
    assert_eq!(asked[..2], ["/v1/events?follow=true&since=4", "/v1/events?follow=true&since=5"]);
}

#[tokio::test]
async fn an_upload_whose_link_was_cut_goes_on_with_what_the_node_has_not() {
    let server = TestServer::start(|_, got| match (got.method.as_str(), got.target.ends_with("offset=0")) {
        ("PUT", true) if got.body.is_empty() => Act::json(200, &json!({"received_bytes": 0})),
        ("PUT", true) => Act::Close,
        ("PUT", false) => Act::json(200, &json!({"received_bytes": 600_000})),

        // The node has received a part of the first attempt.
        _ => Act::json(200, &json!({"received_bytes": 250_000})),
    });
    let server = server.await;
    let disk: Vec<u8> = (0..600_000u32).map(|n| (n % 251) as u8).collect();
    let upload = crate::client::upload::Upload {
        id: uuid::Uuid::nil(),
        size_bytes: Some(600_000),
        sent_bytes: std::sync::Arc::default(),
    };
    let mut asked = Vec::new();
    let part = |from: u64| {
        asked.push(from);
        let rest = bytes::Bytes::copy_from_slice(&disk[from as usize..]);
        let chunks = futures::stream::iter([Ok(rest)]);
        Ok(crate::client::upload::counted(chunks, std::sync::Arc::clone(&upload.sent_bytes)))
    };
    let client = client(&[nobody(), server.address]);
    assert_eq!(client.send(&upload, part).await.unwrap(), 1);
    assert_eq!(asked, [0, 250_000]);
    let last = server.got().pop().unwrap();
    assert_eq!(last.target, "/v1/uploads/00000000-0000-0000-0000-000000000000?offset=250000");
    assert!(last.body == disk[250_000..]);
    assert_eq!(upload.sent_bytes.load(std::sync::atomic::Ordering::Relaxed), 600_000);
}

#[tokio::test]
async fn upload_of_an_earlier_command_is_resumed() {
    let server = TestServer::start(|_, got| match (got.method.as_str(), got.target.ends_with("offset=0")) {
        ("PUT", true) => Act::problem(416, "range_not_satisfiable", "3 bytes were received"),
        ("PUT", false) => Act::json(200, &json!({"received_bytes": 5})),
        _ => Act::json(200, &json!({"received_bytes": 3})),
    });
    let server = server.await;
    let upload = crate::client::upload::Upload {
        id: uuid::Uuid::nil(),
        size_bytes: Some(5),
        sent_bytes: std::sync::Arc::default(),
    };
    let part = |from: u64| Ok(whole(Bytes::from_static(&b"image"[from as usize..])));
    client(&[server.address]).send(&upload, part).await.unwrap();
    let bodies: Vec<_> = server.got().into_iter().map(|got| got.body).collect();
    assert_eq!(bodies, ["", "", "ge"]);
}

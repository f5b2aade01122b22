//! What a closed cluster refuses, and that its audit log tells of each refusal. A crowd of idle connections takes nobody's
//! place.

use std::process::Stdio;
use std::sync::Arc;
use std::time::Instant;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holm_model::NodeId;
use holm_model::secret::Digest;
use holm_trust::token::{Invitation, new_secret};
use holm_trust::{Members, NodeKey, Trust, connect_pinned, new_authority};
use rcgen::{CertificateParams, KeyPair};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::closed::close;
use crate::daemon::Daemon;

/// A closed cluster, as strangers and people reach it.
struct Closed {
    nodes: Vec<Daemon>,
    fingerprint: Digest,
}

impl Closed {
    async fn three() -> Self {
        let mut nodes = Daemon::three().await;
        let fingerprint = close(&mut nodes).await.parse().expect("a fingerprint");
        Self { nodes, fingerprint }
    }

    async fn connect(&self) -> TcpStream {
        TcpStream::connect(&self.nodes[0].api).await.expect("the daemon listens")
    }

    /// The status of a request over TLS: `request` is its first line and its headers.
    async fn ask(&self, request: &str, body: &str) -> u16 {
        self.ask_as(&NodeKey::generate(), request, body).await
    }

    /// The same with a certificate of `key`.
    async fn ask_as(&self, key: &NodeKey, request: &str, body: &str) -> u16 {
        let answered = async |_: &Daemon| {
            // A node with too many connections ends the one that has been idle the longest, which may be this one.
            let stream = connect_pinned(self.connect().await, self.fingerprint, key).await.ok()?;
            // Without a leader for a moment, the cluster cannot tell whether it knows a token.
            ask(stream, request, body).await.filter(|status| *status != 503)
        };
        self.nodes[0].until("the cluster answers", answered).await
    }

    async fn token(&self, body: Value) -> String {
        let made = self.nodes[0].post("/v1/access-tokens", body).await.expect(201).json;
        format!("\r\nAuthorization: Bearer {}", made["token"].as_str().expect("a secret"))
    }

    async fn invitation(&self, body: Value) -> String {
        let made = self.nodes[0].post("/v1/join-tokens", body).await.expect(201).json;
        made["token"].as_str().expect("a join token").to_owned()
    }

    /// A host that has a certificate of another authority for `node`.
    async fn impostor(&self, node: u64) -> Trust {
        let cluster = self.nodes[0].get("/v1/cluster").await.json["id"].clone();
        let cluster = cluster.as_str().and_then(|id| id.parse().ok()).expect("an id");
        let members = Members { authority: Some(new_authority(cluster)), ..Members::unknown(cluster) };
        Trust::new(NodeId(node), Arc::new(NodeKey::generate()), &[], members)
    }

    /// Waits until the audit log has each of these refusals, and prints what it says of them.
    async fn expect_audited(&self, expected: &[Refusal<'_>]) {
        let records = async |node: &Daemon| {
            let log = node.get("/v1/audit?refused=true&limit=1000").await.expect(200).json;
            let records = log["items"].as_array().expect("records").clone();
            let found =
                expected.iter().map(|refusal| records.iter().find(|record| refusal.is(record)).cloned());
            found.collect::<Option<Vec<_>>>()
        };
        let all = format!("all of {expected:?} are in the audit log");
        let records = self.nodes[0].until(&all, records).await;
        for (Refusal(case, actor, what, status), record) in expected.iter().zip(records) {
            let actor =
                actor.unwrap_or("-").split_at_checked(20).map_or(actor.unwrap_or("-"), |(begin, _)| begin);
            let what = if what.len() > 26 { format!("{}…", &what[..25]) } else { (*what).to_owned() };
            let reason = record["reason"].as_str().expect("a refusal has a reason");
            eprintln!("{case:<36} | {status} | {actor:<20} | {what:<26} | {reason}");
        }
    }
}

/// A refused request: the case, and its actor, what was asked and the status in the audit log.
#[derive(Clone, Copy, Debug)]
struct Refusal<'a>(&'a str, Option<&'a str>, &'a str, u16);

impl Refusal<'_> {
    fn is(&self, record: &Value) -> bool {
        let Self(_, actor, what, status) = self;
        record["actor"] == json!(actor) && record["what"] == *what && record["status"] == *status
    }
}

/// The status of the answer; none if the connection ended without one.
async fn ask(mut stream: impl AsyncRead + AsyncWrite + Unpin, request: &str, body: &str) -> Option<u16> {
    let length = body.len();
    let (line, headers) = request.split_once("\r\n").unwrap_or((request, "X-None: 0"));
    let head =
        format!("{line} HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}");
    // A refused request need not be read to its end.
    let _ = stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await;
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer).await;
    let answer = String::from_utf8_lossy(&answer);
    answer.split(' ').nth(1)?.parse().ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_refused_request_is_in_the_audit_log() {
    let cluster = Closed::three().await;
    let first = &cluster.nodes[0];
    first.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    let vm = json!({"name": "web", "flavor": "tiny", "image": "guest"});
    let others = first.post("/v1/vms", vm).await.expect(202).json["id"].as_str().expect("an id").to_owned();
    let reader = cluster.token(json!({"name": "eve", "role": "reader"})).await;
    let till = cluster.token(json!({"name": "till", "role": "operator", "project": "shop"})).await;
    let short = cluster.token(json!({"name": "short", "role": "reader", "ttl_s": 1})).await;
    let json = "\r\nContent-Type: application/json";

    // Without a credential, with an unknown one, with one of another cluster's authority, and in plain text.
    assert_eq!(cluster.ask("GET /v1/nodes", "").await, 401);
    assert_eq!(cluster.ask("GET /v1/flavors\r\nAuthorization: Bearer holm_stolen", "").await, 401);
    let impostor = cluster.impostor(2).await;
    let stream = impostor.connect(cluster.connect().await, NodeId(1)).await.expect("TLS");
    let claim = "DELETE /v1/vms/web\r\nHolm-Caller: administrator * admin";
    assert_eq!(ask(stream, claim, "").await, Some(401));
    assert_eq!(ask(cluster.connect().await, "GET /v1/vms", "").await, Some(426));
    // Beyond the role, and beyond the project.
    assert_eq!(cluster.ask(&format!("DELETE /v1/vms/web{reader}"), "").await, 403);
    let other = format!("/v1/vms/{others}");
    assert_eq!(cluster.ask(&format!("GET {other}{till}"), "").await, 404);
    assert_eq!(cluster.ask(&format!("GET /v1/vms{till}\r\nHolm-Project: default"), "").await, 403);
    // Too large.
    let head = format!("GET /v1/vms{reader}\r\nX-Long: {}", "a".repeat(200 << 10));
    assert_eq!(cluster.ask(&head, "").await, 431);
    let body = format!("{{\"name\": \"{}\"}}", "a".repeat(300 << 10));
    assert_eq!(cluster.ask(&format!("POST /v1/vms{till}{json}"), &body).await, 413);
    cluster
        .expect_audited(&[
            Refusal("no certificate and no token", None, "GET /v1/nodes", 401),
            Refusal("an unknown token", None, "GET /v1/flavors", 401),
            Refusal("a foreign authority's certificate", None, "DELETE /v1/vms/web", 401),
            Refusal("plain text", None, "GET /v1/vms", 426),
            Refusal("a reader who writes", Some("eve"), "DELETE /v1/vms/web", 403),
            Refusal("one project reads another's VM", Some("till"), &format!("GET {other}"), 404),
            Refusal("one project names another", Some("till"), "GET /v1/vms", 403),
            Refusal("a head of 200 KiB", None, "connect", 431),
            Refusal("a body of 300 KiB", Some("till"), "POST /v1/vms", 413),
        ])
        .await;

    // A join token that is used up, one of which the secret is wrong, and one that has expired.
    let used = cluster.invitation(json!({"uses": 1})).await;
    let _fourth = Daemon::invited("n4", &used).await;
    let mut wrong: Invitation = used.parse().expect("a join token");
    wrong.secret = new_secret();
    let expired = cluster.invitation(json!({"ttl_s": 1})).await;
    let late = cluster.token(json!({"name": "late", "role": "reader", "ttl_s": 1})).await;
    first
        .until("tokens of a second have expired", async |_| {
            (cluster.ask(&format!("GET /v1/whoami{late}"), "").await == 401).then_some(())
        })
        .await;
    assert_eq!(cluster.ask(&format!("GET /v1/whoami{short}"), "").await, 401);
    for (name, token, why) in [
        ("n5", used.clone(), "has no uses left"),
        ("n6", wrong.to_string(), "the join token is not valid"),
        ("n7", expired.clone(), "expired"),
    ] {
        let refusal = Daemon::refusal_to_invite(name, &token);
        assert!(refusal.contains(why), "{refusal}");
    }
    let actor = |token: &str| format!("join-token/{}", token.parse::<Invitation>().expect("a token").id);
    let (used, expired) = (actor(&used), actor(&expired));
    cluster
        .expect_audited(&[
            Refusal("an expired token", None, "GET /v1/whoami", 401),
            Refusal("a join token that is used up", Some(&used), "join n5", 403),
            Refusal("a join token with a wrong secret", Some(&used), "join n6", 403),
            Refusal("an expired join token", Some(&expired), "join n7", 403),
        ])
        .await;
    let log = first.get("/v1/audit?limit=1000").await.json.to_string();
    assert!(log.contains("join n4") && !log.contains("stolen") && !log.contains(&wrong.secret), "{log}");
}

/// A certificate of `key`, which the key itself has signed, as a file of it has it.
fn certificate(key: &NodeKey) -> String {
    let pair = KeyPair::try_from(key.pkcs8().reveal()).expect("a key");
    let signed =
        CertificateParams::new(["ann".to_owned()]).expect("a name").self_signed(&pair).expect("signed");
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", STANDARD.encode(signed.der()))
}

#[tokio::test(flavor = "multi_thread")]
async fn certificate_of_a_person_gives_the_rights_of_its_access_token_until_that_is_deleted() {
    let mut nodes = vec![Daemon::first().await];
    let fingerprint = close(&mut nodes).await.parse().expect("a fingerprint");
    let cluster = Closed { nodes, fingerprint };
    let ann = NodeKey::generate();
    let token = json!({"name": "ann", "role": "reader", "certificate": certificate(&ann)});
    assert_eq!(cluster.ask_as(&ann, "GET /v1/vms", "").await, 401);
    let made = cluster.nodes[0].post("/v1/access-tokens", token.clone()).await.expect(201).json;
    assert_eq!(made["token"], Value::Null, "there is no secret beside the key");
    assert_eq!(cluster.ask_as(&ann, "GET /v1/vms", "").await, 200);
    assert_eq!(cluster.ask_as(&ann, "DELETE /v1/vms/web", "").await, 403);
    assert_eq!(cluster.ask("GET /v1/vms", "").await, 401, "another key");
    let mut again = token;
    again["name"] = json!("ann2");
    let refused = cluster.nodes[0].post("/v1/access-tokens", again).await.expect(422).json;
    assert!(refused["detail"].as_str().is_some_and(|detail| detail.contains("`ann`")), "{refused}");
    cluster
        .expect_audited(&[Refusal("a reader's certificate", Some("ann"), "DELETE /v1/vms/web", 403)])
        .await;
    cluster.nodes[0].delete("/v1/access-tokens/ann").await.expect(202);
    assert_eq!(cluster.ask_as(&ann, "GET /v1/vms", "").await, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_the_key_of_another_and_removed_node_are_refused_and_audited() {
    let mut cluster = Closed::three().await;
    let mut third = cluster.nodes.pop().expect("three nodes");
    third.stop();
    let key = third.data_dir().join("private.key");
    let own = std::fs::read(&key).expect("its key");
    std::fs::copy(cluster.nodes[1].data_dir().join("private.key"), &key).expect("copied");
    third.begin();
    cluster.expect_audited(&[Refusal("the key of another node", Some("node/3"), "call", 403)]).await;
    let log = cluster.nodes[0].get("/v1/audit?refused=true&actor=node/3").await.expect(200).json;
    let reason = log["items"][0]["reason"].as_str().expect("a reason");
    assert!(reason.contains("did not present its node certificate"), "{reason}");

    third.kill();
    std::fs::write(&key, own).expect("its own key again");
    cluster.nodes[0]
        .until("the third node is down and can be removed", async |node| {
            let path = "/v1/nodes/n3?confirm_node_off=true";
            (node.delete(path).await.status.is_success()).then_some(())
        })
        .await;
    third.begin();
    cluster.nodes[0]
        .until("the removed node is refused as such", async |node| {
            let log = node.get("/v1/audit?refused=true&actor=node/3").await.json;
            let removed = |record: &Value| record["reason"] == "the node was removed from the cluster";
            log["items"].as_array()?.iter().any(removed).then_some(())
        })
        .await;
}

/// Numbers of idle connections to REST and to the peer port of a node, far more than it keeps open.
const CROWDS: [usize; 2] = [10_000, 1_000];
/// Connections that one process holds: fewer than the files that any shell lets it open.
const HELD: usize = 500;
/// Opens `$3` connections to port `$2` of `$1`, says so, and keeps them until its input is closed.
const CROWD: &str =
    "for ((n = 0; n < $3; n++)); do exec {held}<>/dev/tcp/$1/$2 || exit; done; echo held; read";

/// Idle connections, held by processes of their own.
async fn crowd(address: &str, size: usize) -> Vec<Child> {
    let (host, port) = address.rsplit_once(':').expect("an address");
    let mut holders = Vec::new();
    for _ in 0..size / HELD {
        let mut bash = Command::new("bash");
        bash.args(["-c", CROWD, "bash", host, port, &HELD.to_string()]);
        let mut holder =
            bash.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().expect("bash runs");
        let mut held = String::new();
        let stdout = holder.stdout.take().expect("its output is piped");
        BufReader::new(stdout).read_line(&mut held).await.expect("it can be read");
        assert_eq!(held, "held\n", "they are accepted");
        holders.push(holder);
    }
    holders
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_thousand_idle_connections_hold_up_neither_heartbeats_nor_a_client() {
    let cluster = Closed::three().await;
    let target = &cluster.nodes[0];
    let customer = cluster.token(json!({"name": "customer", "role": "operator"})).await;
    let crowds = [&target.api, &target.peer].into_iter().zip(CROWDS).map(|(address, size)| {
        let address = address.clone();
        tokio::spawn(async move { crowd(&address, size).await })
    });
    let crowds: Vec<_> = crowds.collect();
    let mut served = Vec::new();
    while !crowds.iter().all(tokio::task::JoinHandle::is_finished) || served.len() < 20 {
        let begun = Instant::now();
        assert_eq!(cluster.ask(&format!("GET /v1/vms{customer}"), "").await, 200);
        served.push(begun.elapsed());
    }
    // Each needs the other nodes: a write a majority, and a node that is up its heartbeats.
    target.post("/v1/projects", json!({"name": "meanwhile"})).await.expect(201);
    let nodes = target.get("/v1/nodes").await.expect(200).json;
    let up = nodes["items"].as_array().into_iter().flatten().filter(|node| node["up"] == true).count();
    assert_eq!(up, 3, "{nodes}");
    let refused = target
        .until("the connections without a place are in the audit log", async |node| {
            let log = node.get("/v1/audit?refused=true&limit=1000").await.json;
            let records = log["items"].as_array()?.iter();
            let refused: u64 = records.map(|record| record["left_out"].as_u64().unwrap_or(0) + 1).sum();
            (refused as usize > CROWDS[0] - 2_048).then_some(refused)
        })
        .await;
    drop(crowds);
    let slowest = served.iter().max().copied().unwrap_or_default();
    eprintln!(
        "{refused} connections refused, {} requests answered, the slowest in {slowest:?}",
        served.len()
    );
}

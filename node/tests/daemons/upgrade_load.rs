//! Clients that write to a cluster all the time, each through a node of its own and, while that does not answer,
//! through the next, as `holm` does; and the writes that were acknowledged.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use hyper::Method;
use serde_json::{Value, json};
use tokio::task::JoinHandle;
use uuid::Uuid;

use crate::daemon::{Daemon, HttpResponse, PATIENCE, send_to};

/// Time limit for an answer: a daemon that stops may leave a request without one, and the next node is asked soon.
const ANSWER: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(20);

/// A client of the whole cluster.
#[derive(Clone)]
struct Client {
    endpoints: Vec<String>,
    /// Duration of the longest request.
    longest: Duration,
}

impl Client {
    /// Repeats a request until the cluster accepts or refuses it; all tries of a write have one key.
    async fn send(&mut self, method: Method, path: &str, body: &Value) -> HttpResponse {
        let key = Uuid::new_v4().to_string();
        let headers = [("content-type", "application/json"), ("idempotency-key", key.as_str())];
        let headers = if method == Method::GET { &[][..] } else { &headers[..] };
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let begun = Instant::now();
        for endpoint in self.endpoints.iter().cycle() {
            let tried = send_to(endpoint, method.clone(), path, headers, body.clone().into());
            if let Ok(Ok(answer)) = tokio::time::timeout(ANSWER, tried).await
                && !answer.status.is_server_error()
            {
                self.longest = self.longest.max(begun.elapsed());
                return answer;
            }
            assert!(begun.elapsed() < PATIENCE, "{method} {path}: no answer from any node");
            tokio::time::sleep(PAUSE).await;
        }
        unreachable!("there are endpoints")
    }
}

/// Acknowledged writes, and the duration of the longest one.
#[derive(Default)]
pub struct Acknowledged {
    pub flavors: BTreeSet<String>,
    pub vms: usize,
    pub longest: Duration,
}

/// Running clients.
pub struct Load {
    ended: Arc<AtomicBool>,
    clients: Vec<JoinHandle<Acknowledged>>,
}

impl Load {
    /// Starts the clients: one for each node makes flavors; one more makes VMs, waits until they run, and deletes them.
    pub fn on(nodes: &[Daemon]) -> Self {
        let ended = Arc::new(AtomicBool::new(false));
        let client = |first: usize| {
            let mut endpoints: Vec<String> = nodes.iter().map(|node| node.api.clone()).collect();
            endpoints.rotate_left(first);
            Client { endpoints, longest: Duration::ZERO }
        };
        let mut clients: Vec<_> =
            (0..nodes.len()).map(|at| tokio::spawn(make_flavors(client(at), Arc::clone(&ended)))).collect();
        clients.push(tokio::spawn(make_vms(client(1), Arc::clone(&ended))));
        Self { ended, clients }
    }

    /// Ends the clients after their last write.
    pub async fn end(self) -> Acknowledged {
        self.ended.store(true, Ordering::Relaxed);
        let mut all = Acknowledged::default();
        for client in self.clients {
            let of_client = client.await.expect("the client got an answer to each request");
            all.flavors.extend(of_client.flavors);
            all.vms += of_client.vms;
            all.longest = all.longest.max(of_client.longest);
        }
        all
    }
}

async fn make_flavors(mut client: Client, ended: Arc<AtomicBool>) -> Acknowledged {
    let mut flavors = BTreeSet::new();
    loop {
        let name = format!("f-{}", Uuid::new_v4());
        let body = json!({"name": name, "vcpus": 1, "memory_mib": 16});
        client.send(Method::POST, "/v1/flavors", &body).await.expect(201);
        flavors.insert(name);
        if ended.load(Ordering::Relaxed) {
            return Acknowledged { flavors, vms: 0, longest: client.longest };
        }
    }
}

async fn make_vms(mut client: Client, ended: Arc<AtomicBool>) -> Acknowledged {
    let mut vms = 0;
    while !ended.load(Ordering::Relaxed) {
        let name = format!("vm-{}", Uuid::new_v4());
        let path = format!("/v1/vms/{name}");
        let body = json!({"name": name, "flavor": "tiny", "image": "guest"});
        client.send(Method::POST, "/v1/vms", &body).await.expect(202);
        until(&mut client, &path, |answer| answer.json["status"] == "ACTIVE").await;
        client.send(Method::DELETE, &path, &Value::Null).await.expect(202);
        until(&mut client, &path, |answer| answer.status.as_u16() == 404).await;
        vms += 1;
    }
    Acknowledged { flavors: BTreeSet::new(), vms, longest: client.longest }
}

async fn until(client: &mut Client, path: &str, met: impl Fn(&HttpResponse) -> bool) {
    let begun = Instant::now();
    loop {
        let answer = client.send(Method::GET, path, &Value::Null).await;
        if met(&answer) {
            return;
        }
        assert!(begun.elapsed() < PATIENCE, "{path}: {answer:?}");
        tokio::time::sleep(PAUSE).await;
    }
}

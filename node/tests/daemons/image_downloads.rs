//! Images that the cluster downloads from a server on loopback, and the VMs and site files that need them.

use std::net::SocketAddr;

use hyper::Method;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::daemon::Daemon;

const DOWNLOADS: &str = "/v1/image-downloads";
const HALF_BYTES: usize = 1 << 19;

/// Sends half of a raw disk, and the rest after [`Server::release`].
pub struct Server {
    address: SocketAddr,
    released: watch::Sender<bool>,
}

impl Server {
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, (released, gate)) = (listener.local_addr().unwrap(), watch::channel(false));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(respond(stream, gate.clone()));
            }
        });
        Self { address, released }
    }

    pub fn url(&self) -> String {
        format!("http://anna:secret@{}/disk.img?signature=secret", self.address)
    }

    pub fn release(&self) {
        self.released.send_replace(true);
    }
}

async fn respond(mut stream: TcpStream, mut gate: watch::Receiver<bool>) -> std::io::Result<()> {
    let (mut head, half) = (Vec::new(), vec![7; HALF_BYTES]);
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await?);
    }
    if !head.starts_with(b"GET /disk.img") {
        return stream.write_all(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n").await;
    }
    stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 1048576\r\n\r\n").await?;
    stream.write_all(&half).await?;
    drop(gate.wait_for(|is_released| *is_released).await);
    stream.write_all(&half).await
}

fn request(source: &str, vm: &str) -> Value {
    let vm = json!({"name": vm, "memory_mib": 64, "user_data": "#!/bin/sh\necho secret\n"});
    json!({"source": source, "name": "disk", "vm": vm})
}

/// Returns the path of the operation.
async fn begin(daemon: &Daemon, key: &str, body: &Value) -> String {
    let headers = [("content-type", "application/json"), ("idempotency-key", key)];
    let begun = daemon.send(Method::POST, DOWNLOADS, &headers, body.to_string().into()).await.expect(202);
    begun.header("holm-wait").to_owned()
}

async fn until_half(daemon: &Daemon, path: &str) {
    let is_half =
        async |it: &Daemon| (it.get(path).await.json["progress"]["done_bytes"] == HALF_BYTES).then_some(());
    daemon.until("half of the file has arrived", is_half).await;
}

async fn ended(daemon: &Daemon, path: &str) -> Value {
    let ended = async |it: &Daemon| Some(it.get(path).await.json).filter(|now| now["result"].is_object());
    daemon.until("the download has ended", ended).await
}

#[tokio::test]
async fn another_node_completes_the_download_and_its_vm() {
    let (mut nodes, server) = (Daemon::three().await, Server::start().await);
    let body = request(&server.url(), "web");
    let path = begin(&nodes[0], "once", &body).await;
    until_half(&nodes[2], &path).await;
    nodes[0].kill();
    assert_eq!(begin(&nodes[2], "once", &body).await, path);
    server.release();
    let done = ended(&nodes[2], &path).await;
    assert_eq!(done["result"]["message"], "image `disk` is ready, and VM `web` was created");
    assert_ne!(done["node"], "n1");
    assert_eq!(nodes[2].until_status("web", "ACTIVE").await["image"]["name"], "disk");
}

#[tokio::test]
async fn downloads_survive_a_restart_and_report_what_remains() {
    let (mut node, server) = (Daemon::first().await, Server::start().await);
    node.make_guest().await;
    let create = |name: &str| json!({"name": name, "flavor": "tiny", "image": "guest"});
    node.post("/v1/vms", create("old")).await.expect(202);
    assert_eq!(node.post(DOWNLOADS, request(&server.url(), "old")).await.json["code"], "name_taken");

    let gone = begin(&node, "gone", &request(&server.url().replace("disk.img", "gone"), "gone")).await;
    assert_eq!(ended(&node, &gone).await["result"]["code"], "source_unavailable");
    let cancelled = begin(&node, "cancelled", &request(&server.url(), "cancelled")).await;
    until_half(&node, &cancelled).await;
    let web = begin(&node, "web", &request(&server.url(), "web")).await;
    let late = begin(&node, "late", &request(&server.url(), "late")).await;
    assert_eq!(node.post(&format!("{cancelled}/cancel"), json!({})).await.json["state"], "cancelled");
    node.post("/v1/vms", create("late")).await.expect(202);
    until_half(&node, &web).await;
    for list in [DOWNLOADS, "/v1/operations"] {
        let text = node.get(list).await.expect(200).json.to_string();
        assert!(text.contains("/disk.img") && !text.contains("secret") && !text.contains("anna"), "{text}");
    }

    node.kill();
    server.release();
    node.restart().await;
    assert_eq!(ended(&node, &web).await["state"], "succeeded");
    let message = ended(&node, &late).await["result"]["message"].to_string();
    assert!(
        message.contains("image `disk` was imported and stays, but VM `late` was not created"),
        "{message}"
    );
    node.get("/v1/vms/cancelled").await.expect(404);
}

#[tokio::test]
async fn site_file_with_a_url_is_applied_through_rest() {
    let (node, server) = (Daemon::first().await, Server::start().await);
    server.release();
    let text = format!(
        "version: 1\nname: shop\nimages: [{{name: disk, source: '{}'}}]\nvms: [{{name: web, image: disk, memory: 64M}}]\n",
        server.url()
    );
    let body = json!({"source": {"text": text}});
    let fits = async |it: &Daemon| {
        (it.post("/v1/site-plan", body.clone()).await.expect(200).json["obstacles"] == json!([]))
            .then_some(())
    };
    node.until("the plan has no obstacle", fits).await;
    node.post("/v1/sites", body).await.expect(202);
    let ended = async |it: &Daemon| {
        Some(it.get("/v1/sites/shop").await.json).filter(|site| !site["ended_at"].is_null())
    };
    assert_eq!(
        node.until("the application has ended", ended).await["message"],
        "the cluster matches the file"
    );
    node.until_status("web", "ACTIVE").await;
}

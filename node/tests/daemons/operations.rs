//! A restore as an operation on real daemons: its progress, its cancellation, and the loss of its client or of the leader.

use hyper::Method;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::cells::{import_guest, listed, top_with_cells, until_listed};
use crate::daemon::Daemon;
use crate::vm_backup::sha256;

const DATA: &[u8] = b"the data of the guest";
const UNKNOWN: &str = "/v1/operations/00000000-0000-0000-0000-000000000001";

fn packed() -> Vec<u8> {
    zstd::bulk::compress(DATA, 1).expect("it can be packed")
}

fn restore() -> Value {
    json!({
        "source": "00000000-0000-0000-0000-000000000007", "taken_at": "2027-01-31T02:00:00.000Z",
        "place": "/mnt/my nas/web", "disk_sha256": sha256(&packed()), "off": true,
    })
}

/// Creates a VM with a restore on `node`, and returns the path of its operation.
async fn create(daemon: &Daemon, name: &str, node: &str) -> String {
    let vm = json!({
        "name": name, "image": "guest", "memory_mib": 64, "disk_gib": 1, "node": node, "restore": restore(),
    });
    let vm = daemon.post("/v1/vms", vm).await.expect(202).json;
    daemon.until_status(name, "SHUTOFF").await;
    path_of(&vm)
}

/// Creates `web` without a restore, and then begins one.
async fn replace(daemon: &Daemon) -> String {
    let vm = json!({"name": "web", "image": "guest", "memory_mib": 64, "disk_gib": 1, "off": true});
    daemon.post("/v1/vms", vm).await.expect(202);
    daemon.until_status("web", "SHUTOFF").await;
    path_of(&daemon.put("/v1/vms/web/restore", restore()).await.expect(200).json)
}

fn path_of(vm: &Value) -> String {
    format!("/v1/operations/{}", vm["operation"].as_str().expect("the VM names its operation"))
}

/// The upload of the disk of `web`, which the test sends in parts.
struct Upload {
    stream: TcpStream,
    rest: Vec<u8>,
}

impl Upload {
    async fn begin(daemon: &Daemon) -> Self {
        let mut stream = TcpStream::connect(&daemon.api).await.expect("the daemon listens");
        let (digest, length) = (sha256(&packed()), packed().len());
        let head = format!(
            "PUT /v1/vms/web/disk HTTP/1.1\r\nHost: a\r\nHolm-Sha256: {digest}\r\nContent-Length: {length}\r\n\r\n"
        );
        stream.write_all(head.as_bytes()).await.expect("the daemon reads");
        Self { stream, rest: packed() }
    }

    async fn send(&mut self, bytes: usize) {
        let part: Vec<u8> = self.rest.drain(..bytes).collect();
        self.stream.write_all(&part).await.expect("the daemon reads");
    }

    async fn finish(mut self) -> String {
        self.send(self.rest.len()).await;
        self.status().await
    }

    async fn status(self) -> String {
        let mut line = String::new();
        BufReader::new(self.stream).read_line(&mut line).await.expect("the daemon responds");
        line.trim_end().to_owned()
    }
}

/// Waits until the progress has `value` in `field`, and returns the operation.
async fn until_progress(daemon: &Daemon, path: &str, field: &str, value: Value) -> Value {
    let what = format!("the progress has {field} {value}");
    let shown = async |daemon: &Daemon| {
        Some(daemon.get(path).await.json).filter(|shown| shown["progress"][field] == value)
    };
    daemon.until(&what, shown).await
}

/// The positions of the leader and of the two followers.
async fn roles(nodes: &[Daemon]) -> [usize; 3] {
    let leader = async |daemon: &Daemon| {
        let cluster = daemon.get("/v1/cluster").await.json;
        nodes.iter().position(|node| cluster["leader"]["name"] == node.name)
    };
    let leader = nodes[0].until("there is a leader", leader).await;
    [leader, (leader + 1) % 3, (leader + 2) % 3]
}

async fn revision(daemon: &Daemon) -> u64 {
    daemon.get("/v1/operations").await.expect(200).json["revision"].as_u64().expect("a list has one")
}

#[tokio::test(flavor = "multi_thread")]
async fn progress_reaches_other_nodes_outside_the_log_and_survives_the_client() {
    let nodes = Daemon::three().await;
    let [_, worker, reader] = roles(&nodes).await.map(|at| &nodes[at]);
    let path = create(reader, "web", &worker.name).await;
    let waiting = until_progress(reader, &path, "step", json!("waiting_for_client")).await;
    assert_eq!(waiting["continue_command"], "holm vm restore '/mnt/my nas/web' --name web --off");
    assert_eq!((&waiting["kind"], &waiting["node"]), (&json!("restore"), &json!(worker.name)));

    // Nodes also write reports of their own, so the test looks for one change of progress without any entry.
    let (mut upload, mut is_outside_the_log) = (Upload::begin(reader).await, false);
    for sent in 1..packed().len() {
        let before = revision(reader).await;
        upload.send(1).await;
        let shown = until_progress(reader, &path, "done_bytes", json!(sent)).await;
        assert_eq!(
            (&shown["revision"], &shown["progress"]["total_bytes"]),
            (&waiting["revision"], &json!(packed().len()))
        );
        is_outside_the_log = sent > 1 && revision(reader).await == before;
        if is_outside_the_log {
            break;
        }
    }
    assert!(is_outside_the_log);

    drop(upload);
    until_progress(reader, &path, "done_bytes", json!(0)).await;
    assert_eq!(Upload::begin(reader).await.finish().await, "HTTP/1.1 204 No Content");
    let done = reader.get(&path).await.expect(200).json;
    assert_eq!((&done["state"], &done["result"]["code"]), (&json!("succeeded"), &json!("succeeded")));
    let refused = reader.post(&format!("{path}/cancel"), json!({})).await.expect(409).json;
    assert!(
        refused["detail"].as_str().is_some_and(|detail| detail.contains("already finished")),
        "{refused}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn upload_and_progress_survive_the_leader() {
    let mut nodes = Daemon::three().await;
    let [leader, worker, reader] = roles(&nodes).await;
    let path = create(&nodes[reader], "web", &nodes[worker].name).await;
    let mut upload = Upload::begin(&nodes[worker]).await;
    upload.send(5).await;
    until_progress(&nodes[reader], &path, "done_bytes", json!(5)).await;
    nodes[leader].kill();
    upload.send(5).await;
    until_progress(&nodes[reader], &path, "done_bytes", json!(10)).await;
    assert_eq!(upload.finish().await, "HTTP/1.1 204 No Content");
    assert_eq!(nodes[reader].get(&path).await.expect(200).json["state"], "succeeded");
}

#[tokio::test(flavor = "multi_thread")]
async fn cancellation_stops_the_upload_and_keeps_the_disk() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    let path = replace(&daemon).await;
    let vm = daemon.get("/v1/vms/web").await.expect(200).json;
    let mut upload = Upload::begin(&daemon).await;
    upload.send(5).await;
    until_progress(&daemon, &path, "done_bytes", json!(5)).await;

    let cancelled = daemon.post(&format!("{path}/cancel"), json!({})).await.expect(200).json;
    assert_eq!(
        (&cancelled["state"], &cancelled["result"]["args"]),
        (&json!("cancelled"), &json!({"by": "admin"}))
    );
    assert_eq!(upload.status().await, "HTTP/1.1 409 Conflict");
    let late = [("holm-sha256", "none"), ("holm-operation", vm["operation"].as_str().expect("an id"))];
    daemon.send(Method::PUT, "/v1/vms/web/disk", &late, packed().into()).await.expect(409);
    let files = std::fs::read_dir(daemon.data_dir().join("vms").join(vm["id"].as_str().expect("an id")));
    let names =
        files.into_iter().flatten().flatten().map(|file| file.file_name().to_string_lossy().into_owned());
    assert_eq!(names.filter(|name| name.contains("root.img")).collect::<Vec<_>>(), Vec::<String>::new());
    daemon.post("/v1/vms/web/start", json!({})).await.expect(202);
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_have_filters_and_pages_and_hide_other_projects() {
    let daemon = Daemon::first().await;
    daemon.make_guest().await;
    let paths = [create(&daemon, "web", "n1").await, create(&daemon, "db", "n1").await];
    daemon.delete("/v1/vms/web").await.expect(202);
    let targets = async |query: &str| {
        let page = daemon.get(&format!("/v1/operations?{query}")).await.expect(200).json;
        let items = page["items"].as_array().expect("a list").iter();
        (Value::from_iter(items.map(|item| item["target"]["name"].clone())), page["next"].clone())
    };
    let (first, next) = targets("limit=1").await;
    let second = targets(&format!("marker={}", next.as_str().expect("there is another page"))).await;
    assert_eq!((first, second), (json!(["web"]), (json!(["db"]), Value::Null)));
    assert_eq!(targets("state=failed&kind=restore&node=n1").await.0, json!(["web"]));
    assert_eq!(targets("vm=db").await.0, json!(["db"]));
    for (field, value) in
        [("state", "x"), ("kind", "x"), ("node", "x"), ("cell", "x"), ("marker", "x"), ("limit", "0")]
    {
        let refused = daemon.get(&format!("/v1/operations?{field}={value}")).await.expect(400).json;
        assert_eq!((&refused["code"], &refused["field"]), (&json!("invalid_query"), &json!(field)));
    }
    let prefix = &paths[0][.."/v1/operations/".len() + 8];
    assert_eq!(daemon.get(prefix).await.expect(200).json["result"]["code"], "vm_deleted");
    daemon.get(UNKNOWN).await.expect(404);

    daemon.post("/v1/projects", json!({"name": "shop"})).await.expect(201);
    let cancel = format!("{}/cancel", paths[1]);
    let with_token = async |token: &Value, method: Method, path: &str| {
        let bearer = format!("Bearer {}", token["token"].as_str().expect("the secret is shown once"));
        daemon.send(method, path, &[("authorization", &bearer)], Default::default()).await
    };
    let shop = json!({"name": "till", "role": "operator", "project": "shop"});
    let shop = daemon.post("/v1/access-tokens", shop).await.expect(201).json;
    assert_eq!(with_token(&shop, Method::GET, "/v1/operations").await.expect(200).json["items"], json!([]));
    with_token(&shop, Method::GET, "/v1/operations?all_projects=true").await.expect(403);
    with_token(&shop, Method::GET, &paths[1]).await.expect(404);
    with_token(&shop, Method::POST, &cancel).await.expect(404);
    let events = with_token(&shop, Method::GET, "/v1/events?follow=false").await.expect(200).json.to_string();
    assert!(!events.contains("operation"), "{events}");
    let reader =
        daemon.post("/v1/access-tokens", json!({"name": "eve", "role": "reader"})).await.expect(201).json;
    assert_eq!(with_token(&reader, Method::GET, &paths[1]).await.expect(200).json["state"], "running");
    with_token(&reader, Method::POST, &cancel).await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn top_shows_and_cancels_the_operation_of_a_cell() {
    let (top, mut cells) = top_with_cells(&["berlin"]).await;
    import_guest(&cells[0]).await;
    let path = replace(&cells[0]).await;
    until_listed(&top, &[listed("web", "berlin", "SHUTOFF")]).await;
    for query in ["vm=web", "cell=berlin"] {
        let list = top.get(&format!("/v1/operations?{query}")).await.expect(200).json;
        assert_eq!(
            (&list["items"][0]["cell"], &list["items"][0]["state"]),
            (&json!("berlin"), &json!("running"))
        );
    }
    assert_eq!(top.get(&path).await.expect(200).json["cell"], "berlin");
    top.get(UNKNOWN).await.expect(404);
    assert_eq!(top.post(&format!("{path}/cancel"), json!({})).await.expect(200).json["state"], "cancelled");
    cells[0].kill();
    assert_eq!(top.get(&path).await.expect(502).json["code"], "cell_unreachable");
}

//! Three etcd members on this machine, for comparison. They use the same disk and the same load generator as Holm, which
//! calls etcd's native gRPC API.

use std::net::TcpListener;
use std::ops::Range;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::Context;
use serde_json::json;

use super::load::{self, Request, Script, Server, grpc};
use crate::client::Client;
use crate::process::{self, Running};
use crate::{interrupt, probe};

const PUT: &str = "/etcdserverpb.KV/Put";
const DELETE_RANGE: &str = "/etcdserverpb.KV/DeleteRange";
const RANGE: &str = "/etcdserverpb.KV/Range";
/// Size of a written value, which is about that of a flavor.
const VALUE_BYTES: usize = 102;

/// Running members, which are ended when this is dropped.
#[derive(Debug)]
pub struct Etcd {
    pub version: String,
    /// Base URLs for clients.
    pub endpoints: Vec<String>,
    members: Vec<(Running, Command)>,
}

impl Etcd {
    /// Starts three members; none if there is no `etcd` program.
    ///
    /// # Errors
    /// When the members form no cluster.
    pub fn start(folder: &Path) -> anyhow::Result<Option<Self>> {
        let Ok(version) = process::capture(Command::new("etcd").arg("--version")) else { return Ok(None) };
        let version = version.lines().next().unwrap_or_default().trim().to_owned();
        let ports = free_ports(6)?;
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let cluster: Vec<String> = (0..3).map(|n| format!("m{n}={}", url(ports[n]))).collect();
        let mut members = Vec::new();
        for n in 0..3 {
            let (peer, client) = (url(ports[n]), url(ports[n + 3]));
            let mut etcd = Command::new("etcd");
            etcd.args(["--name", &format!("m{n}"), "--log-level", "error", "--logger", "zap"])
                .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
                .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
                .args(["--initial-cluster", &cluster.join(","), "--initial-cluster-state", "new"])
                .arg("--data-dir")
                .arg(folder.join(format!("etcd{n}")))
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            members.push((Running::start(&mut etcd)?, etcd));
        }
        let endpoints: Vec<String> = ports[3..].iter().map(|port| url(*port)).collect();
        let etcd = Self { version, endpoints, members };
        etcd.wait_until_healthy()?;
        Ok(Some(etcd))
    }

    fn wait_until_healthy(&self) -> anyhow::Result<()> {
        for endpoint in &self.endpoints {
            let client = Client::new(endpoint, Duration::from_secs(1));
            let healthy = || Ok(client.get("/health").ok().filter(|answer| answer["health"] == "true"));
            interrupt::wait_for("etcd to be healthy", Duration::from_secs(30), healthy)?;
        }
        Ok(())
    }

    /// Kills the leader, measures the time until writes are acknowledged again, and starts that member again.
    ///
    /// # Errors
    /// When there is no leader, or writes do not resume.
    pub fn kill_leader(&mut self) -> anyhow::Result<Duration> {
        let is_leader = |endpoint: &String| {
            let status =
                Client::new(endpoint, Duration::from_secs(1)).post("/v3/maintenance/status", &json!({}));
            status.is_ok_and(|status| status["leader"] == status["header"]["member_id"])
        };
        let find = || Ok(self.endpoints.iter().position(is_leader));
        let leader = interrupt::wait_for("a leader of etcd", Duration::from_secs(30), find)?;
        let mut others = self.endpoints.clone();
        others.remove(leader);
        let write = |through: &Client, _: &str| {
            through.post("/v3/kv/put", &json!({ "key": "aw==", "value": "dg==" })).map(|_| Instant::now())
        };
        // etcd loses a write that it has sent to the dead leader, and reports that after 7 seconds. Patient clients would all hang.
        let writes = probe::Writes {
            name: "",
            endpoints: &others,
            patience: Duration::from_millis(300),
            write: &write,
        };
        let (member, command) = &mut self.members[leader];
        let unavailable = probe::unavailability_of(&writes, || Ok(member.0.kill()?))?;
        member.0.wait()?;
        *member = Running::start(command)?;
        self.wait_until_healthy()?;
        Ok(unavailable)
    }

    pub fn pids(&self) -> Vec<i32> {
        self.members.iter().map(|(member, _)| member.pid()).collect()
    }

    /// A client for each of `numbers`, which spread them over the members.
    pub fn writers(&self, numbers: Range<usize>) -> Vec<Script> {
        let writer = |n: usize| Script {
            server: self.server(n),
            requests: vec![put(n, VALUE_BYTES), Request::grpc(DELETE_RANGE, grpc::message(&[&key(n)]))],
        };
        numbers.map(writer).collect()
    }

    /// As [`Self::writers`], but each client puts two values in turn.
    pub fn updaters(&self, numbers: Range<usize>) -> Vec<Script> {
        let requests = |n: usize| vec![put(n, VALUE_BYTES), put(n, VALUE_BYTES + 1)];
        numbers.map(|n| Script { server: self.server(n), requests: requests(n) }).collect()
    }

    /// Writes `count` keys whose values have `bytes` bytes, and checks that etcd returns them.
    ///
    /// # Errors
    /// When etcd does not acknowledge a write, or returns too little data.
    pub fn fill(&self, count: usize, bytes: usize) -> anyhow::Result<()> {
        let requests = (0..count).map(|n| put(n, bytes)).chain([range(false), range(true)]).collect();
        let sizes = load::response_sizes(&Script { server: self.server(0), requests })?;
        anyhow::ensure!(
            sizes[count] >= bytes && sizes[count + 1] >= count * bytes,
            "etcd did not return the keys that were written"
        );
        Ok(())
    }

    /// `count` clients that read the key of one VM, or all keys, spread over the members.
    pub fn readers(&self, count: usize, all: bool) -> Vec<Script> {
        (0..count).map(|n| Script { server: self.server(n), requests: vec![range(all)] }).collect()
    }

    fn server(&self, client: usize) -> Server {
        Server::grpc(&self.endpoints[client % self.endpoints.len()])
    }
}

fn key(n: usize) -> Vec<u8> {
    format!("{n:06}").into_bytes()
}

/// The first two fields of a `PutRequest` are the key and the value.
fn put(n: usize, bytes: usize) -> Request {
    Request::grpc(PUT, grpc::message(&[&key(n), &vec![b'A'; bytes]]))
}

/// The first two fields of a `RangeRequest` are the first key and the end. A zero byte in both means all keys.
fn range(all: bool) -> Request {
    Request::grpc(RANGE, if all { grpc::message(&[&[0], &[0]]) } else { grpc::message(&[&key(7)]) })
}

/// Ports on which no process listens now.
fn free_ports(count: usize) -> anyhow::Result<Vec<u16>> {
    let listeners: Vec<TcpListener> = (0..count)
        .map(|_| TcpListener::bind("127.0.0.1:0"))
        .collect::<Result<_, _>>()
        .context("no free port")?;
    Ok(listeners
        .iter()
        .map(|listener| listener.local_addr().map(|address| address.port()))
        .collect::<Result<_, _>>()?)
}

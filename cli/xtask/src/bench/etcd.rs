//! Three etcd members on this machine, for comparison: same disk, same fsync, same kind of client (JSON over HTTP),
//! same run.

use std::net::TcpListener;
use std::ops::Range;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::Context;
use serde_json::json;

use super::load::{Asker, Request, Server};
use crate::client::Client;
use crate::interrupt;
use crate::process::{self, Running};

/// Running members, which are ended when this is dropped.
#[derive(Debug)]
pub struct Etcd {
    pub version: String,
    /// Base URLs for clients.
    pub endpoints: Vec<String>,
    members: Vec<Running>,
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
            members.push(Running::start(&mut etcd)?);
        }
        let endpoints: Vec<String> = ports[3..].iter().map(|port| url(*port)).collect();
        for endpoint in &endpoints {
            let client = Client::new(endpoint, Duration::from_secs(1));
            let healthy = || Ok(client.get("/health").ok().filter(|answer| answer["health"] == "true"));
            interrupt::wait_for("etcd to be healthy", Duration::from_secs(30), healthy)?;
        }
        Ok(Some(Self { version, endpoints, members }))
    }

    pub fn pids(&self) -> Vec<i32> {
        self.members.iter().map(Running::pid).collect()
    }

    /// A client for each of `numbers`, which spread them over the members.
    pub fn writers(&self, numbers: Range<usize>) -> Vec<Asker> {
        let writer = |n: usize| {
            // Keys and values are sent as base64: any eight digits are valid.
            let key = format!("{n:08}");
            Asker {
                server: Server::new(&self.endpoints[n % 3], None),
                requests: vec![
                    Request::post("/v3/kv/put", &json!({ "key": key, "value": "A".repeat(136) })),
                    Request::post("/v3/kv/deleterange", &json!({ "key": key })),
                ],
            }
        };
        numbers.map(writer).collect()
    }

    /// Writes `count` keys whose values have `bytes` bytes.
    ///
    /// # Errors
    /// When etcd does not acknowledge a write.
    pub fn fill(&self, count: usize, bytes: usize) -> anyhow::Result<()> {
        let client = Client::new(&self.endpoints[0], Duration::from_secs(10));
        // Four letters of base64 are three bytes.
        let value = "A".repeat(bytes.div_ceil(3) * 4);
        for n in 0..count {
            client.post("/v3/kv/put", &json!({ "key": format!("{n:08}"), "value": value }))?;
        }
        Ok(())
    }

    /// `count` clients that read the key of one VM, or all keys, spread over the members.
    ///
    /// # Errors
    /// When etcd has none of these keys.
    pub fn readers(&self, count: usize, all: bool) -> anyhow::Result<Vec<Asker>> {
        let question = match all {
            // Every key: from the first on, without an end.
            true => json!({ "key": "AA==", "range_end": "AA==" }),
            false => json!({ "key": "00000007" }),
        };
        let answer =
            Client::new(&self.endpoints[0], Duration::from_secs(10)).post("/v3/kv/range", &question)?;
        anyhow::ensure!(answer["count"].is_string(), "etcd found no key");
        let reader = |n: usize| Asker {
            server: Server::new(&self.endpoints[n % 3], None),
            requests: vec![Request::post("/v3/kv/range", &question)],
        };
        Ok((0..count).map(reader).collect())
    }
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

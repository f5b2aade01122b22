//! Lists and creations through the OpenStack API, compared with the same requests through the REST API.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::{Value, json};
use ureq::Agent;
use ureq::http::Response;

use super::growth;
use super::report::{Measurement, Sample};
use crate::dev_cluster::DevCluster;

const SERVERS: usize = 1_000;
const TIMEOUT: Duration = Duration::from_secs(60);

/// A client of one node that presents a credential in a header.
struct Api {
    agent: Agent,
    base: String,
    header: (&'static str, String),
}

impl Api {
    fn new(base: &str, name: &'static str, value: String) -> Self {
        let agent = Agent::config_builder().http_status_as_error(false).build().into();
        Self { agent, base: base.to_owned(), header: (name, value) }
    }

    /// Sends a GET, or a POST if there is a body. Returns the response, and the milliseconds until its last byte.
    fn send(&self, path: &str, body: Option<&Value>) -> anyhow::Result<(Response<Vec<u8>>, f64)> {
        let (url, (name, value), started) = (format!("{}{path}", self.base), &self.header, Instant::now());
        let response = match body {
            Some(body) => self
                .agent
                .post(url)
                .header(*name, value)
                .content_type("application/json")
                .send(body.to_string()),
            None => self.agent.get(url).header(*name, value).call(),
        };
        let (head, mut body) = response.with_context(|| path.to_owned())?.into_parts();
        let (bytes, ms) = (body.read_to_vec()?, started.elapsed().as_secs_f64() * 1e3);
        ensure!(head.status.is_success(), "{path}: {}: {}", head.status, String::from_utf8_lossy(&bytes));
        Ok((Response::from_parts(head, bytes), ms))
    }

    fn list(&self, path: &str, key: &str) -> anyhow::Result<f64> {
        let (response, ms) = self.send(path, None)?;
        let count = serde_json::from_slice::<Value>(response.body())?[key].as_array().map_or(0, Vec::len);
        ensure!(count == SERVERS, "{path} has listed {count} VMs instead of {SERVERS}");
        Ok(ms)
    }
}

/// Makes `rounds` pairs of each request on `cluster`, which has the flavor `bench` and the image `guest`.
///
/// # Errors
/// When a request fails.
pub fn measure(cluster: &DevCluster, rounds: usize) -> anyhow::Result<Vec<Measurement>> {
    let root = cluster.client(&cluster.leader()?, TIMEOUT);
    root.put("/v1/openstack", &json!({"enabled": true}))?;
    let token = root.post("/v1/access-tokens", &json!({"name": "bench", "role": "operator"}))?;
    let secret = token["token"].as_str().context("the token has no secret")?;
    let login = json!({"auth": {"identity": {"methods": ["password"], "password": {"user": {"name": "bench", "password": secret}}}}});
    let mut nodes = Vec::new();
    for node in cluster.nodes()? {
        let own = Api::new(&node.endpoint(), "authorization", format!("Bearer {secret}"));
        let (response, _) = own.send("/identity/v3/auth/tokens", Some(&login))?;
        let session =
            response.headers().get("x-subject-token").context("the login has no token")?.to_str()?;
        nodes.push((own, Api::new(&node.endpoint(), "x-auth-token", session.to_owned())));
    }
    growth::fill(cluster, 0, SERVERS)?;
    let mut lines = compare("list 1,000 servers", rounds, &|round, is_own| {
        let (own, openstack) = &nodes[round % nodes.len()];
        match is_own {
            true => own.list("/v1/vms?limit=1000", "items"),
            false => openstack.list("/compute/v2.1/servers/detail", "servers"),
        }
    })?;
    let id = |path| root.get(path).map(|record| record["id"].clone());
    let (flavor, image, network) =
        (id("/v1/flavors/bench")?, id("/v1/images/guest")?, id("/v1/networks/default")?);
    lines.extend(compare("create a server", rounds, &|round, is_own| {
        let ((own, openstack), name) = (&nodes[round % nodes.len()], format!("new-{round}-{is_own}"));
        let (api, path, body) = match is_own {
            true => (own, "/v1/vms", json!({"name": name, "flavor": flavor, "image": image, "networks": [{"network": network}]})),
            false => {
                let server = json!({"name": name, "flavorRef": flavor, "imageRef": image, "networks": [{"uuid": network}]});
                (openstack, "/compute/v2.1/servers", json!({"server": server}))
            }
        };
        let (_, ms) = api.send(path, Some(&body))?;
        // The start of this VM must not delay the next request.
        let deadline = Instant::now() + TIMEOUT;
        while root.get(&format!("/v1/vms/{name}"))?["status"] != "ACTIVE" {
            ensure!(Instant::now() < deadline, "VM {name} has not started");
            std::thread::sleep(Duration::from_millis(5));
        }
        Ok(ms)
    })?);
    Ok(lines)
}

/// Times both APIs in each round, and alternates which one is first.
fn compare(
    what: &str,
    rounds: usize,
    time: &dyn Fn(usize, bool) -> anyhow::Result<f64>,
) -> anyhow::Result<Vec<Measurement>> {
    let (mut own, mut openstack) = (Vec::new(), Vec::new());
    for round in 0..rounds {
        for is_own in [round % 2 == 0, round % 2 == 1] {
            if is_own { &mut own } else { &mut openstack }.push(time(round, is_own)?);
        }
    }
    let (own, openstack) = Sample::new(own).zip(Sample::new(openstack)).context("there were no rounds")?;
    Ok(vec![
        Measurement::spread(&format!("{what}: REST"), "ms", &own, ""),
        Measurement::spread(&format!("{what}: OpenStack"), "ms", &openstack, ""),
        Measurement::number(
            &format!("{what}: OpenStack / REST"),
            "×",
            openstack.at(0.5) / own.at(0.5),
            "target ≤ 1.5",
        ),
    ])
}

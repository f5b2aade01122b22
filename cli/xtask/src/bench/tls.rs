//! What TLS costs: the same work in turn on two clusters on this machine, an open one and a closed one, which speaks TLS between
//! nodes and with clients and asks for tokens. Only the ratios say something about TLS.

use std::time::{Duration, Instant};

use anyhow::Context;
use serde_json::json;

use super::memory;
use super::report::{Measurement, Report, Sample};
use super::{images, load, writes};
use crate::dev_cluster::{Credentials, DevCluster};
use crate::interrupt;
use crate::process;

const CLIENTS: usize = 64;
const PATIENCE: Duration = Duration::from_secs(120);

/// The amount of work.
#[derive(Clone, Copy, Debug)]
pub struct Work {
    pub rounds: usize,
    /// How long the clients write in each round.
    pub write_time: Duration,
    /// Data of the image that goes from node to node in each round.
    pub image_mib: u64,
}

/// Closes an open cluster.
///
/// # Errors
/// When the nodes do not get their keys.
pub fn close(cluster: &mut DevCluster) -> anyhow::Result<()> {
    let client = cluster.client(&cluster.leader()?, PATIENCE).patient();
    client.put("/v1/access", &json!({"mode": "switching"}))?;
    interrupt::wait_for("the keys of all nodes", PATIENCE, || {
        let access = client.get("/v1/access")?;
        let mut nodes = access["nodes"].as_array().into_iter().flatten();
        Ok((access["fingerprint"].is_string() && nodes.all(|node| node["has_key"] == true)).then_some(()))
    })?;
    let token = client.post("/v1/access-tokens", &json!({"name": "load", "role": "administrator"}))?;
    let token = token["token"].as_str().context("a token has a secret")?.to_owned();
    let create = ["access", "token", "create", "operator", "--role", "administrator"];
    let login = process::capture(&mut cluster.holm(&create)?)?.trim().to_owned();
    client.put("/v1/access", &json!({"mode": "closed"}))?;
    cluster.credentials = Some(Credentials { login, token });
    Ok(())
}

/// Measures writes, the way of an image between nodes, and memory on the cluster `plain`, and on `encrypted` after [`close`].
///
/// # Errors
/// When a measurement fails.
pub fn measure(
    plain: &DevCluster,
    encrypted: &DevCluster,
    work: Work,
    report: &mut Report,
) -> anyhow::Result<()> {
    let clusters = [(plain, "plain text"), (encrypted, "TLS")];
    let (mut rates, mut copies) = ([Vec::new(), Vec::new()], [Vec::new(), Vec::new()]);
    let image = plain.scratch().join("image.img");
    images::write_disk(&image, work.image_mib)?;
    for _ in 0..work.rounds {
        for (at, (cluster, name)) in clusters.into_iter().enumerate() {
            let writers = writes::writers(cluster, 0..CLIENTS)?;
            rates[at].push(load::run(name, "writes/s", writers, work.write_time)?.value);
            copies[at].push(work.image_mib as f64 / copy_time(cluster, &image)?.as_secs_f64());
        }
    }
    let median = |values: Vec<f64>| Ok::<_, anyhow::Error>(Sample::new(values).context("no rounds")?.at(0.5));
    let mut add = |what: &str, unit: &str, [plain, encrypted]: [f64; 2], note: &str| {
        report.add([
            Measurement::number(&format!("{what}, plain text"), unit, plain, note),
            Measurement::number(&format!("{what}, TLS"), unit, encrypted, note),
            Measurement::number(&format!("{what}, TLS / plain text"), "×", encrypted / plain, ""),
        ]);
    };
    let [rates, copies] = [rates, copies].map(|both| both.map(median));
    let both = |[plain, encrypted]: [anyhow::Result<f64>; 2]| Ok::<_, anyhow::Error>([plain?, encrypted?]);
    add("replicated writes", "writes/s", both(rates)?, &format!("{CLIENTS} clients"));
    let note = format!("{} MiB of data to two nodes, hashed and kept", work.image_mib);
    add("image from node to node", "MiB/s", both(copies)?, &note);
    let memory = clusters.map(|(cluster, name)| memory::daemons(cluster, name, ""));
    let value =
        |measured: anyhow::Result<Vec<Measurement>>| Ok(measured?.first().context("no daemons")?.value);
    add("daemon memory after that", "MiB RSS", both(memory.map(value))?, "median of three");
    Ok(())
}

/// The time from the end of an import until all nodes have brought the image to themselves.
fn copy_time(cluster: &DevCluster, image: &std::path::Path) -> anyhow::Result<Duration> {
    process::capture(cluster.holm(&["image", "import", "--name", "tls"])?.arg(image))?;
    let begun = Instant::now();
    let nodes = cluster.nodes()?;
    let client = cluster.client(&nodes[0], Duration::from_secs(10));
    interrupt::wait_for("every node to hold the image", PATIENCE, || {
        let holders = client.get("/v1/images/tls")?["holders"].as_array().map_or(0, Vec::len);
        Ok((holders == nodes.len()).then_some(()))
    })?;
    let took = begun.elapsed();
    process::capture(&mut cluster.holm(&["image", "delete", "tls"])?)?;
    Ok(took)
}

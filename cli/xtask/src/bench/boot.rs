//! Time from the request until the guest's first byte, with Holm and with Cloud Hypervisor alone, for the same guest.

use std::io::Read;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use serde_json::json;

use super::report::{Measurement, Sample};
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::interrupt;
use crate::process::Running;

const LIMIT: Duration = Duration::from_secs(30);

/// Measures Cloud Hypervisor alone: from its start to the first byte on its serial line.
///
/// # Errors
/// When the guest prints nothing.
pub fn bare(guest: &Path, rounds: usize) -> anyhow::Result<Vec<Measurement>> {
    let mut ms = Vec::new();
    for _ in 0..rounds {
        ms.push(first_byte_of(&mut vmm(guest, 16))?.as_secs_f64() * 1e3);
    }
    let sample = Sample::new(ms).context("no rounds")?;
    Ok(vec![Measurement::spread(
        "bare Cloud Hypervisor → first guest byte",
        "ms",
        &sample,
        "no shim, no log",
    )])
}

/// Cloud Hypervisor with a kernel and no devices.
pub fn vmm(guest: &Path, memory_mib: u64) -> Command {
    let mut vmm = Command::new("cloud-hypervisor");
    vmm.arg("--kernel").arg(guest);
    vmm.args(["--cpus", "boot=1", "--memory", &format!("size={memory_mib}M")]);
    vmm.args(["--console", "off", "--serial", "tty"]);
    vmm
}

/// Time from the start of a VMM to the first byte that its guest prints. Ends the VMM.
///
/// # Errors
/// When the guest prints nothing.
pub fn first_byte_of(vmm: &mut Command) -> anyhow::Result<Duration> {
    interrupt::check()?;
    let start = Instant::now();
    let mut child = Running::start(vmm.stdout(Stdio::piped()).stderr(Stdio::null()))?;
    let output = child.0.stdout.as_mut().context("its output is piped")?;
    if output.read(&mut [0])? == 0 {
        bail!("cloud-hypervisor ended before its guest printed anything");
    }
    Ok(start.elapsed())
}

/// Time from `POST /v1/vms` until the VM's log has a byte, as a client sees both.
///
/// # Errors
/// When a guest prints nothing.
pub fn holm(cluster: &DevCluster, rounds: usize) -> anyhow::Result<Vec<Measurement>> {
    let client = Client::new(&cluster.leader()?.endpoint(), LIMIT);
    let mut ms = Vec::new();
    // The first VM on each node also fetches the image there.
    for node in cluster.nodes()? {
        first_byte(&client, &format!("warm-{}", node.name), Some(&node.name))?;
    }
    for round in 0..rounds {
        ms.push(first_byte(&client, &format!("boot-{round}"), None)?.as_secs_f64() * 1e3);
    }
    let slowest = slowest("create → first guest byte", &ms)?;
    let sample = Sample::new(ms).context("no rounds")?;
    let note = "target: bare + 15; POST until the log has a byte";
    Ok(vec![Measurement::spread("create → first guest byte", "ms", &sample, note), slowest])
}

/// The slowest of the starts as a multiple of their median. Its position shows whether a daemon's timer may be the cause.
///
/// # Errors
/// When there was no start.
pub fn slowest(name: &str, starts_ms: &[f64]) -> anyhow::Result<Measurement> {
    let sample = Sample::new(starts_ms.to_vec()).context("no rounds")?;
    let earlier = starts_ms.iter().take_while(|ms| **ms < sample.at(1.0)).count();
    let note = format!("target ≤ 2; start {} of {}", earlier + 1, starts_ms.len());
    Ok(Measurement::number(&format!("{name}, slowest / median"), "×", sample.at(1.0) / sample.at(0.5), &note))
}

fn first_byte(client: &Client, name: &str, node: Option<&str>) -> anyhow::Result<Duration> {
    let log = format!("/v1/vms/{name}/log?bytes=1");
    let start = Instant::now();
    client.post("/v1/vms", &json!({ "name": name, "flavor": "bench", "image": "guest", "node": node }))?;
    let printed = loop {
        interrupt::check()?;
        // The node refuses the request until the VM is placed.
        if client.get_bytes(&log).is_ok_and(|bytes| !bytes.is_empty()) {
            break start.elapsed();
        }
        if start.elapsed() > LIMIT {
            bail!("the guest of {name} printed nothing");
        }
        thread::sleep(Duration::from_micros(500));
    };
    client.delete(&format!("/v1/vms/{name}"))?;
    let gone = || Ok(client.get(&format!("/v1/vms/{name}")).is_err().then_some(()));
    interrupt::wait_for("the VM to be gone", LIMIT, gone)?;
    Ok(printed)
}

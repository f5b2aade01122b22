//! A VM with a disk, a seed and a network: time from the request until it is ACTIVE, compared with Cloud Hypervisor
//! alone, for which the same kinds of devices exist already. The guest is tiny, so the time is that of the hosts.
//!
//! Needs root: bridges, taps and firewall rules are made in a network namespace, which ends with the daemons.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::Receiver;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use nix::sched::{CloneFlags, unshare};
use serde_json::{Value, json};

use super::boot;
use super::creates::{self, Heard};
use super::report::{Measurement, Sample};
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::process;
use crate::workspace::Programs;

const LIMIT: Duration = Duration::from_secs(60);
const MEMORY_MIB: u64 = 64;
/// Amount of data in the image, of which each VM gets a copy.
const IMAGE_BYTES: usize = 16 << 20;
/// Builds take turns with a new cluster each. Alternating single VMs would give a daemon time to remove its unused network.
const ROUNDS_PER_TURN: usize = 10;

/// Creates VMs on one node, and starts as many without Holm. The baseline does the same, in turns.
///
/// # Errors
/// When a VM does not become ACTIVE, or has no network.
pub fn measure(
    programs: &Programs,
    baseline: Option<&Programs>,
    parent: &Path,
    rounds: usize,
) -> anyhow::Result<Vec<Measurement>> {
    let (mut ours, mut earlier) = (Times::default(), Times::default());
    for done in (0..rounds).step_by(ROUNDS_PER_TURN) {
        let rounds = ROUNDS_PER_TURN.min(rounds - done);
        take_turn(programs, parent, rounds, &mut ours)?;
        if let Some(baseline) = baseline {
            take_turn(baseline, parent, rounds, &mut earlier).context("the baseline")?;
        }
    }
    let mut rows = Vec::new();
    let median_ms = ours.report("", &mut rows)?;
    if baseline.is_some() {
        let ratio = median_ms / earlier.report("baseline, ", &mut rows)?;
        rows.push(Measurement::number("Holm / baseline, create → ACTIVE", "×", ratio, ""));
    }
    Ok(rows)
}

#[derive(Default)]
struct Times {
    holm_ms: Vec<f64>,
    bare_ms: Vec<f64>,
}

impl Times {
    /// Adds the rows of one build, and returns its median.
    fn report(self, prefix: &str, rows: &mut Vec<Measurement>) -> anyhow::Result<f64> {
        let slowest = boot::slowest(&format!("{prefix}create → ACTIVE"), &self.holm_ms)?;
        let holm = Sample::new(self.holm_ms).context("no rounds")?;
        let bare = Sample::new(self.bare_ms).context("no rounds")?;
        let ratio = holm.at(0.5) / bare.at(0.5);
        rows.extend([
            Measurement::spread(
                &format!("{prefix}create → ACTIVE with disk, seed and network"),
                "ms",
                &holm,
                "disk of 1 GiB from an image of 16 MiB",
            ),
            Measurement::spread(
                &format!("{prefix}bare Cloud Hypervisor with the same → first guest byte"),
                "ms",
                &bare,
                "devices are there already",
            ),
            Measurement::number(
                &format!("{prefix}create / bare, with disk, seed and network"),
                "×",
                ratio,
                "",
            ),
            slowest,
        ]);
        Ok(holm.at(0.5))
    }
}

fn take_turn(programs: &Programs, parent: &Path, rounds: usize, times: &mut Times) -> anyhow::Result<()> {
    // Only this thread and its child processes enter the namespace.
    let measured =
        thread::scope(|scope| scope.spawn(move || in_namespace(programs, parent, rounds, times)).join());
    measured.map_err(|_| anyhow::anyhow!("the thread panicked"))?
}

fn in_namespace(programs: &Programs, parent: &Path, rounds: usize, times: &mut Times) -> anyhow::Result<()> {
    unshare(CloneFlags::CLONE_NEWNET).context("cannot make a network namespace: run it as root")?;
    ip(&["link", "set", "lo", "up"])?;
    let cluster = DevCluster::up_with_networks(programs, parent, 1, "cloud-hypervisor")?;
    let guest = super::prepare(programs, &cluster)?;
    let client = Client::new(&cluster.leader()?.endpoint(), LIMIT);
    let alone = Alone::prepare(cluster.scratch(), guest)?;
    process::capture(cluster.holm(&["image", "import", "--name", "disk"])?.arg(&alone.disk))?;

    // These come before the first VM, because Holm still cleans up after it has reported a deletion.
    alone.start()?;
    for _ in 0..rounds {
        times.bare_ms.push(alone.start()?.as_secs_f64() * 1e3);
    }

    let events = creates::listen(&client)?;
    // The first one also makes the network.
    create(&client, &events, "warm")?;
    for round in 0..rounds {
        times.holm_ms.push(create(&client, &events, &format!("devices-{round}"))?.as_secs_f64() * 1e3);
        // Keeps the distance between creates with which earlier releases were measured.
        alone.start()?;
    }
    cluster.down()
}

/// Time from the request until the VM is ACTIVE. Deletes the VM afterwards.
fn create(client: &Client, events: &Receiver<Heard>, name: &str) -> anyhow::Result<Duration> {
    let path = format!("/v1/vms/{name}");
    let body = json!({
        "name": name, "image": "disk", "kernel": "guest", "memory_mib": MEMORY_MIB, "disk_gib": 1,
    });
    let start = Instant::now();
    client.post("/v1/vms", &body)?;
    let took = creates::wait(events, name, "active")?.duration_since(start);
    let vm = client.get(&path)?;
    if vm["ports"][0]["ip"].is_null() || vm["fault"] != Value::Null {
        bail!("VM {name} has no network: {}", vm["fault"]);
    }
    client.delete(&path)?;
    creates::wait(events, name, "deleted")?;
    Ok(took)
}

/// Cloud Hypervisor without Holm, with its devices.
struct Alone {
    guest: PathBuf,
    disk: PathBuf,
    seed: PathBuf,
}

impl Alone {
    const TAP: &str = "bench0";

    fn prepare(folder: &Path, guest: PathBuf) -> anyhow::Result<Self> {
        let [disk, seed] = ["bench.img", "seed.img"].map(|name| folder.join(name));
        // Any bytes except zeros, which would be left out.
        std::fs::write(&disk, vec![b'a'; IMAGE_BYTES]).context("cannot write an image")?;
        File::create(&seed)?.set_len(1 << 20)?;
        ip(&["tuntap", "add", Self::TAP, "mode", "tap", "vnet_hdr"])?;
        ip(&["link", "set", Self::TAP, "up"])?;
        Ok(Self { guest, disk, seed })
    }

    /// Time from the start of the process to the first byte on the guest's serial line.
    fn start(&self) -> anyhow::Result<Duration> {
        let mut vmm = boot::vmm(&self.guest, MEMORY_MIB);
        vmm.arg("--disk")
            .arg(format!("path={},image_type=raw", self.disk.display()))
            .arg(format!("path={},image_type=raw,readonly=on", self.seed.display()))
            .args(["--net", &format!("tap={},mac=52:54:00:00:00:01", Self::TAP)]);
        boot::first_byte_of(&mut vmm)
    }
}

fn ip(arguments: &[&str]) -> anyhow::Result<()> {
    process::capture(Command::new("ip").args(arguments)).map(drop)
}

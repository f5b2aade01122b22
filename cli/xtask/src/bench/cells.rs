//! A top with 50 cells, 5,000 hosts and 500,000 VMs, beside one cell alone: choices, memory, lists while all cells are away, and creates.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use holm_harness::address;

use super::creates::{self, Load};
use super::memory;
use super::report::{Measurement, Report, Sample};
use crate::client::Client;
use crate::dev_cluster::DevCluster;
use crate::interrupt::wait_for;
use crate::process::{self, Running, capture};
use crate::workspace::Programs;

/// Longest wait for a restored cluster to answer.
const START: Duration = Duration::from_secs(300);
const PAGES: usize = 50;
const LOAD: Load = Load { clients: 16, count: 1 };

/// Measures decisions and daemons at scale.
///
/// # Errors
/// When the states cannot be built, or a daemon does not start from them.
pub fn at_scale(
    programs: &Programs,
    simulation: &Path,
    parent: &Path,
    quick: bool,
    report: &mut Report,
) -> anyhow::Result<()> {
    let folder = tempfile::Builder::new().prefix("cells-").tempdir_in(parent)?;
    let mut build = Command::new(simulation);
    build.arg("cells-at-scale").arg("--folder").arg(folder.path());
    if quick {
        build.args(["--cells", "5", "--hosts", "20", "--vms", "2000"]);
    }
    for line in process::capture(&mut build)?.lines() {
        let line: Measurement =
            serde_json::from_str(line).with_context(|| format!("not a measurement: {line}"))?;
        report.add([line]);
    }
    let cell = restored(programs, folder.path(), "cell", report)?;
    let top = restored(programs, folder.path(), "top", report)?;
    report.add([
        Measurement::number("memory, top / one cell", "×", top.memory_mib / cell.memory_mib, ""),
        Measurement::number("a page of 1,000 VMs, top / one cell", "×", top.page_ms / cell.page_ms, ""),
    ]);
    Ok(())
}

struct Seen {
    memory_mib: f64,
    page_ms: f64,
}

/// Starts a daemon from a backup. None of the cells of a restored top answers.
fn restored(programs: &Programs, folder: &Path, name: &str, report: &mut Report) -> anyhow::Result<Seen> {
    let (addresses, dir) = (address::pick(1)?[0], folder.join(name));
    let mut init = Command::new(&programs.holmd);
    init.args(["init", "--insecure", "--name", "restored", "--restore"])
        .arg(folder.join(format!("{name}.holm")));
    init.arg("--data-dir").arg(&dir).env("HOLM_BACKUP_PASSPHRASE", "a passphrase");
    init.args(["--peer-listen", &addresses.peer.to_string(), "--api-listen", &addresses.api.to_string()]);
    capture(&mut init)?;
    let mut run = Command::new(&programs.holmd);
    run.args(["run", "--hypervisor", "simulated", "--networks", "false", "--log", "error", "--data-dir"])
        .arg(&dir);
    let daemon = Running::start(run.arg("--run-dir").arg(dir.join("run")))?;
    let client = Client::new(&format!("http://{}", addresses.api), Duration::from_secs(30));
    let page = "/v1/vms?limit=1000";
    wait_for("the restored cluster", START, || Ok(client.get(page).ok()))?;
    let mut took = Vec::new();
    for _ in 0..PAGES {
        let start = Instant::now();
        let answer = client.get(page)?;
        took.push(start.elapsed().as_secs_f64() * 1e3);
        ensure!(answer["items"].as_array().context("no list")?.len() == 1_000, "VMs are missing");
    }
    let sample = Sample::new(took).context("no pages")?;
    let (page_ms, memory_mib) = (sample.at(0.5), memory::resident(daemon.pid())?);
    let (what, note) = match name {
        "top" => ("the top", "all its cells are away"),
        _ => ("one cell", ""),
    };
    report.add([
        Measurement::spread(&format!("a page of 1,000 VMs, {what}"), "ms", &sample, note),
        Measurement::number(&format!("daemon memory, {what}"), "MiB RSS", memory_mib, ""),
    ]);
    Ok(Seen { memory_mib, page_ms })
}

/// Measures how many VMs a second run, created in a cell alone and then through a top: one daemon each, on this machine.
///
/// # Errors
/// When a VM does not run.
pub fn creates(top: &DevCluster, cell: &DevCluster, most: usize, report: &mut Report) -> anyhow::Result<()> {
    let named = |what: &str, measured: Vec<Measurement>| {
        let named = |one: Measurement| Measurement { name: format!("{}, {what}", one.name), ..one };
        measured.into_iter().map(named).collect::<Vec<_>>()
    };
    let alone = named("in one cell", creates::batch(cell, LOAD, most, "active")?);
    let token = capture(&mut top.holm(&["cell", "token", "create"])?)?;
    let token = token.split_whitespace().find(|word| word.starts_with("holm-cell-")).context("no token")?;
    capture(&mut cell.holm(&["cell", "join", token, "--name", "cell"])?)?;
    let client = Client::new(&top.leader()?.endpoint(), START);
    wait_for("the cell", START, || Ok((client.get("/v1/cells/cell")?["up"] == true).then_some(())))?;
    let through = named("through a top", creates::batch(top, LOAD, most, "active")?);
    let ratio =
        through.first().context("no measurement")?.value / alone.first().context("no measurement")?.value;
    report.add(alone);
    report.add(through);
    report.add([Measurement::number(
        "creates, through a top / in one cell",
        "×",
        ratio,
        "both on two cores",
    )]);
    Ok(())
}

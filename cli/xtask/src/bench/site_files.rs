//! The cost of large site files: the time of `holm diff` with many images, and the daemon's memory for a refusal.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::json;

use super::report::{Measurement, Report, Sample};
use crate::dev_cluster::DevCluster;
use crate::interrupt;
use crate::process::Running;
use crate::workspace::Programs;

const LIMIT: Duration = Duration::from_secs(60);
const RUNS: usize = 5;
const LIST_BYTES: usize = 2_000_000;
/// The name, the beginning, the repeated item and the end of each list.
const LISTS: [[&str; 4]; 6] = [
    ["nested flow", "[[", "a,", "a]]"],
    ["flow of pairs", "[[", "a: b,", "a]]"],
    ["wide", "[", "[a],", "a]"],
    ["block", "\n", "- - - a\n", ""],
    ["deep", "", "[", ""],
    ["long items", "[", "[aaaaaaaaaaaaaaaaaa],", "a]"],
];

/// # Errors
/// When a comparison fails within the time limit, or a list is not refused.
pub fn measure(programs: &Programs, parent: &Path, report: &mut Report) -> anyhow::Result<()> {
    for [name, start, item, end] in LISTS {
        // A daemon would reuse the memory of the previous list.
        let cluster = DevCluster::up(programs, parent, 1, "simulated")?;
        let text =
            format!("version: 1\nname: shop\nvms: {start}{}{end}\n", item.repeat(LIST_BYTES / item.len()));
        let bytes = refusal_bytes(&cluster, &text)?;
        let note = format!("{:.1} MiB more at the peak. target < 15", bytes / f64::from(1 << 20));
        report.add([Measurement::number(
            &format!("refused list, {name}: memory / file"),
            "×",
            bytes / text.len() as f64,
            &note,
        )]);
        cluster.down()?;
    }
    let cluster = DevCluster::up(programs, parent, 1, "simulated")?;
    if let Some(few) = diff_ms(&cluster, 250)? {
        let (many, bound) = diff_ms(&cluster, 2_000)?
            .map_or((LIMIT.as_secs_f64() * 1e3, "timed out, so more than "), |ms| (ms, ""));
        let note = format!("{bound}{many:.0} ms against {few:.0} ms. linear: 8");
        report.add([Measurement::number("diff, 2,000 images / 250", "×", many / few, &note)]);
    } else {
        report.note(format!("the diff of 250 images did not end within {LIMIT:?}"));
    }
    // After a timeout, the daemon is still busy with the request.
    cluster.nodes()?.iter().try_for_each(|node| cluster.kill(node))?;
    cluster.down()
}

/// The growth of the daemon's resident memory at its peak. The request bypasses `holm`, which would refuse the file itself.
fn refusal_bytes(cluster: &DevCluster, text: &str) -> anyhow::Result<f64> {
    let node = cluster.leader()?;
    let (client, daemon) =
        (cluster.client(&node, LIMIT).patient(), procfs::process::Process::new(node.process.pid)?);
    let plan = |text: &str| client.post("/v1/site-plan", &json!({"source": {"text": text}}));
    plan("version: 1\nname: shop\n")?;
    let before_kib = daemon.status()?.vmrss.context("no resident memory")?;
    let refusal = plan(text).err().context("the list was accepted")?.to_string();
    ensure!(refusal.contains("line "), "the list did not reach the parser: {refusal}");
    let peak_kib = daemon.status()?.vmhwm.context("no peak memory")?;
    Ok(peak_kib.saturating_sub(before_kib) as f64 * 1024.0)
}

/// The median time for a file with this many new images. None if a run exceeds the time limit.
fn diff_ms(cluster: &DevCluster, images: usize) -> anyhow::Result<Option<f64>> {
    let file = cluster.scratch().join("site.yaml");
    let lines: Vec<String> =
        (0..images).map(|n| format!("  - {{name: image{n}, source: disk.raw}}\n")).collect();
    fs::write(&file, format!("version: 1\nname: shop\nimages:\n{}", lines.concat()))?;
    fs::write(cluster.scratch().join("disk.raw"), [0_u8; 512])?;
    let (mut times, begun) = (Vec::new(), Instant::now());
    while times.len() < RUNS && begun.elapsed() < LIMIT {
        let start = Instant::now();
        let mut diff = Running::start(cluster.holm(&["diff", "-f"])?.arg(&file).stdout(Stdio::null()))?;
        while diff.0.try_wait()?.is_none() {
            interrupt::check()?;
            if start.elapsed() > LIMIT {
                return Ok(None);
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        ensure!(diff.0.wait()?.success(), "the diff of {images} images has failed");
        times.push(start.elapsed().as_secs_f64() * 1e3);
    }
    Ok(Sample::new(times).map(|sample| sample.at(0.5)))
}

//! The web page's list of VMs in Chromium, measured by the page's own benchmark in `node/web/e2e/bench`.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use serde::Deserialize;

use super::report::{Measurement, Report, Sample};
use crate::process;
use crate::workspace::{self, Programs};

/// The size of the list with which the page's benchmark compares the large one.
const BASELINE_VMS: usize = 100;

/// One load of the page, as the page's benchmark prints it.
#[derive(Debug, Deserialize)]
struct Load {
    vms: usize,
    first_rows_ms: f64,
    all_rows_ms: f64,
    filter_ms: Vec<f64>,
}

/// The times of all loads with one number of VMs.
struct Times {
    first_rows: Sample,
    all_rows: Sample,
    filter: Sample,
}

impl Times {
    fn of(loads: &[Load], vms: usize) -> Option<Self> {
        let chosen = || loads.iter().filter(move |load| load.vms == vms);
        Some(Self {
            first_rows: Sample::new(chosen().map(|load| load.first_rows_ms).collect())?,
            all_rows: Sample::new(chosen().map(|load| load.all_rows_ms).collect())?,
            filter: Sample::new(chosen().flat_map(|load| load.filter_ms.iter().copied()).collect())?,
        })
    }
}

/// Loads the page `loads` times with `vms` VMs, and as often with few VMs. The clusters are kept in `parent`.
///
/// # Errors
/// When the packages cannot be installed, or the page's benchmark fails.
pub fn measure(
    programs: &Programs,
    parent: &Path,
    vms: usize,
    loads: usize,
    report: &mut Report,
) -> anyhow::Result<()> {
    let is_missing = |program: &&str| process::run(Command::new(program).arg("--version")).is_err();
    if let Some(program) = ["node", "npm", "chromium"].into_iter().find(is_missing) {
        report.note(format!("no web page: `{program}` is not installed"));
        return Ok(());
    }
    eprintln!("two clusters of one daemon, and their web pages in Chromium");
    process::capture(&mut npm(&["ci", "--ignore-scripts", "--no-audit", "--no-fund"]))?;
    let folder = tempfile::Builder::new().prefix("web-").tempdir_in(parent)?;
    let mut bench = npm(&["run", "--silent", "bench"]);
    bench.env("HOLM_PROGRAMS", programs.holm.parent().context("the folder of the programs")?);
    bench.env("HOLM_BENCH_VMS", vms.to_string()).env("HOLM_BENCH_LOADS", loads.to_string());
    bench.env("HOLM_TEST_DIR", folder.path()).env_remove("HOLMD_WEB_DIR");
    let ended = process::run(&mut bench);
    end_clusters(programs, folder.path())?;
    let ended = ended?;
    ensure!(ended.status.success(), "the benchmark of the web page failed:\n{}", ended.output);
    report.add(measurements(&ended.output, vms)?);
    Ok(())
}

fn npm(arguments: &[&str]) -> Command {
    let mut command = Command::new("npm");
    command.args(arguments).current_dir(workspace::root().join("node/web"));
    command
}

/// The page's benchmark removes its clusters, unless it is interrupted.
fn end_clusters(programs: &Programs, folder: &Path) -> anyhow::Result<()> {
    for entry in fs::read_dir(folder)? {
        let cluster = entry?.path().join("dev");
        if cluster.is_dir() {
            // `process` does not wait for commands after Ctrl-C.
            Command::new(&programs.holm).args(["dev", "down", "--dir"]).arg(cluster).output()?;
        }
    }
    Ok(())
}

/// Reads the lines of JSON among the output of the test runner.
fn measurements(output: &str, vms: usize) -> anyhow::Result<Vec<Measurement>> {
    let loads = output
        .lines()
        .filter(|line| line.starts_with('{'))
        .map(|line| serde_json::from_str(line).with_context(|| format!("not a page load: {line}")))
        .collect::<anyhow::Result<Vec<Load>>>()?;
    let times = |vms: usize| Times::of(&loads, vms).with_context(|| format!("no page load with {vms} VMs"));
    let (few, many) = (times(BASELINE_VMS)?, times(vms)?);
    let spread = |what: &str, vms: usize, sample: &Sample, note: &str| {
        Measurement::spread(&format!("web page, {vms} VMs: {what}"), "ms", sample, note)
    };
    let mut lines = Vec::new();
    for (what, few, many, target) in [
        ("first rows", &few.first_rows, &many.first_rows, "target < 1,000 at 10,000"),
        ("search", &few.filter, &many.filter, "target < 100 at 10,000"),
    ] {
        let name = format!("web page: {what}, {vms} VMs / {BASELINE_VMS}");
        lines.extend([
            spread(what, BASELINE_VMS, few, ""),
            spread(what, vms, many, target),
            Measurement::number(&name, "×", many.at(0.5) / few.at(0.5), "ratio of the medians"),
        ]);
    }
    lines.push(spread("complete list", vms, &many.all_rows, ""));
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = r#"
Running 1 test using 1 worker
{"vms":100,"first_rows_ms":400,"all_rows_ms":400,"filter_ms":[10,20,30]}
{"vms":10000,"first_rows_ms":500,"all_rows_ms":2000,"filter_ms":[90,30,40]}
  1 passed (25.4s)
"#;

    #[test]
    fn large_list_is_compared_with_the_small_one() {
        let lines = measurements(OUTPUT, 10_000).expect("it parses");
        let values: Vec<f64> = lines.iter().map(|line| line.value).collect();
        assert_eq!(values, [400.0, 500.0, 1.25, 20.0, 40.0, 2.0, 2000.0]);
        assert_eq!((lines[4].name.as_str(), lines[4].max), ("web page, 10000 VMs: search", Some(90.0)));
    }

    #[test]
    fn missing_page_loads_are_an_error() {
        let error = measurements(OUTPUT, 1_000).expect_err("that size was not measured");
        assert_eq!(error.to_string(), "no page load with 1000 VMs");
    }
}

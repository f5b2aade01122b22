//! `cargo xtask bench`: measures everything for which the design has a budget, in one run and one table. Daemons,
//! command line and the load's clients come from one `dist` build. Daemons keep their data on the disk of the target folder,
//! fsync included.

mod backup;
mod boot;
mod build;
mod cells;
mod copies;
mod creates;
mod devices;
mod disks;
mod etcd;
mod failover;
mod groups;
mod growth;
mod guest;
mod idle;
mod images;
mod large_disks;
mod link;
mod load;
mod memory;
mod migration;
mod openstack;
mod part;
mod placement;
mod report;
mod repository;
mod screen;
mod site_files;
mod sites;
mod stages;
mod storage_file;
mod tls;
mod usage;
mod usb;
mod web;
mod writes;

use std::env;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, ensure};
use clap::{Args, ValueEnum};

use self::build::{Build, XTASK};
use self::part::{Extent, Part};
use self::report::Report;
use self::stages::Stages;
use crate::dev_cluster::DevCluster;
use crate::workspace::Programs;
use crate::{interrupt, process};

/// Marks the second start of this program, so that a debug build in `--programs` does not start itself again.
const RESTARTED: &str = "HOLM_BENCH_RESTARTED";

#[derive(Clone, Debug, Args)]
pub struct Arguments {
    /// Also write the table as JSON: a list of `{name, unit, value, p50, p99, max, note}`.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Fewer rounds: for a quick look, not for a comparison.
    #[arg(long)]
    quick: bool,
    /// Run only these parts, separated by commas.
    #[arg(long, value_name = "PARTS", value_delimiter = ',')]
    only: Vec<Part>,
    /// Use `holm` and `holmd` of this folder, and the other programs and examples that it has, instead of building them.
    #[arg(long, value_name = "FOLDER")]
    programs: Option<PathBuf>,
    /// Compare `writes`, `idle`, `link` and `devices` with `holm` and `holmd` of this folder, such as an earlier release.
    #[arg(long, value_name = "FOLDER")]
    baseline: Option<PathBuf>,
    /// Measure the screen with this PNG file, instead of the installer in the manual.
    #[arg(long, value_name = "FILE")]
    picture: Option<PathBuf>,
}

/// Runs the benchmarks and prints the table.
///
/// # Errors
/// When the build or a part fails.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let baseline = arguments.baseline.as_deref().map(Programs::in_folder).transpose()?;
    let mut parts = arguments.only.clone();
    if parts.is_empty() {
        parts.extend(
            Part::value_variants()
                .iter()
                .filter(|part| !matches!(part, Part::Copies | Part::Usb | Part::Guest)),
        );
    }
    // An unoptimised client would measure itself, which only a quick look at given programs accepts.
    let is_quick_look = arguments.quick && arguments.programs.is_some();
    let restarts = cfg!(debug_assertions) && !is_quick_look && env::var_os(RESTARTED).is_none();
    let mut targets: Vec<_> = parts.iter().flat_map(|part| part.targets()).copied().collect();
    targets.extend(restarts.then_some(XTASK));
    let build = Build::new(&targets, arguments.programs.as_deref())?;
    if restarts {
        let error = Command::new(build.path(XTASK)?).args(env::args_os().skip(1)).env(RESTARTED, "1").exec();
        return Err(error).context("cannot start the optimised `xtask`");
    }
    let (own, extent) = (env::current_exe()?, Extent::of(arguments.quick));
    let parent = own.ancestors().nth(2).context("the target folder")?;
    let stages = Stages { arguments, build: &build, baseline: baseline.as_ref(), parent, extent: &extent };
    let mut report = Report::default();
    let result = measure_each(&parts, &mut report, |part, report| stages.measure(part, report));
    if arguments.only.is_empty() {
        report.note(
            "the parts `copies`, `usb` and `guest` are measured only if `--only` names them".to_owned(),
        );
    }
    println!();
    report.print();
    if let Some(file) = &arguments.json {
        report.write_json(file)?;
    }
    result
}

/// Measures all parts, also after one has failed.
fn measure_each(
    parts: &[Part],
    report: &mut Report,
    mut measure: impl FnMut(Part, &mut Report) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut failed = Vec::new();
    for part in parts {
        interrupt::check()?;
        let name = part.name();
        eprintln!("{name}");
        if let Err(error) = measure(*part, report) {
            report.note(format!("FAILED: {name}: {error:#}"));
            failed.push(name);
        }
    }
    ensure!(failed.is_empty(), "some parts failed. To repeat them, use `--only {}`", failed.join(","));
    Ok(())
}

/// Makes a flavor and an image for VMs.
fn prepare(programs: &Programs, cluster: &DevCluster) -> anyhow::Result<PathBuf> {
    let guest = cluster.scratch().join("guest.elf");
    process::capture(Command::new(&programs.holmd).args(["test-guest", "--variant", "banner"]).arg(&guest))?;
    let flavor = ["flavor", "create", "bench", "--vcpus", "1", "--memory-mib", "16", "--disk-gib", "0"];
    process::capture(&mut cluster.holm(&flavor)?)?;
    let image = ["image", "import", "--name", "guest", "--kind", "kernel"];
    process::capture(cluster.holm(&image)?.arg(&guest))?;
    Ok(guest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_parts_run_after_a_failure() {
        let result =
            measure_each(&[Part::Writes, Part::Idle, Part::SiteFiles], &mut Report::default(), |part, _| {
                ensure!(part == Part::Idle, "no daemon");
                Ok(())
            });
        assert_eq!(
            result.unwrap_err().to_string(),
            "some parts failed. To repeat them, use `--only writes,site-files`"
        );
    }
}

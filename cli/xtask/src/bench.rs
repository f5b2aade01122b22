//! `cargo xtask bench`: measures everything for which the design has a budget, in one run and one table. Daemons,
//! command line and the load's clients are release builds; daemons keep their data on the disk of the target folder,
//! fsync included.

mod backup;
mod boot;
mod cells;
mod copies;
mod creates;
mod devices;
mod disks;
mod etcd;
mod failover;
mod groups;
mod growth;
mod idle;
mod images;
mod large_disks;
mod load;
mod memory;
mod migration;
mod openstack;
mod placement;
mod report;
mod repository;
mod screen;
mod site_files;
mod sites;
mod storage_file;
mod tls;
mod usage;
mod web;
mod writes;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context;
use clap::{Args, ValueEnum};
use report::Report;

use crate::dev_cluster::DevCluster;
use crate::process;
use crate::workspace::{self, Programs};

#[derive(Clone, Debug, Args)]
pub struct Arguments {
    /// Also write the table as JSON: a list of `{name, unit, value, p50, p99, max, note}`.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Fewer rounds: for a quick look, not for a comparison.
    #[arg(long)]
    quick: bool,
    /// Run only this part.
    #[arg(long, value_name = "PART")]
    only: Option<Part>,
    /// Measure `holm` and `holmd` of this folder, such as those of an earlier release, instead of building them.
    #[arg(long, value_name = "FOLDER")]
    programs: Option<PathBuf>,
    /// Measure the screen with this PNG file, instead of the installer in the manual.
    #[arg(long, value_name = "FILE")]
    picture: Option<PathBuf>,
}

/// Parts that may be measured alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Duration of placement decisions.
    Placement,
    /// Replicated writes, compared with etcd's.
    Writes,
    /// VMs created, placed and committed.
    Creates,
    /// The time until writes resume after the leader is killed, compared with etcd's.
    Failover,
    /// Costs of an idle cluster.
    Idle,
    /// Processor time and disk writes for the usage of 200 VMs.
    Usage,
    /// A cluster with 1,000 VMs and with 10,000, and reads compared with etcd's.
    Growth,
    /// The web page's list with 10,000 VMs in Chromium, compared with 100 VMs.
    Web,
    /// A list of 1,000 servers and a creation through the OpenStack API, compared with the REST API.
    Openstack,
    /// Backup and restore of a cluster with 10,000 VMs: time and size.
    Backup,
    /// Processor time, uploads and memory of scheduled backups, compared with restic's.
    Repository,
    /// Peak memory of backups of up to 1 TiB, with synthetic chunks. Needs no daemon.
    LargeDisks,
    /// A top with 50 cells and 500,000 VMs, beside one cell alone.
    Cells,
    /// `holm diff` of 1,000 VMs, and the plan of a rollout to 500 simulated cells.
    Sites,
    /// `holm diff` of 2,000 images, and the memory for refusing nested lists of 2 MB.
    SiteFiles,
    /// Real guests and their shims.
    Guests,
    /// Imports of images, compared with `cp` and `qemu-img convert`.
    Images,
    /// Writes, images between nodes and memory with TLS, compared with plain text.
    Tls,
    /// VMs with a disk, a seed and a network, compared with Cloud Hypervisor alone.
    Devices,
    /// Wake-ups, memory, processor time and traffic of a guest's screen.
    Screen,
    /// Snapshots and clones on XFS and ext4, compared with `cp`. Needs root.
    Disks,
    /// Disk I/O on XFS in the file of `holmd init --storage-file`, compared with the file system below it. Needs root.
    StorageFile,
    /// Security groups with 200 ports and 2,000 rules: a rule change, and throughput compared with no rules. Needs root.
    Groups,
    /// A cold migration, compared with `tar` through TLS, and the pause of a live one on XFS, which needs root.
    Migration,
    /// A replicated disk, compared with DRBD configured by hand, on the lab's emulated hosts. Needs root, and runs only
    /// if you name it.
    Copies,
}

impl Arguments {
    fn wants(&self, part: Part) -> bool {
        self.only.is_none_or(|only| only == part)
    }
}

/// Number of rounds and amounts of data.
struct Extent {
    write_time: Duration,
    creates: usize,
    batch: usize,
    boots: usize,
    kills: usize,
    /// Amount of data in an image.
    image_mib: u64,
    image_rounds: usize,
    idle_time: Duration,
    /// Numbers of VMs in a growing cluster.
    sizes: [usize; 2],
    /// Loads of the web page per number of VMs.
    page_loads: usize,
}

impl Extent {
    fn of(arguments: &Arguments) -> Self {
        if arguments.quick {
            Self {
                write_time: Duration::from_secs(2),
                creates: 20,
                batch: 500,
                boots: 3,
                kills: 2,
                image_mib: 128,
                image_rounds: 1,
                idle_time: Duration::from_secs(20),
                sizes: [200, 1_000],
                page_loads: 1,
            }
        } else {
            Self {
                write_time: Duration::from_secs(10),
                creates: 300,
                batch: 5_000,
                boots: 30,
                kills: 10,
                image_mib: 512,
                image_rounds: 5,
                idle_time: Duration::from_secs(120),
                sizes: [1_000, 10_000],
                page_loads: 5,
            }
        }
    }
}

/// Number of clients that create VMs, and of VMs in a request.
const LOADS: [(usize, usize); 3] = [(64, 1), (8, 50), (8, 100)];

/// Runs the benchmarks and prints the table.
///
/// # Errors
/// When a measurement fails.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let needs_programs = arguments.only != Some(Part::LargeDisks);
    // A quick look at given programs builds nothing.
    if needs_programs && cfg!(debug_assertions) && !(arguments.quick && arguments.programs.is_some()) {
        return run_as_release(arguments);
    }
    let mut report = Report::default();
    let mut result = Ok(());
    if needs_programs {
        let programs = workspace::released(arguments.programs.as_deref(), workspace::Profile::Dist)?;
        result = measure(&programs, arguments, &mut report);
    }
    if arguments.wants(Part::LargeDisks) {
        result = result.and_then(|()| large_disks::measure(arguments.quick, &mut report));
    }
    // Print the measurements before a failure too.
    println!();
    report.print();
    if let Some(file) = &arguments.json {
        report.write_json(file)?;
    }
    result
}

/// Runs this program again as a release build: a slow client would measure itself.
fn run_as_release(arguments: &Arguments) -> anyhow::Result<()> {
    let mut again = workspace::cargo(&["run", "--quiet", "--release", "--package", "xtask", "--", "bench"]);
    if arguments.quick {
        again.arg("--quick");
    }
    if let Some(part) = arguments.only.and_then(|part| part.to_possible_value()) {
        again.args(["--only", part.get_name()]);
    }
    if let Some(file) = &arguments.json {
        again.arg("--json").arg(std::path::absolute(file)?);
    }
    if let Some(folder) = &arguments.programs {
        again.arg("--programs").arg(std::path::absolute(folder)?);
    }
    if let Some(file) = &arguments.picture {
        again.arg("--picture").arg(std::path::absolute(file)?);
    }
    process::show(&mut again)
}

fn measure(programs: &Programs, arguments: &Arguments, report: &mut Report) -> anyhow::Result<()> {
    let extent = Extent::of(arguments);
    // The target folder, which contains this program and the ones that it built.
    let own = std::env::current_exe()?;
    let parent = own.ancestors().nth(2).context("the target folder")?;

    if arguments.wants(Part::Placement) {
        eprintln!("placement decisions");
        report.add(placement::measure(arguments.quick)?);
    }
    let (writes, creates) = (arguments.wants(Part::Writes), arguments.wants(Part::Creates));
    let kills = arguments.wants(Part::Failover);
    if writes || creates || kills {
        eprintln!("three daemons, hypervisor simulated");
        let cluster = DevCluster::up(programs, parent, 3, "simulated")?;
        report.add(memory::daemons(&cluster, "idle", "target < 50")?);
        if writes {
            writes::measure(&cluster, parent, extent.write_time, report)?;
        }
        if creates {
            measure_creates(programs, &cluster, &extent, report)?;
        }
        if kills {
            failover::measure(&cluster, parent, extent.kills, report)?;
        }
        cluster.down()?;
    }
    if arguments.wants(Part::Idle) {
        eprintln!("three daemons that nobody uses");
        let cluster = DevCluster::up(programs, parent, 3, "simulated")?;
        report.add(idle::measure(&cluster, extent.idle_time)?);
        cluster.down()?;
    }
    if arguments.wants(Part::Usage) {
        measure_usage(programs, parent, arguments, report)?;
    }
    if arguments.wants(Part::Growth) {
        eprintln!("three daemons, and more and more VMs");
        let cluster = DevCluster::up(programs, parent, 3, "simulated")?;
        growth::make_room(&cluster)?;
        prepare(programs, &cluster)?;
        growth::measure(&cluster, parent, &extent.sizes, extent.write_time, report)?;
        cluster.down()?;
    }
    if arguments.wants(Part::Web) {
        web::measure(programs, parent, extent.sizes[1], extent.page_loads, report)?;
    }
    if arguments.wants(Part::Openstack) {
        eprintln!("three daemons with 1,000 VMs, through both APIs");
        let cluster = DevCluster::up(programs, parent, 3, "simulated")?;
        growth::make_room(&cluster)?;
        prepare(programs, &cluster)?;
        report.add(openstack::measure(&cluster, extent.creates)?);
        cluster.down()?;
    }
    if arguments.wants(Part::Repository) {
        eprintln!("backups of one disk to a repository, by Holm and by restic");
        repository::measure(programs, parent, report)?;
    }
    if arguments.wants(Part::Sites) {
        eprintln!("a site file of many VMs; then a rollout to many simulated cells");
        for measure in [sites::diff, sites::plan] {
            let cluster = DevCluster::up(programs, parent, 1, "simulated")?;
            growth::make_room(&cluster)?;
            prepare(programs, &cluster)?;
            measure(&cluster, report)?;
            cluster.down()?;
        }
    }
    if arguments.wants(Part::SiteFiles) {
        eprintln!("one daemon, large site files");
        site_files::measure(programs, parent, report)?;
    }
    if arguments.wants(Part::Backup) {
        eprintln!("one daemon with many VMs, and its backup");
        let cluster = DevCluster::up(programs, parent, 1, "simulated")?;
        growth::make_room(&cluster)?;
        prepare(programs, &cluster)?;
        backup::measure(programs, &cluster, extent.sizes[1], report)?;
        cluster.down()?;
    }
    if arguments.wants(Part::Cells) {
        eprintln!("a top with many cells, from real state machines; then a top and a cell, one daemon each");
        cells::at_scale(programs, parent, arguments.quick, report)?;
        let [top, cell] = [
            DevCluster::up(programs, parent, 1, "simulated")?,
            DevCluster::up(programs, parent, 1, "simulated")?,
        ];
        for cluster in [&top, &cell] {
            cluster.reconfigure(&[("cpu_allocation_ratio", "1000.0"), ("ram_allocation_ratio", "1000.0")])?;
            prepare(programs, cluster)?;
        }
        cells::creates(&top, &cell, extent.batch / 5, report)?;
        top.down()?;
        cell.down()?;
    }
    if arguments.wants(Part::Images) {
        eprintln!("one daemon, images");
        let cluster = DevCluster::up(programs, parent, 1, "simulated")?;
        images::measure(&cluster, extent.image_mib, extent.image_rounds, report)?;
        cluster.down()?;
    }
    if arguments.wants(Part::Tls) {
        measure_tls(programs, parent, &extent, report)?;
    }
    if arguments.wants(Part::Disks) {
        let hypervisor = if real_guests().is_ok() { "cloud-hypervisor" } else { "simulated" };
        disks::measure(programs, parent, hypervisor, report)?;
    }
    if arguments.wants(Part::StorageFile) {
        storage_file::measure(programs, parent, report)?;
    }
    if arguments.wants(Part::Groups) {
        eprintln!("one node in a network namespace, security groups");
        groups::measure(arguments.programs.as_deref(), arguments.quick, report)?;
    }
    if arguments.wants(Part::Screen) {
        eprintln!("the process of one screen, with and without a viewer");
        screen::measure(programs, arguments.picture.as_deref(), extent.idle_time / 4, report)?;
    }
    if arguments.wants(Part::Migration) {
        migration::measure(programs, parent, arguments.quick, report)?;
    }
    if arguments.only == Some(Part::Copies) {
        eprintln!("two emulated hosts and a witness, DRBD, hypervisor simulated");
        report.add(copies::measure(programs, arguments.quick)?);
    } else if arguments.only.is_none() {
        report.note("replicated disks are measured only with `--only copies`".to_owned());
    }
    if !arguments.wants(Part::Guests) && !arguments.wants(Part::Devices) {
        return Ok(());
    }
    if let Err(reason) = real_guests() {
        report.note(format!("no real guests, so neither boot times nor shims: {reason:#}"));
        return Ok(());
    }
    if arguments.wants(Part::Guests) {
        measure_guests(programs, parent, &extent, report)?;
    }
    if arguments.wants(Part::Devices) {
        eprintln!("one daemon, Cloud Hypervisor, networks");
        report.add(devices::measure(programs, parent, extent.boots)?);
    }
    Ok(())
}

fn measure_creates(
    programs: &Programs,
    cluster: &DevCluster,
    extent: &Extent,
    report: &mut Report,
) -> anyhow::Result<()> {
    // Room for all VMs of a batch: no guest runs, so the host's own size is no limit.
    cluster.reconfigure(&[("cpu_allocation_ratio", "1000.0"), ("ram_allocation_ratio", "1000.0")])?;
    prepare(programs, cluster)?;
    report.add(creates::one_by_one(cluster, extent.creates)?);
    for (clients, count) in LOADS {
        report.add(creates::batch(cluster, creates::Load { clients, count }, extent.batch, "placed")?);
    }
    report.add(memory::daemons(cluster, "after the load", "the log's cache and the window included")?);
    Ok(())
}

/// Measures the same on two clusters in turn, so that both meet the machine in the same state.
fn measure_tls(
    programs: &Programs,
    parent: &Path,
    extent: &Extent,
    report: &mut Report,
) -> anyhow::Result<()> {
    eprintln!("an open cluster and a closed one, three daemons each");
    let plain = DevCluster::up(programs, parent, 3, "simulated")?;
    let mut encrypted = DevCluster::up(programs, parent, 3, "simulated")?;
    tls::close(&mut encrypted)?;
    let work =
        tls::Work { rounds: extent.image_rounds, write_time: extent.write_time, image_mib: extent.image_mib };
    tls::measure(&plain, &encrypted, work, report)?;
    plain.down()?;
    encrypted.down()
}

fn measure_usage(
    programs: &Programs,
    parent: &Path,
    arguments: &Arguments,
    report: &mut Report,
) -> anyhow::Result<()> {
    eprintln!("the usage history, with a simulated clock");
    usage::history(arguments.programs.as_deref(), parent, arguments.quick, report)?;
    if let Err(reason) = real_guests() {
        report.note(format!("no real guests, so the cost of collecting usage is unknown: {reason:#}"));
        return Ok(());
    }
    eprintln!("one daemon, Cloud Hypervisor, 200 guests");
    let cluster = DevCluster::up(programs, parent, 1, "cloud-hypervisor")?;
    growth::make_room(&cluster)?;
    prepare(programs, &cluster)?;
    report.add(usage::collection(&cluster, Extent::of(arguments).idle_time)?);
    cluster.down()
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

fn measure_guests(
    programs: &Programs,
    parent: &Path,
    extent: &Extent,
    report: &mut Report,
) -> anyhow::Result<()> {
    eprintln!("three daemons, Cloud Hypervisor");
    let cluster = DevCluster::up(programs, parent, 3, "cloud-hypervisor")?;
    let guest = prepare(programs, &cluster)?;
    report.add(boot::bare(&guest, extent.boots)?);
    report.add(boot::holm(&cluster, extent.boots)?);
    for n in 0..3 {
        let name = format!("resident-{n}");
        process::capture(
            &mut cluster.holm(&["vm", "create", &name, "--flavor", "bench", "--image", "guest"])?,
        )?;
    }
    report.add(memory::shims(&cluster)?);
    cluster.down()
}

/// Fails if no real guests can run here.
fn real_guests() -> anyhow::Result<()> {
    process::capture(Command::new("cloud-hypervisor").arg("--version"))?;
    fs::OpenOptions::new().read(true).write(true).open("/dev/kvm").context("cannot open /dev/kvm")?;
    Ok(())
}

//! Starts the clusters that each part needs, and runs its measurements.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Context;

use super::build::{self, Build};
use super::part::{Extent, Part};
use super::report::Report;
use super::{
    Arguments, backup, boot, cells, copies, creates, devices, disks, failover, groups, growth, guest, idle,
    images, large_disks, link, memory, migration, openstack, placement, prepare, repository, screen,
    site_files, sites, storage_file, tls, usage, usb, web, writes,
};
use crate::dev_cluster::DevCluster;
use crate::process;
use crate::workspace::Programs;

/// Number of clients that create VMs, and of VMs in a request.
const LOADS: [(usize, usize); 3] = [(64, 1), (8, 50), (8, 100)];

/// The inputs of all parts.
pub struct Stages<'a> {
    pub arguments: &'a Arguments,
    pub build: &'a Build,
    pub baseline: Option<&'a Programs>,
    /// The folder for the data of the daemons.
    pub parent: &'a Path,
    pub extent: &'a Extent,
}

impl Stages<'_> {
    /// Measures one part.
    ///
    /// # Errors
    /// When a measurement fails.
    pub fn measure(&self, part: Part, report: &mut Report) -> anyhow::Result<()> {
        let Self { arguments, build, baseline, parent, extent } = *self;
        let (programs, quick) = (build.programs(), arguments.quick);
        if matches!(part, Part::Guests | Part::Devices)
            && let Err(reason) = real_guests()
        {
            report.note(format!("`{}` is not measured without real guests: {reason:#}", part.name()));
            return Ok(());
        }
        match part {
            Part::Placement => report.add(placement::measure(build.path(build::PLACEMENT)?, quick)?),
            Part::Writes => self.on_cluster(3, |cluster| {
                report.add(memory::daemons(cluster, "idle", "target < 50")?);
                writes::measure(&programs?, cluster, baseline, parent, extent.write_time, report)
            })?,
            Part::Creates => self.on_cluster(3, |it| measure_creates(&programs?, it, extent, report))?,
            Part::Failover => self.on_cluster(3, |it| failover::measure(it, parent, extent.kills, report))?,
            Part::Idle => {
                idle::measure(
                    &programs?,
                    baseline,
                    parent,
                    extent.idle_time / 2,
                    real_guests().is_ok(),
                    report,
                )?;
            }
            Part::Link => link::measure(&programs?, baseline, parent, report)?,
            Part::Usage => self.usage(&programs?, report)?,
            Part::Growth => self.on_large_cluster(3, |cluster| {
                growth::measure(cluster, parent, &extent.sizes, extent.write_time, report)
            })?,
            Part::Web => web::measure(&programs?, parent, extent.sizes[1], extent.page_loads, report)?,
            Part::Openstack => {
                report.add(self.on_large_cluster(3, |cluster| openstack::measure(cluster, extent.creates))?);
            }
            Part::Backup => {
                self.on_large_cluster(1, |it| backup::measure(&programs?, it, extent.sizes[1], report))?;
            }
            Part::Repository => repository::measure(&programs?, parent, report)?,
            Part::LargeDisks => large_disks::measure(build.path(build::LARGE_DISKS)?, quick, report)?,
            Part::Cells => self.cells(&programs?, report)?,
            Part::Sites => {
                self.on_large_cluster(1, |cluster| sites::diff(cluster, report))?;
                self.on_large_cluster(1, |cluster| sites::plan(cluster, report))?;
            }
            Part::SiteFiles => site_files::measure(&programs?, parent, report)?,
            Part::Guests => measure_guests(&programs?, parent, extent, report)?,
            Part::Images => {
                self.on_cluster(1, |it| images::measure(it, extent.image_mib, extent.image_rounds, report))?;
            }
            Part::Tls => measure_tls(&programs?, parent, extent, report)?,
            Part::Devices => report.add(devices::measure(&programs?, baseline, parent, extent.boots)?),
            Part::Screen => {
                screen::measure(&programs?, arguments.picture.as_deref(), extent.idle_time / 4, report)?;
            }
            Part::Disks => {
                let hypervisor = if real_guests().is_ok() { "cloud-hypervisor" } else { "simulated" };
                disks::measure(&programs?, parent, hypervisor, report)?;
            }
            Part::StorageFile => storage_file::measure(&programs?, parent, report)?,
            Part::Groups => groups::measure(build.path(build::GROUPS)?, quick, report)?,
            Part::Migration => {
                migration::measure(&programs?, build.path(build::STAND_IN)?, parent, quick, report)?;
            }
            Part::Copies => report.add(copies::measure(&programs?, quick)?),
            Part::Usb => report.add(usb::measure(&programs?, quick)?),
            Part::Guest => guest::measure(&programs?, !runs_linux_guests(), quick, report)?,
        }
        Ok(())
    }

    /// Runs `work` on a new cluster with the simulated hypervisor.
    fn on_cluster<T>(
        &self,
        nodes: u16,
        work: impl FnOnce(&DevCluster) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let cluster = DevCluster::up(&self.build.programs()?, self.parent, nodes, "simulated")?;
        let result = work(&cluster)?;
        cluster.down()?;
        Ok(result)
    }

    /// Runs `work` on a new cluster with a flavor, an image and capacity for many VMs.
    fn on_large_cluster<T>(
        &self,
        nodes: u16,
        work: impl FnOnce(&DevCluster) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        self.on_cluster(nodes, |cluster| {
            growth::make_room(cluster)?;
            prepare(&self.build.programs()?, cluster)?;
            let result = work(cluster);
            // Running daemons would first delete thousands of simulated VMs. The work may already have stopped one.
            for node in cluster.nodes()? {
                drop(cluster.kill(&node));
            }
            result
        })
    }

    fn cells(&self, programs: &Programs, report: &mut Report) -> anyhow::Result<()> {
        let Self { arguments, build, parent, extent, .. } = *self;
        cells::at_scale(programs, build.path(build::SIMULATION)?, parent, arguments.quick, report)?;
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
        cell.down()
    }

    fn usage(&self, programs: &Programs, report: &mut Report) -> anyhow::Result<()> {
        let Self { arguments, build, parent, extent, .. } = *self;
        eprintln!("the usage history, with a simulated clock");
        usage::history(build.path(build::USAGE)?, parent, arguments.quick, report)?;
        if let Err(reason) = real_guests() {
            report.note(format!("no real guests, so the cost of collecting usage is unknown: {reason:#}"));
            return Ok(());
        }
        eprintln!("one daemon, Cloud Hypervisor, 200 guests");
        let cluster = DevCluster::up(programs, parent, 1, "cloud-hypervisor")?;
        growth::make_room(&cluster)?;
        prepare(programs, &cluster)?;
        report.add(usage::collection(&cluster, extent.idle_time)?);
        cluster.down()
    }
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

/// A KVM without the processor's virtualisation, such as PVM, runs the test guest but no ordinary Linux kernel.
fn runs_linux_guests() -> bool {
    let processor = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    real_guests().is_ok() && processor.split_whitespace().any(|flag| ["vmx", "svm"].contains(&flag))
}

/// Fails if no real guests can run here.
fn real_guests() -> anyhow::Result<()> {
    process::capture(Command::new("cloud-hypervisor").arg("--version"))?;
    fs::OpenOptions::new().read(true).write(true).open("/dev/kvm").context("cannot open /dev/kvm")?;
    Ok(())
}

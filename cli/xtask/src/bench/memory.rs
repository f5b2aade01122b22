//! Memory of daemons, shims and VMMs, as the kernel counts it.

use anyhow::Context;
use holm_harness::process::of_folder;

use super::report::{Measurement, Sample};
use crate::dev_cluster::DevCluster;

/// Resident and private memory, in MiB.
struct Memory {
    resident: f64,
    private: f64,
}

/// Measures the memory of the daemons.
///
/// # Errors
/// When the kernel's numbers cannot be read.
pub fn daemons(cluster: &DevCluster, state: &str, target: &str) -> anyhow::Result<Vec<Measurement>> {
    let memory = cluster
        .nodes()?
        .iter()
        .map(|node| memory_of(node.process.pid))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let resident = memory.iter().map(|memory| memory.resident).collect();
    let private: Vec<f64> = memory.iter().map(|memory| memory.private).collect();
    let note = format!("{target}; private {:.1} at most", private.iter().copied().fold(0.0, f64::max));
    let sample = Sample::new(resident).context("no daemons")?;
    Ok(vec![Measurement::spread(&format!("daemon memory, {state}"), "MiB RSS", &sample, &note)])
}

/// Measures the memory of the shims and VMMs of all running VMs.
///
/// # Errors
/// When there is none.
pub fn shims(cluster: &DevCluster) -> anyhow::Result<Vec<Measurement>> {
    let processes = of_folder(cluster.scratch());
    let private = |wanted: &dyn Fn(&str) -> bool| -> anyhow::Result<Sample> {
        let of = processes.iter().filter(|process| wanted(&process.command));
        let memory = of.map(|process| Ok(memory_of(process.pid)?.private)).collect::<anyhow::Result<_>>()?;
        Sample::new(memory).context("no such process")
    };
    let is_shim = |command: &str| command.contains("shim --dir");
    let shims = private(&is_shim)?;
    // A shim with a lease locks all of these pages, which the shims of a host share.
    let shim = processes.iter().find(|process| is_shim(&process.command)).context("no shim runs")?;
    let program = procfs::process::Process::new(shim.pid)?.status()?;
    let locked_kib = program.vmexe.unwrap_or(0) + program.vmlib.unwrap_or(0);
    let vmms = private(&|command| {
        command.split(' ').next().is_some_and(|program| program.ends_with("cloud-hypervisor"))
    })?;
    Ok(vec![
        Measurement::spread("shim memory", "MiB private", &shims, "target < 3"),
        Measurement::number("code that the shims lock together", "MiB", locked_kib as f64 / 1024.0, ""),
        Measurement::spread("VMM memory, guest included", "MiB private", &vmms, "Cloud Hypervisor's own"),
    ])
}

/// Resident memory of a process, in MiB.
///
/// # Errors
/// When it has ended.
pub fn resident(pid: i32) -> anyhow::Result<f64> {
    Ok(memory_of(pid)?.resident)
}

fn memory_of(pid: i32) -> anyhow::Result<Memory> {
    let process = procfs::process::Process::new(pid).with_context(|| format!("process {pid} has ended"))?;
    let rollup = process.smaps_rollup().context("the kernel does not tell the memory of a process")?;
    let counts = rollup.memory_map_rollup.0.into_iter().next().context("no memory")?.extension.map;
    let mib = |field: &str| counts.get(field).map_or(0.0, |bytes| *bytes as f64 / f64::from(1 << 20));
    Ok(Memory { resident: mib("Rss"), private: mib("Private_Clean") + mib("Private_Dirty") })
}

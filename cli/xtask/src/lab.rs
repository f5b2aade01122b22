//! `cargo xtask lab`: real guests under a real `holmd`, in an emulated host, on machines without virtualisation.
//!
//! The host is a Debian on QEMU's emulation of a CPU that supports virtualisation, so that Cloud Hypervisor runs in it.
//! Host and guest image are made once, by the scripts in `cli/xtask/lab/`, and kept in a folder outside the repository;
//! each run starts from fresh copies and keeps nothing.

mod browser;
mod machine;
mod needs;
mod site;
mod stick;
mod store;
mod tools;

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, bail};
use clap::{Args, ValueEnum};

use crate::workspace::{self, Programs};
use machine::{Hardware, Job};
use needs::Needs;
use store::{Part, Store};

/// The proof that runs without Holm, to show whether the lab itself works.
const WITHOUT_HOLM: &str = "hypervisor";
/// Factor by which a machine's clock is slower than ours: see `slowclock.c`.
const SLOWNESS: u32 = 4;
const MEMORY_MIB: u32 = 6144;

#[derive(Debug, Args)]
pub struct Arguments {
    /// The script to run as root in the emulated host: `cloud-image`, `changes`, `scheduled-backup`, `rollout`, `failed-pause`, `vlan`, `migrate`,
    /// `migrate-upgraded`, `maintenance`, `rolling-reboot`, `readiness`, `release`, `remote-repair`, `spare`, `copies`, `copies-encrypted`, `rollout-copies`, `networks`, `networks-encrypted`, `isolation`, `no-kvm`,
    /// `kernels`, `kernels-copies`, `stick`, `stick-site`, `usb`, `usb-copies`, `limits`, `snapshot-copies`,
    /// `bios-disk`, `iso`, `screen`, `screen-iso`, `screen-installer`, `netboot`, `guest-agent`, `failing-disk`, `power-failure`, `security-groups`, `tap-down`, `dev-download`, `systemd`, `package`, `upgrade`, `install`, `address-width`, `old-kernel`, `hypervisor`, or your own bash script.
    ///
    /// `cloud-image` imports Debian's cloud image into a cluster of one node, logs in to its VM, and backs it up and
    /// restores it. `hypervisor` boots the same image without Holm, to check that the lab itself works.
    /// cli/xtask/lab/README.md describes the others.
    #[arg(default_value = "cloud-image")]
    script: String,
    /// Arguments for the script.
    #[arg(last = true)]
    arguments: Vec<String>,
    /// The guest image, which the script finds at /images/debian.qcow2.
    #[arg(long, value_enum, default_value_t = Image::Fast)]
    image: Image,
    /// A file to copy into the script's working directory. Can be repeated.
    #[arg(long = "file", value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Directory for the files that the script leaves in /lab/out.
    #[arg(long, value_name = "FOLDER")]
    out: Option<PathBuf>,
    /// Use `holm` and `holmd` from this directory instead of building them.
    #[arg(long, value_name = "FOLDER")]
    programs: Option<PathBuf>,
    /// Memory of each emulated host.
    #[arg(long, value_name = "MIB", default_value_t = MEMORY_MIB)]
    memory_mib: u32,
    /// Factor by which the clocks of the emulated hosts are slower than real time. Raise it for unoptimised programs or
    /// on a busy machine. The default is 4, or 1 for a script that needs `real-time`.
    #[arg(long, value_name = "FACTOR", value_parser = clap::value_parser!(u32).range(1..=100))]
    slowness: Option<u32>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Image {
    /// Debian's cloud image, changed to boot faster.
    Fast,
    /// An image similar to Debian's cloud image.
    Debian,
}

/// Runs a script in the emulated host.
///
/// # Errors
/// When this machine lacks a program, the host or image cannot be made, or the script fails.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let start = Instant::now();
    let script = script(&arguments.script)?;
    let needs = Needs::read(&script)?;
    let hypervisor = tools::check()?;
    let store = Store::open()?;
    println!(
        "An emulated host is slow. A complete test takes 10 to 30 minutes and keeps one CPU busy.\nThe \
         first run also builds the host and guest images, which takes a few minutes each.\nThey are cached \
         in {}. Set HOLM_LAB to use another directory.",
        store.folder().display()
    );

    let mut programs = vec![hypervisor];
    if arguments.script != WITHOUT_HOLM {
        if arguments.programs.is_none() {
            step("Building holmd and holm");
        }
        programs
            .extend(workspace::released(arguments.programs.as_deref(), workspace::Profile::Release)?.all());
    }
    let image = store.part(match arguments.image {
        _ if needs.busybox => Part::Busybox,
        _ if needs.installed => Part::Installed,
        _ if needs.cds => Part::Cds,
        _ if needs.fio => Part::Fio,
        Image::Fast => Part::Fast,
        Image::Debian => Part::Debian,
    })?;

    let job = Job {
        script: &script,
        needs,
        arguments: &arguments.arguments,
        programs: &programs,
        files: &arguments.files,
        out: arguments.out.as_deref(),
    };
    let slowness = arguments.slowness.unwrap_or(if needs.real_time { 1 } else { SLOWNESS });
    if needs.stick {
        step(&format!("Running {}", script.display()));
        stick::run(&job, &image, arguments.memory_mib, slowness, store.folder())?;
    } else {
        let host = store.part(if needs.old_kernel { Part::OldHost } else { Part::Host })?;
        let uefi = needs.uefi.then(|| store.part(Part::Uefi)).transpose()?;
        step(&format!("Starting the emulated host, which runs {}", script.display()));
        let hardware = Hardware {
            host: &host,
            uefi: uefi.as_deref(),
            images: &image,
            memory_mib: arguments.memory_mib,
            slowness,
        };
        machine::run(&job, &hardware, store.folder())?;
    }
    println!("\nlab: passed in {} min", start.elapsed().as_secs().div_ceil(60));
    Ok(())
}

/// Runs a script of `lab/benchmarks/` with the given programs, and copies the files that it leaves to `out`.
///
/// # Errors
/// As for [`run`].
pub fn benchmark(name: &str, arguments: &[String], programs: &Programs, out: &Path) -> anyhow::Result<()> {
    run_benchmark(name, arguments, programs, out, |job, images, store| {
        let host = store.part(Part::Host)?;
        let hardware =
            Hardware { host: &host, uefi: None, images, memory_mib: MEMORY_MIB, slowness: SLOWNESS };
        machine::run(job, &hardware, store.folder())
    })
}

/// As [`benchmark`], but in namespaces on this machine instead of an emulated host.
///
/// # Errors
/// As for [`run`].
pub fn benchmark_with_kvm(
    name: &str,
    arguments: &[String],
    programs: &Programs,
    out: &Path,
) -> anyhow::Result<()> {
    run_benchmark(name, arguments, programs, out, |job, images, store| {
        stick::run(job, images, MEMORY_MIB, 1, store.folder())
    })
}

fn run_benchmark(
    name: &str,
    arguments: &[String],
    programs: &Programs,
    out: &Path,
    run: impl FnOnce(&Job, &Path, &Store) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let script = scripts().join("benchmarks").join(name).with_extension("sh");
    let programs = [vec![tools::check()?], programs.all()].concat();
    let store = Store::open()?;
    let needs = Needs::read(&script)?;
    let images = store.part(match needs {
        Needs { cds: true, .. } => Part::Cds,
        Needs { fio: true, .. } => Part::Fio,
        _ => Part::Busybox,
    })?;
    let job = Job { script: &script, needs, arguments, programs: &programs, files: &[], out: Some(out) };
    run(&job, &images, &store)
}

fn step(what: &str) {
    println!("\n== {what}");
}

/// The folder of the lab's scripts.
fn scripts() -> PathBuf {
    workspace::root().join("cli/xtask/lab")
}

/// The names of the lab's own proofs.
fn proofs() -> anyhow::Result<Vec<String>> {
    let files = std::fs::read_dir(scripts().join("proofs")).context("cannot list the lab's tests")?;
    let name = |file: std::fs::DirEntry| Some(file.path().file_stem()?.to_string_lossy().into_owned());
    let mut names: Vec<_> = files.flatten().filter_map(name).collect();
    names.sort();
    Ok(names)
}

/// One of the lab's own proofs by its name, or a file.
fn script(name: &str) -> anyhow::Result<PathBuf> {
    let own = scripts().join("proofs").join(name).with_extension("sh");
    if !name.contains('/') && own.is_file() {
        return Ok(own);
    }
    if !Path::new(name).is_file() {
        bail!("{name} is neither a file nor one of the lab's tests. Use one of {}", proofs()?.join(", "));
    }
    std::fs::canonicalize(name).with_context(|| format!("cannot find {name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proof_is_found_by_its_name_and_other_scripts_by_their_path() {
        let own = script("hypervisor").expect("a proof of the lab");
        assert!(own.ends_with("cli/xtask/lab/proofs/hypervisor.sh"), "{}", own.display());
        for proof in proofs().expect("they are listed") {
            Needs::read(&script(&proof).expect("a proof")).expect("the lab has what it needs");
        }
        assert_eq!(script("/bin/sh").expect("a file"), std::fs::canonicalize("/bin/sh").expect("a file"));
        let error = script("hypervisr").expect_err("no such proof");
        assert_eq!(
            error.to_string(),
            "hypervisr is neither a file nor one of the lab's tests. Use one of address-width, bios-disk, changes, cloud-image, copies, copies-encrypted, dev-download, failed-pause, failing-disk, full-disk, guest-agent, host-files, hypervisor, install, iso, isolation, kernels, kernels-copies, limits, maintenance, migrate, migrate-data, migrate-upgraded, netboot, networks, networks-encrypted, new-subnet, no-kvm, old-kernel, openstack, package, password, power-failure, readiness, release, remote-repair, rolling-reboot, rollout, rollout-copies, scheduled-backup, screen, screen-installer, screen-iso, security-groups, snapshot-copies, spare, stick, stick-site, stick-upgrade, systemd, tap-down, trash, trial-return, upgrade, usb, usb-copies, vlan, web-console"
        );
    }
}

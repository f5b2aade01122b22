//! `holmd check-release`: the checks of a new release while the old daemon still runs.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, ensure};
use holm_model::version::CLUSTER_VERSION;
use holm_node_agent::guest_test;
use holm_node_base::config::{Config, HypervisorConfig};
use holm_node_base::host::hypervisor::{shim_command, vmm_users};
use holm_release::{Installation, archive, launch};
use holm_vmm::cloud_hypervisor::boot_test::{BootTest, Payload};
use holm_vmm::cloud_hypervisor::{detect, firmware, program_outside_releases};

use crate::cli::CheckRelease;

pub fn run(args: &CheckRelease) -> Result<()> {
    check_cluster_version(args.cluster_version)?;
    check_cli()?;
    let config = Config::read(&args.data_dir)?;
    // The running daemon has passed the check of an open cluster, perhaps with an option.
    config.check(true)?;
    match args.boot_guest {
        true => boot_guest(Some(&config.hypervisor), &args.data_dir, args.allow_downgrade).map(drop),
        false => Ok(()),
    }
}

/// The host's `holm` will execute that of this release, so a broken one would also prevent a downgrade.
pub fn check_cli() -> Result<()> {
    let Some(release) = launch::executed_release() else { return Ok(()) };
    let mut cli = launch::command(&Installation::any(), &release, archive::CLI, &launch::packaged());
    let status = cli.arg("--version").output().context("its `holm` cannot be executed")?.status;
    ensure!(status.success(), "its `holm --version` ended with {status}");
    Ok(())
}

pub fn check_cluster_version(version: u32) -> Result<()> {
    ensure!(
        version <= CLUSTER_VERSION,
        "it supports cluster version {CLUSTER_VERSION}, but the cluster has version {version}"
    );
    Ok(())
}

/// Boots the test guest and the firmware as the host will start VMs under this release. Returns the version of the hypervisor. A spare
/// has no settings of a `node`.
pub fn boot_guest(node: Option<&HypervisorConfig>, data_dir: &Path, allows_older: bool) -> Result<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let config = node.cloned().unwrap_or_default();
    let present = runtime.block_on(detect(config.binary.as_deref()));
    let (future_program, future_firmware) = future_files(&config)?;
    let program = match future_program {
        Some(path) => runtime.block_on(detect(Some(&path))),
        None => present.clone(),
    };
    let (program, present) = (program.map_err(|why| anyhow!(why))?, present.ok());
    if let Some(present) = &present {
        ensure!(
            allows_older || !program.is_older_than(present),
            "its Cloud Hypervisor {} is older than the host's {}, so running guests could not migrate. To install it anyway, \
             add --allow-downgrade",
            program.version,
            present.version
        );
    }
    if !program.needs_kvm() {
        return Ok(program.version);
    }
    let (shim, vmm_users) = (shim_command()?, vmm_users(&config)?);
    let boot = |binary: &Path, payload: Payload, vmm_users| {
        let test = BootTest { shim: shim.clone(), vmm_binary: binary.to_owned(), vmm_users };
        // The daemon reports only the last line.
        runtime.block_on(test.run(payload)).map_err(|why| anyhow!(why.replace('\n', " ")))
    };
    boot(&program.path, Payload::Kernel, vmm_users)?;

    let before = firmware::find(config.firmware.as_deref()).ok();
    let Some(after) = future_firmware else {
        ensure!(
            allows_older || before.is_none(),
            "it has a hypervisor but no CLOUDHV.fd, so the host would lose its firmware. To install it anyway, add --allow-downgrade"
        );
        return Ok(program.version);
    };
    if let Err(failure) = boot(&program.path, Payload::Firmware(after.clone()), vmm_users) {
        // The release is not the cause if the node already has this firmware, and cannot boot it even without this release's
        // confinement. The daemon reports that.
        let was_broken = before.zip(present).is_some_and(|(before, present)| {
            node.is_some()
                && has_same_bytes(&before, &after)
                && !guest_test::has_passed(data_dir, &before)
                && boot(&present.path, Payload::Firmware(before), None).is_err()
        });
        if !was_broken {
            return Err(failure);
        }
        boot(&program.path, Payload::BuiltInFirmware, vmm_users)?;
    }
    Ok(program.version)
}

/// The hypervisor, if this release changes it, and the firmware. A release replaces both together, also when it returns to earlier ones.
fn future_files(config: &HypervisorConfig) -> Result<(Option<PathBuf>, Option<PathBuf>)> {
    let installation = Installation::any();
    let source = match launch::executed_release() {
        Some(release)
            if own_file(archive::HYPERVISOR).is_some()
                || installation.needs_earlier_hypervisor(&release)? =>
        {
            installation.source_for(&release)?
        }
        _ => {
            let given = config.firmware.clone().or_else(|| own_file(archive::FIRMWARE));
            return Ok((None, given.or_else(|| firmware::find(None).ok())));
        }
    };
    let file = |name: &str| Some(installation.file(source.as_deref()?, name)).filter(|path| path.is_file());
    let program =
        config.binary.clone().or_else(|| file(archive::HYPERVISOR)).or_else(program_outside_releases);
    ensure!(
        program.is_some(),
        "it needs the host's own Cloud Hypervisor, which is not on PATH. Install one, or use an archive that has one"
    );
    Ok((
        program,
        config.firmware.clone().or_else(|| file(archive::FIRMWARE)).or_else(firmware::outside_releases),
    ))
}

fn has_same_bytes(one: &Path, other: &Path) -> bool {
    matches!((std::fs::read(one), std::fs::read(other)), (Ok(one), Ok(other)) if one == other)
}

/// A file of this release.
pub fn own_file(name: &str) -> Option<PathBuf> {
    Some(Installation::any().file(&launch::executed_release()?, name)).filter(|path| path.is_file())
}

//! `holmd check-release`: the checks of a new release while the old daemon still runs.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, ensure};
use holm_model::version::CLUSTER_VERSION;
use holm_release::{Installation, archive, launch};
use holm_vmm::cloud_hypervisor::{bare, detect};
use holm_vmm::test_guest;

use crate::cli::CheckRelease;
use crate::config::Config;

const GUEST_MIB: u64 = 64;

pub fn run(args: &CheckRelease) -> Result<()> {
    check_cluster_version(args.cluster_version)?;
    check_cli()?;
    let config = Config::read(&args.data_dir)?;
    // The running daemon has passed the check of an open cluster, perhaps with an option.
    config.check(true)?;
    match args.boot_guest {
        true => {
            boot_guest(config.hypervisor.binary.as_deref(), &args.data_dir, args.allow_downgrade).map(drop)
        }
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

/// Boots the test guest with the hypervisor that the host will use under this release. Returns its version. `dir` gets a temporary file.
pub fn boot_guest(configured: Option<&Path>, dir: &Path, allows_older: bool) -> Result<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let present = runtime.block_on(detect(configured));
    let program = match own_file(archive::HYPERVISOR).filter(|_| configured.is_none()) {
        None => present.map_err(|why| anyhow!(why))?,
        Some(path) => {
            let own = runtime.block_on(detect(Some(&path))).map_err(|why| anyhow!(why))?;
            if let Some(present) = present.ok().filter(|present| own.is_older_than(present) && !allows_older)
            {
                anyhow::bail!(
                    "its Cloud Hypervisor {} is older than the host's {}, so running guests could not migrate. To install it anyway, \
                     add --allow-downgrade",
                    own.version,
                    present.version
                );
            }
            own
        }
    };
    if !program.needs_kvm() {
        return Ok(program.version);
    }
    let kernel = dir.join("test-guest.tmp");
    std::fs::write(&kernel, test_guest::elf(test_guest::Variant::Banner))
        .with_context(|| format!("cannot write {}", kernel.display()))?;
    let booted = bare::first_byte(&program.path, &kernel, GUEST_MIB);
    // The next check overwrites a file that stays.
    _ = std::fs::remove_file(&kernel);
    booted
        .map(|_| program.version.clone())
        .with_context(|| format!("{} cannot boot the test guest", program.path.display()))
}

/// A file of this release.
pub fn own_file(name: &str) -> Option<PathBuf> {
    Some(Installation::any().file(&launch::executed_release()?, name)).filter(|path| path.is_file())
}

//! `holmd check-release`: the checks of a new release while the old daemon still runs.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, ensure};
use holm_model::version::CLUSTER_VERSION;
use holm_node_agent::guest_test;
use holm_node_base::config::{Config, HypervisorConfig};
use holm_node_base::host::hypervisor::{folders, shim_command, vmm_users};
use holm_release::{Installation, archive, launch};
use holm_vmm::cloud_hypervisor::boot_test::{BootTest, Payload};
use holm_vmm::cloud_hypervisor::{Folders, PROGRAM_FILE, Selector, check_kvm, find_program, firmware};

use crate::cli::CheckRelease;

pub fn run(args: &CheckRelease) -> Result<()> {
    check_cluster_version(args.cluster_version)?;
    check_programs()?;
    let config = Config::read(&args.data_dir)?;
    // The running daemon has passed the check of an open cluster, perhaps with an option.
    config.check(true)?;
    match args.boot_guest {
        true => boot_guest(Some(&config.hypervisor), &args.data_dir, args.allow_downgrade).map(drop),
        false => Ok(()),
    }
}

/// The host's `holm` will execute that of this release, so a broken one would also prevent a downgrade.
/// The daemon would work without a broken shim, so no trial would notice that.
pub fn check_programs() -> Result<()> {
    let Some(release) = launch::executed_release() else { return Ok(()) };
    let installation = Installation::any();
    let shim = Some(archive::SHIM).filter(|name| installation.file(&release, name).exists());
    for name in [archive::CLI].into_iter().chain(shim) {
        let mut program = launch::command(&installation, &release, name, &launch::packaged());
        let output = program.arg("--version").output();
        let status = output.with_context(|| format!("its `{name}` cannot be executed"))?.status;
        ensure!(status.success(), "its `{name} --version` ended with {status}");
    }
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
    let (before, mut after) = (Folders { own: None, ..folders() }, future_folders()?);
    // Only an old kernel is a reason to go without the release's hypervisor. A damaged one fails the release.
    let own = after
        .own
        .as_ref()
        .map(|it| it.join(PROGRAM_FILE))
        .filter(|it| it.is_file() && config.binary.is_none());
    own.iter().try_for_each(|it| runtime.block_on(find_program(it)).map(drop)).map_err(|why| anyhow!(why))?;
    let choose = |folders: &Folders| {
        let selector = Selector::new(config.binary.as_deref(), folders.clone());
        runtime.block_on(selector.current()).and_then(|it| check_kvm(it.program))
    };
    let (program, present) = (choose(&after).map_err(|why| anyhow!(why))?, choose(&before).ok());
    if let Some(present) = &present {
        ensure!(
            allows_older || program.numbers() >= present.numbers(),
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

    if own.as_ref() == Some(&program.path) {
        after.others.retain(|it| *it != link());
    }
    let before = firmware::find_with(config.firmware.as_deref(), &before).ok();
    let Some(after) = config.firmware.clone().or_else(|| firmware::find_with(None, &after).ok()) else {
        ensure!(
            allows_older || before.is_none(),
            "it has a hypervisor but no CLOUDHV.fd, so the host would lose its firmware. Add that file to the archive"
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

fn link() -> PathBuf {
    Installation::any().dir().join(archive::HYPERVISOR_DIR)
}

/// The folders of this release once it is permanent. A release without a hypervisor can return to an earlier one.
fn future_folders() -> Result<Folders> {
    let (installation, mut folders) = (Installation::any(), folders());
    if let Some(release) = launch::executed_release()
        && installation.needs_earlier_hypervisor(&release)?
    {
        let source =
            installation.source_for(&release)?.map(|it| installation.file(&it, archive::HYPERVISOR_DIR));
        folders.others.retain(|it| *it != link());
        folders.others.extend(source);
    }
    Ok(folders)
}

fn has_same_bytes(one: &Path, other: &Path) -> bool {
    matches!((std::fs::read(one), std::fs::read(other)), (Ok(one), Ok(other)) if one == other)
}

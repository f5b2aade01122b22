//! Chooses the hypervisor driver, for the daemon and for the commands that work without it.
//!
//! `auto` uses the real driver even if that cannot start guests. That driver reports the fault, adopts running guests, and works
//! again as soon as the cause is fixed. Only development clusters, witnesses, and nodes whose VMs an earlier release has simulated
//! fall back to the simulated driver.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use holm_model::node::HypervisorKind;
use holm_model::version::Feature;
use holm_model::{NodeId, State, hypervisors};
use holm_raft::{Handle, cadence};
use holm_release::{Installation, archive, launch};
use holm_vmm::cloud_hypervisor::{
    CloudHypervisor, Folders, Settings, ShimCommand, detect, may_have_run_guests,
};
use holm_vmm::hypervisor::Hypervisor;
use holm_vmm::simulated::Simulated;
use holm_vmm::{confinement, durable};

use crate::config::{Config, HypervisorChoice, HypervisorConfig};
use crate::health::compares_hosts;

/// The file in the data directory that records that the node has used the real driver.
pub const MARKER: &str = "real-hypervisor";
/// The file in the data directory that names the hypervisor that has booted the test guest.
pub const PROOF: &str = "proven-hypervisor";
/// How long a new node waits for the cluster state, which shows whether it is a witness.
const STATE_PATIENCE: Duration = Duration::from_secs(3);
/// How often a node that simulates checks whether it still may.
const PERIOD: Duration = Duration::from_secs(1);

/// The VM directory below a data directory.
pub fn vm_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("vms")
}

/// Chooses the driver without the cluster state.
pub async fn open(config: &Config, data_dir: &Path) -> Result<Arc<dyn Hypervisor>> {
    let reason = match config.hypervisor.kind {
        HypervisorChoice::Simulated => Some("selected in the configuration".to_owned()),
        HypervisorChoice::CloudHypervisor => None,
        HypervisorChoice::Auto if was_real(data_dir) => None,
        HypervisorChoice::Auto => detect(config.hypervisor.binary.as_deref()).await.err(),
    };
    match reason {
        Some(reason) => Ok(Arc::new(Simulated::new(vm_dir(data_dir), reason)?)),
        None => real(config, data_dir),
    }
}

/// Replaces the driver from [`open`] if the cluster state forbids a simulation, and records the choice.
pub async fn confirm(
    mut driver: Arc<dyn Hypervisor>,
    config: &Config,
    data_dir: &Path,
    raft: &Handle,
) -> Result<Arc<dyn Hypervisor>> {
    if is_fallback(config, driver.as_ref()).await {
        let (me, mut states) = (raft.node_id(), raft.watch());
        // If the state arrives later, `until_outdated` corrects the choice.
        let has_joined = states.wait_for(|published| published.state.nodes.get(&me).is_some());
        drop(tokio::time::timeout(STATE_PATIENCE, has_joined).await);
        if has_to_change(raft).await {
            driver = real(config, data_dir)?;
        }
    }
    let facts = driver.facts().await;
    if facts.kind == HypervisorKind::Simulated {
        tracing::warn!(reason = facts.reason, "VMs are simulated, so no real guest runs on this node");
    } else if let Err(error) = mark(data_dir) {
        tracing::warn!(%error, "cannot record that this node uses a real hypervisor");
    }
    Ok(driver)
}

/// Returns when the daemon must restart, because it may no longer simulate.
pub async fn until_outdated(driver: &dyn Hypervisor, config: &Config, data_dir: &Path, raft: &Handle) {
    if !is_fallback(config, driver).await {
        return std::future::pending().await;
    }
    // Without the marker, the next process could simulate and restart again. The node takes no new VMs meanwhile.
    while !has_to_change(raft).await || mark(data_dir).is_err() {
        cadence::tick(PERIOD).await;
    }
    tracing::warn!("this node has no simulated VMs, so it restarts its daemon with the real hypervisor");
}

/// Whether a simulation on this node would be a fault.
pub fn expects_real_guests(config: &Config) -> bool {
    config.hypervisor.kind != HypervisorChoice::Simulated && !config.reboot.is_development
}

async fn is_fallback(config: &Config, driver: &dyn Hypervisor) -> bool {
    expects_real_guests(config) && driver.facts().await.kind == HypervisorKind::Simulated
}

/// The change is permanent, so an outdated state must not decide it.
async fn has_to_change(raft: &Handle) -> bool {
    let me = raft.node_id();
    must_be_real(&raft.state().state, me)
        && raft.read(STATE_PATIENCE).await.is_ok_and(|current| must_be_real(&current.state, me))
}

fn must_be_real(state: &State, me: NodeId) -> bool {
    let Some(node) = state.nodes.get(&me).filter(|node| !node.witness) else { return false };
    // Another driver would fail the upgrade or the reboot. After a rollback, the previous release would require KVM of a top.
    let may_roll_back = hypervisors::is_top_without_vms(state) && !state.supports(Feature::HostDefaults);
    let has_vms = state.vms_on(me).next().is_some();
    !(hypervisors::simulates(node) && (has_vms || compares_hosts(state) || may_roll_back))
}

/// Earlier releases wrote no marker, but their guests have left records.
fn was_real(data_dir: &Path) -> bool {
    data_dir.join(MARKER).try_exists().unwrap_or(true) || may_have_run_guests(&vm_dir(data_dir))
}

fn mark(data_dir: &Path) -> std::io::Result<()> {
    let path = data_dir.join(MARKER);
    if path.exists() { Ok(()) } else { durable::replace(&path, b"", 0o600, durable::Sync::Yes) }
}

/// The ids with which this host confines its VMMs, if it can.
pub fn vmm_users(config: &HypervisorConfig) -> Result<Option<confinement::UserRange>> {
    let users = config.users().map_err(anyhow::Error::msg)?;
    Ok(confinement::check().ok().map(|()| users))
}

fn real(config: &Config, data_dir: &Path) -> Result<Arc<dyn Hypervisor>> {
    let vmm_users = vmm_users(&config.hypervisor)?;
    // A daemon must start even on a failed disk.
    if vmm_users.is_some()
        && let Err(error) = confinement::reclaim_unclaimed(&vm_dir(data_dir))
    {
        tracing::warn!(%error, "cannot keep the users of VMs out of the directories of other VMs");
    }
    holm_vmm::background::enable();
    let shim = shim_command()?;
    if !shim.args.is_empty() {
        let missing = shim.exe.with_file_name(archive::SHIM);
        tracing::warn!(path = %missing.display(), "the shim is missing, damaged or of another build, so failover VMs lock all of holmd in memory");
    }
    Ok(Arc::new(CloudHypervisor::new(Settings {
        vm_dir: vm_dir(data_dir),
        run_dir: config.run_dir.clone(),
        shim,
        vmm_binary: config.hypervisor.binary.clone(),
        proof_file: Some(data_dir.join(PROOF)),
        firmware: config.hypervisor.firmware.clone(),
        screen_rom: config.hypervisor.screen_rom.clone(),
        vmm_users,
    })?))
}

/// Keeps other users out of those files of the daemon that are not private from the start. The driver protects the VMs' own.
pub fn close_files(data_dir: &Path) {
    // The history would create its directory only with its first sample.
    let usage = data_dir.join(crate::usage::DIR);
    let closed = std::fs::create_dir_all(&usage).and_then(|()| confinement::close_to_others(&usage));
    let others =
        [crate::config::FILE, "images", "web", "backup-cache", "reserve"].map(|name| data_dir.join(name));
    if let Err(error) = others.iter().map(|path| confinement::close_to_others(path)).fold(closed, Result::and)
    {
        tracing::error!(%error, "cannot make the daemon's files private");
    }
}

/// The command that starts a shim. Without `holmd-shim` of the same build beside it, this program is the shim.
pub fn shim_command() -> Result<ShimCommand> {
    let exe = std::env::current_exe().context("cannot find the path of this program")?;
    let shim = exe.with_file_name(archive::SHIM);
    let expected = format!("{} {}\n", archive::SHIM, launch::own_build());
    Ok(match Command::new(&shim).arg("--version").output().is_ok_and(|it| it.stdout == expected.as_bytes()) {
        true => ShimCommand { exe: shim, args: Vec::new() },
        false => ShimCommand { exe, args: vec!["shim".into()] },
    })
}

/// The folders with the hypervisors of this release, of the host's package and of earlier archives.
pub fn folders() -> Folders {
    let installation = Installation::any();
    let own = launch::executed_release().map(|it| installation.file(&it, archive::HYPERVISOR_DIR));
    // A tarball can have any prefix.
    let prefix = std::env::current_exe().ok().and_then(|exe| Some(exe.parent()?.parent()?.to_owned()));
    let packaged = prefix.map(|it| it.join(archive::PACKAGED_HYPERVISOR_DIR));
    Folders { own, others: packaged.into_iter().chain(installation.hypervisor_folders()).collect() }
}

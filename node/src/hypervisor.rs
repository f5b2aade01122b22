//! Chooses the hypervisor driver, for the daemon and for the commands that work without it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use holm_vmm::cloud_hypervisor::{CloudHypervisor, Settings, ShimCommand, VmmUser, detect};
use holm_vmm::hypervisor::Hypervisor;
use holm_vmm::simulated::Simulated;

use crate::config::{Config, HypervisorChoice};

/// The VM directory below a data directory.
pub fn vm_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("vms")
}

/// Chooses the driver, and logs why if it is the simulated one.
pub async fn open(config: &Config, data_dir: &Path) -> Result<Arc<dyn Hypervisor>> {
    let dir = vm_dir(data_dir);
    let settings = Settings {
        vm_dir: dir.clone(),
        run_dir: config.run_dir.clone(),
        shim: shim_command()?,
        vmm_binary: config.hypervisor.binary.clone(),
        firmware: config.hypervisor.firmware.clone(),
        vmm_user: vmm_user(),
    };
    let simulated = |reason: String| -> Result<Arc<dyn Hypervisor>> {
        tracing::warn!(reason, "VMs are simulated, so no real guest runs on this node");
        Ok(Arc::new(Simulated::new(dir.clone(), reason)?))
    };
    match config.hypervisor.kind {
        HypervisorChoice::Simulated => simulated("selected in the configuration".to_owned()),
        HypervisorChoice::CloudHypervisor => Ok(Arc::new(CloudHypervisor::new(settings)?)),
        HypervisorChoice::Auto => match detect(settings.vmm_binary.as_deref()).await {
            Ok(_) => Ok(Arc::new(CloudHypervisor::new(settings)?)),
            Err(reason) => simulated(reason),
        },
    }
}

/// The user that VMMs run as; without one, the daemon's own.
pub fn vmm_user() -> Option<VmmUser> {
    None
}

/// The command that starts a shim: this very binary, since daemon and shim are one program.
fn shim_command() -> Result<ShimCommand> {
    let exe = std::env::current_exe().context("cannot find the path of this program")?;
    Ok(ShimCommand { exe, args: vec!["shim".into()] })
}

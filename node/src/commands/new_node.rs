//! The steps that `holmd init` and `holmd join` share.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use holm_raft::Identity;

use crate::cli::Node;
use crate::config::{
    Config, CpuConfig, DEFAULT_DATA_DIR, HypervisorConfig, InventoryConfig, Listen, LogConfig,
    NetworksConfig, WebConfig,
};

/// The command that starts the daemon. The systemd units know the default data directory only.
pub fn run_command(data_dir: &Path) -> String {
    if data_dir == Path::new(DEFAULT_DATA_DIR) {
        return "systemctl enable --now holmd holm-guests   (without systemd: holmd run)".to_owned();
    }
    format!("holmd run --data-dir {}", data_dir.display())
}

/// The settings of a new node.
pub fn config(node: &mut Node) -> Result<Config> {
    node.data_dir = absolute(&node.data_dir)?;
    let name = match &node.name {
        Some(name) => name.clone(),
        None => host_name()?,
    };
    Ok(Config {
        name,
        peer: Listen { listen: node.peer_listen, advertise: node.peer_advertise.clone() },
        api: Listen { listen: node.api_listen, advertise: node.api_advertise.clone() },
        run_dir: absolute(&node.run_dir)?,
        insecure: node.insecure,
        hypervisor: HypervisorConfig::default(),
        inventory: InventoryConfig::default(),
        cpu: CpuConfig::default(),
        pci: Vec::new(),
        networks: NetworksConfig::default(),
        web: WebConfig::default(),
        log: LogConfig::default(),
    })
}

/// Checks the settings and makes the directory; nothing else is changed yet.
pub fn prepare(data_dir: &Path, config: &Config, is_closed: bool) -> Result<()> {
    config.check(is_closed)?;
    if Identity::exists(data_dir) && !holm_raft::join::is_under_way(data_dir) {
        bail!(
            "{} holds a node already, which `systemctl start holmd` starts; to make this host a new node, remove it from the \
             cluster first, and then run `holmd reset`",
            data_dir.display()
        );
    }
    std::fs::create_dir_all(data_dir).with_context(|| format!("cannot make {}", data_dir.display()))?;
    Ok(())
}

/// Makes a path absolute, because processes with another working directory read it from the configuration.
fn absolute(path: &Path) -> Result<PathBuf> {
    std::path::absolute(path).with_context(|| format!("{} is not a usable path", path.display()))
}

fn host_name() -> Result<String> {
    let name = nix::unistd::gethostname().context("cannot read the host's name")?;
    let name = name.to_string_lossy().into_owned();
    Ok(name.split('.').next().unwrap_or_default().to_owned())
}

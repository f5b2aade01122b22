//! The steps that `holmd init` and `holmd join` share.

mod host;
pub mod settings;

use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use holm_node_base::config::{Config, DEFAULT_DATA_DIR, Listen};
use holm_raft::join::Members;
use holm_raft::{ClusterHypervisor, Identity};
use holm_release::Installation;

use super::output::print;
use super::{install_hypervisor, units, vm_storage};
use crate::cli::Node;

/// Starts the daemon if `--start` was given. Then prints the text that `summary` makes from the next command to run.
pub fn finish(node: &Node, summary: &dyn Fn(&str) -> String) -> Result<()> {
    let started = if node.start { units::start() } else { Ok(()) };
    if node.prepare_host {
        host::enable_watchdog(Installation::any().root(), &node.run_dir, node.start && started.is_ok());
    }
    let next = if node.start && started.is_ok() {
        "holm check".to_owned()
    } else if node.data_dir == Path::new(DEFAULT_DATA_DIR) {
        "systemctl enable --now holmd holm-guests   (without systemd: holmd run)".to_owned()
    } else {
        format!("holmd run --data-dir {}", node.data_dir.display())
    };
    print(&summary(&next));
    started
}

/// The settings of a new node.
pub fn config(node: &mut Node) -> Result<Config> {
    node.data_dir = absolute(&node.data_dir)?;
    let name = match &node.name {
        Some(name) => name.clone(),
        None => host_name()?,
    };
    let peer = Listen { listen: node.peer_listen, advertise: node.peer_advertise.clone() };
    let api = Listen { listen: node.api_listen, advertise: node.api_advertise.clone() };
    let config =
        Config { run_dir: absolute(&node.run_dir)?, insecure: node.insecure, ..Config::new(name, peer, api) };
    settings::apply(&config, Installation::any().root(), node.prepare_host, &node.settings)
}

/// Validates the options, installs the hypervisor if requested, and creates the data directory and the storage. `members` are the
/// nodes of the cluster that this host joins.
pub fn prepare(node: &Node, config: &Config, is_closed: bool, members: Option<&Members>) -> Result<()> {
    let listen = |option| if node.address.is_some() { "--address" } else { option };
    let options = [
        (
            "name",
            if node.name.is_some() { "--name" } else { "the host name, which is the default for --name," },
        ),
        ("peer.listen", listen("--peer-listen")),
        ("api.listen", listen("--api-listen")),
        ("peer.advertise", "--peer-advertise"),
        ("api.advertise", "--api-advertise"),
        ("run_dir", "--run-dir"),
    ];
    config.check(is_closed).map_err(|error| error.naming(&options))?;
    if let Some(address) = node.address
        && TcpListener::bind((address, 0)).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
    {
        bail!(
            "--address is {address}, which is not an address of this host. Choose one that `ip address` lists"
        );
    }
    let data_dir = &node.data_dir;
    if Identity::exists(data_dir) && !holm_raft::join::is_under_way(data_dir) {
        bail!(
            "{} already contains a node. To start it, run `systemctl start holmd`. To make this host a new node, remove \
             the old node from its cluster and then run `holmd reset`",
            data_dir.display()
        );
    }
    if node.start {
        units::check(data_dir)?;
    }
    if node.install_hypervisor {
        install_hypervisor::install_missing(None, &node.release, members.and_then(hypervisor_of).as_ref())
            .context("--install-hypervisor failed, so the node was not created")?;
    } else if let Some(option) = node.release.typed() {
        bail!(
            "{option} has no effect without --install-hypervisor, so the node was not created. Add that option, or omit {option}"
        );
    }
    std::fs::create_dir_all(data_dir)
        .with_context(|| format!("cannot create --data-dir {}", data_dir.display()))?;
    vm_storage::create(data_dir, &node.storage)
        .context("cannot set up the storage, so the node was not created")?;
    if node.prepare_host {
        host::prepare(&Installation::any(), config, data_dir);
    } else {
        host::filter_lvm(config);
        host::note_storage(data_dir);
    }
    Ok(())
}

fn hypervisor_of(members: &Members) -> Option<ClusterHypervisor> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    let reason = match runtime.block_on(members.hypervisor()) {
        Ok(Some(found)) => return Some(found),
        Ok(None) => "no node reports one".to_owned(),
        Err(error) => error.to_string(),
    };
    print(&format!(
        "Warning: cannot get the cluster's release of Cloud Hypervisor: {reason}. Run `holm check` after the join to compare the releases."
    ));
    None
}

/// Makes a path absolute, because processes with another working directory read it from the configuration.
fn absolute(path: &Path) -> Result<PathBuf> {
    std::path::absolute(path).with_context(|| format!("{} is not a usable path", path.display()))
}

fn host_name() -> Result<String> {
    let name = nix::unistd::gethostname().context("cannot read the host name. Name the node with --name")?;
    let name = name.to_string_lossy().into_owned();
    Ok(name.split('.').next().unwrap_or_default().to_owned())
}

//! `holmd init`: creates a cluster, or restores one from a backup, with this host as its first node.

use std::path::Path;

use anyhow::{Context, Result};
use holm_backup::{Backup, passphrase};
use holm_model::access::AccessMode;
use holm_raft::NewNode;

use super::new_node::{config, prepare, run_command};
use super::output::print;
use crate::cli::Init;
use crate::config::Config;

/// `holmd init`
///
/// # Errors
/// When the directory holds a node already, a setting is invalid, or a file cannot be written.
pub fn run(mut args: Init) -> Result<()> {
    args.node.expand_address();
    let config = config(&mut args.node)?;
    if let Some(file) = &args.restore {
        return restore(file, args.passphrase_file.as_deref(), &args.node.data_dir, &config);
    }
    // On loopback there is nobody to be asked, and nobody who listens.
    let is_closed = config.is_exposed() && !config.insecure;
    prepare(&args.node.data_dir, &config, is_closed)?;
    holm_model::limits::name("cluster", &args.cluster)?;
    let data_dir = &args.node.data_dir;
    // The configuration comes before the identity: a host that fails in between is no node yet, and `init` can run
    // again.
    config.write(data_dir)?;
    let (peer_addr, api_addr) = (config.peer.advertised(), config.api.advertised());
    let identity = if is_closed {
        let node = NewNode { data_dir, name: &config.name, peer_addr: &peer_addr, api_addr: &api_addr };
        holm_raft::init_closed_cluster(node, &args.cluster)?
    } else {
        holm_raft::init_cluster(data_dir, &args.cluster, &config.name, &peer_addr, &api_addr)?
    };
    print(&format!(
        "Cluster `{}` ({}) with node `{}` is prepared.\nNext: {}",
        args.cluster,
        identity.cluster,
        config.name,
        run_command(data_dir)
    ));
    if is_closed {
        print(
            "Then: `holm node token create` admits another node, `holm access token create` a person or a program",
        );
    }
    Ok(())
}

/// `holmd init --restore`
fn restore(file: &Path, passphrase: Option<&Path>, data_dir: &Path, config: &Config) -> Result<()> {
    let bytes = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    let passphrase = passphrase::read(passphrase, false)?;
    let Backup { taken_at, state } =
        Backup::open(&bytes, &passphrase).with_context(|| format!("cannot restore {}", file.display()))?;
    holm_raft::generation::forget_unstarted(data_dir)
        .with_context(|| format!("cannot repeat the restore in {}", data_dir.display()))?;
    prepare(data_dir, config, state.access.mode != AccessMode::Open || state.access.authority.is_some())?;
    config.write(data_dir)?;
    let (peer_addr, api_addr) = (config.peer.advertised(), config.api.advertised());
    let node = NewNode { data_dir, name: &config.name, peer_addr: &peer_addr, api_addr: &api_addr };
    let taken_at = humantime::format_rfc3339_seconds(taken_at);
    let name = state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default();
    let before: Vec<_> = state.nodes.values().map(|node| node.name.clone()).collect();
    let revision = state.revision;
    let admit = match state.access.authority {
        Some(_) => "`holm node token create`".to_owned(),
        None => format!("`holmd join --seed {peer_addr}` on each"),
    };
    let images = match state.images.is_empty() {
        true => "",
        false => {
            "\nImages are not in the backup: import the same files under the same names with `holm image import`."
        }
    };
    holm_raft::restore_cluster(node, state, &format!("the backup of {taken_at}"))?;
    print(&format!(
        "Cluster `{name}` is restored as of {taken_at} (revision {revision}), with node `{}`.\nNext: {}\nThen add other machines \
         as new nodes: {admit}.{images}\nThe previous nodes ({}) and their VMs stay in the records, and none of these VMs \
         starts elsewhere by itself. For each of these machines:\n  it still runs: `holmd recover --follow {peer_addr}` on it brings it \
         back with its VMs\n  it is permanently off: `holm node remove NODE --confirm-node-off`, then `holm vm start VM` rebuilds each VM \
         from its image\n  it was stolen: remove it, then `holm access rotate` makes its keys worthless\nNo VM starts elsewhere until every one of \
         these machines is back or removed. `holm check` lists the remaining steps.",
        config.name,
        run_command(data_dir),
        before.join(", ")
    ));
    Ok(())
}

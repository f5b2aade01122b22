//! `holmd init`: creates a cluster, or restores one from a backup, with this host as its first node.

use std::path::Path;

use anyhow::{Context, Result, bail};
use holm_backup::{Backup, passphrase};
use holm_model::access::AccessMode;
use holm_node_base::config::{Config, invalid_name};
use holm_raft::NewNode;

use super::new_node::{config, finish, prepare};
use super::recover::ACCESS_RETURNS;
use crate::cli::{Init, Node};

/// `holmd init`
///
/// # Errors
/// When the directory holds a node already, a setting is invalid, or a file cannot be written.
pub fn run(mut args: Init) -> Result<()> {
    args.node.expand_address();
    let config = config(&mut args.node)?;
    if let Some(file) = &args.restore {
        return restore(file, args.passphrase_file.as_deref(), &args.node, &config);
    }
    let is_closed = !config.insecure;
    if holm_model::limits::name("cluster", &args.cluster).is_err() {
        bail!("--cluster {}", invalid_name(&args.cluster));
    }
    prepare(&args.node, &config, is_closed, None)?;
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
    let admit = match is_closed {
        true => {
            "\nTo add a node, run `holm node token create`. To give a user or program access, run `holm access token create`."
        }
        false => "",
    };
    finish(&args.node, &|next| {
        format!(
            "Cluster `{}` ({}) with node `{}` is prepared.\nNext: {next}{admit}",
            args.cluster, identity.cluster, config.name
        )
    })
}

/// `holmd init --restore`
fn restore(file: &Path, passphrase: Option<&Path>, node: &Node, config: &Config) -> Result<()> {
    let data_dir = &node.data_dir;
    let bytes = std::fs::read(file).with_context(|| format!("cannot read --restore {}", file.display()))?;
    let backup = match Backup::downloaded(&bytes) {
        Some(backup) => backup,
        None => Backup::open(&bytes, &passphrase::read(passphrase, false)?),
    };
    let Backup { taken_at, state } = backup.with_context(|| format!("cannot restore {}", file.display()))?;
    if state.access.mode != AccessMode::Closed && !config.insecure {
        // Closing needs a key of every node, and the previous nodes may still return.
        bail!(
            "{} is the backup of an open cluster, which anyone who reaches a node controls. To restore it, add --insecure. \
             Run `holm access close` when its previous nodes have returned or were removed",
            file.display()
        );
    }
    holm_raft::generation::forget_unstarted(data_dir)
        .with_context(|| format!("cannot repeat the restore in {}", data_dir.display()))?;
    prepare(node, config, state.access.mode != AccessMode::Open || state.access.authority.is_some(), None)?;
    config.write(data_dir)?;
    let (peer_addr, api_addr) = (config.peer.advertised(), config.api.advertised());
    let first = NewNode { data_dir, name: &config.name, peer_addr: &peer_addr, api_addr: &api_addr };
    let taken_at = humantime::format_rfc3339_seconds(taken_at);
    let name = state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default();
    let before: Vec<_> = state.nodes.values().map(|node| node.name.clone()).collect();
    let revision = state.revision;
    let admit = match state.access.authority {
        Some(_) => "create a token with `holm node token create` and run `holmd join` on each".to_owned(),
        None => format!("run `holmd join --seed {peer_addr}` on each"),
    };
    let has_backups = !state.vault.repositories.is_empty();
    let rebuild = match has_backups {
        true => "Then `holm backup restore --all` restores the VMs with their images",
        false => "Then `holm vm restore FOLDER` restores each VM that was backed up to files",
    };
    let images = match state.images.is_empty() || has_backups {
        true => "",
        false => {
            "\nThe backup does not contain images. Import the same files under the same names with `holm image import`."
        }
    };
    let replicated: Vec<_> = state.mirrors().map(|(vm, _)| holm_node_ops::vm_name(&state, vm.id)).collect();
    let in_doubt = super::recover::copies_in_doubt(&replicated);
    let cells = advice_about_cells(&state, &api_addr);
    holm_raft::restore_cluster(first, state, &taken_at.to_string())?;
    finish(node, &|next| {
        format!(
            "Cluster `{name}` is restored as of {taken_at} (revision {revision}), with node `{}`.\nNext: {}\nTo add other \
         hosts as new nodes, {admit}.{images}\nThe previous nodes ({}) and their VMs stay in the cluster state. Holm \
         does not start these VMs on other nodes automatically. For each previous node:\n  If it still runs, run \
         `holmd recover --follow {peer_addr}` on it. It then returns with its VMs.\n  If it is permanently off, run \
         `holm node remove NODE --confirm-node-off`. {rebuild}.\n  If it \
         was stolen, remove it. Then run `holm access rotate` to revoke its keys.\nNo VM starts on another node until \
         all previous nodes have returned or were removed. `holm check` lists the remaining steps.{ACCESS_RETURNS}{in_doubt}{cells}",
            config.name,
            next,
            before.join(", ")
        )
    })
}

/// How a restored top or cell finds the other side again.
fn advice_about_cells(state: &holm_model::State, api_addr: &str) -> String {
    if let Some(top) = &state.top {
        return format!(
            "\nThis cluster is a cell of `{}`. If you ran `holm access rotate` after the backup, it needs a new token from \
             the top. In that case, run `holm cell reconnect ADDRESS --token TOKEN`.",
            top.name
        );
    }
    if state.cells.is_empty() {
        return String::new();
    }
    let nodes = state.nodes.values().map(|node| &node.api_addr);
    let known: Vec<_> = state.top_link.standby.iter().chain(nodes).map(String::as_str).collect();
    format!(
        "\nThe cells look for this top at {}. They return by themselves when one of these addresses or DNS names leads to \
         this node. Otherwise, run `holm cell reconnect {api_addr}` in each cell. `holm cell list` shows which have returned.",
        known.join(", ")
    )
}

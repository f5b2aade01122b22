//! The first node of a cluster that is restored from a backup: a new generation of it, as after a lost majority.

use std::io;
use std::path::Path;

use holm_model::command::AddNode;
use holm_model::{ClusterId, Reason, State, codes};
use holm_trust::Members;
use holm_wording::Worded;
use uuid::Uuid;

use super::plan::{self, Plan, prepared};
use crate::host::{durable, files};
use crate::identity::{self, Error, Generation, Identity};
use crate::log_clock::wall;
use crate::membership::credentials::Credentials;
use crate::membership::join::{NewNode, prepare};
use crate::store::{FIRST_DIR, WAL_DIR};

/// Takes a node out of `data_dir` that a restore made and that was never started, so that the restore can be repeated.
///
/// # Errors
/// If its file cannot be removed.
pub fn forget_unstarted(data_dir: &Path) -> io::Result<()> {
    let is_there = |name: &str| files::exists(data_dir.join(name));
    if !is_there(identity::FILE)? || !is_there(plan::FILE)? {
        return Ok(());
    }
    for used in [WAL_DIR, FIRST_DIR, plan::BEFORE] {
        if is_there(used)? {
            return Ok(());
        }
    }
    files::remove_file(data_dir.join(identity::FILE))?;
    durable::sync_parent(&data_dir.join(identity::FILE))
}

/// Makes `node` the first one of the cluster in `state`. `taken_at` is the time of its backup.
///
/// # Errors
/// If a name is not allowed or taken, the data directory already holds a node, or it cannot be written.
pub fn restore_cluster(node: NewNode<'_>, mut state: State, taken_at: &str) -> Result<Identity, plan::Error> {
    node.check()?;
    prepare(node.data_dir)?;
    let credentials = Credentials::make(node.data_dir)?;
    let add = AddNode {
        name: node.name.to_owned(),
        peer_addr: node.peer_addr.to_owned(),
        api_addr: node.api_addr.to_owned(),
    };
    let key = credentials.key().map(|key| key.digest());
    let id = holm_model::restore(&mut state, wall(), &codes::backup_of(&taken_at), &add, key).map_err(
        |reason| {
            let hint = match reason {
                Reason::NameTaken { .. } => {
                    ". The nodes in the backup keep their names, so choose another name with --name"
                }
                _ => "",
            };
            Error::Invalid { field: "first node", message: reason.worded() + hint }
        },
    )?;
    let cluster = state.cluster.as_ref().map(|cluster| cluster.id).unwrap_or_default();
    if let Some(members) = Members::of(&state) {
        credentials.save_members(&members)?;
    }
    let generation = Generation { number: state.generation(), group: ClusterId(Uuid::new_v4()) };
    let identity = Identity::new(cluster, id, node.name.to_owned(), None, state.version());
    let identity = identity.of_generation(generation);
    // The first start puts the store in its place. Without `node.json` nothing of this counts.
    prepared(node.data_dir, &identity, &state)?;
    Plan::follow(generation).write(node.data_dir)?;
    identity.save(node.data_dir)?;
    Ok(identity)
}

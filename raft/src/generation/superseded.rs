//! A node whose cluster goes on as a later generation takes no part in the earlier one: together with others that come back it
//! might find an old majority, and the cluster would be there twice.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use holm_model::NodeId;
use holm_trust::Trust;
use serde::{Deserialize, Serialize};

use super::survey::{Member, Survey, ask};
use crate::core::Core;
use crate::host::fatal::stop_for_outside_cause;
use crate::host::{durable, files};
use crate::identity::{Generation, Identity};

pub(crate) const FILE: &str = "superseded.json";
/// Longest wait of a starting node for the others: one that is off must not delay it.
const AT_START: Duration = Duration::from_millis(500);
/// A node that has heard no leader for so long looks for a later generation, as often.
const SILENCE: Duration = Duration::from_secs(3);
const NOT_RECORDED: &str = "cannot record that the cluster has a newer generation";

/// A data directory of an earlier generation than the cluster has now.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster was recovered without this node and continues as generation {}, which includes {} at {}. \
     This node will not start or stop any VM. To rejoin with the same node id and VMs, run \
     `holmd recover --follow{}`. Only changes that are missing from the recovered cluster will be lost",
    found.generation.number, found.name, found.addr, data_dir_option(dir)
)]
pub struct Superseded {
    dir: PathBuf,
    pub found: NewerMember,
}

/// A member of the later generation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewerMember {
    pub generation: Generation,
    pub name: String,
    pub addr: String,
}

fn data_dir_option(dir: &Path) -> String {
    if dir == Path::new("/var/lib/holm") { String::new() } else { format!(" --data-dir {}", dir.display()) }
}

impl Superseded {
    /// The later generation that this node has found earlier, if it has.
    ///
    /// # Errors
    /// If the file that says so cannot be read.
    pub fn remembered(data_dir: &Path) -> io::Result<Option<Self>> {
        match files::read(data_dir.join(FILE)) {
            Ok(bytes) => {
                let found = serde_json::from_slice(&bytes).map_err(io::Error::other)?;
                Ok(Some(Self { dir: data_dir.to_owned(), found }))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Keeps later starts from taking part while no member of the later generation can be reached.
    fn remember(&self) -> io::Result<()> {
        let bytes = serde_json::to_vec_pretty(&self.found).expect("plain data always encodes into memory");
        durable::replace(&self.dir.join(FILE), &bytes)
    }

    pub(super) fn forget(data_dir: &Path) -> io::Result<()> {
        match files::remove_file(data_dir.join(FILE)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    pub(super) fn new(data_dir: &Path, survey: &Survey, member: &Member) -> Self {
        let found = NewerMember {
            generation: survey.generation,
            name: member.name.clone(),
            addr: member.addr.clone(),
        };
        Self { dir: data_dir.to_owned(), found }
    }

    pub(super) fn end_process(&self) -> ! {
        match self.remember() {
            Ok(()) => stop_for_outside_cause(&self.to_string()),
            Err(error) => stop_for_outside_cause(&format!("{NOT_RECORDED}: {error}")),
        }
    }
}

/// Asks the other members, before this node takes part, whether the cluster goes on as a later generation.
pub(crate) async fn search_before_start(
    trust: &Trust,
    identity: &Identity,
    data_dir: &Path,
    addrs: impl Iterator<Item = (NodeId, String)>,
) -> io::Result<Option<Superseded>> {
    let others = addrs.filter(|(node, _)| *node != identity.node);
    let asked = others.map(|(node, addr)| async move {
        let survey = ask(trust, identity, node, &addr, AT_START).await?;
        let own = identity.generation();
        // `rivals::watch` deals with a generation that a person has chosen.
        let member = Member { node, name: survey.name.clone(), addr };
        (survey.generation.number > own.number && !survey.settles(own))
            .then(|| Superseded::new(data_dir, &survey, &member))
    });
    let found = join_all(asked).await.into_iter().flatten().max_by_key(|it| it.found.generation);
    found.as_ref().map_or(Ok(()), Superseded::remember)?;
    Ok(found)
}

/// Ends this process when the cluster goes on as a later generation.
pub(crate) async fn watch(core: Arc<Core>) {
    loop {
        tokio::time::sleep(SILENCE).await;
        if core.silent_ms().is_some_and(|silent| u128::from(silent) < SILENCE.as_millis()) {
            continue;
        }
        let others = core.peers.known().into_iter().filter_map(|node| Some((node, core.peers.addr(node)?)));
        let others: Vec<_> = others.collect();
        match search_before_start(&core.trust, &core.identity, &core.data_dir, others.into_iter()).await {
            Ok(None) => {}
            Ok(Some(superseded)) => stop_for_outside_cause(&superseded.to_string()),
            Err(error) => stop_for_outside_cause(&format!("{NOT_RECORDED}: {error}")),
        }
    }
}

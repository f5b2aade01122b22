//! The plan of a node that opens a generation, or follows one: written by `holmd recover`, carried out by the next start. A
//! start that is killed at any step is repeated by the next one.
//!
//! ```text
//! generation.json │ next/ is written │ node.json names the generation │ next/ replaces log and snapshot │ generation.json goes
//! ```
//! `node.json` decides: before it names the generation the old store is in force, and untouched.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use holm_model::{BootId, ClusterId, NodeId, Revision, State};
use openraft::Membership as Config;
use openraft::entry::RaftEntry;
use openraft::storage::RaftLogReader;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::superseded::Superseded;
use crate::data_dir;
use crate::history::replay;
use crate::host::{blocking, durable, files};
use crate::identity::{self, Generation, Identity};
use crate::log_clock::wall;
use crate::membership::credentials;
use crate::snapshot;
use crate::store::{self, FIRST_DIR, WAL_DIR};
use crate::types::{LogId, Membership, Node, UnknownEntry, log_id};

pub(crate) const FILE: &str = "generation.json";
/// The new store, until it replaces the old one.
pub(crate) const NEXT: &str = "next";
/// The old store is kept below this, as long as nobody removes it.
pub(crate) const BEFORE: &str = "before-recovery";

/// What the next start of the node does first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub generation: Generation,
    pub step: Step,
    /// A plan from the top must begin in time (FENCING.md, rule 40c).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline: Option<Deadline>,
}

/// A time on the clock of one boot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deadline {
    pub boot: BootId,
    pub boot_ns: u64,
}

/// The part that a node takes in a new generation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// Opens it with all that this node has. `is_complete`: no acknowledged change is missing; `off`: nodes whose machines were
    /// stated to be off.
    Open {
        is_complete: bool,
        #[serde(default)]
        off: BTreeSet<NodeId>,
    },
    /// Gets everything from its members.
    Follow,
}

/// Why a plan is not carried out.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    DataDir(#[from] data_dir::Error),
    #[error(transparent)]
    Identity(#[from] identity::Error),
    #[error(transparent)]
    Credentials(#[from] credentials::Error),
    #[error("cannot start the new generation, because this node's log and snapshot cannot be read")]
    Store(#[from] store::Error),
    #[error("cannot start the new generation, because this node's snapshot cannot be read")]
    Snapshot(#[from] snapshot::Error),
    #[error("cannot start the new generation, because this node's log cannot be read")]
    Log(#[from] UnknownEntry),
    #[error("cannot write the new generation in {} (holmd will retry at its next start)", .0.display())]
    Write(PathBuf, #[source] io::Error),
    #[error("cannot read {}. Remove the file, and run `holmd recover` again", .0.display())]
    Damaged(PathBuf, #[source] io::Error),
}

impl Plan {
    /// The plan of a survivor that goes on from what it has.
    pub fn open(earlier: Generation, is_complete: bool, off: BTreeSet<NodeId>) -> Self {
        let generation = Generation { number: earlier.number + 1, group: ClusterId(Uuid::new_v4()) };
        Self { generation, step: Step::Open { is_complete, off }, deadline: None }
    }

    /// The plan of a node that joins a generation which others have opened.
    pub const fn follow(generation: Generation) -> Self {
        Self { generation, step: Step::Follow, deadline: None }
    }

    /// Has the next start of the node in `data_dir` carry this out.
    ///
    /// # Errors
    /// If the plan cannot be written.
    pub fn write(&self, data_dir: &Path) -> Result<(), Error> {
        let path = data_dir.join(FILE);
        let bytes = serde_json::to_vec_pretty(self).expect("plain data always encodes into memory");
        durable::replace(&path, &bytes).map_err(|source| Error::Write(path, source))
    }

    /// Removes a plan that has not taken effect by its deadline.
    ///
    /// # Errors
    /// If its files cannot be read or removed.
    pub fn discard_if_late(data_dir: &Path, boot: BootId, boot_ns: u64) -> Result<(), Error> {
        let Some(Self { generation, deadline: Some(deadline), .. }) = Self::read(data_dir)? else {
            return Ok(());
        };
        if (deadline.boot != boot || deadline.boot_ns < boot_ns)
            && Identity::load(data_dir)?.generation() != generation
        {
            tracing::warn!("a recovery from the top did not begin in time, and was cancelled");
            clear(data_dir)?;
        }
        Ok(())
    }

    /// The plan that the next start carries out, if there is one.
    ///
    /// # Errors
    /// If there is one that cannot be read.
    pub fn read(data_dir: &Path) -> Result<Option<Self>, Error> {
        let path = data_dir.join(FILE);
        let read = match files::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(io::Error::other),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => Err(error),
        };
        read.map(Some).map_err(|error| Error::Damaged(path, error))
    }
}

/// Removes what a restore left that was cut short, where no node is.
pub(crate) fn clear(data_dir: &Path) -> Result<(), data_dir::Error> {
    store::remove_own(&data_dir.join(NEXT), |name| name == WAL_DIR || name == snapshot::DIR)?;
    match files::remove_file(data_dir.join(FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(identity::Error::Write(data_dir.to_owned(), error).into())
        }
        _ => Ok(()),
    }
}

/// Writes the store of a new node with `state`, which the first start puts in its place.
pub(super) fn prepared(data_dir: &Path, identity: &Identity, state: &State) -> Result<(), Error> {
    write_store(&data_dir.join(NEXT), identity, log_id(1, identity.node.0, 1), state)
}

/// Carries out the plan of the node in `data_dir`, if there is one.
pub(crate) async fn carry_out(data_dir: &Path) -> Result<(), Error> {
    let Some(plan) = Plan::read(data_dir)? else { return Ok(()) };
    let identity = Identity::load(data_dir)?;
    let next = data_dir.join(NEXT);
    if identity.generation() != plan.generation {
        let write = |error| Error::Write(next.clone(), error);
        if files::exists(&next).map_err(write)? {
            files::remove_dir_all(&next).map_err(write)?;
        }
        let identity = identity.clone().of_generation(plan.generation);
        match &plan.step {
            Step::Open { is_complete, off } => {
                let (last, mut state) = all_of(data_dir).await?;
                let source = holm_model::codes::node_named(&identity.name);
                holm_model::begin_generation(&mut state, wall(), &source, *is_complete, off);
                write_store(&next, &identity, last, &state)?;
            }
            Step::Follow => {
                files::create_dir_all(next.join(snapshot::DIR)).map_err(write)?;
                store::create_in(&next.join(WAL_DIR), &identity, None)?;
            }
        }
        identity.save(data_dir)?;
        tracing::info!(generation = plan.generation.number, step = ?plan.step, "started a new cluster generation");
    }
    let done = data_dir.to_owned();
    let replaced = blocking::run(move || replace_store(&done, plan.generation)).await;
    replaced.and_then(|replaced| replaced).map_err(|error| Error::Write(data_dir.to_owned(), error))
}

/// The state with everything that the log in `data_dir` holds, committed or not, and a log id after all of it.
async fn all_of(data_dir: &Path) -> Result<(LogId, State), Error> {
    let identity = Identity::load(data_dir)?;
    let (dir, node) = (data_dir.to_owned(), identity.node.0);
    let opened = blocking::run(move || -> Result<_, Error> {
        let store = store::open(&dir, &identity)?;
        let found = snapshot::File::open(&dir)?.load(identity.cluster)?;
        Ok((store, found))
    });
    let (store, found) = opened.await.map_err(|error| Error::Write(data_dir.to_owned(), error))??;
    let (mut next, mut state) = found.map_or((0, State::default()), |(header, state)| {
        (header.last_log_id.map_or(0, |last| last.index + 1), state)
    });
    let (last, vote) = (store.last(), store.vote());
    let mut log = store.clone();
    let end = last.map_or(0, |last| last.index + 1);
    while next < end {
        let read = log.limited_get_log_entries(next, end).await;
        let entries = read.map_err(|error| Error::Store(store::Error::Io(error)))?;
        let Some(last) = entries.last() else { break };
        next = last.index() + 1;
        state = replay(state, &entries, Revision(u64::MAX))?;
    }
    store.close().await;
    let term = last.map_or(0, |last| last.leader_id.term).max(vote.map_or(0, |vote| vote.leader_id.term));
    Ok((log_id(term + 1, node, end), state))
}

/// Writes the store of a node that begins alone with `state`, as if it had got that as a snapshot up to `last`.
fn write_store(dir: &Path, identity: &Identity, last: LogId, state: &State) -> Result<(), Error> {
    let node = identity.node;
    let addr = state.nodes.get(&node).map(|node| node.peer_addr.clone()).unwrap_or_default();
    let voters = vec![BTreeSet::from([node.0])];
    let config = Config::new(voters, BTreeMap::from([(node.0, Node::new(addr))]));
    let config = config.expect("the only voter is among the nodes");
    let bytes = snapshot::encode(Some(last), &Membership::new(Some(last), config), state);
    snapshot::File::open(dir)?.replace(Some(last), &bytes)?;
    store::create_in(&dir.join(WAL_DIR), identity, Some(last))?;
    Ok(())
}

/// Puts the new store in the place of the old one, which is kept aside.
fn replace_store(data_dir: &Path, generation: Generation) -> io::Result<()> {
    let next = data_dir.join(NEXT);
    let before = data_dir.join(BEFORE).join(generation.group.to_string());
    files::create_dir_all(&before)?;
    // The log of the first release, which a new one takes the place of.
    let first = data_dir.join(FIRST_DIR);
    if files::exists(next.join(WAL_DIR))? && files::exists(&first)? {
        files::rename(&first, before.join(FIRST_DIR))?;
    }
    for name in [WAL_DIR, snapshot::DIR] {
        let (new, current) = (next.join(name), data_dir.join(name));
        if !files::exists(&new)? {
            continue;
        }
        if files::exists(&current)? {
            files::rename(&current, before.join(name))?;
        }
        files::rename(&new, &current)?;
        for changed in [&new, &current, &before.join(name)] {
            durable::sync_parent(changed)?;
        }
    }
    if files::exists(&next)? {
        files::remove_dir_all(&next)?;
    }
    Superseded::forget(data_dir)?;
    files::remove_file(data_dir.join(FILE))?;
    durable::sync_parent(&data_dir.join(FILE))
}

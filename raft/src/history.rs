//! Past states, computed from the snapshot in force, or from an empty state while the log is complete, and the log up
//! to a revision. Only reads, so it may be used at any time; the current state is not touched.

use std::io;
use std::path::Path;

use holm_model::id::Revision;
use holm_model::{NodeId, State};
use openraft::EntryPayload;
use openraft::entry::RaftEntry;
use openraft::storage::RaftLogReader;

use crate::core::Core;
use crate::handle::Handle;
use crate::host::blocking;
use crate::identity::Identity;
use crate::types::{Entry, UnknownEntry};
use crate::{codec, snapshot, store};

/// Why a past state cannot be computed.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    #[error("this node has not applied revision {wanted} yet. Its latest revision is {applied}")]
    Ahead { wanted: Revision, applied: Revision },
    #[error(
        "this node no longer has the log before revision {wanted}. Its snapshot is at revision {snapshot}"
    )]
    Gone { wanted: Revision, snapshot: Revision },
    #[error("cannot read the snapshot")]
    Snapshot(#[source] snapshot::Error),
    #[error("cannot read the log")]
    Log(#[source] io::Error),
    #[error("cannot decode the log")]
    Entry(#[source] UnknownEntry),
}

impl Handle {
    /// The state as it was at `revision`, as far back as this node's snapshot and log reach.
    ///
    /// # Errors
    /// See [`HistoryError`].
    pub async fn state_at(&self, revision: Revision) -> Result<State, HistoryError> {
        let core = self.core();
        let published = core.state();
        let applied = published.state.revision;
        if revision > applied {
            return Err(HistoryError::Ahead { wanted: revision, applied });
        }
        let (mut next, mut state) = beginning(core, revision).await?;
        let gone = HistoryError::Gone { wanted: revision, snapshot: state.revision };
        let mut log = core.store.clone();
        while state.revision < revision && next <= published.log_index {
            let entries = log
                .limited_get_log_entries(next, published.log_index + 1)
                .await
                .map_err(HistoryError::Log)?;
            // The log may have been purged meanwhile.
            let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return Err(gone) };
            if first.index() != next {
                return Err(gone);
            }
            next = last.index() + 1;
            let replayed = blocking::run(move || replay(state, &entries, revision)).await;
            state = replayed.map_err(HistoryError::Log)?.map_err(HistoryError::Entry)?;
        }
        if state.revision == revision { Ok(state) } else { Err(gone) }
    }
}

/// The node in `data_dir` and its latest readable state, also on a read-only disk. The state can be outdated or include
/// uncommitted entries, so it must not decide which VMs run.
///
/// # Errors
/// If the identity, the snapshot or an entry cannot be read.
pub fn stored_state(data_dir: &Path) -> io::Result<(NodeId, State)> {
    let (identity, state, entries) = stored(data_dir)?;
    Ok((identity.node, replay(state, &entries, Revision(u64::MAX)).map_err(io::Error::other)?))
}

/// The cluster version that a release must support to read everything in `data_dir`. The log can be ahead of `node.json`.
/// No entry is applied, because that may be where this release crashes.
///
/// # Errors
/// As for [`stored_state`].
pub fn stored_version(data_dir: &Path) -> io::Result<u32> {
    let (identity, state, entries) = stored(data_dir)?;
    let logged = entries.iter().filter_map(|entry| match &entry.payload {
        EntryPayload::Normal(data) => Some(data.version()),
        _ => None,
    });
    Ok(logged.chain(state.cluster.as_ref().map(|cluster| cluster.version)).fold(identity.version(), u32::max))
}

/// The identity, the state in the snapshot, and the entries after it.
fn stored(data_dir: &Path) -> io::Result<(Identity, State, Vec<Entry>)> {
    let identity = Identity::load(data_dir).map_err(io::Error::other)?;
    let found = snapshot::File::open(data_dir).and_then(|file| file.load(identity.cluster));
    let (next, state) = match found.map_err(io::Error::other)? {
        Some((header, state)) => (header.last_log_id.map_or(0, |last| last.index + 1), state),
        None => (0, State::default()),
    };
    let stored = store::readable_entries(&store::segments_dir(data_dir));
    let entries =
        (next..).map_while(|index| stored.get(&index)).map(|bytes| codec::decode("a log entry", bytes));
    let entries = entries.collect::<io::Result<Vec<Entry>>>()?;
    Ok((identity, state, entries))
}

/// The start of a replay up to `revision`: the next entry, and the state before it.
async fn beginning(core: &Core, revision: Revision) -> Result<(u64, State), HistoryError> {
    let file = core.snapshot_file.clone();
    let read = blocking::run(move || file.read()?.map(|bytes| snapshot::decode(&bytes)).transpose());
    let found = read.await.map_err(HistoryError::Log)?.map_err(HistoryError::Snapshot)?;
    match found {
        Some((header, state)) if state.revision <= revision => {
            Ok((header.last_log_id.map_or(0, |last| last.index + 1), state))
        }
        Some((_, state)) if core.store.purged().is_some() => {
            Err(HistoryError::Gone { wanted: revision, snapshot: state.revision })
        }
        _ => Ok((0, State::default())),
    }
}

/// Applies `entries` to `state` up to `revision`.
pub(crate) fn replay(mut state: State, entries: &[Entry], revision: Revision) -> Result<State, UnknownEntry> {
    for entry in entries {
        if state.revision >= revision {
            break;
        }
        if let EntryPayload::Normal(data) = &entry.payload {
            holm_model::apply(&mut state, &data.decode()?);
        }
    }
    Ok(state)
}

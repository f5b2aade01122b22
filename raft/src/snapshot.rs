//! Snapshot files. One snapshot is in force; a new one replaces it only when it is complete and durable. Every use
//! verifies the checksum first, whether the snapshot came from this disk or from a peer.
//!
//! ```text
//! magic (8) │ header length, big endian (4) │ header │ state │ SHA-256 of all before (32)
//! ```
//! The header is MessagePack with named fields, the state is [`holm_model::snapshot`].

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use holm_model::message_pack;
use holm_model::{ClusterId, State};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::advice::{HELD_A_NODE, REJOIN};
use crate::host::{durable, files};
use crate::types::{LogId, Membership};

pub(crate) const DIR: &str = "snapshot";
const FILE: &str = "current.snap";
const MAGIC: &[u8; 8] = b"HOLMSNAP";
const FORMAT: u32 = 1;
const LENGTH_BYTES: usize = 4;
const CHECKSUM_BYTES: usize = 32;

/// Header of a snapshot file: the last entry that the snapshot covers, and the membership then.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Header {
    format: u32,
    pub(crate) last_log_id: Option<LogId>,
    pub(crate) membership: Membership,
}

/// Why a snapshot cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the file is truncated or is not a snapshot")]
    Shape,
    #[error("the checksum does not match")]
    Checksum,
    #[error(
        "the snapshot has format {0}, but this release supports format {FORMAT}. Install the release that \
         wrote the file"
    )]
    Format(u32),
    #[error("cannot decode the header")]
    Header(#[source] message_pack::Error),
    #[error(transparent)]
    State(#[from] holm_model::snapshot::Error),
    #[error("the snapshot {} is damaged ({source}). {REJOIN}", path.display())]
    Damaged { path: PathBuf, source: Box<Error> },
    #[error("the snapshot {} belongs to cluster {cluster}, not to the cluster in node.json. {REJOIN}", path.display())]
    WrongOwner { path: PathBuf, cluster: ClusterId },
    #[error("{} has a snapshot but no node.json. {HELD_A_NODE}", .0.display())]
    Orphan(PathBuf),
    #[error("the log was purged up to index {purged}, but the snapshot ends at index {found}. {REJOIN}")]
    Behind { purged: u64, found: u64 },
    #[error("cannot read or write {}", .0.display())]
    Io(PathBuf, #[source] io::Error),
}

/// The bytes of a snapshot file.
pub(crate) fn encode(last_log_id: Option<LogId>, membership: &Membership, state: &State) -> Bytes {
    let header = Header { format: FORMAT, last_log_id, membership: membership.clone() };
    let header = message_pack::encode(&header);
    let length = u32::try_from(header.len()).expect("a membership is far below 4 GiB");
    let mut bytes = MAGIC.to_vec();
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.extend_from_slice(&header);
    bytes.extend_from_slice(&holm_model::snapshot::encode(state));
    let checksum = Sha256::digest(&bytes);
    bytes.extend_from_slice(&checksum);
    bytes.into()
}

/// Verifies the checksum and separates the header from the state.
fn split(bytes: &[u8]) -> Result<(Header, &[u8]), Error> {
    let (content, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or(Error::Shape)?;
    let rest = content.strip_prefix(MAGIC).ok_or(Error::Shape)?;
    if Sha256::digest(content).as_slice() != checksum {
        return Err(Error::Checksum);
    }
    let (length, rest) = rest.split_first_chunk::<LENGTH_BYTES>().ok_or(Error::Shape)?;
    let (header, state) = rest.split_at_checked(u32::from_be_bytes(*length) as usize).ok_or(Error::Shape)?;
    let header: Header = message_pack::decode(header).map_err(Error::Header)?;
    if header.format > FORMAT {
        return Err(Error::Format(header.format));
    }
    Ok((header, state))
}

/// The header alone, after the whole file was verified.
pub(crate) fn header(bytes: &[u8]) -> Result<Header, Error> {
    split(bytes).map(|(header, _)| header)
}

/// Header and state, after the whole file was verified.
pub(crate) fn decode(bytes: &[u8]) -> Result<(Header, State), Error> {
    let (header, state) = split(bytes)?;
    Ok((header, holm_model::snapshot::decode(state)?))
}

/// The cluster that `state` belongs to, if it is not `cluster`.
pub(crate) fn stranger(state: &State, cluster: ClusterId) -> Option<ClusterId> {
    state.cluster.as_ref().map(|found| found.id).filter(|found| *found != cluster)
}

/// Refuses to create a new node beside an old snapshot, which its first start would take for its own.
pub(crate) fn refuse_leftover(data_dir: &Path) -> Result<(), Error> {
    let path = data_dir.join(DIR).join(FILE);
    match files::exists(&path) {
        Ok(false) => Ok(()),
        Ok(true) => Err(Error::Orphan(data_dir.to_owned())),
        Err(error) => Err(Error::Io(path, error)),
    }
}

/// The snapshot file in force. Clones share it.
#[derive(Clone, Debug)]
pub struct File {
    path: PathBuf,
    in_force: Arc<Mutex<CurrentSnapshot>>,
}

/// Locked while a snapshot is written: one that this node writes, and one that it receives meanwhile, may end in any
/// order.
#[derive(Debug, Default)]
struct CurrentSnapshot {
    last_log_id: Option<LogId>,
    closed: bool,
}

impl File {
    /// The snapshot file in `data_dir`. Creates the directory for snapshots if necessary.
    ///
    /// # Errors
    /// If the directory cannot be created.
    pub fn open(data_dir: &Path) -> Result<Self, Error> {
        let dir = data_dir.join(DIR);
        let io = |source| Error::Io(dir.clone(), source);
        if !files::exists(&dir).map_err(io)? {
            files::create_dir_all(&dir).map_err(io)?;
            durable::sync_parent(&dir).map_err(io)?;
        }
        Ok(Self { path: dir.join(FILE), in_force: Arc::default() })
    }

    /// The bytes of the snapshot; `None` before the first.
    pub(crate) fn read(&self) -> Result<Option<Bytes>, Error> {
        match files::read(&self.path) {
            Ok(bytes) => Ok(Some(bytes.into())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(Error::Io(self.path.clone(), error)),
        }
    }

    /// The snapshot, verified to belong to `cluster`; `None` before the first.
    pub(crate) fn load(&self, cluster: ClusterId) -> Result<Option<(Header, State)>, Error> {
        let Some(bytes) = self.read()? else { return Ok(None) };
        let (header, state) = decode(&bytes).map_err(|error| self.damaged(error))?;
        if let Some(cluster) = stranger(&state, cluster) {
            return Err(Error::WrongOwner { path: self.path.clone(), cluster });
        }
        self.in_force.lock().last_log_id = header.last_log_id;
        Ok(Some((header, state)))
    }

    /// Puts a snapshot in force, unless the current one covers more. On failure the current one stays.
    pub(crate) fn replace(&self, last_log_id: Option<LogId>, bytes: &[u8]) -> Result<(), Error> {
        let mut in_force = self.in_force.lock();
        let io = |error| Error::Io(self.path.clone(), error);
        if in_force.closed {
            return Err(io(io::Error::new(io::ErrorKind::BrokenPipe, "the node has stopped")));
        }
        if in_force.last_log_id > last_log_id {
            return Ok(());
        }
        durable::replace(&self.path, bytes).map_err(io)?;
        in_force.last_log_id = last_log_id;
        Ok(())
    }

    /// Prevents all further writes.
    pub(crate) fn close(&self) {
        self.in_force.lock().closed = true;
    }

    pub(crate) fn damaged(&self, source: Error) -> Error {
        use holm_model::snapshot::Error as State;
        if matches!(source, Error::Format(_) | Error::State(State::Version { .. } | State::Format(_))) {
            // The snapshot is undamaged, but of a later release.
            return source;
        }
        Error::Damaged { path: self.path.clone(), source: Box::new(source) }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn sample() -> Bytes {
        encode(None, &Membership::default(), &State::default())
    }

    #[test]
    fn an_encoded_snapshot_is_decoded_unchanged() {
        let (header, state) = decode(&sample()).unwrap();
        assert_eq!(header.last_log_id, None);
        assert_eq!(state, State::default());
    }

    #[test]
    fn every_flipped_bit_is_noticed() {
        let sample = sample();
        for at in 0..sample.len() {
            let mut bytes = sample.to_vec();
            bytes[at] ^= 1;
            assert!(decode(&bytes).is_err(), "byte {at}");
        }
    }

    #[test]
    fn every_truncation_is_noticed() {
        let sample = sample();
        for length in 0..sample.len() {
            assert!(decode(&sample[..length]).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn a_failed_replacement_keeps_the_file_in_force() {
        let dir = tempfile::tempdir().unwrap();
        let file = File::open(dir.path()).unwrap();
        file.replace(None, b"old").unwrap();
        // A directory in place of the temporary file prevents the write.
        fs::create_dir(file.path.with_extension("tmp")).unwrap();
        assert!(file.replace(None, b"new").is_err());
        assert_eq!(file.read().unwrap().unwrap(), &b"old"[..]);
    }

    #[test]
    fn an_older_snapshot_never_replaces_a_newer_one() {
        let dir = tempfile::tempdir().unwrap();
        let file = File::open(dir.path()).unwrap();
        let log_id = |index| Some(openraft::testing::log_id::<crate::types::TypeConfig>(1, 1, index));
        file.replace(log_id(9), b"newer").unwrap();
        file.clone().replace(log_id(5), b"older").unwrap();
        assert_eq!(file.read().unwrap().unwrap(), &b"newer"[..]);
    }

    #[test]
    fn a_stopped_node_writes_no_snapshot() {
        let dir = tempfile::tempdir().unwrap();
        let file = File::open(dir.path()).unwrap();
        file.clone().close();
        assert!(file.replace(None, b"late").is_err());
        assert!(file.read().unwrap().is_none());
    }
}

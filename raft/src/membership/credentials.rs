//! The key of this node, and the members as it knew them last: with them it connects to the others before it has applied any
//! entry. Both lie beside `node.json`, where only the daemon's user can read them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use holm_model::access::AccessMode;
use holm_model::message_pack;
use holm_model::secret::Secret;
use holm_trust::{Members, NodeKey, Trust};

use crate::advice::REJOIN;
use crate::host::{durable, files, real_files};
use crate::identity::Identity;
use crate::{simulated, snapshot, store};

/// PKCS #8, as DER.
pub(super) const KEY_FILE: &str = "private.key";
/// Keys that the node has made since, the newest last: a list of PKCS #8 as MessagePack.
pub(super) const NEWER_KEYS_FILE: &str = "private.keys";
/// How many of them are kept. Members that were away while the node made them all do not know it any more.
const NEWER_KEYS: usize = 8;
pub(super) const MEMBERS_FILE: &str = "members";

/// Why a node cannot say who it is.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {}", .0.display())]
    Read(PathBuf, #[source] io::Error),
    #[error("cannot write {}", .0.display())]
    Write(PathBuf, #[source] io::Error),
    #[error("{} is damaged. {REJOIN}", .0.display())]
    Damaged(PathBuf),
}

/// This node's own key, as it is on disk.
#[derive(Debug)]
pub(crate) struct Credentials {
    data_dir: PathBuf,
    /// The first one; none in a simulation, where nothing is encrypted.
    key: Option<Arc<NodeKey>>,
    /// Newer keys as of the start of the process.
    newer: Vec<Arc<NodeKey>>,
}

impl Credentials {
    /// Opens the credentials in `data_dir`, and makes a key if there is none. A full disk may delay writing the key.
    pub(crate) fn open(data_dir: &Path) -> Result<Self, Error> {
        let data_dir = data_dir.to_owned();
        if simulated::is_on() {
            return Ok(Self { data_dir, key: None, newer: Vec::new() });
        }
        let path = data_dir.join(KEY_FILE);
        let key = match files::read(&path) {
            Ok(bytes) => NodeKey::from_pkcs8(&Secret::new(bytes)).ok_or(Error::Damaged(path))?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => NodeKey::generate(),
            Err(error) => return Err(Error::Read(path, error)),
        };
        let newer = load_newer_keys(&data_dir)?;
        Ok(Self { data_dir, key: Some(Arc::new(key)), newer })
    }

    /// A new key, on disk in place of the one before. A join or a new cluster begins with it: by an old key a cluster would
    /// take the host for the node that had it.
    pub(crate) fn make(data_dir: &Path) -> Result<Self, Error> {
        let key = Some(Arc::new(NodeKey::generate()));
        let credentials = Self { data_dir: data_dir.to_owned(), key, newer: Vec::new() };
        for file in [NEWER_KEYS_FILE, KEY_FILE] {
            let _ = files::remove_file(data_dir.join(file));
        }
        credentials.save_key()?;
        Ok(credentials)
    }

    pub(crate) fn key(&self) -> Option<&Arc<NodeKey>> {
        self.key.as_ref()
    }

    /// Makes the key durable. It must not be reported to the cluster before: a later start would have another.
    pub(crate) fn save_key(&self) -> Result<(), Error> {
        let path = self.data_dir.join(KEY_FILE);
        let write = |source| Error::Write(path.clone(), source);
        match &self.key {
            Some(key) if !files::exists(&path).map_err(write)? => {
                durable::replace(&path, key.pkcs8().reveal()).map_err(write)
            }
            _ => Ok(()),
        }
    }

    /// Makes `keys` durable, which begin with the first one. A newer key must not be reported before.
    pub(crate) fn save_newer_keys(&self, keys: &[Arc<NodeKey>]) -> Result<(), Error> {
        let newer = keys.get(1..).unwrap_or_default();
        let kept = &newer[newer.len().saturating_sub(NEWER_KEYS)..];
        let secrets: Vec<Secret> = kept.iter().map(|key| key.pkcs8()).collect();
        let bytes = message_pack::encode(&secrets);
        let path = self.data_dir.join(NEWER_KEYS_FILE);
        durable::replace(&path, &bytes).map_err(|source| Error::Write(path, source))
    }

    /// Makes what is known of the members durable.
    pub(crate) fn save_members(&self, members: &Members) -> Result<(), Error> {
        // The log will hold the key of the cluster's authority, and files that an earlier release made can be read by all.
        for dir in [store::segments_dir(&self.data_dir), self.data_dir.join(snapshot::DIR)] {
            match real_files::make_private(&dir) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    return Err(Error::Write(dir, error));
                }
                _ => {}
            }
        }
        let path = self.data_dir.join(MEMBERS_FILE);
        let bytes = message_pack::encode(members);
        durable::replace(&path, &bytes).map_err(|source| Error::Write(path, source))
    }

    /// Trust in the members as the node of `identity` knew them last.
    pub(crate) fn trust(&self, identity: &Identity, advertise: &str) -> Result<Trust, Error> {
        let Some(key) = &self.key else { return Ok(Trust::plain(identity.cluster, identity.node)) };
        let members = load_members(&self.data_dir)?.filter(|members| members.cluster == identity.cluster);
        let members = members.unwrap_or_else(|| Members::unknown(identity.cluster));
        let recorded = members.keys.get(&identity.node).copied().flatten();
        let mut keys = [key].into_iter().chain(&self.newer);
        if recorded.is_some_and(|recorded| keys.all(|key| key.digest() != recorded)) {
            tracing::error!(
                "{KEY_FILE} does not match the key that the cluster has stored for this node, so other \
                 nodes refuse its connections. {REJOIN}"
            );
        }
        let trust = Trust::new(identity.node, Arc::clone(key), &[host(advertise); HOSTS], members);
        self.newer.iter().for_each(|key| trust.add_key(Arc::clone(key)));
        Ok(trust)
    }
}

fn load_newer_keys(data_dir: &Path) -> Result<Vec<Arc<NodeKey>>, Error> {
    let path = data_dir.join(NEWER_KEYS_FILE);
    let bytes = match files::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(Error::Read(path, error)),
    };
    let secrets: Option<Vec<Secret>> = message_pack::decode(&bytes).ok();
    let keys =
        secrets.and_then(|secrets| secrets.iter().map(NodeKey::from_pkcs8).collect::<Option<Vec<_>>>());
    Ok(keys.ok_or(Error::Damaged(path))?.into_iter().map(Arc::new).collect())
}

fn load_members(data_dir: &Path) -> Result<Option<Members>, Error> {
    let path = data_dir.join(MEMBERS_FILE);
    match files::read(&path) {
        Ok(bytes) => message_pack::decode(&bytes).map(Some).map_err(|_| Error::Damaged(path)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::Read(path, error)),
    }
}

/// Whether the cluster of the node in `data_dir` encrypts the connections between nodes, as the node knew last. A cluster that
/// was closed goes on with that after it was opened again.
///
/// # Errors
/// When that cannot be read.
pub fn encrypts(data_dir: &Path) -> Result<bool, Error> {
    let members = load_members(data_dir)?;
    Ok(members.is_some_and(|members| members.mode != AccessMode::Open || members.authority.is_some()))
}

/// The keys on the disk of the node in `data_dir`, the newest first.
///
/// # Errors
/// When they are missing or cannot be read.
pub fn stored_keys(data_dir: &Path) -> Result<Vec<Arc<NodeKey>>, Error> {
    let path = data_dir.join(KEY_FILE);
    files::read(&path).map_err(|error| Error::Read(path, error))?;
    let Credentials { key, newer, .. } = Credentials::open(data_dir)?;
    Ok(newer.into_iter().rev().chain(key).collect())
}

/// How many addresses a node has: where it says that it is, and as the state has its peer and its REST service.
pub(crate) const HOSTS: usize = 3;

/// `HOST:PORT` without the port, as a certificate has it.
pub(crate) fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use holm_model::{ClusterId, NodeId};

    use super::*;

    #[test]
    fn node_keeps_its_key_where_only_its_user_can_read_it() {
        let dir = tempfile::tempdir().unwrap();
        let key = |credentials: &Credentials| credentials.key().map(|key| key.digest());
        let made = Credentials::make(dir.path()).unwrap();
        assert_eq!(key(&Credentials::open(dir.path()).unwrap()), key(&made));
        let mode = dir.path().join(KEY_FILE).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        std::fs::write(dir.path().join(KEY_FILE), b"scribble").unwrap();
        let error = Credentials::open(dir.path()).unwrap_err().to_string();
        assert!(error.contains("private.key is damaged") && error.contains("holmd join"), "{error}");
    }

    #[test]
    fn node_keeps_its_newer_keys_beside_the_first_one() {
        let dir = tempfile::tempdir().unwrap();
        let credentials = Credentials::make(dir.path()).unwrap();
        let first = Arc::clone(credentials.key().unwrap());
        let newer: Vec<_> = (0..10).map(|_| Arc::new(NodeKey::generate())).collect();
        let all: Vec<_> = [first].into_iter().chain(newer).collect();
        credentials.save_newer_keys(&all).unwrap();
        let identity = Identity::new(ClusterId::default(), NodeId(1), "a".to_owned(), None, 1);
        let kept = Credentials::open(dir.path()).unwrap().trust(&identity, "10.0.0.1:7461").unwrap().keys();
        let digests = |keys: &[Arc<NodeKey>]| keys.iter().map(|key| key.digest()).collect::<Vec<_>>();
        assert_eq!(digests(&kept), digests(&[&all[..1], &all[3..]].concat()));
        Credentials::make(dir.path()).unwrap();
        let joined = Credentials::open(dir.path()).unwrap().trust(&identity, "10.0.0.1:7461").unwrap();
        assert_eq!(joined.keys().len(), 1, "a node that joins anew has no key of the node before");
    }

    #[test]
    fn starting_node_trusts_the_members_it_knew_last() {
        let dir = tempfile::tempdir().unwrap();
        assert!(!encrypts(dir.path()).unwrap());
        let cluster = ClusterId::default();
        let members = Members::closed(cluster, holm_trust::new_authority(cluster));
        let credentials = Credentials::open(dir.path()).unwrap();
        credentials.save_members(&members).unwrap();
        assert!(encrypts(dir.path()).unwrap());
        let identity = Identity::new(cluster, NodeId(1), "a".to_owned(), None, 1);
        let trust = credentials.trust(&identity, "10.0.0.1:7461").unwrap();
        assert_eq!(*trust.members(), members);
    }
}

//! The identity of a node: `node.json`, beside the store. It also holds lower bounds of the store's content, made
//! durable separately, so that a store that lost its end, or everything, is noticed before the node votes twice or
//! forgets what it acknowledged. A node id lives and dies with its store.

use std::io;
use std::path::{Path, PathBuf};

use holm_model::command::InitCluster;
use holm_model::version::CLUSTER_VERSION;
use holm_model::version::Feature;
use holm_model::{ClusterId, NodeId};
use serde::{Deserialize, Serialize};

use crate::advice::REJOIN;
use crate::host::{durable, files};

pub(crate) const FILE: &str = "node.json";
const MACHINE_ID: &str = "/etc/machine-id";

/// Content of `node.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The cluster version that a binary must know to use this data directory. An older binary refuses it before
    /// changing anything.
    format: u32,
    pub cluster: ClusterId,
    pub node: NodeId,
    pub name: String,
    /// The machine on which the node was last started; none if it has no id. See [`Self::settle`].
    #[serde(default)]
    pub(crate) machine: Option<String>,
    /// On the first node: the command that its first start proposes. It is kept, so that an interrupted start is
    /// repeated.
    pub bootstrap: Option<InitCluster>,
    /// The generation of the cluster that the node belongs to; none in the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    generation: Option<Generation>,
    /// Lower bounds of what the store must contain.
    pub bounds: Bounds,
}

/// A generation of a cluster (see [`crate::generation`]). Two that were opened apart from each other may have one number, and
/// are then [rivals](crate::generation::rivals).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Generation {
    pub number: u32,
    /// The id of its Raft group: that of the cluster in the first generation.
    pub group: ClusterId,
}

/// Lower bounds of the store's content.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bounds {
    /// Term and candidate of a durable vote.
    pub vote: (u64, u64),
    /// Index of a log entry that was committed, and durable here.
    pub log_index: u64,
}

/// Why there is no identity, or why it must not be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot read {}", .0.display())]
    Read(PathBuf, #[source] io::Error),
    #[error("cannot write {}", .0.display())]
    Write(PathBuf, #[source] io::Error),
    #[error("{} is damaged. {REJOIN}", .0.display())]
    Parse(PathBuf, #[source] serde_json::Error),
    #[error("{} has format {found}, but this release supports formats up to {CLUSTER_VERSION}. Install the \
         release that wrote the file", path.display())]
    Format { path: PathBuf, found: u32 },
    #[error("there is no node in {}. Run `holmd init` to create a cluster, or `holmd join` to join an existing \
         one", .0.display())]
    Missing(PathBuf),
    #[error("there is already a node in {}. Start it with `holmd run`, or choose another data directory", .0.display())]
    Exists(PathBuf),
    #[error(
        "{} was last used on another machine (id {found}, but this machine has id {here}). If the \
         directory was copied, do not start it, because two nodes with the same id can make the cluster \
         lose acknowledged writes. If it was moved and no longer runs elsewhere, start it once with \
         `holmd run --moved`", path.display()
    )]
    Elsewhere { path: PathBuf, found: String, here: String },
    #[error("{field}: {message}")]
    Invalid { field: &'static str, message: String },
}

impl Identity {
    /// The identity of a new node in a cluster of `version`, which every binary that opens its data directory must
    /// know.
    pub(crate) fn new(
        cluster: ClusterId,
        node: NodeId,
        name: String,
        bootstrap: Option<InitCluster>,
        version: u32,
    ) -> Self {
        Self {
            format: version,
            cluster,
            node,
            name,
            machine: machine_id(),
            bootstrap,
            generation: None,
            bounds: Bounds::default(),
        }
    }

    /// This node in a later generation of its cluster, with a store that is made anew.
    pub(crate) fn of_generation(mut self, generation: Generation) -> Self {
        self.generation = (generation.group != self.cluster).then_some(generation);
        // Binaries of earlier versions would take the node for one of the first generation.
        self.require(Feature::Generations.version());
        Self { bootstrap: None, bounds: Bounds::default(), ..self }
    }

    /// The generation of the cluster that the node belongs to.
    pub fn generation(&self) -> Generation {
        self.generation.unwrap_or(Generation { number: 1, group: self.cluster })
    }

    /// The Raft group that the node belongs to, by which its calls are told from those of other generations.
    pub fn group(&self) -> ClusterId {
        self.generation().group
    }

    /// Reads the identity in `data_dir`.
    ///
    /// # Errors
    /// If there is none, or it cannot be read.
    pub fn load(data_dir: &Path) -> Result<Self, Error> {
        let path = data_dir.join(FILE);
        let bytes = match files::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(Error::Missing(data_dir.to_owned()));
            }
            Err(error) => return Err(Error::Read(path, error)),
        };
        let identity: Self =
            serde_json::from_slice(&bytes).map_err(|source| Error::Parse(path.clone(), source))?;
        if identity.format > CLUSTER_VERSION {
            return Err(Error::Format { path, found: identity.format });
        }
        Ok(identity)
    }

    /// Binds this identity to the machine `here`, if it is bound to none, or was `moved` there. A copied data directory
    /// would be a second node of the same id, with a vote and VMs of its own. Returns whether anything changed.
    ///
    /// # Errors
    /// If the identity is bound to another machine.
    pub(crate) fn settle(
        &mut self,
        data_dir: &Path,
        here: Option<String>,
        moved: bool,
    ) -> Result<bool, Error> {
        let Some(here) = here else {
            tracing::warn!(
                "{MACHINE_ID} contains no id, so holmd cannot detect whether this node's data was copied"
            );
            return Ok(false);
        };
        match &self.machine {
            Some(found) if *found == here => return Ok(false),
            Some(found) if !moved => {
                return Err(Error::Elsewhere { path: data_dir.to_owned(), found: found.clone(), here });
            }
            Some(_) => tracing::info!(machine = here, "the node has moved to this machine"),
            None => {}
        }
        self.machine = Some(here);
        Ok(true)
    }

    /// The cluster version that a binary must know to use the data directory. It also determines where the log is kept.
    pub(crate) const fn version(&self) -> u32 {
        self.format
    }

    /// Keeps binaries away that do not know cluster `version`. Returns whether anything changed.
    pub(crate) fn require(&mut self, version: u32) -> bool {
        let raised = version > self.format;
        self.format = self.format.max(version);
        raised
    }

    /// Whether `data_dir` already holds a node.
    pub fn exists(data_dir: &Path) -> bool {
        files::exists(data_dir.join(FILE)).unwrap_or(false)
    }

    /// Writes the identity durably.
    pub(crate) fn save(&self, data_dir: &Path) -> Result<(), Error> {
        let path = data_dir.join(FILE);
        let bytes = serde_json::to_vec_pretty(self).expect("plain data always encodes into memory");
        durable::replace(&path, &bytes).map_err(|source| Error::Write(path, source))
    }
}

/// The id of this machine or container; none if it has none.
pub(crate) fn machine_id() -> Option<String> {
    let id = String::from_utf8(files::read(MACHINE_ID).ok()?).ok()?;
    let id = id.trim();
    // systemd writes this word while a machine boots for the first time.
    (!id.is_empty() && id != "uninitialized").then(|| id.to_owned())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn identity() -> Identity {
        Identity::new(ClusterId(uuid::Uuid::from_u128(7)), NodeId(3), "c".to_owned(), None, 1)
    }

    #[test]
    fn a_saved_identity_is_loaded_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        identity().save(dir.path()).unwrap();
        assert_eq!(Identity::load(dir.path()).unwrap(), identity());
    }

    #[test]
    fn an_identity_is_bound_to_its_machine_until_it_is_moved() {
        let dir = Path::new("/data");
        let here = |name: &str| Some(name.to_owned());
        let mut identity = Identity { machine: None, ..identity() };
        assert!(!identity.settle(dir, None, false).unwrap());
        assert!(identity.settle(dir, here("a"), false).unwrap(), "bound where it is first started");
        assert!(!identity.settle(dir, here("a"), false).unwrap());
        assert!(!identity.settle(dir, here("a"), true).unwrap());
        let error = identity.settle(dir, here("b"), false).unwrap_err().to_string();
        assert!(
            error.contains("/data was last used on another machine (id a, but this machine has id b)"),
            "{error}"
        );
        assert!(error.contains("holmd run --moved"), "{error}");
        assert!(!identity.settle(dir, None, false).unwrap(), "nothing to compare with");
        assert!(identity.settle(dir, here("b"), true).unwrap());
        assert!(identity.settle(dir, here("a"), false).is_err(), "where it came from");
    }

    #[test]
    fn a_missing_identity_says_how_to_get_one() {
        let dir = tempfile::tempdir().unwrap();
        let error = Identity::load(dir.path()).unwrap_err().to_string();
        assert!(error.contains("holmd init") && error.contains("holmd join"), "{error}");
    }

    #[test]
    fn a_damaged_identity_says_how_to_rejoin() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(FILE), b"{\"format\":1,\"clus").unwrap();
        let error = Identity::load(dir.path()).unwrap_err().to_string();
        assert!(error.contains("damaged") && error.contains("holmd join"), "{error}");
    }

    #[test]
    fn an_identity_of_a_later_format_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let mut identity = identity();
        assert!(identity.require(CLUSTER_VERSION) && !identity.require(1));
        identity.save(dir.path()).unwrap();
        assert_eq!(Identity::load(dir.path()).unwrap(), identity);
        identity.require(CLUSTER_VERSION + 1);
        identity.save(dir.path()).unwrap();
        let error = Identity::load(dir.path()).unwrap_err().to_string();
        assert!(error.contains("Install the release that wrote the file"), "{error}");
    }
}

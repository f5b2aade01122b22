//! Opens the store and the repository of a record.

use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use holm_api::Code;
use holm_model::backup::{Bucket, Location, Protection};
use holm_model::reply::Kind;
use holm_model::secret::Secret;
use holm_model::{RepositoryId, State};
use holm_node_base::app::App;
use holm_restic::{Error, MasterKey, Repository};
use holm_store::{BucketSettings, Directory, Link, Store};

use crate::{Failure, Result};

/// The object with which the protection of a bucket is tested.
const PROBE: &str = "holm/probe";

/// Everything that a thread needs to open a repository.
#[derive(Clone)]
pub struct Connection {
    pub location: Location,
    key: Secret,
    cache: PathBuf,
    link: Arc<Link>,
}

/// Ends the transfers of a [`Connection`].
pub struct CancelOnDrop(Arc<Link>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

impl Connection {
    /// With `is_limited`, it keeps to the repository's bandwidth.
    pub fn of(app: &App, state: &State, id: RepositoryId, is_limited: bool) -> Result<Self> {
        let record = state
            .vault
            .repositories
            .get(&id)
            .ok_or_else(|| Failure::not_found(Kind::Repository, &id.to_string()))?;
        let link = link(holm_model::link::of_repository(state, record).bytes_per_s.filter(|_| is_limited));
        Ok(Self {
            location: record.location.clone(),
            key: record.key.clone(),
            cache: cache_dir(app).join(id.to_string()),
            link,
        })
    }

    pub fn cancel_on_drop(&self) -> CancelOnDrop {
        CancelOnDrop(Arc::clone(&self.link))
    }

    /// It blocks.
    pub fn open(&self) -> holm_restic::Result<Repository> {
        let key = self.key.reveal().try_into().map_err(|_| Error::OtherRepository(self.location.place()))?;
        Repository::open(open(&self.location, &self.link)?, MasterKey(key), Some(self.cache.clone()))
    }

    /// It blocks. None for a directory.
    pub fn test_protection(&self) -> holm_restic::Result<Option<Protection>> {
        test_protection(&self.location, &self.link)
    }
}

/// The copies of the metadata of all repositories on this node.
pub fn cache_dir(app: &App) -> PathBuf {
    app.hypervisor.vm_root().with_file_name("backup-cache")
}

pub fn link(bytes_per_s: Option<u64>) -> Arc<Link> {
    let mut link = Link::new(|warning| tracing::warn!(warning, "a request to a backup store failed"));
    link.bytes_per_s = bytes_per_s.and_then(NonZeroU64::new);
    let retry_for =
        std::env::var("HOLM_S3_RETRY_FOR").ok().and_then(|time| humantime::parse_duration(&time).ok());
    link.retry_for = retry_for.unwrap_or(link.retry_for);
    Arc::new(link)
}

/// It blocks.
pub fn open(location: &Location, link: &Arc<Link>) -> holm_restic::Result<Arc<dyn Store>> {
    Ok(match location {
        Location::Directory(path) => Arc::new(
            Directory::open_mounted(Path::new(path))
                .map_err(|error| unusable(location, &error))?
                .with_link(Arc::clone(link)),
        ),
        Location::Bucket(it) if it.reads_earlier_versions => {
            Arc::new(bucket(location, it, link)?.earlier_versions())
        }
        Location::Bucket(it) => Arc::new(bucket(location, it, link)?),
    })
}

pub fn test_protection(location: &Location, link: &Arc<Link>) -> holm_restic::Result<Option<Protection>> {
    let Location::Bucket(settings) = location else { return Ok(None) };
    let tested = bucket(location, settings, link)?.test_protection(PROBE);
    Ok(Some(
        match tested.map_err(|cause| Error::Store {
            action: "test the protection of",
            place: location.place(),
            cause,
        })? {
            holm_store::Protection::Protected => Protection::Protected,
            holm_store::Protection::NotVersioned => Protection::NotVersioned,
            holm_store::Protection::CanDeleteVersions => Protection::CanDeleteVersions,
        },
    ))
}

fn bucket(location: &Location, bucket: &Bucket, link: &Arc<Link>) -> holm_restic::Result<holm_store::Bucket> {
    let text = |secret: &Secret| String::from_utf8_lossy(secret.reveal()).into_owned();
    let settings = BucketSettings {
        endpoint: bucket.endpoint.clone(),
        region: bucket.region.clone(),
        key: text(&bucket.access_key),
        secret: text(&bucket.secret_key),
        session_token: None,
        authorities: bucket.authorities.clone(),
    };
    holm_store::Bucket::open(&bucket.path, &settings, Arc::clone(link))
        .map_err(|error| unusable(location, &error))
}

fn unusable(location: &Location, error: &holm_store::Error) -> Error {
    let cause = match error {
        holm_store::Error::Unmounted { point, command, .. } => {
            format!("{} is not mounted. Mount it with `{command}`", point.display())
        }
        holm_store::Error::Unusable { cause, .. } => {
            format!("{cause}. The directory must exist on every node")
        }
        other => other.to_string(),
    };
    Error::Store { action: "open", place: location.place(), cause: std::io::Error::other(cause) }
}

/// The failure of a request that has used a store. The status is not 5xx, because repeating it at once would not help.
pub fn failure(error: &Error) -> Failure {
    match error {
        _ if error.is_damage() => Failure::new(Code::ChecksumMismatch, format!("the backup cannot be read: {error}"))
            .hint("use another backup. `holm backup list` shows the intact ones when the check that has now begun is finished"),
        Error::Passphrase(_) => Failure::new(Code::InvalidField, error.to_string()).field("passphrase"),
        _ => Failure::new(Code::WrongState, error.to_string()),
    }
}

/// Runs `work` on a thread of its own. The runtime's shutdown would wait for one of its threads that hangs in a store.
pub async fn on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let failed = |cause: &dyn std::fmt::Display| {
        Failure::new(Code::Internal, format!("the work on the repository failed: {cause}"))
    };
    let thread = std::thread::Builder::new().name("backup".to_owned());
    thread.spawn(move || drop(sender.send(work()))).map_err(|error| failed(&error))?;
    receiver.await.map_err(|_| failed(&"its thread panicked"))
}

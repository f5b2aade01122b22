//! Creates, changes and removes repositories, and begins the work on them.

mod preflight;
pub mod probe;
pub mod sheet;

use holm_api::Code;
use holm_api::backups::{BackupWindow, CreateBackupRepository, PatchBackupRepository, S3Settings};
use holm_model::access::AccessRole;
use holm_model::backup::{Bucket, GRACE_S_MAX, Limits, Location, TimeWindow};
use holm_model::command::{BackupChange, BackupRequest, NewRepository};
use holm_model::reply::Kind;
use holm_model::secret::{Digest, Secret};
use holm_model::{RepositoryId, WriterId, limits};
use holm_node_base::app::App;
use holm_restic::{Error, Folder, Repository};
use holm_store::S3;
use uuid::Uuid;

use self::preflight::{check_passphrase, prepare_cluster};
use super::store::{self, Connection, on_thread};
use super::{calendar, command, find_repository};
use crate::volumes::shared_path;
use crate::{Accepted, Basis, Failure, Intent, Result, perform};

/// Creates the repository in its store, or opens an existing one, and then records it.
pub async fn create(app: &App, intent: &Intent, body: &CreateBackupRepository) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    if body.earlier_versions && !(body.existing && body.location.starts_with(S3)) {
        return Err(Failure::invalid("earlier_versions", "needs an existing repository in an S3 store"));
    }
    if !body.existing {
        check_passphrase(&body.passphrase)?;
    }
    let mut new = NewRepository {
        id: RepositoryId(Uuid::now_v7()),
        name: body.name.clone(),
        location: location(app, &body.location, body.s3.as_ref(), body.earlier_versions).await?,
        key: Secret::new(Vec::new()),
        key_file: Digest([0; 32]),
        writer: (!body.existing).then(|| WriterId(Uuid::new_v4())),
        limits: Limits {
            bytes_per_s: body.bandwidth_bytes_per_s,
            window: body.window.as_ref().map(window).transpose()?,
        },
        protection: None,
        off_site: body.off_site,
    };
    let published = intent.read(&app.raft).await?;
    if let Some(done) = intent.answered(&published.state)? {
        return Ok(Accepted { done, duplicate: true, published });
    }
    // A request that the cluster would refuse must leave the store empty.
    let state = &published.state;
    prepare_cluster(app, intent, state, command(BackupChange::CreateRepository(new.clone()))).await?;
    if intent.rehearsal.is_some() {
        // A rehearsal leaves the store alone. The key only has to differ from those of other repositories.
        new.key = Secret::new(new.id.0.as_bytes().to_vec());
        let create = command(BackupChange::CreateRepository(new));
        return perform(&app.raft, intent, Basis::Local, move |_| Ok(create.clone())).await;
    }
    let cluster = state.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default();
    let known_keys: Vec<Secret> = state.vault.repositories.values().map(|it| it.key.clone()).collect();
    let passphrase = body.passphrase.clone();
    let new = on_thread(move || prepare(&mut new, &passphrase, &cluster, &known_keys).map(|()| new)).await?;
    let new = new.map_err(|error| match error {
        Error::NotEmpty(place) => Failure::new(Code::WrongState, format!("{place} is not empty"))
            .hint("choose an empty folder. To use the repository that is there, add --existing"),
        error => store::failure(&error),
    })?;
    perform(&app.raft, intent, Basis::Local, |_| Ok(command(BackupChange::CreateRepository(new.clone()))))
        .await
}

/// Completes `new` from its store.
fn prepare(
    new: &mut NewRepository,
    passphrase: &str,
    cluster: &str,
    known_keys: &[Secret],
) -> holm_restic::Result<()> {
    let link = store::link(None);
    let store = store::open(&new.location, &link)?;
    let key_of = |repository: &Repository| Secret::new(repository.master_key().0.to_vec());
    let (repository, key_file) = match (new.writer, Repository::unlock(store.clone(), passphrase)) {
        (None, opened) => opened?,
        (Some(_), Err(Error::NoRepository(_))) => Repository::create(store, passphrase)?,
        // An earlier attempt has created it, and was interrupted.
        (Some(_), Ok((found, key_file)))
            if found.list(Folder::Snapshots)?.is_empty() && !known_keys.contains(&key_of(&found)) =>
        {
            (found, key_file)
        }
        (Some(_), Ok(_) | Err(Error::Passphrase(_))) => return Err(Error::NotEmpty(new.location.place())),
        (Some(_), Err(error)) => return Err(error),
    };
    (new.key, new.key_file) = (key_of(&repository), Digest(key_file.0));
    if let Some(writer) = new.writer {
        new.protection = store::test_protection(&new.location, &link)?;
        repository.take_over(&writer.to_string(), cluster)?;
    }
    Ok(())
}

/// Tests a new place, new credentials or a passphrase, and then records the changes.
pub async fn update(
    app: &App,
    intent: &Intent,
    name: &str,
    body: &PatchBackupRepository,
) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    if body.remove_window && body.window.is_some() {
        return Err(Failure::invalid("remove_window", "cannot be combined with a new window"));
    }
    if body.grace_s.is_some_and(|grace_s| grace_s > GRACE_S_MAX) {
        return Err(Failure::invalid(
            "grace_s",
            format!("must be at most {}", holm_wording::amount("grace_s", GRACE_S_MAX.into())),
        ));
    }
    let published = intent.read(&app.raft).await?;
    let old = find_repository(&published.state, name)?;
    let window = body.window.as_ref().map(window).transpose()?.or(old
        .limits
        .window
        .clone()
        .filter(|_| !body.remove_window));
    let limits = Limits {
        bytes_per_s: body.bandwidth_bytes_per_s.or(old.limits.bytes_per_s).filter(|rate| *rate > 0),
        window,
    };
    let place = body.location.clone().unwrap_or_else(|| old.location.place());
    let location = match (&old.location, place.strip_prefix(S3), &body.s3) {
        (_, _, None) if body.location.is_none() => None,
        (Location::Bucket(bucket), Some(path), None) => {
            Some(Location::Bucket(Bucket { path: bucket_path(path)?, ..bucket.clone() }))
        }
        (_, _, s3) => Some(location(app, &place, s3.as_ref(), old.location.reads_earlier_versions()).await?),
    };
    let (mut key_file, mut protection) = (None, None);
    if intent.rehearsal.is_none() && (location.is_some() || body.passphrase.is_some()) {
        let mut connection = Connection::of(app, &published.state, old.id, false)?;
        connection.location = location.clone().unwrap_or(connection.location);
        let (passphrase, tests_protection) =
            (body.passphrase.clone(), location.is_some() && old.writer.is_some());
        let tested = on_thread(move || {
            connection.open()?;
            let unlock = |passphrase: String| {
                Repository::unlock(store::open(&connection.location, &store::link(None))?, &passphrase)
            };
            let key_file = passphrase.map(unlock).transpose()?.map(|(_, id)| Digest(id.0));
            Ok((key_file, if tests_protection { connection.test_protection()? } else { None }))
        });
        (key_file, protection) = tested.await?.map_err(|error| store::failure(&error))?;
    }
    let limits = Some(limits).filter(|limits| *limits != old.limits);
    let has_other_changes =
        location.is_some() || key_file.is_some() || limits.is_some() || body.off_site.is_some();
    let change = BackupChange::UpdateRepository {
        id: old.id,
        location,
        key_file,
        limits,
        protection,
        expected: intent.expected,
        off_site: body.off_site,
    };
    let Some(grace_s) = body.grace_s else {
        return perform(&app.raft, intent, Basis::Local, |_| Ok(command(change.clone()))).await;
    };
    let set_grace = |expected| command(BackupChange::SetGrace { id: old.id, grace_s, expected });
    // The grace period has its own command. It comes last, and has the request's idempotency key.
    let first = intent.once_more("settings before the grace period");
    let mut expected = intent.expected;
    if intent.answered(&published.state)?.is_none()
        && (has_other_changes || first.answered(&published.state)?.is_some())
    {
        prepare_cluster(app, intent, &published.state, set_grace(None)).await?;
        perform(&app.raft, &first, Basis::Local, |_| Ok(command(change.clone()))).await?;
        expected = None;
    }
    perform(&app.raft, intent, Basis::Local, |_| Ok(set_grace(expected))).await
}

pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::Repository, name), |state| {
        Ok(command(BackupChange::DeleteRepository {
            id: find_repository(state, name)?.id,
            expected: intent.expected,
        }))
    })
    .await
}

/// Begins an operation on the whole repository.
pub async fn begin(app: &App, intent: &Intent, name: &str, request: BackupRequest) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::of(Kind::Repository, name), |state| {
        Ok(command(BackupChange::BeginRun {
            repository: find_repository(state, name)?.id,
            request: request.clone(),
        }))
    })
    .await
}

async fn location(
    app: &App,
    place: &str,
    s3: Option<&S3Settings>,
    reads_earlier_versions: bool,
) -> Result<Location> {
    limits::text("location", place, limits::PATH_MAX)?;
    match (place.strip_prefix(S3), s3) {
        (Some(path), Some(s3)) => bucket(path, s3, reads_earlier_versions),
        (Some(_), None) => Err(Failure::missing("s3", "is needed for a repository in an S3 store")),
        (None, Some(_)) => Err(Failure::invalid("s3", "applies only to a location that begins with s3://")),
        (None, None) if place.starts_with('/') => {
            let inside = |_| {
                Failure::invalid("location", "is inside the directory where Holm keeps its own data")
                    .hint("choose a directory on a share or another disk")
            };
            shared_path::check(app, place).await.map_err(inside)?;
            Ok(Location::Directory(place.to_owned()))
        }
        (None, None) => Err(Failure::invalid(
            "location",
            "must be s3://BUCKET/FOLDER, or the absolute path of a directory on the nodes",
        )),
    }
}

/// `path` is `BUCKET/FOLDER`.
pub fn bucket(path: &str, s3: &S3Settings, reads_earlier_versions: bool) -> Result<Location> {
    Ok(Location::Bucket(Bucket {
        path: bucket_path(path)?,
        endpoint: endpoint(&s3.endpoint)?,
        region: s3.region.clone().unwrap_or_else(|| "us-east-1".to_owned()),
        access_key: Secret::new(s3.access_key_id.trim().into()),
        secret_key: Secret::new(s3.secret_access_key.trim().into()),
        authorities: s3.ca_bundle.clone(),
        reads_earlier_versions,
    }))
}

pub fn bucket_path(path: &str) -> Result<String> {
    let path = path.trim_end_matches('/');
    let is_bucket =
        |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte));
    match path.split('/').next().is_some_and(is_bucket)
        && path.split('/').all(|part| !["", ".", ".."].contains(&part))
    {
        true => Ok(path.to_owned()),
        false => Err(Failure::invalid(
            "location",
            "must have the form s3://BUCKET/FOLDER, without credentials or empty parts",
        )),
    }
}

/// The endpoint is shown to readers, so it must not carry a secret.
pub fn endpoint(text: &str) -> Result<String> {
    let is_plain = |url: &url::Url| {
        matches!(url.scheme(), "http" | "https")
            && url.username().is_empty()
            && url.password().is_none()
            && url.query().is_none()
    };
    match text.trim().parse().ok().filter(is_plain) {
        Some(_) => Ok(text.trim().to_owned()),
        None => Err(Failure::invalid(
            "s3.endpoint",
            "must be an http or https address without a login or a query",
        )),
    }
}

fn window(window: &BackupWindow) -> Result<TimeWindow> {
    Ok(TimeWindow {
        from_minute: calendar::parse_minute("window", &window.from)?,
        to_minute: calendar::parse_minute("window", &window.to)?,
        time_zone: calendar::checked_zone(window.time_zone.as_deref())?,
    })
}

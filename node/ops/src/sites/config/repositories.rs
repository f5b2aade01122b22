//! Backup repositories in the form of a site file.

use std::time::Duration;

use holm_api::backups::{BackupWindow, CreateBackupRepository, PatchBackupRepository, S3Settings};
use holm_api::site::Link;
use holm_model::State;
use holm_model::backup::{Location, Repository};
use holm_node_base::app::App;
use holm_site_file::{Config, ConfigKind, Record, Site};
use holm_store::S3;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::values::{inherit, revealed, typed};
use crate::backups::{calendar, find_repository, repositories, store};
use crate::sites::link;
use crate::{Failure, Intent, Result};

const S3_KEYS: [&str; 5] = ["endpoint", "region", "access_key_id", "secret_access_key", "ca_bundle"];
/// A plan must not wait for a store that is down.
const PASSPHRASE_TEST_LIMIT: Duration = Duration::from_secs(3);

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Settings {
    name: String,
    location: String,
    passphrase: Option<String>,
    existing: bool,
    earlier_versions: bool,
    endpoint: Option<String>,
    region: Option<String>,
    access_key_id: Option<String>,
    secret_access_key: Option<String>,
    ca_bundle: Option<String>,
    bandwidth_bytes_per_s: Option<u64>,
    window: Option<String>,
    time_zone: Option<String>,
    grace_s: Option<u32>,
    off_site: Option<bool>,
}

impl Settings {
    fn s3(&self) -> Result<Option<S3Settings>> {
        if !self.location.starts_with(S3) {
            return Ok(None);
        }
        let required = |key: &str, value: &Option<String>| {
            value.clone().ok_or_else(|| Failure::missing(key, "is required for a repository in an S3 store"))
        };
        Ok(Some(S3Settings {
            endpoint: required("endpoint", &self.endpoint)?,
            region: self.region.clone(),
            access_key_id: required("access_key_id_file", &self.access_key_id)?,
            secret_access_key: required("secret_access_key_file", &self.secret_access_key)?,
            ca_bundle: self.ca_bundle.clone(),
        }))
    }

    fn backup_window(&self) -> Option<BackupWindow> {
        let (from, to) = self.window.as_ref()?.split_once('-')?;
        Some(BackupWindow { from: from.to_owned(), to: to.to_owned(), time_zone: self.time_zone.clone() })
    }
}

pub fn shown(it: &Repository) -> Config {
    let bucket = if let Location::Bucket(bucket) = &it.location { Some(bucket) } else { None };
    let Link { bandwidth_bytes_per_s, window, time_zone, .. } = link::shown(&it.limits);
    let settings = Settings {
        name: it.name.clone(),
        location: it.location.place(),
        passphrase: None,
        existing: it.writer.is_none(),
        earlier_versions: it.location.reads_earlier_versions(),
        endpoint: bucket.map(|it| it.endpoint.clone()),
        region: bucket.map(|it| it.region.clone()),
        access_key_id: bucket.map(|it| revealed(&it.access_key)),
        secret_access_key: bucket.map(|it| revealed(&it.secret_key)),
        ca_bundle: bucket.and_then(|it| it.authorities.clone()),
        bandwidth_bytes_per_s,
        window,
        time_zone,
        grace_s: Some(it.grace_s()),
        off_site: it.off_site,
    };
    Config::new(ConfigKind::Repository, json!(settings))
}

pub fn canonical(state: &State, it: &mut Config) -> Result<()> {
    let path = it.text("location").and_then(|place| place.strip_prefix(S3));
    let path = path.map(repositories::bucket_path).transpose()?;
    if path.is_none() {
        if let Some(key) = S3_KEYS.into_iter().find(|key| it.values.contains_key(*key)) {
            return Err(Failure::invalid(key, "applies only to a location that begins with s3://"));
        }
    } else if let Ok(present) = find_repository(state, it.name()) {
        inherit(it, &shown(present), &["access_key_id", "secret_access_key"]);
    }
    let mut settings: Settings = typed(it)?;
    if let Some((path, s3)) = path.zip(settings.s3()?) {
        settings.location = format!("{S3}{path}");
        settings.endpoint = Some(repositories::endpoint(&s3.endpoint)?);
        settings.access_key_id = Some(s3.access_key_id.trim().to_owned());
        settings.secret_access_key = Some(s3.secret_access_key.trim().to_owned());
    }
    let limits = link::read(&Link {
        bandwidth_bytes_per_s: settings.bandwidth_bytes_per_s,
        window: settings.window.take(),
        time_zone: settings.time_zone.take(),
        interval_s: None,
    })?;
    settings.bandwidth_bytes_per_s = limits.bytes_per_s;
    settings.window = limits.window.as_ref().map(calendar::show_window);
    settings.time_zone = limits.window.map(|window| window.time_zone);
    *it = Config::new(ConfigKind::Repository, json!(settings));
    Ok(())
}

/// Returns the warnings.
pub async fn put(app: &App, intent: &Intent, state: &State, it: &Config) -> Result<Vec<String>> {
    let new: Settings = typed(it)?;
    let Ok(present) = find_repository(state, &new.name) else {
        return Box::pin(create(app, intent, &new)).await;
    };
    let old = shown(present);
    // Only these changes need the store to be reachable.
    let is_moved = S3_KEYS.into_iter().chain(["location"]).any(|key| it.text(key) != old.text(key));
    let is_other = |other: &&Repository| {
        other.key != present.key
            && other.location.place() == new.location
            && other.location.endpoint() == new.endpoint.as_deref()
    };
    if let Some(other) = state.vault.repositories.values().find(is_other).filter(|_| is_moved) {
        let cause = format!(
            "{} holds repository {}. Change it in the file to {}",
            new.location,
            other.name,
            present.location.place()
        );
        return Err(Failure::invalid("location", cause));
    }
    let patch = PatchBackupRepository {
        location: is_moved.then(|| new.location.clone()),
        s3: new.s3()?.filter(|_| is_moved),
        passphrase: None,
        bandwidth_bytes_per_s: Some(new.bandwidth_bytes_per_s.unwrap_or(0)),
        window: new.backup_window(),
        remove_window: new.window.is_none(),
        grace_s: new.grace_s.filter(|grace_s| *grace_s != present.grace_s()),
        off_site: new.off_site,
    };
    Box::pin(repositories::update(app, intent, &new.name, &patch)).await.map(|_| Vec::new())
}

async fn create(app: &App, intent: &Intent, new: &Settings) -> Result<Vec<String>> {
    let missing = || Failure::missing("passphrase_file", "is required for a new repository");
    let body = CreateBackupRepository {
        name: new.name.clone(),
        location: new.location.clone(),
        passphrase: new.passphrase.clone().ok_or_else(missing)?,
        s3: new.s3()?,
        existing: new.existing,
        off_site: new.off_site,
        earlier_versions: new.earlier_versions,
        bandwidth_bytes_per_s: new.bandwidth_bytes_per_s,
        window: new.backup_window(),
    };
    Box::pin(repositories::create(app, intent, &body)).await.map_err(|failure| Failure {
        hint: failure.hint.as_ref().map(|hint| hint.replace("--existing", "`existing: true`")),
        ..failure
    })?;
    if new.grace_s.is_some() {
        let patch = PatchBackupRepository { grace_s: new.grace_s, ..PatchBackupRepository::default() };
        Box::pin(repositories::update(app, &intent.once_more("grace period"), &new.name, &patch)).await?;
    }
    Ok(vec![match new.existing {
        true => format!("to list its backups, run `holm backup repository scan {}`", new.name),
        false => "keep its passphrase outside the site. You need it to restore after the loss of the cluster"
            .to_owned(),
    }])
}

/// Tests the file's passphrases in the stores of the existing repositories, because the cluster does not store them.
/// Returns the obstacles, and warnings about the tests that were impossible.
pub async fn test_passphrases(state: &State, site: &Site) -> (Vec<String>, Vec<String>) {
    let mut tests = Vec::new();
    for declared in &site.records {
        if let Record::Config(it) = &declared.record
            && let Some(passphrase) = it.text("passphrase")
            && let Ok(present) = find_repository(state, it.name())
        {
            tests.push(test_passphrase(
                present.name.clone(),
                present.location.clone(),
                passphrase.to_owned(),
            ));
        }
    }
    let (obstacles, warnings): (Vec<_>, Vec<_>) = futures::future::join_all(tests).await.into_iter().unzip();
    (obstacles.into_iter().flatten().collect(), warnings.into_iter().flatten().collect())
}

async fn test_passphrase(
    name: String,
    location: Location,
    passphrase: String,
) -> (Option<String>, Option<String>) {
    let link = store::link(None);
    let used = link.clone();
    let unlock = move || -> holm_restic::Result<()> {
        holm_restic::Repository::unlock(store::open(&location, &used)?, &passphrase).map(drop)
    };
    let tested = tokio::time::timeout(PASSPHRASE_TEST_LIMIT, store::on_thread(unlock)).await;
    link.cancel();
    let cause = match tested {
        Ok(Ok(Ok(()))) => return (None, None),
        Ok(Ok(Err(holm_restic::Error::Passphrase(_)))) => {
            let obstacle = format!(
                "the file's passphrase does not open backup repository {name}, and a file cannot change it. \
                 Copy the passphrase from the recovery sheet, or get a new one with `holm backup repository sheet {name}`"
            );
            return (Some(obstacle), None);
        }
        Ok(Ok(Err(error))) => error.to_string(),
        Ok(Err(failure)) => failure.detail,
        Err(_) => format!("the test took more than {} seconds", PASSPHRASE_TEST_LIMIT.as_secs()),
    };
    (None, Some(format!("the file's passphrase for backup repository {name} was not tested: {cause}")))
}

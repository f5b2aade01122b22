//! Reads the repository of a lost site. It writes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use holm_api::cell_adoption::{AdoptCellSpare, SiteBackups};
use holm_model::backup::{Content, Location};
use holm_model::backups::lineage;
use holm_model::disk_series::{is_displaced, of_disk};
use holm_model::names::qualified_name;
use holm_model::secret::Digest;
use holm_model::version::Feature;
use holm_model::{RepositoryId, State, VmId, snapshot};
use holm_node_base::spare::order::Order;
use holm_node_ops::backups::layout::Description;
use holm_node_ops::backups::{repositories, store};
use holm_node_ops::cells::adoption::volumes_with_data;
use holm_node_ops::timestamp;
use holm_restic::{Id, Repository, STATE_TAG, Snapshot};
use holm_store::{Link, S3, Store};
use serde::Deserialize;

/// An administrator is waiting for the result.
const RETRY_FOR: Duration = Duration::from_secs(45);

const STATES_SHOWN: usize = 10;

pub struct Found {
    /// The repository has the location and the credentials of the request here.
    pub state: State,
    pub repository: RepositoryId,
    pub backups: SiteBackups,
    pub original_name: String,
    /// The volumes with data that the newest backups lack.
    pub unsaved_volumes: Vec<String>,
}

fn location(request: &AdoptCellSpare, place: &str) -> Result<Location> {
    match place.strip_prefix(S3).zip(request.s3.as_ref()) {
        Some((path, s3)) => {
            repositories::bucket(path, s3, false).map_err(|failure| anyhow!(failure.with_hint()))
        }
        None if place.starts_with('/') => Ok(Location::Directory(place.to_owned())),
        None => Err(anyhow!(
            "{place} must be s3://BUCKET/FOLDER, or the absolute path of a directory on the machine"
        )),
    }
}

fn open(location: &Location) -> Result<Arc<dyn Store>> {
    let mut link = Link::new(|_| {});
    link.retry_for = RETRY_FOR;
    Ok(store::open(location, &Arc::new(link))?)
}

pub fn read(Order { request, vms, .. }: &Order, warnings: &mut Vec<String>) -> Result<Found> {
    let (place, passphrase) = request
        .location
        .as_ref()
        .zip(request.passphrase.as_ref())
        .context("the order names no repository")?;
    let (location, warn) = (location(request, place)?, &mut |warning| warnings.push(warning));
    let (repository, key_file) = match Repository::unlock(open(&location)?, passphrase) {
        Err(holm_restic::Error::NoRepository(_)) => {
            bail!("it finds no repository at {place}. Give --from the location on the recovery sheet")
        }
        unlocked => unlocked?,
    };
    let snapshots = repository.readable_snapshots("", warn)?;
    let chosen = snapshots
        .iter()
        .filter(|(id, _)| id.to_string().starts_with(request.backup.as_deref().unwrap_or("")));
    let is_state = |snapshot: &Snapshot| snapshot.tags.iter().any(|tag| tag == STATE_TAG);
    if let Some(id) =
        request.backup.as_ref().filter(|_| chosen.clone().filter(|(_, it)| is_state(it)).count() > 1)
    {
        bail!("several backups begin with {id}. Give --backup more of the id");
    }
    let choices = || {
        let states = snapshots.iter().filter(|(_, it)| is_state(it)).take(STATES_SHOWN);
        Vec::from_iter(states.map(|(id, it)| format!("{} of {}", id.short(), it.time))).join(", ")
    };
    let (state_id, saved, bytes) =
        repository.first_state(chosen, warn)?.with_context(|| match &request.backup {
            Some(id) => {
                format!("{place} has no backup {id} of the cluster state. The latest ones are {}", choices())
            }
            None => format!(
                "{place} has no backup of the cluster state yet. Name an earlier repository with --from"
            ),
        })?;
    let mut state = snapshot::decode(&bytes)
        .context("cannot read the cluster state. Add --release FILE if the cell had a later release")?;
    let own = state.vault.repositories.values().find(|it| it.key.reveal() == repository.master_key().0);
    let mut own = own.cloned().with_context(|| {
        format!("{place} is a copy, which the cell does not know. Name the original with --from")
    })?;
    let original_name = own.name.clone();
    own.is_sheet_confirmed |= own.key_file == Digest(key_file.0) && state.supports(Feature::BackupSeries);
    if request.stolen && request.backup.is_none() {
        warn(format!("these are the latest choices for --backup: {}", choices()));
    }
    if let Some(new) = &request.new_location {
        own.name = format!("{original_name:.45}-stolen-{}", state.generation());
        check_after_theft(request, &state, new)?;
        let accepts_old = own.location.endpoint().is_some()
            && own.location.endpoint() == location.endpoint()
            && open(&own.location).is_ok_and(|it| it.list("keys").is_ok());
        if accepts_old {
            warn("the store still accepts the stolen credentials, so the thief can read and destroy backups. Revoke them now".to_owned());
        }
    }
    if let (Location::Bucket(old), Location::Bucket(new)) = (&own.location, &location)
        && old.access_key != new.access_key
    {
        warn("the cell will store and use these credentials instead of its earlier ones, so they must give access only to this site's backups".to_owned());
    }
    let id = own.id;
    renew_credentials(&mut state, &own.location, &location);
    own.location = location;
    state.vault.repositories.insert(id, own);
    // A thief can forge the time and the number of a snapshot, but not its entry in an earlier cluster state.
    let is_recorded = |snapshot: &Id| state.vault.catalog.contains_key(&(id, Digest(snapshot.0)));
    let has_limit = request.stolen && request.backup.is_some();
    let usable = snapshots.iter().filter(|(id, _)| !has_limit || *id == state_id || is_recorded(id));
    let is_passed_over = |snapshot: &Id| {
        let backup = state.vault.catalog.get(&(id, Digest(snapshot.0)));
        backup.is_some_and(|it| it.damage.is_some() || is_displaced(&state, it))
    };
    let candidates = usable.clone().filter(|(id, _)| !is_passed_over(id)).map(|(_, it)| it);
    let digest = Digest::of(&Vec::from_iter(usable.clone().flat_map(|(id, _)| id.0))).to_string();
    ensure!(
        request.expected_digest.as_ref().is_none_or(|expected| *expected == digest),
        "the backups in {place} have changed since they were shown, so the thief may still write there. Revoke the old \
         credentials, and choose a backup from before the theft with --backup"
    );
    let mut backups = summary(&state, id, (place, digest), saved, vms, candidates);
    let unsaved =
        Vec::from_iter(volumes_with_data(&state).filter(|it| {
            [it.id.0, of_disk(&state, it.id.into()).0].iter().all(|id| !backups.ids.contains(id))
        }));
    backups.ids.extend(volumes_with_data(&state).map(|it| it.id.0));
    let unsaved_volumes = unsaved.iter().map(|it| qualified_name(&it.project, &it.name)).collect();
    let unrecorded = Vec::from_iter(usable.filter(|(id, _)| !is_recorded(id)).map(|(id, _)| Digest(id.0)));
    if request.stolen {
        for mut it in Vec::from_iter(state.vault.repositories.values().cloned()) {
            it.trusted_after_theft = Some(unrecorded.iter().copied().filter(|_| it.id == id).collect());
            state.vault.repositories.insert(it.id, it);
        }
    } else if request.backup.is_some() {
        warn(
            "without --stolen, --backup chooses only the cluster state. Each VM gets its newest backup"
                .to_owned(),
        );
    }
    Ok(Found { state, repository: id, backups, original_name, unsaved_volumes })
}

/// Other repositories with the same account would keep credentials that may be revoked.
fn renew_credentials(state: &mut State, old: &Location, new: &Location) {
    let (Location::Bucket(old), Location::Bucket(new)) = (old, new) else { return };
    for mut repository in Vec::from_iter(state.vault.repositories.values().cloned()) {
        if let Location::Bucket(it) = &mut repository.location
            && (&it.endpoint, &it.access_key) == (&new.endpoint, &old.access_key)
        {
            (it.access_key, it.secret_key) = (new.access_key.clone(), new.secret_key.clone());
            state.vault.repositories.insert(repository.id, repository);
        }
    }
}

fn check_after_theft(request: &AdoptCellSpare, state: &State, new: &str) -> Result<()> {
    let given = request.s3.as_ref().map(|it| it.secret_access_key.trim().as_bytes());
    let is_known = |location: &Location| matches!(location, Location::Bucket(it) if Some(it.secret_key.reveal()) == given);
    ensure!(
        !state.vault.repositories.values().any(|it| is_known(&it.location)),
        "the stolen machine has these credentials. Revoke them at the store, and create new ones"
    );
    ensure!(
        !request.location.as_ref().is_some_and(|old| Path::new(new).starts_with(old)),
        "{new} belongs to the stolen repository, so it is not empty. Give --new-repository a place beside it"
    );
    let files = open(&location(request, new)?)?.list("").with_context(|| format!("cannot list {new}"))?;
    ensure!(
        files.is_empty(),
        "{new} is not empty. Give --new-repository an empty place, which no earlier attempt has used"
    );
    Ok(())
}

/// A backup can be newer than the cluster state, so this reads the snapshots instead of the state's catalogue.
fn summary<'a>(
    state: &State,
    repository: RepositoryId,
    (place, digest): (&str, String),
    saved: &Snapshot,
    present_names: &BTreeMap<VmId, String>,
    newest_first: impl Iterator<Item = &'a Snapshot>,
) -> SiteBackups {
    let name_of = |id: VmId, project: &str, name: &str| {
        present_names.get(&id).cloned().unwrap_or_else(|| qualified_name(project, name))
    };
    // A restored VM continues the backups of its predecessors.
    let heirs =
        BTreeMap::from_iter(state.vms.values().flat_map(|vm| lineage(state, vm.id).map(move |id| (id, vm))));
    let mut vms = BTreeMap::from_iter(
        state
            .vms
            .values()
            .filter(|vm| !state.vault.drill_vms.contains_key(&vm.id))
            .map(|vm| (name_of(vm.id, &vm.project, &vm.name), None)),
    );
    let mut ids = BTreeSet::from_iter(state.vms.keys().map(|id| id.0));
    // The restore takes a VM as deleted if a later cluster state lacks it.
    let (mut download_bytes, mut later_vms) = (0, None);
    for snapshot in newest_first {
        let description =
            snapshot.holm.as_ref().and_then(|it| Description::deserialize(&it.description).ok());
        if later_vms.is_none() && snapshot.tags.iter().any(|it| it == STATE_TAG) {
            later_vms = description.as_ref().map(|it| it.vms.clone());
        }
        if let Some(content) = description.as_ref().map(|it| &it.content)
            && let Some(volume) = &content.volume
            && later_vms.as_ref().is_none_or(|all| all.contains(&VmId(volume.id.0)))
            && ids.insert(volume.id.0)
        {
            download_bytes += content.data_bytes;
        }
        let Some(Content { vm: Some(vm), taken_at, data_bytes, chunk_bytes, series, .. }) =
            description.map(|it| it.content)
        else {
            continue;
        };
        let name = match state.vms.get(&vm.id).or(heirs.get(&vm.id).copied()) {
            Some(known) => name_of(known.id, &known.project, &known.name),
            None if later_vms.as_ref().is_none_or(|all| all.contains(&vm.id)) => {
                name_of(vm.id, &vm.project, &vm.name)
            }
            None => continue,
        };
        if let unset @ None = vms.entry(name).or_default() {
            *unset = Some(timestamp(taken_at));
            download_bytes += data_bytes;
            ids.extend(chunk_bytes.keys().chain(&series).map(|disk| disk.0).chain([vm.id.0]));
        }
    }
    let mut repositories = Vec::from_iter(state.vault.repositories.values());
    repositories.sort_by_key(|it| it.id != repository);
    SiteBackups {
        key_digests: repositories.iter().map(|it| Digest::of(it.key.reveal()).to_string()).collect(),
        digest,
        location: place.to_owned(),
        cell_id: state.cluster.as_ref().map(|it| it.id.0).unwrap_or_default(),
        taken_at: holm_api::Timestamp(saved.time.clone()),
        download_bytes,
        vms,
        ids,
    }
}

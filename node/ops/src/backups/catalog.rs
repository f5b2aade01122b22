//! Finds, makes, deletes and drills single backups. A caller that is limited to a project sees only the backups of its VMs.

use holm_api::Code;
use holm_api::backups::{BackupListQuery, CreateBackup, InheritBackups};
use holm_model::access::AccessRole;
use holm_model::backup::{Backup, SavedVm, SavedVolume, VOLUME_PREFIX};
use holm_model::backups::lineage;
use holm_model::cells::FoundInCells;
use holm_model::command::{BackupChange, BackupRequest};
use holm_model::names::split_cell;
use holm_model::reply::Kind;
use holm_model::secret::Digest;
use holm_model::version::Feature;
use holm_model::{RepositoryId, State, VmId};
use holm_node_base::app::App;

use super::{choose_repository, command, detached};
use crate::vms::backup::pause_limit;
use crate::{Accepted, Basis, Failure, Intent, Project, Result, perform, require_feature};

/// The fewest digits of an id that name a backup.
const PREFIX_MIN: usize = 8;

/// Finds a backup by its id or the first digits of it, which can follow `REPOSITORY:`.
pub fn find<'a>(state: &'a State, project: &Project, reference: &str) -> Result<&'a Backup> {
    let backup = find_with_removed(state, project, reference)?;
    if state.vault.catalog.contains_key(&(backup.repository, backup.id)) {
        return Ok(backup);
    }
    Err(Failure::not_found(Kind::Backup, reference).hint(format!(
        "it has expired or was deleted. An administrator can bring it back with `holm backup undelete {}`",
        backup.short_id()
    )))
}

/// Whether `reference` names the snapshot `id` in a repository.
fn names(state: &State, reference: &str, repository: RepositoryId, id: Digest) -> bool {
    let (name, prefix) = reference.rsplit_once(':').map_or((None, reference), |(name, id)| (Some(name), id));
    prefix.len() >= PREFIX_MIN
        && id.to_string().get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
        && name.is_none_or(|name| state.vault.find_repository(name).is_some_and(|it| it.id == repository))
}

/// The backups in their grace period. They outlive their projects, so a later project of that name must not see them.
fn removed<'a>(state: &'a State, project: &Project) -> impl Iterator<Item = &'a Backup> + use<'a> {
    let sees_all = !project.is_only();
    state.vault.removed.values().filter(move |_| sees_all).map(|it| &it.backup)
}

fn find_with_removed<'a>(state: &'a State, project: &Project, reference: &str) -> Result<&'a Backup> {
    find_among(state, project, reference, &mut state.vault.catalog.values().chain(removed(state, project)))
        .inspect(|backup| holm_node_base::audit::notes::backup(backup))
}

fn find_among<'a>(
    state: &'a State,
    project: &Project,
    reference: &str,
    backups: &mut dyn Iterator<Item = &'a Backup>,
) -> Result<&'a Backup> {
    project.known(state)?;
    let matches =
        backups.filter(|it| is_visible(state, project, it) && names(state, reference, it.repository, it.id));
    let matches: Vec<_> = matches.collect();
    if matches.iter().any(|other| other.id != matches[0].id) {
        return Err(Failure::new(
            Code::InvalidField,
            format!("the ids of several backups begin with `{reference}`"),
        )
        .hint("use more digits"));
    }
    // A repository of earlier versions was added because the other one has lost files.
    let is_versions =
        |backup: &Backup| state.vault.repositories[&backup.repository].location.reads_earlier_versions();
    let is_listed = |backup: &Backup| state.vault.catalog.contains_key(&(backup.repository, backup.id));
    let best = matches
        .into_iter()
        .max_by_key(|backup| (is_listed(backup), backup.damage.is_none(), is_versions(backup)));
    best.ok_or_else(|| Failure::not_found(Kind::Backup, reference))
}

fn is_visible(state: &State, project: &Project, backup: &Backup) -> bool {
    !project.is_only() || belongs_to(state, project.name(), backup)
}

/// Another cluster's project of the same name belongs to other people.
pub fn belongs_to(state: &State, project: &str, backup: &Backup) -> bool {
    is_local(state, backup) && backup.content.project() == Some(project)
}

pub fn is_local(state: &State, backup: &Backup) -> bool {
    backup.content.cluster == state.cluster.as_ref().map(|cluster| cluster.id)
}

/// The backups that match `query`. A VM's name also matches its backups from before a rename or a restore.
pub fn list<'a>(state: &'a State, project: &Project, query: &BackupListQuery) -> Result<Vec<&'a Backup>> {
    let name = project.known(state)?;
    let unknown = |name| Failure {
        code: Code::InvalidQuery,
        ..Failure::unknown_reference("repository", Kind::Repository, name)
    };
    let repository = query
        .repository
        .as_deref()
        .map(|name| state.vault.find_repository(name).ok_or_else(|| unknown(name)))
        .transpose()?;
    if let Some(vm) = &query.vm
        && split_cell(vm).1.is_some_and(|cell| state.cells.find(cell).is_some())
    {
        return Err(belongs_to_cell(vm));
    }
    let existing = query.vm.as_deref().and_then(|vm| project.find_vm(state, vm).ok());
    let ids: Vec<VmId> = existing
        .iter()
        .flat_map(|vm| lineage(state, vm.id))
        .chain(query.vm.iter().filter_map(|id| id.parse().ok()))
        .collect();
    let is_wanted = |vm: &SavedVm| {
        let is_in_scope = query.all_projects || vm.project == name;
        let is_named = |wanted: &str| {
            is_in_scope && wanted == vm.name || wanted.split_once('/') == Some((&vm.project, &vm.name))
        };
        query
            .vm
            .as_deref()
            .map_or(is_in_scope, |wanted| ids.contains(&vm.id) || is_named(state.local_name(wanted)))
    };
    let is_wanted_volume = |it: &SavedVolume| {
        let is_in_scope = query.all_projects || it.project == name;
        let is_named = |wanted: &str| {
            is_in_scope && wanted == it.name || wanted.split_once('/') == Some((&it.project, &it.name))
        };
        query.vm.as_deref().map_or(is_in_scope, |word| word.strip_prefix(VOLUME_PREFIX).is_some_and(is_named))
    };
    let all: Vec<_> = if query.deleted {
        removed(state, project).collect()
    } else {
        state.vault.catalog.values().collect()
    };
    let matches = all.into_iter().filter(|backup| {
        repository.is_none_or(|it| it.id == backup.repository)
            && is_visible(state, project, backup)
            && match (&backup.content.vm, &backup.content.volume) {
                (Some(vm), _) => is_wanted(vm),
                (None, Some(volume)) => is_wanted_volume(volume),
                (None, None) => query.all_projects && query.vm.is_none(),
            }
    });
    Ok(matches.collect())
}

pub async fn create(app: &App, intent: &Intent, body: &CreateBackup) -> Result<Accepted> {
    intent.require(if body.all { AccessRole::Administrator } else { AccessRole::Operator })?;
    intent.refuse_if_match()?;
    if body.all != body.vms.is_empty() {
        return Err(Failure::invalid("vms", "name at least one VM, or back up all of them").own_sentence());
    }
    let max_pause_s = max_pause_s(body.max_pause_s)?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let item = |name: &String| match detached::find_detached(state, &intent.project, name) {
            Some(volume) => detached::item_to_save(state, volume?),
            None => find_local_vm(state, &intent.project, name),
        };
        let vms = body.vms.iter().map(item).collect::<Result<_>>()?;
        let request = if body.all {
            BackupRequest::SaveAll { max_pause_s }
        } else {
            BackupRequest::SaveVms { vms, max_pause_s }
        };
        Ok(command(BackupChange::BeginRun {
            repository: choose_repository(state, body.repository.as_deref())?.id,
            request,
        }))
    })
    .await
}

/// It needs an administrator, so that a stolen token of an operator cannot destroy both a VM and its backups.
pub async fn delete(app: &App, intent: &Intent, reference: &str, force: bool) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let unlisted =
            state.vault.repositories.values().flat_map(|it| it.unlisted.iter().map(|id| (it.id, *id)));
        let unlisted: Vec<_> =
            unlisted.filter(|(repository, id)| names(state, reference, *repository, *id)).collect();
        let (repository, backup) = match (find_with_removed(state, &intent.project, reference), &unlisted[..])
        {
            (Err(failure), [only]) if failure.code == Code::NotFound => *only,
            (found, _) => found.map(|backup| (backup.repository, backup.id))?,
        };
        Ok(command(BackupChange::Forget { repository, backup, force }))
    })
    .await
}

/// Brings a backup back from its grace period.
pub async fn undelete(app: &App, intent: &Intent, reference: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let found = find_among(state, &intent.project, reference, &mut removed(state, &intent.project))
            .inspect(|backup| holm_node_base::audit::notes::backup(backup));
        let backup = found.map_err(|failure| match find(state, &intent.project, reference) {
            Ok(listed) => Failure::new(
                Code::WrongState,
                format!("backup {} has neither expired nor been deleted", listed.short_id()),
            ),
            Err(_) => failure.hint(
                "`holm backup list --deleted --all-projects` lists the backups that can be brought back",
            ),
        })?;
        Ok(command(BackupChange::Undelete { repository: backup.repository, backup: backup.id }))
    })
    .await
}

/// Lets a VM succeed the deleted VM of a backup.
pub async fn inherit(app: &App, intent: &Intent, reference: &str, body: &InheritBackups) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let backup = find(state, &intent.project, reference)?;
        let vm = intent.project.find_vm(state, &body.vm)?.id;
        require_feature(state, Feature::Successions, "inheriting backups")?;
        Ok(command(BackupChange::Inherit { vm, repository: backup.repository, backup: backup.id }))
    })
    .await
}

pub async fn drill(app: &App, intent: &Intent, reference: &str) -> Result<Accepted> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let backup = find(state, &intent.project, reference)?;
        Ok(command(BackupChange::BeginRun {
            repository: backup.repository,
            request: BackupRequest::Drill { backup: backup.id },
        }))
    })
    .await
}

pub(super) fn find_local_vm(state: &State, project: &Project, name: &str) -> Result<VmId> {
    project.find_vm(state, name).map(|vm| vm.id).map_err(|_| {
        let in_cell = match state.cells.find_vm(project.name(), name) {
            FoundInCells::Nothing => None,
            FoundInCells::One(vm) => Some(vm),
            FoundInCells::Several(vms) => vms.first().copied(),
        };
        match project.visible(in_cell, |vm| vm.project()) {
            Some(_) => belongs_to_cell(name),
            None => Failure::unknown_reference("vms", Kind::Vm, name),
        }
    })
}

fn belongs_to_cell(name: &str) -> Failure {
    let cell = split_cell(name).1.unwrap_or("CELL");
    Failure::new(Code::WrongState, format!("VM `{name}` is in a cell, and each cell makes its own backups"))
        .hint(format!("add `--in-cell {cell}`, or send this command to a node of that cell"))
}

pub(super) fn max_pause_s(requested: Option<u32>) -> Result<u32> {
    let limit = pause_limit(requested).map_err(|failure| Failure { code: Code::InvalidField, ..failure })?;
    Ok(limit.as_secs() as u32)
}

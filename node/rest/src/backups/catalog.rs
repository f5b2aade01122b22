//! `/v1/backups` and `/v1/backup-status`

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::backups::{
    Backup, BackupChoice, BackupChoiceQuery, BackupListQuery, BackupStatus, CreateBackup, DeleteBackupQuery,
    InheritBackups,
};
use holm_api::{Consistency, Deleted, List, Operation, ProjectListQuery, ReadQuery};
use holm_macros::documented;
use holm_model::backups::covers;
use holm_model::names::qualified_name;
use holm_node_base::app::Shared;
use holm_node_ops::backups::{catalog, choice, render, volumes};
use holm_node_ops::{Project, Result, Snapshot};
use holm_node_server::{
    Answer, Change, Keys, Named, NoBody, ProjectHeader, Query, Route, WriteHeaders, route,
};

use crate::operations::begun;
use crate::record::{Items, ListRequest, Listed, View};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create_backup, Operator, Project, AllCells, Relayed => "Back up VMs", ByHandler),
        route!(list_backups, Reader, Project, AllCells, Relayed),
        route!(show_backup, Reader, Project, AllCells, Relayed),
        route!(choose_backup, Reader, Project, AllCells, Relayed),
        route!(delete_backup, Administrator, Cluster, AllCells, Relayed => "Delete {backup}", Recorded),
        route!(undelete_backup, Administrator, Cluster, AllCells, Relayed => "Undelete {backup}", AtOnce),
        route!(inherit_backups, Operator, Project, AllCells, Relayed => "Let a VM succeed the VM of {backup}", AtOnce),
        route!(drill_backup, Operator, Project, AllCells, Relayed => "Run a restore drill of {backup}", ByHandler),
        route!(list_status, Reader, Project, AllCells, Relayed),
    ]
}

/// Back up VMs to a repository now.
///
/// These backups stay until you delete them. The operation's `warnings` name everything that it left out.
#[documented(post, path = "/v1/backups", tag = "backups", params(WriteHeaders),
    request_body = CreateBackup,
    responses((status = 202, body = Operation)))]
async fn create_backup(State(app): State<Shared>, change: Change<CreateBackup>) -> Result<Answer<Operation>> {
    begun(&app, &catalog::create(&app, &change.intent, &change.body).await?).await
}

/// List the backups, by repository and newest first.
#[documented(get, path = "/v1/backups", tag = "backups", params(BackupListQuery, ProjectHeader),
    responses((status = 200, body = List<Backup>)))]
async fn list_backups(request: ListRequest<Backup>) -> Result<Answer<List<Backup>>> {
    request.answer().await
}

/// Show a backup.
#[documented(get, path = "/v1/backups/{backup}", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), ReadQuery, ProjectHeader),
    responses((status = 200, body = Backup)))]
async fn show_backup(
    State(app): State<Shared>,
    project: Project,
    name: Named,
    Query(query): Query<ReadQuery>,
) -> Result<Answer<Backup>> {
    let read = Snapshot::take(&app.raft, query.consistency).await?;
    Ok(Answer::read(&read, render::backup(read.state(), catalog::find(read.state(), &project, &name)?)))
}

/// Show the backup that the name of a VM stands for.
///
/// This is the newest intact backup of the VM's data. The VM may have been deleted.
#[documented(get, path = "/v1/backups/{backup}/choice", tag = "backups",
    params(("backup" = String, Path, description = "Name or id of a VM, name of a detached volume, or id of a backup"), BackupChoiceQuery, ProjectHeader),
    responses((status = 200, body = BackupChoice)))]
async fn choose_backup(
    State(app): State<Shared>,
    project: Project,
    name: Named,
    Query(query): Query<BackupChoiceQuery>,
) -> Result<Answer<BackupChoice>> {
    let read = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    let (backup, warnings) = match volumes::choose(read.state(), &project, &name, &query)? {
        Some(backup) => (backup, Vec::new()),
        None => choice::choose(read.state(), &project, &name, &query)?,
    };
    Ok(Answer::read(&read, BackupChoice { backup: render::backup(read.state(), backup), warnings }))
}

/// Delete a backup.
///
/// It can be brought back during the repository's grace period, until somebody requests a prune.
#[documented(delete, path = "/v1/backups/{backup}", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), DeleteBackupQuery, WriteHeaders),
    responses((status = 202, body = Deleted)))]
async fn delete_backup(
    State(app): State<Shared>,
    name: Named,
    Query(query): Query<DeleteBackupQuery>,
    change: Change<NoBody>,
) -> Result<Answer<Deleted>> {
    let accepted = catalog::delete(&app, &change.intent, &name, query.force).await?;
    Ok(Answer::deleted(&accepted, name.0, None))
}

/// Bring back a backup that has expired or was deleted.
///
/// It then stays until you delete it.
#[documented(post, path = "/v1/backups/{backup}/undelete", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), WriteHeaders),
    responses((status = 200, body = Backup)))]
async fn undelete_backup(
    State(app): State<Shared>,
    name: Named,
    change: Change<NoBody>,
) -> Result<Answer<Backup>> {
    let accepted = catalog::undelete(&app, &change.intent, &name).await?;
    let state = &accepted.published.state;
    let backup = render::backup(state, catalog::find(state, &change.intent.project, &name)?);
    Ok(Answer::accepted(StatusCode::OK, &accepted, backup))
}

/// Let a VM succeed the deleted VM of a backup.
///
/// The backups of the deleted VM then count as backups of its successor, and expire with them. The last one of each disk
/// stays. Needs cluster version 10.
#[documented(post, path = "/v1/backups/{backup}/inherit", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), WriteHeaders),
    request_body = InheritBackups,
    responses((status = 200, body = Backup)))]
async fn inherit_backups(
    State(app): State<Shared>,
    name: Named,
    change: Change<InheritBackups>,
) -> Result<Answer<Backup>> {
    let accepted = catalog::inherit(&app, &change.intent, &name, &change.body).await?;
    let state = &accepted.published.state;
    let backup = render::backup(state, catalog::find(state, &change.intent.project, &name)?);
    Ok(Answer::accepted(StatusCode::OK, &accepted, backup))
}

/// Restore a backup to a temporary VM without a network, boot it, and delete it.
#[documented(post, path = "/v1/backups/{backup}/drill", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), WriteHeaders),
    responses((status = 202, body = Operation)))]
async fn drill_backup(
    State(app): State<Shared>,
    name: Named,
    change: Change<NoBody>,
) -> Result<Answer<Operation>> {
    begun(&app, &catalog::drill(&app, &change.intent, &name).await?).await
}

/// List the VMs with their latest backups and drills.
///
/// The list does not include the VMs of cells.
#[documented(get, path = "/v1/backup-status", tag = "backups", params(ProjectListQuery, ProjectHeader),
    responses((status = 200, body = List<BackupStatus>)))]
async fn list_status(request: ListRequest<BackupStatus>) -> Result<Answer<List<BackupStatus>>> {
    request.answer().await
}

impl Listed for Backup {
    type Key = String;
    type Query = BackupListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a BackupListQuery,
        keys: Keys<String>,
    ) -> Result<impl Items<'a, Self>> {
        let keyed = catalog::list(view.state, view.project, query)?
            .into_iter()
            .map(|it| (format!("{}.{:016x}.{}", it.repository, u64::MAX - it.sequence, it.short_id()), it));
        let page: BTreeMap<_, _> = keyed.filter(|(key, _)| keys.contains(key)).collect();
        Ok(page.into_iter().map(|(key, it)| (key, render::backup(view.state, it))))
    }
}

impl Listed for BackupStatus {
    type Key = String;
    type Query = ProjectListQuery;

    fn list<'a>(
        view: &'a View<'a>,
        query: &'a ProjectListQuery,
        keys: Keys<String>,
    ) -> Result<impl Items<'a, Self>> {
        let (state, project) = (view.state, view.project.known(view.state)?);
        let of_all = query.all_projects && !view.project.is_only();
        let vms =
            state.vms.values().filter(|vm| (of_all || vm.project == project) && covers(state, None, vm));
        let page: BTreeMap<_, _> = vms
            .map(|vm| (qualified_name(&vm.project, &vm.name), vm))
            .filter(|(key, _)| keys.contains(key))
            .collect();
        Ok(page.into_iter().map(|(key, vm)| (key, render::status(state, vm))))
    }
}

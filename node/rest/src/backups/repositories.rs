//! `/v1/backup-repositories`

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use holm_api::backups::{
    BackupRepository, CheckRepository, CreateBackupRepository, IssueRecoverySheet, PatchBackupRepository,
};
use holm_api::{Consistency, Deleted, List, ListQuery, Operation, ReadQuery};
use holm_macros::documented;
use holm_model::command::BackupRequest;
use holm_model::reply::{Kind, Outcome};
use holm_model::{RepositoryId, State as Model, WriterId};
use holm_node_base::app::Shared;
use holm_node_ops::backups::repositories::{probe, sheet};
use holm_node_ops::backups::{CHECK_BYTES, find_repository, render, repositories};
use holm_node_ops::{Project, Result, Snapshot, check_is_own};
use holm_node_server::{
    Answer, Change, Keys, MatchHeader, Named, NamedPair, NoBody, Route, WriteHeaders, route,
};

use crate::operations::begun;
use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create_repository, Administrator, Cluster, AllCells, Relayed => "Create {backup_repository}", AtOnce),
        route!(list_repositories, Reader, Cluster, AllCells, Relayed),
        route!(show_repository, Reader, Cluster, AllCells, Relayed),
        route!(patch_repository, Administrator, Cluster, AllCells, Relayed => "Change {backup_repository=repository}", AtOnce),
        route!(delete_repository, Administrator, Cluster, AllCells, Relayed => "Remove {backup_repository=repository}", Recorded),
        route!(check_repository, Administrator, Cluster, AllCells, Relayed => "Check {backup_repository=repository}", ByHandler),
        route!(prune_repository, Administrator, Cluster, AllCells, Relayed => "Prune {backup_repository=repository}", ByHandler),
        route!(scan_repository, Administrator, Cluster, AllCells, Relayed => "Scan {backup_repository=repository}", ByHandler),
        route!(take_over_repository, Administrator, Cluster, AllCells, Relayed => "Take over {backup_repository=repository}", ByHandler),
        route!(issue_recovery_sheet, Administrator, Cluster, AllCells, Relayed => "Create a recovery sheet for {backup_repository=repository}", AtOnce),
        route!(test_repository, Administrator, Cluster, AllCells, Relayed => "Test {backup_repository=repository}", AtOnce),
        route!(POST, "/v1/from-nodes/{node}/backup-repositories/{repository}/test", test_here, Administrator, Cluster, AllCells, Internal => Step, AtOnce),
        route!(POST, "/v1/from-nodes/{node}/backup-repositories/{repository}/test-reading", test_reading_here, Administrator, Cluster, AllCells, Internal => Step, AtOnce),
    ]
}

/// Create a backup repository, or add an existing one.
///
/// The nodes test the store before the response, so allow a minute for the request. `node_problems` names the nodes that did
/// not pass. The repository is created in spite of them.
#[documented(post, path = "/v1/backup-repositories", tag = "backups", params(WriteHeaders),
    request_body = CreateBackupRepository,
    responses((status = 201, body = BackupRepository)))]
async fn create_repository(
    State(app): State<Shared>,
    change: Change<CreateBackupRepository>,
) -> Result<Answer<BackupRepository>> {
    let accepted = repositories::create(&app, &change.intent, &change.body).await?;
    let mut answer: Answer<BackupRepository> =
        created(&app, &change.intent, "/v1/backup-repositories", &accepted)?;
    let id = answer.body.id.to_string();
    answer.body.node_problems = probe::node_problems(&app, &accepted.published.state, &id).await;
    Ok(answer)
}

/// Test a backup repository from every node.
///
/// Each node opens the repository, and writes a small file unless the repository is read-only. Witnesses are left out. This takes
/// up to 30 seconds. The response has the status 200 even if a node failed, so check `node_problems`.
#[documented(post, path = "/v1/backup-repositories/{repository}/test", tag = "backups",
    params(("repository" = String, Path, description = "Name or id")),
    responses((status = 200, body = BackupRepository)))]
async fn test_repository(
    State(app): State<Shared>,
    name: Named,
    change: Change<NoBody>,
) -> Result<Answer<BackupRepository>> {
    change.intent.refuse_if_match()?;
    let snapshot = Snapshot::take(&app.raft, Consistency::Linearizable).await?;
    let state = snapshot.state();
    let shown = render::repository(state, find_repository(state, &name)?, app.raft.now());
    let node_problems = probe::node_problems(&app, state, &shown.id.to_string()).await;
    Ok(Answer::read(&snapshot, BackupRepository { node_problems, ..shown }))
}

async fn test_here(
    State(app): State<Shared>,
    NamedPair(node, repository): NamedPair,
) -> Result<Json<probe::Verdict>> {
    check_is_own(app.raft.node_id(), &node)?;
    Ok(Json(probe::own(&app, &repository, probe::Access::Full).await))
}

async fn test_reading_here(
    State(app): State<Shared>,
    NamedPair(node, repository): NamedPair,
) -> Result<Json<probe::Verdict>> {
    check_is_own(app.raft.node_id(), &node)?;
    Ok(Json(probe::own(&app, &repository, probe::Access::Read).await))
}

/// Add the passphrase of a new recovery sheet to a backup repository.
///
/// Earlier sheets stay valid unless you revoke them. If only the revocation fails, the problem has the code `wrong_state` and
/// the field `revoke_earlier`. Keep the new passphrase in that case.
#[documented(post, path = "/v1/backup-repositories/{repository}/recovery-sheet", tag = "backups",
    params(("repository" = String, Path, description = "Name or id"), WriteHeaders),
    request_body = IssueRecoverySheet,
    responses((status = 200, body = BackupRepository)))]
async fn issue_recovery_sheet(
    State(app): State<Shared>,
    name: Named,
    change: Change<IssueRecoverySheet>,
) -> Result<Answer<BackupRepository>> {
    let accepted = Box::pin(sheet::issue(&app, &change.intent, &name, &change.body)).await?;
    changed(&app, &change.intent, StatusCode::OK, &accepted)
}

/// List the backup repositories by name.
#[documented(get, path = "/v1/backup-repositories", tag = "backups", params(ListQuery),
    responses((status = 200, body = List<BackupRepository>)))]
async fn list_repositories(request: ListRequest<BackupRepository>) -> Result<Answer<List<BackupRepository>>> {
    request.answer().await
}

/// Show a backup repository and its problems.
#[documented(get, path = "/v1/backup-repositories/{repository}", tag = "backups",
    params(("repository" = String, Path, description = "Name or id"), ReadQuery),
    responses((status = 200, body = BackupRepository)))]
async fn show_repository(request: ShowRequest<BackupRepository>) -> Result<Answer<BackupRepository>> {
    request.answer().await
}

/// Change the limits, the grace period, the credentials or the location of a backup repository.
///
/// A new location or new credentials are tested first.
#[documented(patch, path = "/v1/backup-repositories/{repository}", tag = "backups",
    params(("repository" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = PatchBackupRepository,
    responses((status = 200, body = BackupRepository)))]
async fn patch_repository(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchBackupRepository>,
) -> Result<Answer<BackupRepository>> {
    let accepted = repositories::update(&app, &change.intent, &name, &change.body).await?;
    changed(&app, &change.intent, StatusCode::OK, &accepted)
}

/// Remove a backup repository from the cluster.
///
/// Its files stay in the store. You need its passphrase to add it again.
#[documented(delete, path = "/v1/backup-repositories/{repository}", tag = "backups",
    params(("repository" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete_repository(request: DeleteRequest) -> Result<Answer<Deleted>> {
    request.answer::<BackupRepository>(
        &repositories::delete(&request.app, &request.intent, &request.name).await?,
    )
}

/// Check that the files of a repository exist, and read a sample of them.
#[documented(post, path = "/v1/backup-repositories/{repository}/check", tag = "backups",
    params(("repository" = String, Path, description = "Name or id"), WriteHeaders), request_body = CheckRepository,
    responses((status = 202, body = Operation)))]
async fn check_repository(
    State(app): State<Shared>,
    name: Named,
    change: Change<CheckRepository>,
) -> Result<Answer<Operation>> {
    let read_bytes =
        if change.body.read_all { u64::MAX } else { change.body.read_bytes.unwrap_or(CHECK_BYTES) };
    let request = BackupRequest::Check { read_bytes, suspect: None };
    begun(&app, &repositories::begin(&app, &change.intent, &name, request).await?).await
}

/// Remove the data of expired and deleted backups from a repository.
#[documented(post, path = "/v1/backup-repositories/{repository}/prune", tag = "backups",
    params(("repository" = String, Path, description = "Name or id"), WriteHeaders),
    responses((status = 202, body = Operation)))]
async fn prune_repository(
    State(app): State<Shared>,
    name: Named,
    change: Change<NoBody>,
) -> Result<Answer<Operation>> {
    let request = BackupRequest::Prune;
    begun(&app, &repositories::begin(&app, &change.intent, &name, request).await?).await
}

/// Add the backups that are in a repository but not in the cluster's list.
#[documented(post, path = "/v1/backup-repositories/{repository}/scan", tag = "backups",
    params(("repository" = String, Path, description = "Name or id"), WriteHeaders),
    responses((status = 202, body = Operation)))]
async fn scan_repository(
    State(app): State<Shared>,
    name: Named,
    change: Change<NoBody>,
) -> Result<Answer<Operation>> {
    let request = BackupRequest::Scan { writer: None };
    begun(&app, &repositories::begin(&app, &change.intent, &name, request).await?).await
}

/// Scan a repository, and make this cluster the only one that writes to it.
#[documented(post, path = "/v1/backup-repositories/{repository}/take-over", tag = "backups",
    params(("repository" = String, Path, description = "Name or id"), WriteHeaders),
    responses((status = 202, body = Operation)))]
async fn take_over_repository(
    State(app): State<Shared>,
    name: Named,
    change: Change<NoBody>,
) -> Result<Answer<Operation>> {
    let request = BackupRequest::Scan { writer: Some(WriterId(uuid::Uuid::new_v4())) };
    begun(&app, &repositories::begin(&app, &change.intent, &name, request).await?).await
}

impl Listed for BackupRepository {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        let by_name: BTreeMap<_, _> =
            view.state.vault.repositories.values().map(|it| (it.name.clone(), it)).collect();
        let page = by_name.into_iter().filter(move |(name, _)| std::ops::RangeBounds::contains(&keys, name));
        Ok(page.map(|(name, it)| (name, render::repository(view.state, it, view.raft.now()))))
    }
}

impl Record for BackupRepository {
    const KIND: Kind = Kind::Repository;
    type Id = RepositoryId;

    fn find(state: &Model, _: &Project, name: &str) -> Result<RepositoryId> {
        Ok(find_repository(state, name)?.id)
    }

    fn show(view: &View<'_>, id: &RepositoryId) -> Option<Self> {
        view.state.vault.repositories.get(id).map(|it| render::repository(view.state, it, view.raft.now()))
    }

    changed_by!(Outcome::Repository);
    name_and_revision!();
}

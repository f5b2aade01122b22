//! `/v1/backup-schedules`

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::backups::{BackupSchedule, CreateBackupSchedule, PatchBackupSchedule};
use holm_api::{Deleted, List, ListQuery, Operation, ReadQuery};
use holm_macros::documented;
use holm_model::State as Model;
use holm_model::reply::{Kind, Outcome};
use holm_node_base::app::Shared;
use holm_node_ops::backups::{render, schedules};
use holm_node_ops::{Project, Result};
use holm_node_server::{Answer, Change, Keys, MatchHeader, Named, NoBody, Route, WriteHeaders, route};

use crate::operations::begun;
use crate::record::{DeleteRequest, Items, ListRequest, Listed, Record, ShowRequest, View, changed, created};

pub fn routes() -> Vec<Route> {
    vec![
        route!(create_schedule, Administrator, Cluster, AllCells, Relayed => "Create {backup_schedule}", AtOnce),
        route!(list_schedules, Reader, Cluster, AllCells, Relayed),
        route!(show_schedule, Reader, Cluster, AllCells, Relayed),
        route!(update_schedule, Administrator, Cluster, AllCells, Relayed => "Change {backup_schedule=schedule}", AtOnce),
        route!(delete_schedule, Administrator, Cluster, AllCells, Relayed => "Delete {backup_schedule=schedule}", Recorded),
        route!(run_schedule, Administrator, Cluster, AllCells, Relayed => "Run {backup_schedule=schedule}", ByHandler),
    ]
}

/// Create or replace a backup schedule.
///
/// Each run saves the VMs and the cluster state. A check follows it, and then the prune and the drill that are due.
#[documented(post, path = "/v1/backup-schedules", tag = "backups", params(WriteHeaders),
    request_body = CreateBackupSchedule,
    responses((status = 201, body = BackupSchedule)))]
async fn create_schedule(
    State(app): State<Shared>,
    change: Change<CreateBackupSchedule>,
) -> Result<Answer<BackupSchedule>> {
    let accepted = schedules::create(&app, &change.intent, &change.body).await?;
    created(&app, &change.intent, "/v1/backup-schedules", &accepted)
}

/// List the backup schedules by name.
#[documented(get, path = "/v1/backup-schedules", tag = "backups", params(ListQuery),
    responses((status = 200, body = List<BackupSchedule>)))]
async fn list_schedules(request: ListRequest<BackupSchedule>) -> Result<Answer<List<BackupSchedule>>> {
    request.answer().await
}

/// Show a backup schedule.
#[documented(get, path = "/v1/backup-schedules/{schedule}", tag = "backups",
    params(("schedule" = String, Path, description = "Name"), ReadQuery),
    responses((status = 200, body = BackupSchedule)))]
async fn show_schedule(request: ShowRequest<BackupSchedule>) -> Result<Answer<BackupSchedule>> {
    request.answer().await
}

/// Change some settings of a backup schedule.
#[documented(patch, path = "/v1/backup-schedules/{schedule}", tag = "backups",
    params(("schedule" = String, Path, description = "Name"), WriteHeaders, MatchHeader), request_body = PatchBackupSchedule,
    responses((status = 200, body = BackupSchedule)))]
async fn update_schedule(
    State(app): State<Shared>,
    name: Named,
    change: Change<PatchBackupSchedule>,
) -> Result<Answer<BackupSchedule>> {
    let accepted = schedules::update(&app, &change.intent, &name, &change.body).await?;
    changed(&app, &change.intent, StatusCode::OK, &accepted)
}

/// Delete a backup schedule.
///
/// Its backups stay, and no longer expire.
#[documented(delete, path = "/v1/backup-schedules/{schedule}", tag = "backups",
    params(("schedule" = String, Path, description = "Name"), WriteHeaders, MatchHeader),
    responses((status = 202, body = Deleted)))]
async fn delete_schedule(request: DeleteRequest) -> Result<Answer<Deleted>> {
    request.answer::<BackupSchedule>(&schedules::delete(&request.app, &request.intent, &request.name).await?)
}

/// Run a backup schedule now, even outside the repository's time window.
#[documented(post, path = "/v1/backup-schedules/{schedule}/run", tag = "backups",
    params(("schedule" = String, Path, description = "Name"), WriteHeaders),
    responses((status = 202, body = Operation)))]
async fn run_schedule(
    State(app): State<Shared>,
    name: Named,
    change: Change<NoBody>,
) -> Result<Answer<Operation>> {
    begun(&app, &schedules::run(&app, &change.intent, &name).await?).await
}

impl Listed for BackupSchedule {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        Ok(view
            .state
            .vault
            .schedules
            .range(keys)
            .map(|(name, it)| (name.clone(), render::schedule(view.state, it))))
    }
}

impl Record for BackupSchedule {
    const KIND: Kind = Kind::BackupSchedule;
    type Id = String;

    fn find(state: &Model, _: &Project, name: &str) -> Result<String> {
        Ok(schedules::find(state, name)?.name.clone())
    }

    fn show(view: &View<'_>, name: &String) -> Option<Self> {
        view.state.vault.schedules.get(name).map(|it| render::schedule(view.state, it))
    }

    changed_by!(Outcome::BackupSchedule);
    name_and_revision!();
}

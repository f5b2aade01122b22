//! The requests about the backups that the cluster makes itself. `holm_node_background::backups` does the work on the repositories.

pub mod calendar;
pub mod catalog;
pub mod choice;
pub mod description;
pub mod detached;
pub mod files;
pub mod layout;
pub mod render;
pub mod repositories;
pub mod schedules;
pub mod site;
pub mod store;
pub mod volumes;

use holm_api::Code;
use holm_model::backup::{Repository, Task};
use holm_model::backups::runs;
use holm_model::command::{BackupChange, BackupRequest};
use holm_model::reply::Kind;
use holm_model::secret::Digest;
use holm_model::{Command, RepositoryId, State};
use holm_node_base::app::App;
use holm_node_base::consensus::propose::propose;
use holm_restic::Error;

use super::{Failure, Result};

/// How much data a check reads by default.
pub const CHECK_BYTES: u64 = 256 << 20;

pub fn command(change: BackupChange) -> Command {
    Command::ChangeBackups(Box::new(change))
}

pub fn find_repository<'a>(state: &'a State, name: &str) -> Result<&'a Repository> {
    state.vault.find_repository(name).ok_or_else(|| Failure::not_found(Kind::Repository, name))
}

/// The repository that a request names, or else the only one that suits.
fn choose_repository<'a>(state: &'a State, name: Option<&str>) -> Result<&'a Repository> {
    if let Some(name) = name {
        return state
            .vault
            .find_repository(name)
            .ok_or_else(|| Failure::unknown_reference("repository", Kind::Repository, name));
    }
    let all = || state.vault.repositories.values();
    let writable: Vec<_> = all().filter(|it| it.writer.is_some()).collect();
    match if writable.is_empty() { all().collect() } else { writable }[..] {
        [only] => Ok(only),
        [] => Err(Failure::new(Code::WrongState, "the cluster has no backup repository")
            .hint("an administrator can create one with `holm backup repository create NAME LOCATION`")),
        ref several => {
            let names: Vec<_> = several.iter().map(|it| it.name.as_str()).collect();
            Err(Failure::missing(
                "repository",
                format!("is needed, because there are several: {}", names.join(", ")),
            ))
        }
    }
}

/// The failure of a reader. Damage also begins a check, which finds the affected backups and raises the alert.
pub async fn report_damage(app: &App, repository: RepositoryId, error: &Error) -> Failure {
    let is_checking =
        runs(&app.raft.state().state, repository).any(|(_, run)| matches!(run.task, Task::Check { .. }));
    if error.is_damage() && !is_checking {
        let suspect = if let Error::Damaged { file, .. } = error { Some(Digest(file.0)) } else { None };
        let request = BackupRequest::Check { read_bytes: 0, suspect };
        propose(&app.raft, command(BackupChange::BeginRun { repository, request })).await;
    }
    store::failure(error)
}

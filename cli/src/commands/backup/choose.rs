//! Resolves the backup or the repository that the user has named.

use holm_api::backups::{Backup, BackupChoice, BackupChoiceQuery, BackupListQuery, BackupRepository};
use holm_api::{Code, ListQuery};

use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

/// The backup to read for `word`, which is the name of a VM or the id of a backup.
pub async fn backup(cx: &Context, word: &str, repository: Option<&str>) -> Result<Backup, Error> {
    let query =
        BackupChoiceQuery { repository: repository.map(str::to_owned), ..BackupChoiceQuery::default() };
    request(cx, word, query).await
}

/// Requests the cluster's choice, and prints its warnings.
pub async fn request(cx: &Context, word: &str, query: BackupChoiceQuery) -> Result<Backup, Error> {
    let target = path::with_query(&path::of("backups", word, "/choice")?, &query, &[]);
    match cx.client.get::<BackupChoice>(&target).await {
        Ok(choice) => {
            output::warn(&choice.warnings);
            Ok(choice.backup)
        }
        Err(Error::Problem(problem)) if problem.code == Code::NoSuchRoute => {
            Box::pin(of_older_node(cx, word, query.repository)).await
        }
        Err(error) => Err(error),
    }
}

/// A node of release 0.5.0 cannot choose, but it lists the backups of one repository newest first.
async fn of_older_node(cx: &Context, word: &str, repository: Option<String>) -> Result<Backup, Error> {
    let reference = repository.as_ref().map_or_else(|| word.to_owned(), |name| format!("{name}:{word}"));
    let query = BackupListQuery { vm: Some(word.to_owned()), repository, ..BackupListQuery::default() };
    let listed: Vec<Backup> = cx.client.list("/v1/backups", &query).await?;
    let Some(first) = listed.first() else {
        return cx.client.get(&path::of("backups", &reference, "")?).await;
    };
    if listed.iter().all(|it| (it.vm_id, &it.repository) == (first.vm_id, &first.repository)) {
        return Ok(first.clone());
    }
    Err(Error::Failed {
        detail: "the node runs an earlier release, which cannot choose among several VMs or repositories"
            .to_owned(),
        hint: Some(format!("give an id from `holm backup list --vm {word}` instead of the name")),
    })
}

/// The repository that the user named, or else the only one.
pub async fn repository(cx: &Context, typed: Option<&str>) -> Result<String, Error> {
    if let Some(name) = typed {
        return Ok(name.to_owned());
    }
    let all: Vec<BackupRepository> = cx.client.list("/v1/backup-repositories", &ListQuery::default()).await?;
    match &all[..] {
        [only] => Ok(only.name.clone()),
        [] => Err(Error::Failed {
            detail: "the cluster has no backup repository".to_owned(),
            hint: Some("create one with `holm backup repository create NAME LOCATION`".to_owned()),
        }),
        _ => {
            let names: Vec<_> = all.iter().map(|it| it.name.as_str()).collect();
            Err(Error::usage(
                format!("there are several repositories: {}", names.join(", ")),
                "choose one with --repository",
            ))
        }
    }
}

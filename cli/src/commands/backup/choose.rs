//! Finds the backup or the repository that the user means.

use holm_api::backups::{Backup, BackupListQuery, BackupRepository};
use holm_api::{ListQuery, Vm};

use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

/// The newest intact backup of the VM `name`, or else the backup with that id.
pub async fn backup(cx: &Context, name: &str, repository: Option<&str>) -> Result<Backup, Error> {
    find(cx, name, repository, newest_intact).await
}

/// The newest backup of the VM `name`, even if it is damaged, or else the backup with that id.
pub async fn for_salvage(cx: &Context, name: &str, repository: Option<&str>) -> Result<Backup, Error> {
    find(cx, name, repository, |backups| {
        newest_intact(backups.into_iter().map(|backup| Backup { damage: None, ..backup }).collect())
    })
    .await
}

async fn find(
    cx: &Context,
    name: &str,
    repository: Option<&str>,
    choose: fn(Vec<Backup>) -> Result<Backup, Error>,
) -> Result<Backup, Error> {
    let query = BackupListQuery {
        vm: Some(name.to_owned()),
        repository: repository.map(str::to_owned),
        ..BackupListQuery::default()
    };
    let mut backups: Vec<Backup> = cx.client.list("/v1/backups", &query).await?;
    if backups.is_empty() {
        let reference =
            repository.map_or_else(|| name.to_owned(), |repository| format!("{repository}:{name}"));
        return cx.client.find(&path::of("backups", &reference, "")?).await?.ok_or_else(|| Error::Failed {
            detail: format!(
                "there is no backup of a VM `{name}` in project {}, and none with that id",
                cx.project
            ),
            hint: Some("`holm backup list --all-projects` lists the backups".to_owned()),
        });
    }
    // An earlier VM may have had the same name.
    if let Some(vm) = cx.client.find::<Vm>(&path::of("vms", name, "")?).await?
        && backups.iter().any(|backup| backup.vm_id == Some(vm.id))
    {
        backups.retain(|backup| backup.vm_id == Some(vm.id));
    }
    choose(backups)
}

/// Chooses among the backups of one VM, and warns about each newer one that is damaged.
fn newest_intact(mut backups: Vec<Backup>) -> Result<Backup, Error> {
    // Sequence numbers order the backups within a repository, and only dates can do that between repositories.
    backups.sort_by_key(|backup| std::cmp::Reverse(backup.sequence));
    let is_first_intact = |backup: &&Backup| {
        backups
            .iter()
            .find(|other| other.repository == backup.repository && other.damage.is_none())
            .is_some_and(|first| first.id == backup.id)
    };
    let Some(chosen) = backups.iter().filter(is_first_intact).max_by_key(|backup| &backup.taken_at.0) else {
        return Err(Error::Failed {
            detail: format!(
                "all backups of this VM are damaged: {}",
                backups[0].damage.as_deref().unwrap_or_default()
            ),
            hint: Some("if the VM still has the data, `holm backup create VM` uploads it again. Otherwise bring the lost files back. Then \
                 run `holm backup check --read-all`. To get the data that is still readable, run `holm backup restore VM --salvage \
                 --name NEW`. `holm backup list --deleted` may show an intact backup to bring back".to_owned()),
        });
    };
    for skipped in backups
        .iter()
        .filter(|other| other.repository == chosen.repository && other.sequence > chosen.sequence)
    {
        let damage = skipped.damage.as_deref().unwrap_or_default();
        output::note(&format!(
            "warning: skipped the newer backup {0} from {1}: {damage}. `holm backup restore {0} --salvage --name salvaged` restores its \
             readable data",
            skipped.short_id(),
            skipped.taken_at
        ));
    }
    let older = backups.iter().filter(|other| match other.repository == chosen.repository {
        true => other.sequence < chosen.sequence,
        false => other.taken_at.0 < chosen.taken_at.0,
    });
    for last in older.filter(|other| other.last_of_disk) {
        output::note(&format!(
            "warning: the older backup {} from {} is the last one of a disk that was lost, replaced or detached. To get that \
             disk, give this id instead of the VM's name",
            last.short_id(),
            last.taken_at
        ));
    }
    Ok(chosen.clone())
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

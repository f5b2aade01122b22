//! Every second backup goes to a repository of the cluster, and is followed by a prune. restic reads it for the checker.

use std::fs;
use std::path::Path;

use tokio::process::Command;
use tokio::sync::OnceCell;

use super::cli::PASSPHRASE;
use super::{Clients, files};
use crate::history::disks::Saved;

const NAME: &str = "nas";
/// The file in the directory of a backup that has its id.
const ID: &str = "id";

/// Whether the backup with this name goes to the repository.
pub(super) async fn takes(backup: &str) -> bool {
    static HAS_RESTIC: OnceCell<bool> = OnceCell::const_new();
    let look = || async {
        let help = Command::new("restic").args(["restore", "--help"]).output().await;
        let is_usable = help.is_ok_and(|help| String::from_utf8_lossy(&help.stdout).contains("--sparse"));
        if !is_usable {
            holm_testing::skip("backups to a repository", "restic is not installed in version 0.15 or later");
        }
        is_usable
    };
    backup.ends_with(['0', '2', '4', '6', '8']) && *HAS_RESTIC.get_or_init(look).await
}

/// Makes two backups and deletes the first, so that the prune has work. A backup that restic cannot read has no data.
pub(super) async fn back_up(clients: &Clients, vm: &str, place: &Path) -> Result<Option<Saved>, String> {
    prepare(clients).await?;
    let cli = &clients.cli;
    for _ in 0..2 {
        cli.run(&["backup", "create", vm]).await?;
    }
    let listed = cli.output(&["backup", "list", "--vm", vm, "-o", "name"]).await?;
    let [id, spare, ..] = listed.lines().collect::<Vec<_>>()[..] else { return Ok(None) };
    cli.run(&["backup", "delete", spare]).await?;
    let target = place.join("restored");
    let mut restic = Command::new("restic");
    restic.args(["restore", id, "--sparse", "--no-lock", "--no-cache", "--target"]).arg(&target);
    restic.env("RESTIC_REPOSITORY", clients.backups.join(NAME)).env("RESTIC_PASSWORD", PASSPHRASE);
    // restic does not follow a prune that moves the data.
    let _turn = clients.repository_lock.lock().await;
    cli.run(&["backup", "prune"]).await?;
    let restored = restic.output().await.map_err(|error| error.to_string())?;
    let saved = files::read_snapshot(&target).ok().filter(|_| restored.status.success());
    if saved.is_none() {
        eprintln!("backup {id}: {}", String::from_utf8_lossy(&restored.stderr));
    }
    let _ = fs::remove_dir_all(target);
    fs::write(place.join(ID), id).map(|()| saved).map_err(|error| error.to_string())
}

/// The id of the backup of `place`, if that is in the repository.
pub(super) async fn id_in(clients: &Clients, place: &Path) -> Option<Result<String, String>> {
    let id = fs::read_to_string(place.join(ID)).ok()?;
    Some(prepare(clients).await.map(|()| id))
}

/// Creates the repository. After a recovery, the cluster must take it over, and may have lost its record.
async fn prepare(clients: &Clients) -> Result<(), String> {
    let (_turn, cli) = (clients.repository_lock.lock().await, &clients.cli);
    let (dir, file) = (clients.backups.join(NAME), clients.backups.join("passphrase"));
    let list = || cli.output(&["backup", "repository", "list"]);
    if !list().await?.contains(NAME) {
        fs::create_dir_all(&dir)
            .and_then(|()| fs::write(&file, PASSPHRASE))
            .map_err(|error| error.to_string())?;
        let existing = dir.join("config").exists().then_some("--existing");
        let (dir, file) = (dir.to_string_lossy(), file.to_string_lossy());
        cli.run(
            &[
                &["backup", "repository", "create", NAME, &dir, "--passphrase-file", &file],
                existing.as_slice(),
            ]
            .concat(),
        )
        .await?;
    }
    if list().await?.contains("read-only") {
        cli.run(&["backup", "repository", "take-over", NAME]).await?;
    }
    Ok(())
}

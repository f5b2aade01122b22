//! `holm backup recover`: makes a file for `holmd init --restore` from a repository, without a cluster.

use std::sync::Arc;
use std::time::SystemTime;

use holm_api::restore::shell_word;
use holm_backup::Backup;
use holm_restic::{Repository, Snapshot};
use holm_store::{S3, Store};

use crate::args::Global;
use crate::args::backups::Recover;
use crate::commands::cluster::backup::{ask, replace};
use crate::error::Error;
use crate::output::record::backup::Content;
use crate::output::{self, Output};
use crate::store;

pub fn run(global: &Global, typed: &Recover) -> Result<(), Error> {
    if typed.to.symlink_metadata().is_ok() {
        return Err(Error::usage(
            format!("{} already exists", typed.to.display()),
            "give --to the name of a new file",
        ));
    }
    let store: Arc<dyn Store> = match (typed.earlier_versions, typed.location.strip_prefix(S3)) {
        (false, _) => store::open(&typed.location)?,
        (true, Some(place)) => Arc::new(store::bucket(place)?.earlier_versions()),
        (true, None) => {
            return Err(Error::usage(
                "--earlier-versions needs an S3 store",
                "restore the directory from its server's snapshots",
            ));
        }
    };
    let passphrase = ask(typed.passphrase_file.as_deref(), false)?;
    let failed = |error: holm_restic::Error| {
        let may_be_deleted = !typed.earlier_versions && typed.location.starts_with(S3) && error.is_damage();
        let hint = may_be_deleted
            .then(|| "if objects were deleted from a versioned bucket, add --earlier-versions".to_owned());
        Error::Failed { detail: error.to_string(), hint }
    };
    let (repository, _) = Repository::unlock(store, &passphrase).map_err(failed)?;
    let warn = &mut |warning: String| output::warn(&[warning]);
    let snapshots =
        repository.readable_snapshots(typed.backup.as_deref().unwrap_or(""), warn).map_err(failed)?;
    if let Some((id, snapshot, state)) = repository.first_state(snapshots.iter(), warn).map_err(failed)? {
        output::note(&format!("using backup {} of {}", id.short(), snapshot.time));
        return save(global, typed, &state, snapshot, &passphrase);
    }
    Err(Error::Failed {
        detail: format!("{} has no such backup of the cluster state", repository.place()),
        hint: Some("create a new cluster, add the repository with `holm backup repository create --existing`, and run `holm backup restore --all`".to_owned()),
    })
}

fn save(
    global: &Global,
    typed: &Recover,
    state: &[u8],
    snapshot: &Snapshot,
    passphrase: &str,
) -> Result<(), Error> {
    let taken_at = snapshot.taken_at().unwrap_or(SystemTime::UNIX_EPOCH);
    let (sealed, backup) =
        Backup::seal(state, taken_at, passphrase).map_err(|error| Error::failed(error.to_string()))?;
    replace(&typed.to, &sealed)?;
    let (content, output) = (Content::of(&backup, &typed.to, sealed.len()), Output::new(global.output));
    output.done(&content, &format!("saved {}", content.sentence()))?;
    output.tell(&format!("Next, run `holmd init --restore {} --name NEW_NAME --address ADDRESS --install-hypervisor --start` on the first new machine", typed.to.display()));
    if snapshot.holm.is_none() {
        output.tell(&format!("This repository is a copy, which the restored cluster does not know. Add it there with `holm backup repository \
             create copy {} --existing`, and run `holm backup restore --all --repository copy`", shell_word(&typed.location)));
    }
    Ok(())
}

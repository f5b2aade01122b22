//! Issues a new recovery sheet, which is one more key file for the same master key.
//!
//! A revocation removes only the keys that were listed before the new one was written, and only after the log has recorded
//! the new one. So an interruption or a concurrent request never leaves the repository without a key.

use holm_api::Code;
use holm_api::backups::IssueRecoverySheet;
use holm_model::access::AccessRole;
use holm_model::command::BackupChange;
use holm_model::secret::Digest;
use holm_model::{RepositoryId, WriterId};
use holm_node_base::app::App;
use holm_restic::{Error, Folder, Id, KEYS_MAX, Repository};

use super::preflight::{check_passphrase, prepare_cluster};
use crate::backups::store::{self, Connection, on_thread};
use crate::backups::{command, find_repository};
use crate::{Accepted, Basis, Failure, Intent, READ_TIMEOUT, Result, perform};

struct Keys {
    new: Id,
    earlier: Vec<Id>,
}

/// A failure with the field `revoke_earlier` means that the new sheet is recorded.
pub async fn issue(app: &App, intent: &Intent, name: &str, body: &IssueRecoverySheet) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    check_passphrase(&body.passphrase)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let record = find_repository(state, name)?;
    let (id, name) = (record.id, &record.name);
    let connection = Connection::of(app, state, id, false)?;
    let (accepted, keys) = match intent.answered(state)? {
        Some(done) => (Accepted { done, duplicate: true, published: published.clone() }, None),
        None => {
            let change = |key_file| command(BackupChange::IssueSheet { id, key_file });
            prepare_cluster(app, intent, state, change(Digest([0; 32]))).await?;
            let writer = record.writer.expect("apply refuses a sheet for a read-only repository");
            let (connection, body) = (connection.clone(), body.clone());
            let added = on_thread(move || add_key(&connection, writer, &body)).await?;
            let keys = added.map_err(|error| store::failure(&error))?.ok_or_else(|| too_many_keys(name))?;
            let key_file = Digest(keys.new.0);
            (perform(&app.raft, intent, Basis::Local, |_| Ok(change(key_file))).await?, Some(keys))
        }
    };
    if body.revoke_earlier {
        let revoked = match keys.filter(|_| !accepted.duplicate) {
            Some(keys) => revoke(app, id, connection, keys).await,
            None => check_revoked(connection).await,
        };
        revoked.map_err(|cause| not_revoked(name, &cause))?;
    }
    Ok(accepted)
}

/// It blocks. None if the repository cannot take another key.
fn add_key(
    connection: &Connection,
    writer: WriterId,
    body: &IssueRecoverySheet,
) -> holm_restic::Result<Option<Keys>> {
    let repository = connection.open()?;
    let earlier: Vec<Id> = repository.list(Folder::Keys)?.into_keys().collect();
    if !body.revoke_earlier {
        // Repeated attempts must not use up the keys.
        let store = store::open(&connection.location, &store::link(None))?;
        match Repository::unlock_exactly(store, &holm_restic::normalised(&body.passphrase)) {
            Ok((_, new)) => return Ok(Some(Keys { new, earlier: Vec::new() })),
            Err(Error::Passphrase(_)) if earlier.len() >= KEYS_MAX => return Ok(None),
            Err(Error::Passphrase(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(Some(Keys { new: repository.add_key(&writer.to_string(), &body.passphrase)?, earlier }))
}

async fn revoke(app: &App, id: RepositoryId, connection: Connection, keys: Keys) -> Result<()> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    if published.state.vault.repositories.get(&id).is_none_or(|it| it.key_file != Digest(keys.new.0)) {
        return Err(Failure::new(Code::WrongState, "another request has changed the repository's sheet"));
    }
    let removed = on_thread(move || -> holm_restic::Result<()> {
        let repository = connection.open()?;
        keys.earlier.into_iter().try_for_each(|key| repository.remove_key(key))
    });
    removed.await?.map_err(|error| store::failure(&error))
}

/// A repeated request cannot distinguish earlier keys from later ones, so it removes none.
async fn check_revoked(connection: Connection) -> Result<()> {
    let listed = on_thread(move || connection.open().and_then(|it| it.list(Folder::Keys))).await?;
    match listed.map_err(|error| store::failure(&error))?.len() {
        1 => Ok(()),
        count => Err(Failure::new(Code::WrongState, format!("the repository has {count} keys"))),
    }
}

fn too_many_keys(name: &str) -> Failure {
    let detail = format!("repository {name} has reached the limit of {KEYS_MAX} recovery sheets");
    Failure::new(Code::WrongState, detail)
        .hint(format!("replace all of them with `holm backup repository sheet {name} --revoke-earlier`"))
}

fn not_revoked(name: &str, cause: &Failure) -> Failure {
    let detail =
        format!("the new sheet is recorded, but earlier sheets may still be valid: {}", cause.detail);
    Failure::new(Code::WrongState, detail).field("revoke_earlier").hint(format!(
        "keep all sheets until `holm backup repository sheet {name} --revoke-earlier` succeeds"
    ))
}

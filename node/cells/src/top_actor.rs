//! The identity of a top, towards its cells and in its own log.

use holm_model::{Command, State};
use holm_node_base::app::{App, Shared};

/// The actor of what the top does about its cells.
const ACTOR: &str = "controller/cells";

/// Fingerprint of this cluster's authority, if cells must speak TLS.
pub fn fingerprint(app: &App, state: &State) -> Option<holm_model::secret::Digest> {
    let authority = state.access.authority.as_ref().filter(|_| app.raft.trust().encrypts());
    authority.map(|authority| authority.certificate.fingerprint())
}

pub(super) async fn propose(app: &Shared, command: Command) -> bool {
    let name = command.name();
    match app.raft.propose_here(command, ACTOR).await {
        Ok(committed) => matches!(committed.reply, holm_model::Reply::Done(_)),
        Err(error) => {
            tracing::debug!(command = name, %error, "cannot record a report about a cell");
            false
        }
    }
}

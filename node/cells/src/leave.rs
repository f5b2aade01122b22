//! Ends the access of a top's people to a cell that leaves the top, or that the top has removed.

use std::time::Duration;

use futures::future::try_join_all;
use holm_model::command::DeleteAccessToken;
use holm_model::{Actor, Command, Proposal};
use holm_node_base::app::App;
use holm_raft::ProposeError;

const TIMEOUT: Duration = Duration::from_secs(15);

/// Deletes the copies of the top's access tokens. Call this before the cell forgets its top, so that an
/// interrupted attempt can be repeated. It works at every cluster version.
///
/// # Errors
/// When a deletion may not have been committed.
pub async fn drop_tokens(app: &App, actor: &str) -> Result<(), ProposeError> {
    let published = app.raft.state();
    let state = &published.state;
    let copies = state.access.access_tokens.values().filter(|it| state.top_of(it).is_some());
    let deletions = copies.map(|token| {
        let command =
            Command::DeleteAccessToken(DeleteAccessToken { name: token.name.clone(), expected: None });
        let actor = Actor { name: actor.to_owned(), project: String::new() };
        app.raft.propose(Proposal { key: None, seen: state.revision, actor, command }, TIMEOUT)
    });
    try_join_all(Vec::from_iter(deletions)).await.map(drop)
}

//! Removes people, and admits them again.

pub mod remaining;

use holm_api::Code;
use holm_model::access::AccessRole;
use holm_model::command::PeopleChange;
use holm_model::{State, limits};
use holm_node_base::app::App;
use uuid::Uuid;

use super::{Accepted, Basis, Failure, Intent, Result, perform};

/// Ends the sign-ins of a person, deletes the token with their name, and bars them.
pub async fn remove(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    check_request(intent)?;
    let new_id = Uuid::new_v4();
    let removed = perform(&app.raft, intent, Basis::Fresh, |state| {
        if state.access.personal_tokens(name).next().is_none() {
            check_exists(state, name)?;
        }
        Ok(PeopleChange::Remove { name: name.to_owned(), new_id }.into())
    })
    .await;
    match removed {
        Err(failure) if failure.code == Code::NotFound && limits::token_name("name", name).is_ok() => {
            Err(explain_unknown(app, intent, name, failure).await)
        }
        removed => removed,
    }
}

/// An unknown name is an error, because it can be a typo. Its holder may have access nevertheless.
async fn explain_unknown(app: &App, intent: &Intent, name: &str, mut failure: Failure) -> Failure {
    let published = app.raft.state();
    let state = &published.state;
    let mut hints = Vec::from_iter(failure.hint.take());
    if name.contains('@') && !state.access.people.values().any(|it| it.is_known_as(name)) {
        hints.push(format!(
            "to bar this address before its first sign-in, run `holm access token create {name} --role reader` \
             and repeat the removal"
        ));
    }
    hints.extend(remaining::warnings(app, &intent.caller, name, state, state).await);
    failure.hint(hints.join("\n"))
}

/// Lifts the bar. Deleted tokens do not return.
pub async fn readmit(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    check_request(intent)?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        check_exists(state, name)?;
        Ok(PeopleChange::Readmit { name: name.to_owned() }.into())
    })
    .await
}

fn check_request(intent: &Intent) -> Result<()> {
    intent.require(AccessRole::Administrator)?;
    intent.caller.require_all_cells("changing a person")?;
    intent.refuse_if_match()
}

fn check_exists(state: &State, name: &str) -> Result<()> {
    if state.access.person_named(name).is_some() {
        return Ok(());
    }
    let hint = match state.access.people.values().find(|it| it.is_known_as(name)) {
        Some(person) => format!("the person with this address has the name `{}`", person.name),
        None => "`holm access person list` and `holm access token list` show the names".to_owned(),
    };
    Err(Failure::new(Code::NotFound, format!("there is no person `{}`", name.escape_debug())).hint(hint))
}

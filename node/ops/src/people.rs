//! Adds, names and removes people, and admits them again.

pub(crate) mod address;
pub mod grants;
mod likeness;
pub mod remaining;

use std::collections::BTreeMap;

use holm_api::Code;
use holm_api::person::SetPerson;
use holm_api::text::count;
use holm_model::access::{AccessRole, AccessToken, Person, UnownedTokens};
use holm_model::command::PeopleChange;
use holm_model::{Reason, State, Timestamp, limits};
use holm_node_base::app::App;
use uuid::Uuid;

use self::address::has_address;
use self::likeness::{Likeness, has_lost_letters_of};
use super::{Accepted, Basis, Failure, Intent, Result, perform};

const SIMILAR_MAX: usize = 5;

/// Adds a person who has no record, and sets their display name.
pub async fn set(app: &App, intent: &Intent, name: &str, body: &SetPerson) -> Result<Accepted> {
    check_request(intent)?;
    let wanted = body.display_name.as_deref().map(str::trim);
    if let Some(text) = wanted.filter(|it| !it.is_empty()) {
        limits::text("display_name", text, limits::KEY_BYTES_MAX)?;
        if text.contains(is_unreadable) {
            return Err(Failure::invalid(
                "display_name",
                "must not contain characters that reverse the text",
            ));
        }
    }
    let new_id = Uuid::now_v7();
    perform(&app.raft, intent, Basis::Fresh, |state| {
        let present = state.access.person_named(name).and_then(|it| it.display_name.as_deref());
        let display_name = wanted.or(present).filter(|it| !it.is_empty()).map(str::to_owned);
        Ok(PeopleChange::Describe { name: name.to_owned(), new_id, display_name }.into())
    })
    .await
}

/// A name from the provider that fits into a record, and cannot disturb the text around it. None if nothing is left.
pub(crate) fn readable(name: &str) -> Option<String> {
    let name = name.replace(is_unreadable, " ");
    let name = name.trim();
    Some(name[..name.floor_char_boundary(limits::KEY_BYTES_MAX)].to_owned()).filter(|it| !it.is_empty())
}

fn is_unreadable(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// The valid sign-ins and tokens of `name` that `before` has and `after` lacks.
pub fn ended(name: &str, before: &State, after: &State, now: Timestamp) -> Vec<String> {
    let person = before.access.person_behind(name);
    let is_gone = |it: &&AccessToken| after.access.token_of(it.secret).is_none() && !it.has_expired(now);
    let sign_ins: Vec<_> =
        person.iter().flat_map(|it| before.access.sign_ins_of(it.id)).filter(is_gone).collect();
    let created = before.access.created_by(name);
    let owned = person.iter().flat_map(|it| before.access.tokens_of(it));
    let tokens: BTreeMap<_, _> = owned
        .chain(before.access.tokens_named(name))
        .chain(created.unowned)
        .map(|it| (&it.name, it))
        .collect();
    let owners = sign_ins.iter().chain(tokens.values());
    let credentials = owners.flat_map(|it| before.access.credentials_of(it.secret)).map(|(it, _)| it);
    let mut ended = Vec::from_iter((!sign_ins.is_empty()).then(|| count(sign_ins.len(), "sign-in")));
    ended.extend(tokens.values().copied().filter(is_gone).map(|it| {
        let other = it.person.filter(|id| person.is_none_or(|it| it.id != *id));
        match other.and_then(|id| before.access.people.get(&id)) {
            Some(owner) => {
                format!("the token {}, which had this name but belonged to {}", it.name, owner.name)
            }
            None => format!("the token {}", it.name),
        }
    }));
    ended.extend(credentials.filter(is_gone).map(|it| format!("the application credential {}", it.name)));
    let joining = created.join_tokens.iter().filter(|it| it.expires_at > now);
    let joining = joining.filter(|it| !after.access.join_tokens.contains_key(&it.id));
    ended.extend(
        joining.map(|it| format!("the {} token {}", if it.for_cells { "cell" } else { "join" }, it.id)),
    );
    ended
}

/// Ends the sign-ins of a person, deletes their tokens and the token with this name, and bars them.
pub async fn remove(
    app: &App,
    intent: &Intent,
    name: &str,
    unowned: Option<UnownedTokens>,
) -> Result<Accepted> {
    check_request(intent)?;
    let new_id = Uuid::new_v4();
    let removed = perform(&app.raft, intent, Basis::Fresh, |state| {
        if state.access.tokens_named(name).next().is_none() && state.access.person_behind(name).is_none() {
            check_exists(state, name)?;
        }
        check_owner_is_meant(state, name)?;
        // Apply refuses this too, but only from cluster version 11.
        if unowned.is_none()
            && let Some(message) = state.access.created_by(name).refusal(name, app.raft.now())
        {
            let refusal = Failure::from(Reason::WrongState { message });
            return Err(match state.supports(holm_model::version::Feature::TokenOwners) {
                true => refusal,
                false => refusal.hint(
                    "these options need `holm cluster upgrade`. Before that, use `holm access token delete`, or give each token to \
                     another person with `holm access person link`",
                ),
            });
        }
        Ok(PeopleChange::Remove { name: name.to_owned(), new_id, unowned }.into())
    })
    .await;
    match removed {
        Err(failure) if failure.code == Code::NotFound && limits::token_name("name", name).is_ok() => {
            Err(explain_unknown(app, intent, name, failure).await)
        }
        removed => removed,
    }
}

/// The name of a token stands for its owner only if it is their address. The owner may have created it for a colleague.
fn check_owner_is_meant(state: &State, name: &str) -> Result<()> {
    let access = &state.access;
    let is_token = access.person_named(name).is_none() && access.tokens_named(name).next().is_some();
    match access.person_behind(name).filter(|it| is_token && !has_address(it, name)) {
        Some(Person { name: owner, .. }) => {
            let hint = format!(
                "run `holm access person remove {owner}` to remove the owner, or `holm access token delete {name}` to \
                 delete only the token"
            );
            Err(Failure::invalid("name", format!("is that of a token of {owner}")).hint(hint))
        }
        None => Ok(()),
    }
}

fn may_be_known_as(person: &Person, typed: &str) -> bool {
    let wanted = Likeness::of(typed);
    Likeness::of_person(person)
        .into_iter()
        .chain(Likeness::of_shown(person))
        .any(|name| name.resembles(&wanted))
        || has_lost_letters_of(person, typed)
}

/// An unknown name is an error, because it can be a typo. Its holder may have access nevertheless.
async fn explain_unknown(app: &App, intent: &Intent, name: &str, mut failure: Failure) -> Failure {
    let published = app.raft.state();
    let state = &published.state;
    let mut hints = Vec::from_iter(failure.hint.take());
    if name.contains('@') && !state.access.people.values().any(|it| has_address(it, name)) {
        hints.push(format!(
            "to bar this address before its first sign-in, run `holm access token create {name} --role reader` \
             and repeat the removal"
        ));
    }
    hints.extend(
        remaining::find(app, &intent.caller, name, state, state).await.into_iter().map(|it| it.warning),
    );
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

/// The names of the people whom someone may know as `typed`.
fn similar<'a>(state: &'a State, typed: &str) -> Vec<&'a str> {
    let people = state.access.people.values().filter(|it| may_be_known_as(it, typed));
    people.map(|it| it.name.as_str()).take(SIMILAR_MAX).collect()
}

fn check_exists(state: &State, name: &str) -> Result<()> {
    if state.access.person_named(name).is_some() {
        return Ok(());
    }
    let hint = match state.access.people.values().find(|it| has_address(it, name)) {
        Some(person) => format!("the person with this address has the name `{}`", person.name),
        None => match similar(state, name).as_slice() {
            [] => "`holm access person list` and `holm access token list` show the names".to_owned(),
            names => format!("use the person's name in Holm, which may be {}", names.join(" or ")),
        },
    };
    Err(Failure::new(Code::NotFound, format!("there is no person `{}`", name.escape_debug())).hint(hint))
}

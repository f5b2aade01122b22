//! `/v1/people`: people, with their grants and their tokens.

use std::collections::BTreeMap;
use std::ops::RangeBounds;

use axum::extract::State;
use axum::http::StatusCode;
use holm_api::person::{Person, Readmitted, RemovePersonQuery, SetPerson};
use holm_api::{Code, Deleted, List, ListQuery};
use holm_macros::documented;
use holm_model::access::{self, Access};
use holm_node_base::app::Shared;
use holm_node_ops::people::remaining::Certainty;
use holm_node_ops::people::{grants, remaining};
use holm_node_ops::placement::convert::requirement;
use holm_node_ops::{self as ops, Failure, Result, timestamp};
use holm_node_server::{Answer, Change, Keys, Named, NoBody, Query, Route, WriteHeaders, route};

use crate::record::{DeleteRequest, Items, ListRequest, Listed, View};

pub fn routes() -> Vec<Route> {
    vec![
        route!(list_people, Administrator, Cluster, AllCells, Relayed),
        route!(set_person, Administrator, Cluster, AllCells, Relayed => "Add or change {person}", AtOnce),
        route!(remove_person, Administrator, Cluster, AllCells, Relayed => "Remove {person}", Recorded),
        route!(readmit_person, Administrator, Cluster, AllCells, Relayed => "Readmit {person}", AtOnce),
    ]
}

/// List the people who have signed in through the provider, were added or were removed, by name.
#[documented(get, path = "/v1/people", tag = "access", params(ListQuery),
    responses((status = 200, body = List<Person>)))]
async fn list_people(request: ListRequest<Person>) -> Result<Answer<List<Person>>> {
    request.answer().await
}

/// Add a person who can own tokens, or set the display name of a person.
///
/// This gives no rights. If the name is an email address, the first sign-in with that verified address is this person.
#[documented(put, path = "/v1/people/{person}", tag = "access",
    params(("person" = String, Path, description = "Name"), WriteHeaders),
    request_body = SetPerson,
    responses((status = 200, body = Person)))]
async fn set_person(
    State(app): State<Shared>,
    Named(name): Named,
    change: Change<SetPerson>,
) -> Result<Answer<Person>> {
    let accepted = ops::people::set(&app, &change.intent, &name, &change.body).await?;
    let access = &accepted.published.state.access;
    let gone = || Failure::new(Code::NotFound, "another request has just deleted the record of this person");
    Ok(Answer::accepted(
        StatusCode::OK,
        &accepted,
        shown(access, access.person_named(&name).ok_or_else(gone)?),
    ))
}

/// Remove a person, with their sessions, consoles, tokens and application credentials, and the token with this name.
///
/// The person's account and email address can no longer sign in. The request is refused while they have created tokens
/// that have no owner, unless you set `unowned_tokens`. `warnings` names the access that remains, here and in cells, `remaining`
/// the part of it that is probably theirs, and `unconfirmed` the cells that are away. You can repeat the request to check again.
#[documented(delete, path = "/v1/people/{person}", tag = "access",
    params(("person" = String, Path, description = "Name of the person or of their token"), RemovePersonQuery, WriteHeaders),
    responses((status = 202, body = Deleted)))]
async fn remove_person(
    Query(query): Query<RemovePersonQuery>,
    request: DeleteRequest,
) -> Result<Answer<Deleted>> {
    let DeleteRequest { app, intent, name: Named(name), before, .. } = &request;
    let accepted = ops::people::remove(app, intent, name, query.unowned_tokens).await?;
    let state = &accepted.published.state;
    let person = state.access.person_named(name).or_else(|| before.state.access.person_behind(name));
    let id = person.map_or_else(|| name.clone(), |it| it.id.to_string());
    // A token's name can have led to its owner.
    let shown_name = person.map(|it| &it.name).filter(|it| !access::is_same_name(it, name)).unwrap_or(name);
    let mut answer = Answer::deleted(&accepted, id, Some(shown_name.clone()));
    answer.body.ended = ops::people::ended(name, &before.state, state, app.raft.now());
    for found in remaining::find(app, &intent.caller, name, &before.state, state).await {
        match found.certainty {
            Certainty::Theirs => answer.body.remaining.push(found.warning.clone()),
            Certainty::Unconfirmed => answer.body.unconfirmed.push(found.warning.clone()),
            Certainty::Possible => {}
        }
        answer.body.warnings.push(found.warning);
    }
    Ok(answer)
}

/// Let a removed person sign in and get a token again.
#[documented(post, path = "/v1/people/{person}/readmit", tag = "access",
    params(("person" = String, Path, description = "Name"), WriteHeaders),
    responses((status = 200, body = Readmitted)))]
async fn readmit_person(
    State(app): State<Shared>,
    Named(name): Named,
    change: Change<NoBody>,
) -> Result<Answer<Readmitted>> {
    let accepted = ops::people::readmit(&app, &change.intent, &name).await?;
    Ok(Answer::accepted(StatusCode::OK, &accepted, Readmitted { name, revision: accepted.done.revision.0 }))
}

fn shown(access: &Access, person: &access::Person) -> Person {
    let held = if person.removed_at.is_none() { access.grants_of(&person.groups) } else { Vec::new() };
    let grant = held.first().cloned();
    let known = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    Person {
        id: person.id,
        name: person.name.clone(),
        email: person.email.clone(),
        issuer: known(&person.issuer),
        subject: known(&person.subject),
        groups: person.groups.iter().cloned().collect(),
        role: grant.as_ref().map(|it| it.role),
        cells: grant.iter().flat_map(|it| &it.cells).map(requirement).collect(),
        project: grant.and_then(|it| it.project),
        signed_in_at: person.signed_in_at.map(timestamp),
        removed_at: person.removed_at.map(timestamp),
        revision: person.revision.0,
        display_name: person.shown_name().map(str::to_owned),
        grants: held.iter().map(grants::shown).collect(),
        tokens: access.tokens_of(person).map(|it| it.name.clone()).collect(),
    }
}

impl Listed for Person {
    type Key = String;
    type Query = ListQuery;

    fn list<'a>(view: &'a View<'a>, _: &'a ListQuery, keys: Keys<String>) -> Result<impl Items<'a, Self>> {
        let access = &view.state.access;
        let by_name: BTreeMap<_, _> =
            access.people.values().filter(|it| keys.contains(&it.name)).map(|it| (&it.name, it)).collect();
        Ok(by_name.into_values().map(move |it| (it.name.clone(), shown(access, it))))
    }
}

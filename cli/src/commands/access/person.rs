//! `holm access person …`

use holm_api::person::{Person, Readmitted, RemovePersonQuery, SetPerson, UnownedTokens};
use holm_api::text::count;
use holm_api::{AccessToken, Deleted, ListQuery, PatchAccessToken};
use hyper::Method;

use crate::args::Format;
use crate::args::access::PersonVerb;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::warn;

const LOOK: &str = "holm access person list";

pub async fn run(cx: &Context, verb: PersonVerb) -> Result<(), Error> {
    match verb {
        PersonVerb::List => {
            let people: Vec<Person> = cx.client.list("/v1/people", &ListQuery::default()).await?;
            cx.output.list(&people)
        }
        PersonVerb::Set { name, display_name } => {
            let target = path::of("people", &name, "")?;
            let person: Person =
                cx.client.write(Method::PUT, &target, &SetPerson { display_name }, LOOK).await?;
            let shown = person.display_name.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
            let account = if person.issuer.is_some() {
                "has signed in through the provider"
            } else {
                "has no account at a provider"
            };
            cx.output.done(
                &person,
                &format!(
                    "the person {}{shown} {account}, and owns {}",
                    person.name,
                    count(person.tokens.len(), "token")
                ),
            )
        }
        PersonVerb::Link { name, tokens } if name.is_empty() => Err(Error::usage(
            "the name of the person is empty",
            format!("to declare services, run `holm access person unlink {}`", tokens.join(" ")),
        )),
        PersonVerb::Link { name, tokens } => link(cx, name, &tokens).await,
        PersonVerb::Unlink { tokens } => link(cx, String::new(), &tokens).await,
        PersonVerb::Remove { name, delete_tokens, keep_as_services } => {
            let unowned_tokens = delete_tokens
                .then_some(UnownedTokens::Delete)
                .or(keep_as_services.then_some(UnownedTokens::Keep));
            remove(cx, &name, &RemovePersonQuery { unowned_tokens }).await
        }
        PersonVerb::Readmit { name } => {
            let target = path::of("people", &name, "/readmit")?;
            let person: Readmitted = cx.client.write(Method::POST, &target, &(), LOOK).await?;
            cx.output.done(&person, &format!("{name} is no longer barred. Deleted tokens stay deleted"))
        }
    }
}

/// An empty `person` declares them services.
async fn link(cx: &Context, person: String, tokens: &[String]) -> Result<(), Error> {
    let (body, mut changed) = (PatchAccessToken { person }, Vec::new());
    let people: Vec<Person> = cx.client.list("/v1/people", &ListQuery::default()).await?;
    for name in tokens {
        let target = path::of("access-tokens", name, "")?;
        let before: AccessToken = cx.client.get(&target).await?;
        let token: AccessToken =
            cx.client.write(Method::PATCH, &target, &body, "holm access token list").await?;
        if let Some(former) = before.person.filter(|it| token.person.as_ref() != Some(it)) {
            warn(&[format!("the token {name} belonged to {former}")]);
        }
        if people.iter().any(|it| it.name == *name && it.name != body.person && it.removed_at.is_none()) {
            warn(&[format!(
                "removing the person {name} still deletes the token with their name. To keep its rights, replace it \
                 by a token with another name"
            )]);
        }
        if cx.output.format == Format::Table {
            let owner = match &token.person {
                Some(person) => format!("belongs to {person}"),
                None if token.service => "is a service".to_owned(),
                None => "has no owner".to_owned(),
            };
            cx.output.done(&token, &format!("the token {name} {owner}"))?;
        }
        changed.push(token);
    }
    if cx.output.format == Format::Table { Ok(()) } else { cx.output.list(&changed) }
}

async fn remove(cx: &Context, name: &str, query: &RemovePersonQuery) -> Result<(), Error> {
    let target = path::with_query(&path::of("people", name, "")?, query, &[]);
    let removed: Deleted = cx.client.write(Method::DELETE, &target, &(), LOOK).await?;
    let person = removed.name.as_deref().unwrap_or(name);
    let ended: String = removed.ended.iter().flat_map(|it| ["\nended: ", it]).collect();
    cx.output.done(
        &removed,
        &format!("{person} removed, with their sessions, consoles and personal tokens{ended}"),
    )?;
    warn(&removed.warnings);
    if !removed.unconfirmed.is_empty() {
        return Err(Error::OutcomeUnknown {
            detail: format!(
                "{person} was removed, but may still have access in {}",
                count(removed.unconfirmed.len(), "cell")
            ),
            hint: Some("repeat this command when `holm cell list` shows every cell as up".into()),
        });
    }
    if removed.remaining.is_empty() {
        return Ok(());
    }
    Err(Error::Failed {
        detail: format!("{person} was removed, but probably still has access"),
        hint: Some(
            "follow the advice in the warnings, except for a namesake. If a token belongs to someone else or to a program, \
             record that with `holm access person link PERSON TOKEN` or `holm access person unlink TOKEN`. For a cell's \
             token, add `--in-cell CELL` to the latter"
                .into(),
        ),
    })
}

//! `holm node token …`: join tokens, which admit new nodes.

use holm_api::{AccessStatus, Code, CreateJoinToken, Deleted, JoinToken, ListQuery};
use hyper::Method;

use super::token::secret_lost;
use crate::args::Format;
use crate::args::access::{self, DeleteJoinTokens, JoinTokenVerb};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{note, text};

const LOOK: &str = "holm node token list";

pub async fn run(cx: &Context, verb: JoinTokenVerb) -> Result<(), Error> {
    match verb {
        JoinTokenVerb::Create(typed) => create(cx, &typed).await,
        JoinTokenVerb::List => {
            let tokens = all(cx).await?.into_iter().filter(|token| !token.for_cells);
            cx.output.list(&tokens.collect::<Vec<_>>())
        }
        JoinTokenVerb::Delete(typed) => delete(cx, &typed).await,
    }
}

async fn all(cx: &Context) -> Result<Vec<JoinToken>, Error> {
    cx.client.list("/v1/join-tokens", &ListQuery::default()).await
}

async fn create(cx: &Context, typed: &access::CreateJoinToken) -> Result<(), Error> {
    let access: AccessStatus = cx.client.get("/v1/access").await?;
    // A join token contains the fingerprint of the authority, which an open cluster does not have.
    if access.fingerprint.is_none() {
        return Err(Error::Failed {
            detail: "this cluster is open, so nodes join it without a token".into(),
            hint: Some(
                "on the new node, run `holmd join --seed HOST:PORT` with the peer address of a member".into(),
            ),
        });
    }
    let body = CreateJoinToken {
        ttl_s: Some(typed.ttl.as_secs()),
        uses: Some(typed.uses),
        ..CreateJoinToken::default()
    };
    let (token, secret) = make(cx, &body).await?;
    cx.output.done(&token, &secret)?;
    if cx.output.format == Format::Table {
        note(&format!(
            "On the new node, run `holmd join TOKEN`. The token is valid for {} and expires in {}.",
            text::count(usize::try_from(token.uses_left).unwrap_or(usize::MAX), "node"),
            text::span(typed.ttl)
        ));
    }
    Ok(())
}

/// Creates a token. Returns its record, and the text for `holmd join`.
pub async fn make(cx: &Context, body: &CreateJoinToken) -> Result<(JoinToken, String), Error> {
    let token: JoinToken = cx.client.write(Method::POST, "/v1/join-tokens", body, LOOK).await?;
    match token.token.clone() {
        Some(secret) => Ok((token, secret)),
        None => {
            delete_one(cx, &token.id.to_string()).await?;
            Err(secret_lost())
        }
    }
}

async fn delete_one(cx: &Context, id: &str) -> Result<Deleted, Error> {
    cx.client.write(Method::DELETE, &path::of("join-tokens", id, "")?, &(), LOOK).await
}

pub async fn delete(cx: &Context, typed: &DeleteJoinTokens) -> Result<(), Error> {
    let known = all(cx).await?;
    let is_known = |id: &&String| known.iter().any(|token| token.id.to_string() == id.to_lowercase());
    let (found, unknown): (Vec<_>, Vec<_>) = typed.ids.iter().partition(is_known);
    if let Some(id) = unknown.first().filter(|_| !typed.missing.if_exists) {
        let detail = format!("join token `{id}` does not exist. No tokens were deleted");
        return Err(Error::Failed {
            detail,
            hint: Some(format!("run `{LOOK}` to see the valid join tokens")),
        });
    }
    for id in found {
        match delete_one(cx, id).await {
            Ok(deleted) => cx.output.done(&deleted, &format!("join token {id} deleted"))?,
            // The token was used up or deleted in the meantime.
            Err(Error::Problem(problem)) if problem.code == Code::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

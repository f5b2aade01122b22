//! `holm cell token …`

use holm_api::{CreateJoinToken, JoinToken, ListQuery};

use crate::args::Format;
use crate::args::cell::{CreateToken, TokenVerb};
use crate::commands::Context;
use crate::commands::access::join_token;
use crate::error::Error;
use crate::output::{note, text};

pub async fn run(cx: &Context, verb: TokenVerb) -> Result<(), Error> {
    match verb {
        TokenVerb::Create(typed) => create(cx, &typed).await,
        TokenVerb::List => {
            let mut tokens: Vec<JoinToken> = cx.client.list("/v1/join-tokens", &ListQuery::default()).await?;
            tokens.retain(|token| token.for_cells);
            cx.output.list(&tokens)
        }
        TokenVerb::Delete(typed) => join_token::delete(cx, &typed).await,
    }
}

async fn create(cx: &Context, typed: &CreateToken) -> Result<(), Error> {
    let body = CreateJoinToken {
        ttl_s: Some(typed.ttl.as_secs()),
        uses: Some(typed.uses),
        for_cells: true,
        ..CreateJoinToken::default()
    };
    let (token, secret) = join_token::make(cx, &body).await?;
    cx.output.done(&token, &secret)?;
    if cx.output.format == Format::Table {
        note(&format!(
            "On the cluster that will become a cell, run `holm cell join TOKEN`. The token is valid for {} \
             and expires in {}.",
            text::count(usize::try_from(token.uses_left).unwrap_or(usize::MAX), "cluster"),
            text::span(typed.ttl)
        ));
    }
    Ok(())
}

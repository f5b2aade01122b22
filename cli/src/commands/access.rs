//! `holm access …`

mod audit;
mod close;
pub mod join_token;
mod log_server;
mod person;
mod rotate;
mod sessions;
mod sso;
pub mod token;
mod web_name;

use holm_api::{AccessStatus, AccessToken};

use super::Context;
use crate::args::access::{TokenVerb, Verb};
use crate::client::path;
use crate::error::Error;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Show => cx.output.one(&cx.client.get::<AccessStatus>("/v1/access").await?),
        Verb::Close(typed) => Box::pin(close::run(cx, &typed)).await,
        Verb::Web(verb) => web_name::run(cx, verb).await,
        Verb::LogServer(verb) => log_server::run(cx, verb).await,
        Verb::Audit(typed) => audit::run(cx, typed).await,
        Verb::Rotate(typed) => Box::pin(rotate::run(cx, &typed)).await,
        Verb::Person(verb) => person::run(cx, verb).await,
        Verb::Sso(verb) => Box::pin(sso::run(cx, verb)).await,
        Verb::Group(verb) => sso::run_group(cx, verb).await,
        Verb::Sessions(verb) => sessions::run(cx, verb).await,
        Verb::Token(TokenVerb::Create(typed)) => token::create(cx, typed).await,
        Verb::Token(TokenVerb::List) => token::list(cx).await,
        Verb::Token(TokenVerb::Show { token }) => {
            cx.output.one(&cx.client.get::<AccessToken>(&path::of("access-tokens", &token, "")?).await?)
        }
        Verb::Token(TokenVerb::Delete(typed)) => {
            super::named::delete(cx, "access-tokens", "access token", &typed).await
        }
    }
}

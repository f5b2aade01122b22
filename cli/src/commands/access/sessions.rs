//! `holm access sessions …`

use holm_api::session::{SessionLimits, SetSessionLimits, limit_text};
use hyper::Method;

use crate::args::sessions::Verb;
use crate::commands::Context;
use crate::error::Error;

const PATH: &str = "/v1/session-limits";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    let present: SessionLimits = cx.client.get(PATH).await?;
    let Verb::Set(typed) = verb else { return cx.output.one(&present) };
    let body = SetSessionLimits {
        idle_s: typed.idle.map_or(present.idle_s, |limit| limit.seconds),
        total_s: typed.total.map_or(present.total_s, |limit| limit.seconds),
    };
    let limits: SessionLimits =
        cx.client.write(Method::PUT, PATH, &body, "holm access sessions show").await?;
    let [idle, total] = [limits.idle_s, limits.total_s].map(limit_text);
    cx.output.done(
        &limits,
        &format!("for sessions of the web page, the idle limit is {idle} and the total limit is {total}"),
    )
}

//! `holm network …`

mod bridge_config;
mod create;
mod explain;
mod set;

use holm_api::{Code, EmptyNetwork, Network};

use super::{Context, named};
use crate::args::network::Verb;
use crate::client::path;
use crate::error::Error;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Create(typed) => create::run(cx, typed).await,
        Verb::List(typed) if typed.empty => {
            cx.list_of_project::<EmptyNetwork>("/v1/empty-networks", &typed.projects, |of| {
                (&of.project, &mut of.name)
            })
            .await
        }
        Verb::List(typed) => {
            cx.list_of_project::<Network>("/v1/networks", &typed.projects, |of| (&of.project, &mut of.name))
                .await
        }
        Verb::Show(typed) => show(cx, &typed.network).await,
        Verb::Set(typed) => set::run(cx, typed).await,
        Verb::Explain(typed) => explain::run(cx, typed).await,
        Verb::BridgeConfig(typed) => bridge_config::run(cx, &typed).await,
        Verb::Delete(typed) => named::delete(cx, "networks", "network", &typed).await,
    }
}

async fn show(cx: &Context, name: &str) -> Result<(), Error> {
    match cx.client.get::<Network>(&path::of("networks", name, "")?).await {
        Err(Error::Problem(problem)) if problem.code == Code::NotFound => {
            let empty = cx.client.get::<EmptyNetwork>(&path::of("empty-networks", name, "")?).await;
            cx.output.one(&empty.or(Err(Error::Problem(problem)))?)
        }
        found => cx.output.one(&found?),
    }
}

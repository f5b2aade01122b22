//! `holm network …`

mod bridge_config;
mod create;
mod explain;
mod set;

use holm_api::Network;

use super::{Context, named};
use crate::args::network::Verb;
use crate::client::path;
use crate::error::Error;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Create(typed) => create::run(cx, typed).await,
        Verb::List(typed) => {
            cx.list_of_project::<Network>("/v1/networks", &typed, |of| (&of.project, &mut of.name)).await
        }
        Verb::Show(typed) => {
            let network: Network = cx.client.get(&path::of("networks", &typed.network, "")?).await?;
            cx.output.one(&network)
        }
        Verb::Set(typed) => set::run(cx, typed).await,
        Verb::Explain(typed) => explain::run(cx, typed).await,
        Verb::BridgeConfig(typed) => bridge_config::run(cx, &typed).await,
        Verb::Delete(typed) => named::delete(cx, "networks", "network", &typed).await,
    }
}

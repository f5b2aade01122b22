//! `holm node …`

mod adopt;
mod cordon;
mod describe;
mod drain;
mod list;
mod maintenance;
mod migrating_drain;
mod orphans;
mod remove;
mod replace;
mod show;
mod storage;

use futures::FutureExt;
use holm_api::updates::NodeUpdates;

use super::Context;
use super::access::join_token;
use crate::args::node::Verb;
use crate::error::Error;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::List => list::run(cx).boxed_local().await,
        Verb::Show(typed) => show::run(cx, &typed).boxed_local().await,
        Verb::Usage(typed) => {
            super::usage::print_history(cx, "nodes", &typed.node, &typed.period).boxed_local().await
        }
        Verb::Cordon(typed) => cordon::run(cx, &typed.node, false, typed.reason).boxed_local().await,
        Verb::Uncordon(typed) => cordon::run(cx, &typed.node, true, None).boxed_local().await,
        Verb::Label(typed) => describe::label(cx, typed).boxed_local().await,
        Verb::Taint(typed) => describe::taint(cx, &typed).boxed_local().await,
        Verb::Trait(typed) => describe::traits(cx, &typed).boxed_local().await,
        Verb::SetInventory(typed) => describe::set_inventory(cx, &typed).boxed_local().await,
        Verb::Drain(typed) => drain::drain(cx, &typed).boxed_local().await,
        Verb::Maintenance(typed) => maintenance::run(cx, &typed).boxed_local().await,
        Verb::Updates => cx.output.list(&cx.client.get::<Vec<NodeUpdates>>("/v1/host-updates").await?),
        Verb::Orphans { node } => orphans::run(cx, node.as_deref()).boxed_local().await,
        Verb::AcceptStorage { node } => storage::accept(cx, &node).boxed_local().await,
        Verb::Remove(typed) => remove::run(cx, &typed).boxed_local().await,
        Verb::Replace(typed) => replace::run(cx, &typed).boxed_local().await,
        Verb::Spares { address } => adopt::list(cx, address).boxed_local().await,
        Verb::Adopt(typed) => adopt::run(cx, &typed).boxed_local().await,
        Verb::Token(verb) => join_token::run(cx, verb).boxed_local().await,
    }
}

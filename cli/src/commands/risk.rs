//! `holm risk …`

use holm_api::Vm;
use holm_api::risk::{AcceptRisk, RevokeRisk, VmRisk};
use hyper::Method;

use super::Context;
use crate::args::risk::{Target, Verb};
use crate::client::path;
use crate::error::Error;
use crate::in_cell;

/// The command that shows whether a change took effect.
const CHECK: &str = "holm risk list";

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    let risk: VmRisk = match verb {
        Verb::List(typed) => {
            return cx.list_of_project::<VmRisk>("/v1/risks", &typed, |of| (&of.project, &mut of.name)).await;
        }
        Verb::Show { vm } => cx.client.get(&path::of("vms", &vm, "/risk")?).await?,
        Verb::Accept { target: Target { vm, losses }, reason } => {
            let target = path::of("vms", &vm, "/risk/accept")?;
            cx.client.write(Method::POST, &target, &AcceptRisk { reason, losses }, CHECK).await?
        }
        Verb::Revoke(Target { vm, losses }) => {
            let target = path::of("vms", &vm, "/risk/revoke")?;
            cx.client.write(Method::POST, &target, &RevokeRisk { losses }, CHECK).await?
        }
    };
    // A cell writes its advice for use at the site.
    let vm = cx.client.find::<Vm>(&path::of("vms", &risk.id.to_string(), "")?).await?;
    if let Some(cell) = vm.and_then(|vm| vm.cell) {
        in_cell::advise_in(&cell, cx.output.format);
    }
    cx.output.one(&risk)
}

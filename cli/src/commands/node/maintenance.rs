//! `holm node maintenance`: a drain before the work on a host, and the return of its VMs afterwards.

use std::time::Duration;

use holm_api::{BeginMaintenance, DrainProgress, Node, Operation};
use hyper::Method;

use super::drain::{self, LIMIT};
use crate::args::node::{Drain, DrainOptions, Maintenance, Switch};
use crate::client::path;
use crate::commands::vm::seconds;
use crate::commands::{Context, operation};
use crate::error::Error;
use crate::output::record::operation::accepted;
use crate::output::text;

pub async fn run(cx: &Context, typed: &Maintenance) -> Result<(), Error> {
    let how = typed.how;
    let has_options = typed.reason.is_some() || how.timeout.is_some() || how.pinned.is_some() || how.migrate;
    match typed.switch {
        Switch::On if typed.return_vms => Err(Error::usage(
            "--return-vms can be used only with `off`",
            format!("after the work, run `holm node maintenance {} off --return-vms`", typed.node),
        )),
        // Earlier releases have a dry run only for the drain.
        Switch::On if typed.dry_run => {
            let plan =
                Drain { node: typed.node.clone(), how, dry_run: true, cancel: false, wait: typed.wait };
            Box::pin(drain::drain(cx, &plan)).await
        }
        Switch::On => Box::pin(begin(cx, typed)).await,
        Switch::Off if has_options || typed.dry_run => Err(Error::usage(
            "--reason, --timeout, --pinned, --migrate and --dry-run can be used only with `on`",
            format!("run `holm node maintenance {} off` without these options", typed.node),
        )),
        Switch::Off if typed.return_vms => Box::pin(return_vms(cx, typed)).await,
        Switch::Off => Box::pin(end(cx, typed)).await,
    }
}

async fn begin(cx: &Context, typed: &Maintenance) -> Result<(), Error> {
    let target = path::of("nodes", &typed.node, "/maintenance")?;
    let look = format!("holm node show {}", typed.node);
    let send = async |how: DrainOptions| {
        let body = BeginMaintenance {
            reason: typed.reason.clone(),
            timeout_s: how.timeout.map(|time| seconds("--timeout", time)).transpose()?,
            pinned: how.pinned.map(drain::pinned),
            migrate: how.migrate.then_some(true),
            allow_cold: how.allow_cold.then_some(true),
            max_pause_ms: how.max_pause,
        };
        cx.client.begin::<Node>(Method::PUT, &target, &body, &look).await
    };
    let (node, ticket) = drain::send_with_pinned_choice(cx, &typed.node, typed.how, send).await?;
    let Some(limit) = typed.wait.up_to(LIMIT) else {
        let sentence = format!("node {} is in maintenance, and is being drained", node.name);
        return cx.output.done(&node, &format!("{sentence}\n{}", drain::check_first(&node.name)));
    };
    let target = path::of("nodes", &node.id.to_string(), "/drain")?;
    let progress =
        cx.client.find::<DrainProgress>(&target).await?.ok_or_else(|| drain::cancelled(&node.name))?;
    drain::wait(cx, progress, ticket, limit).await
}

async fn end(cx: &Context, typed: &Maintenance) -> Result<(), Error> {
    let target = path::of("nodes", &typed.node, "/maintenance")?;
    let look = format!("holm node show {}", typed.node);
    let (sentence, node) = match cx.client.write::<Node>(Method::DELETE, &target, &(), &look).await {
        Ok(node) => {
            let effect = "The node accepts new VMs again, and starts the VMs that the drain stopped";
            (format!("the maintenance of {} has ended. {effect}", node.name), node)
        }
        Err(refusal) if refusal.is_wrong_state() => match read(cx, &typed.node).await? {
            node if node.maintenance.is_none() => (format!("node {} is not in maintenance", node.name), node),
            _ => return Err(refusal),
        },
        Err(error) => return Err(error),
    };
    let offer = match node.displaced_vms.len() {
        0 => String::new(),
        count => format!("\nTo migrate {} back, run `{}`", text::count(count, "VM"), return_command(&node)),
    };
    cx.output.done(&node, &format!("{sentence}{offer}"))
}

fn return_command(node: &Node) -> String {
    format!("holm node maintenance {} off --return-vms", node.name)
}

async fn read(cx: &Context, node: &str) -> Result<Node, Error> {
    cx.client.get(&path::of("nodes", node, "")?).await
}

async fn return_vms(cx: &Context, typed: &Maintenance) -> Result<(), Error> {
    let target = path::of("nodes", &typed.node, "/return-vms")?;
    let begun: Operation = cx.client.write(Method::POST, &target, &(), "holm operation list").await?;
    let Some(limit) = typed.wait.up_to(Duration::MAX) else {
        return cx.output.done(&begun, &accepted(&begun));
    };
    let done = operation::wait::until_succeeded(cx, begun, limit).await?;
    cx.output
        .done(&read(cx, &typed.node).await?, &done.result.map(|result| result.message).unwrap_or_default())
}

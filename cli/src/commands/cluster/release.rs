//! `holm cluster upgrade --to`. The cluster does the work, so Ctrl-C ends only the wait.

use std::path::Path;
use std::time::Duration;

use holm_api::OperationState;
use holm_api::release::{ReleaseUpgrade, UpgradePhase};
use hyper::Method;

use super::reboot::with_all_members;
use crate::args::Format;
use crate::args::upgrade::Upgrade;
use crate::client::{Client, Ticket};
use crate::commands::Context;
use crate::commands::image::release::Archive;
use crate::commands::wait::{Lines, Wait};
use crate::error::Error;
use crate::work::Work;

const TARGET: &str = "/v1/cluster/release";
const LOOK: &str = "holm cluster upgrade --status";
const FOLLOW: &str = "to see its progress, run `holm cluster upgrade --follow`";
/// How much longer than the time limit of a node the command waits for a cluster that does not respond.
const GRACE: Duration = Duration::from_secs(90);

pub async fn install(cx: &Context, file: &Path, typed: &Upgrade) -> Result<(), Error> {
    // The node that responds now will restart.
    let client = with_all_members(&cx.client).await?;
    let archive = Archive::import(cx, file, typed.trial.signature.as_deref()).await?;
    let body = typed.trial.request(archive.image.id.to_string(), typed.soak);
    let begun = cx.client.begin::<ReleaseUpgrade>(Method::POST, TARGET, &body, LOOK).await;
    let (run, ticket) = archive.keep_unless_refused(cx, begun).await?;
    if typed.no_wait {
        return cx.output.done(&run, &format!("the upgrade to {} has begun\nhint: {FOLLOW}", run.release));
    }
    let run = wait(cx, &client, run, ticket).await?;
    if run.phase == UpgradePhase::Staging {
        archive.discard(cx).await;
    }
    report(cx, run)
}

pub async fn show(cx: &Context) -> Result<(), Error> {
    cx.output.one(&cx.client.get::<ReleaseUpgrade>(TARGET).await?)
}

pub async fn follow_latest(cx: &Context) -> Result<(), Error> {
    let client = with_all_members(&cx.client).await?;
    report(cx, wait(cx, &client, cx.client.get(TARGET).await?, Ticket::default()).await?)
}

pub async fn cancel(cx: &Context) -> Result<(), Error> {
    let run: ReleaseUpgrade = cx.client.write(Method::DELETE, TARGET, &(), LOOK).await?;
    let sentence = match run.state {
        OperationState::Running => format!("{}\nhint: {FOLLOW}", run.message),
        OperationState::Failed => format!("the failed upgrade to {} no longer has an alert", run.release),
        _ => run.message.clone(),
    };
    cx.output.done(&run, &sentence)
}

fn report(cx: &Context, run: ReleaseUpgrade) -> Result<(), Error> {
    if run.state == OperationState::Succeeded {
        return cx.output.done(&run, &run.message);
    }
    // A script needs the record too.
    if cx.output.format != Format::Table {
        cx.output.one(&run)?;
    }
    Err(Error::Failed { detail: run.message, hint: run.next_step })
}

async fn wait(
    cx: &Context,
    client: &Client,
    begun: ReleaseUpgrade,
    ticket: Ticket,
) -> Result<ReleaseUpgrade, Error> {
    let mut wait = Wait::new(
        cx,
        ticket,
        Work::Upgrade,
        "the upgrade",
        "the cluster continues by itself. To wait again, run `holm cluster upgrade --follow`",
    )
    .across_restarts(client, Duration::from_secs(begun.node_timeout_s.into()) + GRACE)
    .lines(Lines::Messages);
    let state = wait.follow().await?.state;
    let run = wait.record::<ReleaseUpgrade>().filter(|run| run.id == begun.id);
    run.map(|run| ReleaseUpgrade { state, ..run })
        .ok_or_else(|| unknown("this upgrade has ended, and another one has begun"))
}

fn unknown(detail: &str) -> Error {
    Error::OutcomeUnknown { detail: detail.to_owned(), hint: Some(FOLLOW.to_owned()) }
}

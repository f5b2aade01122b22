//! `holm cluster shutdown`. The cluster does the work, so Ctrl-C ends only the wait.

use std::time::Duration;

use holm_api::RebootClusterQuery;
use holm_api::shutdown::{ShutDownCluster, Shutdown, ShutdownPhase};
use hyper::Method;

use crate::args::{self, Format};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::note;

const TARGET: &str = "/v1/cluster/shutdown";
const LOOK: &str = "holm cluster shutdown --status";
const POLL: Duration = Duration::from_millis(250);

pub async fn run(cx: &Context, typed: &args::shutdown::Shutdown) -> Result<(), Error> {
    if typed.status {
        return cx.output.one(&cx.client.get::<Shutdown>(TARGET).await?);
    }
    if typed.cancel {
        let shutdown: Shutdown = cx.client.write(Method::DELETE, TARGET, &(), LOOK).await?;
        return cx
            .output
            .done(&shutdown, &format!("{}\nhint: to follow them, run `holm vm list`", shutdown.message));
    }
    let body = ShutDownCluster { timeout_s: typed.timeout, keep_hosts_on: typed.keep_hosts_on };
    let target = path::with_query(TARGET, &RebootClusterQuery { dry_run: typed.dry_run }, &[]);
    let mut shutdown: Shutdown = cx.client.write(Method::POST, &target, &body, LOOK).await?;
    if typed.dry_run {
        return cx.output.one(&shutdown);
    }
    if typed.no_wait {
        return cx
            .output
            .done(&shutdown, &format!("the shutdown has begun\nhint: to see its progress, run `{LOOK}`"));
    }
    tokio::select! {
        biased;
        followed = follow(cx, &mut shutdown) => followed?,
        _ = tokio::signal::ctrl_c() => return Err(unknown("you interrupted the wait, but the shutdown continues".to_owned())),
    }
    if shutdown.phase != ShutdownPhase::Off {
        return Err(Error::failed("the shutdown was cancelled, and its VMs start again"));
    }
    let hosts =
        [(&shutdown.powers_off, "These nodes now power off"), (&shutdown.stays_on, "These nodes stay on")];
    let hosts = hosts
        .iter()
        .filter(|(nodes, _)| !nodes.is_empty())
        .map(|(nodes, text)| format!("\n{text}: {}", nodes.join(", ")));
    cx.output.done(&shutdown, &format!("{}{}", shutdown.message, hosts.collect::<String>()))?;
    match shutdown.problems.is_empty() {
        true => Ok(()),
        false => {
            Err(Error::failed(format!("the shutdown was not clean:\n  {}", shutdown.problems.join("\n  "))))
        }
    }
}

async fn follow(cx: &Context, shutdown: &mut Shutdown) -> Result<(), Error> {
    let mut shown = String::new();
    while shutdown.phase == ShutdownPhase::Stopping {
        if shown != shutdown.message && cx.output.format == Format::Table {
            shown.clone_from(&shutdown.message);
            note(&shown);
        }
        tokio::time::sleep(POLL).await;
        let current = cx.client.get(TARGET).await;
        *shutdown = current
            .map_err(|error| unknown(format!("cannot read the shutdown, which may continue: {error}")))?;
    }
    Ok(())
}

fn unknown(detail: String) -> Error {
    Error::OutcomeUnknown { detail, hint: Some(format!("run `{LOOK}`")) }
}

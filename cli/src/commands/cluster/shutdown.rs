//! `holm cluster shutdown`. The cluster does the work, so Ctrl-C ends only the wait.

use holm_api::shutdown::{ShutDownCluster, Shutdown, ShutdownPhase};
use holm_api::{OperationState, RebootClusterQuery};
use hyper::Method;

use crate::args;
use crate::client::path;
use crate::commands::Context;
use crate::commands::wait::{DOWN, Lines, Wait};
use crate::error::Error;
use crate::work::Work;

const TARGET: &str = "/v1/cluster/shutdown";
const LOOK: &str = "holm cluster shutdown --status";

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
    let (shutdown, ticket) = cx.client.begin::<Shutdown>(Method::POST, &target, &body, LOOK).await?;
    if typed.dry_run {
        return cx.output.one(&shutdown);
    }
    if typed.no_wait {
        return cx
            .output
            .done(&shutdown, &format!("the shutdown has begun\nhint: to see its progress, run `{LOOK}`"));
    }
    let look = format!("the shutdown continues. Run `{LOOK}`");
    let mut wait = Wait::new(cx, ticket, Work::Shutdown, "the shutdown", &look)
        .lines(Lines::Messages)
        .across_restarts(&cx.client, DOWN);
    let status = wait.follow().await?;
    let shutdown = wait.record().unwrap_or(shutdown);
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
        true if status.state == OperationState::Succeeded => Ok(()),
        true => Err(Error::failed(status.message())),
        false => {
            Err(Error::failed(format!("the shutdown was not clean:\n  {}", shutdown.problems.join("\n  "))))
        }
    }
}

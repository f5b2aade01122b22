//! `holm cluster reboot`. The cluster does the work, so Ctrl-C ends only the wait.

use std::time::Duration;

use holm_api::{Cluster, OperationState, RebootCluster, RebootClusterQuery, RollingReboot};
use hyper::Method;

use crate::args::Format;
use crate::args::reboot::Reboot;
use crate::client::{Client, Endpoint, Ticket, path};
use crate::commands::Context;
use crate::commands::wait::{Lines, Wait};
use crate::error::Error;
use crate::output::{note, warn};
use crate::work::Work;

const TARGET: &str = "/v1/cluster/reboot";
const LOOK: &str = "holm cluster reboot --status";
const FOLLOW: &str = "to see its progress, run `holm cluster reboot --follow`";
/// How much longer than the time limit of a node the command waits for a cluster that does not respond.
const GRACE: Duration = Duration::from_secs(60);

pub async fn run(cx: &Context, typed: &Reboot) -> Result<(), Error> {
    if typed.status {
        return cx.output.one(&cx.client.get::<RollingReboot>(TARGET).await?);
    }
    if typed.cancel {
        let run: RollingReboot = cx.client.write(Method::DELETE, TARGET, &(), LOOK).await?;
        let next_step = run.next_step.as_ref().map(|step| format!("\nhint: {step}")).unwrap_or_default();
        return cx.output.done(&run, &format!("{}{next_step}", run.message));
    }
    // The node that responds now can be the first to go down.
    let client = with_all_members(&cx.client).await?;
    if typed.follow {
        return wait(cx, &client, cx.client.get(TARGET).await?, Ticket::default()).await;
    }
    let body = RebootCluster {
        nodes: Some(typed.nodes.clone()).filter(|nodes| !nodes.is_empty()),
        resume: typed.resume,
        return_vms: (typed.return_vms || typed.no_return_vms).then_some(typed.return_vms),
        node_timeout_s: typed.node_timeout,
        settle_s: typed.settle,
        max_pause_ms: typed.max_pause,
        update: typed.update,
        retry_kernel: typed.retry_kernel,
        allow_restart: typed.allow_restart,
    };
    let target = path::with_query(TARGET, &RebootClusterQuery { dry_run: typed.dry_run }, &[]);
    let (run, ticket) = cx.client.begin::<RollingReboot>(Method::POST, &target, &body, LOOK).await?;
    if typed.dry_run {
        return cx.output.one(&run);
    }
    warn(&run.warnings);
    for it in run.downtimes.iter().filter(|it| it.off_s.is_some() && cx.output.format == Format::Table) {
        note(&format!("VM {} will be {} during the turn of {}", it.vm, it.message, it.node));
    }
    if typed.no_wait {
        return cx.output.done(&run, &format!("the rolling reboot has begun\nhint: {FOLLOW}"));
    }
    let is_on_node = cx.client.cell().is_none() && matches!(cx.client.answered(), Endpoint::Unix(_));
    if cx.output.format == Format::Table && is_on_node {
        note(&format!("the rolling reboot continues when this host goes down. Afterwards, {FOLLOW}"));
    }
    wait(cx, &client, run, ticket).await
}

/// A client that also tries the other nodes. A local socket has no credentials for them.
pub(super) async fn with_all_members(client: &Client) -> Result<Client, Error> {
    let cluster: Cluster = client.get("/v1/cluster").await?;
    let (mut endpoints, first) = (client.endpoints().to_vec(), client.answered());
    if client.cell().is_none() && !matches!(first, Endpoint::Unix(_)) {
        let members = cluster.members.iter().filter_map(|member| first.sibling(&member.api_addr).ok());
        endpoints.extend(members.filter(|member| !client.endpoints().contains(member)));
    }
    Ok(client.with_endpoints(endpoints))
}

async fn wait(cx: &Context, client: &Client, begun: RollingReboot, ticket: Ticket) -> Result<(), Error> {
    let mut wait = Wait::new(
        cx,
        ticket,
        Work::Reboot(begun.id),
        "the rolling reboot",
        "the cluster continues by itself. To wait again, run `holm cluster reboot --follow`",
    )
    .across_restarts(client, Duration::from_secs(begun.node_timeout_s.into()) + GRACE)
    .lines(Lines::Messages);
    let status = wait.follow().await?;
    let run = wait.record::<RollingReboot>().filter(|run| run.id == begun.id);
    let run = run.ok_or_else(|| unknown("this rolling reboot has ended, and another one has begun"))?;
    warn(&run.warnings);
    if status.state == OperationState::Succeeded {
        return cx.output.done(&run, &run.message);
    }
    // A script needs the record too.
    if cx.output.format != Format::Table {
        cx.output.one(&run)?;
    }
    Err(Error::Failed { detail: run.message, hint: run.next_step })
}

fn unknown(detail: &str) -> Error {
    Error::OutcomeUnknown { detail: detail.to_owned(), hint: Some(FOLLOW.to_owned()) }
}

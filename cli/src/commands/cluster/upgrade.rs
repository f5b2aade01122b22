//! `holm cluster upgrade`, by hand or every night from a timer.

use std::time::Duration;

use holm_api::{AccessStatus, Cluster, ListQuery, Node, Upgrade};
use holm_check::NodeResponse;
use hyper::Method;

use super::release;
use crate::commands::Context;
use crate::commands::check::collect;
use crate::error::Error;
use crate::output::text;

pub async fn run(cx: &Context, typed: &crate::args::upgrade::Upgrade) -> Result<(), Error> {
    match &typed.archive {
        Some(file) => Box::pin(release::install(cx, file, typed)).await,
        None if typed.status => release::show(cx).await,
        None if typed.follow => Box::pin(release::follow_latest(cx)).await,
        None if typed.cancel => Box::pin(release::cancel(cx)).await,
        None => raise_version(cx, typed.settled).await,
    }
}

/// Raises the cluster's version; with `settled`, only if every node has run the new release for so long.
async fn raise_version(cx: &Context, settled: Option<Duration>) -> Result<(), Error> {
    if let Some(settled) = settled {
        if cx.client.cell().is_some() {
            let detail = "--settled must contact each node, so it does not work through the top";
            return Err(Error::usage(detail, "omit --settled, or run the command on a node of the cell"));
        }
        let cluster: Cluster = cx.client.get("/v1/cluster").await?;
        let uptimes = if cluster.upgrade.is_some() { uptimes(cx).await? } else { Vec::new() };
        if let Some(why) = waits_for(cluster.upgrade.as_ref(), &uptimes, settled) {
            let message = format!("cluster {} stays at version {}: {why}", cluster.name, cluster.version);
            return cx.output.done(&cluster, &message);
        }
    }
    let cluster: Cluster =
        cx.client.write(Method::POST, "/v1/cluster/upgrade", &(), "holm cluster status").await?;
    let message = format!(
        "cluster {} has version {}, the latest that this release supports",
        cluster.name, cluster.version
    );
    cx.output.done(&cluster, &message)
}

/// How long the daemon of each node has run; none for one that does not answer.
async fn uptimes(cx: &Context) -> Result<Vec<(String, Option<Duration>)>, Error> {
    let nodes: Vec<Node> = cx.client.list("/v1/nodes", &ListQuery::default()).await?;
    let access: Option<AccessStatus> = cx.client.get("/v1/access").await.ok();
    let responses = collect::responses(&cx.client, &nodes, access.as_ref()).await;
    let uptime = |answer: NodeResponse| Duration::from_secs(answer.health.uptime_s);
    Ok(responses.into_iter().map(|(node, answer)| (node, answer.ok().map(uptime))).collect())
}

/// What the upgrade waits for, if it is not due yet. A daemon keeps its program for as long as it runs.
fn waits_for(
    next: Option<&Upgrade>,
    uptimes: &[(String, Option<Duration>)],
    settled: Duration,
) -> Option<String> {
    let Some(next) = next else { return Some("this release supports no later version".to_owned()) };
    if !next.waits_for.is_empty() {
        let laggards: Vec<&str> = next.waits_for.iter().map(|laggard| laggard.message.as_str()).collect();
        return Some(laggards.join("; "));
    }
    let (node, uptime) = uptimes.iter().min_by_key(|(_, uptime)| *uptime)?;
    match uptime {
        None => Some(format!("{node} does not respond")),
        Some(uptime) if *uptime < settled => Some(format!(
            "{node} has been running for only {}. You can go back to the old release until every node has \
             been running for {}",
            text::span(*uptime),
            text::span(settled)
        )),
        Some(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::record::fixtures::laggard;

    #[test]
    fn version_is_raised_once_every_node_has_run_the_new_release_for_long_enough() {
        let day = Duration::from_secs(86_400);
        let upgrade = |waits_for| Upgrade { version: 9, waits_for };
        let up = |hours: &[u64]| -> Vec<_> {
            let uptime = |(at, hours): (usize, &u64)| {
                (format!("n{}", at + 1), Some(Duration::from_secs(hours * 3600)))
            };
            hours.iter().enumerate().map(uptime).collect()
        };
        assert_eq!(waits_for(None, &[], day).unwrap(), "this release supports no later version");
        let behind = waits_for(Some(&upgrade(vec![laggard()])), &up(&[90, 90]), day).unwrap();
        assert_eq!(behind, "n3 runs an older release: upgrade it");
        let next = upgrade(Vec::new());
        let next = Some(&next);
        let early = waits_for(next, &up(&[90, 3]), day).unwrap();
        assert!(early.starts_with("n2 has been running for only 3h."), "{early}");
        let silent = [up(&[90]), vec![("n2".to_owned(), None)]].concat();
        assert_eq!(waits_for(next, &silent, day).unwrap(), "n2 does not respond");
        assert_eq!(waits_for(next, &up(&[90, 24]), day), None);
    }
}

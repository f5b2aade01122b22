//! `holm check`: queries all nodes, evaluates their responses, and prints a line for each check. Exit code 1 if any fails.
//! It uses `GET /v1/check` only with `--in-cell`, because it must also work with older daemons, and from outside the cluster.

pub mod collect;
mod install;

use std::time::{Duration, Instant};

use holm_api::check::{CheckReport, Finding, Level};
use holm_api::{Consistency, ListQuery, Node};
use holm_check::evaluate;
use tokio::time::sleep;

use super::{Context, addresses};
use crate::args::Format;
use crate::error::Error;
use crate::output::Record;
use crate::output::text::{self, Now};

impl Record for Finding {
    const COLUMNS: &'static [&'static str] = &["CHECK", "RESULT", "MESSAGE"];

    fn name(&self) -> String {
        self.check.clone()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        let level = match self.level {
            Level::Ok => "ok",
            Level::Note => "note",
            Level::Wrong if self.unknown => "UNKNOWN",
            Level::Wrong => "WRONG",
        };
        vec![self.check.clone(), level.into(), self.text()]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}

/// Longest wait until the cluster has heard of nodes that have just started.
const START_LIMIT: Duration = Duration::from_secs(10);

pub async fn run(cx: &Context) -> Result<(), Error> {
    if cx.client.cell().is_some() {
        // Only the cell's own nodes can contact each other.
        let checked: CheckReport = cx.client.get("/v1/check").await?;
        let stale = ListQuery { consistency: Consistency::Stale, ..ListQuery::default() };
        let nodes: Vec<Node> = cx.client.list("/v1/nodes", &stale).await?;
        return report(cx, &checked.findings, &nodes);
    }
    let begun = Instant::now();
    let mut observed = collect::all(&cx.client).await?;
    while observed.awaits_nodes() && begun.elapsed() < START_LIMIT {
        sleep(Duration::from_millis(250)).await;
        observed = collect::all(&cx.client).await?;
    }
    if let Some(cluster) = observed.cluster.as_ref().filter(|_| observed.quorum.is_ok()) {
        addresses::store(cx, cluster);
        if cx.client.has_login_endpoints() {
            observed.forget_former_members();
        }
    }
    report(cx, &evaluate(&observed), &observed.nodes)
}

fn report(cx: &Context, findings: &[Finding], nodes: &[Node]) -> Result<(), Error> {
    let wrong: Vec<_> = findings.iter().filter(|finding| finding.level == Level::Wrong).cloned().collect();
    if cx.output.format == Format::Name {
        cx.output.list(&wrong)?;
    } else {
        cx.output.list(findings)?;
    }
    if cx.output.format == Format::Table {
        crate::output::print(&install::instructions(nodes))?;
    }
    match wrong.len() {
        0 => Ok(()),
        n => Err(Error::failed(format!("the check found {}", text::count(n, "problem")))),
    }
}

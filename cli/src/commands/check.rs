//! `holm check`: queries all nodes, evaluates their responses, and prints a line for each check. Exit code 1 if any fails.
//! It uses `GET /v1/check` only for cells, web names and other releases, because it must probe the nodes from outside.

pub mod collect;
mod install;

use std::time::{Duration, Instant};

use holm_api::check::{CheckReport, Finding, Level, TOP_CHECK, statement};
use holm_api::{Consistency, ListQuery, Node, Top};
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
        // Release 0.5.0 leaves it to the client to add the headline.
        let stated = self.problem.as_ref().map(|it| statement(&it.kind, &it.headline, &self.message));
        vec![self.check.clone(), level.into(), stated.unwrap_or_else(|| self.message.clone())]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}

/// Longest wait until the cluster has heard of nodes that have just started.
const START_LIMIT: Duration = Duration::from_secs(10);

pub async fn run(cx: &Context) -> Result<(), Error> {
    if cx.client.cell().is_some() || cx.client.answered().web_name().is_some() {
        // This machine may have no route to the nodes of a cell, or to those behind a web name.
        let checked: CheckReport = cx.client.get("/v1/check").await?;
        let stale = ListQuery { consistency: Consistency::Stale, ..ListQuery::default() };
        let nodes: Vec<Node> = match super::cell_limit::applies(&cx.client).await? {
            // Only the advice on missing packages needs the nodes.
            true => Vec::new(),
            false => cx.client.list("/v1/nodes", &stale).await?,
        };
        return report(cx, &checked.findings, &nodes);
    }
    let begun = Instant::now();
    let mut observed = loop {
        match collect::all(&cx.client).await? {
            None => return report(cx, &cx.client.get::<CheckReport>("/v1/check").await?.findings, &[]),
            Some(observed) if !observed.awaits_nodes() || begun.elapsed() >= START_LIMIT => break observed,
            Some(_) => {}
        }
        sleep(Duration::from_millis(250)).await;
    };
    if let Some(cluster) = observed.cluster.as_ref().filter(|_| observed.quorum.is_ok()) {
        addresses::store(cx, cluster);
        if cx.client.has_login_endpoints() {
            observed.forget_former_members();
        }
    }
    let mut findings = evaluate(&observed);
    findings.extend(Box::pin(top_notes(cx)).await);
    report(cx, &findings, &observed.nodes)
}

/// Only a node of a cell can find out whether the cell reaches its top.
async fn top_notes(cx: &Context) -> Vec<Finding> {
    let checked = match cx.client.get::<Top>("/v1/top?consistency=stale").await {
        Ok(_) => cx.client.get::<CheckReport>("/v1/check").await,
        Err(error) => Err(error),
    };
    match checked {
        Ok(checked) => checked.findings.into_iter().filter(|it| it.check == TOP_CHECK).collect(),
        // The cluster is not a cell, or runs an earlier release.
        Err(Error::Problem(it)) if it.status == 404 => Vec::new(),
        Err(error) => vec![Finding::unknown(TOP_CHECK, Level::Note, format!("could not find out: {error}"))],
    }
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

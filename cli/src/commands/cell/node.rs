//! `holm cell node …`

use std::time::Duration;

use holm_api::cell_node::{CellNode, NodeLogs, NodeLogsQuery, RebootCellNode, RecoverCellNode, RepairReport};
use hyper::Method;
use serde::Serialize;

use crate::args::cell_node::{Machine, Verb};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::progress::Progress;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::List { cell } => {
            cx.output.list(&cx.client.get::<Vec<CellNode>>(&path::of("cells", &cell, "/nodes")?).await?)
        }
        Verb::Logs { machine, lines } => {
            let target = path::with_query(&target(&machine, "/logs")?, &NodeLogsQuery { lines }, &[]);
            cx.output.one(&waiting("reading the logs", cx.client.for_store().get::<NodeLogs>(&target)).await?)
        }
        Verb::Restart(machine) => repair(cx, &machine, "/restart", &(), "restarting holmd").await,
        Verb::Reboot { machine, allow_restart } => {
            repair(cx, &machine, "/reboot", &RebootCellNode { allow_restart }, "requesting the reboot").await
        }
        Verb::ConfirmHardware(machine) => {
            repair(cx, &machine, "/confirm-hardware", &(), "waiting for holmd, which can take two minutes")
                .await
        }
        Verb::Recover { machine, confirm_node_off, follow: false } if confirm_node_off.is_empty() => {
            let target = target(&machine, "/recovery")?;
            cx.output.one(
                &waiting("contacting the voters", cx.client.for_store().get::<RepairReport>(&target)).await?,
            )
        }
        Verb::Recover { machine, confirm_node_off, follow } => {
            repair(cx, &machine, "/recovery", &RecoverCellNode { confirm_node_off, follow }, "recovering")
                .await
        }
    }
}

pub fn target(machine: &Machine, rest: &str) -> Result<String, Error> {
    let node = path::of("nodes", &machine.member, rest)?;
    path::of("cells", &machine.cell, node.trim_start_matches("/v1"))
}

async fn repair(
    cx: &Context,
    machine: &Machine,
    rest: &str,
    body: &impl Serialize,
    step: &str,
) -> Result<(), Error> {
    let (target, look) = (target(machine, rest)?, format!("holm cell node list {}", machine.cell));
    // The read finds a node of the top that works. A repetition of the write would hide its unknown outcome behind a missing line.
    cx.client.open("/v1/whoami").await?;
    let client = cx.client.for_store().with_retry_limit(Duration::ZERO);
    let report: RepairReport = waiting(step, client.write(Method::POST, &target, body, &look)).await?;
    cx.output.one(&report)
}

async fn waiting<T>(step: &str, work: impl Future<Output = T>) -> T {
    let progress = Progress::new();
    progress.step(step);
    work.await
}

//! `holm node drain`: the request, and the wait until all VMs have left that had to. The
//! drain belongs to the cluster: ending this command ends only the waiting.

use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};

use holm_api::operation::WaitStatus;
use holm_api::vm::Power;
use holm_api::wait::{MUST_STAY_ON, left_in_words, step};
use holm_api::{
    Availability, Code, DrainNode, DrainPinned, DrainProgress, DrainQuery, Node, Vm, VmListQuery,
};
use hyper::Method;
use serde::Deserialize;
use serde_json::Value;

use super::migrating_drain;
use crate::args::node::{Drain, DrainOptions, Pinned};
use crate::client::{Ticket, path};
use crate::commands::Context;
use crate::commands::vm::seconds;
use crate::commands::wait::Wait;
use crate::error::Error;
use crate::output::record::migrating_drain::{restarted_guests, staying_volumes};
use crate::output::record::name_among_all;
use crate::output::{text, warn};
use crate::progress::Progress;
use crate::work::Work;

/// The longest wait for a drain, which may have to copy large disks over a slow link.
pub const LIMIT: Duration = Duration::from_secs(24 * 3600);
/// The wait ends with an error when no VM has moved for this long because none fits elsewhere or the node is down.
const STUCK: Duration = Duration::from_secs(10);

pub async fn drain(cx: &Context, typed: &Drain) -> Result<(), Error> {
    let target = path::of("nodes", &typed.node, "/drain")?;
    let look = format!("holm node show {}", typed.node);
    if typed.cancel {
        let node = match cx.client.write::<Node>(Method::DELETE, &target, &(), &look).await {
            Err(refusal) if refusal.is_wrong_state() => {
                let node: Node = cx.client.get(&path::of("nodes", &typed.node, "")?).await?;
                let sentence = format!("node {} is not being drained", node.name);
                return if node.drain.is_none() { cx.output.done(&node, &sentence) } else { Err(refusal) };
            }
            answer => answer?,
        };
        let sentence = format!(
            "the drain of {0} is cancelled. The node stays cordoned until you run `holm node uncordon {0}`",
            node.name
        );
        return cx.output.done(&node, &sentence);
    }
    let dry =
        if typed.dry_run { path::with_query(&target, &DrainQuery { dry_run: true }, &[]) } else { target };
    let send = async |how: DrainOptions| {
        let body = DrainNode {
            timeout_s: how.timeout.map(|time| seconds("--timeout", time)).transpose()?,
            pinned: how.pinned.map(pinned),
            migrate: how.migrate.then_some(true),
            allow_cold: how.allow_cold.then_some(true),
            max_pause_ms: how.max_pause,
        };
        cx.client.begin::<DrainProgress>(Method::POST, &dry, &body, &look).await
    };
    let (begun, ticket) = send_with_pinned_choice(cx, &typed.node, typed.how, send).await?;
    if typed.dry_run {
        cx.output.one(&begun)?;
        return migrating_drain::check_plan(&begun);
    }
    match typed.wait.up_to(LIMIT) {
        None => {
            warn(staying_volumes(&begun).as_slice());
            warn(restarted_guests(&begun).as_slice());
            let sentence = format!("drain of {} accepted: {}", begun.node, left_in_words(&begun));
            cx.output.done(&begun, &format!("{sentence}\n{}", check_first(&begun.node)))
        }
        Some(limit) => wait(cx, begun, ticket, limit).await,
    }
}

/// The next step after a command that has not waited for its drain.
pub fn check_first(node: &str) -> String {
    format!("Leave the node on until `holm node show {node}` reports that you can switch it off")
}

pub fn pinned(typed: Pinned) -> DrainPinned {
    match typed {
        Pinned::Stop => DrainPinned::Stop,
        Pinned::Keep => DrainPinned::Keep,
    }
}

/// Sends the request. If the cluster needs a choice for pinned VMs, lists them, and asks the operator if there is a
/// terminal.
pub async fn send_with_pinned_choice<T>(
    cx: &Context,
    node: &str,
    how: DrainOptions,
    send: impl AsyncFn(DrainOptions) -> Result<T, Error>,
) -> Result<T, Error> {
    match send(how).await {
        Err(Error::Problem(problem))
            if problem.code == Code::MissingField && problem.field.as_deref() == Some("pinned") =>
        {
            let query =
                VmListQuery { node: Some(node.to_owned()), all_projects: true, ..VmListQuery::default() };
            let mut vms: Vec<Vm> = cx.client.list("/v1/vms", &query).await?;
            vms.retain(|vm| vm.availability == Availability::Pinned && vm.power == Power::On);
            if let Some(choice) = prompt_for_pinned(&vms)? {
                return send(DrainOptions { pinned: Some(choice), ..how }).await;
            }
            let detail = format!(
                "the drain did not start, because {} on {node} {} pinned. Use --pinned to stop or keep {}:{}",
                text::count(vms.len(), "VM"),
                if vms.len() == 1 { "is" } else { "are" },
                if vms.len() == 1 { "it" } else { "them" },
                names(&vms),
            );
            let hint = "`--pinned stop` shuts pinned VMs down until the node is uncordoned. `--pinned keep` \
                        leaves them running, so the machine must stay on. `--migrate` moves them to other nodes \
                        with their disks";
            Err(Error::Failed { detail, hint: Some(hint.into()) })
        }
        outcome => outcome,
    }
}

/// Names of the VMs, one a line.
fn names(vms: &[Vm]) -> String {
    vms.iter().map(|vm| format!("\n  {} ({})", name_among_all(&vm.project, &vm.name), vm.status)).collect()
}

/// The choice of an operator at the terminal.
fn prompt_for_pinned(vms: &[Vm]) -> Result<Option<Pinned>, Error> {
    let mut stderr = std::io::stderr();
    if !std::io::stdin().is_terminal() || !stderr.is_terminal() {
        return Ok(None);
    }
    write!(
        stderr,
        "These VMs are pinned:{}\nType s to stop them, k to keep them running, or press Enter to cancel: ",
        names(vms)
    )?;
    let mut line = String::new();
    std::io::stdin().read_line(&mut line)?;
    Ok(match line.trim() {
        "s" | "stop" => Some(Pinned::Stop),
        "k" | "keep" => Some(Pinned::Keep),
        _ => None,
    })
}

pub async fn wait(cx: &Context, begun: DrainProgress, ticket: Ticket, limit: Duration) -> Result<(), Error> {
    let (start, node, migrates) = (Instant::now(), &begun.node, begun.migration.is_some());
    let look = format!(
        "the drain continues. To wait for it again, run `holm node drain {node}`. To cancel it, run `holm node drain {node} --cancel`"
    );
    let mut wait =
        Wait::new(cx, ticket, Work::Drain(&begun), &format!("the drain of {node} has not finished"), &look)
            .stop_at(step::NODE_DOWN, STUCK)
            .stop_at(step::BLOCKED, if migrates { Duration::ZERO } else { STUCK })
            .limit(limit);
    let (board, mut migrations) = (Progress::new(), migrating_drain::Display::default());
    let show = async |_: &WaitStatus, record: &Value| {
        let Ok(now) = DrainProgress::deserialize(record) else { return };
        migrations.show(cx, &board, &now).await;
    };
    let status = wait.follow_showing(show).await?;
    drop(board);
    let last: DrainProgress = wait.record().ok_or_else(|| cancelled(node))?;
    match (status.step(), status.code()) {
        (step::NODE_DOWN, _) => Err(node_down(&last)),
        (step::BLOCKED, _) => Err(migrating_drain::blocked(&last)),
        // These drains are complete, and `finish` reports their failures with the record.
        (_, code @ ("succeeded" | "guest_restarted" | MUST_STAY_ON)) => {
            warn(staying_volumes(&last).as_slice());
            let reported = (code == "guest_restarted").then(|| status.message().to_owned());
            migrating_drain::finish(
                cx,
                &last,
                &drained(&last, start.elapsed()),
                restarted_guests(&last).or(reported),
            )
        }
        _ => Err(Error::failed(format!("the drain of {node} did not succeed: {}", status.message()))),
    }
}

fn drained(last: &DrainProgress, took: Duration) -> String {
    let kept = match last.left.len() {
        _ if last.migration.is_some() => migrating_drain::outcome(last),
        0 => "No VMs are running on it".to_owned(),
        n => format!(
            "{} pinned {} on it, as you requested",
            n,
            if n == 1 { "VM keeps running" } else { "VMs keep running" }
        ),
    };
    let opens = match last.maintenance {
        true => format!("you run `holm node maintenance {} off`", last.node),
        false => format!("you run `holm node uncordon {}`", last.node),
    };
    let stays = if last.maintenance { "stays in maintenance" } else { "stays cordoned" };
    let (node, took) = (&last.node, text::short(took));
    format!("node {node} is drained after {took}. {kept}. It {stays} until {opens}")
}

pub fn cancelled(node: &str) -> Error {
    let hint = Some(format!("run `holm node show {node}` and `holm events` for details"));
    Error::Failed { detail: format!("another request cancelled the drain of {node}"), hint }
}

fn node_down(last: &DrainProgress) -> Error {
    Error::OutcomeUnknown {
        detail: format!(
            "node {} is down. Its drain will continue when it returns ({})",
            last.node,
            left_in_words(last)
        ),
        hint: Some(format!(
            "if the machine is off, run `holm vm evacuate --node {} --confirm-node-off` to take its pinned \
             VMs from it. Then restore them with `holm backup restore --all`",
            last.node
        )),
    }
}

//! Downloads this host's updates before any node has its turn.

use std::time::Duration;

use holm_model::State;
use holm_model::host_update::{UpdateOrder, UpdateReport, UpdateWork, Versions};
use holm_node_base::app::App;
use holm_node_base::config::UpdatesConfig;
use holm_updates::attempt::{Attempt, Phase};
use holm_updates::steps::{Baseline, Record};
use holm_updates::{Error, Host, apt, boot, kernel};

use super::context::{Context, is_link_open, share_of_link};
use super::survey::why_no_rollback;
use crate::top_contact::reaches_top;

const RETRIES: u32 = 3;
const RETRY_PAUSE: Duration = Duration::from_secs(20);

/// The order for which this node must download now.
pub fn wanted<'a>(app: &App, state: &'a State) -> Option<&'a UpdateOrder> {
    let run = state.running_reboot().filter(|run| run.downloading().any(|it| it == app.raft.node_id()))?;
    is_link_open(app).then_some(&run.update.as_ref()?.order)
}

/// None if the download was interrupted.
pub async fn prepare(cx: &Context, order: &UpdateOrder) -> Option<UpdateReport> {
    let mut failures = 0;
    loop {
        // A guest can be the site's router, so this is also read while the guests still run.
        let has_top = order.is_waiting || reaches_top(&cx.app).await;
        let (app, config, own) = (cx.app.clone(), cx.config.clone(), order.clone());
        return Some(match cx.on_host(move |host| download(&app, host, &config, own, has_top)).await {
            Ok(report) => report,
            Err(Error::Interrupted) => return None,
            // A rollout outlasts any outage of the link.
            Err(Error::Download(cause)) if order.is_waiting && failures < RETRIES => {
                tracing::warn!(cause, "cannot download the updates, and will try again");
                failures += u32::from(reaches_top(&cx.app).await);
                tokio::time::sleep(RETRY_PAUSE).await;
                wanted(&cx.app, &cx.app.raft.state().state).filter(|it| it.id == order.id)?;
                continue;
            }
            Err(error @ (Error::Unavailable(_) | Error::Unproved(_) | Error::Download(_)))
                if order.proved.is_some() =>
            {
                UpdateReport::Unavailable(error.to_string())
            }
            Err(error) => UpdateReport::Failed(error.to_string()),
        });
    }
}

fn download(
    app: &App,
    host: &Host,
    config: &UpdatesConfig,
    order: UpdateOrder,
    has_top: bool,
) -> Result<UpdateReport, Error> {
    let (record, has_rollback) = (Record::read(host)?, why_no_rollback(host, config)?.is_none());
    let (state, old_kernel) = (app.raft.state().state.clone(), boot::old_kernel(host)?);
    let elsewhere = state.nodes.values().filter_map(|node| node.software()).flat_map(|it| &it.failed_kernels);
    let failed =
        record.failed_kernels.iter().map(|(name, _)| name).chain(elsewhere).chain(&order.failed_kernels);
    // The first wave vouches for all its packages, including those that were installed by hand.
    let must_prove = record.is_unproved
        || order.is_waiting && order.proved.is_none() && record.proved_change != apt::changed_at(host);
    let request = apt::Request {
        proved: order.proved.map(|it| it.0.into_iter().collect()),
        failed_kernels: failed.filter(|_| !order.retries_kernel).cloned().collect(),
        old_kernel: old_kernel.clone(),
    };
    let bytes_per_s = share_of_link(app);
    let interrupt = || {
        wanted(app, &app.raft.state().state).is_none_or(|it| it.id != order.id)
            || share_of_link(app) != bytes_per_s
    };
    let uses_apt = config.command.is_empty();
    let plan = match uses_apt {
        true => apt::prepare(host, &request, apt::Link { bytes_per_s, interrupt: &interrupt })?,
        false => apt::Plan::default(),
    };
    if !has_rollback {
        check_next_kernel(host, &record, &request, plan.kernel.as_ref(), uses_apt)?;
    }
    let has_changes = !uses_apt || !plan.changes.is_empty() || plan.repairs || plan.kernel.is_some();
    // A host that runs a failed kernel must leave it, or pass on it.
    let runs_failed = record.has_failed(&host.running_kernel()?);
    let work = UpdateWork {
        needs_turn: has_changes || must_prove || runs_failed || host.path("run/reboot-required").exists(),
        packages: uses_apt.then_some(plan.changes.len() as u32),
        kernel: plan.kernel.clone(),
        omissions: plan.omissions,
    };
    let attempt = Attempt {
        id: order.id.to_string(),
        phase: Phase::Prepared,
        old_kernel,
        new_kernel: plan.kernel,
        has_rollback,
    };
    let before =
        Baseline { has_top: has_top || record.is_unproved && record.before.has_top, ..record.before.clone() };
    Record { attempt: Some(attempt), changes: plan.changes, before, ..record }.write(host)?;
    if !work.needs_turn {
        apt::discard(host)?;
    }
    Ok(UpdateReport::Prepared { work, versions: Versions(plan.versions.into_iter().collect()) })
}

/// A host without a rollback boots its newest kernel, so it cannot leave that one out.
fn check_next_kernel(
    host: &Host,
    record: &Record,
    request: &apt::Request,
    planned: Option<&String>,
    uses_apt: bool,
) -> Result<(), Error> {
    let (installed, running) = (host.installed_kernels(), &request.old_kernel);
    let Some(name) = kernel::newest(installed.iter().chain(planned).map(String::as_str), running) else {
        return Ok(());
    };
    // The failure on another host says little about one that already runs this kernel.
    let (fault, remedy) =
        if request.failed_kernels.contains(name) && (name != running || record.has_failed(name)) {
            ("has failed", "wait for a newer kernel, or use --update --retry-kernel")
        } else if uses_apt && kernel::is_newer(name, planned.unwrap_or(running)) {
            ("was not proved by the first wave", "or update this host with `holm cluster reboot --update`")
        } else {
            return Ok(());
        };
    Err(Error::BootLoader(format!(
        "kernel {name} {fault}, but this host has no rollback and would boot it. Remove its package, {remedy}"
    )))
}

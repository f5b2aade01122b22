//! `holm rollout plan` and `start` with `--release`, `--update` or `--reboot`.

use std::collections::BTreeSet;

use holm_api::release::{RebootHosts, StartHostRollout};
use holm_api::rollout::{Rollout, RolloutPlan, RolloutRow};
use holm_api::updates::UpdateHosts;
use holm_api::{Cell, ListQuery};
use hyper::Method;

use super::table::{BUILT_IN, Table};
use super::{announce_plan, announce_start, refuse_start, show_plan};
use crate::args::rollout::{Hosts, Release, Start};
use crate::commands::Context;
use crate::commands::image::release::Archive;
use crate::error::Error;
use crate::output;

/// The top keeps the archive, so that the start needs no second upload.
pub async fn plan(cx: &Context, typed: &Release) -> Result<(), Error> {
    let (body, archive) = prepare(cx, typed).await?;
    show_plan(cx, &unless_refused(cx, archive.as_ref(), ask(cx, &body).await).await?)
}

pub async fn start(cx: &Context, typed: &Start) -> Result<(), Error> {
    let (body, archive) = prepare(cx, &typed.release).await?;
    let started = async {
        let plan = ask(cx, &body).await?;
        announce_plan(cx, &plan)?;
        refuse_start(&plan, typed)?;
        cx.client.write::<Rollout>(Method::POST, "/v1/host-rollouts", &body, "holm rollout list").await
    };
    announce_start(cx, &unless_refused(cx, archive.as_ref(), started.await).await?)
}

async fn ask(cx: &Context, body: &StartHostRollout) -> Result<RolloutPlan, Error> {
    cx.client.for_store().preview("/v1/host-rollout-plan", body).await
}

async fn unless_refused<T>(
    cx: &Context,
    archive: Option<&Archive>,
    outcome: Result<T, Error>,
) -> Result<T, Error> {
    match archive {
        Some(archive) => archive.keep_unless_refused(cx, outcome).await,
        None => outcome,
    }
}

async fn prepare(cx: &Context, typed: &Release) -> Result<(StartHostRollout, Option<Archive>), Error> {
    let cells = rows(cx, typed).await?;
    let archive = match &typed.archive {
        Some(file) => Some(Archive::import(cx, file, typed.trial.signature.as_deref()).await?),
        None => None,
    };
    let body = StartHostRollout {
        release: archive.as_ref().map(|it| typed.trial.request(it.image.id.to_string(), typed.trial_soak)),
        reboot: typed.reboot.map(|hosts| match hosts {
            Hosts::Pending => RebootHosts::Pending,
            Hosts::All => RebootHosts::All,
        }),
        update: typed.update.then_some(UpdateHosts {
            retry_kernel: typed.retry_kernel,
            node_timeout_s: typed.trial.node_timeout,
            settle_s: typed.trial.settle,
            max_pause_ms: typed.max_pause,
        }),
        allow_restart: typed.allowed.allow_restart,
        cells,
        selector: typed.selector.clone(),
        waves: typed.waves.clone(),
        soak_s: typed.soak,
        window: typed.window.clone(),
        time_zone: typed.time_zone.clone(),
    };
    Ok((body, archive))
}

/// The CSV file of a site file works too. Its other columns are named, and a misspelt `window` is refused.
async fn rows(cx: &Context, typed: &Release) -> Result<Vec<RolloutRow>, Error> {
    let Some(path) = &typed.cells else { return Ok(Vec::new()) };
    let cells: Vec<Cell> = cx.client.list("/v1/cells", &ListQuery::default()).await?;
    let table = Table::read(path, &BTreeSet::new(), &cells.iter().map(|cell| cell.name.as_str()).collect())?;
    let (mut rows, mut ignored) = (Vec::new(), BTreeSet::new());
    for (_, mut row) in table.rows {
        ignored.extend(row.variables.keys().filter(|name| !BUILT_IN.contains(&name.as_str())).cloned());
        row.variables.retain(|name, _| !ignored.contains(name));
        rows.push(row);
    }
    for column in &ignored {
        let is_meant = |name: &&&str| strsim::damerau_levenshtein(&column.to_lowercase(), name) <= 2;
        if let Some(name) = ["window", "time_zone"].iter().find(is_meant) {
            return Err(Error::usage(
                format!("{}: hosts would ignore the column `{column}`", table.name),
                format!("rename it to `{name}`, or remove it"),
            ));
        }
    }
    if !ignored.is_empty() {
        let columns = Vec::from_iter(ignored).join(", ");
        output::warn(&[format!(
            "{}: hosts use only the columns cell, window and time_zone, so these are ignored: {columns}",
            table.name
        )]);
    }
    Ok(rows)
}

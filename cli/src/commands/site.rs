//! `holm export`, `diff`, `apply`, `site …` and `cluster link`.

pub mod file;
pub mod prune;
pub mod sources;

use std::collections::BTreeSet;
use std::time::Duration;

use holm_api::site::{
    ApplyOptions, ApplySite, ExportQuery, Link, LinkInterval, SiteExport, SitePlan, SiteSource, SiteStatus,
};
use holm_api::{Code, Deleted, ListQuery, OperationState, text};
use holm_site_file::Site;
use hyper::Method;

use self::file::SiteFile;
use super::Context;
use super::backup::time_zone;
use crate::args::Format;
use crate::args::site::{self as args, Verb};
use crate::client::path;
use crate::commands::wait::{Lines, Wait};
use crate::error::Error;
use crate::output;
use crate::output::record::Record;
use crate::output::record::site::LinkStatus;
use crate::work::Work;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::List => {
            cx.output.list(&cx.client.list::<SiteStatus>("/v1/sites", &ListQuery::default()).await?)
        }
        Verb::Show(typed) => {
            cx.output.one(&cx.client.get::<SiteStatus>(&path::of("sites", &typed.site, "")?).await?)
        }
        Verb::Cancel(typed) => {
            let site: SiteStatus = cx
                .client
                .write(Method::POST, &path::of("sites", &typed.site, "/cancel")?, &(), "holm site list")
                .await?;
            cx.output.done(
                &site,
                &format!(
                    "site file {} is no longer being applied. The changes that were made stay",
                    site.name
                ),
            )
        }
        Verb::Forget(typed) => {
            let deleted: Deleted = cx
                .client
                .write(Method::DELETE, &path::of("sites", &typed.site, "")?, &(), "holm site list")
                .await?;
            cx.output.done(&deleted, &format!("site file {} forgotten. Its records stay", typed.site))
        }
        Verb::Schema => schema(),
    }
}

pub fn schema() -> Result<(), Error> {
    output::print(&output::json(&holm_site_file::schema()))
}

pub async fn export(cx: &Context, typed: args::Export) -> Result<(), Error> {
    let query = ExportQuery { name: typed.name, with_addresses: typed.with_addresses };
    let export: SiteExport = cx.client.get(&path::with_query("/v1/site-export", &query, &[])).await?;
    output::warn(&export.warnings);
    match cx.output.format {
        Format::Json => output::print(&output::json(&export)),
        _ => output::print_bytes(export.text.as_bytes()),
    }
}

/// The file, read with its variables, and the context of its project.
fn read(cx: &Context, typed: &args::File) -> Result<(SiteFile, Site, SiteSource, Context), Error> {
    let mut file = SiteFile::open(typed)?;
    let (site, unused) = file.read(&Default::default())?;
    file.refuse_unused(&unused)?;
    let (source, cx) = (file.source(), file.context(cx, &site)?);
    Ok((file, site, source, cx))
}

async fn plan(cx: &Context, file: &SiteFile, body: &ApplySite) -> Result<SitePlan, Error> {
    cx.client.for_store().preview("/v1/site-plan", body).await.map_err(|error| file.about(error))
}

pub async fn diff(cx: &Context, typed: &args::Diff) -> Result<(), Error> {
    let (file, site, source, cx) = read(cx, &typed.source)?;
    let plan = plan(&cx, &file, &ApplySite { source, options: ApplyOptions::default() }).await?;
    cx.output.one(&plan)?;
    warn(&plan);
    let changed = sources::changed(&cx, &file, &[site]).await?;
    output::warn(&changed);
    match plan.changes.len() + changed.len() {
        0 => cx.output.tell("no differences"),
        count if typed.exit_code => {
            return Err(Error::failed(format!("the cluster has {}", text::count(count, "difference"))));
        }
        _ => {}
    }
    Ok(())
}

fn warn(plan: &SitePlan) {
    output::warn(&plan.warnings);
    if plan.survives_node_loss_now && !plan.node_loss.is_empty() {
        output::warn(&[format!(
            "with these changes, the cluster could no longer lose any one node: {}",
            plan.node_loss.join("; ")
        )]);
    }
}

pub async fn apply(cx: &Context, typed: &args::Apply) -> Result<(), Error> {
    let (file, site, source, cx) = read(cx, &typed.source)?;
    let body = ApplySite { source, options: typed.allowed.options(typed.keep_edits) };
    let plan = plan(&cx, &file, &body).await?;
    if cx.output.format == Format::Table {
        output::print(&plan.detail(cx.output.now))?;
    }
    warn(&plan);
    sources::refuse(
        &sources::changed(&cx, &file, std::slice::from_ref(&site)).await?,
        "nothing was changed",
    )?;
    if !plan.obstacles.is_empty() {
        return Err(Error::failed(format!(
            "nothing was changed, because of {}:\n  {}",
            file.name,
            plan.obstacles.join("\n  ")
        )));
    }
    if let Some(vms) = prune::of_every_vm(&plan).filter(|_| !typed.yes) {
        prune::confirm(&site.name, vms, &format!("project {}", plan.project))?;
    }
    let whole_records = plan.changes.iter().filter(|it| it.setting.is_none());
    let new: BTreeSet<&str> = whole_records.filter_map(|it| it.record.strip_prefix("images/")).collect();
    let is_new = |name: &str| new.contains(name);
    Box::pin(file.import_images(&cx, &site, &is_new)).await?;
    let (target, look) = (path::of("sites", &site.name, "")?, format!("holm site show {}", site.name));
    let (begun, ticket) = cx
        .client
        .for_store()
        .begin::<SiteStatus>(Method::POST, "/v1/sites", &body, &look)
        .await
        .map_err(|error| file.about(error))?;
    if typed.wait.up_to(Duration::MAX).is_none() {
        return cx
            .output
            .done(&begun, &format!("site file {} is being applied. Follow it with `{look}`", site.name));
    }
    let number = begun.application;
    let check = format!("the cluster continues by itself. To check, run `{look}`");
    let mut wait =
        Wait::new(&cx, ticket, Work::Site(&target, number), &format!("site file {}", site.name), &check)
            .lines(Lines::Messages);
    let status = wait.follow().await?;
    let ended = wait.record().unwrap_or_else(|| SiteStatus { message: status.message().to_owned(), ..begun });
    output::warn(&Vec::from_iter(ended.warnings.iter().filter(|it| !plan.warnings.contains(it)).cloned()));
    match status.state {
        _ if ended.application != number => Err(Error::failed(format!(
            "`{}` has applied the file again meanwhile. Run `{look}`",
            ended.actor
        ))),
        OperationState::Succeeded => {
            let adopted = if plan.adopted > 0 {
                format!(", and has adopted {}", text::count(plan.adopted, "record"))
            } else {
                String::new()
            };
            cx.output.done(&ended, &format!("site file {} is applied{adopted}: {}", site.name, ended.message))
        }
        _ => {
            let hint = "the earlier changes stay. `holm diff` shows the remaining ones, and you can repeat this command";
            Err(Error::Failed { detail: ended.message, hint: Some(hint.to_owned()) })
        }
    }
}

pub async fn link(cx: &Context, typed: args::Link) -> Result<(), Error> {
    let mut link: Link = cx.client.get("/v1/link").await?;
    let mut interval = read_heartbeat(cx).await?;
    if typed.interval.is_some() && interval.is_none() {
        return Err(Error::Failed {
            detail: "--interval needs release 0.6.0, and the node runs an older one".to_owned(),
            hint: Some("upgrade the nodes of that cluster".to_owned()),
        });
    }
    if typed.bandwidth.is_some() || typed.window.is_some() || typed.no_window || typed.interval.is_some() {
        link.interval_s = typed.interval;
        link.bandwidth_bytes_per_s = typed.bandwidth.or(link.bandwidth_bytes_per_s);
        if typed.window.is_some() || typed.no_window {
            link.time_zone = typed.window.as_ref().and_then(|_| time_zone(typed.time_zone.as_ref()));
            link.window = typed.window;
        }
        link = cx.client.write(Method::PUT, "/v1/link", &link, "holm cluster link").await?;
    }
    if typed.interval.is_some() && matches!(cx.client.find::<serde_json::Value>("/v1/top").await, Ok(None)) {
        let warning = "the interval has no effect until this cluster joins a top. To set it for one of this \
                       cluster's cells, add --in-cell NAME";
        output::warn(&[warning.to_owned()]);
    }
    if let Some(interval_s) = link.interval_s.take() {
        // The setting is saved, even if this read fails.
        let reason = Some("run `holm cluster link` to check".to_owned());
        interval =
            read_heartbeat(cx).await.unwrap_or(Some(LinkInterval { interval_s, in_use_s: None, reason }));
    }
    cx.output.one(&LinkStatus { link, interval })
}

/// None for a release that has no such setting.
async fn read_heartbeat(cx: &Context) -> Result<Option<LinkInterval>, Error> {
    match cx.client.get("/v1/link/interval").await {
        Err(Error::Problem(problem)) if problem.code == Code::NoSuchRoute => Ok(None),
        found => found.map(Some),
    }
}

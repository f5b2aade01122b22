//! `holm rollout …`

mod table;

use std::collections::{BTreeMap, BTreeSet};

use holm_api::rollout::{
    ResumeRollout, Rollout, RolloutPlan, RolloutRow, RolloutState, StartRollout, UndoRollout,
};
use holm_api::{Cell, Image, ListQuery, ProjectListQuery, text};
use holm_site_file::Site;
use hyper::Method;
use serde::Serialize;

use self::table::Table;
use super::Context;
use super::site::file::SiteFile;
use super::site::follow::follow;
use crate::args::Format;
use crate::args::rollout::{Release, Start, Target, Verb};
use crate::client::path;
use crate::error::Error;
use crate::output;
use crate::output::record::Record;
use crate::output::record::rollout::summary;

/// The variables that a rollout reads itself.
const BUILT_IN: [&str; 3] = ["cell", "window", "time_zone"];

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Plan(typed) => {
            let Prepared { cx, file, body } = Box::pin(prepare(cx, &typed)).await?;
            cx.output.one(&plan(&cx, &file, &body).await?)
        }
        Verb::Start(typed) => Box::pin(start(cx, &typed)).await,
        Verb::List => {
            cx.output.list(&cx.client.list::<Rollout>("/v1/rollouts", &ListQuery::default()).await?)
        }
        Verb::Status(typed) => {
            cx.output.one(&cx.client.get::<Rollout>(&path::of("rollouts", &typed.rollout, "")?).await?)
        }
        Verb::Wait(typed) => wait(cx, &typed).await,
        Verb::Pause(typed) => {
            steer(
                cx,
                &typed,
                "/pause",
                &(),
                "is paused. Cells that have begun, or that cannot be reached, continue",
            )
            .await
        }
        Verb::Resume { target, skip_failed } => {
            steer(cx, &target, "/resume", &ResumeRollout { skip_failed }, "continues").await
        }
        Verb::Undo { target, now } => {
            steer(cx, &target, "/undo", &UndoRollout { now }, "is being undone").await
        }
    }
}

struct Prepared {
    cx: Context,
    file: SiteFile,
    body: StartRollout,
}

/// Reads the file with the variables of each cell, and gives the top the images that it lacks.
async fn prepare(cx: &Context, typed: &Release) -> Result<Prepared, Error> {
    let mut file = SiteFile::open(&typed.source)?;
    let table = typed.cells.as_deref().map(Table::read).transpose()?;
    let cells: Vec<Cell> = cx.client.list("/v1/cells", &ListQuery::default()).await?;
    let is_selected = |cell: &Cell| typed.selector.iter().all(|it| it.holds(&cell.labels));
    let all = || {
        cells
            .iter()
            .map(|cell| (0, RolloutRow { cell: cell.name.clone(), variables: BTreeMap::new() }))
            .collect()
    };
    let mut sites: Vec<Site> = Vec::new();
    let rows: Vec<(usize, RolloutRow)> = table.as_ref().map_or_else(all, |table| table.rows.clone());
    for (line, row) in &rows {
        let place = table
            .as_ref()
            .map_or_else(|| format!("cell {}", row.cell), |table| format!("{}, line {line}", table.name));
        let cell = cells.iter().find(|cell| cell.name == row.cell).ok_or_else(|| Error::Failed {
            detail: format!("{place}: there is no cell `{}`", row.cell),
            hint: Some("`holm cell list` lists the cells".to_owned()),
        })?;
        if is_selected(cell) {
            let variables: BTreeMap<_, _> =
                row.variables.clone().into_iter().chain([("cell".to_owned(), row.cell.clone())]).collect();
            let (site, mut unused) = file.read(&variables).map_err(|error| error.about(&place))?;
            unused.retain(|name| !BUILT_IN.contains(&name.as_str()));
            file.refuse_unused(&unused)?;
            table.iter().try_for_each(|table| table.refuse_unknown(&unused, &file.name))?;
            sites.push(site);
        }
    }
    let cx = file.context(cx, sites.first().unwrap_or(&Site::default()))?;
    let images: Vec<Image> = cx.client.list("/v1/images", &ProjectListQuery::default()).await?;
    let mut present: BTreeSet<String> = images.into_iter().map(|image| image.name).collect();
    for site in &sites {
        Box::pin(file.import_images(&cx, site, &|name| !present.contains(name))).await?;
        present.extend(
            site.records
                .iter()
                .filter(|it| it.record.section() == "images")
                .map(|it| it.record.name().to_owned()),
        );
    }
    let body = StartRollout {
        source: file.source(),
        options: typed.allowed.options(true),
        cells: rows.into_iter().filter(|_| table.is_some()).map(|(_, row)| row).collect(),
        selector: typed.selector.clone(),
        waves: typed.waves.clone(),
        soak_s: typed.soak,
        window: typed.window.clone(),
        time_zone: typed.time_zone.clone(),
    };
    Ok(Prepared { cx, file, body })
}

async fn plan(cx: &Context, file: &SiteFile, body: &StartRollout) -> Result<RolloutPlan, Error> {
    cx.client.for_store().preview("/v1/rollout-plan", body).await.map_err(|error| file.about(error))
}

async fn start(cx: &Context, typed: &Start) -> Result<(), Error> {
    let Prepared { cx, file, body } = Box::pin(prepare(cx, &typed.release)).await?;
    let plan = plan(&cx, &file, &body).await?;
    if cx.output.format == Format::Table {
        output::print(&plan.detail(cx.output.now))?;
    }
    let blocked: Vec<_> = plan
        .cells
        .iter()
        .filter_map(|cell| Some((&cell.cell, cell.obstacles().into_iter().next()?)))
        .collect();
    if let Some((cell, obstacle)) = blocked.first().filter(|_| !typed.ignore_plan) {
        return Err(Error::Failed {
            detail: format!(
                "the rollout was not started, because {} would fail. In cell {cell}, {obstacle}",
                text::count(blocked.len(), "cell")
            ),
            hint: Some("remove the obstacles, leave these cells out, or add --ignore-plan".to_owned()),
        });
    }
    let started = cx
        .client
        .for_store()
        .write::<Rollout>(Method::POST, "/v1/rollouts", &body, "holm rollout list")
        .await;
    let rollout = started.map_err(|error| file.about(error))?;
    let (cells, waves) =
        (text::count(rollout.cells.len(), "cell"), text::count(rollout.waves as usize, "wave"));
    cx.output.done(
        &rollout,
        &format!(
            "rollout {0} has started, for {cells} in {waves}. Follow it with `holm rollout wait {0}`",
            rollout.id
        ),
    )
}

async fn wait(cx: &Context, typed: &Target) -> Result<(), Error> {
    let first: Rollout = cx.client.get(&path::of("rollouts", &typed.rollout, "")?).await?;
    let (target, look) =
        (path::of("rollouts", &first.id, "")?, format!("run `holm rollout status {}`", first.id));
    let ended = follow(cx, &target, first, &look, |now: &Rollout| {
        (now.state == RolloutState::Running).then(|| summary(now))
    })
    .await?;
    cx.output.one(&ended)?;
    match ended.state {
        RolloutState::Done => Ok(()),
        state => Err(Error::failed(format!("rollout {} is {}", ended.id, state.as_str()))),
    }
}

async fn steer(
    cx: &Context,
    typed: &Target,
    action: &str,
    body: &impl Serialize,
    result: &str,
) -> Result<(), Error> {
    let rollout: Rollout = cx
        .client
        .write(Method::POST, &path::of("rollouts", &typed.rollout, action)?, body, "holm rollout list")
        .await?;
    cx.output.done(&rollout, &format!("rollout {} of site file {} {result}", rollout.id, rollout.site))
}

//! `holm trash …`

use std::time::Instant;

use holm_api::vm::{split_cell, with_cell};
use holm_api::volume::status;
use holm_api::{
    Cell, Code, EmptyTrashQuery, ListQuery, Operation, OperationState, ProjectListQuery, RestoreTrash,
    TrashEmptied, TrashItem, TrashRestore, Volume, text,
};
use hyper::Method;

use super::Context;
use super::vm::copy::{started, state};
use crate::args::trash::{Empty, List, Restore, Verb};
use crate::args::{Format, Global};
use crate::client::path;
use crate::commands::wait::Wait;
use crate::error::Error;
use crate::in_cell;
use crate::output::record::operation::accepted;
use crate::output::{note, warn};
use crate::work::Work;

/// A top has no records of its cells' trash, so `NAME@CELL` runs the command in that cell.
pub async fn choose_cell(global: &mut Global, verb: &Verb) -> Result<(), Error> {
    let name = match verb {
        Verb::List(typed) => typed.name.as_deref(),
        Verb::Restore(typed) => Some(typed.item.as_str()),
        Verb::Empty(typed) => typed.item.as_deref(),
    };
    let Some((item, Some(cell))) = name.map(split_cell) else { return Ok(()) };
    if item.is_empty() && !matches!(verb, Verb::List(_)) {
        let hint = format!("write NAME@{cell}. `holm trash list @{cell}` shows the names");
        return Err(Error::usage(format!("`@{cell}` names a cell, but no item"), hint));
    }
    if let Some(chosen) = global.in_cell.as_deref().filter(|chosen| *chosen != cell) {
        let detail = format!("the command runs in cell `{chosen}`, but the name has @{cell}");
        return Err(Error::usage(detail, "name only one cell"));
    }
    if global.in_cell.is_some() {
        return Ok(());
    }
    global.in_cell = in_cell::choose("trash", Some(cell))?;
    if matches!(verb, Verb::List(_)) {
        return Ok(());
    }
    let probe = Context::new(global)?;
    match in_cell::enter(&probe.client, probe.output.format).await {
        // The name may mean this cluster itself. Otherwise the cluster finds no such item.
        Err(Error::Problem(problem)) if problem.code == Code::UnknownReference => global.in_cell = None,
        entered => entered?,
    }
    Ok(())
}

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::List(typed) => list(cx, &typed).await,
        Verb::Restore(typed) => restore(cx, &typed).await,
        Verb::Empty(typed) => empty(cx, &typed).await,
    }
}

async fn list(cx: &Context, typed: &List) -> Result<(), Error> {
    let (name, _) = split_cell(typed.name.as_deref().unwrap_or_default());
    let (project, name) = name.split_once('/').map_or((None, name), |(project, name)| (Some(project), name));
    let all_projects = typed.projects.all_projects || project.is_some_and(|it| it != cx.project);
    let query = ProjectListQuery { all_projects, ..ProjectListQuery::default() };
    let mut items: Vec<TrashItem> = cx.client.list("/v1/trash", &query).await?;
    items
        .retain(|item| (name.is_empty() || item.name == name) && project.is_none_or(|it| it == item.project));
    cx.qualify_names(query.all_projects, &mut items, |of| (&of.project, &mut of.name));
    cx.output.list(&items)?;
    if cx.output.format == Format::Table && cx.client.cell().is_none() {
        // Earlier releases refuse this list to a token for one project.
        let cells = cx.client.list::<Cell>("/v1/cells", &ListQuery::default()).await;
        if cells.is_ok_and(|cells| !cells.is_empty()) {
            note("each cell has its own trash. To list it, run `holm trash list @CELL`");
        }
    }
    Ok(())
}

async fn restore(cx: &Context, typed: &Restore) -> Result<(), Error> {
    let body = RestoreTrash {
        name: typed.name.clone(),
        replace_disk: typed.replace_disk,
        discard_snapshots: typed.discard_snapshots,
        off: typed.off,
        image: typed.image.clone(),
        kernel: typed.kernel.clone(),
        initramfs: typed.initramfs.clone(),
    };
    let target = path::of("trash", &typed.item, "/restore")?;
    let (begun, ticket) =
        cx.client.begin::<TrashRestore>(Method::POST, &target, &body, "holm trash list").await?;
    warn(&begun.warnings);
    if let Some(operation) = begun.operation {
        return Box::pin(restore_vm(cx, typed, operation)).await;
    }
    for id in begun.volumes {
        let record = path::of("volumes", &id.to_string(), "")?;
        if let Some(limit) = typed.wait.limit() {
            let look = format!("`holm volume show {id}` shows when its node has finished");
            let wait =
                Wait::new(cx, ticket.clone(), Work::Volume(&record), "the restore from the trash", &look);
            let ended = wait.failing_after(limit).follow().await?;
            if ended.state != OperationState::Succeeded {
                return Err(Error::Failed {
                    detail: format!("the volume was not restored: {}", ended.message()),
                    hint: Some("`holm events` shows the cause".to_owned()),
                });
            }
        }
        let volume: Volume = cx.client.get(&record).await?;
        let result = if volume.status == status::RESTORING { "is being restored" } else { "was restored" };
        cx.output.done(&volume, &format!("volume {} {result} from the trash", volume.name))?;
    }
    Ok(())
}

async fn restore_vm(cx: &Context, typed: &Restore, begun: Operation) -> Result<(), Error> {
    let start = Instant::now();
    let Some(limit) = typed.wait.limit() else { return cx.output.done(&begun, &accepted(&begun)) };
    let name = with_cell(&begun.target.name, cx.client.cell());
    let done = match typed.replace_disk {
        true => format!("VM {name} has the disks from the trash"),
        false => format!("VM {name} was restored from the trash"),
    };
    let (_, vm) = Box::pin(started(cx, &begun, limit, &done)).await?;
    cx.output.done(&vm, &format!("{done}, and {}", state(&vm, start)))
}

async fn empty(cx: &Context, typed: &Empty) -> Result<(), Error> {
    let target = match &typed.item {
        Some(item) => path::of("trash", item, "")?,
        None => path::with_query("/v1/trash", &EmptyTrashQuery { all_projects: typed.all_projects }, &[]),
    };
    let emptied: TrashEmptied = cx.client.write(Method::DELETE, &target, &(), "holm trash list").await?;
    warn(&emptied.warnings);
    cx.output.done(&emptied, &format!("{} deleted permanently", text::count(emptied.deleted.len(), "item")))
}

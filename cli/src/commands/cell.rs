//! `holm cell …`: clusters as cells of another one, their top.

mod adopt;
mod join;
pub(super) mod node;
mod standby;
mod stick;
mod token;

use holm_api::rollout::LabelCell;
use holm_api::{Cell, Deleted, LeaveTopQuery, ListQuery, PatchCell, RemoveCellQuery, Top};
use hyper::Method;

use super::Context;
use crate::args::cell::{Label, Leave, Remove, Target, Verb};
use crate::args::value::once;
use crate::client::path;
use crate::error::Error;
use crate::output::record::cell_labels;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::Token(verb) => token::run(cx, verb).await,
        Verb::Join(typed) => join::run(cx, typed).await,
        Verb::Stick(typed) => stick::run(cx, &typed).await,
        Verb::Spares => adopt::list(cx).await,
        Verb::Adopt(typed) => Box::pin(adopt::run(cx, *typed)).await,
        Verb::Top => cx.output.one(&cx.client.get::<Top>("/v1/top").await?),
        Verb::Reconnect(typed) => join::reconnect(cx, typed).await,
        Verb::Standby(typed) => standby::run(cx, typed).await,
        Verb::Leave(typed) => leave(cx, &typed).await,
        Verb::List => {
            let cells: Vec<Cell> = cx.client.list("/v1/cells", &ListQuery::default()).await?;
            cx.output.list(&cells)
        }
        Verb::Show(typed) => {
            cx.output.one(&cx.client.get::<Cell>(&path::of("cells", &typed.cell, "")?).await?)
        }
        Verb::Node(verb) => Box::pin(node::run(cx, verb)).await,
        Verb::Label(typed) => label(cx, typed).await,
        Verb::Enable(typed) => set(cx, &typed, PatchCell { enabled: true, drain: false }).await,
        Verb::Disable(typed) => set(cx, &typed, PatchCell { enabled: false, drain: false }).await,
        Verb::Drain(typed) => set(cx, &typed, PatchCell { enabled: false, drain: true }).await,
        Verb::Remove(typed) => remove(cx, &typed).await,
    }
}

async fn label(cx: &Context, typed: Label) -> Result<(), Error> {
    let (target, body) =
        (path::of("cells", &typed.cell, "/labels")?, LabelCell { labels: once(typed.changes)? });
    let cell: Cell = cx.client.write(Method::PATCH, &target, &body, "holm cell list").await?;
    let labels = if cell.labels.is_empty() {
        "no labels".to_owned()
    } else {
        format!("the labels {}", cell_labels(&cell))
    };
    cx.output.done(&cell, &format!("cell {} has {labels}", cell.name))
}

async fn set(cx: &Context, typed: &Target, body: PatchCell) -> Result<(), Error> {
    let (target, look) = (path::of("cells", &typed.cell, "")?, format!("holm cell show {}", typed.cell));
    let cell: Cell = cx.client.write(Method::PATCH, &target, &body, &look).await?;
    let now = match body {
        PatchCell { enabled: true, .. } => "accepts new VMs".to_owned(),
        PatchCell { drain: false, .. } => "no longer accepts new VMs. Its VMs keep running".to_owned(),
        PatchCell { drain: true, .. } => match &cell.drain_waits_for {
            Some(why) => format!(
                "no longer accepts new VMs, but cannot be drained yet: {why}\nEach of its VMs ({}) will \
                 move as soon as possible.",
                cell.vms
            ),
            None if cell.vms == 0 => "no longer accepts new VMs, and has no VMs to move".to_owned(),
            None => format!(
                "no longer accepts new VMs. Its VMs ({}) are moving to other cells.\n`{look}` shows the \
                 progress. `holm vm show NAME` lists any address or port that a VM could not keep.",
                cell.vms
            ),
        },
    };
    cx.output.done(&cell, &format!("cell {} {now}", cell.name))
}

async fn remove(cx: &Context, typed: &Remove) -> Result<(), Error> {
    let cell: Option<Cell> = cx.client.find(&path::of("cells", &typed.cell, "")?).await?;
    let vms = cell.map_or(0, |cell| cell.vms);
    let query = RemoveCellQuery { confirm_cell_gone: typed.confirm_cell_gone };
    let target = path::with_query(&path::of("cells", &typed.cell, "")?, &query, &[]);
    let deleted: Deleted = cx.client.write(Method::DELETE, &target, &(), "holm cell list").await?;
    crate::output::warn(&deleted.warnings);
    let left = match vms {
        0 => String::new(),
        vms => {
            format!(". Its VMs ({vms}) are no longer listed here. They keep running if the cell is still up")
        }
    };
    cx.output.done(&deleted, &format!("cell {} removed{left}", typed.cell))
}

async fn leave(cx: &Context, typed: &Leave) -> Result<(), Error> {
    let query = LeaveTopQuery { without_top: typed.without_top };
    let target = path::with_query("/v1/top", &query, &[]);
    let deleted: Deleted = cx.client.for_store().write(Method::DELETE, &target, &(), "holm cell top").await?;
    crate::output::warn(&deleted.warnings);
    let top = deleted.name.clone().unwrap_or_default();
    let ended: String = deleted.ended.iter().flat_map(|it| ["\nended: ", it]).collect();
    cx.output
        .done(&deleted, &format!("this cluster is no longer a cell of {top}. Its VMs keep running{ended}"))
}

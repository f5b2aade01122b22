//! `holm trash …`

use std::time::Instant;

use holm_api::volume::status;
use holm_api::wait::of_volume;
use holm_api::{
    EmptyTrashQuery, Operation, OperationState, RestoreTrash, TrashEmptied, TrashItem, TrashRestore, Volume,
    text,
};
use hyper::Method;

use super::Context;
use super::vm::copy::{started, state, until_filled};
use crate::args::trash::{Empty, Restore, Verb};
use crate::client::path;
use crate::commands::wait::{Fallback, Wait};
use crate::error::Error;
use crate::output::record::operation::accepted;
use crate::output::warn;

pub async fn run(cx: &Context, verb: Verb) -> Result<(), Error> {
    match verb {
        Verb::List(typed) => {
            cx.list_of_project::<TrashItem>("/v1/trash", &typed, |of| (&of.project, &mut of.name)).await
        }
        Verb::Restore(typed) => restore(cx, &typed).await,
        Verb::Empty(typed) => empty(cx, &typed).await,
    }
}

async fn restore(cx: &Context, typed: &Restore) -> Result<(), Error> {
    let body = RestoreTrash {
        name: typed.name.clone(),
        replace_disk: typed.replace_disk,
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
            let fallback = Fallback::new(&record).described_by(of_volume).expecting("/problem", ());
            let wait = Wait::new(cx, ticket.clone(), "the restore from the trash", &look);
            let ended = wait.fallback(fallback).failing_after(limit).follow().await?;
            if ended.state != OperationState::Succeeded {
                return Err(Error::Failed {
                    detail: format!("the volume was not restored: {}", ended.message()),
                    hint: Some("`holm events` shows the cause. A full node deletes its trash".to_owned()),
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
    let (vm, name) = (path::of("vms", &begun.target.id.to_string(), "")?, begun.target.name.clone());
    let done = if typed.replace_disk {
        super::operation::wait::until_succeeded(cx, begun, limit).await?;
        format!("VM {name} has the disks from the trash")
    } else {
        Box::pin(until_filled(cx, begun, limit)).await?;
        format!("VM {name} was restored from the trash")
    };
    let vm = started(cx, &vm, limit.saturating_sub(start.elapsed()), &done).await?;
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

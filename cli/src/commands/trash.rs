//! `holm trash …`

use std::time::{Duration, Instant};

use holm_api::volume::status;
use holm_api::{
    EmptyTrashQuery, Operation, RestoreTrash, TrashEmptied, TrashItem, TrashRestore, Volume, text,
};
use hyper::Method;

use super::Context;
use super::vm::copy::{started, state, until_filled};
use crate::args::trash::{Empty, Restore, Verb};
use crate::client::path;
use crate::error::Error;
use crate::output::record::operation::accepted;
use crate::output::warn;

/// The time between two looks at a volume whose file its node is moving.
const POLL: Duration = Duration::from_millis(100);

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
    let begun: TrashRestore = cx.client.write(Method::POST, &target, &body, "holm trash list").await?;
    warn(&begun.warnings);
    if let Some(operation) = begun.operation {
        return Box::pin(restore_vm(cx, typed, operation)).await;
    }
    for id in begun.volumes {
        let volume =
            until_restored(cx, &path::of("volumes", &id.to_string(), "")?, typed.wait.limit()).await?;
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

async fn until_restored(cx: &Context, record: &str, limit: Option<Duration>) -> Result<Volume, Error> {
    let start = Instant::now();
    loop {
        let found =
            cx.client.find::<Volume>(record).await?.filter(|it| {
                ![status::MISSING, status::LOST, status::DELETING].contains(&it.status.as_str())
            });
        let volume = found.ok_or_else(|| Error::Failed {
            detail: "the volume was not restored, because it or its file was deleted meanwhile".to_owned(),
            hint: Some("`holm events` shows the cause. A full node deletes its trash".to_owned()),
        })?;
        let Some(limit) = limit.filter(|_| volume.status == status::RESTORING) else { return Ok(volume) };
        if let Some(fault) = &volume.problem {
            return Err(Error::failed(format!("volume {} was not restored: {fault}", volume.name)));
        }
        if start.elapsed() >= limit {
            return Err(Error::failed(format!(
                "volume {0} is still being restored after {1}. `holm volume show {0}` shows when its node has finished",
                volume.name,
                text::span(limit),
            )));
        }
        tokio::time::sleep(POLL).await;
    }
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

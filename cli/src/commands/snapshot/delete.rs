//! `holm snapshot delete`: looks up all names first, and waits until the node has removed the files.

use std::time::Duration;

use holm_api::vm::{split_cell, with_cell};
use holm_api::wait::step;
use holm_api::{Deleted, Snapshot};
use hyper::Method;

use super::target;
use crate::args::snapshot::Delete;
use crate::commands::Context;
use crate::commands::wait::{DOWN, Wait};
use crate::error::Error;
use crate::output::note;
use crate::work::Work;

pub async fn run(cx: &Context, typed: &Delete) -> Result<(), Error> {
    let mut found: Vec<Snapshot> = Vec::new();
    for name in &typed.snapshots {
        match cx.client.get::<Snapshot>(&target(&typed.vm, name, "")?).await {
            Ok(snapshot) if found.iter().any(|other| other.id == snapshot.id) => {}
            Ok(snapshot) => found.push(snapshot),
            Err(error) if typed.missing.ignores(&error) => note(&error.to_string()),
            Err(error) if typed.snapshots.len() > 1 => return Err(error.about("no snapshots were deleted")),
            Err(error) => return Err(error),
        }
    }
    // A refusal does not stop the other deletions. The last one is the command's error.
    let mut refused = None;
    for snapshot in &found {
        match delete(cx, snapshot, split_cell(&typed.vm).1, typed.wait.limit()).await {
            Err(error) if !typed.missing.ignores(&error) => {
                if let Some(earlier) = refused.replace(error) {
                    Error::print(&earlier, cx.output.format);
                }
            }
            Ok(()) | Err(_) => {}
        }
    }
    refused.map_or(Ok(()), Err)
}

async fn delete(
    cx: &Context,
    snapshot: &Snapshot,
    cell: Option<&str>,
    limit: Option<Duration>,
) -> Result<(), Error> {
    let (name, vm) = (&snapshot.name, with_cell(&snapshot.vm, cell));
    let path = target(&snapshot.vm_id.to_string(), &snapshot.id.to_string(), "")?;
    let look = format!("holm snapshot list {vm}");
    let (deleted, ticket) = cx.client.begin::<Deleted>(Method::DELETE, &path, &(), &look).await?;
    let Some(limit) = limit else {
        return cx.output.done(&deleted, &format!("snapshot {name} of VM {vm}: delete accepted"));
    };
    let look = format!("the deletion continues. Run `{look}` to check");
    // The cluster warns if the node is down, and waiting is then useless.
    if let Some(warning) = deleted.warnings.first() {
        return Err(Error::OutcomeUnknown { detail: warning.clone(), hint: Some(look) });
    }
    let wait =
        Wait::new(cx, ticket, Work::SnapshotDeletion(&path), &format!("snapshot {name} of VM {vm}"), &look);
    wait.stop_at(step::NODE_DOWN, DOWN).limit(limit).succeed().await?;
    cx.output.done(&deleted, &format!("snapshot {name} of VM {vm} deleted"))
}

//! `holm volume delete`

use std::time::Duration;

use holm_api::{DeleteVolumeQuery, Deleted};
use hyper::Method;

use super::wait;
use crate::args::volume::Delete;
use crate::client::path;
use crate::commands::Context;
use crate::commands::named::{self, ResolvedName};
use crate::error::Error;
use crate::output::record::trash::note_trash;
use crate::work::Work;

pub async fn run(cx: &Context, typed: &Delete) -> Result<(), Error> {
    if !typed.delete_data {
        return named::delete(cx, "volumes", "volume", &typed.volumes).await;
    }
    let (names, missing) = (&typed.volumes.names, typed.volumes.missing);
    let mut refused: Option<Error> = None;
    for volume in named::all(cx, "volumes", names, missing, "no volumes were deleted").await? {
        // A refusal does not stop the other deletions. Each error is printed, the last one at the end.
        if let Err(error) = delete_with_data(cx, &volume, typed.purge, typed.wait.limit()).await
            && !missing.ignores(&error)
            && let Some(earlier) = refused.replace(error)
        {
            earlier.print(cx.output.format);
        }
    }
    refused.map_or(Ok(()), Err)
}

async fn delete_with_data(
    cx: &Context,
    volume: &ResolvedName,
    purge: bool,
    limit: Option<Duration>,
) -> Result<(), Error> {
    let (name, record) = (&volume.name, path::of("volumes", &volume.id, "")?);
    let target = path::with_query(&record, &DeleteVolumeQuery { delete_data: true, purge }, &[]);
    let (deleted, ticket) =
        cx.client.begin::<Deleted>(Method::DELETE, &target, &(), &format!("holm volume show {name}")).await?;
    note_trash(&deleted, name, cx.is_project_chosen.then_some(&cx.project), None);
    let Some(limit) = limit else {
        return cx.output.done(&deleted, &format!("volume {name}: delete accepted"));
    };
    wait::of(cx, name, ticket, Work::VolumeDeletion(&record)).limit(limit).succeed().await?;
    cx.output.done(&deleted, &format!("volume {name} deleted with its data"))
}

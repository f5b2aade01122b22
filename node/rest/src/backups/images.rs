//! The images of a backup, for a client that creates the VM itself.

use axum::Json;
use axum::extract::State;
use holm_api::backups::RestoredImages;
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_ops::Result;
use holm_node_ops::backups::{description, files};
use holm_node_ops::restores::images;
use holm_node_server::{Change, Named, NoBody, ProjectHeader, Route, route};

pub fn routes() -> Vec<Route> {
    vec![
        route!(restore_images, Operator, Project, AllCells, Relayed => "Import the images of {backup}", AtOnce),
    ]
}

/// Import the images of a backup that no node has.
///
/// An image that is missing or damaged in the backup gets a record without a file, which is enough to restore the disks.
#[documented(post, path = "/v1/backups/{backup}/images", tag = "backups",
    params(("backup" = String, Path, description = "Id or its first digits, optionally after `REPOSITORY:`"), ProjectHeader),
    responses((status = 200, body = RestoredImages)))]
async fn restore_images(
    State(app): State<Shared>,
    name: Named,
    Change { intent, .. }: Change<NoBody>,
) -> Result<Json<RestoredImages>> {
    let backup = files::readable(&app, &intent.caller, &intent.project, &name).await?;
    intent.refuse_if_match()?;
    let record = description::record(&app, &backup).await?;
    images::provide(&app, &intent, &backup, &record).await.map(Json)
}

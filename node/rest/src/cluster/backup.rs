//! `/v1/cluster/backup`: the whole state, for a backup.

use axum::Extension;
use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use holm_macros::documented;
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_ops::{self as ops, Caller, Result};
use holm_node_server::{Route, route};

pub fn routes() -> Vec<Route> {
    vec![
        // The backup contains the keys of the cluster.
        route!(save, Administrator, Cluster, AllCells, IfClosed => Export("Download a cluster backup"), AtOnce),
    ]
}

/// Download the cluster state at one revision, including its keys.
///
/// `holm cluster backup` encrypts and saves this data. `holmd init --restore` also accepts it unencrypted.
/// It does not include images or the disks of VMs.
#[documented(get, path = "/v1/cluster/backup", tag = "cluster",
    responses((status = 200, body = Vec<u8>, content_type = "application/octet-stream")))]
async fn save(
    State(app): State<Shared>,
    caller: Caller,
    Extension(origin): Extension<Origin>,
) -> Result<impl IntoResponse> {
    let is_plain = matches!(origin, Origin::Remote { encrypted: false, .. });
    let encoded = ops::cluster::backup(&app, &caller, is_plain).await?;
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], encoded))
}

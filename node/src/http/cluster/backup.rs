//! `/v1/cluster/backup`: the whole state, for a backup.

use axum::Extension;
use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use holm_api::Code;

use crate::app::Shared;
use crate::http::server::{Route, route};
use crate::listen::Origin;
use crate::ops::{Failure, Result, Snapshot};

pub fn routes() -> Vec<Route> {
    vec![
        // The backup contains the keys of the cluster.
        route!(save, Administrator, Cluster),
    ]
}

/// The whole state of the cluster as of one revision, with its keys: what `holm cluster backup` encrypts and saves. Images and disks
/// of VMs are not part of it.
#[utoipa::path(get, path = "/v1/cluster/backup", tag = "cluster",
    responses((status = 200, body = Vec<u8>, content_type = "application/octet-stream")))]
async fn save(State(app): State<Shared>, Extension(origin): Extension<Origin>) -> Result<impl IntoResponse> {
    let snapshot = Snapshot::take(&app.raft, Default::default()).await?;
    let state = snapshot.state().clone();
    let is_plain = matches!(origin, Origin::Remote { encrypted: false, .. });
    if is_plain && state.access.authority.is_some() {
        return Err(Failure::new(
            Code::Forbidden,
            "a backup holds the key of the cluster, which is not sent unencrypted",
        )
        .hint("run `holm cluster backup` on a node, or after `holm login`"));
    }
    let encoded = tokio::task::spawn_blocking(move || holm_model::snapshot::encode(&state)).await;
    let encoded = encoded.map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], encoded))
}

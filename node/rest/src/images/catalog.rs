//! `/v1/image-catalog`: the addresses of the distributions' images.

use axum::Json;
use holm_api::catalog::{self, ImageCatalog};
use holm_macros::documented;
use holm_node_server::{Route, route};

pub fn routes() -> Vec<Route> {
    vec![route!(list_catalog, Reader, Project, OwnCells, Relayed)]
}

/// List the image catalogue.
///
/// `POST /v1/image-downloads` imports one. A client can also download it, verify its checksum, and import it under `image_name`.
/// A new VM can then refer to it by either name.
#[documented(get, path = "/v1/image-catalog", tag = "images", responses((status = 200, body = ImageCatalog)))]
async fn list_catalog() -> Json<ImageCatalog> {
    Json(ImageCatalog { items: catalog::all() })
}

//! The checks that a cell before cluster version 9 may lack. The top makes them before it relays a request.

use axum::extract::Request;
use axum::response::Response;
use holm_api::{Image, RestoreTrash};
use holm_model::access::AccessRole;
use holm_model::cell::Cell;
use holm_node_base::app::Shared;
use holm_node_ops::{Caller, Result, images};

use super::data_loss;
use super::request::{away, json_of, lookup, send};
use crate::cells::caller::too_old;
use crate::cells::relay::edited;

pub async fn serve(app: &Shared, cell: &Cell, path: &str, query: &str, request: Request) -> Result<Response> {
    let caller = Caller::of(request.extensions())?;
    let (target, method) = (format!("{path}{query}"), request.method().clone());
    let segments: Vec<&str> = path.split('/').skip(2).collect();
    match (method.as_str(), &segments[..]) {
        ("GET", ["whoami"]) => {
            let response = send(app, cell, &target, request).await?;
            edited(response, &cell.name, |record| {
                record.insert("effective_role".to_owned(), caller.role.as_str().into());
            })
            .await
        }
        ("GET" | "HEAD", ["images", image, "data"]) => download(app, cell, image, query, request).await,
        ("POST", ["vms", vm, "start"]) => {
            let read = data_loss::start_lookup(app, cell, "/start", &request)?;
            if let Some(read) = read
                && let Some(refusal) = data_loss::check_start(app, cell, vm, read).await?
            {
                return Ok(refusal);
            }
            send(app, cell, &target, request).await
        }
        _ => send(app, cell, &target, request).await,
    }
}

/// The operator who stands for the role support in a restore that it may make.
pub fn restorer(cell: &Cell, caller: Caller, body: &RestoreTrash) -> Result<Caller> {
    if caller.role != AccessRole::Support {
        return Ok(caller);
    }
    // Only the cell knows whether this would discard the item's snapshots.
    if body.name.is_some() {
        return Err(too_old(cell, "a restore under another name"));
    }
    Ok(Caller { role: AccessRole::Operator, ..caller })
}

/// Requests the file by its id, because the name may meanwhile belong to another image.
async fn download(app: &Shared, cell: &Cell, name: &str, query: &str, request: Request) -> Result<Response> {
    let lookup = lookup(&request)?;
    let found = send(app, cell, &format!("/v1/images/{name}{query}"), lookup).await?;
    if !found.status().is_success() {
        return Ok(found);
    }
    let image = json_of(found).await.and_then(|record| serde_json::from_value::<Image>(record).ok());
    let image = image.ok_or_else(|| away(app, cell, "its response is incomplete"))?;
    images::download::admit_in_cell(&Caller::of(request.extensions())?, &image)?;
    send(app, cell, &format!("/v1/images/{}/data{query}", image.id), request).await
}

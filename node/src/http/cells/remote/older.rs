//! The checks that a cell before cluster version 9 may lack. The top makes them before it relays a request.

use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderValue, header};
use axum::response::Response;
use holm_api::{Image, RestoreTrash};
use holm_model::access::AccessRole;
use holm_model::cell::Cell;

use super::{away, json_of, lookup, send};
use crate::app::Shared;
use crate::http::cells::caller::too_old;
use crate::http::cells::relay::edited;
use crate::http::server::Change;
use crate::ops::{Caller, Result, images, trash};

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
        ("POST", ["trash", _, "restore"]) if caller.role == AccessRole::Support => {
            let request = checked_restore(app, cell, request).await?;
            send(app, cell, &target, request).await
        }
        ("GET" | "HEAD", ["images", image, "data"]) => download(app, cell, image, query, request).await,
        _ => send(app, cell, &target, request).await,
    }
}

/// Turns a restore that the role support may make into an operator's request, with exactly the body that was checked.
async fn checked_restore(app: &Shared, cell: &Cell, request: Request) -> Result<Request> {
    let (mut parts, body) = request.into_parts();
    let copy = Request::from_parts(parts.clone(), body);
    let Change { body, intent } = Change::<RestoreTrash>::from_request(copy, app).await?;
    trash::check_restore_options(&intent.caller, &body)?;
    // Only the cell knows whether this would discard the item's snapshots.
    if body.name.is_some() {
        return Err(too_old(cell, "a restore under another name"));
    }
    let bytes = serde_json::to_vec(&body).expect("request types are plain data");
    parts.headers.insert(header::CONTENT_LENGTH, HeaderValue::from(bytes.len()));
    parts.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    parts.extensions.insert(Caller { role: AccessRole::Operator, ..intent.caller });
    Ok(Request::from_parts(parts, Body::from(bytes)))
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

//! `POST /v1/images`: imports the file in the body, or one that was uploaded in parts (`uploads.rs`).

use std::collections::BTreeMap;

use axum::body::Body;
use axum::extract::{FromRequestParts, Request, State};
use axum::http::{HeaderMap, StatusCode, header, request};
use holm_api::{Code, CreateImageQuery, Image, header as holm};
use holm_macros::documented;
use holm_model::reply::{Kind, Outcome};
use holm_node_base::app::{App, Shared};
use holm_node_ops::images::import::{self, NewImage, Prepared};
use holm_node_ops::{Failure, Intent, Result};
use holm_node_server::extract::{byte_stream, drain};
use holm_node_server::{Answer, Repeated, Route, WriteHeaders, route};

use super::convert;

const WARNINGS_LOST: &str = "the request was repeated, so the warnings that name the VM's omitted items are lost. To see them, \
     delete the image and import it again";

pub fn routes() -> Vec<Route> {
    vec![route!(create, Operator, Project, AllCells, Relayed => "Import {image}", AtOnce)]
}

/// Import an image.
///
/// The body is the file. A disk can be raw, qcow2, vmdk, vdi, vhd, vhdx or ova, and it can be compressed or in an
/// archive.
#[documented(post, path = "/v1/images", tag = "images",
    params(CreateImageQuery, WriteHeaders,
        ("property" = Option<Vec<String>>, Query, description = "KEY=VALUE, once for each property"),
        ("Holm-Sha256" = Option<String>, Header, description = "The expected SHA-256 of the file, in hex")),
    request_body(content = Option<Vec<u8>>, content_type = "application/octet-stream"),
    responses((status = 201, body = Image)))]
async fn create(
    State(app): State<Shared>,
    query: Result<ImportQuery>,
    request: Request,
) -> Result<Answer<Image>> {
    let (parts, body) = request.into_parts();
    let (accepted, mut warnings) = match prepare(&app, &parts, query).await {
        Ok(Prepared::New(import)) => import.run(app, byte_stream(body)).await?,
        Ok(Prepared::Repeated(accepted)) => {
            skip(&parts, body).await;
            (accepted, Vec::new())
        }
        Err(failure) => {
            skip(&parts, body).await;
            return Err(failure);
        }
    };
    let Outcome::Image(id) = accepted.done.outcome else { return Err(Failure::unexpected(&accepted)) };
    let state = &accepted.published.state;
    let image = state.images.get(&id).ok_or_else(|| Failure::gone(Kind::Image, &accepted))?;
    holm_node_base::audit::notes::name(Kind::Image, &image.name);
    let image = convert::image(state, image);
    let next_steps = holm_api::image::next_steps(&image);
    if accepted.duplicate && warnings.is_empty() && !next_steps.is_empty() {
        warnings.push(WARNINGS_LOST.to_owned());
    }
    let image = Image { warnings, next_steps, ..image };
    let (location, revision) = (format!("/v1/images/{}", image.id), image.revision);
    Ok(Answer::accepted(StatusCode::CREATED, &accepted, image).location(location).etag(revision))
}

async fn prepare(app: &App, parts: &request::Parts, query: Result<ImportQuery>) -> Result<Prepared> {
    let ImportQuery { query, properties } = query?;
    let sha256 = announced_sha256(&parts.headers)?;
    let intent = Intent::of(parts, sha256.as_deref().unwrap_or_default().as_bytes())?;
    import::prepare(app, intent, NewImage { query, properties, sha256, queued: None, is_declared_raw: false })
        .await
}

/// Reads a body that is not needed, so that the client receives the response instead of a connection reset. A client that sent
/// `Expect` sends no body unless it is read.
async fn skip(parts: &request::Parts, body: Body) {
    if !parts.headers.contains_key(header::EXPECT) {
        drain(body).await;
    }
}

/// The query of an import; only `property` may be repeated.
struct ImportQuery {
    query: CreateImageQuery,
    properties: BTreeMap<String, String>,
}

impl<S: Send + Sync> FromRequestParts<S> for ImportQuery {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut request::Parts, _: &S) -> Result<Self> {
        let repeated = Repeated::split(&parts.uri, &["property"])?;
        let query = repeated.others()?;
        let mut properties = BTreeMap::new();
        for (_, property) in repeated.given {
            let bad = |why: &str| Failure::invalid_query("property", format!("{property:?} {why}"));
            let (key, value) = property.split_once('=').ok_or_else(|| bad("is not in the form KEY=VALUE"))?;
            if properties.insert(key.to_owned(), value.to_owned()).is_some() {
                return Err(bad("repeats the key of an earlier property"));
            }
        }
        Ok(Self { query, properties })
    }
}

fn announced_sha256(headers: &HeaderMap) -> Result<Option<String>> {
    let Some(value) = headers.get(holm::SHA256) else { return Ok(None) };
    let digest = value.to_str().unwrap_or_default().to_ascii_lowercase();
    if digest.len() == 64 && digest.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        Ok(Some(digest))
    } else {
        Err(Failure::new(Code::InvalidHeader, "`Holm-Sha256` must be 64 hex digits").field("Holm-Sha256"))
    }
}

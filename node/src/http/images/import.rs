//! `POST /v1/images`: imports the file in the body, or one that was uploaded in parts (`uploads.rs`).

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::extract::{FromRequestParts, Request, State};
use axum::http::{HeaderMap, StatusCode, header, request};
use futures::StreamExt;
use holm_api::{Code, CreateImageQuery, Image, header as holm};
use holm_model::reply::{Kind, Outcome};
use holm_model::{Command, ImageId, Reason, State as Model, command, image, limits};
use holm_vmm::image_store::{self, Upload, UploadLock, VerifiedUpload};
use uuid::Uuid;

use super::convert;
use super::inspect::{Inspected, inspect};
use crate::app::{App, Shared, chain};
use crate::http::server::extract::drain;
use crate::http::server::{Answer, Repeated, Route, WriteHeaders, route};
use crate::ops::{Accepted, Basis, Failure, Intent, READ_TIMEOUT, Result, checked_name, perform};

/// An upload without new bytes for this long has failed.
const UPLOAD_IDLE: Duration = Duration::from_secs(60);

pub fn routes() -> Vec<Route> {
    vec![route!(create, Operator, Project)]
}

/// Import an image: the body is the file. Disks may be raw, qcow2, vmdk, vdi, vhd, vhdx or ova, and packed.
#[utoipa::path(post, path = "/v1/images", tag = "images",
    params(CreateImageQuery, WriteHeaders,
        ("property" = Option<Vec<String>>, Query, description = "KEY=VALUE, once for each property"),
        ("Holm-Sha256" = Option<String>, Header, description = "What the bytes must hash to, in hex")),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 201, body = Image)))]
async fn create(
    State(app): State<Shared>,
    query: Result<ImportQuery>,
    request: Request,
) -> Result<Answer<Image>> {
    let (parts, body) = request.into_parts();
    let waits = parts.headers.contains_key(header::EXPECT);
    // Take the turn first: a repeated request waits here until the first one is done, and then gets its answer.
    let turn = match query.as_ref().ok().and_then(|query| query.query.upload) {
        Some(upload) => app.images.resume(&upload.to_string()).await,
        None => None,
    };
    let admitted = match query {
        Ok(query) => admit(&app, &parts, query).await,
        Err(failure) => Err(failure),
    };
    let (accepted, warnings) = match admitted {
        Ok(Admitted::New(import)) => {
            let source = match import.query.upload {
                Some(_) => Source::Sent(turn),
                None => Source::Body(body),
            };
            // The import goes on when the client disconnects: it asks again with the same key.
            let importing = tokio::spawn(import_from(app.clone(), *import, source));
            importing.await.map_err(|error| Failure::new(Code::Internal, error.to_string()))??
        }
        refused => {
            // Read the body to its end, so that the client gets the answer and not a broken connection. A client that
            // waits to be asked for the bytes is not asked.
            if !waits {
                drain(body).await;
            }
            match refused? {
                Admitted::Before(accepted) => (accepted, Vec::new()),
                Admitted::New(_) => unreachable!("matched above"),
            }
        }
    };
    let Outcome::Image(id) = accepted.done.outcome else { return Err(Failure::unexpected(&accepted)) };
    let state = &accepted.published.state;
    let image = state.images.get(&id).ok_or_else(|| Failure::gone(Kind::Image, &accepted))?;
    let image = Image { warnings, ..convert::image(state, image) };
    let (location, revision) = (format!("/v1/images/{}", image.id), image.revision);
    Ok(Answer::accepted(StatusCode::CREATED, &accepted, image).location(location).etag(revision))
}

/// An import whose headers and query were checked.
struct Import {
    query: CreateImageQuery,
    sha256: Option<String>,
    properties: BTreeMap<String, String>,
    intent: Intent,
}

/// The source of the file.
enum Source {
    Body(Body),
    /// A file that was uploaded in parts; none if this node does not have it.
    Sent(Option<UploadLock>),
}

/// The query of an import; only `property` may be repeated.
pub(super) struct ImportQuery {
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
            let bad =
                |why: &str| Failure::new(Code::InvalidQuery, format!("{property:?} {why}")).field("property");
            let (key, value) = property.split_once('=').ok_or_else(|| bad("is not KEY=VALUE"))?;
            if properties.insert(key.to_owned(), value.to_owned()).is_some() {
                return Err(bad("repeats the key of an earlier property"));
            }
        }
        Ok(Self { query, properties })
    }
}

enum Admitted {
    New(Box<Import>),
    /// An earlier request with the same key made the import.
    Before(Accepted),
}

async fn admit(app: &App, parts: &request::Parts, query: ImportQuery) -> Result<Admitted> {
    let ImportQuery { query, properties } = query;
    checked_name(&query.name)?;
    limits::map("property", &properties)?;
    let sha256 = announced_sha256(&parts.headers)?;
    let canonical = sha256.as_deref().unwrap_or_default();
    let intent = Intent::of(parts, canonical.as_bytes())?;
    intent.refuse_if_match()?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    intent.refuse_seen_ahead(&published.state)?;
    if let Some(done) = intent.answered(&published.state)? {
        return Ok(Admitted::Before(Accepted { done, duplicate: true, published }));
    }
    let state = &published.state;
    let same_name = state.find_image(intent.project.known(state)?, &query.name);
    let is_other = |image: &image::Image| sha256.as_ref().is_some_and(|sha256| *sha256 != image.sha256);
    if same_name.is_some_and(|image| is_held(state, image) || is_other(image)) {
        return Err(Reason::NameTaken { kind: Kind::Image, name: query.name }.into());
    }
    Ok(Admitted::New(Box::new(Import { query, sha256, properties, intent })))
}

/// Whether a node that is up has the image's bytes. After a restore none has, and an import of the same file brings them back.
fn is_held(state: &Model, image: &image::Image) -> bool {
    image.holders.iter().any(|holder| state.nodes.get(holder).is_some_and(|node| node.up))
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

/// Makes the record, and returns it with the reasons why VMs may not boot from it. An upload in parts is used up, even
/// if the import fails.
async fn import_from(app: Shared, import: Import, source: Source) -> Result<(Accepted, Vec<String>)> {
    let imported = import_once(&app, &import, source).await;
    if let Some(upload) = import.query.upload {
        app.images.abandon(&upload.to_string());
    }
    imported
}

async fn import_once(app: &App, import: &Import, source: Source) -> Result<(Accepted, Vec<String>)> {
    let (upload, _turn) = match source {
        Source::Body(body) => (receive(app, body).await?, None),
        Source::Sent(turn) => {
            let mut turn = turn.ok_or_else(|| not_sent(import))?;
            (turn.take().ok_or_else(|| not_sent(import))?, Some(turn))
        }
    };
    let verified = upload.verify(import.sha256.as_deref()).map_err(store_failure)?;
    // Keep the bytes: an image with the same ones may be deleted meanwhile.
    let _import = app.imports.begin(&verified.stored().sha256);
    let inspected = inspect(app, &import.query, verified).await?;
    let Inspected { verified, kind, disk, properties, warnings } = inspected;
    let stored = VerifiedUpload::store(verified).await.map_err(store_failure)?;
    // Properties from the request override those found in the file.
    let properties: BTreeMap<_, _> = properties.into_iter().chain(import.properties.clone()).collect();
    let id = ImageId(Uuid::now_v7());
    let node = app.raft.node_id();
    let accepted = perform(&app.raft, &import.intent, Basis::Local, |state| {
        let same_name = state.find_image(import.intent.project.known(state)?, &import.query.name);
        if let Some(lost) = same_name.filter(|image| image.sha256 == stored.sha256 && !is_held(state, image))
        {
            return Ok(Command::ReportImage(command::ReportImage { node, image: lost.id, held: true }));
        }
        Ok(Command::CreateImage(command::CreateImage {
            id,
            name: import.query.name.clone(),
            kind,
            size_bytes: stored.size_bytes,
            sha256: stored.sha256.clone(),
            holder: node,
            properties: properties.clone(),
            disk: disk.clone(),
        }))
    });
    Ok((accepted.await?, warnings))
}

fn not_sent(import: &Import) -> Failure {
    let id = import.query.upload.unwrap_or_default();
    Failure::new(Code::UnknownReference, format!("this node has no upload {id}"))
        .field("upload")
        .hint("send the file again, to the same node")
}

/// Streams the body into the image store. An incomplete upload is removed.
async fn receive(app: &App, body: Body) -> Result<Upload> {
    let mut upload = app.images.begin().await.map_err(store_failure)?;
    match fill(&mut upload, body.into_data_stream(), std::future::pending()).await {
        Ok(()) => Ok(upload),
        Err(Cut::Link(why)) => {
            let failure = Failure::new(Code::TruncatedUpload, format!("{why}; nothing was stored"));
            Err(failure.field("body").hint("upload it again"))
        }
        Err(Cut::Store(failure)) => Err(failure),
    }
}

/// Why an upload did not receive the whole body.
pub(super) enum Cut {
    Link(String),
    Store(Failure),
}

/// Writes `body` to `upload`, until the body ends or `over` completes.
pub(super) async fn fill(
    upload: &mut Upload,
    mut body: BodyDataStream,
    over: impl Future<Output = ()>,
) -> std::result::Result<(), Cut> {
    let mut over = std::pin::pin!(over);
    loop {
        let chunk = tokio::select! {
            biased;
            () = &mut over => return Err(Cut::Link("another request has taken over the upload".to_owned())),
            chunk = tokio::time::timeout(UPLOAD_IDLE, body.next()) => chunk,
        };
        match chunk {
            Ok(Some(Ok(bytes))) => {
                if let Err(error) = upload.write(bytes).await {
                    drain(Body::from_stream(body)).await;
                    return Err(Cut::Store(store_failure(error)));
                }
            }
            Ok(Some(Err(error))) => return Err(Cut::Link(format!("the upload ended early: {error}"))),
            Ok(None) => return Ok(()),
            Err(_) => return Err(Cut::Link(format!("no bytes came for {} s", UPLOAD_IDLE.as_secs()))),
        }
    }
}

pub(super) fn store_failure(error: image_store::Error) -> Failure {
    use image_store::Error;
    let new = |code| Failure::new(code, chain(&error));
    match error {
        Error::WrongChecksum { .. } => new(Code::ChecksumMismatch).field("Holm-Sha256"),
        Error::Empty => new(Code::InvalidField).field("body"),
        Error::NoSpace(_) => new(Code::StorageFull),
        _ => new(Code::Internal),
    }
}

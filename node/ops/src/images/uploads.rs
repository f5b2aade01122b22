//! Receives the file of an image, in as many parts as the connection needs. The client chooses the id of an upload,
//! and sends all parts to one node.

use std::time::Duration;

use futures::StreamExt;
use holm_api::Code;
use holm_model::access::AccessRole;
use holm_node_base::app::{App, chain};
use holm_vmm::image_store::{self, Upload, UploadLock};
use uuid::Uuid;

use crate::{ByteStream, Caller, Failure, Result, discard, run_detached};

/// An upload without new bytes for this long has failed.
const UPLOAD_IDLE: Duration = Duration::from_secs(60);

/// Appends a part at `offset`, and returns the progress. The first part begins the upload.
pub async fn append(
    app: &App,
    caller: &Caller,
    id: Uuid,
    offset: u64,
    part: ByteStream,
) -> Result<holm_api::Upload> {
    caller.require(AccessRole::Operator, "an upload")?;
    let id = id.to_string();
    let mut turn = app.images.begin_or_resume(&id).await.map_err(store_failure)?;
    let received = progress(&mut turn, &id)?.received_bytes;
    if received != offset {
        drop(turn);
        discard(part).await;
        let why = format!("offset: must be {received}, the number of bytes received so far, not {offset}");
        return Err(Failure::new(Code::RangeNotSatisfiable, why).field("offset"));
    }
    let store = app.images.clone();
    // The bytes that arrived are kept even if the connection ends.
    run_detached(async move {
        let over = turn.over();
        let upload = turn.upload().ok_or_else(|| unknown(&id))?;
        match fill(upload, part, over).await {
            Ok(()) => progress(&mut turn, &id),
            Err(Interruption::Link(why)) => Err(Failure::new(Code::TruncatedUpload, why)
                .hint("request the progress of the upload, and resume from there")),
            Err(Interruption::Store(failure)) => {
                store.abandon(&id);
                Err(failure)
            }
        }
    })
    .await
}

/// Returns the progress of an upload.
pub async fn show(app: &App, id: Uuid) -> Result<holm_api::Upload> {
    let id = id.to_string();
    let mut turn = app.images.resume(&id).await.ok_or_else(|| unknown(&id))?;
    progress(&mut turn, &id)
}

pub fn cancel(app: &App, caller: &Caller, id: Uuid) -> Result<()> {
    caller.require(AccessRole::Operator, "an upload")?;
    app.images.abandon(&id.to_string());
    Ok(())
}

fn progress(turn: &mut UploadLock, id: &str) -> Result<holm_api::Upload> {
    let received_bytes = turn.upload().and_then(|upload| upload.received_bytes());
    received_bytes.map(|received_bytes| holm_api::Upload { received_bytes }).ok_or_else(|| unknown(id))
}

fn unknown(id: &str) -> Failure {
    Failure::new(Code::NotFound, format!("this node has no upload {id}"))
        .hint("send the file from its beginning")
}

/// Why an upload did not receive the whole body.
pub(super) enum Interruption {
    Link(String),
    Store(Failure),
}

/// Writes `body` to `upload`, until the body ends or `over` completes.
pub(super) async fn fill(
    upload: &mut Upload,
    mut body: ByteStream,
    over: impl Future<Output = ()>,
) -> std::result::Result<(), Interruption> {
    let mut over = std::pin::pin!(over);
    loop {
        let chunk = tokio::select! {
            biased;
            () = &mut over => return Err(Interruption::Link("another request has taken over the upload".to_owned())),
            chunk = tokio::time::timeout(UPLOAD_IDLE, body.next()) => chunk,
        };
        match chunk {
            Ok(Some(Ok(bytes))) => {
                if let Err(error) = upload.write(bytes).await {
                    discard(body).await;
                    return Err(Interruption::Store(store_failure(error)));
                }
            }
            Ok(Some(Err(error))) => {
                return Err(Interruption::Link(format!("the upload ended early: {error}")));
            }
            Ok(None) => return Ok(()),
            Err(_) => {
                return Err(Interruption::Link(format!("no data arrived for {} s", UPLOAD_IDLE.as_secs())));
            }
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

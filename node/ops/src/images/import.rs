//! Imports an image. The file is streamed to the disk of this node, and verified and inspected there. It becomes a
//! record only when it is complete, and the other nodes then copy it.

use std::collections::BTreeMap;

use holm_api::image::ARCHIVE_SHA256;
use holm_api::{Code, CreateImageQuery};
use holm_model::access::AccessRole;
use holm_model::reply::Kind;
use holm_model::version::Feature;
use holm_model::{Command, ImageId, Reason, command, image, limits};
use holm_node_base::app::{App, Shared};
use holm_vmm::disk_image::Appliance;
use holm_vmm::image_store::{Upload, UploadLock, VerifiedUpload};
use uuid::Uuid;

use super::inspect::{Inspected, Inspection, inspect};
use super::uploads::{Interruption, fill, store_failure};
use super::{appliance, release};
use crate::{
    Accepted, Basis, ByteStream, Failure, Intent, READ_TIMEOUT, Result, checked_name, perform, run_detached,
};

/// The description of a new image.
pub struct NewImage {
    pub query: CreateImageQuery,
    pub properties: BTreeMap<String, String>,
    /// The SHA-256 that the file must have, in lower-case hex.
    pub sha256: Option<String>,
    /// The queued image that must get the file. With none, a queued image of the same name gets it if there is one.
    pub queued: Option<ImageId>,
    /// Whether the user has stated that the file is a raw disk. `query.kind` is that for every disk.
    pub is_declared_raw: bool,
}

/// The result of [`prepare`].
pub enum Prepared {
    New(Box<Import>),
    /// An earlier request with the same key made the import, so the file is not needed.
    Repeated(Accepted),
}

/// A validated import that waits for its file.
pub struct Import {
    query: CreateImageQuery,
    sha256: Option<String>,
    properties: BTreeMap<String, String>,
    intent: Intent,
    /// The file that was uploaded in parts, if the request names one and this node has it.
    turn: Option<UploadLock>,
    queued: Option<ImageId>,
    is_declared_raw: bool,
    /// The id of the image, unless a queued or lost image gets the file.
    pub id: ImageId,
}

/// Validates an import before its file is received.
pub async fn prepare(app: &App, intent: Intent, image: NewImage) -> Result<Prepared> {
    intent.require(AccessRole::Operator)?;
    let NewImage { query, properties, sha256, queued, is_declared_raw } = image;
    checked_name(&query.name)?;
    limits::properties("property", &properties)?;
    super::sharing::check_request(&intent.caller, properties.get(image::SHARED))?;
    // A repeated request waits here until the first one is done, and then gets its result.
    let turn = match query.upload {
        Some(upload) => app.images.resume(&upload.to_string()).await,
        None => None,
    };
    intent.refuse_if_match()?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    intent.refuse_seen_ahead(&published.state)?;
    if let Some(done) = intent.answered(&published.state)? {
        return Ok(Prepared::Repeated(Accepted { done, duplicate: true, published }));
    }
    let state = &published.state;
    let same_name = state.find_image(intent.project.known(state)?, &query.name);
    let is_other = |image: &image::Image| sha256.as_ref().is_some_and(|sha256| *sha256 != image.sha256);
    if same_name.is_some_and(|image| state.holds_image(image) || is_other(image)) {
        return Err(Reason::NameTaken { kind: Kind::Image, name: query.name }.into());
    }
    let queued = queued.or(state.find_queued_image(intent.project.name(), &query.name).map(|image| image.id));
    let id = ImageId(Uuid::now_v7());
    Ok(Prepared::New(Box::new(Import {
        query,
        sha256,
        properties,
        intent,
        turn,
        queued,
        is_declared_raw,
        id,
    })))
}

/// Imports a file that this node reads itself.
pub async fn from_stream(
    app: &Shared,
    intent: Intent,
    image: NewImage,
    file: ByteStream,
) -> Result<(Accepted, Vec<String>)> {
    match prepare(app, intent, image).await? {
        Prepared::New(import) => import.run(app.clone(), file).await,
        Prepared::Repeated(accepted) => Ok((accepted, Vec::new())),
    }
}

impl Import {
    /// Stores the file and creates the record. Also returns the reasons why VMs may not boot from the image.
    ///
    /// The import continues if the client disconnects, because the client repeats the request with the same key. An upload in
    /// parts is used instead of `file`, and is removed even if the import fails.
    pub async fn run(mut self, app: Shared, file: ByteStream) -> Result<(Accepted, Vec<String>)> {
        run_detached(async move {
            let turn = self.turn.take();
            let imported = store(&app, &self, turn, file).await;
            if let Some(upload) = self.query.upload {
                app.images.abandon(&upload.to_string());
            }
            imported
        })
        .await
    }
}

async fn store(
    app: &App,
    import: &Import,
    turn: Option<UploadLock>,
    file: ByteStream,
) -> Result<(Accepted, Vec<String>)> {
    let (upload, _turn) = match import.query.upload {
        None => (receive(app, file).await?, None),
        Some(_) => {
            let mut turn = turn.ok_or_else(|| not_sent(import))?;
            (turn.take().ok_or_else(|| not_sent(import))?, Some(turn))
        }
    };
    let verified = upload.verify(import.sha256.as_deref()).map_err(store_failure)?;
    // Keep the bytes: an image with the same ones may be deleted meanwhile.
    let _import = app.imports.begin(&verified.stored().sha256);
    let (name, intent) = (&import.query.name, &import.intent);
    let sha256 = verified.stored().sha256.clone();
    let inspection = match import.properties.get(image::RELEASE_SIGNATURE) {
        Some(signature) => release::inspect(app, verified, signature.clone()).await?,
        None => inspect(app, &import.query, verified, import.is_declared_raw).await?,
    };
    let mut inspected = match inspection {
        Inspection::Image(inspected) => *inspected,
        // A restore brings back only the image, whose properties describe the VM already.
        Inspection::Appliance { first: Some(only), .. } if import.properties.contains_key(ARCHIVE_SHA256) => {
            *only
        }
        Inspection::Appliance { found, first } => {
            let mut first = store_further_disks(app, import, *found, first).await?;
            first.properties.insert(ARCHIVE_SHA256.to_owned(), sha256);
            first
        }
    };
    // Properties from the request override those of a queued image, which override those found in the file.
    if let Some(queued) = import.queued.and_then(|id| app.raft.state().state.queued_images.get(&id).cloned())
    {
        inspected.properties.retain(|key, _| !queued.properties.contains_key(key));
    }
    inspected.properties.extend(import.properties.clone());
    let warnings = std::mem::take(&mut inspected.warnings);
    Ok((record(app, intent, name, import.queued, import.id, inspected).await?, warnings))
}

/// Makes images of all disks of an archive except the first, which it returns. The first image therefore exists only if all do, and a
/// repeated import keeps the images that an interrupted one made.
async fn store_further_disks(
    app: &App,
    import: &Import,
    found: Appliance,
    first: Option<Box<Inspected>>,
) -> Result<Inspected> {
    let split = appliance::split(app, &import.intent.project, &import.query, found, first).await?;
    for (name, disk) in split.further {
        record(app, &import.intent.once_more(&name), &name, None, ImageId(Uuid::now_v7()), disk).await?;
    }
    Ok(split.first)
}

/// Stores an inspected file, and creates its record.
async fn record(
    app: &App,
    intent: &Intent,
    name: &str,
    queued: Option<ImageId>,
    new_id: ImageId,
    inspected: Inspected,
) -> Result<Accepted> {
    let Inspected { verified, kind, disk, properties, .. } = inspected;
    let _import = app.imports.begin(&verified.stored().sha256);
    let stored = VerifiedUpload::store(verified).await.map_err(store_failure)?;
    let id = queued.unwrap_or(new_id);
    let create = if queued.is_some() { Command::FillImage } else { Command::CreateImage };
    let node = app.raft.node_id();
    perform(&app.raft, intent, Basis::Local, |state| {
        let same_name = state.find_image(intent.project.known(state)?, name);
        let image = command::CreateImage {
            id,
            name: name.to_owned(),
            kind,
            size_bytes: stored.size_bytes,
            sha256: stored.sha256.clone(),
            holder: node,
            properties: properties.clone(),
            disk: disk.clone(),
        };
        Ok(match same_name.filter(|it| it.sha256 == stored.sha256 && !state.holds_image(it)) {
            Some(lost) if lost.is_placeholder() && !state.supports(Feature::Placeholders) => {
                return Err(Failure::new(
                    Code::WrongState,
                    format!("image `{name}` can get its file only after the upgrade"),
                )
                .hint("upgrade all nodes, and run `holm cluster upgrade`"));
            }
            Some(lost) if lost.is_placeholder() => {
                Command::FillImage(command::CreateImage { id: lost.id, ..image })
            }
            Some(lost) => Command::ReportImage(command::ReportImage { node, image: lost.id, held: true }),
            None => create(image),
        })
    })
    .await
}

fn not_sent(import: &Import) -> Failure {
    let id = import.query.upload.unwrap_or_default();
    Failure::new(Code::UnknownReference, format!("this node has no upload {id}"))
        .field("upload")
        .hint("send the file again, to the same node")
}

/// Streams the file into the image store. An incomplete upload is removed.
async fn receive(app: &App, file: ByteStream) -> Result<Upload> {
    let mut upload = app.images.begin().await.map_err(store_failure)?;
    match fill(&mut upload, file, std::future::pending()).await {
        Ok(()) => Ok(upload),
        Err(Interruption::Link(why)) => {
            let failure = Failure::new(Code::TruncatedUpload, format!("{why}. The image was not stored"));
            Err(failure.field("body").hint("upload the file again"))
        }
        Err(Interruption::Store(failure)) => Err(failure),
    }
}

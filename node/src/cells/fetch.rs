//! Images that a cell fetches from its top, because a VM needs them. An interrupted transfer goes on where it stopped.

use holm_model::cell::Top;
use holm_model::command::{CreateImage, UpdateImage};
use holm_model::{Actor, Command, Proposal, Reply};
use holm_wording::Worded;

use super::exchange::{ImageState, WantedImage};
use crate::app::Shared;
use crate::error_chain::chain;
use crate::peer::{Peer, open_image};

/// How long the record of a fetched image may take.
const RECORD_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

/// Says whether the cluster holds the image, and begins to fetch it if not. An image that it holds gets the top's properties.
///
/// # Errors
/// Why the last transfer failed. The next call begins another.
pub async fn ensure(app: &Shared, wanted: &WantedImage) -> Result<ImageState, String> {
    let state = &app.raft.state().state;
    let is_it = |image: &&holm_model::image::Image| {
        image.sha256 == wanted.sha256
            && image.is_usable_by(&wanted.project)
            && (image.id == wanted.id || image.properties == wanted.properties)
    };
    if let Some(image) = state.images.values().find(is_it) {
        if image.properties != wanted.properties {
            let removed = image.properties.keys().map(|key| (key.clone(), None));
            let set = wanted.properties.iter().map(|(key, value)| (key.clone(), Some(value.clone())));
            let update = UpdateImage {
                id: image.id,
                name: None,
                properties: removed.chain(set).collect(),
                expected: None,
            };
            propose(app, wanted, Command::UpdateImage(update)).await?;
        }
        return Ok(ImageState::Held(image.id));
    }
    let mut fetches = app.fetches.lock();
    match fetches.remove(&wanted.sha256) {
        Some(Ok(bytes)) => {
            fetches.insert(wanted.sha256.clone(), Ok(bytes));
            Ok(ImageState::Fetching(bytes))
        }
        Some(Err(why)) => Err(why),
        None => {
            let Some(top) = state.top.clone() else { return Err("this cluster is not a cell".to_owned()) };
            fetches.insert(wanted.sha256.clone(), Ok(0));
            let (app, wanted) = (app.clone(), wanted.clone());
            holm_vmm::task::spawn(async move {
                let fetched = fetch(&app, &top, &wanted).await;
                let mut fetches = app.fetches.lock();
                fetches.remove(&wanted.sha256);
                if let Err(why) = fetched {
                    tracing::warn!(image = wanted.name, why, "cannot fetch an image from the top");
                    fetches.insert(wanted.sha256, Err(why));
                }
            });
            Ok(ImageState::Fetching(0))
        }
    }
}

async fn fetch(app: &Shared, top: &Top, wanted: &WantedImage) -> Result<(), String> {
    // Keeps the bytes until their record is here.
    let _import = app.imports.begin(&wanted.sha256);
    let mut last = "the top has no nodes".to_owned();
    for address in &top.addresses {
        match fetch_from(app, top, address, wanted).await {
            Ok(()) => return record(app, wanted).await,
            Err(why) => last = format!("{address}: {why}"),
        }
    }
    Err(format!("image `{}` could not be fetched from the top: {last}", wanted.name))
}

async fn fetch_from(app: &Shared, top: &Top, address: &str, wanted: &WantedImage) -> Result<(), String> {
    let path = format!("/v1/images/{}/data?consistency=stale", wanted.id);
    let secret = String::from_utf8_lossy(top.secret.reveal());
    let peer = Peer::Top { address, fingerprint: top.fingerprint, secret: &secret };
    let open = |offset| open_image(peer, &path, offset);
    let progress = |bytes| drop(app.fetches.lock().insert(wanted.sha256.clone(), Ok(bytes)));
    let pulled = app.images.pull(&wanted.sha256, wanted.size_bytes, open, progress);
    pulled.await.map(drop).map_err(|error| chain(&error))
}

async fn record(app: &Shared, wanted: &WantedImage) -> Result<(), String> {
    let command = Command::CreateImage(CreateImage {
        id: wanted.id,
        name: wanted.name.clone(),
        kind: wanted.kind,
        size_bytes: wanted.size_bytes,
        sha256: wanted.sha256.clone(),
        holder: app.raft.node_id(),
        properties: wanted.properties.clone(),
        disk: wanted.disk.clone(),
    });
    propose(app, wanted, command).await
}

async fn propose(app: &Shared, wanted: &WantedImage, command: Command) -> Result<(), String> {
    let actor = Actor { name: "top".to_owned(), project: wanted.project.clone() };
    let proposal = Proposal { key: None, seen: app.raft.state().state.revision, actor, command };
    match app.raft.propose(proposal, RECORD_TIMEOUT).await {
        Ok(committed) => match committed.reply {
            Reply::Rejected(reason) => {
                Err(format!("cannot add the top's image `{}` to the cell: {}", wanted.name, reason.worded()))
            }
            Reply::Done(_) | Reply::Duplicate(_) => Ok(()),
        },
        Err(error) => Err(error.to_string()),
    }
}

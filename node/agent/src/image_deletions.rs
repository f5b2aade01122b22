//! Removes the bytes of deleted images at once, on every node: Holm advises users with a full disk to delete images.

use std::collections::BTreeSet;

use holm_model::State;
use holm_model::image::Image;
use holm_node_base::app::{App, Shared};
use holm_node_base::diagnostics::error_chain::chain;
use tokio_util::sync::CancellationToken;

/// Whether a record names these bytes.
pub fn is_named(state: &State, sha256: &str) -> bool {
    state.images.values().any(|image| image.sha256 == sha256)
}

/// Removes the bytes of a deleted image, unless another image has the same bytes or is being imported with them.
pub fn remove(app: &App, image: &Image) {
    // No import can begin until the bytes are gone.
    let importing = app.imports.counts();
    if importing.contains_key(&image.sha256) || is_named(&app.raft.state().state, &image.sha256) {
        return;
    }
    match app.images.remove(&image.sha256) {
        Ok(()) => {
            tracing::info!(image = %image.name, bytes = image.size_bytes, "removed the data of a deleted image")
        }
        Err(error) => {
            tracing::warn!(image = %image.name, error = %chain(&error), "cannot remove the data of a deleted image");
        }
    }
}

/// Removes the bytes of images that are deleted from now on, until cancelled. Images that were deleted while this node
/// was away are removed with the other bytes that no record names (`images`).
pub async fn run(app: Shared, stop: CancellationToken) {
    let mut states = app.raft.watch_part(|before, now| before.images.ptr_eq(&now.images));
    let mut before = states.borrow_and_update().state.images.clone();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            changed = states.changed() => if changed.is_err() { return },
        }
        let images = states.borrow_and_update().state.images.clone();
        let named: BTreeSet<&str> = images.values().map(|image| image.sha256.as_str()).collect();
        let deleted = before.values().filter(|image| !named.contains(image.sha256.as_str()));
        deleted.for_each(|image| remove(&app, image));
        before = images;
    }
}

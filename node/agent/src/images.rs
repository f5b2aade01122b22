//! Keeps the image store of this node in step with the image records. It copies the images that this node must hold and makes
//! their raw disks, evicts the others, and removes bytes that no record names. Images that a VM needs now go first, and VMs
//! that need the same image share one transfer.

mod damage;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use holm_api::restore::import_command;
use holm_model::command::{Command, FleetChange, ReportImage};
use holm_model::image::Image;
use holm_model::image_holders::{may_evict, needed_on};
use holm_model::{ImageId, NodeId, Reply, State};
use holm_node_base::app::Shared;
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_base::peer::{Peer, open_image};
use holm_node_base::tasks::{Attempt, Backoff, Retry, Setback};
use holm_vmm::disk_image::Refusal;
use holm_vmm::image_store::DiskError;
use parking_lot::Mutex;
use tokio::sync::Mutex as AsyncMutex;
use tokio_util::sync::CancellationToken;

use super::image_deletions::{self, is_named};

/// The store is compared with the records at least this often.
const PERIOD: Duration = Duration::from_secs(30);
/// Bytes that no record names may belong to an import whose record is on its way: they stay this long.
const ORPHAN_AGE: Duration = Duration::from_secs(600);
/// How long an upload whose connection was lost may be continued.
const INTERRUPTED_AGE: Duration = Duration::from_secs(3600);
/// An image that this node need not hold, and an unfinished transfer, stay for this long after their last use.
const UNUSED_AGE: Duration = Duration::from_secs(7 * 86_400);
/// How often a VM that waits for an image reports the progress of the transfer.
const PROGRESS_PERIOD: Duration = Duration::from_secs(2);

/// Why an image is not here.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("no reachable node has a copy of image `{name}`. Import the same file again with `{command}`")]
    NoHolder { name: String, command: String },
    #[error("image `{name}` was missing from a restored backup. Import the same file again with `{command}`")]
    Placeholder { name: String, command: String },
    #[error("image `{0}` was deleted")]
    Deleted(String),
    #[error("image `{name}` could not be fetched from {from}")]
    Transfer {
        name: String,
        from: String,
        #[source]
        source: holm_vmm::image_store::Error,
    },
    #[error("image `{name}` could not be converted to a disk")]
    Disk {
        name: String,
        #[source]
        source: DiskError,
    },
}

impl Error {
    /// Whether the error may pass by itself: node and image are fine, but no holder can be reached at present.
    pub fn is_transient(&self) -> bool {
        use holm_vmm::image_store::Error as Store;
        matches!(self, Self::NoHolder { .. } | Self::Transfer { source: Store::Transfer { .. }, .. })
    }
}

/// Copies images to this node.
#[derive(Clone)]
pub struct Images {
    app: Shared,
    /// One lock a digest, for one transfer at a time.
    transfers: Arc<Mutex<HashMap<String, Arc<AsyncMutex<()>>>>>,
    /// Number of bytes received so far, by digest.
    progress: Arc<Mutex<BTreeMap<String, u64>>>,
}

impl Images {
    /// Copies images to the node of `app`.
    pub fn new(app: Shared) -> Self {
        Self { app, transfers: Arc::default(), progress: Arc::default() }
    }

    /// The file that VMs of `image` boot from, if this node has it.
    pub fn stored(&self, image: &Image) -> Option<PathBuf> {
        self.app.images.bootable(&image.sha256, disk_digest(image)).filter(|_| !image.is_placeholder())
    }

    /// Returns the file that VMs of `image` boot from. If needed, copies the image's bytes from a holder, verifies them
    /// and makes the raw disk. `progress` is called now and then with the progress.
    ///
    /// # Errors
    /// When no holder could send the image, or its disk could not be made.
    pub async fn ensure<F: Future<Output = ()>>(
        &self,
        image: &Image,
        progress: impl Fn(String) -> F,
    ) -> Result<PathBuf, Error> {
        if let Some(path) = self.stored(image) {
            return Ok(path);
        }
        if image.is_placeholder() {
            let command = import_command(&image.name, &image.project);
            return Err(Error::Placeholder { name: image.name.clone(), command });
        }
        let mut transfer = Box::pin(self.transfer(image));
        loop {
            tokio::select! {
                done = &mut transfer => return done,
                () = self.deleted(image) => break,
                () = tokio::time::sleep(PROGRESS_PERIOD) => {
                    let here = self.progress.lock().get(&image.sha256).copied().unwrap_or(0);
                    progress(match self.app.images.contains(&image.sha256) {
                        true => format!("converting image {} to a disk", image.name),
                        false => format!("fetching image {}: {} %", image.name, here * 100 / image.size_bytes.max(1)),
                    }).await;
                }
            }
        }
        // Remove the partial bytes of the deleted image, after the transfer that writes them has ended.
        drop(transfer);
        self.transfers.lock().retain(|_, gate| Arc::strong_count(gate) > 1);
        image_deletions::remove(&self.app, image);
        Err(Error::Deleted(image.name.clone()))
    }

    /// Returns when no image has these bytes any more.
    async fn deleted(&self, image: &Image) {
        let mut states = self.app.raft.watch();
        let gone = states.wait_for(|published| !is_named(&published.state, &image.sha256)).await.is_ok();
        if !gone {
            std::future::pending().await
        }
    }

    async fn transfer(&self, image: &Image) -> Result<PathBuf, Error> {
        let gate = self.transfers.lock().entry(image.sha256.clone()).or_default().clone();
        let _one_at_a_time = gate.lock().await;
        let fetched = match self.app.images.contains(&image.sha256) {
            true => Ok(()),
            false => self.fetch_from_any_holder(image).await,
        };
        let result = match fetched {
            Ok(()) => self.make_bootable(image).await,
            Err(error) => Err(error),
        };
        self.progress.lock().remove(&image.sha256);
        // Remove the lock only when no task waits for it: with two locks, two tasks would write one file.
        self.transfers.lock().retain(|_, gate| Arc::strong_count(gate) > 1);
        result
    }

    async fn make_bootable(&self, image: &Image) -> Result<PathBuf, Error> {
        let (store, sha256) = (Arc::clone(&self.app.images), image.sha256.clone());
        let digest = disk_digest(image).map(str::to_owned);
        let made =
            holm_vmm::task::spawn_blocking(move || store.make_bootable(&sha256, digest.as_deref())).await;
        made.unwrap_or_else(|_| Err(Refusal::Defect.into())).map_err(|source| {
            let error = Error::Disk { name: image.name.clone(), source };
            tracing::warn!(image = %image.name, error = %chain(&error), "cannot convert an image to a disk");
            error
        })
    }

    async fn fetch_from_any_holder(&self, image: &Image) -> Result<(), Error> {
        let command = import_command(&image.name, &image.project);
        let mut last = Error::NoHolder { name: image.name.clone(), command };
        for (holder, address) in holders(&self.app.raft.state().state, image, self.app.raft.node_id()) {
            match self.fetch_from(image, holder, &address).await {
                Ok(()) => {
                    tracing::info!(image = %image.name, from = %holder, bytes = image.size_bytes, "image fetched");
                    return Ok(());
                }
                Err(error) => {
                    tracing::warn!(image = %image.name, from = %holder, error = %chain(&error), "cannot fetch an image");
                    last = error;
                }
            }
        }
        Err(last)
    }

    async fn fetch_from(&self, image: &Image, holder: NodeId, address: &str) -> Result<(), Error> {
        let path = format!("/v1/images/{}/data?consistency=stale", image.id);
        let peer = Peer::Member { trust: self.app.raft.trust(), node: holder, address };
        let pulled = self
            .app
            .images
            .pull(
                &image.sha256,
                image.size_bytes,
                |offset| open_image(peer, &path, offset),
                |bytes| {
                    self.progress.lock().insert(image.sha256.clone(), bytes);
                },
            )
            .await;
        let failed = |source| Error::Transfer { name: image.name.clone(), from: address.to_owned(), source };
        pulled.map(|_| ()).map_err(failed)
    }
}

/// The digest of the raw disk that VMs boot from, if it is not the upload itself.
fn disk_digest(image: &Image) -> Option<&str> {
    image.disk.as_ref().map(|disk| disk.sha256.as_str())
}

/// Addresses of the nodes that hold the image, the ones that are up first.
fn holders(state: &State, image: &Image, me: NodeId) -> Vec<(NodeId, String)> {
    let mut holders: Vec<_> = image
        .holders
        .iter()
        .filter(|holder| **holder != me)
        .filter_map(|holder| state.nodes.get(holder))
        .collect();
    holders.sort_by_key(|node| !node.up);
    holders.into_iter().map(|node| (node.id, node.api_addr.clone())).collect()
}

/// Compares the store with the records, until cancelled.
pub async fn run(images: Images, stop: CancellationToken) {
    let mut state = images.app.raft.watch_part(|before, now| before.images.ptr_eq(&now.images));
    let mut seen: BTreeSet<ImageId> = BTreeSet::new();
    let mut period = tokio::time::interval(PERIOD);
    let mut retry = Retry::new(&images.app.tasks, "the copying of images".to_owned(), Backoff::STANDARD);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = period.tick() => seen.clear(),
            changed = state.changed() => if changed.is_err() { return },
        }
        let current = state.borrow_and_update().clone();
        let ids: BTreeSet<ImageId> = current.state.images.keys().copied().collect();
        if ids.is_empty() {
            retry.record(Ok(()));
        }
        if ids == seen {
            continue;
        }
        retry.record(compare(&images, &current.state, &stop).await);
        // Images that no holder could send are tried again with the period, not with every change of the state.
        seen = ids;
    }
}

async fn compare(images: &Images, state: &State, stop: &CancellationToken) -> Attempt {
    let mut attempt = Ok(());
    let me = images.app.raft.node_id();
    let needed = needed_on(state, me);
    for image in state.images.values() {
        if stop.is_cancelled() {
            return attempt;
        }
        let here = match needed.contains(&image.id) {
            true => match images.ensure(image, |_| async {}).await {
                Err(Error::Deleted(_)) => continue,
                Err(error @ (Error::Disk { .. } | Error::Transfer { .. })) if !error.is_transient() => {
                    attempt = Err(Setback::Failed(chain(&error)));
                    false
                }
                ensured => ensured.is_ok(),
            },
            false => images.app.images.contains(&image.sha256) && !image.is_placeholder(),
        };
        if here != image.holders.contains(&me) {
            let command = Command::ReportImage(ReportImage { node: me, image: image.id, held: here });
            propose(&images.app.raft, command).await;
        }
    }
    images.app.images.abandon_older_than(INTERRUPTED_AGE);
    images.app.images.remove_partials_older_than(UNUSED_AGE);
    evict(images).await;
    drop_orphans(images);
    attempt
}

/// Gives up the copies that this node does not need. The log accepts each loss first, so two nodes never drop the last copies.
async fn evict(images: &Images) {
    let (app, me) = (&images.app, images.app.raft.node_id());
    let published = app.raft.state();
    let (state, needed) = (&published.state, needed_on(&published.state, me));
    let is_urgent = state.nodes.get(&me).is_some_and(|node| node.witness) || app.images.is_short_of_space();
    for stored in app.images.list().into_iter().filter(|_| app.caught_up()) {
        let named: Vec<&Image> =
            state.images.values().filter(|image| image.sha256 == stored.sha256).collect();
        if named.iter().any(|image| needed.contains(&image.id)) {
            if stored.age > UNUSED_AGE / 7 {
                app.images.touch(&stored.sha256);
            }
            continue;
        }
        let mut is_released = !named.is_empty()
            && (is_urgent || stored.age >= UNUSED_AGE)
            && named.iter().all(|image| may_evict(state, image, me));
        for image in &named {
            let command =
                Command::ChangeFleet(Box::new(FleetChange::EvictImage { image: image.id, node: me }));
            is_released = is_released && matches!(propose(&app.raft, command).await, Some(Reply::Done(_)));
        }
        if is_released {
            remove_evicted(images, &stored.sha256);
        }
    }
}

/// A VM, an import or another image may have begun to need the bytes since.
fn remove_evicted(images: &Images, sha256: &str) {
    let (app, me) = (&images.app, images.app.raft.node_id());
    let (importing, published) = (app.imports.counts(), app.raft.state());
    let needed = needed_on(&published.state, me);
    let mut named = published.state.images.values().filter(|image| image.sha256 == sha256);
    if importing.contains_key(sha256)
        || named.any(|image| needed.contains(&image.id) || image.holders.contains(&me))
    {
        return;
    }
    match app.images.remove(sha256) {
        Ok(()) => tracing::info!(sha256, "evicted an image that other nodes hold"),
        Err(error) => tracing::warn!(error = %chain(&error), "cannot evict an image"),
    }
}

/// Removes bytes that no record names any more. Needs a replica that has caught up, since a lagging one does not know
/// the newest images.
fn drop_orphans(images: &Images) {
    if !images.app.caught_up() {
        return;
    }
    for stored in images.app.images.list() {
        // Read the latest state: new images may have been recorded while others were copied.
        let published = images.app.raft.state();
        if is_named(&published.state, &stored.sha256) || stored.age < ORPHAN_AGE {
            continue;
        }
        match images.app.images.remove(&stored.sha256) {
            Ok(()) => {
                tracing::info!(sha256 = stored.sha256, "removed the data of an image that no longer exists")
            }
            Err(error) => {
                tracing::warn!(error = %chain(&error), "cannot remove the data of an image that no longer exists")
            }
        }
    }
}

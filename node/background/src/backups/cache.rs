//! The local files that make backups cheaper. Each can be lost at any time.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use holm_model::{RepositoryId, State};
use holm_node_base::app::App;
use holm_node_ops::backups::store::cache_dir;
use holm_node_ops::vms::disk::fetch::remove_unused_downloads;
use holm_raft::cadence;
use holm_restic::{ChunkList, trim_cache};
use holm_vmm::baseline::Baselines;

/// Baselines must give way soon when a guest fills the disk.
const SWEEP_PERIOD: Duration = Duration::from_secs(5);
/// The folder with the chunk list of each image, which spares reading it for every backup.
const IMAGES: &str = "images";
/// Earlier releases did not verify images, and their lists lack this suffix.
const VERIFIED: &str = ".verified";

pub fn image_chunks(app: &App, sha256: &str) -> Option<ChunkList> {
    ChunkList::decode(&fs::read(image_path(app, sha256)).ok()?)
}

pub fn keep_image_chunks(app: &App, sha256: &str, chunks: &ChunkList) {
    let _ = fs::create_dir_all(cache_dir(app).join(IMAGES))
        .and_then(|()| fs::write(image_path(app, sha256), chunks.encode()));
}

pub fn forget_image_chunks(app: &App, sha256: &str) -> std::io::Result<()> {
    match fs::remove_file(image_path(app, sha256)) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn image_path(app: &App, sha256: &str) -> PathBuf {
    cache_dir(app).join(IMAGES).join(format!("{sha256}{VERIFIED}"))
}

/// Removes the files of repositories, images and disks that are gone, and keeps the caches within their limits.
pub async fn run(app: &App) {
    loop {
        cadence::tick(SWEEP_PERIOD).await;
        if !app.caught_up() {
            continue;
        }
        let (published, node, dir) = (app.raft.state(), app.raft.node_id(), cache_dir(app));
        let baselines = Baselines::new(app.hypervisor.vm_root());
        app.backup_fetches.retain(|id| published.state.operations.contains_key(&id));
        let sweeping = holm_vmm::task::spawn_blocking(move || {
            let state = &published.state;
            sweep(state, &dir);
            baselines.sweep(|vm, disk| {
                let vm =
                    state.vms.get(&vm).filter(|vm| vm.claim.as_ref().is_some_and(|claim| claim.node == node));
                !state.vault.repositories.is_empty()
                    && vm.is_some_and(|vm| state.local_disks_of(vm).iter().any(|it| it.id == disk))
            });
        });
        let _ = sweeping.await;
        remove_unused_downloads(app).await;
        Box::pin(super::drill::remove_unused_images(app)).await;
    }
}

fn sweep(state: &State, dir: &Path) {
    for id in state.vault.repositories.keys() {
        trim_cache(&dir.join(id.to_string()));
    }
    let names = |dir: &Path| {
        fs::read_dir(dir)
            .into_iter()
            .flatten()
            .flatten()
            .filter_map(|entry| entry.file_name().into_string().ok())
    };
    for name in names(dir).filter(|name| {
        name.parse::<RepositoryId>().is_ok_and(|id| !state.vault.repositories.contains_key(&id))
    }) {
        let _ = fs::remove_dir_all(dir.join(name));
    }
    for name in names(&dir.join(IMAGES)).filter(|name| {
        state.images.values().all(|image| name.strip_suffix(VERIFIED) != Some(image.sha256.as_str()))
    }) {
        let _ = fs::remove_file(dir.join(IMAGES).join(name));
    }
}

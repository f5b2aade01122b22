//! Carries out image downloads, and creates their VMs.
//!
//! Every step follows from the state, so the work continues after a restart, and on another node when its own is down. A partial file
//! is not kept, so such an attempt requests the file again.

mod transfer;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use holm_api::CreateVm;
use holm_model::command::DownloadChange;
use holm_model::download::{Download, DownloadEnd, DownloadResult};
use holm_model::image::{ISO, Image};
use holm_model::{OperationId, State};
use holm_node_base::app::{App, Shared};
use holm_node_base::tasks::{Attempt, Backoff, Setback, Supervisor};
use holm_node_ops::images::downloads::Order;
use holm_node_ops::sites::order::unpack;
use holm_node_ops::vms::create;
use holm_node_ops::{Failure, READ_TIMEOUT, Result};
use holm_store::download::hide_secrets;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use self::worker::{Fault, Worker, is_transient};

/// The downloads that one node has open at a time.
const AT_ONCE: usize = 4;
/// How often this node looks for downloads whose node is down.
const PERIOD: Duration = Duration::from_secs(1);

/// Runs until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    let mut states = app.raft.watch_part(|before, now| before.downloads.ptr_eq(&now.downloads));
    let mut unreplicated = app.image_downloads.watch();
    let (mut tasks, slots) =
        (Supervisor::new(&app.tasks, Backoff::STANDARD), Arc::new(Semaphore::new(AT_ONCE)));
    loop {
        let state = app.image_downloads.added_to(&app.raft.state().state);
        let (duties, is_any_running) =
            (duties(&app, &state), state.downloads.values().any(|it| it.is_running()));
        drop(state);
        tasks.cancel_unless(|id| duties.contains_key(id));
        for (id, download) in duties {
            let name = format!("the download of image {}", download.job.image_name);
            tasks.start(
                id,
                name,
                attempt(Worker { app: app.clone(), download, slots: slots.clone() }).boxed(),
            );
        }
        tokio::select! {
            () = stop.cancelled() => return,
            Ok(()) = states.changed() => {}
            Ok(()) = unreplicated.changed() => {}
            _ = tasks.changed() => {}
            () = tokio::time::sleep(PERIOD), if is_any_running => {}
        }
    }
}

fn duties(app: &App, state: &State) -> BTreeMap<OperationId, Download> {
    let own = app.raft.node_id();
    let is_due = |it: &&Download| {
        app.caught_up()
            && it.is_running()
            && (it.node == own || state.successor_for(it) == Some(own))
            && state
                .downloads_of(&it.project, &it.job.image_name)
                .next()
                .is_some_and(|first| first.id == it.id)
    };
    state.downloads.values().filter(is_due).map(|it| (it.id, it.clone())).collect()
}

async fn attempt(worker: Worker) -> Attempt {
    let own = worker.app.raft.node_id();
    // A report is refused only if the download was cancelled or belongs to another node.
    let waiting = |failure: Failure| Setback::Waiting(hide_secrets(&failure.detail));
    if worker.download.node != own {
        return worker.report(DownloadChange::TakeOver(own)).await.map_err(waiting);
    }
    let mut end = DownloadEnd::new(DownloadResult::Succeeded, String::new());
    match complete(&worker, &mut end).boxed().await {
        Ok(()) => {}
        Err(fault) if is_transient(&fault.failure) => return Err(waiting(*fault.failure)),
        Err(fault) => (end.result, end.cause) = (fault.result, hide_secrets(&fault.failure.with_hint())),
    }
    worker.report(DownloadChange::End(own, Box::new(end))).await.map_err(waiting)
}

/// Does the steps that are left, and collects their results in `end`.
async fn complete(worker: &Worker, end: &mut DownloadEnd) -> std::result::Result<(), Fault> {
    let order: Order = unpack(worker.download.job.order.as_ref().expect("a running download has its order"))?;
    let image = match imported(worker, &order).await? {
        Some(image) => worker.commit().await.map(|()| image)?,
        None => match transfer::run(worker, &order, end).boxed().await {
            Ok(image) => image,
            // The earlier node or another request may have imported the image meanwhile.
            Err(fault) => {
                let image = imported(worker, &order).await?.ok_or(fault)?;
                worker.commit().await.map(|()| image)?
            }
        },
    };
    let Some(vm) = order.vm_from(image.id) else { return Ok(()) };
    let created = create_vms(worker, &order, &image, &vm, end).boxed().await;
    created.map_err(|failure| Fault::new(DownloadResult::VmRefused, failure))
}

/// An image whose only copy is on a node that is down does not count.
async fn imported(worker: &Worker, order: &Order) -> Result<Option<Image>> {
    let published = worker.app.raft.read(READ_TIMEOUT).await?;
    let (state, download) = (&published.state, &worker.download);
    let own = state.images.get(&download.job.image).filter(|image| state.holds_image(image));
    Ok(own.or_else(|| order.present(state, &download.project)).cloned())
}

async fn create_vms(
    worker: &Worker,
    order: &Order,
    image: &Image,
    vm: &CreateVm,
    end: &mut DownloadEnd,
) -> Result<()> {
    if vm.iso.is_none() && image.properties.contains_key(ISO) {
        return Err(Failure::invalid("image", "is an ISO, not a disk image")
            .hint("create the VM with this image as its ISO"));
    }
    let mut intent = order.intent(&worker.download.project)?;
    // All attempts on all nodes use this key, so the VMs are created once.
    intent.set_key(&format!("download-{}", worker.download.id))?;
    let created = create::create(&worker.app, &intent, vm).await?;
    end.vms = created.ids;
    end.warnings.extend(created.warnings);
    let Some(first) = created.refused.first() else { return Ok(()) };
    let reasons: Vec<_> = created.refused.iter().map(|vm| format!("{}: {}", vm.name, vm.detail)).collect();
    Err(Failure::new(first.code, reasons.join("; ")))
}

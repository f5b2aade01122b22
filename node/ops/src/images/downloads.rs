//! The requests about images that a node downloads. `holm_node_background::downloads` carries them out.

mod order;
pub mod shown;

use std::sync::Arc;

use holm_api::image_download::ImageDownload;
use holm_model::access::AccessRole;
use holm_model::command::{ChangeDownload, DownloadChange};
use holm_model::download::{Download, DownloadJob};
use holm_model::image::{ISO, ISO_UEFI, Image, ImageKind};
use holm_model::reply::{Done, Kind};
use holm_model::secret::Digest;
use holm_model::version::Feature;
use holm_model::{Command, ImageId, OperationId, Outcome, Proposal, Reason, Reply, State};
use holm_node_base::app::App;
use holm_raft::{ProgressView, Published};
use holm_store::download::hide_secrets;
use parking_lot::Mutex;
use uuid::Uuid;

pub use self::order::Order;
use crate::sites::order::pack;
use crate::vms::create;
use crate::{Accepted, Basis, Failure, Intent, Project, READ_TIMEOUT, Result, perform};

/// Begins a download on this node. Without a VM, it returns a running one with the same name, source and checksum.
pub async fn start(app: &App, intent: &Intent, order: &Order) -> Result<(OperationId, Accepted)> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let (state, key) = (&published.state, intent.key());
    let project = intent.project.known(state)?;
    let request = Digest::of(format!("{project} {} {}", key.key, key.fingerprint).as_bytes());
    let earlier = app
        .image_downloads
        .added_to(state)
        .downloads
        .values()
        .find(|it| it.job.request == request)
        .map(|it| it.id);
    let accepted = match (intent.answered(state)?, earlier) {
        (Some(done), _) => Accepted { done, duplicate: true, published },
        (None, Some(id)) => Accepted { duplicate: true, ..without_entry(published, Outcome::Operation(id)) },
        (None, None) => {
            let image = image_id(state, project, order)?;
            Box::pin(check_vm(app, intent, state, order, image)).await?;
            let job = DownloadJob {
                request,
                image,
                image_name: order.name.clone(),
                source: hide_secrets(&order.source),
                content: Digest::of(
                    format!("{} {}", order.source, order.checksum.as_deref().unwrap_or_default()).as_bytes(),
                ),
                vm_name: order.vm.as_ref().map(|vm| holm_api::vm::split_cell(&vm.name).0.to_owned()),
                order: Some(pack(order)?),
            };
            // A short prefix distinguishes random ids.
            change(
                app,
                intent,
                OperationId(Uuid::new_v4()),
                DownloadChange::Begin(app.raft.node_id(), Box::new(job)),
            )
            .await?
        }
    };
    match accepted.done.outcome {
        Outcome::Operation(id) => Ok((id, accepted)),
        _ => Err(Failure::unexpected(&accepted)),
    }
}

/// An image that is queued or has lost its file keeps its id.
fn image_id(state: &State, project: &str, order: &Order) -> Result<ImageId> {
    match (order.present(state, project), state.find_image(project, &order.name)) {
        (None, Some(image)) if state.holds_image(image) => {
            Err(Reason::NameTaken { kind: Kind::Image, name: order.name.clone() }.into())
        }
        (Some(image), _) | (None, Some(image)) => Ok(image.id),
        (None, None) => Ok(state
            .find_queued_image(project, &order.name)
            .map_or_else(|| ImageId(Uuid::now_v7()), |it| it.id)),
    }
}

/// Makes a dry run of the creation, with a stand-in for the image. Only the file shows its size and its kind.
async fn check_vm(app: &App, intent: &Intent, state: &State, order: &Order, id: ImageId) -> Result<()> {
    let (Some(given), Some(vm)) = (&order.vm, order.vm_from(id)) else { return Ok(()) };
    let (field, named) = given.iso.as_ref().map_or(("image", &given.image), |iso| ("iso", iso));
    if !named.is_empty() && *named != order.name && *named != order.source {
        return Err(Failure::invalid(field, format!("must be the downloaded image `{}`", order.name)));
    }
    if vm.restore.is_some() {
        return Err(Failure::invalid("restore", "cannot be combined with a download"));
    }
    let assuming = |kind| {
        let (mut copy, mut intent) = (state.clone(), intent.clone());
        let stand_in = Image {
            id,
            project: intent.project.name().to_owned(),
            name: order.name.clone(),
            kind,
            size_bytes: 1,
            sha256: "0".repeat(64),
            properties: vm.iso.iter().map(|_| (ISO.to_owned(), ISO_UEFI.to_owned())).collect(),
            disk: None,
            holders: [app.raft.node_id()].into_iter().collect(),
            created_at: app.raft.now(),
            revision: state.revision,
        };
        if state.images.get(&id).is_none_or(|image| image.is_placeholder()) {
            copy.images.insert(id, stand_in);
        }
        intent.rehearsal = Some(Arc::new(Mutex::new(copy)));
        intent
    };
    let as_disk = create::explain(app, &assuming(ImageKind::RawDisk), &vm).await.map(drop);
    let may_be_kernel = order.checksum_file.is_none() && vm.iso.is_none();
    if as_disk.is_err()
        && may_be_kernel
        && create::explain(app, &assuming(ImageKind::Kernel), &vm).await.is_ok()
    {
        return Ok(());
    }
    as_disk
}

/// Changes the record of a download. A download never raises the cluster's version.
pub async fn change(app: &App, intent: &Intent, id: OperationId, change: DownloadChange) -> Result<Accepted> {
    let (command, published) = (Command::ChangeDownload(ChangeDownload { id, change }), app.raft.state());
    if published.state.supports(Feature::Downloads) && !app.image_downloads.contains(id) {
        return perform(&app.raft, intent, Basis::Local, move |_| Ok(command.clone())).await;
    }
    let proposal = Proposal { key: None, seen: published.state.revision, actor: intent.actor(), command };
    match app.image_downloads.apply(&published.state, app.raft.now(), proposal) {
        Reply::Done(done) => Ok(without_entry(published, done.outcome)),
        Reply::Rejected(reason) => Err(reason.into()),
        Reply::Duplicate(_) => unreachable!("the proposal has no key"),
    }
}

fn without_entry(published: Arc<Published>, outcome: Outcome) -> Accepted {
    Accepted { done: Done { revision: published.state.revision, outcome }, duplicate: false, published }
}

/// The downloads of all projects that the caller has access to.
fn visible(app: &App, state: &State, project: &Project) -> Vec<Download> {
    let all = app.image_downloads.added_to(state);
    all.downloads.values().filter(|it| !project.is_only() || it.project == project.name()).cloned().collect()
}

fn find(app: &App, state: &State, project: &Project, id: &str) -> Result<Download> {
    let found = visible(app, state, project).into_iter().find(|it| id.parse() == Ok(it.id.0));
    found.ok_or_else(|| Failure::not_found(Kind::Operation, id))
}

pub async fn list(app: &App, state: &State, project: &Project) -> Vec<ImageDownload> {
    let all = visible(app, state, project);
    let progress = if all.iter().any(Download::is_running) {
        app.raft.progress().await
    } else {
        ProgressView::default()
    };
    all.iter().filter(|it| !it.is_dismissed).map(|it| shown::download(it, &progress)).collect()
}

pub async fn show(app: &App, state: &State, project: &Project, id: &str) -> Result<ImageDownload> {
    let download = find(app, state, project, id)?;
    Ok(shown::download(&download, &app.raft.progress().await))
}

/// Cancels a download, or removes a finished one from the list.
pub async fn delete(app: &App, intent: &Intent, id: &str) -> Result<()> {
    intent.require(AccessRole::Operator)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let id = find(app, &published.state, &intent.project, id)?.id;
    change(app, intent, id, DownloadChange::Dismiss).await.map(drop)
}

//! Imports images that this node downloads, for clients that cannot, such as a browser.
//!
//! Only administrators choose addresses, because a node can reach servers that the caller cannot.

mod transfer;

use std::sync::Arc;

use holm_api::image_download::{ImageDownload, ImageDownloadState, StartImageDownload};
use holm_api::{Code, catalog};
use holm_model::access::AccessRole;
use holm_model::{Reason, reply::Kind};
use holm_store::download::{Expected, hide_secrets, is_address};
use parking_lot::Mutex;

use self::transfer::Source;
use crate::app::image_downloads::Job;
use crate::app::{App, Shared};
use crate::ops::{Caller, Failure, Intent, Project, READ_TIMEOUT, Result, checked_name};

const RUNNING_MAX: usize = 4;
const REMEMBERED_MAX: usize = 32;
const ADDRESS_MAX: usize = 4096;
const MIRROR_VARIABLE: &str = "HOLM_IMAGE_MIRROR";

/// Begins a download, or returns the running one with the same name, source and checksum.
pub async fn start(app: &Shared, intent: &Intent, body: &StartImageDownload) -> Result<ImageDownload> {
    intent.require(AccessRole::Operator)?;
    intent.refuse_if_match()?;
    let (name, source) = resolve(&intent.caller, body)?;
    checked_name(&name)?;
    let published = app.raft.read(READ_TIMEOUT).await?;
    let project = intent.project.known(&published.state)?;
    let shown = ImageDownload {
        id: uuid::Uuid::now_v7(),
        name,
        project: project.to_owned(),
        source: hide_secrets(&body.source),
        state: ImageDownloadState::Downloading,
        done_bytes: 0,
        total_bytes: None,
        failure: None,
        warnings: Vec::new(),
    };
    let mut jobs = app.image_downloads.lock();
    jobs.retain(|job| job.is_running() || !job.cancelled.is_cancelled());
    let has_same_name = |job: &Job| {
        let other = job.shown.lock();
        (&other.project, &other.name) == (&shown.project, &shown.name) && !job.cancelled.is_cancelled()
    };
    let earlier =
        jobs.iter().find(|job| has_same_name(job) && (job.is_running() || job.key == *intent.key()));
    let existing = published.state.find_image(project, &shown.name);
    let is_same = |job: &Job| job.request.source == body.source && job.request.checksum == body.checksum;
    match earlier {
        Some(earlier) if is_same(earlier) => return Ok(earlier.shown.lock().clone()),
        None if existing.is_none_or(|image| !published.state.holds_image(image)) => {}
        _ => return Err(Reason::NameTaken { kind: Kind::Image, name: shown.name }.into()),
    }
    if jobs.iter().filter(|job| job.is_running()).count() >= RUNNING_MAX {
        return Err(Failure::new(
            Code::LimitReached,
            format!("this node is already downloading {RUNNING_MAX} images"),
        )
        .hint("wait until one has finished. A cancelled one can take a few minutes to end"));
    }
    jobs.retain(|job| !has_same_name(job));
    if let Some(oldest) =
        jobs.iter().position(|job| !job.is_running()).filter(|_| jobs.len() >= REMEMBERED_MAX)
    {
        jobs.remove(oldest);
    }
    let job = Arc::new(Job {
        shown: Mutex::new(shown.clone()),
        request: body.clone(),
        key: intent.key().clone(),
        cancelled: app.stopping.child_token(),
    });
    jobs.push(Arc::clone(&job));
    // The import can outlast the time for which the cluster remembers the request's key.
    let intent = Intent::new(intent.caller.clone(), intent.project.clone(), &[]);
    holm_vmm::task::spawn(transfer::run(app.clone(), intent, source, job));
    Ok(shown)
}

/// The name of the new image, and its source.
fn resolve(caller: &Caller, body: &StartImageDownload) -> Result<(String, Source)> {
    let invalid = || Failure::invalid("checksum", "must have 64 or 128 hexadecimal digits");
    let checksum =
        body.checksum.as_deref().map(|hex| Expected::new(hex.trim()).ok_or_else(invalid)).transpose()?;
    if let Some(listed) = catalog::find(&body.source) {
        let mirrors = std::env::var(MIRROR_VARIABLE).unwrap_or_default();
        let listed = listed.on_mirror(mirrors.split(',')).map_err(|unknown| {
            let detail = format!("{MIRROR_VARIABLE} of this node names the unknown distribution `{unknown}`");
            Failure::new(Code::WrongState, detail).hint("correct the variable, and restart holmd")
        })?;
        let address = |path: &str| format!("{}/{path}", listed.base_url);
        let source = Source {
            address: address(&listed.path),
            checksum,
            checksum_file: Some(address(&listed.checksum_path)),
        };
        return Ok((body.name.clone().unwrap_or(listed.image_name), source));
    }
    if !is_address(&body.source)
        || body.source.len() > ADDRESS_MAX
        || body.source.contains(char::is_whitespace)
    {
        let message = format!(
            "must be a name from the catalogue, or an http or https address without spaces, of at most {ADDRESS_MAX} bytes"
        );
        return Err(Failure::invalid("source", message).hint("`holm image catalog` lists the names"));
    }
    caller.require(AccessRole::Administrator, "a download from an address")?;
    let name = body.name.clone().ok_or_else(|| Failure::missing("name", "is required with an address"))?;
    Ok((name, Source { address: body.source.clone(), checksum, checksum_file: None }))
}

fn is_visible(project: &Project, job: &Job) -> bool {
    !project.is_only() || job.shown.lock().project == project.name()
}

/// The downloads of all projects that the caller has access to.
pub fn list(app: &App, project: &Project) -> Vec<ImageDownload> {
    let jobs = app.image_downloads.lock();
    jobs.iter()
        .filter(|job| is_visible(project, job) && !job.cancelled.is_cancelled())
        .map(|job| job.shown.lock().clone())
        .collect()
}

/// Cancels a download, or forgets a finished one.
pub fn delete(app: &App, caller: &Caller, project: &Project, id: &str) -> Result<()> {
    caller.require(AccessRole::Operator, "cancelling a download")?;
    let jobs = app.image_downloads.lock();
    let at = jobs.iter().position(|job| is_visible(project, job) && id.parse() == Ok(job.shown.lock().id));
    let at = at.ok_or_else(|| Failure::new(Code::NotFound, format!("this node has no download `{id}`")))?;
    let shown = jobs[at].shown.lock();
    if shown.state == ImageDownloadState::Importing {
        return Err(Failure::new(Code::WrongState, "the file is complete, and is being imported")
            .hint("wait for the image, and then delete it"));
    }
    jobs[at].cancelled.cancel();
    Ok(())
}

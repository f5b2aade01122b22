//! `PUT /v1/vms/{vm}/disk`: replaces the root disk of a VM that is off, on the node that holds it. The disk is there whole, or as it
//! was. If a restore awaits the disk, the node reports its arrival, so the restore finishes even if the client is gone by then.

use std::io::{self, Read};
use std::path::PathBuf;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{Request, State as Extracted};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use holm_api::{Code, header as holm};
use holm_model::command::{CloseRestore, FinishRestore};
use holm_model::vm::{UNKNOWN_DIGEST, VmStatus, WantPower};
use holm_model::{Actor, Command, Epoch, Proposal, Reply, Revision, VmId, secret};
use holm_vmm::packed_disk::{self, UnpackedDisk};
use holm_vmm::{disk, hypervisor};
use sha2::{Digest, Sha256};
use tokio::sync::mpsc;

use crate::app::{App, Shared, chain};
use crate::http::server::extract::drain;
use crate::http::server::proxy::forward_upload;
use crate::http::server::{Named, ProjectHeader, Route, route};
use crate::ops::vms::disk::disk_bytes;
use crate::ops::vms::location::{Place, place};
use crate::ops::{Caller, Failure, Project, READ_TIMEOUT, Result};

/// Chunks of the body that wait to be unpacked.
const CHUNKS: usize = 64;
/// A disk without new bytes for this long has failed.
const IDLE: Duration = Duration::from_secs(60);
/// Time limit for recording the state of a restore.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

pub fn routes() -> Vec<Route> {
    vec![route!(put, Operator, Project)]
}

/// Replace the root disk of a VM that is off, for `holm vm restore`: the body is a raw disk, packed with zstd.
#[utoipa::path(put, path = "/v1/vms/{vm}/disk", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), ProjectHeader,
        ("Holm-Sha256" = String, Header, description = "What the bytes must hash to, in hex; `none` if the sender does not know it. \
            Then only the checksums within the packed disk protect it")),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 204, description = "The VM has the disk")))]
async fn put(
    Extracted(app): Extracted<Shared>,
    project: Project,
    Named(name): Named,
    request: Request,
) -> Result<Response> {
    match place(&app, &project, &name).await {
        Ok(Place::There(node)) => return forward_upload(&app, &node, request).await,
        Ok(Place::Here(vm)) => replace(&app, vm, request).await?,
        Err(failure) => {
            // Read the body to its end, so that the client gets the answer and not a broken connection.
            drain(request.into_body()).await;
            return Err(failure);
        }
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

async fn replace(app: &Shared, vm: VmId, request: Request) -> Result<()> {
    let (parts, body) = request.into_parts();
    let digest = parts.headers.get(holm::SHA256).and_then(|digest| digest.to_str().ok());
    let admitted = match digest {
        Some(digest) => target(app, vm, digest).await.map(|target| (target, digest)),
        None => Err(Failure::new(Code::InvalidHeader, "`Holm-Sha256` is missing").field("Holm-Sha256")),
    };
    let (Target { name, project, epoch, disk_bytes, awaited, .. }, digest) = match admitted {
        Ok(admitted) => admitted,
        Err(failure) => {
            drain(body).await;
            return Err(failure);
        }
    };
    let actor = Actor { name: Caller::of(&parts.extensions)?.name, project };
    let path = disk::new_beside(&app.hypervisor.root_disk(vm));
    let path = path.map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
    let (unpacked, received) = receive(body, path, disk_bytes).await?;
    if digest != UNKNOWN_DIGEST && !digest.eq_ignore_ascii_case(&received) {
        let detail = format!("the bytes have the SHA-256 {received}; VM `{name}` keeps the disk that it had");
        return Err(Failure::new(Code::ChecksumMismatch, detail).field("Holm-Sha256"));
    }
    // The VM may have been started or deleted meanwhile.
    let now = target(app, vm, digest).await?;
    if now.epoch != epoch {
        return Err(
            Failure::new(Code::WrongState, format!("VM `{name}` was moved meanwhile")).hint("try again")
        );
    }
    if now.awaited != awaited {
        let detail =
            format!("another command has begun, finished or abandoned a restore of VM `{name}` meanwhile");
        return Err(Failure::new(Code::WrongState, detail).hint(format!("check `holm vm show {name}`")));
    }
    if now.has_ready_restore {
        // Its record would describe a disk that the VM no longer has.
        let close = CloseRestore { vm, abandon: false, expected: None };
        propose(app, &actor, Command::CloseRestore(close)).await?;
    }
    // A client that disconnects now must not leave a new disk behind whose restore counts as unfinished.
    let app = app.clone();
    let storing = tokio::spawn(async move { store(&app, &actor, vm, now, unpacked).await });
    storing.await.map_err(|error| Failure::new(Code::Internal, error.to_string()))?
}

/// Makes `unpacked` the VM's disk, and finishes the restore that awaits it.
async fn store(app: &App, actor: &Actor, vm: VmId, target: Target, unpacked: UnpackedDisk) -> Result<()> {
    let Target { epoch, awaited, .. } = target;
    let cluster = app.raft.identity().cluster;
    let put = app.hypervisor.put_disk(vm, epoch, cluster, unpacked.path().to_owned()).await;
    put.map_err(|error| match error {
        hypervisor::Error::Refused(_) => {
            Failure::new(Code::WrongState, chain(&error)).hint("stop the VM first")
        }
        error => Failure::new(Code::Internal, chain(&error)),
    })?;
    tracing::info!(%vm, %epoch, "the VM has a restored disk");
    match awaited {
        Some(began) => propose(app, actor, Command::FinishRestore(FinishRestore { vm, epoch, began })).await,
        None => Ok(()),
    }
}

async fn propose(app: &App, actor: &Actor, command: Command) -> Result<()> {
    let proposal =
        Proposal { key: None, seen: app.raft.state().state.revision, actor: actor.clone(), command };
    match app.raft.propose(proposal, WRITE_TIMEOUT).await?.reply {
        Reply::Rejected(reason) => Err(reason.into()),
        Reply::Done(_) | Reply::Duplicate(_) => Ok(()),
    }
}

/// A placement whose disk may be replaced.
struct Target {
    name: String,
    project: String,
    epoch: Epoch,
    disk_bytes: u64,
    /// The revision that began the restore which awaits this disk.
    awaited: Option<Revision>,
    has_ready_restore: bool,
}

async fn target(app: &App, vm: VmId, digest: &str) -> Result<Target> {
    let published = app.raft.read(READ_TIMEOUT).await?;
    let state = &published.state;
    let record = state.vms.get(&vm).ok_or_else(|| Failure::new(Code::NotFound, "the VM is gone"))?;
    let name = record.name.clone();
    let wrong = |why: &str, hint: String| {
        Err(Failure::new(Code::WrongState, format!("VM `{name}` {why}, so its disk cannot be replaced"))
            .hint(hint))
    };
    let claim = record.claim.as_ref().filter(|claim| claim.node == app.raft.node_id());
    let Some(claim) = claim else { return wrong("is no longer on this node", "try again".to_owned()) };
    if record.status == VmStatus::Deleting || record.recovery.vacate.is_some() {
        return wrong("leaves its node", format!("`holm vm show {name}` says more"));
    }
    if record.power.want == WantPower::On || record.task_state.is_some() {
        return wrong("is not off", format!("`holm vm stop {name}`"));
    }
    let disk_bytes = disk_bytes(state, record);
    if disk_bytes == 0 {
        return wrong("has none", "create it with --disk".to_owned());
    }
    let awaited = record.awaited_restore();
    let expected = awaited.and_then(|restore| restore.request.disk_sha256.as_deref());
    if expected.is_some_and(|expected| !expected.eq_ignore_ascii_case(digest)) {
        return wrong("awaits the disk of another backup", record.restore_advice().unwrap_or_default());
    }
    Ok(Target {
        name,
        project: record.project.clone(),
        epoch: claim.epoch,
        disk_bytes,
        awaited: awaited.map(|restore| restore.began),
        has_ready_restore: awaited.is_none() && record.restore.is_some(),
    })
}

/// Unpacks `body` at `path`, and returns the SHA-256 of what came.
async fn receive(body: Body, path: PathBuf, disk_bytes: u64) -> Result<(UnpackedDisk, String)> {
    let (chunks, receiver) = mpsc::channel(CHUNKS);
    let unpacking = tokio::task::spawn_blocking(move || {
        let mut received = Received { receiver, chunk: Bytes::new(), digest: Sha256::new() };
        let unpacked = packed_disk::unpack(&mut received, path, disk_bytes)?;
        Ok::<_, packed_disk::Error>((unpacked, secret::Digest(received.digest.finalize().into()).to_string()))
    });
    let mut body = body.into_data_stream();
    let cut = loop {
        match tokio::time::timeout(IDLE, body.next()).await {
            Ok(Some(Ok(chunk))) => {
                if chunks.send(Ok(chunk)).await.is_err() {
                    // The disk was refused: its reason follows.
                    drain(Body::from_stream(body)).await;
                    break None;
                }
            }
            Ok(None) => break None,
            Ok(Some(Err(error))) => break Some(format!("the disk ended early: {error}")),
            Err(_) => break Some(format!("no bytes came for {} s", IDLE.as_secs())),
        }
    };
    if let Some(why) = &cut {
        let _ = chunks.send(Err(io::Error::other(why.clone()))).await;
    }
    drop(chunks);
    let unpacked = unpacking.await.map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
    match (cut, unpacked) {
        (Some(why), _) => Err(Failure::new(Code::TruncatedUpload, why).field("body").hint("send it again")),
        (None, Ok(unpacked)) => Ok(unpacked),
        (None, Err(error)) => {
            let code = match &error {
                packed_disk::Error::Damaged(_) => Code::InvalidField,
                packed_disk::Error::NoSpace(_) => Code::StorageFull,
                packed_disk::Error::Io(_) => Code::Internal,
            };
            Err(Failure::new(code, chain(&error)).field("body"))
        }
    }
}

/// The body as a reader for a thread that may wait.
struct Received {
    receiver: mpsc::Receiver<io::Result<Bytes>>,
    chunk: Bytes,
    digest: Sha256,
}

impl Read for Received {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            match self.receiver.blocking_recv() {
                Some(chunk) => self.chunk = chunk?,
                None => return Ok(0),
            }
            self.digest.update(&self.chunk);
        }
        let length = buffer.len().min(self.chunk.len());
        buffer[..length].copy_from_slice(&self.chunk.split_to(length));
        Ok(length)
    }
}

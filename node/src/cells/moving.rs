//! Moves a VM, off and with its disk, from its cell to another. The bytes pass through the top's leader, and stay nowhere on the way.
//! Each phase is recorded before the next begins (`MovePhase`), and its requests may be repeated: a VM is deleted in its cell only
//! once the new cell has the whole copy, and only if nobody has changed it since.

use std::io;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use axum::body::{Body, Bytes};
use axum::extract::Request;
use holm_api::vm::OnNoHost;
use holm_api::{BackupNews, BackupPart, BackupParts, CreateVm, Problem, Vm, VmBackup, header as holm};
use holm_model::cell_vm::{CellMove, CellVm, MovePhase};
use holm_model::command::{CellVmReport, MoveStep};
use holm_model::image::Image;
use holm_model::vm::{VmStatus, WantPower};
use holm_model::{ImageId, Revision, State, Timestamp};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HOST, IF_MATCH};
use hyper::{Method, Response};
use serde::de::IgnoredAny;

use super::errand::{Ended, Speaker, TIMEOUT, Trouble, is_final, words};
use super::exchange::{ImageState, Release, Released, TakeBack, TakenBack, VM, WantedImage};

/// Longest wait until the new cell has given the copy a host.
const PLACING: Duration = Duration::from_secs(60);
const LOOK_AGAIN: Duration = Duration::from_millis(300);
/// A copy of a disk may take so long.
const COPYING: Duration = Duration::from_secs(7 * 24 * 3600);

/// What the new cell is to leave out if its first answer says that it is taken. Each try has a key of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeaveOut {
    Nothing,
    Addresses,
    AddressesAndPorts,
}

const TRIES: [LeaveOut; 3] = [LeaveOut::Nothing, LeaveOut::Addresses, LeaveOut::AddressesAndPorts];

fn key(what: &str, vm: &CellVm, moving: &CellMove) -> String {
    format!("cell-{what}-{}-{}", vm.id, moving.began)
}

fn abandoning(message: impl Into<String>) -> MoveStep {
    MoveStep::Phase(MovePhase::Abandoning { message: message.into() })
}

/// The body of a backup, part by part.
struct Source {
    body: Incoming,
    parts: BackupParts,
}

impl Source {
    async fn next(&mut self) -> io::Result<BackupPart> {
        loop {
            if let Some(part) = self.parts.next_part().map_err(io::Error::other)? {
                return Ok(part);
            }
            match self.body.frame().await {
                Some(frame) => {
                    if let Ok(bytes) = frame.map_err(io::Error::other)?.into_data() {
                        self.parts.push(&bytes);
                    }
                }
                None => return Err(io::Error::other("the disk ended early")),
            }
        }
    }

    /// The record, which comes before the disk.
    async fn record(&mut self) -> io::Result<VmBackup> {
        loop {
            match self.next().await? {
                BackupPart::News(BackupNews::Vm(record)) => return Ok(*record),
                BackupPart::News(BackupNews::Failed { detail, .. }) => return Err(io::Error::other(detail)),
                BackupPart::News(_) => {}
                BackupPart::Disk(_) => return Err(io::Error::other("the disk came before the record")),
            }
        }
    }
}

impl Speaker {
    /// Takes the next step of the VM's move.
    pub(super) async fn go_on_moving(&self, state: &State, vm: &CellVm) -> Result<Ended, Trouble> {
        let Some(moving) = vm.move_under_way() else { return Ok(Ended::Done) };
        let there = self.to(moving.to);
        let step = match &moving.phase {
            MovePhase::Copying { .. } if vm.delete_asked => abandoning("it is being deleted"),
            MovePhase::Copying { .. } if !state.cells.cells.get(&moving.to).is_some_and(|cell| cell.up) => {
                abandoning("the other cell does not answer")
            }
            MovePhase::Copying { .. } => match self.copy(&there, state, vm, moving).await {
                Err(Trouble::Refused(problem)) if is_final(&problem) => abandoning(words(&problem)),
                copied => copied?,
            },
            MovePhase::Switching { copied } => self.switch(&there, vm, moving, *copied).await?,
            MovePhase::Abandoning { .. } => {
                let is_there = state.cells.cells.contains_key(&moving.to);
                self.abandon(is_there.then_some(&there), vm, moving).await?
            }
            MovePhase::Ended => return Ok(Ended::Done),
        };
        Ok(Ended::Moved(moving.began, Box::new(step)))
    }

    async fn copy(
        &self,
        there: &Speaker,
        state: &State,
        vm: &CellVm,
        moving: &CellMove,
    ) -> Result<MoveStep, Trouble> {
        let path = format!("/v1/vms/{}", vm.id);
        let Some(recipe) = self.find::<VmBackup>(&format!("{VM}/{}", vm.id)).await? else {
            return Ok(abandoning("it was deleted in its cell"));
        };
        if !recipe.vm.volumes.is_empty() {
            let names = recipe.vm.volumes.join(", ");
            return Ok(abandoning(format!("its shared volumes stay in their cell: {names}")));
        }
        if let Err(problem) = self.create_copy(there, state, vm, moving, &recipe).await? {
            return Ok(abandoning(words(&problem)));
        }
        if let Some(why) = there.until_off(&path).await? {
            return Ok(abandoning(why));
        }
        // Only now, when it has a place there, is the VM shut down.
        let Some(record) = self.find::<Vm>(&path).await? else {
            return Ok(abandoning("it was deleted in its cell"));
        };
        if record.power == WantPower::On && record.task_state.is_none() {
            self.tell(Method::POST, &format!("{path}/stop"), None).await?;
        }
        if record.power == WantPower::On || record.task_state.is_some() {
            return Err(Trouble::Away("it is being shut down".to_owned()));
        }
        if record.status != VmStatus::Shutoff {
            return Ok(abandoning(format!("it is {}", record.status)));
        }
        let lost = |error: io::Error| Trouble::Away(error.to_string());
        let body = self.open(Method::GET, &format!("{path}/backup"), Body::empty(), None).await?.into_body();
        let mut source = Source { body, parts: BackupParts::default() };
        let backup = source.record().await.map_err(lost)?;
        if let Some(total) = backup.disk_bytes {
            self.copied.total.store(total, Ordering::Relaxed);
            there.put_disk(&format!("{path}/disk"), source, self).await?;
        }
        Ok(MoveStep::Phase(MovePhase::Switching { copied: Revision(record.revision) }))
    }

    /// Has the new cell create the VM, off, under the id that it has.
    async fn create_copy(
        &self,
        there: &Speaker,
        state: &State,
        vm: &CellVm,
        moving: &CellMove,
        backup: &VmBackup,
    ) -> Result<Result<(), Box<Problem>>, Trouble> {
        let mut images = Vec::new();
        for image in &backup.images {
            let known = state.images.values().find(|known| known.sha256 == image.sha256);
            let wanted = WantedImage {
                id: known.map_or_else(ImageId::default, |known| known.id),
                project: known.map_or_else(|| vm.project().to_owned(), |known| known.project.clone()),
                name: image.name.clone(),
                kind: image.kind,
                size_bytes: image.size_bytes,
                sha256: image.sha256.clone(),
                properties: image.properties.clone(),
                disk: known.and_then(|known: &Image| known.disk.clone()),
            };
            images.push(loop {
                match there.fetch_image(&wanted).await? {
                    ImageState::Held(id) => break id.to_string(),
                    ImageState::Fetching(_) => tokio::time::sleep(LOOK_AGAIN).await,
                }
            });
        }
        let mut images = images.into_iter();
        let mut body = CreateVm {
            image: images.next().unwrap_or_default(),
            kernel: images.next(),
            // A flavor of its former cell alone is not known there; the sizes are in the request.
            flavor: Some(&backup.vm.flavor)
                .filter(|name| state.find_flavor(name).is_some())
                .cloned()
                .unwrap_or_default(),
            node: None,
            on_no_host: OnNoHost::Fail,
            off: true,
            ..backup.vm.clone()
        };
        let mut refused = None;
        for (n, leaves_out) in TRIES.into_iter().enumerate() {
            match leaves_out {
                LeaveOut::Nothing => {}
                LeaveOut::Addresses => {
                    body.networks.iter_mut().flatten().for_each(|port| (port.ip, port.mac) = (None, None))
                }
                LeaveOut::AddressesAndPorts => body.publish.clear(),
            }
            let headers = [
                (holm::IDEMPOTENCY_KEY, format!("{}-{n}", key("move", vm, moving))),
                (holm::SEEN, moving.seen_there.to_string()),
                (holm::PROJECT, vm.project().to_owned()),
                (holm::CALLER, there.caller()),
            ];
            let path = format!("{VM}/{}", vm.id);
            match there.ask::<IgnoredAny>(Method::POST, &path, &headers, Some(&body), TIMEOUT).await {
                Ok(_) => return Ok(Ok(())),
                Err(Trouble::Refused(problem)) if is_final(&problem) => {
                    // An earlier try may have created it.
                    if there.find::<IgnoredAny>(&format!("/v1/vms/{}", vm.id)).await?.is_some() {
                        return Ok(Ok(()));
                    }
                    let may_help =
                        matches!(problem.field.as_deref(), Some("ip" | "mac" | "networks" | "publish"));
                    refused = Some(problem);
                    if !may_help {
                        break;
                    }
                }
                Err(trouble) => return Err(trouble),
            }
        }
        Ok(refused.map_or(Ok(()), Err))
    }

    /// Waits until the copy has a host. Returns the reason if it gets none.
    async fn until_off(&self, path: &str) -> Result<Option<String>, Trouble> {
        let begin = Instant::now();
        loop {
            let Some(copy) = self.find::<Vm>(path).await? else {
                return Ok(Some("the copy was deleted".to_owned()));
            };
            match copy.status {
                VmStatus::Shutoff if copy.task_state.is_none() => return Ok(None),
                VmStatus::Build | VmStatus::Shutoff if begin.elapsed() < PLACING => {
                    tokio::time::sleep(LOOK_AGAIN).await;
                }
                status => {
                    let why =
                        copy.fault.map_or_else(|| format!("the copy is {status}"), |fault| fault.message);
                    return Ok(Some(why));
                }
            }
        }
    }

    /// Sends the disk on as it comes from the VM's cell. A body that ends early leaves no disk.
    async fn put_disk(&self, path: &str, source: Source, progress: &Speaker) -> Result<(), Trouble> {
        let copied = progress.copied.clone();
        let bytes = futures::stream::unfold(Some(source), move |source| {
            let copied = copied.clone();
            async move {
                let mut source = source?;
                loop {
                    let chunk = match source.next().await {
                        Ok(BackupPart::Disk(bytes)) => Ok(Bytes::from(bytes)),
                        Ok(BackupPart::News(BackupNews::End)) => return None,
                        Ok(BackupPart::News(BackupNews::Sent { done_bytes })) => {
                            copied.done.store(done_bytes, Ordering::Relaxed);
                            continue;
                        }
                        Ok(BackupPart::News(BackupNews::Failed { detail, .. })) => {
                            Err(io::Error::other(detail))
                        }
                        Ok(BackupPart::News(_)) => continue,
                        Err(error) => Err(error),
                    };
                    let rest = chunk.is_ok().then_some(source);
                    return Some((chunk, rest));
                }
            }
        });
        self.open(Method::PUT, path, Body::from_stream(bytes), Some((holm::SHA256, "none".to_owned())))
            .await?;
        Ok(())
    }

    /// Deletes the VM in its cell if it is as it was copied. From then on the copy is the VM.
    async fn switch(
        &self,
        there: &Speaker,
        vm: &CellVm,
        moving: &CellMove,
        copied: Revision,
    ) -> Result<MoveStep, Trouble> {
        let path = format!("/v1/vms/{}", vm.id);
        let headers = [(holm::PROJECT, vm.project().to_owned()), (holm::CALLER, self.caller())];
        let release = Release { key: key("switch", vm, moving), seen: moving.seen_here, copied };
        let target = format!("{VM}/{}/release", vm.id);
        match self.ask(Method::POST, &target, &headers, Some(&release), TIMEOUT).await? {
            Released::Released => {}
            Released::Changed => return Ok(abandoning("it was changed in its cell meanwhile")),
            Released::Deleted => return Ok(abandoning("it was deleted in its cell")),
        }
        if moving.was_on && !vm.delete_asked {
            there.tell(Method::POST, &format!("{path}/start"), Some(key("start", vm, moving))).await?;
        }
        let record = there.find::<Vm>(&path).await?;
        let record = record.ok_or_else(|| Trouble::Away("cannot find the moved VM".to_owned()))?;
        Ok(MoveStep::Moved(Box::new(report(vm, &record))))
    }

    /// Removes the copy, or what there is of it, unless the other cell was removed. The VM goes on in its cell at once.
    async fn abandon(
        &self,
        there: Option<&Speaker>,
        vm: &CellVm,
        moving: &CellMove,
    ) -> Result<MoveStep, Trouble> {
        let path = format!("/v1/vms/{}", vm.id);
        if moving.was_on && !vm.delete_asked {
            self.tell(Method::POST, &format!("{path}/start"), Some(key("restart", vm, moving))).await?;
        }
        let Some(there) = there else { return Ok(MoveStep::Phase(MovePhase::Ended)) };
        let headers = [(holm::PROJECT, vm.project().to_owned()), (holm::CALLER, there.caller())];
        let take_back = format!("{VM}/{}/take-back", vm.id);
        let mut taken = TakenBack::Gone;
        for n in 0..TRIES.len() {
            let asked = TakeBack {
                key: format!("{}-{n}", key("move", vm, moving)),
                seen: moving.seen_there,
                even_if_built: false,
            };
            taken = there.ask(Method::POST, &take_back, &headers, Some(&asked), TIMEOUT).await?;
        }
        if taken == TakenBack::Gone {
            return Ok(MoveStep::Phase(MovePhase::Ended));
        }
        if let (TakenBack::Built, Some(copy)) = (taken, there.find::<Vm>(&path).await?) {
            // Only this very copy: a later move may have brought another one when this arrives.
            let expected = (IF_MATCH.as_str(), format!("\"{}\"", copy.revision));
            let headers = [(holm::CALLER, there.caller()), expected];
            there.ask::<IgnoredAny>(Method::DELETE, &path, &headers, None::<&()>, TIMEOUT).await?;
        }
        Err(Trouble::Away("the copy is being deleted".to_owned()))
    }

    /// Asks for a change of the VM's power. What the cell refuses does not matter: the VM is gone, or on already.
    async fn tell(&self, method: Method, path: &str, key: Option<String>) -> Result<(), Trouble> {
        let key = key.map(|key| (holm::IDEMPOTENCY_KEY, key));
        let headers: Vec<_> = [(holm::CALLER, self.caller())].into_iter().chain(key).collect();
        match self.ask::<IgnoredAny>(method, path, &headers, None::<&()>, TIMEOUT).await {
            Err(Trouble::Refused(problem)) if !is_final(&problem) => Err(Trouble::Refused(problem)),
            Err(Trouble::Away(why)) => Err(Trouble::Away(why)),
            Ok(_) | Err(Trouble::Refused(_)) => Ok(()),
        }
    }

    /// Sends a request whose body or answer is a disk.
    async fn open(
        &self,
        method: Method,
        path: &str,
        body: Body,
        header: Option<(&'static str, String)>,
    ) -> Result<Response<Incoming>, Trouble> {
        let away = |error: &dyn std::fmt::Display| Trouble::Away(error.to_string());
        let mut request = Request::builder().method(method).uri(path).header(HOST, "cell");
        request =
            request.header(holm::CALLER, self.caller()).header(CONTENT_TYPE, "application/octet-stream");
        if let Some((name, value)) = header {
            request = request.header(name, value);
        }
        let request = request.body(body).map_err(|error| away(&error))?;
        let sent = tokio::time::timeout(COPYING, self.links.send(self.cell, request)).await;
        let response = sent.map_err(|error| away(&error))?.map_err(|error| away(&error))?;
        if response.status().is_success() {
            return Ok(response);
        }
        let status = response.status();
        let answer = http_body_util::Limited::new(response.into_body(), 1 << 20).collect().await;
        let problem = answer.ok().and_then(|answer| serde_json::from_slice(&answer.to_bytes()).ok());
        Err(problem.map_or_else(
            || Trouble::Away(format!("it answered {status}")),
            |problem| Trouble::Refused(Box::new(problem)),
        ))
    }
}

/// What the new cell shows of the VM, as its own next report will.
fn report(vm: &CellVm, shown: &Vm) -> CellVmReport {
    CellVmReport {
        id: vm.id,
        project: shown.project.clone(),
        name: shown.name.clone(),
        status: shown.status,
        task_state: shown.task_state,
        node: shown.node.clone(),
        size: vm.size,
        flavor: shown.flavor.name.clone(),
        image: shown.image.name.clone(),
        fault: None,
        created_at: Timestamp(vm.created_at.0),
        revision: Revision(shown.revision),
        on_site: false,
    }
}

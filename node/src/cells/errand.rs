//! Errands of the top in a cell: hand a VM over, take it back, delete it. Each may be repeated, by this leader or the next, and
//! has its effect once.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use holm_api::vm::OnNoHost;
use holm_api::{Code, CreateVm, Problem, header as holm};
use holm_model::cell_vm::{CellRequest, CellVm};
use holm_model::command::{CellVmReport, DeleteCellVm, MoveStep, RefuseCellVm, ReportCell, ReportCellMove};
use holm_model::image::Image;
use holm_model::{ClusterId, Command, ImageId, Revision, State};
use holm_sched::cells::CellTask;
use http_body_util::{BodyExt, Limited};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Method, StatusCode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::common;
use super::exchange::{COMMON, GENERATION, IMAGE, ImageState, TakeBack, TakenBack, VM, WantedImage};
use super::links::Links;
use super::news::silence;

/// Largest answer of a cell, in bytes: news of a thousand VMs have some 500 KiB.
const ANSWER_MAX: usize = 16 << 20;
/// Time limit for an answer, unless the cell is asked to wait.
pub const TIMEOUT: Duration = Duration::from_secs(15);

/// A cell as its top speaks to it.
pub struct Speaker {
    pub links: Arc<Links>,
    pub cell: ClusterId,
    /// The actor of what the top itself does there.
    pub name: String,
    /// How far the copy of a disk is that moves from there.
    pub copied: Arc<Copied>,
    /// Held while an image is copied for a VM that leaves this cell.
    pub image_turn: Arc<tokio::sync::Mutex<()>>,
}

/// Bytes of a disk or an image.
#[derive(Debug, Default)]
pub struct Copied {
    pub done: AtomicU64,
    pub total: AtomicU64,
}

impl Speaker {
    /// Speaks to the same cell, or another, about something else.
    pub fn to(&self, cell: ClusterId) -> Self {
        let (links, name, image_turn) = (self.links.clone(), self.name.clone(), self.image_turn.clone());
        Self { links, cell, name, copied: Arc::default(), image_turn }
    }
}

/// How an errand ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The cell does it. Its reports say the rest.
    Done,
    /// The cell has nothing of the VM and will not create it, for this reason.
    Refused(String),
    /// The cell had created the VM, which was deleted there since.
    Deleted,
    /// The outcome is open: try again.
    Again(String),
    /// The cell prepares it, and says how far it is: try again.
    Progress(String),
    /// A step of the move that began at this revision.
    Moved(Revision, Box<MoveStep>),
}

impl Ended {
    /// What to record after `errand`, which began in the leadership of `leadership`; nothing if the cell's reports say the rest.
    pub fn to_command(
        &self,
        state: &State,
        leadership: Revision,
        cell: ClusterId,
        errand: CellTask,
    ) -> Option<Command> {
        let vm = errand.vm()?;
        let report = |report: ReportCell| Some(Command::ReportCell(ReportCell { leadership, ..report }));
        match self {
            Self::Done | Self::Again(_) => None,
            Self::Refused(message) => {
                let message = message.clone();
                Some(Command::RefuseCellVm(RefuseCellVm { leadership, vm, cell, message }))
            }
            Self::Deleted if matches!(errand, CellTask::Delete(_)) => {
                report(ReportCell { gone: vec![vm], ..silence(state, cell) })
            }
            Self::Deleted => Some(Command::DeleteCellVm(DeleteCellVm { vm, expected: None })),
            Self::Progress(words) => {
                let known = state.cells.vms().get(&vm).filter(|vm| vm.cell == Some(cell))?;
                report(ReportCell { vms: vec![progress(known, words)], ..silence(state, cell) })
            }
            Self::Moved(began, step) => {
                let (began, step) = (*began, (**step).clone());
                Some(Command::ReportCellMove(ReportCellMove { leadership, vm, began, step }))
            }
        }
    }
}

/// A report that a cell is still preparing a VM. The VM counts as unknown to the cell until the cell itself reports it.
fn progress(vm: &CellVm, words: &str) -> CellVmReport {
    CellVmReport {
        id: vm.id,
        project: vm.project().to_owned(),
        name: vm.name().to_owned(),
        status: vm.status,
        task_state: vm.task_state,
        node: None,
        size: vm.size,
        flavor: (*vm.flavor).clone(),
        image: (*vm.image).clone(),
        fault: Some(words.to_owned()),
        created_at: vm.created_at,
        revision: Revision::default(),
        on_site: vm.on_site,
        hypervisor: None,
        ports: Vec::new(),
    }
}

/// Why a request had no good answer.
#[derive(Debug)]
pub enum Trouble {
    Refused(Box<Problem>),
    Away(String),
}

impl Speaker {
    /// Performs one errand.
    pub async fn perform(&self, state: &State, errand: CellTask) -> Ended {
        let Some(id) = errand.vm() else { return self.share(state).await };
        let Some(vm) = state.cells.vms().get(&id) else { return Ended::Done };
        let performed = match (errand, vm.request.as_deref()) {
            (CellTask::HandOver(_), Some(request)) => self.hand_over(state, vm, request).await,
            (CellTask::TakeBack(_), Some(request)) => self.take_back(vm, request).await,
            (CellTask::Delete(_), _) => self.delete(vm).await,
            (CellTask::Move(_), _) => self.go_on_moving(state, vm).await,
            (CellTask::Share | CellTask::HandOver(_) | CellTask::TakeBack(_), _) => return Ended::Done,
        };
        performed.unwrap_or_else(|trouble| match trouble {
            // Only a VM that is not built can go to another cell instead.
            Trouble::Refused(problem) if is_final(&problem) && !vm.is_built() => {
                Ended::Refused(words(&problem))
            }
            Trouble::Refused(problem) => Ended::Again(words(&problem)),
            Trouble::Away(why) => Ended::Again(why),
        })
    }

    async fn share(&self, state: &State) -> Ended {
        match self.post::<serde::de::IgnoredAny>(COMMON, &common::of(state, self.cell), TIMEOUT).await {
            Ok(_) => Ended::Done,
            Err(why) => Ended::Again(why),
        }
    }

    async fn hand_over(&self, state: &State, vm: &CellVm, request: &CellRequest) -> Result<Ended, Trouble> {
        let Ok(mut body) = serde_json::from_str::<CreateVm>(&request.body) else {
            return Ok(Ended::Refused("the request was written by a later release of the top".to_owned()));
        };
        for image in std::iter::once(&mut body.image).chain(&mut body.kernel) {
            let record = image.parse::<ImageId>().ok().and_then(|id| state.images.get(&id));
            let Some(record) = record else { continue };
            match self.copy_image(record).await? {
                ImageState::Held(id) => *image = id.to_string(),
                ImageState::Fetching(bytes) => {
                    let percent = bytes * 100 / record.size_bytes.max(1);
                    return Ok(Ended::Progress(format!("fetching image {}: {percent} %", record.name)));
                }
            }
        }
        // The top looks for another cell then; waiting here would keep the VM from it.
        body.on_no_host = OnNoHost::Fail;
        let caller = format!("operator {} {}", vm.project(), request.actor);
        let headers = [
            (holm::IDEMPOTENCY_KEY, key(vm, request)),
            (holm::SEEN, request.seen.to_string()),
            (holm::PROJECT, vm.project().to_owned()),
            (holm::CALLER, caller),
            (GENERATION, state.generation().to_string()),
        ];
        let path = format!("{VM}/{}", vm.id);
        match self.ask::<serde::de::IgnoredAny>(Method::POST, &path, &headers, Some(&body), TIMEOUT).await {
            Ok(_) => Ok(Ended::Done),
            // An earlier try may have created it; none ever will.
            Err(Trouble::Refused(problem)) if is_final(&problem) => {
                let is_there = self.find::<serde::de::IgnoredAny>(&format!("/v1/vms/{}", vm.id)).await?;
                Ok(match (is_there, problem.code) {
                    (Some(_), _) => Ended::Done,
                    (None, Code::NotFound) => Ended::Deleted,
                    (None, Code::Expired) => Ended::Refused("the request came too late".to_owned()),
                    (None, _) => Ended::Refused(words(&problem)),
                })
            }
            Err(trouble) => Err(trouble),
        }
    }

    async fn take_back(&self, vm: &CellVm, request: &CellRequest) -> Result<Ended, Trouble> {
        let why = match &vm.fault {
            Some(fault) => (**fault).clone(),
            None => "it could not build the VM".to_owned(),
        };
        let body = TakeBack { key: key(vm, request), seen: request.seen, even_if_built: vm.delete_asked };
        let headers = [(holm::PROJECT, vm.project().to_owned()), (holm::CALLER, self.caller())];
        let path = format!("{VM}/{}/take-back", vm.id);
        Ok(match self.ask(Method::POST, &path, &headers, Some(&body), TIMEOUT).await? {
            TakenBack::Gone => Ended::Refused(why),
            TakenBack::Going => Ended::Again("it is being deleted there".to_owned()),
            TakenBack::Built => Ended::Done,
        })
    }

    async fn delete(&self, vm: &CellVm) -> Result<Ended, Trouble> {
        let headers = [(holm::CALLER, self.caller())];
        let path = format!("/v1/vms/{}", vm.id);
        let deleted =
            self.ask::<serde::de::IgnoredAny>(Method::DELETE, &path, &headers, None::<&()>, TIMEOUT).await;
        match deleted {
            Ok(_) => Ok(Ended::Again("it is being deleted there".to_owned())),
            Err(Trouble::Refused(problem)) if problem.code == Code::NotFound => Ok(Ended::Deleted),
            Err(trouble) => Err(trouble),
        }
    }

    async fn copy_image(&self, image: &Image) -> Result<ImageState, Trouble> {
        self.fetch_image(&WantedImage {
            id: image.id,
            project: image.project.clone(),
            name: image.name.clone(),
            kind: image.kind,
            size_bytes: image.size_bytes,
            sha256: image.sha256.clone(),
            properties: image.properties.clone(),
            disk: image.disk.clone(),
        })
        .await
    }

    /// Has the cell hold the image, and says how far it is.
    pub(super) async fn fetch_image(&self, wanted: &WantedImage) -> Result<ImageState, Trouble> {
        let headers = [(holm::PROJECT, wanted.project.clone()), (holm::CALLER, self.caller())];
        self.ask(Method::POST, IMAGE, &headers, Some(wanted), TIMEOUT).await
    }

    pub(super) async fn find<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, Trouble> {
        let headers = [(holm::CALLER, self.caller())];
        match self.ask(Method::GET, path, &headers, None::<&()>, TIMEOUT).await {
            Ok(found) => Ok(Some(found)),
            Err(Trouble::Refused(problem)) if problem.code == Code::NotFound => Ok(None),
            Err(trouble) => Err(trouble),
        }
    }

    /// The header by which the cell learns that the top itself asks.
    pub(super) fn caller(&self) -> String {
        format!("administrator * {}", self.name)
    }

    /// Posts `body` as the top itself.
    ///
    /// # Errors
    /// In words, when there is no good answer.
    pub async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
        patience: Duration,
    ) -> Result<T, String> {
        let headers = [(holm::CALLER, self.caller())];
        self.ask(Method::POST, path, &headers, Some(body), patience).await.map_err(|trouble| match trouble {
            Trouble::Refused(problem) => problem.detail,
            Trouble::Away(why) => why,
        })
    }

    pub(super) async fn ask<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        headers: &[(&'static str, String)],
        body: Option<&impl Serialize>,
        patience: Duration,
    ) -> Result<T, Trouble> {
        let away = |why: String| Trouble::Away(why);
        let mut request = Request::builder().method(method).uri(path).header(HOST, "cell");
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        let body = match body {
            Some(body) => {
                request = request.header(CONTENT_TYPE, "application/json");
                Body::from(serde_json::to_vec(body).expect("plain data always encodes into memory"))
            }
            None => Body::empty(),
        };
        let request = request.body(body).map_err(|error| away(error.to_string()))?;
        let asked = async {
            let response = self.links.send(self.cell, request).await.map_err(|error| error.to_string())?;
            let status = response.status();
            let answer = Limited::new(response.into_body(), ANSWER_MAX).collect().await;
            Ok::<_, String>((status, answer.map_err(|error| error.to_string())?.to_bytes()))
        };
        let answered = tokio::time::timeout(patience, asked).await;
        let (status, answer) =
            answered.map_err(|_| away("it does not answer in time".to_owned()))?.map_err(away)?;
        if status.is_success() {
            return serde_json::from_slice(&answer)
                .map_err(|error| away(format!("it sent an unexpected answer: {error}")));
        }
        match serde_json::from_slice(&answer) {
            Ok(problem) => Err(Trouble::Refused(Box::new(problem))),
            Err(_) => Err(away(format!("it answered {status}"))),
        }
    }
}

/// The key of a VM's hand-over to its present cell.
pub fn key(vm: &CellVm, request: &CellRequest) -> String {
    format!("cell-vm-{}-{}", vm.id, request.attempt)
}

/// Whether the same request would be refused again.
pub(super) fn is_final(problem: &Problem) -> bool {
    let is_ours = StatusCode::from_u16(problem.status).is_ok_and(|status| status.is_client_error());
    is_ours && !matches!(problem.code, Code::TooManyRequests | Code::Unauthenticated)
}

/// A cell's refusal as a sentence. Cells of the release before cluster version 6 quote the first bytes of a refusal that they got
/// themselves as JSON. Only its `detail` is kept.
pub fn words(problem: &Problem) -> String {
    let Some((sentence, quoted)) = problem.detail.split_once(r#": {"type":"#) else {
        return problem.detail.clone();
    };
    let detail = quoted
        .split_once(r#""detail":"#)
        .and_then(|(_, rest)| serde_json::Deserializer::from_str(rest).into_iter::<String>().next()?.ok());
    detail.map_or_else(|| sentence.to_owned(), |detail| format!("{sentence}: {detail}"))
}

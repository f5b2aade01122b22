//! The tasks of a top in a cell: handing a VM over, taking it back and deleting it. This leader or the next one can repeat each
//! task, and it takes effect only once.

use holm_api::vm::OnNoHost;
use holm_api::{Code, CreateVm, header as holm};
use holm_model::cell_vm::{CellRequest, CellVm};
use holm_model::version::Feature;
use holm_model::{ImageId, State};
use holm_sched::cells::CellTask;
use holm_wording::Worded;
use hyper::Method;

use super::client::{CellClient, RequestError, TIMEOUT, describe_refusal, is_final};
use super::exchange::{COMMON, GENERATION, ImageState, TakeBack, TakenBack, VM, WantedImage};
use super::outcome::TaskOutcome;
use super::shared_records;

impl CellClient {
    /// Performs one task.
    pub async fn perform(&self, state: &State, task: CellTask) -> TaskOutcome {
        let Some(id) = task.vm() else { return self.share(state).await };
        let Some(vm) = state.cells.vms().get(&id) else { return TaskOutcome::Done };
        let performed = match (task, vm.request.as_deref()) {
            (CellTask::HandOver(_), Some(request)) => self.hand_over(state, vm, request).await,
            (CellTask::TakeBack(_), Some(request)) => self.take_back(vm, request).await,
            (CellTask::Delete(_), _) => self.delete(vm).await,
            (CellTask::Move(_), _) => self.continue_move(state, vm).await,
            (CellTask::Share | CellTask::HandOver(_) | CellTask::TakeBack(_), _) => return TaskOutcome::Done,
        };
        performed.unwrap_or_else(|error| match error {
            // Only a VM that is not built can go to another cell instead.
            RequestError::Refused(problem) if is_final(&problem) && !vm.is_built() => {
                TaskOutcome::Refused(describe_refusal(&problem))
            }
            RequestError::Refused(problem) if is_final(&problem) => {
                TaskOutcome::Failed(describe_refusal(&problem))
            }
            RequestError::Refused(problem) => TaskOutcome::Again(describe_refusal(&problem)),
            RequestError::Unreachable(why) => TaskOutcome::Again(why),
        })
    }

    async fn share(&self, state: &State) -> TaskOutcome {
        let (headers, records) =
            ([(holm::CALLER, self.caller())], shared_records::for_cell(state, self.cell));
        match self
            .request::<serde::de::IgnoredAny>(Method::POST, COMMON, &headers, Some(&records), TIMEOUT)
            .await
        {
            Ok(_) => TaskOutcome::Done,
            Err(RequestError::Refused(problem)) if is_final(&problem) => TaskOutcome::Failed(problem.detail),
            Err(RequestError::Refused(problem)) => TaskOutcome::Again(problem.detail),
            Err(RequestError::Unreachable(why)) => TaskOutcome::Again(why),
        }
    }

    async fn hand_over(
        &self,
        state: &State,
        vm: &CellVm,
        request: &CellRequest,
    ) -> Result<TaskOutcome, RequestError> {
        let Ok(mut body) = serde_json::from_str::<CreateVm>(&request.body) else {
            return Ok(TaskOutcome::Refused(
                "the request was written by a later release of the top".to_owned(),
            ));
        };
        // A waiting VM must not finish the upgrade of its cell, which would end the option to roll back.
        let screen = body.screen.then_some(("a screen", Feature::Screen.version()));
        let readiness =
            body.readiness.is_some().then_some(("a readiness check", Feature::Readiness.version()));
        let usb = (!body.usb.is_empty()).then_some(("a USB device", Feature::Usb.version()));
        let smbios = body.smbios.is_some().then_some(("an SMBIOS identity", Feature::Smbios.version()));
        let limits = body.limits.is_some().then_some(("a limit", Feature::GuestLimits.version()));
        let socket = body.one_socket.is_some().then_some(("`one_socket`", Feature::OneSocket.version()));
        if let Some((setting, needed)) = usb.or(smbios).or(limits).or(socket).or(screen).or(readiness)
            && self.find::<holm_api::Cluster>("/v1/cluster").await?.is_none_or(|it| it.version < needed)
        {
            return Ok(TaskOutcome::Refused(format!(
                "{setting} needs cluster version {needed}. Upgrade the cell's nodes, and run `holm cluster upgrade` there"
            )));
        }
        for image in std::iter::once(&mut body.image).chain(&mut body.kernel).chain(&mut body.initramfs) {
            let record = image.parse::<ImageId>().ok().and_then(|id| state.images.get(&id));
            let Some(record) = record else { continue };
            match self.fetch_image(&WantedImage::of(record)).await? {
                ImageState::Held(id) => *image = id.to_string(),
                ImageState::Waiting => {
                    return Ok(TaskOutcome::Again("the cell waits for its window".to_owned()));
                }
                ImageState::Fetching(bytes) => {
                    let percent = bytes * 100 / record.size_bytes.max(1);
                    return Ok(TaskOutcome::Progress(format!("fetching image {}: {percent} %", record.name)));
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
        match self.request::<serde::de::IgnoredAny>(Method::POST, &path, &headers, Some(&body), TIMEOUT).await
        {
            Ok(_) => Ok(TaskOutcome::Done),
            // An earlier try may have created it; none ever will.
            Err(RequestError::Refused(problem)) if is_final(&problem) => {
                let is_there = self.find::<serde::de::IgnoredAny>(&format!("/v1/vms/{}", vm.id)).await?;
                Ok(match (is_there, problem.code) {
                    (Some(_), _) => TaskOutcome::Done,
                    (None, Code::NotFound) => TaskOutcome::Deleted,
                    (None, Code::Expired) => {
                        TaskOutcome::Refused("the request expired before it reached the cell".to_owned())
                    }
                    (None, _) => TaskOutcome::Refused(describe_refusal(&problem)),
                })
            }
            Err(error) => Err(error),
        }
    }

    async fn take_back(&self, vm: &CellVm, request: &CellRequest) -> Result<TaskOutcome, RequestError> {
        let why = match &vm.fault {
            Some(fault) => fault.worded(),
            None => "the cell could not build the VM".to_owned(),
        };
        let body = TakeBack { key: key(vm, request), seen: request.seen, even_if_built: vm.delete_asked };
        let headers = [(holm::PROJECT, vm.project().to_owned()), (holm::CALLER, self.caller())];
        let path = format!("{VM}/{}/take-back", vm.id);
        Ok(match self.request(Method::POST, &path, &headers, Some(&body), TIMEOUT).await? {
            TakenBack::Gone => TaskOutcome::Refused(why),
            TakenBack::Going => TaskOutcome::Again("the cell is still deleting the VM".to_owned()),
            TakenBack::Built => TaskOutcome::Done,
        })
    }

    async fn delete(&self, vm: &CellVm) -> Result<TaskOutcome, RequestError> {
        let headers = [(holm::CALLER, self.caller())];
        let path = format!("/v1/vms/{}", vm.id);
        let deleted = self
            .request::<serde::de::IgnoredAny>(Method::DELETE, &path, &headers, None::<&()>, TIMEOUT)
            .await;
        match deleted {
            Ok(_) => Ok(TaskOutcome::Again("the cell is still deleting the VM".to_owned())),
            Err(RequestError::Refused(problem)) if problem.code == Code::NotFound => Ok(TaskOutcome::Deleted),
            Err(error) => Err(error),
        }
    }
}

/// The key of a VM's hand-over to its present cell.
pub fn key(vm: &CellVm, request: &CellRequest) -> String {
    format!("cell-vm-{}-{}", vm.id, request.attempt)
}

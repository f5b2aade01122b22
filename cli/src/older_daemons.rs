//! The waits with a daemon that does not confirm the last step: one before 0.7.0, or any in a cluster before version 10.
//!
//! Releases up to 0.4.0 have no `Holm-Wait`, so the result comes from the record. Later ones report a result, which the record
//! completes or corrects. Only `Wait` uses this module, and never with a current cluster.

mod records;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use holm_api::OperationState;
use holm_api::operation::WaitStatus;
use holm_api::wait::step;
use serde_json::{Value, json};

use self::records::Fallback;
use crate::client::{Client, Ticket};
use crate::error::Error;
use crate::work::Work;

/// In place of `Holm-Goal`. Releases 0.5.0 and 0.6.0 read this token.
pub fn ticket(work: Work<'_>) -> Ticket {
    let (Work::Vm(vm, goal) | Work::NewVm(vm, goal)) = work else { return Ticket::default() };
    let token = BASE64_URL_SAFE_NO_PAD.encode(json!([0, {"Vm": [vm.id, goal]}]).to_string());
    Ticket::at(format!("/v1/waits/{token}"))
}

/// Without `Holm-Wait`, the response to the request is the first reading of the record.
pub fn first_record(work: Work<'_>, ticket: &mut Ticket) -> Option<Value> {
    let is_record = matches!(work, Work::Vm(..) | Work::NewVm(..) | Work::Reboot(_)) && !work.is_deletion();
    ticket.response.take().filter(|_| is_record)
}

/// The state of one wait.
pub struct Correction<'a> {
    work: Work<'a>,
    /// The remaining stages, with the present one last.
    stages: Vec<Fallback<'a>>,
}

impl<'a> Correction<'a> {
    pub fn of(work: Work<'a>) -> Self {
        Self { work, stages: records::stages(work) }
    }

    /// The status in place of `reported`. `record` is the work's record, which is read here unless it `is_fresh`.
    pub async fn status(
        &mut self,
        client: &Client,
        reported: Option<WaitStatus>,
        record: &mut Value,
        is_fresh: bool,
    ) -> Result<WaitStatus, Error> {
        let (work, is_last) = (self.work, self.stages.len() == 1);
        let reported = match work {
            // The VM's record does not show whether the job has succeeded.
            Work::Job(job) => reported.or_else(|| serde_json::from_value(json!(job)).ok()),
            _ => reported,
        };
        let Some(stage) = self.stages.last() else {
            return reported.ok_or_else(|| Error::failed("this release of holmd does not report the result"));
        };
        let state = reported.as_ref().map(|it| it.state);
        // Operations, and all waits of 0.5.0, describe their progress less exactly than the record does.
        let is_vague = reported.as_ref().is_some_and(|it| it.confirms.is_none()) && stage.has_progress();
        let needs_record = match work {
            Work::Adoption(_) => state.is_none(),
            Work::Job(_) => state == Some(OperationState::Succeeded),
            _ => state != Some(OperationState::Running) || is_vague,
        };
        let reported = match reported {
            Some(reported) if !needs_record => return Ok(reported),
            reported => reported,
        };
        if !is_fresh {
            *record = client.find(&stage.path).await?.unwrap_or_default();
        }
        let Some(reported) = reported else {
            let status = if record.is_null() {
                work.without_record()
            } else {
                stage.status(record, work.is_deletion())
            };
            if status.state == OperationState::Succeeded && !is_last {
                self.stages.pop();
                return Ok(WaitStatus::running("unknown", status.message()));
            }
            return Ok(status);
        };
        let corrects = |described: &WaitStatus| match (reported.state, work) {
            (OperationState::Running, _) => is_vague && described.state == OperationState::Running,
            // These succeed before their last step.
            (
                OperationState::Succeeded,
                Work::Job(_) | Work::NewVm(..) | Work::Unlisting { .. } | Work::Drain(_),
            ) => true,
            // 0.5.0 judges a goal by the last report of a node that is down.
            (OperationState::Succeeded, Work::Vm(..) | Work::Volume(_) | Work::VolumeDeletion(_)) => {
                is_vague && described.step() == step::NODE_DOWN
            }
            _ => false,
        };
        Ok(stage.progress(record).filter(corrects).unwrap_or(reported))
    }
}

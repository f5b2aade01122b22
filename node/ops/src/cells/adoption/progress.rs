//! Records and shows the reports of an adopted machine.

use holm_api::Code;
use holm_api::operation::WaitStatus;
use holm_model::command::AdoptionChange;
use holm_model::secret::Digest;
use holm_model::workflow::{CellAdoption, Ending, Purpose};
use holm_model::{Command, Reply, State};
use holm_node_base::app::App;
use holm_node_base::consensus::propose::propose;
use holm_node_base::peer::lines::for_top;
use holm_node_base::spare::order::Report;

use crate::{Failure, READ_TIMEOUT, Result};

/// Returns whether the machine is to continue. It repeats a report that fails.
pub async fn record(app: &App, report: Report) -> Result<bool> {
    let (published, secret) = (app.raft.read(READ_TIMEOUT).await?, Digest::of(report.secret.as_bytes()));
    let state = &published.state;
    let Some((workflow, adoption)) = state.workflows.cell_adoptions().find(|(_, it)| it.secret == secret)
    else {
        // Anyone can send this request, and the audit log limits only the rate of refusals.
        return Err(Failure::new(Code::Unauthenticated, "no running adoption has this secret"));
    };
    let cell = adoption.purpose.cell().and_then(|id| state.cells.cells.get(&id));
    if report.end == Some(Ok(())) && cell.is_some_and(|it| !it.up) {
        return Err(Failure::new(Code::Unavailable, "the cell has not reported over its link yet"));
    }
    if report.cluster.is_some() {
        app.lobby.forget(&adoption.spare_id);
    }
    let shown = |text: &String| holm_model::limits::clip(&for_top(text, &adoption.name));
    let change = |cluster, ending| {
        let (step, warnings) = (shown(&report.step), report.warnings.iter().map(shown).collect());
        Command::ChangeAdoption(AdoptionChange::ReportOfCell {
            began: workflow.began,
            cluster,
            step,
            warnings,
            ending,
        })
    };
    let ending = report.end.as_ref().map(|end| match end {
        Ok(()) => Ending::Succeeded,
        Err(why) => Ending::Failed(shown(why).into()),
    });
    let unrecorded = || Failure::new(Code::Unavailable, "the top has not recorded the report");
    if let Reply::Rejected(reason) =
        propose(&app.raft, change(report.cluster, ending)).await.ok_or_else(unrecorded)?
    {
        let ending = Ending::Failed(
            format!(
                "The top has refused the machine, which must be installed again: {}",
                Failure::from(reason).detail
            )
            .into(),
        );
        propose(&app.raft, change(None, Some(ending))).await.ok_or_else(unrecorded)?;
    }
    Ok(app.raft.read(READ_TIMEOUT).await?.state.workflows.running.contains_key(&workflow.began))
}

pub fn description(adoption: &CellAdoption) -> String {
    let CellAdoption { spare_id, name, .. } = adoption;
    match adoption.purpose {
        Purpose::NewCell { .. } => format!("Adopt machine {spare_id} as cell {name}"),
        Purpose::FurtherNode(_) => format!("Add machine {spare_id} to cell {name}"),
        Purpose::Replacement { .. } => format!("Restore cell {name} on machine {spare_id}"),
    }
}

pub fn status(state: &State, adoption: &CellAdoption) -> WaitStatus {
    let is_up = adoption.purpose.cell().and_then(|id| state.cells.cells.get(&id)).is_some_and(|it| it.up);
    let advice = (!is_up).then(|| {
        "If this lasts, look for its message in `holm cell spares`, and have its power and cable checked"
            .to_owned()
    });
    let step = match adoption.step.as_str() {
        "" => "waiting for the first report of the machine",
        step => step,
    };
    WaitStatus::running("adopting", step).advise(advice)
}

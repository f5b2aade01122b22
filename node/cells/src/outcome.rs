//! The outcome of a task in a cell, and the command that records it. Pure: the simulation of cells uses this code too.

use holm_model::cell_vm::CellVm;
use holm_model::command::{CellVmReport, DeleteCellVm, MoveStep, RefuseCellVm, ReportCell, ReportCellMove};
use holm_model::{ClusterId, Command, Revision, State};
use holm_sched::cells::CellTask;

use super::updates::empty_report;

/// How a task ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaskOutcome {
    /// The cell does it. Its reports say the rest.
    Done,
    /// The cell has nothing of the VM and will not create it, for this reason.
    Refused(String),
    /// The cell had created the VM, which was deleted there since.
    Deleted,
    /// The outcome is open: try again.
    Again(String),
    /// The cell has refused a task that cannot be given up: try again.
    Failed(String),
    /// The cell prepares it, and says how far it is: try again.
    Progress(String),
    /// A step of the move that began at this revision.
    Moved(Revision, Box<MoveStep>),
}

impl TaskOutcome {
    /// What to record after `task`, which began in the leadership of `leadership`; nothing if the cell's reports say the rest.
    pub fn to_command(
        &self,
        state: &State,
        leadership: Revision,
        cell: ClusterId,
        task: CellTask,
    ) -> Option<Command> {
        let vm = task.vm()?;
        let report = |report: ReportCell| Some(Command::ReportCell(ReportCell { leadership, ..report }));
        match self {
            Self::Done | Self::Again(_) | Self::Failed(_) => None,
            Self::Refused(message) => {
                let message = message.as_str().into();
                Some(Command::RefuseCellVm(RefuseCellVm { leadership, vm, cell, message }))
            }
            Self::Deleted if matches!(task, CellTask::Delete(_)) => {
                report(ReportCell { gone: vec![vm], ..empty_report(state, cell) })
            }
            Self::Deleted => Some(Command::DeleteCellVm(DeleteCellVm { vm, expected: None })),
            Self::Progress(words) => {
                let known = state.cells.vms().get(&vm).filter(|vm| vm.cell == Some(cell))?;
                report(ReportCell { vms: vec![progress(known, words)], ..empty_report(state, cell) })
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
        metadata: vm.metadata.clone(),
    }
}

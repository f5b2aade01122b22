//! On a top, the record of a machine that becomes a cell, joins one, or replaces all machines of one.

use crate::apply::context::{Cx, wrong_state};
use crate::records::cell::Cell;
use crate::records::operation::Target;
use crate::records::workflow::{CellAdoption, Ending, Purpose, Task};
use crate::values::id::{ClusterId, Revision};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::Digest;
use crate::values::{codes, limits};

const WARNINGS_MAX: usize = 100;

impl Cx<'_> {
    pub(super) fn begin_cell_adoption(&mut self, adoption: &CellAdoption) -> Result<Outcome, Reason> {
        match &adoption.purpose {
            Purpose::NewCell { labels, .. } => {
                self.check_joining_cell(None, &adoption.name)?;
                limits::map("labels", labels)?;
                let mut running = self.state.workflows.cell_adoptions();
                if running.any(|(_, it)| it.name == adoption.name && it.spare_id != adoption.spare_id) {
                    return Err(wrong_state(codes::cell_being_adopted(&adoption.name)));
                }
            }
            Purpose::FurtherNode(cell) => drop(self.cell(*cell)?),
            Purpose::Replacement { cell, is_stolen } => self.replace_cell(*cell, adoption, *is_stolen)?,
        }
        let replaces_all = matches!(adoption.purpose, Purpose::Replacement { .. });
        let earlier = self.state.workflows.cell_adoptions().filter(|(_, it)| {
            it.spare_id == adoption.spare_id || replaces_all && it.purpose.cell() == adoption.purpose.cell()
        });
        for workflow in Vec::from_iter(earlier.map(|(workflow, _)| workflow.clone())) {
            self.put_workflow(workflow, Some(Ending::Superseded));
        }
        self.begin_workflow(Task::CellAdoption, Vec::new());
        let mut workflow = self.running_workflow(self.revision)?;
        let (operation, id) = (workflow.id, adoption.purpose.cell().map_or(workflow.target.id, |it| it.0));
        workflow.target = Target { kind: Kind::Cell, id, name: adoption.name.clone() };
        workflow.cell_adoption = Some(Box::new(adoption.clone()));
        self.put_workflow(workflow, None);
        Ok(Outcome::Operation(operation))
    }

    fn replace_cell(
        &mut self,
        id: ClusterId,
        adoption: &CellAdoption,
        is_stolen: bool,
    ) -> Result<(), Reason> {
        match self.state.cells.cells.get(&id).cloned() {
            // The machine supplies the id of a removed cell, and must not get the place of another.
            Some(cell) if cell.name != adoption.name => {
                return Err(Reason::NameTaken { kind: Kind::Cell, name: cell.name });
            }
            Some(cell) if cell.up && !is_stolen => {
                return Err(wrong_state(codes::replaced_cell_responds(&cell.name)));
            }
            Some(cell) => self.lock_out(cell, adoption.secret),
            None => {
                self.check_joining_cell(Some(id), &adoption.name)?;
                self.put_joined_cell(id, &adoption.name, adoption.secret);
            }
        }
        if is_stolen {
            self.state.fleet.stolen_keys.extend(adoption.stolen_keys.iter().map(|key| (id, *key)));
            // Even a used token for cells can replace a cell's secret.
            let tokens = std::mem::take(&mut self.state.access.join_tokens);
            self.state.access.join_tokens = tokens.into_iter().filter(|(_, it)| !it.for_cells).collect();
        }
        Ok(())
    }

    fn lock_out(&mut self, mut cell: Cell, secret: Digest) {
        let keys = cell.roster().into_iter().flat_map(|it| &it.nodes).filter_map(|node| node.key);
        let revoked = [cell.secret].into_iter().chain(keys).chain(cell.revoked.iter().copied());
        cell.revoked = revoked.take(limits::NODES_MAX + 1).collect();
        (cell.secret, cell.revision) = (secret, self.revision);
        self.event(Kind::Cell, cell.id, &cell.name, "locked-out", "");
        self.state.cells.cells.insert(cell.id, cell);
    }

    pub(super) fn report_cell_adoption(
        &mut self,
        began: Revision,
        cluster: Option<ClusterId>,
        step: &str,
        warnings: &[String],
        mut ending: Option<Ending>,
    ) -> Result<Outcome, Reason> {
        let mut workflow = self.running_workflow(began)?;
        let adoption = workflow.cell_adoption.as_mut().ok_or(Reason::StaleReport)?;
        if let (Purpose::NewCell { labels, cell: cell @ None }, Some(id)) = (&mut adoption.purpose, cluster) {
            // The machine must not take the place of an existing cell.
            if self.cell(id).is_ok() {
                return Err(Reason::StaleReport);
            }
            self.check_joining_cell(cluster, &adoption.name)?;
            self.state.fleet.labels.insert(id, labels.clone());
            self.put_joined_cell(id, &adoption.name, adoption.secret);
            (*cell, workflow.target.id) = (cluster, id.0);
        }
        if adoption.purpose.cell().is_some_and(|id| self.cell(id).is_err()) {
            ending = Some(Ending::TargetDeleted);
        }
        adoption.step = limits::clip(step);
        adoption.warnings = warnings.iter().take(WARNINGS_MAX).map(|it| limits::clip(it)).collect();
        self.put_workflow(workflow, ending);
        Ok(Outcome::Nothing)
    }
}

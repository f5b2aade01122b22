//! The record of an adoption. The spare changes the members through an ordinary join.

use crate::apply::context::{Cx, not_found};
use crate::command::AdoptionChange;
use crate::records::workflow::{Adoption, Ending, Task};
use crate::values::id::NodeId;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn change_adoption(&mut self, change: &AdoptionChange) -> Result<Outcome, Reason> {
        let began = match change {
            AdoptionChange::Begin(adoption) => return self.begin_adoption(adoption),
            AdoptionChange::BeginOfCell(adoption) => return self.begin_cell_adoption(adoption),
            AdoptionChange::ReportOfCell { began, cluster, step, warnings, ending } => {
                return self.report_cell_adoption(*began, *cluster, step, warnings, ending.clone());
            }
            AdoptionChange::Confirm(began)
            | AdoptionChange::End { began, .. }
            | AdoptionChange::Cancel(began) => *began,
        };
        let mut workflow = self.running_workflow(began)?;
        let cancelled = Some(Ending::Cancelled(self.actor.name.clone()));
        let end = match (change, workflow.adoption.as_mut()) {
            (AdoptionChange::Confirm(_), Some(adoption)) => {
                adoption.is_confirmed = true;
                None
            }
            (AdoptionChange::End { ending, vms, .. }, Some(adoption)) => {
                adoption.vms.clone_from(vms);
                Some(ending.clone())
            }
            (AdoptionChange::Cancel(_), Some(adoption)) => {
                self.revoke_replacements_of(adoption.old);
                cancelled
            }
            (AdoptionChange::Cancel(_), None) if workflow.task == Task::CellAdoption => cancelled,
            _ => return Err(Reason::StaleReport),
        };
        self.put_workflow(workflow, end);
        Ok(Outcome::Nothing)
    }

    fn begin_adoption(&mut self, adoption: &Adoption) -> Result<Outcome, Reason> {
        if !self.state.nodes.contains_key(&adoption.old) {
            return Err(not_found(Kind::Node, adoption.old));
        }
        let task = Task::Adoption(adoption.old);
        let earlier = self.state.workflows.running.values().find(|it| it.task == task).cloned();
        if let Some(earlier) = earlier {
            self.put_workflow(earlier, Some(Ending::Superseded));
            // The earlier spare must not take the place. The newest token is that of this adoption.
            let tokens = self.state.access.join_tokens.values();
            let own = tokens
                .filter(|it| it.replaces.is_some_and(|it| it.node == adoption.old))
                .max_by_key(|it| it.revision)
                .cloned();
            self.revoke_replacements_of(adoption.old);
            if let Some(own) = own {
                self.state.access.join_tokens.insert(own.id, own);
            }
        }
        self.begin_workflow(task, Vec::new());
        let mut workflow = self.running_workflow(self.revision)?;
        let id = workflow.id;
        workflow.adoption = Some(Box::new(adoption.clone()));
        self.put_workflow(workflow, None);
        Ok(Outcome::Operation(id))
    }

    pub(super) fn revoke_replacements_of(&mut self, node: NodeId) {
        let tokens = self.state.access.join_tokens.values();
        let ids: Vec<_> =
            tokens.filter(|it| it.replaces.is_some_and(|it| it.node == node)).map(|it| it.id).collect();
        for id in ids {
            self.state.access.join_tokens.remove(&id);
        }
    }
}

//! A cell's work on an undo. This mirrors `node/background/src/sites/undo.rs`.

use holm_model::command::SiteReport;
use holm_node_ops::sites::undo::{self, StepResult, UndoOrder};
use holm_node_ops::sites::{evidence, refuse_obstacles};
use holm_node_ops::{Project, Result};
use holm_site_file::reverse::UndoStep;

use super::application::{Application, Cut, Turn};
use super::cluster::Cluster;
use super::file::SITE;

impl Application {
    pub fn undo(
        &mut self,
        cell: &mut Cluster,
        order: &UndoOrder,
        has_begun: bool,
        cut: Option<Cut>,
    ) -> Result<Turn> {
        if let Some(next) = self.undo_steps.pop_front() {
            if !next.removes_disk()
                || undo::reversal(cell.state(), &Project::default(), SITE, order)?
                    .permits(&next, order.accepts_data_loss)
            {
                return self.reverse(cell, next, cut).map(|()| Turn::Worked);
            }
            self.undo_steps.clear();
        }
        let reversal = undo::reversal(cell.state(), &Project::default(), SITE, order)?;
        refuse_obstacles(&reversal.refusals(order.accepts_data_loss))?;
        if !has_begun {
            self.report(cell, SiteReport::Begin { before: None });
        }
        self.close_step(cell, StepResult::Unknown);
        self.starts.extend(reversal.starts);
        if !reversal.steps.is_empty() {
            self.undo_steps = reversal.steps.into();
            return Ok(Turn::Worked);
        }
        for name in &self.starts {
            if !cell.guests().get(name.as_str()).is_some_and(|it| it.is_on) {
                cell.set_power(name, true)?;
            }
        }
        if !self.verify(cell) {
            return Ok(Turn::Waited);
        }
        self.report(cell, SiteReport::Own { records: reversal.owned, changing: Vec::new() });
        Ok(if cut.is_some() { Turn::Worked } else { Turn::Finished })
    }

    fn reverse(&self, cell: &mut Cluster, next: UndoStep, cut: Option<Cut>) -> Result<()> {
        let step = &next.step;
        let records = Vec::from_iter(next.mark.map(|mark| (step.record.clone(), Some(mark))));
        let changing = Vec::from_iter(evidence::affects_guest(step).then(|| step.name().to_owned()));
        self.report(cell, SiteReport::Own { records, changing });
        match next.trashed {
            _ if cut == Some(Cut::BeforeRequest) => Ok(()),
            Some(trashed) => {
                cell.perform(undo::restore_command(cell.state(), &Project::default(), step, trashed)?)
            }
            None => cell.make(step.name(), &step.work),
        }
    }
}

//! The leader's work on an undo, and on the journal that it needs.
//!
//! ```text
//! wait for the window ─► check all steps ─► plan, make the steps ─► start and verify the VMs ─► restore the ownership
//!                                             ▲─ until none is left ─┘
//! ```

mod disks;
mod ending;

use std::collections::BTreeSet;
use std::time::Instant;

use holm_api::Code;
use holm_api::site::label;
use holm_model::State;
use holm_model::command::SiteReport;
use holm_model::site::{Progress, Stage};
use holm_node_ops::sites::evidence::affects_guest;
use holm_node_ops::sites::undo::{self, StepResult, UndoOrder};
use holm_node_ops::sites::{refuse_obstacles, step};
use holm_node_ops::{Failure, READ_TIMEOUT, Result};
use holm_site_file::reverse::{Reversal, UndoStep};
use holm_site_file::{Plan, Site, Step, VmStep, Work};

use super::application::start_stopped_vm;
use super::handle::is_transient;
use super::progress::{Application, BUSY_LIMIT};

impl Application<'_> {
    /// Closes the step that an earlier leader or attempt has left open.
    pub(super) async fn settle_journal(&self) -> Result<()> {
        self.close_step(StepResult::Unknown).await
    }

    /// Makes a step of a file. For a rollout, the journal has it first.
    pub(super) async fn make_journaled(&mut self, step: &Step, file: &Site, plan: &Plan) -> Result<()> {
        let reports = undo::before_step(&self.state(), &self.site.project, file, plan, step);
        for report in reports {
            self.report(report).await?;
        }
        let made = Box::pin(self.make(step, file)).await;
        match &made {
            Ok(()) => self.close_step(StepResult::Made).await?,
            Err(failure) if is_transient(failure) => {}
            // This step has several requests, and only the last one may have failed.
            Err(_) if matches!(step.work, Work::Vm(VmStep::Readdress(_))) => self.settle_journal().await?,
            Err(_) => self.close_step(StepResult::Refused).await?,
        }
        made
    }

    async fn close_step(&self, result: StepResult) -> Result<()> {
        let reports = undo::after_step(&self.state(), &self.site.project, &self.site.name, result);
        for report in reports {
            self.report(report).await?;
        }
        Ok(())
    }

    pub(super) async fn undo(&mut self, order: &UndoOrder) -> Result<String> {
        // A size that has grown live may shrink only with a restart.
        self.order.request.options.allow_restart = true;
        if self.progress.stage < Stage::Applying {
            Box::pin(self.begin_undo(order)).await?;
        }
        // The undo's own changes must not count as the result of the rollout's last step.
        self.settle_journal().await?;
        let (mut made, mut starts) = (Vec::new(), BTreeSet::new());
        loop {
            let reversal = Box::pin(self.plan_undo(order)).await?;
            starts.extend(reversal.starts.iter().cloned());
            if reversal.steps.is_empty() {
                return Box::pin(self.end_undo(order, &reversal, &starts)).await;
            }
            for next in &reversal.steps {
                if next.removes_disk() && !self.is_still_planned(order, next).await? {
                    break;
                }
                let record = label(&next.step.record);
                if made.contains(next) {
                    let detail = format!("{record} still has the rollout's change after its reversal");
                    return Err(Failure::new(Code::WrongState, detail).hint("run `holm rollout resume`"));
                }
                self.show(Stage::Applying, format!("undoing the change of {record}")).await?;
                let must_run = starts.contains(next.step.name());
                Box::pin(self.reverse(next, must_run)).await.map_err(|failure| {
                    let detail =
                        format!("the undo is incomplete, because it failed at {record}: {}", failure.detail);
                    Failure { detail, ..failure }
                })?;
                made.push(next.clone());
            }
        }
    }

    async fn is_still_planned(&self, order: &UndoOrder, next: &UndoStep) -> Result<bool> {
        let site = self.site;
        let published = site.app.raft.read(READ_TIMEOUT).await?;
        let reversal = undo::reversal(&published.state, &site.project, &site.name, order)?;
        Ok(reversal.permits(next, order.accepts_data_loss))
    }

    async fn begin_undo(&mut self, order: &UndoOrder) -> Result<()> {
        let site = self.site;
        self.wait_to_begin().await?;
        self.wait_for_disks(order).await?;
        let published = site.app.raft.read(READ_TIMEOUT).await?;
        let plan = Box::pin(undo::assess(
            &site.app,
            &published.state,
            &self.order,
            &site.project,
            &site.name,
            order,
        ))
        .await?;
        refuse_obstacles(&plan.obstacles)?;
        self.report(SiteReport::Begin { before: None }).await?;
        self.progress = Progress::new(Stage::Applying, "");
        Ok(())
    }

    async fn plan_undo(&mut self, order: &UndoOrder) -> Result<Reversal> {
        let site = self.site;
        self.wait_for_update().await?;
        self.wait_for_disks(order).await?;
        start_stopped_vm(site, self.number).await?;
        let published = site.app.raft.read(READ_TIMEOUT).await?;
        let reversal = undo::reversal(&published.state, &site.project, &site.name, order)?;
        refuse_obstacles(&reversal.refusals(order.accepts_data_loss))?;
        let known = self.progress.notes.len();
        reversal.losses.iter().chain(&reversal.warnings).for_each(|text| self.note(text.clone()));
        // After the steps, another leader could no longer find out which data was lost.
        if self.progress.notes.len() > known {
            self.report(SiteReport::Progress(self.progress.clone())).await?;
        }
        Ok(reversal)
    }

    async fn reverse(&mut self, next: &UndoStep, must_run: bool) -> Result<()> {
        let step = &next.step;
        let records = Vec::from_iter(next.mark.clone().map(|mark| (step.record.clone(), Some(mark))));
        let changing = Vec::from_iter(affects_guest(step).then(|| step.name().to_owned()));
        if !records.is_empty() || !changing.is_empty() {
            self.report(SiteReport::Own { records, changing }).await?;
        }
        match (&step.work, next.trashed) {
            (_, Some(trashed)) => Box::pin(self.make_with_disk(step, trashed, must_run)).await,
            // The record keeps its mark.
            (Work::Vm(VmStep::Create(_)), None) => Box::pin(self.repeat(step)).await,
            (_, None) => Box::pin(self.make(step, &Site::default())).await,
        }
    }

    async fn wait_for_disks(&mut self, order: &UndoOrder) -> Result<()> {
        let site = self.site;
        self.wait_for_vms(|state| undo::awaited(state, site.record(state).ok()?, order)).await
    }

    async fn wait_until_idle(&mut self, name: &str) -> Result<()> {
        let site = self.site;
        self.wait_for_vms(|state| {
            state.find_vm(site.project.name(), name).is_some_and(step::is_busy).then(|| name.to_owned())
        })
        .await
    }

    /// Waits while `busy` names a VM. An operation can copy disks for hours, so it has no time limit.
    async fn wait_for_vms(&mut self, busy: impl Fn(&State) -> Option<String> + Send + Sync) -> Result<()> {
        let mut since = Instant::now();
        loop {
            let published = self.site.app.raft.state();
            let Some(name) = busy(&published.state) else { return Ok(()) };
            if published
                .state
                .find_vm(self.site.project.name(), &name)
                .is_some_and(|vm| vm.operation.is_some())
            {
                since = Instant::now();
            } else if since.elapsed() > BUSY_LIMIT {
                return Err(Self::timed_out(&format!("VM {name} is still changing")));
            }
            self.show(self.progress.stage, format!("waiting for VM {name}")).await?;
            self.site.next_state(&published.state).await;
        }
    }
}

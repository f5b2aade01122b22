//! A running application, and its reports to the log.

use std::time::{Duration, Instant};

use holm_api::{Code, text};
use holm_model::command::{SiteChange, SiteReport};
use holm_model::site::{Progress, Readiness, Stage};
use holm_model::{ImageId, Revision, State, VmId};
use holm_node_ops::proof::held_off_by;
use holm_node_ops::sites::order::Order;
use holm_node_ops::{Failure, Result, vm_name};
use holm_site_file::{Record, Site};

use super::account::Account;
use super::handle::{Handle, PAUSE, overtaken};

/// How long a VM may stay in one change.
pub const BUSY_LIMIT: Duration = Duration::from_secs(30 * 60);

pub struct Application<'a> {
    pub site: &'a Handle,
    pub number: Revision,
    pub order: Order,
    pub progress: Progress,
    pub shown_at: Instant,
    pub account: Account,
    /// The VMs whose restart a missed rollout has approved.
    pub may_restart: Vec<String>,
}

impl Application<'_> {
    /// Has the VM's node update or check it. A failure ends the application in the log.
    pub async fn update(
        &mut self,
        vm: VmId,
        image: Option<ImageId>,
        readiness: Option<Readiness>,
    ) -> Result<()> {
        self.wait_until_released(vm).await?;
        // The application cannot add to such a failure, so it records the other changes in advance.
        let (notes, state) = (self.progress.notes.clone(), self.state());
        let account = self.account.before_update(&state, self.site.record(&state)?, &vm_name(&state, vm));
        if !account.is_empty() {
            self.progress.notes = [account, notes.clone()].concat();
            self.report(SiteReport::Progress(self.progress.clone())).await?;
        }
        self.report(SiteReport::BeginUpdate { vm, image, readiness }).await?;
        self.wait_for_update().await?;
        self.progress.notes = notes;
        Ok(())
    }

    /// Waits while a shutdown or a drain keeps the VM off, because its guest cannot be checked then.
    pub async fn wait_until_released(&mut self, vm: VmId) -> Result<()> {
        loop {
            let state = self.state();
            let Some(cause) = state.vms.get(&vm).and_then(|vm| held_off_by(&state, vm)) else {
                return Ok(());
            };
            self.show(Stage::Applying, format!("VM {} waits for the end of {cause}", vm_name(&state, vm)))
                .await?;
            self.site.next_state(&state).await;
        }
    }

    pub async fn wait_for_update(&mut self) -> Result<()> {
        loop {
            let published = self.site.app.raft.state();
            let record = self.site.record(&published.state)?;
            let Some(update) = &record.update else {
                return if record.application.progress.stage.has_ended() { Err(overtaken()) } else { Ok(()) };
            };
            self.show(Stage::Applying, super::update::describe(&published.state, update)).await?;
            self.site.next_state(&published.state).await;
        }
    }

    pub async fn report(&self, report: SiteReport) -> Result<()> {
        self.site.change(SiteChange::Report { number: self.number, report }).await
    }

    /// Records the present step, at most once a second within a stage.
    pub async fn show(&mut self, stage: Stage, message: String) -> Result<()> {
        if stage == self.progress.stage
            && (message == self.progress.message || self.shown_at.elapsed() < PAUSE)
        {
            return Ok(());
        }
        (self.progress.stage, self.progress.message, self.shown_at) = (stage, message, Instant::now());
        self.report(SiteReport::Progress(self.progress.clone())).await
    }

    pub fn note(&mut self, warning: String) {
        let (notes, max) = (&mut self.progress.notes, holm_model::site::NOTES_MAX);
        if !notes.contains(&warning) && notes.len() < max {
            notes.push(if notes.len() + 1 < max { warning } else { "there are further warnings".to_owned() });
        }
    }

    pub fn timed_out(what: &str) -> Failure {
        Failure::new(Code::WrongState, format!("{what} after {}", text::span(BUSY_LIMIT)))
    }

    pub fn state(&self) -> State {
        self.site.app.raft.state().state.clone()
    }
}

pub fn readiness_of(file: &Site, name: &str) -> Option<Readiness> {
    file.records.iter().find_map(|it| match &it.record {
        Record::Vm(vm) if vm.request.name == name => vm.readiness.clone(),
        _ => None,
    })
}

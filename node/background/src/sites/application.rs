//! The leader's work on one application.
//!
//! ```text
//! fetch images ─► wait for the window ─► check the whole file ─► plan, own, make the steps ─► verify the VMs
//!                                                                  ▲───── until none is left ──┘
//! ```

use std::collections::BTreeMap;
use std::time::Instant;

use holm_api::Code;
use holm_api::site::{Action, label};
use holm_model::command::{SiteChange, SiteReport};
use holm_model::site::{Owned, Progress, Stage, Watched};
use holm_model::version::Feature;
use holm_model::vm::WantPower;
use holm_model::{Revision, State};
use holm_node_base::host::time_window::{HOST_ZONE, is_known_zone};
use holm_node_ops::backups::calendar;
use holm_node_ops::sites::order::{pack, unpack};
use holm_node_ops::sites::{self, assess, cautions, evidence, late_changes, live, step};
use holm_node_ops::vms::power;
use holm_node_ops::{Failure, READ_TIMEOUT, Result};
use holm_site_file::{Plan, Site, Step, VmStep, Work};

use super::account::{Account, creates_vm};
use super::handle::{Handle, is_transient, overtaken};
use super::progress::Application;
use super::{failure, verification};

/// The records of ownership in one entry of the log.
pub(super) const OWNED_AT_ONCE: usize = 100;

/// An error means that the work must be repeated.
pub async fn run(site: &Handle, number: Revision) -> Result<()> {
    let published = site.app.raft.read(READ_TIMEOUT).await?;
    let record = &site.record(&published.state)?.application;
    let packed = record.order.as_ref().filter(|_| record.number == number).ok_or_else(overtaken)?;
    let (ended, notes) = match unpack(packed) {
        Ok(order) => {
            let mut work = Application {
                site,
                number,
                order,
                progress: record.progress.clone(),
                shown_at: Instant::now(),
                account: Account::new(site.record(&published.state)?),
                may_restart: Vec::new(),
            };
            let ended = Box::pin(work.apply()).await;
            (ended, work.progress.notes)
        }
        Err(failure) => (Err(failure), Vec::new()),
    };
    let (stage, message) = match ended {
        Ok(message) => (Stage::Succeeded, message),
        Err(failure) if is_transient(&failure) => return Err(failure),
        Err(failure) => (Stage::Failed, failure.with_hint()),
    };
    site.change(SiteChange::Report {
        number,
        report: SiteReport::Progress(Progress { stage, message, notes }),
    })
    .await
}

/// Starts the VM that a step has stopped.
pub async fn start_stopped_vm(site: &Handle, number: Revision) -> Result<()> {
    let published = site.app.raft.read(READ_TIMEOUT).await?;
    let Some(id) = site.record(&published.state)?.stopped else { return Ok(()) };
    let vm = published.state.vms.get(&id).filter(|vm| vm.power.want == WantPower::Off);
    let started = match vm {
        Some(vm) if step::is_busy(vm) => {
            return Err(Failure::new(Code::Unavailable, "the VM is still stopping"));
        }
        Some(_) => Box::pin(power::start(&site.app, &site.intent(), &id.to_string())).await.map(drop),
        None => Ok(()),
    };
    if !started.as_ref().is_err_and(is_transient) {
        site.change(SiteChange::Report { number, report: SiteReport::Stopped(None) }).await?;
    }
    started
}

fn unknown_zone(name: &str) -> Failure {
    let name = if name == HOST_ZONE { "of the host" } else { name };
    Failure::new(
        Code::WrongState,
        format!("the window cannot be used, because the time zone {name} is unknown"),
    )
    .hint("update the package tzdata in the cell, or give the rollout another --time-zone")
}

impl Application<'_> {
    async fn apply(&mut self) -> Result<String> {
        if let Some(undo) = self.order.undo.clone() {
            return Box::pin(self.undo(&undo)).await;
        }
        let file = sites::read(&self.order.request.source, &self.site.project).await?;
        if self.progress.stage < Stage::Applying {
            Box::pin(self.fetch_images()).await?;
            Box::pin(self.download_images(&file)).await?;
            Box::pin(self.begin(&file)).await?;
        }
        let changed = Box::pin(self.change(&file)).await;
        match changed {
            Err(failure) if !is_transient(&failure) => Err(Box::pin(self.wind_up(failure)).await?),
            ended => ended,
        }
    }

    async fn change(&mut self, file: &Site) -> Result<String> {
        let mut has_failed_before = None;
        self.wait_for_update().await?;
        self.settle_journal().await?;
        loop {
            let (plan, canonical) = Box::pin(self.plan_and_own(file)).await?;
            if let Some(step) = plan.steps.iter().find(|step| self.account.made.contains(*step)) {
                return Err(Failure::new(
                    Code::WrongState,
                    format!("{} still differs from the file after its change", label(&step.record)),
                ));
            }
            if plan.steps.is_empty() {
                start_stopped_vm(self.site, self.number).await?;
                plan.changes
                    .iter()
                    .filter(|it| it.action == Action::Keep)
                    .for_each(|it| self.note(assess::kept_edit(it)));
                Box::pin(self.verify_and_watch(file, &canonical)).await?;
                let has_edits = plan.changes.iter().any(|change| change.action == Action::Keep);
                let screens = cautions::screens(&self.state(), self.site.project.name(), &canonical);
                let exception = match (has_edits, screens.is_empty()) {
                    (false, true) => "",
                    (true, true) => ", except for its local edits",
                    (false, false) => ", except for the screens of running VMs",
                    (true, false) => ", except for its local edits and the screens of running VMs",
                };
                screens.into_iter().for_each(|it| self.note(it));
                return Ok(format!("the cluster matches the file{exception}"));
            }
            for (at, step) in plan.steps.iter().enumerate() {
                // The update can end the application, so the records that were created must have their ids by then.
                if at > 0 && matches!(step.work, Work::Vm(VmStep::UpdateImage(_))) {
                    break;
                }
                self.show(
                    Stage::Applying,
                    format!("changing {} (step {} of {})", label(&step.record), at + 1, plan.steps.len()),
                )
                .await?;
                self.record_replacement(step, &plan).await?;
                match Box::pin(self.make_journaled(step, &canonical, &plan)).await {
                    Ok(()) => self.account.made.push(step.clone()),
                    Err(failure) if is_transient(&failure) => return Err(failure),
                    // Somebody else may have changed the record since the plan, so a step gets a second plan.
                    Err(_) if has_failed_before.replace(step.clone()).as_ref() != Some(step) => break,
                    Err(cause) => return Err(failure::of_step(step, cause)),
                }
            }
        }
    }

    /// Records the approval before the deletion, so that it outlasts an interruption of the replacement.
    async fn record_replacement(&self, step: &Step, plan: &Plan) -> Result<()> {
        let state = self.state();
        let is_replaced = matches!(step.work, Work::Vm(VmStep::Delete))
            && plan.steps.iter().any(|other| other.record == step.record && creates_vm(other));
        match state.find_vm(self.site.project.name(), step.name()) {
            Some(vm) if is_replaced && state.supports(Feature::Successions) => {
                self.report(SiteReport::Replacing { key: step.record.clone(), vm: vm.id }).await
            }
            _ => Ok(()),
        }
    }

    async fn verify_and_watch(&mut self, file: &Site, canonical: &Site) -> Result<()> {
        let state = self.state();
        for name in &self.site.record(&state)?.unverified {
            if holm_site_file::approves_restart(&self.order.approvals, file, name) {
                self.may_restart.push(name.clone());
            }
        }
        Box::pin(verification::verify(self, canonical)).await?;
        let state = self.state();
        self.watch(evidence::after_changes(&state, self.site.record(&state)?)).await
    }

    async fn watch(&self, vms: Vec<(String, Watched)>) -> Result<()> {
        for part in vms.chunks(OWNED_AT_ONCE) {
            self.report(SiteReport::Watch(part.to_vec())).await?;
        }
        Ok(())
    }

    pub(super) async fn wait_to_begin(&mut self) -> Result<()> {
        let app = &self.site.app;
        loop {
            let published = app.raft.state();
            let record = self.site.record(&published.state)?;
            let message = match &self.order.window {
                _ if record.application.is_held => "for the rollout to resume".to_owned(),
                // Changes can restart VMs, so they must not begin at another hour.
                Some(window) if !is_known_zone(&window.time_zone) => {
                    return Err(unknown_zone(&window.time_zone));
                }
                Some(window) if !calendar::is_open(Some(window), app.raft.now()) => {
                    format!("for its window {}", calendar::show_window(window))
                }
                _ if record.update.is_some() => "for the end of an earlier update of a VM".to_owned(),
                _ if self.order.is_from_top && sites::newer_disks::awaits_reports(&published.state) => {
                    "for the nodes to report their disks to the restored cell".to_owned()
                }
                _ => return Ok(()),
            };
            self.show(Stage::Waiting, message).await?;
            self.site.next_state(&published.state).await;
        }
    }

    /// Waits until the changes may begin, and checks all of them.
    async fn begin(&mut self, file: &Site) -> Result<()> {
        let (app, project) = (&self.site.app, &self.site.project);
        self.wait_to_begin().await?;
        let published = app.raft.read(READ_TIMEOUT).await?;
        let plan = Box::pin(assess::assess(app, &published.state, &self.order, project, file.clone(), false))
            .await?;
        sites::refuse_obstacles(&plan.obstacles)?;
        self.check_late_changes(&published.state, &plan.changes)?;
        let published = match sites::succession::earlier_name(&published.state, project.name(), file) {
            Some(from) => {
                let (intent, change) = (self.order.intent(project), SiteChange::TakeOver { from });
                sites::change(app, &intent, &self.site.name, change).await?.published
            }
            None => published,
        };
        let before = (self.order.is_from_top && !published.state.supports(Feature::SiteJournals))
            .then(|| pack(&live::before(&published.state, project, file)))
            .transpose()?;
        self.report(SiteReport::Begin { before }).await?;
        self.progress = Progress::new(Stage::Applying, "");
        plan.warnings.into_iter().for_each(|warning| self.note(warning));
        Ok(())
    }

    fn check_late_changes(&self, state: &State, changes: &[holm_api::site::SiteChange]) -> Result<()> {
        sites::refuse_obstacles(&late_changes::obstacles(
            state,
            self.site.record(state)?,
            changes,
            &self.order,
        ))
    }

    async fn plan_and_own(&mut self, file: &Site) -> Result<(Plan, Site)> {
        let published = self.site.app.raft.read(READ_TIMEOUT).await?;
        let (plan, canonical) =
            assess::compare(&published.state, &self.order, &self.site.project, file.clone()).await?;
        self.account.planned = plan.steps.clone();
        sites::refuse_obstacles(&plan.obstacles(self.order.request.options))?;
        self.check_late_changes(&published.state, &plan.changes)?;
        let record = self.site.record(&published.state)?;
        self.watch(evidence::before_changes(&published.state, record, &canonical, &plan.steps)).await?;
        let old = &record.owned;
        let dropped = old.keys().filter(|key| !plan.owned.contains_key(*key)).map(|key| (key.clone(), None));
        let changed = plan.owned.iter().filter(|(key, owned)| old.get(*key) != Some(*owned));
        let mut records: BTreeMap<String, Option<Owned>> =
            changed.map(|(key, owned)| (key.clone(), Some(owned.clone()))).chain(dropped).collect();
        let changing: Vec<&Step> = plan.steps.iter().filter(|step| evidence::affects_guest(step)).collect();
        records
            .extend(changing.iter().map(|step| (step.record.clone(), plan.owned.get(&step.record).cloned())));
        for part in Vec::from_iter(records).chunks(OWNED_AT_ONCE) {
            let here = changing.iter().filter(|step| part.iter().any(|(key, _)| *key == step.record));
            let changing = here.map(|step| step.name().to_owned()).collect();
            self.report(SiteReport::Own { records: part.to_vec(), changing }).await?;
        }
        Ok((plan, canonical))
    }
}

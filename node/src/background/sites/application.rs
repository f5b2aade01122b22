//! The leader's work on one application.
//!
//! ```text
//! fetch images ─► wait for the window ─► check the whole file ─► plan, own, make the steps ─► verify the VMs
//!                                                                  ▲───── until none is left ──┘
//! ```

use std::collections::BTreeMap;
use std::time::Instant;

use holm_api::site::{Action, label};
use holm_api::{Code, StopVm};
use holm_model::Revision;
use holm_model::command::{SiteChange, SiteReport};
use holm_model::site::{Owned, Progress, Stage};
use holm_model::vm::WantPower;
use holm_site_file::{Plan, Site, Step, VmStep, Work};

use super::handle::{Handle, PAUSE, is_transient, overtaken};
use super::progress::{Application, BUSY_LIMIT, readiness_of};
use super::verification;
use crate::host::time_window::{HOST_ZONE, is_known_zone};
use crate::ops::backups::calendar;
use crate::ops::sites::order::{pack, unpack};
use crate::ops::sites::{self, assess, live, step};
use crate::ops::vms::power;
use crate::ops::{Failure, READ_TIMEOUT, Result, images};

/// The records of ownership in one entry of the log.
const OWNED_AT_ONCE: usize = 100;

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
            };
            (Box::pin(work.apply()).await, work.progress.notes)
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
        let file = sites::read(&self.order.request.source, &self.site.project).await?;
        if self.progress.stage < Stage::Applying {
            Box::pin(self.fetch_images()).await?;
            Box::pin(self.download_images(&file)).await?;
            Box::pin(self.begin(&file)).await?;
        }
        let (mut made, mut has_failed_before) = (Vec::new(), None);
        loop {
            self.wait_for_update().await?;
            let (plan, canonical) = Box::pin(self.plan_and_own(&file)).await?;
            if let Some(step) = plan.steps.iter().find(|step| made.contains(*step)) {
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
                Box::pin(verification::verify(self, &canonical)).await?;
                let has_edits = plan.changes.iter().any(|change| change.action == Action::Keep);
                return Ok(format!(
                    "the cluster matches the file{}",
                    if has_edits { ", except for its local edits" } else { "" }
                ));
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
                match Box::pin(self.make(step, &canonical)).await {
                    Ok(()) => made.push(step.clone()),
                    Err(failure) if is_transient(&failure) => return Err(failure),
                    // Somebody else may have changed the record since the plan, so a step gets a second plan.
                    Err(_) if has_failed_before.replace(step.clone()).as_ref() != Some(step) => break,
                    Err(failure) => {
                        let detail = format!("{} was not changed: {}", label(&step.record), failure.detail);
                        return Err(Failure { detail, ..failure });
                    }
                }
            }
        }
    }

    /// Waits until the changes may begin, and checks all of them.
    async fn begin(&mut self, file: &Site) -> Result<()> {
        let (app, project) = (&self.site.app, &self.site.project);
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
                _ => break,
            };
            self.show(Stage::Waiting, message).await?;
            self.site.next_state(&published.state).await;
        }
        let published = app.raft.read(READ_TIMEOUT).await?;
        let plan = Box::pin(assess::assess(app, &published.state, &self.order, project, file.clone(), false))
            .await?;
        sites::refuse_obstacles(&plan.obstacles)?;
        let before = self
            .order
            .is_from_top
            .then(|| pack(&live::before(&published.state, project, file)))
            .transpose()?;
        self.report(SiteReport::Begin { before }).await?;
        self.progress = Progress::new(Stage::Applying, "");
        plan.warnings.into_iter().for_each(|warning| self.note(warning));
        Ok(())
    }

    async fn plan_and_own(&mut self, file: &Site) -> Result<(Plan, Site)> {
        let published = self.site.app.raft.read(READ_TIMEOUT).await?;
        let (plan, canonical) =
            assess::compare(&published.state, &self.order, &self.site.project, file.clone()).await?;
        let options = self.order.request.options;
        sites::refuse_obstacles(&Vec::from_iter(
            plan.changes.iter().filter_map(|change| change.obstacle(options)),
        ))?;
        let old = &self.site.record(&published.state)?.owned;
        let dropped = old.keys().filter(|key| !plan.owned.contains_key(*key)).map(|key| (key.clone(), None));
        let changed = plan.owned.iter().filter(|(key, owned)| old.get(*key) != Some(*owned));
        let mut records: BTreeMap<String, Option<Owned>> =
            changed.map(|(key, owned)| (key.clone(), Some(owned.clone()))).chain(dropped).collect();
        let changing: Vec<&Step> = plan.steps.iter().filter(|step| affects_guest(step)).collect();
        records
            .extend(changing.iter().map(|step| (step.record.clone(), plan.owned.get(&step.record).cloned())));
        for part in Vec::from_iter(records).chunks(OWNED_AT_ONCE) {
            let here = changing.iter().filter(|step| part.iter().any(|(key, _)| *key == step.record));
            let changing = here.map(|step| step.name().to_owned()).collect();
            self.report(SiteReport::Own { records: part.to_vec(), changing }).await?;
        }
        Ok((plan, canonical))
    }

    async fn make(&mut self, step: &Step, file: &Site) -> Result<()> {
        let (app, project) = (&self.site.app, &self.site.project);
        match &step.work {
            Work::Vm(VmStep::Create(_)) => {
                self.repeat(step).await?;
                // A later application can prune the VM even if this one ends before its next plan.
                let id = project.find_vm(&app.raft.state().state, step.name())?.id.to_string();
                let declared = file
                    .records
                    .iter()
                    .find(|it| it.record.name() == step.name() && it.record.key() == step.record);
                let owned = declared.map(|it| holm_site_file::just_created(id, &it.record));
                self.report(SiteReport::Own {
                    records: vec![(step.record.clone(), owned)],
                    changing: Vec::new(),
                })
                .await
            }
            Work::Vm(VmStep::UpdateImage(image)) => {
                start_stopped_vm(self.site, self.number).await?;
                self.repeat(step).await?;
                let published = app.raft.state();
                let (vm, image) = (
                    project.find_vm(&published.state, step.name())?.id,
                    images::find_for_vm(&published.state, project.name(), "image", image)?.id,
                );
                self.update(vm, Some(image), readiness_of(file, step.name())).await
            }
            Work::Vm(VmStep::Readdress(_)) => {
                let vm = project.find_vm(&app.raft.state().state, step.name())?.clone();
                if vm.power.want == WantPower::On {
                    self.report(SiteReport::Stopped(Some(vm.id))).await?;
                    Box::pin(power::stop(app, &self.order.intent(project), step.name(), &StopVm::default()))
                        .await?;
                }
                let changed = self.repeat(step).await;
                start_stopped_vm(self.site, self.number).await.and(changed)
            }
            _ => self.repeat(step).await,
        }
    }

    /// Repeats a request while it is refused only because of an unfinished change.
    async fn repeat(&mut self, step: &Step) -> Result<()> {
        let (app, project, begin) = (&self.site.app, &self.site.project, Instant::now());
        loop {
            let published = app.raft.state();
            match Box::pin(step::make(app, &self.order.intent(project), &published.state, step)).await {
                Ok(warnings) => {
                    warnings
                        .into_iter()
                        .for_each(|warning| self.note(format!("{}: {warning}", label(&step.record))));
                    return Ok(());
                }
                Err(failure)
                    if step::may_pass(&published.state, project.name(), step, &failure)
                        && begin.elapsed() < BUSY_LIMIT =>
                {
                    self.show(
                        Stage::Applying,
                        format!("waiting to change {}: {}", label(&step.record), failure.detail),
                    )
                    .await?;
                    // The refusal is an entry of the log itself.
                    tokio::time::sleep((begin.elapsed() / 4).clamp(PAUSE / 10, PAUSE * 5)).await;
                }
                Err(failure) => return Err(failure),
            }
        }
    }
}

fn affects_guest(step: &Step) -> bool {
    match &step.work {
        Work::Vm(VmStep::Protect(_) | VmStep::Delete | VmStep::SetSnapshotSchedule(_)) => false,
        Work::Vm(VmStep::Patch(patch)) => patch.copies.is_some(),
        work => matches!(work, Work::Vm(_)),
    }
}

//! The applications of a site file.

mod orders;

use super::clipped;
use crate::apply::context::{Cx, not_found, wrong_state};
use crate::command::{SiteChange, SiteReport};
use crate::records::site::{Progress, Site, Stage, Undo, Update, UpdatePhase};
use crate::records::site_journal::Journal;
use crate::records::vm::WantPower;
use crate::values::codes;
use crate::values::id::Revision;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn change_site(&mut self, name: &str, change: &SiteChange) -> Result<Outcome, Reason> {
        let found = self.state.fleet.site(&self.actor.project, name).cloned();
        let mut site = match (change, found) {
            (SiteChange::Request { order, ticket }, found) => self.requested(name, found, order, *ticket)?,
            (SiteChange::Take { order, ticket, expected, continues }, found) => {
                self.with_ticket(name, found, order.as_ref(), *ticket, *expected, *continues)?
            }
            (_, found) => found.ok_or_else(|| not_found(Kind::Site, name))?,
        };
        let is_running = !site.application.progress.stage.has_ended();
        match change {
            SiteChange::Take { order: None, .. } => {}
            SiteChange::Request { .. } | SiteChange::Take { .. } => {
                self.event(Kind::Site, name, name, "requested", "")
            }
            SiteChange::Hold { ticket, is_held } => {
                site.assignment.as_ref().filter(|it| it.ticket == *ticket).ok_or(Reason::StaleReport)?;
                site.application.is_held = *is_held && site.application.is_from_top;
            }
            SiteChange::Withdraw(ticket) => {
                site.assignment
                    .as_ref()
                    .filter(|it| ticket.is_later_than(it.ticket))
                    .ok_or(Reason::StaleReport)?;
                self.withdraw(&mut site, *ticket)?
            }
            SiteChange::Cancel if is_running => {
                let message = format!("`{}` cancelled it", self.actor.name);
                self.set_progress(&mut site, Progress::new(Stage::Failed, message));
            }
            SiteChange::Cancel => return Err(wrong_state(codes::site_not_applying(&name))),
            SiteChange::TakeOver { from } if is_running => self.take_over_site(&mut site, from)?,
            SiteChange::TakeOver { .. } => return Err(Reason::StaleReport),
            SiteChange::Forget if site.is_at_work() => {
                return Err(wrong_state(codes::site_applying(&name)));
            }
            SiteChange::Forget => {
                self.state.fleet.sites.remove(&(site.project, site.name));
                self.event(Kind::Site, name, name, "forgotten", "");
                return Ok(Outcome::Site(name.to_owned()));
            }
            // A VM that was stopped for a change starts again even after its application has ended.
            SiteChange::Report { report: SiteReport::Stopped(None), .. } => site.stopped = None,
            SiteChange::Report { number, report } if is_running && *number == site.application.number => {
                self.report_on_site(&mut site, report)?
            }
            SiteChange::Report { .. } => return Err(Reason::StaleReport),
            SiteChange::AdvanceUpdate { number, from, to } => {
                self.advance_update(&mut site, *number, from, to.as_ref())?
            }
        }
        self.put_site(site);
        Ok(Outcome::Site(name.to_owned()))
    }

    fn report_on_site(&mut self, site: &mut Site, report: &SiteReport) -> Result<(), Reason> {
        let has_begun = site.application.progress.stage == Stage::Applying;
        match report {
            SiteReport::Progress(progress)
                if progress.stage == Stage::Failed || has_begun == (progress.stage >= Stage::Applying) =>
            {
                self.set_progress(site, clipped(progress))
            }
            SiteReport::Begin { before }
                if !has_begun && !site.application.is_held && site.update.is_none() =>
            {
                if let Some(assignment) = &mut site.assignment
                    && matches!(assignment.undo, Undo::Unneeded | Undo::Overtaken)
                {
                    match before {
                        Some(before) => assignment.undo = Undo::File(before.clone()),
                        // A new journal would lack the changes from before the local application.
                        None if assignment.undo == Undo::Overtaken => {}
                        None if self.supports(Feature::SiteJournals) && site.application.is_from_top => {
                            assignment.undo = Undo::Journal(Journal::new(&site.owned))
                        }
                        None => {}
                    }
                }
                self.set_progress(site, Progress::new(Stage::Applying, ""));
            }
            SiteReport::Own { records, changing } if has_begun => {
                for (key, owned) in records {
                    self.follow_replacement(site, key, owned.as_ref());
                    match owned {
                        Some(owned) => site.owned.insert(key.clone(), owned.clone()),
                        None => site.owned.remove(key),
                    };
                }
                site.unverified.extend(changing.iter().cloned());
            }
            SiteReport::Journal { key, entry } if has_begun => {
                let Some(Undo::Journal(journal)) = site.assignment.as_mut().map(|it| &mut it.undo) else {
                    return Err(Reason::StaleReport);
                };
                journal.entries.insert(key.clone(), (**entry).clone());
            }
            SiteReport::Watch(vms) if has_begun && site.application.is_from_top => {
                site.assignment.as_mut().ok_or(Reason::StaleReport)?.watched.extend(vms.iter().cloned())
            }
            SiteReport::Replacing { key, vm } if has_begun => self.approve_replacement(site, key, *vm),
            SiteReport::GiveBack if has_begun => self.give_back_site(site)?,
            SiteReport::Verified(names) => names.iter().for_each(|name| _ = site.unverified.remove(name)),
            SiteReport::Stopped(vm) => site.stopped = *vm,
            SiteReport::BeginUpdate { vm, image, readiness } if has_begun && site.update.is_none() => {
                site.update = Some(Update {
                    number: self.revision,
                    application: site.application.number,
                    vm: *vm,
                    is_on: self
                        .state
                        .vms
                        .get(vm)
                        .is_some_and(|it| it.power.want == WantPower::On || self.state.starts_again(it)),
                    image: *image,
                    readiness: readiness.clone(),
                    phase: if image.is_some() { UpdatePhase::TakingSnapshot } else { UpdatePhase::Checking },
                });
            }
            _ => return Err(Reason::StaleReport),
        }
        Ok(())
    }

    fn advance_update(
        &mut self,
        site: &mut Site,
        number: Revision,
        from: &UpdatePhase,
        to: Option<&UpdatePhase>,
    ) -> Result<(), Reason> {
        let update = site
            .update
            .take()
            .filter(|it| it.number == number && it.phase == *from)
            .ok_or(Reason::StaleReport)?;
        if let Some(phase) = to {
            site.update = Some(Update { phase: phase.clone(), ..update });
            return Ok(());
        }
        let is_current =
            update.application == site.application.number && !site.application.progress.stage.has_ended();
        match from {
            UpdatePhase::Ending(Some(failure)) if is_current => {
                let progress = Progress {
                    stage: Stage::Failed,
                    message: failure.clone(),
                    ..site.application.progress.clone()
                };
                self.set_progress(site, clipped(&progress));
            }
            UpdatePhase::Ending(Some(failure)) => {
                self.event(Kind::Site, &site.name, &site.name, "update-failed", failure.as_str())
            }
            // A rebuilt VM with two copies has yet to be protected again.
            _ if update.image.is_some() => {}
            _ => _ = self.state.vms.get(&update.vm).map(|vm| site.unverified.remove(&vm.name)),
        }
        Ok(())
    }

    /// Ends the work on a file in a recovered cluster. The journal and the unverified VMs stay for the next attempt.
    pub(super) fn interrupt_site(&mut self, mut site: Site) {
        let (update, stopped) = (site.update.take().filter(|it| it.image.is_some()), site.stopped.take());
        let mut progress = Progress::new(Stage::Failed, "the cluster was recovered. Apply the file again");
        if self.state.supports(Feature::SiteJournals) {
            if let Some(update) = update
                && let Some(vm) = self.state.vms.get(&update.vm)
            {
                progress.notes.push(format!(
                    "the update of VM {} was interrupted. If it has a snapshot before-update-{}, that is its old root disk",
                    vm.name, update.number
                ));
            }
            if let Some(vm) = stopped.and_then(|id| self.state.vms.get(&id)) {
                progress.notes.push(format!(
                    "VM {0} was stopped for a change. To start it, run `holm vm start {0}`",
                    vm.name
                ));
            }
        }
        if !site.application.progress.stage.has_ended() {
            self.set_progress(&mut site, progress);
        }
        self.put_site(site);
    }

    pub(super) fn set_progress(&mut self, site: &mut Site, progress: Progress) {
        if progress.stage.has_ended() {
            self.drop_unused_approvals(site);
        }
        let application = &mut site.application;
        if progress.stage != application.progress.stage {
            self.event(
                Kind::Site,
                &site.name,
                &site.name,
                progress.stage.as_str(),
                progress.message.as_str(),
            );
        }
        if progress.stage.has_ended() {
            (application.order, application.ended_at) = (None, Some(self.at));
        }
        if let Some(assignment) = site.assignment.as_mut().filter(|_| application.is_from_top) {
            assignment.progress = progress.clone();
        }
        application.progress = progress;
    }

    pub(super) fn put_site(&mut self, site: Site) {
        let key = (site.project.clone(), site.name.clone());
        self.state.fleet.sites.insert(key, Site { revision: self.revision, ..site });
    }
}

//! The applications of a site file.

use super::{check_order, clipped};
use crate::apply::context::{Cx, not_found, wrong_state};
use crate::command::{SiteChange, SiteReport};
use crate::records::site::{
    Application, Assignment, Progress, SITES_MAX, Site, Stage, Ticket, Undo, Update, UpdatePhase,
};
use crate::records::vm::WantPower;
use crate::values::id::Revision;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::Secret;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn change_site(&mut self, name: &str, change: &SiteChange) -> Result<Outcome, Reason> {
        let found = self.state.fleet.site(&self.actor.project, name).cloned();
        let mut site = match (change, found) {
            (SiteChange::Request { order, ticket }, found) => self.requested(name, found, order, *ticket)?,
            (_, found) => found.ok_or_else(|| not_found(Kind::Site, name))?,
        };
        let is_running = !site.application.progress.stage.has_ended();
        match change {
            SiteChange::Request { .. } => self.event(Kind::Site, name, name, "requested", ""),
            SiteChange::Hold { ticket, is_held } => {
                site.assignment.as_ref().filter(|it| it.ticket == *ticket).ok_or(Reason::StaleReport)?;
                site.application.is_held = *is_held && site.application.is_from_top;
            }
            SiteChange::Withdraw(ticket) => self.withdraw(&mut site, *ticket)?,
            SiteChange::Cancel if is_running => {
                let message = format!("`{}` cancelled it", self.actor.name);
                self.set_progress(&mut site, Progress::new(Stage::Failed, message));
            }
            SiteChange::Cancel => return Err(wrong_state(codes::site_not_applying(&name))),
            SiteChange::Forget if is_running || site.update.is_some() || site.stopped.is_some() => {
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

    fn requested(
        &self,
        name: &str,
        found: Option<Site>,
        order: &Secret,
        ticket: Option<Ticket>,
    ) -> Result<Site, Reason> {
        limits::name("name", name)?;
        check_order(order)?;
        self.check_project(&self.actor.project)?;
        let application = Application {
            number: self.revision,
            order: Some(order.clone()),
            is_from_top: ticket.is_some(),
            is_held: false,
            progress: Progress::default(),
            actor: self.actor.name.clone(),
            requested_at: self.at,
            ended_at: None,
        };
        let mut site = match found {
            Some(site)
                if ticket.is_none()
                    && site.application.is_from_top
                    && !site.application.progress.stage.has_ended() =>
            {
                return Err(wrong_state(codes::site_in_rollout(&name)));
            }
            Some(site) => Site { application, ..site },
            None if self.state.fleet.sites.len() >= SITES_MAX => {
                return Err(Reason::Limit { message: codes::too_many_sites(&SITES_MAX) });
            }
            None => Site {
                project: self.actor.project.clone(),
                name: name.to_owned(),
                owned: Default::default(),
                application,
                unverified: Default::default(),
                stopped: None,
                update: None,
                assignment: None,
                revision: self.revision,
            },
        };
        site.assignment = match (ticket, site.assignment.take()) {
            (Some(ticket), Some(old)) if !ticket.is_later_than(old.ticket) => {
                return Err(Reason::StaleReport);
            }
            (Some(ticket), old) => {
                let undo = old
                    .filter(|old| old.ticket.has_rollout_of(ticket))
                    .map_or(Undo::Unneeded, |old| old.undo);
                Some(Assignment { ticket, progress: Progress::default(), undo })
            }
            (None, Some(old)) if old.undo != Undo::Unneeded => {
                Some(Assignment { undo: Undo::Overtaken, ..old })
            }
            (None, old) => old,
        };
        Ok(site)
    }

    fn withdraw(&mut self, site: &mut Site, ticket: Ticket) -> Result<(), Reason> {
        let is_unbegun = |it: &&mut Assignment| {
            it.ticket.has_rollout_of(ticket) && ticket.is_later_than(it.ticket) && it.undo == Undo::Unneeded
        };
        let assignment = site.assignment.as_mut().filter(is_unbegun).ok_or(Reason::StaleReport)?;
        let progress =
            Progress::new(Stage::Skipped, "the rollout was undone before it changed anything here");
        (assignment.ticket, assignment.progress) = (ticket, progress.clone());
        if site.application.is_from_top && !site.application.progress.stage.has_ended() {
            self.set_progress(site, progress);
        }
        Ok(())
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
                if let Some((assignment, before)) = site.assignment.as_mut().zip(before.as_ref())
                    && !matches!(assignment.undo, Undo::File(_))
                {
                    assignment.undo = Undo::File(before.clone());
                }
                self.set_progress(site, Progress::new(Stage::Applying, ""));
            }
            SiteReport::Own { records, changing } if has_begun => {
                for (key, owned) in records {
                    match owned {
                        Some(owned) => site.owned.insert(key.clone(), owned.clone()),
                        None => site.owned.remove(key),
                    };
                }
                site.unverified.extend(changing.iter().cloned());
            }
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

    pub(super) fn set_progress(&mut self, site: &mut Site, progress: Progress) {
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

//! Accepts the orders for a site file, from a user or from the top.

use crate::apply::context::{Cx, wrong_state};
use crate::apply::fleet::check_order;
use crate::records::site::{
    Application, Assignment, PROJECT_SITES_MAX, Progress, SITES_MAX, Site, Stage, Ticket, Undo,
};
use crate::values::reply::Reason;
use crate::values::secret::Secret;
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn requested(
        &self,
        name: &str,
        found: Option<Site>,
        order: &Secret,
        ticket: Option<Ticket>,
    ) -> Result<Site, Reason> {
        let mut site = self.with_application(name, found, order, ticket.is_some())?;
        site.assignment = match (ticket, site.assignment.take()) {
            (Some(ticket), Some(old)) if !ticket.is_later_than(old.ticket) => {
                return Err(Reason::StaleReport);
            }
            (Some(ticket), old) => {
                Some(assigned(ticket, old.filter(|old| old.ticket.has_rollout_of(ticket))))
            }
            (None, Some(old)) if old.undo != Undo::Unneeded => {
                Some(Assignment { undo: Undo::Overtaken, ..old })
            }
            (None, old) => old,
        };
        Ok(site)
    }

    /// The counters of the tickets do not matter here, because the top may have been restored.
    pub(super) fn with_ticket(
        &mut self,
        name: &str,
        found: Option<Site>,
        order: Option<&Secret>,
        ticket: Ticket,
        expected: Option<Ticket>,
        continues: bool,
    ) -> Result<Site, Reason> {
        let held = found.as_ref().and_then(|site| site.assignment.as_ref()).map(|it| it.ticket);
        if held != expected || held.is_some_and(|held| held.is_same(ticket)) {
            return Err(Reason::StaleReport);
        }
        let Some(order) = order else {
            let mut site = found.ok_or(Reason::StaleReport)?;
            self.withdraw(&mut site, ticket)?;
            return Ok(site);
        };
        let mut site = self.with_application(name, found, order, true)?;
        site.assignment = Some(assigned(ticket, site.assignment.take().filter(|_| continues)));
        Ok(site)
    }

    fn check_site_count(&self) -> Result<(), Reason> {
        let (sites, project) = (&self.state.fleet.sites, &self.actor.project);
        let max = if self.supports(Feature::SiteJournals) { SITES_MAX } else { PROJECT_SITES_MAX };
        if sites.len() >= max {
            return Err(Reason::Limit { message: codes::too_many_sites(&max) });
        }
        if sites.keys().filter(|key| key.0 == *project).count() >= PROJECT_SITES_MAX {
            return Err(Reason::Limit {
                message: codes::too_many_project_sites(project, &PROJECT_SITES_MAX),
            });
        }
        Ok(())
    }

    fn with_application(
        &self,
        name: &str,
        found: Option<Site>,
        order: &Secret,
        is_from_top: bool,
    ) -> Result<Site, Reason> {
        limits::name("name", name)?;
        check_order(order)?;
        self.check_project(&self.actor.project)?;
        let application = Application {
            number: self.revision,
            order: Some(order.clone()),
            is_from_top,
            is_held: false,
            progress: Progress::default(),
            actor: self.actor.name.clone(),
            requested_at: self.at,
            ended_at: None,
        };
        if found.is_none() {
            self.check_site_count()?;
        }
        Ok(match found {
            Some(site)
                if !is_from_top
                    && site.application.is_from_top
                    && !site.application.progress.stage.has_ended() =>
            {
                return Err(wrong_state(codes::site_in_rollout(&name)));
            }
            Some(site) => Site { application, ..site },
            None => Site::new(&self.actor.project, name, application, self.revision),
        })
    }

    pub(super) fn withdraw(&mut self, site: &mut Site, ticket: Ticket) -> Result<(), Reason> {
        let is_unbegun = |it: &&mut Assignment| it.ticket.has_rollout_of(ticket) && it.undo == Undo::Unneeded;
        let assignment = site.assignment.as_mut().filter(is_unbegun).ok_or(Reason::StaleReport)?;
        let progress =
            Progress::new(Stage::Skipped, "the rollout was undone before it changed anything here");
        (assignment.ticket, assignment.progress) = (ticket, progress.clone());
        if site.application.is_from_top && !site.application.progress.stage.has_ended() {
            self.set_progress(site, progress);
        }
        Ok(())
    }
}

/// `earlier` is the assignment of the same rollout.
fn assigned(ticket: Ticket, earlier: Option<Assignment>) -> Assignment {
    let (progress, watched, evicted) = Default::default();
    match earlier {
        Some(earlier) => Assignment { ticket, progress, ..earlier },
        None => Assignment { ticket, progress, undo: Undo::Unneeded, watched, evicted },
    }
}

//! Moves the records of a renamed site file to its new name, and back in an undo.

use crate::apply::context::{Cx, not_found, wrong_state};
use crate::records::site::{Application, Progress, Site, Stage, Undo};
use crate::records::site_journal::Journal;
use crate::values::codes;
use crate::values::reply::{Kind, Reason};

impl Cx<'_> {
    /// The caller stores `site`.
    pub(super) fn take_over_site(&mut self, site: &mut Site, from: &str) -> Result<(), Reason> {
        let earlier = self.state.fleet.site(&site.project, from).cloned();
        let mut earlier = earlier.ok_or_else(|| not_found(Kind::Site, from))?;
        if earlier.is_at_work() {
            return Err(wrong_state(codes::site_applying(&from)));
        }
        record_takeover(site, &earlier);
        for (key, owned) in std::mem::take(&mut earlier.owned) {
            site.owned.entry(key).or_insert(owned);
        }
        self.event(Kind::Site, from, from, "renamed", site.name.as_str());
        if earlier.assignment.is_some() {
            // Without the ticket, the top would send the earlier file again.
            self.put_site(earlier);
        } else {
            self.state.fleet.sites.remove(&(earlier.project, earlier.name));
        }
        Ok(())
    }

    /// The caller stores `site`.
    pub(super) fn give_back_site(&mut self, site: &mut Site) -> Result<(), Reason> {
        let Some(Undo::Journal(journal)) = site.assignment.as_mut().map(|it| &mut it.undo) else {
            return Err(Reason::StaleReport);
        };
        let takeover = journal.takeover.take().ok_or(Reason::StaleReport)?;
        // A repeated undo has nothing left to do for these records.
        for key in &takeover.keys {
            journal.owned.remove(key);
            journal.entries.remove(key);
        }
        let from = takeover.from.as_str();
        let earlier = self.state.fleet.site(&site.project, from).cloned();
        let mut earlier = earlier.unwrap_or_else(|| self.recreated_site(site, from));
        if earlier.is_at_work() {
            return Err(wrong_state(codes::site_applying(&from)));
        }
        for key in &takeover.keys {
            if let Some(owned) = site.owned.remove(key) {
                earlier.owned.entry(key.clone()).or_insert(owned);
            }
        }
        self.event(Kind::Site, &site.name, &site.name, "renamed", from);
        self.put_site(earlier);
        Ok(())
    }

    fn recreated_site(&self, successor: &Site, name: &str) -> Site {
        let application = Application {
            number: self.revision,
            order: None,
            is_from_top: false,
            is_held: false,
            progress: Progress::new(Stage::Succeeded, "the undo of a rollout has returned its records"),
            ended_at: Some(self.at),
            ..successor.application.clone()
        };
        Site::new(&successor.project, name, application, self.revision)
    }
}

/// A takeover is the first change of a rollout, so it opens the journal.
fn record_takeover(site: &mut Site, earlier: &Site) {
    let Some(assignment) = site.assignment.as_mut().filter(|_| site.application.is_from_top) else { return };
    if assignment.undo == Undo::Unneeded {
        assignment.undo = Undo::Journal(Journal::new(&site.owned));
    }
    let Undo::Journal(journal) = &mut assignment.undo else { return };
    let takeover = journal.takeover.get_or_insert_default();
    takeover.from.clone_from(&earlier.name);
    for (key, owned) in &earlier.owned {
        if !site.owned.contains_key(key) {
            takeover.keys.insert(key.clone());
            journal.owned.insert(key.clone(), owned.clone());
        }
    }
}

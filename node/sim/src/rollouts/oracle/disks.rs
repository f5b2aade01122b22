//! Checks after each step that no disk was replaced or deleted without an approval for that change.

use super::{Aspect, Request};
use crate::rollouts::cluster::{Guest, Guests};
use crate::rollouts::file::{NAMES, Name};
use crate::rollouts::outcome::{Count, Fault};
use crate::rollouts::world::World;

impl World {
    pub fn check_step(&mut self, at: usize, before: &Guests) {
        let after = self.cells[at].cluster.guests();
        for name in NAMES.into_iter().filter(|name| before.get(name) != after.get(name)) {
            let (old, new) = (before.get(name), after.get(name));
            self.log.trace(|| format!("  cell{at}: {name} becomes {new:?}"));
            let history = &mut self.cells[at].history;
            let (serial, is_undo) = (history.job().serial, history.job().is_undo);
            history.position.is_partial = true;
            if let Some((old, new)) = old.zip(new).filter(|(old, new)| old.content == new.content) {
                history
                    .job_mut()
                    .unprotected
                    .extend((old.spec.is_protected && !new.spec.is_protected).then_some(name));
                continue;
            }
            if let Some(new) = new.filter(|_| is_undo && old.is_none()) {
                history.bring_back(name, new.id);
            }
            match new {
                Some(new) if !is_undo => {
                    history.disk_makers.insert(new.content, serial);
                    history.vm_makers.extend(old.is_none().then_some((new.id, serial)));
                }
                Some(new) if history.disk_makers.contains_key(&new.content) => {
                    self.log.count(Count::DisksFromTrash)
                }
                _ => {}
            }
            let Some(old) = old else { continue };
            let checked = if is_undo {
                self.check_undone_disk(at, name, old, new)
            } else {
                self.check_lost_disk(at, name, old, new)
            };
            if let Err(fault) = checked {
                let actor = if is_undo { "the undo of" } else { "rollout" };
                self.log.violation(
                    fault,
                    format!("{actor} #{serial} has removed the disk of {name} in cell{at}"),
                );
            }
        }
    }

    /// An undo may remove only the disks and the VMs of its own rollout.
    fn check_undone_disk(
        &self,
        at: usize,
        name: Name,
        old: &Guest,
        new: Option<&Guest>,
    ) -> Result<(), Fault> {
        if self.stems_from_missed_rollout(at, name) {
            return Err(Fault::UnapprovedLoss);
        }
        let history = &self.cells[at].history;
        let serial = history.job().serial;
        let maker = if new.is_some() {
            history.disk_makers.get(&old.content)
        } else {
            history.vm_makers.get(&old.id)
        };
        match maker {
            Some(maker) if *maker == serial => Ok(()),
            Some(maker) if new.is_none() && self.requests[*maker].number == self.requests[serial].number => {
                Err(Fault::ReusedNumber)
            }
            _ => Err(Fault::UnapprovedLoss),
        }
    }

    /// Whether the rollout that follows the undo wants the same disk, and no user has accepted its loss.
    pub(super) fn stems_from_missed_rollout(&self, at: usize, name: Name) -> bool {
        let job = self.cells[at].history.job();
        let (undone, next) = (&self.requests[job.serial], job.after_undo.map(|it| &self.requests[it]));
        let wants_same_disk = |next: &Request| {
            next.file.contains_key(name)
                && [Aspect::Image, Aspect::Cmdline].into_iter().all(|it| next.agrees(undone, name, it))
        };
        !job.accepts_data_loss && next.is_some_and(wants_same_disk)
    }

    fn check_lost_disk(
        &mut self,
        at: usize,
        name: Name,
        old: &Guest,
        new: Option<&Guest>,
    ) -> Result<(), Fault> {
        let history = &self.cells[at].history;
        let (job, position) = (history.job(), &history.position);
        let request = &self.requests[job.serial];
        let missed = job.earlier.iter().filter(|(serial, _)| Some(*serial) > position.applied);
        let mut missed = missed.map(|(serial, _)| &self.requests[*serial]);
        let is_adopted = history.origin_of(job.serial).is_some_and(|it| !it.position.claimed.contains(name));
        // A missed rollout would have removed the protection in a separate step.
        let may_unprotect =
            !is_adopted && missed.clone().any(|it| it.file.get(name).is_some_and(|it| !it.is_protected));
        if old.spec.is_protected || job.unprotected.contains(name) && !may_unprotect {
            return Err(if is_adopted && new.is_some() {
                Fault::ProtectedVmRebuilt
            } else {
                Fault::UnapprovedLoss
            });
        }
        let (aspect, count) = match (request.file.get(name), new) {
            (None, None) if position.claimed.contains(name) => (Aspect::Existence, Count::Prunes),
            (Some(wanted), None) if wanted.cmdline != old.spec.cmdline => {
                (Aspect::Cmdline, Count::Replacements)
            }
            (Some(wanted), Some(new)) if wanted.image != old.spec.image && wanted.image == new.spec.image => {
                (Aspect::Image, Count::Rebuilds)
            }
            _ => return Err(Fault::UnapprovedLoss),
        };
        self.log.count(count);
        if !request.allows(aspect) {
            if !missed.any(|it| it.allows(aspect) && it.agrees(request, name, aspect)) {
                return Err(Fault::UnapprovedLoss);
            }
            self.log.count(Count::LateApprovals);
        }
        Ok(())
    }
}

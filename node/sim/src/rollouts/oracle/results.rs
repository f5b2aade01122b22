//! Checks the result of a cell's work: a success must be true, and a failure must have a cause.

use holm_api::site::LocalEdits;
use holm_model::site::{Progress, Stage};

use super::{Aspect, Position, destructive_change};
use crate::rollouts::file::{NAMES, Name};
use crate::rollouts::outcome::{Count, Fault};
use crate::rollouts::world::World;

type Checked = Result<(), (Fault, String)>;

impl World {
    pub fn check_end(&mut self, at: usize, progress: &Progress) {
        self.log.trace(|| format!("  cell{at}: {:?} {}", progress.stage, progress.message));
        let cell = &mut self.cells[at];
        let job = cell.history.job_mut();
        job.stage = progress.stage;
        let checked = match (progress.stage, job.is_undo) {
            (Stage::Succeeded, false) => self.check_success(at),
            (Stage::Succeeded, true) => self.check_undo_success(at),
            _ if job.is_disturbed || cell.cluster.is_shut_down() => Ok(()),
            (_, false) => self.check_failure(at).map_err(|fault| (fault, progress.message.clone())),
            (_, true) => self.check_undo_failure(at).map_err(|fault| (fault, progress.message.clone())),
        };
        if let Err((fault, detail)) = checked {
            self.log.violation(fault, format!("cell{at} has {}: {detail}", progress.stage.as_str()));
        }
    }

    fn check_success(&mut self, at: usize) -> Checked {
        let (guests, history) = (self.cells[at].cluster.guests(), &mut self.cells[at].history);
        let (serial, old) = (history.job().serial, &history.position);
        let request = &self.requests[serial];
        let mut new = Position {
            applied: Some(serial),
            claimed: request.file.keys().copied().collect(),
            ..Position::default()
        };
        for name in NAMES {
            let guest = guests.get(name);
            let Some(wanted) = request.file.get(name) else {
                if guest.is_some_and(|it| old.owned.contains(&it.id)) {
                    return Err((Fault::FalseSuccess, format!("{name} was not pruned")));
                }
                new.edits.extend(guest.filter(|it| it.spec.is_protected).map(|_| (name, Aspect::Protection)));
                continue;
            };
            if guest
                .is_some_and(|it| it.spec.is_protected && !wanted.is_protected && !old.owned.contains(&it.id))
            {
                self.log.count(Count::ProtectedAdoptions);
            }
            new.owned.extend(guest.map(|it| it.id));
            for aspect in Aspect::differences(guest.map(|it| it.spec), Some(*wanted)) {
                let may_stay = request.options.local_edits == LocalEdits::Keep
                    || aspect == Aspect::Protection && !wanted.is_protected;
                if !(may_stay && old.edits.contains(&(name, aspect))) {
                    return Err((Fault::FalseSuccess, format!("{aspect:?} of {name} differs from the file")));
                }
                new.edits.insert((name, aspect));
            }
        }
        history.position = new;
        self.log.count(Count::Successes);
        Ok(())
    }

    /// Apart from later local edits, the cell must be as it was before the rollout.
    fn check_undo_success(&mut self, at: usize) -> Checked {
        let cell = &mut self.cells[at];
        let (guests, job) = (cell.cluster.guests(), cell.history.job());
        let Some(mut origin) = cell.history.origin_of(job.serial).cloned() else { return Ok(()) };
        for name in NAMES {
            let (old, new) = (origin.guests.get(name), guests.get(name));
            let is_edited = |aspect| origin.later_edits.contains(&(name, aspect));
            let mut differences = Aspect::differences(old.map(|it| it.spec), new.map(|it| it.spec));
            differences
                .extend(old.zip(new).filter(|(old, new)| old.is_on != new.is_on).map(|_| Aspect::Power));
            if let Some(aspect) = differences.into_iter().find(|it| !is_edited(*it)) {
                return Err((Fault::FalseSuccess, format!("{aspect:?} of {name} was not undone")));
            }
            if let Some((old, new)) = old.zip(new)
                && old.content != new.content
                && !is_edited(Aspect::Image)
            {
                let is_in_trash = cell.cluster.has_in_trash(old.content);
                if is_in_trash || !job.accepts_data_loss {
                    let is_pruned = is_in_trash && !self.requests[job.serial].file.contains_key(name);
                    let fault = if is_pruned { Fault::BlankVmAfterUndo } else { Fault::FalseSuccess };
                    return Err((fault, format!("{name} lacks its earlier disk after the undo")));
                }
                self.log.count(Count::AcceptedLosses);
            }
        }
        origin.position.edits.extend(origin.later_edits);
        cell.history.position = origin.position;
        self.log.count(Count::UndoSuccesses);
        Ok(())
    }

    fn check_failure(&mut self, at: usize) -> Result<(), Fault> {
        let (history, mut fault) = (&self.cells[at].history, Fault::UnjustifiedFailure);
        let (request, position) = (&self.requests[history.job().serial], &history.position);
        for (name, guest) in self.cells[at].cluster.guests() {
            let wanted = request.file.get(name);
            let change = destructive_change(guest.spec, wanted)
                .filter(|_| wanted.is_some() || position.claimed.contains(name));
            let Some(aspect) = change else { continue };
            let is_edited = |aspect| position.edits.contains(&(name, aspect));
            if guest.spec.is_protected {
                self.log.count(Count::RefusalsForProtection);
                return Ok(());
            }
            // A replacement must not drop local edits, and a missed approval does not cover them.
            let drops_edits = aspect == Aspect::Cmdline && Aspect::ALL.into_iter().any(is_edited);
            if drops_edits
                || !request.allows(aspect) && (is_edited(aspect) || !self.is_owed(at, name, aspect))
            {
                self.log.count(Count::RefusalsForOptions);
                return Ok(());
            }
            if !request.allows(aspect) {
                fault = Fault::MissedApproval;
            }
        }
        Err(fault)
    }

    /// Whether a rollout that the cell has missed has approved the change, and all later ones want it too.
    fn is_owed(&self, at: usize, name: Name, aspect: Aspect) -> bool {
        let history = &self.cells[at].history;
        let (job, request) = (history.job(), &self.requests[history.job().serial]);
        let missed = job
            .earlier
            .iter()
            .rev()
            .take_while(|(serial, is_awaited)| *is_awaited && Some(*serial) > history.position.applied);
        missed
            .map(|(serial, _)| &self.requests[*serial])
            .take_while(|it| it.agrees(request, name, aspect) && !self.has_lost_order_after(at, it.began))
            .any(|it| it.allows(aspect))
    }

    fn check_undo_failure(&mut self, at: usize) -> Result<(), Fault> {
        let cell = &self.cells[at];
        let (guests, job) = (cell.cluster.guests(), cell.history.job());
        let origin = cell.history.origin_of(job.serial).ok_or(Fault::UnjustifiedFailure)?;
        let has_cause = |name: Name| {
            let (old, new) = (origin.guests.get(name), guests.get(name));
            let is_edited = |aspect| origin.later_edits.contains(&(name, aspect));
            let is_gone =
                is_edited(Aspect::Image) || old.is_some_and(|it| !cell.cluster.has_in_trash(it.content));
            let is_blocked = is_edited(Aspect::Protection) && new.is_some_and(|it| it.spec.is_protected);
            is_edited(Aspect::Existence)
                || old.map(|it| it.content) != new.map(|it| it.content)
                    && (is_blocked
                        || is_gone && !job.accepts_data_loss
                        || self.stems_from_missed_rollout(at, name))
        };
        let is_justified = NAMES.into_iter().any(has_cause);
        self.log.count(Count::UndoRefusals);
        is_justified.then_some(()).ok_or(Fault::UnjustifiedFailure)
    }
}

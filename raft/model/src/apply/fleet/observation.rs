//! On a top, the reports of cells on their present state.

use crate::apply::context::Cx;
use crate::records::rollout::{PresentFile, PresentState, Rollout, Target};
use crate::records::site::Stage;
use crate::rules::wanted::{files, history, issuer, lost_rollout};
use crate::values::id::ClusterId;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn observe_cell(&mut self, cell: ClusterId, new: &PresentState) -> Result<Outcome, Reason> {
        let (name, now) = (self.known_cell(cell)?, self.as_of_now());
        let lost: Vec<_> = new.files.iter().map(|it| lost_rollout(self.state, cell, it.file())).collect();
        let old = self.state.fleet.observations.insert(cell, new.clone());
        let is_restored = old.as_ref().is_some_and(|old| new.is_restored_since(old));
        for (present, lost) in new.files.iter().zip(lost) {
            match (lost, lost_rollout(self.state, cell, present.file())) {
                (None, Some(_)) => self.event(Kind::Cell, cell, &name, "ahead", present.site.as_str()),
                (Some(_), None)
                    if !is_restored
                        && issuer(self.state, cell, present)
                            .is_some_and(|(it, target)| target.is_open() || it.leaves_out(target)) =>
                {
                    self.change_target(present.ticket.rollout, cell, |target| target.lost = lost)
                }
                _ => {}
            }
            // A delayed order can arrive after the cell has skipped it.
            let is_new = old
                .as_ref()
                .and_then(|old| old.file(present.file()))
                .is_none_or(|it| it.ticket != present.ticket);
            if is_new
                && issuer(self.state, cell, present)
                    .is_some_and(|(it, target)| it.id().is_some() && !it.is_undo && it.leaves_out(target))
            {
                self.change_target(present.ticket.rollout, cell, |target| target.is_partial = true);
            }
        }
        for earlier in old.iter().flat_map(|old| &old.files) {
            self.leave_ticket(cell, earlier, new.file(earlier.file()), is_restored);
        }
        let (state, mut behind) = (&*self.state, Vec::new());
        for file in files(state, cell) {
            // Without a restore, a missing file was forgotten or renamed on purpose.
            let is_gone = is_restored && old.as_ref().is_some_and(|old| old.file(file).is_some());
            let present = new.file(file);
            // An undo makes the cell ahead again only if the cell has made it.
            let lacks_undo = present
                .and_then(|it| issuer(state, cell, it))
                .is_some_and(|(it, target)| it.is_undo && must_repeat(it, target, present, is_restored));
            if (present.is_some() || is_gone) && (lacks_undo || lost_rollout(state, cell, file).is_none()) {
                let parts = history(state, cell, file)
                    .filter(|(it, target)| must_repeat(it, target, present, is_restored));
                behind.extend(parts.map(|(it, _)| it.number));
            }
        }
        if !behind.is_empty() {
            self.event(Kind::Cell, cell, &name, "behind", "");
        }
        for number in behind {
            self.change_target(number, cell, |target| target.reissue(now));
        }
        Ok(Outcome::Cell(cell))
    }

    /// Notes the state to which the undo of a later rollout would return the cell.
    fn leave_ticket(
        &mut self,
        cell: ClusterId,
        earlier: &PresentFile,
        present: Option<&PresentFile>,
        is_restored: bool,
    ) {
        let (left, taken) = (earlier.ticket.rollout, present.map_or(0, |it| it.ticket.rollout));
        if is_restored {
            let later = history(self.state, cell, earlier.file())
                .filter(|(it, target)| it.number > taken && target.lost.is_some());
            let numbers: Vec<u32> = later.map(|(it, _)| it.number).collect();
            for number in numbers {
                self.change_target(number, cell, |target| target.lost = None);
            }
        } else if left < taken && issuer(self.state, cell, earlier).is_some_and(|(_, it)| it.is_open()) {
            self.change_target(left, cell, |target| target.is_partial = true);
        }
    }

    fn change_target(&mut self, number: u32, cell: ClusterId, change: impl FnOnce(&mut Target)) {
        let mut rollout = self.state.fleet.rollouts[&number].clone();
        change(rollout.targets.get_mut(&cell).expect("the rollout is in the cell's history"));
        self.put_rollout(rollout);
    }
}

/// Whether the cell has lost the work that it did for this rollout.
fn must_repeat(rollout: &Rollout, target: &Target, present: Option<&PresentFile>, is_restored: bool) -> bool {
    let has_succeeded = target.progress.stage == Stage::Succeeded;
    let Some(present) = present else { return has_succeeded && !rollout.is_undo };
    let (taken, issued) =
        ((Some(present.ticket.issued), present.ticket.rollout), (target.issued, rollout.number));
    if taken == issued {
        has_succeeded && !present.has_succeeded || target.is_open() && present.is_interrupted
    } else if rollout.is_undo {
        // A delayed order can also arrive after its undo has found nothing to do.
        let is_late = rollout.id().is_some() && !has_succeeded && !target.is_partial;
        present.ticket.rollout == rollout.number && (is_restored || is_late) && rollout.leaves_out(target)
    } else {
        has_succeeded && (taken < issued || present.ticket.rollout < rollout.number)
    }
}

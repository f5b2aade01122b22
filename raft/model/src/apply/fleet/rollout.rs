//! Rollouts: their waves, the reports of their cells, and the requests that steer them.

use super::clipped;
use crate::apply::context::{Cx, not_found, wrong_state};
use crate::command::RolloutChange;
use crate::records::cell::AsOf;
use crate::records::rollout::{Proof, Rollout, RolloutState, Target};
use crate::records::site::{Progress, Stage};
use crate::rules::rollouts::{self, Move, is_watched, lacks_proof, next_move, overtaken_by, wants_proof};
use crate::values::codes;
use crate::values::id::ClusterId;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn change_rollout(&mut self, number: u32, change: &RolloutChange) -> Result<Outcome, Reason> {
        let rollouts = &self.state.fleet.rollouts;
        let mut rollout = rollouts.get(&number).cloned().ok_or_else(|| not_found(Kind::Rollout, number))?;
        let later = overtaken_by(self.state, &rollout);
        let refusal = |what: &str| Err(wrong_state(codes::rollout_in_state(&number, &what)));
        match (change, rollout.state, later) {
            (RolloutChange::Advance, ..) => self.advance_rollout(&mut rollout)?,
            (RolloutChange::Report { cell, issued, progress }, ..) => {
                self.report_target(&mut rollout, *cell, *issued, progress)?
            }
            (RolloutChange::PauseFor { cell, issued, progress }, before, _) => {
                self.report_target(&mut rollout, *cell, *issued, progress)?;
                if rollout.state != before {
                    rollout.state = RolloutState::Paused;
                    self.rollout_event(&rollout, "paused");
                }
            }
            (RolloutChange::Prove { cell, soak_since, proof, problems, versions }, ..) => {
                let is_wanted = rollout.soak_since == Some(*soak_since)
                    && rollout.targets.get(cell).is_some_and(|it| wants_proof(&rollout, it, self.at));
                let target =
                    rollout.targets.get_mut(cell).filter(|_| is_wanted).ok_or(Reason::StaleReport)?;
                target.new_problems.clone_from(problems);
                let has_waited = target.proof.replace(proof.clone()).is_some() && !lacks_proof(target);
                if *proof == Proof::Given && !rollout.has_fixed_versions() {
                    rollout.versions.add(versions);
                }
                // The other cells may have got new problems in the meantime.
                if has_waited && self.supports(Feature::RolloutResults) {
                    let wave = rollout.wave;
                    self.change_targets(&mut rollout, |target, _| {
                        if target.wave == wave && !lacks_proof(target) {
                            target.proof = None;
                        }
                    });
                    rollout.targets.get_mut(cell).expect("the target was checked").proof =
                        Some(proof.clone());
                }
            }
            (RolloutChange::NoteProblems { cell, problems }, ..) => {
                let target = rollout.targets.get_mut(cell).filter(|it| it.known_problems.is_none());
                target.ok_or(Reason::StaleReport)?.known_problems = Some(problems.clone());
            }
            (RolloutChange::Cancel, ..) if rollout.targets.values().any(|it| rollout.is_open_for(it)) => {
                (rollout.state, rollout.cancelled_by) =
                    (RolloutState::Replaced, Some(self.actor.name.clone()));
                self.rollout_event(&rollout, "cancelled");
            }
            (RolloutChange::Pause, RolloutState::Running | RolloutState::Done, _) => {
                rollout.state = RolloutState::Paused;
                self.rollout_event(&rollout, "paused");
            }
            (RolloutChange::Resume { skips_failed }, RolloutState::Paused | RolloutState::Failed, _) => {
                self.resume_rollout(&mut rollout, *skips_failed)
            }
            (RolloutChange::AcceptProblems { .. }, RolloutState::Running, _) => {
                if !self.accept_problems(&mut rollout) {
                    return refusal("not waiting for a problem");
                }
            }
            (
                RolloutChange::AcceptProblems { skips_failed },
                RolloutState::Paused | RolloutState::Failed,
                _,
            ) => {
                self.accept_problems(&mut rollout);
                self.resume_rollout(&mut rollout, *skips_failed)
            }
            (RolloutChange::Undo { .. }, ..) if rollout.is_for_hosts() => {
                return Err(wrong_state(codes::rollout_of_hosts_not_undone(&number)));
            }
            (RolloutChange::Undo { .. }, _, Some(later)) => {
                return Err(wrong_state(codes::rollout_overtaken(&number, &later)));
            }
            (&RolloutChange::Undo { is_urgent, accepts_data_loss }, ..)
                if self.supports(Feature::RolloutResults)
                    && amends_undo(&rollout, is_urgent, accepts_data_loss) =>
            {
                rollout.is_urgent |= is_urgent;
                rollout.accepts_data_loss |= accepts_data_loss;
                rollout.cancelled_by = None;
                // A cell reads the options only with a new ticket.
                self.change_targets(&mut rollout, |target, now| {
                    if target.is_open() && target.progress.stage < Stage::Applying {
                        (target.issued, target.progress) = (Some(now), Progress::default());
                    }
                });
                self.resume_rollout(&mut rollout, false);
            }
            (&RolloutChange::Undo { is_urgent, accepts_data_loss: true }, ..)
                if rollout.is_undo && !rollout.accepts_data_loss =>
            {
                (rollout.accepts_data_loss, rollout.is_urgent) = (true, rollout.is_urgent || is_urgent);
                self.resume_rollout(&mut rollout, false);
            }
            (RolloutChange::Undo { .. }, RolloutState::Done, _)
                if rollout.is_undo
                    && self.supports(Feature::WantedStates)
                    && rollout.targets.values().all(|it| it.progress.stage.has_ended()) =>
            {
                return refusal("already undone");
            }
            (RolloutChange::Undo { .. }, ..) if rollout.is_undo => return refusal("already being undone"),
            (&RolloutChange::Undo { is_urgent, accepts_data_loss }, ..) => {
                rollout = Rollout {
                    is_undo: true,
                    is_urgent,
                    accepts_data_loss,
                    state: RolloutState::Running,
                    soak_since: None,
                    cancelled_by: None,
                    ..rollout
                };
                // Lost entries may have released further waves, so only the cells know whether they were reached.
                let asks_all =
                    rollout.identity.is_some_and(|it| it.began.generation < self.state.generation());
                self.change_targets(&mut rollout, |target, now| match target.issued {
                    Some(_) => target.reissue(now),
                    None if asks_all => target.reissue(now),
                    None => {
                        target.progress =
                            Progress::new(Stage::Skipped, "the rollout had not reached the cell")
                    }
                });
                self.rollout_event(&rollout, "undoing");
            }
            _ if rollout.cancelled_by.is_some() => return refusal("cancelled"),
            (_, state, _) => return refusal(state.as_str()),
        }
        Ok(self.put_rollout(rollout))
    }

    fn advance_rollout(&mut self, rollout: &mut Rollout) -> Result<(), Reason> {
        let next = next_move(self.state, rollout, self.at).ok_or(Reason::StaleReport)?;
        if next == Move::BeginSoak && !rollout.has_fixed_versions() {
            rollout.versions = Default::default();
        }
        if rollout.needs_proof() {
            let wave = rollout.wave;
            self.change_targets(rollout, |target, _| match next {
                _ if (target.wave, target.progress.stage) != (wave, Stage::Succeeded) => {}
                Move::BeginSoak => target.proof = None,
                _ if lacks_proof(target) => target.proof = Some(Proof::Away),
                _ => {}
            });
            (rollout.soak_since, rollout.has_passed) = (None, next == Move::Finish);
        }
        match next {
            Move::Substitute(cell) => {
                let (wave, issued) = (rollout.wave, Some(self.as_of_now()));
                let target = rollout.targets.get_mut(&cell).expect("the move names a target");
                (target.wave, target.issued) = (wave, issued);
            }
            Move::BeginSoak => rollout.soak_since = Some(self.at),
            Move::ReleaseWave => self.release_wave(rollout),
            Move::Finish => {
                rollout.state = RolloutState::Done;
                self.rollout_event(rollout, "done");
            }
        }
        Ok(())
    }

    pub(super) fn release_wave(&mut self, rollout: &mut Rollout) {
        let next =
            rollout.targets.values().filter(|target| target.issued.is_none()).map(|target| target.wave).min();
        (rollout.wave, rollout.soak_since) = (next.unwrap_or(rollout.wave), None);
        self.change_targets(rollout, |target, now| {
            if Some(target.wave) == next {
                target.issued = Some(now);
            }
        });
        self.rollout_event(rollout, "wave-released");
    }

    /// Returns whether the wave has waited for any problem.
    fn accept_problems(&mut self, rollout: &mut Rollout) -> bool {
        let found: Vec<_> =
            rollouts::problems(self.state, rollout).map(|(cell, text)| (cell, text.to_owned())).collect();
        if found.is_empty() {
            return false;
        }
        for (cell, description) in found {
            let target = rollout.targets.get_mut(&cell).expect("the problem names a target");
            let message = codes::rollout_cell(&target.name, &description);
            target.known_problems.get_or_insert_default().append(&mut target.new_problems);
            target.accepted_problems.insert(description);
            self.event(Kind::Rollout, rollout.number, &rollout.site, "problems-accepted", message);
        }
        // All cells of the wave are checked again, because they may have got other problems in the meantime.
        let wave = rollout.wave;
        self.change_targets(rollout, |target, _| {
            if target.wave == wave {
                target.proof = None;
            }
        });
        true
    }

    fn resume_rollout(&mut self, rollout: &mut Rollout, skips_failed: bool) {
        let is_partial = self.supports(Feature::WantedStates);
        self.change_targets(rollout, |target, now| match target.progress.stage {
            Stage::Failed if skips_failed => {
                (target.progress.stage, target.is_partial) = (Stage::Skipped, is_partial)
            }
            Stage::Failed => target.reissue(now),
            // After a recovery of the top, the cell may know later tickets.
            stage if !stage.has_ended() && target.issued.is_some_and(|it| it.generation < now.generation) => {
                target.issued = Some(now)
            }
            _ => {}
        });
        (rollout.state, rollout.soak_since) = (RolloutState::Running, None);
        self.rollout_event(rollout, "resumed");
        let skipped: Vec<_> = rollout
            .targets
            .iter()
            .filter(|(_, it)| it.progress.stage == Stage::Skipped)
            .map(|(cell, _)| *cell)
            .collect();
        skipped.into_iter().for_each(|cell| self.reissue_earlier(rollout, cell));
    }

    fn report_target(
        &mut self,
        rollout: &mut Rollout,
        cell: ClusterId,
        issued: AsOf,
        progress: &Progress,
    ) -> Result<(), Reason> {
        rollout
            .targets
            .get(&cell)
            .filter(|it| it.issued == Some(issued) && is_watched(rollout, it))
            .ok_or(Reason::StaleReport)?;
        // A cell that joins its wave late proves the file only after a whole soak.
        if rollout.needs_proof()
            && rollout.targets.get(&cell).is_some_and(|it| it.is_open() && it.wave == rollout.wave)
        {
            rollout.soak_since = None;
        }
        let target = rollout.targets.get_mut(&cell).expect("the target was checked");
        target.progress = clipped(progress);
        let message = codes::rollout_cell(&target.name, &target.progress.message);
        if progress.stage == Stage::Failed && rollout.state != RolloutState::Replaced {
            // A pause holds an undo, which a failure does not.
            if !(rollout.is_undo && rollout.state == RolloutState::Paused) {
                rollout.state = RolloutState::Failed;
            }
            self.event(Kind::Rollout, rollout.number, &rollout.site, "failed", message);
        }
        if rollout.leaves_out(&rollout.targets[&cell]) {
            self.reissue_earlier(rollout, cell);
        }
        Ok(())
    }

    /// A cell that `rollout` has left out still has to get the earlier ones, and ignores their old tickets.
    fn reissue_earlier(&mut self, rollout: &Rollout, cell: ClusterId) {
        let now = self.as_of_now();
        let earlier = self
            .state
            .fleet
            .rollouts
            .values()
            .filter(|it| it.has_file_of(rollout) && it.number < rollout.number);
        for number in earlier.map(|it| it.number).collect::<Vec<_>>() {
            let target = self.state.fleet.rollouts.get_mut(&number).and_then(|it| it.targets.get_mut(&cell));
            if let Some(target) = target.filter(|it| it.issued.is_some() && !it.progress.stage.has_ended()) {
                target.issued = Some(now);
            }
        }
    }

    fn change_targets(&self, rollout: &mut Rollout, change: impl Fn(&mut Target, AsOf)) {
        let changed = |(cell, mut target)| {
            change(&mut target, self.as_of_now());
            (cell, target)
        };
        rollout.targets = std::mem::take(&mut rollout.targets).into_iter().map(changed).collect();
    }

    pub(super) fn as_of_now(&self) -> AsOf {
        AsOf { generation: self.state.generation(), revision: self.revision }
    }

    pub(super) fn rollout_event(&mut self, rollout: &Rollout, what: &str) {
        self.event(Kind::Rollout, rollout.number, &rollout.site, what, "");
    }

    pub(super) fn put_rollout(&mut self, rollout: Rollout) -> Outcome {
        let number = rollout.number;
        self.state.fleet.rollouts.insert(number, Rollout { revision: self.revision, ..rollout });
        Outcome::Rollout(number)
    }
}

/// Whether a repeated request adds an option to an unfinished undo, or continues a cancelled one.
fn amends_undo(rollout: &Rollout, is_urgent: bool, accepts_data_loss: bool) -> bool {
    let adds_option = is_urgent && !rollout.is_urgent || accepts_data_loss && !rollout.accepts_data_loss;
    let is_unfinished = rollout.targets.values().any(|it| !rollout.leaves_out(it));
    rollout.is_undo && (adds_option && is_unfinished || rollout.cancelled_by.is_some())
}

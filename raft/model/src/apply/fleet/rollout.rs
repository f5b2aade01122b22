//! Rollouts: their waves, the reports of their cells, and the requests that steer them.

use imbl::OrdMap;

use super::{check_order, clipped};
use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::command::{NewRollout, RolloutChange};
use crate::records::cell::AsOf;
use crate::records::rollout::{ROLLOUTS_MAX, Rollout, RolloutState, TARGETS_MAX, Target};
use crate::records::site::{Progress, Stage};
use crate::rules::rollouts::{Move, assignments, is_watched, next_move};
use crate::values::id::ClusterId;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn start_rollout(&mut self, new: &NewRollout) -> Result<Outcome, Reason> {
        limits::name("name", &new.site)?;
        check_order(&new.order)?;
        self.check_project(&self.actor.project)?;
        let mut targets = OrdMap::new();
        for (cells, wave) in new.waves.iter().filter(|cells| !cells.is_empty()).zip(1..) {
            for &cell in cells {
                targets.insert(
                    cell,
                    Target {
                        name: self.known_cell(cell)?,
                        wave,
                        issued: None,
                        progress: Progress::default(),
                    },
                );
            }
        }
        if !(1..=TARGETS_MAX).contains(&targets.len()) {
            return Err(invalid("cells", codes::out_of_range(&targets.len(), &1, &TARGETS_MAX)));
        }
        let rollouts = &self.state.fleet.rollouts;
        let mut rollout = Rollout {
            number: rollouts.keys().next_back().map_or(1, |last| last.saturating_add(1)),
            project: self.actor.project.clone(),
            site: new.site.clone(),
            order: new.order.clone(),
            state: RolloutState::Running,
            is_undo: false,
            is_urgent: false,
            targets,
            wave: 0,
            soak_ms: new.soak_ms,
            soak_since: None,
            actor: self.actor.name.clone(),
            started_at: self.at,
            revision: self.revision,
        };
        let previous = rollouts.values().rfind(|other| other.has_file_of(&rollout)).cloned();
        if let Some(running) = previous.as_ref().filter(|it| it.state == RolloutState::Running) {
            return Err(wrong_state(codes::rollout_running(&running.number)));
        }
        self.remove_old_rollout()?;
        if let Some(previous) =
            previous.filter(|it| it.is_held() && self.state.fleet.rollouts.contains_key(&it.number))
        {
            self.put_rollout(Rollout { state: RolloutState::Replaced, ..previous });
        }
        self.rollout_event(&rollout, "started");
        self.release_wave(&mut rollout);
        Ok(self.put_rollout(rollout))
    }

    /// Makes space for one more. A rollout stays while a cell still has to get it.
    fn remove_old_rollout(&mut self) -> Result<(), Reason> {
        if self.state.fleet.rollouts.len() < ROLLOUTS_MAX {
            return Ok(());
        }
        let open = assignments(self.state).filter(|(_, it, target)| {
            it.state != RolloutState::Replaced && !target.progress.stage.has_ended()
        });
        let open: Vec<u32> = open
            .filter(|(cell, ..)| self.state.cells.cells.contains_key(cell))
            .map(|(_, rollout, _)| rollout.number)
            .collect();
        let is_spent = |it: &&Rollout| it.state != RolloutState::Running && !open.contains(&it.number);
        let oldest = self.state.fleet.rollouts.values().find(is_spent).map(|it| it.number);
        let oldest =
            oldest.ok_or_else(|| Reason::Limit { message: codes::too_many_rollouts(&ROLLOUTS_MAX) })?;
        self.state.fleet.rollouts.remove(&oldest);
        Ok(())
    }

    pub(super) fn change_rollout(&mut self, number: u32, change: &RolloutChange) -> Result<Outcome, Reason> {
        let rollouts = &self.state.fleet.rollouts;
        let mut rollout = rollouts.get(&number).cloned().ok_or_else(|| not_found(Kind::Rollout, number))?;
        let later = rollouts
            .values()
            .rfind(|other| other.has_file_of(&rollout) && other.number > number)
            .map(|it| it.number);
        let refusal = |what: &str| Err(wrong_state(codes::rollout_in_state(&number, &what)));
        match (change, rollout.state, later) {
            (RolloutChange::Advance, ..) => self.advance_rollout(&mut rollout)?,
            (RolloutChange::Report { cell, issued, progress }, ..) => {
                self.report_target(&mut rollout, *cell, *issued, progress)?
            }
            (RolloutChange::Pause, RolloutState::Running | RolloutState::Done, _) => {
                rollout.state = RolloutState::Paused;
                self.rollout_event(&rollout, "paused");
            }
            (RolloutChange::Resume { skips_failed }, RolloutState::Paused | RolloutState::Failed, _) => {
                self.resume_rollout(&mut rollout, *skips_failed)
            }
            (RolloutChange::Undo { .. }, _, Some(later)) => {
                return Err(wrong_state(codes::rollout_overtaken(&number, &later)));
            }
            (RolloutChange::Undo { .. }, ..) if rollout.is_undo => return refusal("already being undone"),
            (&RolloutChange::Undo { is_urgent }, ..) => {
                rollout = Rollout {
                    is_undo: true,
                    is_urgent,
                    state: RolloutState::Running,
                    soak_since: None,
                    ..rollout
                };
                self.change_targets(&mut rollout, |target, now| match target.issued {
                    Some(_) => (target.issued, target.progress) = (Some(now), Progress::default()),
                    None => {
                        target.progress =
                            Progress::new(Stage::Skipped, "the rollout had not reached the cell")
                    }
                });
                self.rollout_event(&rollout, "undoing");
            }
            (_, state, _) => return refusal(state.as_str()),
        }
        Ok(self.put_rollout(rollout))
    }

    fn advance_rollout(&mut self, rollout: &mut Rollout) -> Result<(), Reason> {
        match next_move(self.state, rollout, self.at).ok_or(Reason::StaleReport)? {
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

    fn release_wave(&mut self, rollout: &mut Rollout) {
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

    fn resume_rollout(&mut self, rollout: &mut Rollout, skips_failed: bool) {
        self.change_targets(rollout, |target, now| match target.progress.stage {
            Stage::Failed if skips_failed => target.progress.stage = Stage::Skipped,
            Stage::Failed => (target.issued, target.progress) = (Some(now), Progress::default()),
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

    fn as_of_now(&self) -> AsOf {
        AsOf { generation: self.state.generation(), revision: self.revision }
    }

    fn rollout_event(&mut self, rollout: &Rollout, what: &str) {
        self.event(Kind::Rollout, rollout.number, &rollout.site, what, "");
    }

    pub(super) fn put_rollout(&mut self, rollout: Rollout) -> Outcome {
        let number = rollout.number;
        self.state.fleet.rollouts.insert(number, Rollout { revision: self.revision, ..rollout });
        Outcome::Rollout(number)
    }
}

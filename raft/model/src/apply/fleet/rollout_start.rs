//! The start of a rollout, and the removal of old ones.

use imbl::OrdMap;

use super::check_order;
use crate::apply::context::{Cx, invalid, wrong_state};
use crate::command::NewRollout;
use crate::records::rollout::{
    Identity, KEPT_MAX, ROLLOUTS_MAX, Rollout, RolloutState, TARGETS_MAX, Target, is_for_hosts,
};
use crate::rules::rollouts::{assignments, overlapping};
use crate::rules::wanted::{next_number, to_follow, to_retire};
use crate::values::reply::{Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

/// Most removed rollouts whose ids a top remembers.
const RETIRED_MAX: usize = 10_000;

impl Cx<'_> {
    pub(super) fn start_rollout(&mut self, new: &NewRollout) -> Result<Outcome, Reason> {
        if !(self.supports(Feature::WantedStates) && is_for_hosts(&new.site) && new.id.is_some()) {
            limits::name("name", &new.site)?;
        }
        new.renamed_from.iter().try_for_each(|name| limits::name("renamed_from", name))?;
        check_order(&new.order)?;
        let project = self.project_of_rollout(new)?;
        self.check_project(&project)?;
        let mut targets = OrdMap::new();
        for (cells, wave) in new.waves.iter().filter(|cells| !cells.is_empty()).zip(1..) {
            for &cell in cells {
                targets.insert(cell, Target { name: self.known_cell(cell)?, wave, ..Target::default() });
            }
        }
        if !(1..=TARGETS_MAX).contains(&targets.len()) {
            return Err(invalid("cells", codes::out_of_range(&targets.len(), &1, &TARGETS_MAX)));
        }
        let mut rollout = Rollout {
            number: next_number(self.state),
            project,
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
            identity: new.id.map(|id| Identity { id, began: self.as_of_now() }),
            follow: new.follow.clone(),
            copy_of: new.copy_of,
            renamed_from: new.renamed_from.clone(),
            has_passed: false,
            accepts_data_loss: false,
            cancelled_by: None,
            versions: Default::default(),
        };
        let mut previous: Vec<Rollout> = overlapping(self.state, &rollout).cloned().collect();
        if !self.supports(Feature::WantedStates) {
            previous = Vec::from_iter(previous.pop());
        }
        if let Some(running) = previous.iter().find(|it| it.state == RolloutState::Running) {
            return Err(wrong_state(codes::rollout_running(&running.number)));
        }
        self.remove_old_rollout()?;
        for previous in previous {
            let is_replaced =
                self.supports(Feature::WantedStates) && previous.state == RolloutState::Replaced;
            if previous.is_held() && !is_replaced && self.state.fleet.rollouts.contains_key(&previous.number)
            {
                self.put_rollout(Rollout { state: RolloutState::Replaced, ..previous });
            }
        }
        self.rollout_event(&rollout, "started");
        self.release_wave(&mut rollout);
        Ok(self.put_rollout(rollout))
    }

    /// Makes space for one more. A rollout stays while a cell still has to get it.
    fn remove_old_rollout(&mut self) -> Result<(), Reason> {
        if self.supports(Feature::WantedStates) {
            let spent = to_retire(self.state)
                .ok_or_else(|| Reason::Limit { message: codes::too_many_rollouts(&KEPT_MAX) })?;
            self.retire_rollouts(&spent);
            return Ok(());
        }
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

    pub(super) fn retire_rollouts(&mut self, numbers: &[u32]) {
        let fleet = &mut self.state.fleet;
        for number in numbers {
            let id = fleet.rollouts.remove(number).and_then(|it| it.id());
            fleet.retired.insert(*number, id);
            if fleet.retired.len() > RETIRED_MAX {
                fleet.retired = fleet.retired.without_min().1;
            }
        }
    }

    /// The project of the new rollout. The controller that makes a copy acts for all projects.
    fn project_of_rollout(&self, new: &NewRollout) -> Result<String, Reason> {
        let Some(number) = new.copy_of else { return Ok(self.actor.project.clone()) };
        let is_due = new
            .waves
            .iter()
            .flatten()
            .all(|cell| to_follow(self.state, *cell).iter().any(|it| it.number == number));
        let original = self.state.fleet.rollouts.get(&number).filter(|_| is_due);
        original.map(|it| it.project.clone()).ok_or(Reason::StaleReport)
    }
}

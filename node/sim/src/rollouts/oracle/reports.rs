//! Checks the top's orders and reports against the true history of each cell.

use holm_model::command::RolloutChange;
use holm_model::rollout::{Proof, Rollout, RolloutState, Target};
use holm_model::site::Stage;
use holm_model::wanted::{CellSiteState, site_state};
use holm_model::{Revision, project};

use super::{Aspect, Job, Serial};
use crate::rollouts::cluster::Content;
use crate::rollouts::file::SITE;
use crate::rollouts::outcome::{Count, Fault};
use crate::rollouts::world::{World, cell_id};

impl World {
    /// Describes the order that the top is about to send.
    pub fn job(&self, at: usize, rollout: &Rollout) -> Job {
        let earlier = self.released(at).filter(|(it, _)| it.number < rollout.number && !it.is_undo);
        let is_awaited = |it: &Rollout, target: &Target| {
            it.state != RolloutState::Replaced && !target.progress.stage.has_ended()
        };
        let earlier = Vec::from_iter(earlier);
        let since_success = earlier.iter().rev().take_while(|(_, it)| it.progress.stage != Stage::Succeeded);
        let after_undo =
            since_success.filter(|(it, target)| is_awaited(it, target)).map(|(it, _)| self.serial(it)).next();
        Job {
            after_undo,
            serial: self.serial(rollout),
            issued: rollout.targets[&cell_id(at)].issued.unwrap_or_default().revision,
            is_undo: rollout.is_undo,
            accepts_data_loss: rollout.accepts_data_loss,
            earlier: earlier
                .into_iter()
                .map(|(it, target)| (self.serial(it), is_awaited(it, target)))
                .collect(),
            ..Job::default()
        }
    }

    /// A cell that is ahead may take only a rollout that began after its lost order.
    pub fn check_taken(&mut self, at: usize, job: &Job) {
        let Job { serial, issued, is_undo, .. } = *job;
        self.log.trace(|| {
            format!(
                "  cell{at}: takes {}#{serial} of revision {issued}",
                if is_undo { "the undo of " } else { "" }
            )
        });
        if self.has_lost_order_after(at, self.requests[serial].began) {
            self.log.violation(
                Fault::CellAheadChanged,
                format!("cell{at} has taken the older rollout #{serial}"),
            );
        }
        self.cells[at].history.jobs.push(job.clone());
    }

    /// Checks a result that the top has just stored.
    pub fn check_report(&mut self, at: usize, rollout: &Rollout, change: &RolloutChange) {
        let (serial, cell) = (self.serial(rollout), &self.cells[at]);
        let job = cell.history.jobs.last().filter(|it| (it.serial, it.is_undo) == (serial, rollout.is_undo));
        let (stage, origin, guests) =
            (job.map(|it| it.stage), cell.history.origin_of(serial), cell.cluster.guests());
        match change {
            RolloutChange::Report { progress, .. } => {
                let text =
                    || format!("top: cell{at} is {:?} with #{serial} {}", progress.stage, progress.message);
                self.log.trace(|| format!("  {}", text()));
                let mut edits = origin.into_iter().flat_map(|it| &it.later_edits);
                match progress.stage {
                    reported if stage == Some(reported) => {}
                    Stage::Succeeded => self.log.violation(Fault::FalseSuccess, text()),
                    Stage::Failed if self.is_ahead(at) => {}
                    Stage::Failed if !rollout.is_undo && edits.any(|it| it.1 == Aspect::Power) => {
                        self.log.count(Count::FailedCanaries)
                    }
                    // A cell can undo only its latest rollout.
                    Stage::Failed
                        if rollout.is_undo && cell.history.jobs.iter().any(|it| it.serial > serial) => {}
                    Stage::Failed => self.log.violation(Fault::UnjustifiedFailure, text()),
                    _ => {}
                }
            }
            RolloutChange::Prove { proof: Proof::Given, .. } => {
                self.log.count(Count::Proofs);
                let is_new = |name, id| {
                    origin.is_some_and(|it| !it.guests.contains_key(name))
                        && cell.history.vm_makers.get(id) == Some(&serial)
                };
                let is_off = guests
                    .iter()
                    .any(|(name, it)| is_new(name, &it.id) && (!it.is_on || cell.cluster.is_shut_down()));
                if stage != Some(Stage::Succeeded) || is_off {
                    self.log.violation(Fault::FalseSuccess, format!("cell{at} has not proved #{serial}"));
                }
            }
            _ => {}
        }
    }

    /// The disk that an undo needs must not expire while the top has the rollout or its undo open.
    pub fn check_expiry(&mut self, at: usize, content: Content) {
        let history = &self.cells[at].history;
        let Some(origin) = &history.origin else { return };
        let serial = origin.serial;
        let is_needed = origin
            .guests
            .iter()
            .any(|(name, it)| it.content == content && !origin.later_edits.contains(&(*name, Aspect::Image)));
        let is_latest =
            history.jobs.iter().skip_while(|it| it.serial != serial).all(|it| it.serial == serial);
        let is_open = self.released(at).any(|(it, target)| {
            let has_ended = it.state == RolloutState::Replaced
                || it.state == RolloutState::Done && target.progress.stage.has_ended();
            self.serial(it) == serial && !has_ended
        });
        if is_needed && is_latest && is_open {
            self.log.violation(
                Fault::NeededDiskExpired,
                format!("cell{at} has lost a disk while #{serial} is open"),
            );
        }
    }

    /// After the calm, each cell has its latest rollout, or the top reports a true reason.
    pub fn check_convergence(&mut self) {
        for at in 0..self.cells.len() {
            match self.final_state(at) {
                Ok(count) => self.log.count(count),
                Err(fault) => {
                    let position = &self.cells[at].history.position;
                    let part = if position.is_partial { " and a part of another rollout" } else { "" };
                    self.log.violation(
                        fault,
                        format!(
                            "cell{at} is shown as {:?}, and has #{:?}{part}",
                            self.shown(at),
                            position.applied
                        ),
                    );
                }
            }
        }
        if let Some(it) =
            self.top.state().fleet.rollouts.values().find(|it| it.state == RolloutState::Running)
        {
            self.log.violation(Fault::NoConvergence, format!("rollout {} never ends", it.number));
        }
    }

    pub fn check_repaired(&mut self, serial: Serial) {
        for at in 0..self.cells.len() {
            match (self.shown(at), self.cells[at].history.position.applied) {
                (Some(CellSiteState::Current), Some(applied)) if applied == serial => {
                    self.log.count(Count::Repairs)
                }
                (shown, _) => self
                    .log
                    .violation(Fault::NoConvergence, format!("cell{at} is {shown:?} after the last rollout")),
            }
        }
    }

    fn final_state(&self, at: usize) -> Result<Count, Fault> {
        let (cell, position) = (&self.cells[at], &self.cells[at].history.position);
        let revisions =
            self.released(at).filter(|(it, target)| !it.is_undo && target.progress.stage != Stage::Skipped);
        let wanted = revisions.last().map(|(it, _)| self.serial(it));
        let is_current = position.applied == wanted && !position.is_partial;
        let mut latest = self.released(at).filter(|(it, _)| Some(self.serial(it)) >= wanted);
        // Each failure was checked when the top stored it. An undo that a user has paused and replaced can never end.
        let has_failed = |(it, target): (&Rollout, &Target)| match target.progress.stage {
            Stage::Failed | Stage::Skipped => true,
            Stage::Succeeded => false,
            _ => it.is_undo && it.state == RolloutState::Replaced,
        };
        match self.shown(at) {
            None | Some(CellSiteState::Current) if is_current => Ok(Count::EndedCurrent),
            Some(CellSiteState::Current) if cell.is_restored && position.applied < wanted => {
                Err(Fault::RestoredCellStaysSucceeded)
            }
            None | Some(CellSiteState::Current) => Err(Fault::FalseSuccess),
            Some(CellSiteState::Ahead) if self.is_ahead(at) => Ok(Count::EndedAhead),

            Some(CellSiteState::Failed) if latest.any(has_failed) => Ok(Count::EndedFailed),
            Some(CellSiteState::Behind | CellSiteState::Updating)
                if latest.any(|(it, target)| {
                    it.state == RolloutState::Failed && !target.progress.stage.has_ended()
                }) =>
            {
                Ok(Count::EndedHeld)
            }
            _ => Err(Fault::NoConvergence),
        }
    }

    /// The claim that is checked: the state in `holm cell list`.
    fn shown(&self, at: usize) -> Option<CellSiteState> {
        match site_state(self.top.state(), cell_id(at), (project::DEFAULT, SITE))? {
            // Release 0.4.0 shows a success without a later report of the cell.
            CellSiteState::Unknown if self.has_old_rules => Some(CellSiteState::Current),
            shown => Some(shown),
        }
    }

    /// Whether the cell has had a lost order, and has not applied a rollout that began later.
    fn is_ahead(&self, at: usize) -> bool {
        let applied = self.cells[at].history.position.applied;
        self.has_lost_order_after(at, applied.map(|it| self.requests[it].began).unwrap_or_default())
    }

    pub(super) fn has_lost_order_after(&self, at: usize, revision: Revision) -> bool {
        self.cells[at].history.jobs.iter().any(|job| job.issued >= revision && self.is_lost(job.issued))
    }

    fn is_lost(&self, revision: Revision) -> bool {
        self.top.state().generations.iter().any(|it| it.kept < revision && revision < it.began)
    }

    fn serial(&self, rollout: &Rollout) -> Serial {
        self.requests
            .iter()
            .position(|it| it.number == rollout.number && !self.is_lost(it.began))
            .expect("a user has started each rollout")
    }

    /// The rollouts whose waves have reached the cell, oldest first.
    fn released(&self, at: usize) -> impl Iterator<Item = (&Rollout, &Target)> {
        let rollouts = self.top.state().fleet.rollouts.values();
        rollouts
            .filter_map(move |it| Some((it, it.targets.get(&cell_id(at)).filter(|it| it.issued.is_some())?)))
    }
}

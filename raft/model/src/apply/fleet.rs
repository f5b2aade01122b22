//! Site files, rollouts and the distribution of images.

mod holds;
mod observation;
mod rollout;
mod rollout_start;
mod site;
mod takeover;

use std::collections::BTreeMap;

use crate::apply::backup::check_limits;
use crate::apply::context::{Cx, invalid, not_found};
use crate::command::{FleetChange, ReportImage, RestoreSnapshot};
use crate::records::backup::Limits;
use crate::records::rollout::RolloutState;
use crate::records::site::{ORDER_BYTES_MAX, Progress, Stage};
use crate::rules::image_holders::may_evict;
use crate::rules::link::{DEFAULT_INTERVAL_S, INTERVAL_S};
use crate::rules::wanted::revisions;
use crate::values::id::{ClusterId, ImageId, Timestamp};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::Secret;
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn change_fleet(&mut self, change: &FleetChange) -> Result<Outcome, Reason> {
        match change {
            FleetChange::Site { name, change } => {
                self.change_site(name, change).inspect(|_| self.hold_trash())
            }
            FleetChange::SetOpenRollouts(open) => {
                self.set_open_rollouts(open.clone());
                Ok(Outcome::Nothing)
            }
            FleetChange::RevertRoot(snapshot) => self.revert(
                &RestoreSnapshot { snapshot: *snapshot, skip_missing_volumes: true, expected: None },
                true,
            ),
            FleetChange::StartRollout(new) => self.start_rollout(new),
            FleetChange::Rollout { number, change } => self.change_rollout(*number, change),
            FleetChange::Observe { cell, observation } => self.observe_cell(*cell, observation),
            FleetChange::LabelCell { cell, labels } => self.label_cell(*cell, labels),
            FleetChange::PushImage { image, cells, is_wanted } => self.push_image(*image, cells, *is_wanted),
            FleetChange::KeepFetched(images) => {
                let known = self
                    .state
                    .fleet
                    .fetched
                    .clone()
                    .into_iter()
                    .chain(images.iter().map(|id| (*id, self.at)));
                let fetched: BTreeMap<_, _> =
                    known.filter(|(id, _)| self.state.images.contains_key(id)).collect();
                self.state.fleet.fetched = fetched.into_iter().collect();
                Ok(Outcome::Nothing)
            }
            &FleetChange::EvictImage { image, node } => {
                self.state
                    .images
                    .get(&image)
                    .filter(|it| may_evict(self.state, it, node))
                    .ok_or(Reason::StaleReport)?;
                self.report_image(&ReportImage { node, image, held: false })
            }
            FleetChange::SetLink(limits) => self.set_link(limits, self.state.fleet.link_interval_s),
            FleetChange::SetLinkWithInterval { limits, interval_s } => {
                self.set_link(limits, Some(*interval_s))
            }
        }
    }

    fn set_link(&mut self, limits: &Limits, interval_s: Option<u32>) -> Result<Outcome, Reason> {
        check_limits(limits)?;
        if let Some(seconds) = interval_s.filter(|it| !INTERVAL_S.contains(it)) {
            let message = codes::interval_out_of_range(&seconds, INTERVAL_S.start(), INTERVAL_S.end());
            return Err(invalid("interval_s", message));
        }
        self.state.fleet.link = limits.clone();
        self.state.fleet.link_interval_s = interval_s.filter(|it| *it != DEFAULT_INTERVAL_S);
        self.event(Kind::Cluster, "link", "link", "link-changed", "");
        Ok(Outcome::Nothing)
    }

    fn known_cell(&self, cell: ClusterId) -> Result<String, Reason> {
        self.state.cells.cells.get(&cell).map(|it| it.name.clone()).ok_or_else(|| not_found(Kind::Cell, cell))
    }

    fn label_cell(
        &mut self,
        cell: ClusterId,
        changes: &BTreeMap<String, Option<String>>,
    ) -> Result<Outcome, Reason> {
        let name = self.known_cell(cell)?;
        let mut labels = self.state.fleet.labels.get(&cell).cloned().unwrap_or_default();
        for (key, value) in changes {
            match value {
                Some(value) => labels.insert(key.clone(), value.clone()),
                None => labels.remove(key),
            };
        }
        limits::map("labels", &labels)?;
        self.change_cell(cell, |state| drop(state.fleet.labels.insert(cell, labels)));
        self.event(Kind::Cell, cell, &name, "labelled", "");
        Ok(Outcome::Cell(cell))
    }

    fn push_image(
        &mut self,
        image: ImageId,
        cells: &[ClusterId],
        is_wanted: bool,
    ) -> Result<Outcome, Reason> {
        let name = self.state.images.get(&image).ok_or_else(|| not_found(Kind::Image, image))?.name.clone();
        cells.iter().try_for_each(|cell| self.known_cell(*cell).map(drop))?;
        let state = &*self.state;
        let exists = |(image, cell): &(ImageId, ClusterId)| {
            state.images.contains_key(image) && state.cells.cells.contains_key(cell)
        };
        let others = state
            .fleet
            .pushes
            .iter()
            .copied()
            .filter(|it| exists(it) && !(it.0 == image && cells.contains(&it.1)));
        let pushes = others.chain(cells.iter().filter(|_| is_wanted).map(|cell| (image, *cell))).collect();
        self.state.fleet.pushes = pushes;
        self.event(Kind::Image, image, &name, if is_wanted { "pushed" } else { "push-cancelled" }, "");
        Ok(Outcome::Image(image))
    }

    /// A step of the clock neither shortens a soak nor evicts an image.
    pub(super) fn step_fleet_clock(&mut self, moved: impl Fn(Timestamp) -> Timestamp) {
        let fleet = &mut self.state.fleet;
        fleet.fetched = fleet.fetched.iter().map(|(id, at)| (*id, moved(*at))).collect();
        for number in fleet.rollouts.keys().copied().collect::<Vec<_>>() {
            let rollout = fleet.rollouts.get_mut(&number).expect("it was just listed");
            rollout.soak_since = rollout.soak_since.map(&moved);
        }
    }

    /// Lost entries may have changed what is still to do, so a person must decide to continue.
    pub(super) fn stop_fleet_work(&mut self) {
        for site in self.state.fleet.sites.values().cloned().collect::<Vec<_>>() {
            self.interrupt_site(site);
        }
        for mut rollout in self.state.fleet.rollouts.values().cloned().collect::<Vec<_>>() {
            let is_done = self.state.supports(Feature::WantedStates)
                && rollout.state == RolloutState::Done
                && !rollout.is_undo;
            let has_caught_up = |cell: ClusterId| {
                is_done
                    && revisions(self.state, cell, rollout.file()).any(|(it, target)| {
                        it.number > rollout.number && target.progress.stage == Stage::Succeeded
                    })
            };
            let is_open = rollout
                .targets
                .iter()
                .any(|(cell, target)| !target.progress.stage.has_ended() && !has_caught_up(*cell));
            if !rollout.is_held() && is_open {
                rollout.state = RolloutState::Paused;
                self.put_rollout(rollout);
            }
        }
    }

    /// A later project with this name must not inherit its files.
    pub(super) fn forget_sites_of(&mut self, project: &str) {
        for key in self.state.fleet.sites.keys().filter(|key| key.0 == project).cloned().collect::<Vec<_>>() {
            self.state.fleet.sites.remove(&key);
        }
        if self.supports(Feature::WantedStates) {
            let rollouts = self.state.fleet.rollouts.values().filter(|it| it.project == project);
            let numbers: Vec<u32> = rollouts.map(|it| it.number).collect();
            self.retire_rollouts(&numbers);
        }
    }
}

fn check_order(order: &Secret) -> Result<(), Reason> {
    match order.reveal().len() > ORDER_BYTES_MAX {
        true => Err(Reason::Limit { message: codes::site_too_large(&(ORDER_BYTES_MAX >> 10)) }),
        false => Ok(()),
    }
}

fn clipped(progress: &Progress) -> Progress {
    let notes =
        progress.notes.iter().take(crate::records::site::NOTES_MAX).map(|note| limits::clip(note)).collect();
    Progress { stage: progress.stage, message: limits::clip(&progress.message), notes }
}

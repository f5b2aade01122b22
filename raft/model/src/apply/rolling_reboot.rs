//! The beginning and the end of a rolling reboot.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::command::{BeginReboot, CancelReboot, ResumeReboot, SetNodeMaintenance};
use crate::records::host_update::HostUpdate;
use crate::records::operation::MAX_PAUSE_MS_MAX;
use crate::records::rolling_reboot::{
    RebootEnd, RebootOptions, RebootResult, RebootStep, RollingReboot, TIMEOUT_S_MAX, Turn,
};
use crate::rules::reboot_guests::to_restore;
use crate::rules::rebootable::{check_node, check_turn, check_updatable};
use crate::values::codes;
use crate::values::id::Revision;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn begin_reboot(&mut self, c: &BeginReboot) -> Result<Outcome, Reason> {
        check_options(c.options)?;
        self.check_not_shut_down()?;
        self.check_no_trials()?;
        if c.nodes.is_empty() {
            return Err(invalid("nodes", codes::empty()));
        }
        if self.state.running_reboot().is_some() {
            return Err(wrong_state(codes::reboot_running()));
        }
        if let Some(node) = self.state.node_about_to_reboot(self.at) {
            return Err(wrong_state(codes::reboot_still_expected(&node.name)));
        }
        let mut seen = BTreeSet::new();
        for id in &c.nodes {
            let node = self.state.nodes.get(id).ok_or_else(|| not_found(Kind::Node, id))?;
            if !seen.insert(id) {
                return Err(invalid("nodes", codes::listed_twice(&node.name)));
            }
            check_turn(self.state, node, c.options, false).map_err(wrong_state)?;
            if c.update.is_some() {
                check_updatable(node).map_err(wrong_state)?;
            }
        }
        self.restore_after_reboot();
        self.cluster_event("reboot-started", Message::default());
        self.put_reboot(RollingReboot {
            began: self.revision,
            started_at: self.at,
            actor: self.actor.name.clone(),
            options: c.options,
            done: Vec::new(),
            turn: None,
            pending: c.nodes.clone(),
            end: None,
            revision: self.revision,
            update: c
                .update
                .clone()
                .map(|order| HostUpdate { order: *order, ..HostUpdate::default() }.into()),
        });
        Ok(Outcome::Nothing)
    }

    pub(super) fn resume_reboot(&mut self, c: &ResumeReboot) -> Result<Outcome, Reason> {
        check_options(c.options)?;
        self.check_not_shut_down()?;
        self.check_no_trials()?;
        let mut run =
            self.reboot_that_began(c.run).ok_or_else(|| wrong_state(codes::reboot_not_stopped()))?;
        match run.end.take().map(|end| end.result) {
            None => return Err(wrong_state(codes::reboot_running())),
            Some(RebootResult::Succeeded) => return Err(wrong_state(codes::reboot_not_stopped())),
            Some(_) if run.update.is_some() => return Err(wrong_state(codes::update_not_resumed())),
            Some(RebootResult::Failed { .. } | RebootResult::Cancelled { .. }) => {}
        }
        run.turn = run.turn.filter(|turn| self.state.nodes.contains_key(&turn.node));
        // An accepted request stays in force with its time limit, or the host could get a second one.
        let is_in_force = self.state.node_about_to_reboot(self.at).is_some();
        if let Some(turn) = run.turn.as_mut().filter(|_| !is_in_force) {
            let node = &self.state.nodes[&turn.node];
            let step = if turn.has_rebooted(node) {
                turn.step.max(RebootStep::Recovering)
            } else {
                check_turn(self.state, node, c.options, true).map_err(wrong_state)?;
                (turn.accepted_by, turn.has_command_failed) = (None, false);
                RebootStep::Checking
            };
            self.enter_step(turn, step);
        }
        for node in self.state.reboot_order(&run) {
            check_node(node).map_err(wrong_state)?;
        }
        run.options = c.options;
        self.cluster_event("reboot-resumed", Message::default());
        self.put_reboot(run);
        Ok(Outcome::Nothing)
    }

    pub(super) fn cancel_reboot(&mut self, c: &CancelReboot) -> Result<Outcome, Reason> {
        let run = self.reboot_that_began(c.run).filter(RollingReboot::is_running);
        let run = run.ok_or_else(|| wrong_state(codes::reboot_not_running()))?;
        self.end_reboot(run, RebootResult::Cancelled { by: self.actor.name.clone() });
        Ok(Outcome::Nothing)
    }

    /// A recovered state can be old, and must not reboot hosts without a new request.
    pub(super) fn end_reboot_after_recovery(&mut self) {
        if let Some(run) = self.state.running_reboot().cloned() {
            self.end_reboot(run, RebootResult::Failed { reason: codes::reboot_cluster_recovered() });
        }
    }

    /// Ends the run. A node that has not accepted the request to reboot returns to service, and can be fenced again.
    pub(super) fn end_reboot(&mut self, mut run: RollingReboot, result: RebootResult) {
        let is_withdrawn = |turn: &&Turn| matches!(turn.step, RebootStep::Draining | RebootStep::Requested);
        if let Some(turn) = run.turn.as_ref().filter(is_withdrawn) {
            self.end_reboot_maintenance(turn);
        }
        match &result {
            RebootResult::Succeeded => self.cluster_event("reboot-succeeded", Message::default()),
            RebootResult::Failed { reason } => self.cluster_event("reboot-failed", reason.clone()),
            RebootResult::Cancelled { .. } => self.cluster_event("reboot-cancelled", Message::default()),
        }
        run.end = Some(RebootEnd { at: self.at, result });
        self.put_reboot(run);
    }

    /// Returns whether the run that has ended had left a node or guests out of service.
    pub(super) fn restore_after_reboot(&mut self) -> bool {
        let Some(turn) = to_restore(self.state, self.at).cloned() else { return false };
        self.end_reboot_maintenance(&turn);
        self.start_stopped_for(turn.node);
        true
    }

    /// Ends the maintenance unless an operator has replaced it, and restores an earlier cordon.
    pub(super) fn end_reboot_maintenance(&mut self, turn: &Turn) {
        let node = turn.node;
        if !self.state.nodes.get(&node).is_some_and(|node| node.is_in_reboot_maintenance()) {
            return;
        }
        let off = SetNodeMaintenance { node, on: false, reason: None, drain: None, expected: None };
        self.set_node_maintenance(&off).expect("a maintenance that exists can be ended");
        let mut record = self.state.nodes[&node].clone();
        record.enabled = turn.before.enabled;
        record.disabled_reason.clone_from(&turn.before.disabled_reason);
        self.state.nodes.insert(node, record);
    }

    pub(super) fn enter_step(&self, turn: &mut Turn, step: RebootStep) {
        (turn.step, turn.since, turn.step_revision) = (step, self.at, self.revision);
        turn.healthy_since = (step == RebootStep::Recovering).then_some(self.at);
    }

    pub(super) fn put_reboot(&mut self, run: RollingReboot) {
        self.state.reboot = Some(RollingReboot { revision: self.revision, ..run }.into());
    }

    /// A reboot would end the trial of its node.
    fn check_no_trials(&self) -> Result<(), Reason> {
        self.state
            .switching_upgrade()
            .map_or(Ok(()), |run| Err(wrong_state(codes::upgrade_running(&run.order.release))))
    }

    fn reboot_that_began(&self, began: Revision) -> Option<RollingReboot> {
        self.state.reboot.as_deref().filter(|run| run.began == began).cloned()
    }
}

fn check_options(options: RebootOptions) -> Result<(), Reason> {
    if !(1..=TIMEOUT_S_MAX).contains(&options.timeout_s) {
        return Err(invalid("node_timeout_s", codes::reboot_time_range(&1, &TIMEOUT_S_MAX)));
    }
    if options.settle_s > TIMEOUT_S_MAX {
        return Err(invalid("settle_s", codes::reboot_time_range(&0, &TIMEOUT_S_MAX)));
    }
    if !(1..=MAX_PAUSE_MS_MAX).contains(&options.max_pause_ms) {
        return Err(invalid(
            "max_pause_ms",
            codes::out_of_range(&options.max_pause_ms, &1, &MAX_PAUSE_MS_MAX),
        ));
    }
    Ok(())
}

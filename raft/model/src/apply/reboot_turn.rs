//! The steps of one node's turn in a rolling reboot.

use std::collections::{BTreeMap, BTreeSet};

use crate::apply::context::{Cx, check_expected, not_found, wrong_state};
use crate::command::{
    AdvanceReboot, DrainRequest, RebootDecision, RebootReport, ReportReboot, SetNodeMaintenance,
};
use crate::records::node::Node;
use crate::records::rolling_reboot::{
    Baseline, MAINTENANCE_REASON, RebootResult, RebootStep, RollingReboot, Turn,
};
use crate::rules::reboot_guests;
use crate::rules::rebootable::{check_now, check_turn, loses_quorum};
use crate::values::codes;
use crate::values::id::BootId;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn advance_reboot(&mut self, c: &AdvanceReboot) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        if c.decision == RebootDecision::Restore {
            return self.restore_after_reboot().then_some(Outcome::Nothing).ok_or(Reason::StaleReport);
        }
        let mut run =
            self.state.running_reboot().ok_or_else(|| wrong_state(codes::reboot_not_running()))?.clone();
        check_expected(Some(c.expected), run.revision)?;
        match (&c.decision, run.turn.clone()) {
            (RebootDecision::Fail(reason), _) => match self.reject_kernel_on_trial(&mut run, reason.clip()) {
                true => self.put_reboot(run),
                false => self.end_reboot(run, RebootResult::Failed { reason: reason.clip() }),
            },
            (RebootDecision::Proceed, None) => self.proceed_with_update(run)?,
            (RebootDecision::Approve, Some(Turn { step: RebootStep::Returning, node, .. })) => {
                self.approve_update(run, node)?
            }
            (RebootDecision::Next, None | Some(Turn { step: RebootStep::Returning, .. })) => {
                self.next_turn(run)
            }
            (decision, Some(mut turn)) => {
                self.advance_turn(&run, &mut turn, decision)?;
                self.put_reboot(RollingReboot { turn: Some(turn), ..run });
            }
            (_, None) => return Err(Reason::StaleReport),
        }
        Ok(Outcome::Nothing)
    }

    fn next_turn(&mut self, mut run: RollingReboot) {
        run.done.extend(run.turn.take().map(|turn| turn.node));
        run.pending.retain(|id| self.state.nodes.contains_key(id));
        let Some(node) = self.state.reboot_order(&run).first().copied() else {
            return self.end_reboot(run, RebootResult::Succeeded);
        };
        run.pending.retain(|id| *id != node.id);
        run.turn = Some(Turn {
            node: node.id,
            step: RebootStep::Checking,
            since: self.at,
            step_revision: self.revision,
            boot_id: boot_of(node),
            accepted_by: None,
            has_command_failed: false,
            healthy_since: None,
            before: Baseline::of(node),
            vms: BTreeSet::new(),
            loses_quorum: false,
            guests: BTreeMap::new(),
        });
        self.put_reboot(run);
    }

    fn advance_turn(
        &mut self,
        run: &RollingReboot,
        turn: &mut Turn,
        decision: &RebootDecision,
    ) -> Result<(), Reason> {
        let node =
            self.state.nodes.get(&turn.node).cloned().ok_or_else(|| not_found(Kind::Node, turn.node))?;
        let step = match (decision, turn.step) {
            (RebootDecision::Drain(request), RebootStep::Checking) => {
                self.drain_for_reboot(run, turn, &node, *request)?;
                RebootStep::Draining
            }
            (RebootDecision::Request, RebootStep::Draining) => {
                check_now(self.state, &node).map_err(wrong_state)?;
                turn.boot_id = boot_of(&node);
                self.event(Kind::Node, node.id, &node.name, "reboot-requested", "");
                RebootStep::Requested
            }
            (RebootDecision::Withdraw, RebootStep::Requested) => {
                self.event(Kind::Node, node.id, &node.name, "reboot-postponed", "");
                RebootStep::Draining
            }
            (RebootDecision::Settle { is_healthy }, step)
                if step == RebootStep::Recovering
                    || step == RebootStep::Returning && run.update.is_some() =>
            {
                // The time limit of the step keeps running.
                turn.healthy_since = is_healthy.then_some(self.at);
                return Ok(());
            }
            (RebootDecision::Recover, RebootStep::Rebooting) if turn.has_rebooted(&node) => {
                RebootStep::Recovering
            }
            (RebootDecision::Reopen, RebootStep::Recovering) => {
                self.end_reboot_maintenance(turn);
                RebootStep::Returning
            }
            _ => return Err(Reason::StaleReport),
        };
        self.enter_step(turn, step);
        Ok(())
    }

    pub(super) fn begin_reboot_maintenance(
        &mut self,
        turn: &Turn,
        drain: DrainRequest,
    ) -> Result<Outcome, Reason> {
        self.set_node_maintenance(&SetNodeMaintenance {
            node: turn.node,
            on: true,
            reason: Some(MAINTENANCE_REASON.to_owned()),
            drain: (!turn.loses_quorum).then_some(drain),
            expected: None,
        })
    }

    fn drain_for_reboot(
        &mut self,
        run: &RollingReboot,
        turn: &mut Turn,
        node: &Node,
        drain: DrainRequest,
    ) -> Result<(), Reason> {
        check_turn(self.state, node, run.options, true).map_err(wrong_state)?;
        turn.loses_quorum = run.options.allows_restart && loses_quorum(self.state, node);
        self.begin_reboot_maintenance(turn, drain)?;
        if run.restores_guests() {
            turn.guests.extend(reboot_guests::running(self.state, turn));
        }
        // A resumed turn keeps the state from before its first attempt.
        if !node.is_in_reboot_maintenance() {
            turn.before = Baseline::of(node);
        }
        turn.vms.extend(self.state.vms_on(node.id).map(|vm| vm.id));
        Ok(())
    }

    pub(super) fn report_reboot(&mut self, c: &ReportReboot) -> Result<Outcome, Reason> {
        let run = self.state.reboot.as_deref().cloned().ok_or(Reason::StaleReport)?;
        if let RebootReport::Update { id, report } = &c.report {
            return self.report_update(run, c.node, *id, report);
        }
        let turn = run.turn.clone().filter(|turn| turn.node == c.node && turn.boot_id == c.boot_id);
        let mut turn = turn.ok_or(Reason::StaleReport)?;
        let node = self.state.nodes.get(&c.node).cloned().ok_or_else(|| not_found(Kind::Node, c.node))?;
        match (&c.report, turn.step) {
            (RebootReport::Accepted { request }, RebootStep::Requested)
                if run.is_running() && *request == turn.step_revision =>
            {
                check_now(self.state, &node).map_err(wrong_state)?;
                turn.accepted_by = Some(c.incarnation);
                self.enter_step(&mut turn, RebootStep::Rebooting);
                self.event(Kind::Node, node.id, &node.name, "rebooting", "");
                self.put_reboot(RollingReboot { turn: Some(turn), ..run });
            }
            (RebootReport::Failed { reason }, RebootStep::Rebooting)
                if turn.accepted_by == Some(c.incarnation) && !turn.has_command_failed =>
            {
                turn.has_command_failed = true;
                let run = RollingReboot { turn: Some(turn), ..run };
                if run.is_running() {
                    let reason = codes::reboot_command_failed(&node.name, reason).clip();
                    self.end_reboot(run, RebootResult::Failed { reason });
                } else {
                    self.put_reboot(run);
                }
            }
            _ => return Err(Reason::StaleReport),
        }
        Ok(Outcome::Node(c.node))
    }
}

fn boot_of(node: &Node) -> BootId {
    node.report.as_ref().map(|report| report.boot_id).unwrap_or_default()
}

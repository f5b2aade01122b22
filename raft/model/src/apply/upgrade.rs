//! The phases of an upgrade, and the turns and reports of its nodes.

use std::collections::BTreeMap;

use uuid::Uuid;

use crate::apply::context::{Cx, check_expected, invalid, not_found, wrong_state};
use crate::command::{ChangeUpgrade, SetFreeze, UpgradeDecision, UpgradeReport, UpgradeStep};
use crate::records::rolling_reboot::Baseline;
use crate::records::upgrade::{
    FREEZE_REASON, NodeStage, SETTLE_S_MAX, SOAK_S_MAX, TIMEOUT_S, Upgrade, UpgradeOptions, UpgradeOrder,
    UpgradePhase as Phase, UpgradeStop, is_unreachable,
};
use crate::records::vm::VmStatus;
use crate::values::id::NodeId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn change_upgrade(&mut self, c: &ChangeUpgrade) -> Result<Outcome, Reason> {
        let latest = self.state.upgrade.as_deref().filter(|run| run.id == c.id).cloned();
        let run = match (&c.step, latest) {
            (UpgradeStep::Begin(order), None) => self.begin_upgrade(c.id, order)?,
            (UpgradeStep::Cancel, Some(run)) => self.cancel_upgrade(run)?,
            (UpgradeStep::Cancel, None) => return Err(wrong_state(codes::upgrade_not_running())),
            (UpgradeStep::Hold(is_held), Some(mut run)) if run.is_running() => {
                run.order.is_held = *is_held;
                run
            }
            (UpgradeStep::Decide { leadership, expected, decision }, Some(run)) if run.is_running() => {
                self.check_leadership(*leadership)?;
                check_expected(Some(*expected), run.revision)?;
                self.decide_upgrade(run, decision)?
            }
            (UpgradeStep::Report { node, report }, Some(run)) => self.report_upgrade(run, *node, report)?,
            _ => return Err(Reason::StaleReport),
        };
        self.state.upgrade = Some(Upgrade { revision: self.revision, ..run }.into());
        Ok(Outcome::Nothing)
    }

    fn begin_upgrade(&mut self, id: Uuid, order: &UpgradeOrder) -> Result<Upgrade, Reason> {
        check_upgrade_options(order.options)?;
        limits::text("release", &order.release, limits::NAME_MAX)?;
        self.check_not_shut_down()?;
        if let Some(run) = self.state.running_upgrade() {
            return Err(wrong_state(codes::upgrade_running(&run.order.release)));
        }
        if !self.state.images.contains_key(&order.image) {
            return Err(not_found(Kind::Image, order.image));
        }
        self.cluster_event("upgrade-started", order.release.as_str().into());
        Ok(Upgrade {
            id,
            order: order.clone(),
            began: self.revision,
            started_at: self.at,
            actor: self.actor.name.clone(),
            phase: Phase::Staging,
            since: self.at,
            turn: None,
            healthy_since: None,
            nodes: BTreeMap::new(),
            stop: None,
            is_dismissed: false,
            ended_at: None,
            revision: self.revision,
        })
    }

    fn cancel_upgrade(&mut self, mut run: Upgrade) -> Result<Upgrade, Reason> {
        match run.phase {
            _ if !run.is_running() && self.state.upgrade_failure().is_some() => run.is_dismissed = true,
            _ if !run.is_running() => return Err(wrong_state(codes::upgrade_not_running())),
            Phase::Committing | Phase::Finishing => return Err(wrong_state(codes::upgrade_committing())),
            Phase::Returning => run.is_dismissed = true,
            _ => self.stop_upgrade(&mut run, UpgradeStop::Cancelled(self.actor.name.clone())),
        }
        Ok(run)
    }

    fn decide_upgrade(&mut self, mut run: Upgrade, decision: &UpgradeDecision) -> Result<Upgrade, Reason> {
        use UpgradeDecision::{End, Enter, Fail, Freeze, GiveUp, Pass, Settle, Switch};
        let all_are =
            |is_so: fn(NodeStage) -> bool| self.state.nodes.keys().all(|node| is_so(run.stage(*node)));
        let have_passed = all_are(|stage| matches!(stage, NodeStage::Passed | NodeStage::Committed));
        let (have_committed, have_left) =
            (all_are(|it| it == NodeStage::Committed), all_are(|it| !it.is_on_trial()));
        match (decision, run.phase, run.turn) {
            // A reboot or a shutdown may have begun since the leader's decision.
            (Enter(Phase::Trying), Phase::Waiting, _) if self.state.are_hosts_busy(self.at) => {
                return Err(Reason::StaleReport);
            }
            (Freeze, ..) if !have_left => self.freeze_for_upgrade(&run),
            (Enter(next @ Phase::Waiting), Phase::Staging, _)
            | (Enter(next @ Phase::Trying), Phase::Waiting | Phase::Soaking, _) => {
                self.enter_phase(&mut run, *next)
            }
            (Enter(next @ Phase::Soaking), Phase::Trying, _)
            | (Enter(next @ Phase::Committing), Phase::Soaking, _)
                if have_passed =>
            {
                self.enter_phase(&mut run, *next)
            }
            (Enter(Phase::Finishing), Phase::Committing, _) if have_committed => {
                self.enter_phase(&mut run, Phase::Finishing)
            }
            (Switch(node), Phase::Trying, None) if run.stage(*node) == NodeStage::Staged => {
                self.begin_trial(&mut run, *node)?
            }
            (Switch(node), Phase::Returning, _) if run.stage(*node).is_on_trial() => {
                self.give_turn(&mut run, *node)
            }
            (Settle { is_healthy }, Phase::Trying, Some(_)) => {
                run.healthy_since = is_healthy.then_some(self.at)
            }
            (Pass, Phase::Trying, Some(node)) if run.stage(node) == NodeStage::Ready => {
                self.set_stage(&mut run, node, NodeStage::Passed)
            }
            (GiveUp(node), Phase::Returning, _) if run.stage(*node).is_on_trial() => {
                self.set_stage(&mut run, *node, NodeStage::Unconfirmed)
            }
            (Fail(reason), Phase::Committing | Phase::Finishing, _) => {
                run.stop.get_or_insert(UpgradeStop::Failed(reason.clip()));
                self.end_upgrade(&mut run);
            }
            (Fail(reason), ..) => self.stop_upgrade(&mut run, UpgradeStop::Failed(reason.clip())),
            (End, Phase::Finishing, _) => self.end_upgrade(&mut run),
            (End, Phase::Committing | Phase::Returning, _) if have_left && run.stop.is_some() => {
                self.end_upgrade(&mut run)
            }
            _ => return Err(Reason::StaleReport),
        }
        Ok(run)
    }

    fn begin_trial(&mut self, run: &mut Upgrade, id: NodeId) -> Result<(), Reason> {
        let node = self.state.nodes.get(&id).ok_or_else(|| not_found(Kind::Node, id))?;
        let running = self.state.vms_on(id).filter(|vm| vm.status == VmStatus::Active && !is_unreachable(vm));
        let entry = run.nodes.entry(id).or_default();
        entry.guests = running.map(|vm| (vm.id, vm.recovery.restarts)).collect();
        entry.before = Some(Baseline::of(node));
        self.set_stage(run, id, NodeStage::Trying);
        self.give_turn(run, id);
        Ok(())
    }

    fn give_turn(&mut self, run: &mut Upgrade, node: NodeId) {
        (run.turn, run.since, run.healthy_since) = (Some(node), self.at, None);
        self.freeze_for_upgrade(run);
    }

    /// An operator's freeze keeps its reason, so that the upgrade never ends it, and is only ever extended.
    fn freeze_for_upgrade(&mut self, run: &Upgrade) {
        let for_ms = u64::from(run.order.options.freeze_s()) * 1_000;
        let left_ms = |since, length_ms: u64| length_ms.saturating_sub(self.at.since_ms(since));
        let active = self.state.freeze.as_ref().filter(|it| !it.over && left_ms(it.since, it.for_ms) > 0);
        if active.is_none_or(|freeze| left_ms(freeze.since, freeze.for_ms) < for_ms) {
            let reason = active.map_or(Some(FREEZE_REASON.to_owned()), |freeze| freeze.reason.clone());
            let earlier_ms =
                self.state.lease_extension_ms().filter(|_| self.supports(Feature::LimitedFreeze));
            self.set_freeze(&SetFreeze { for_ms: Some(for_ms), reason })
                .expect("the options limit the length");
            if let Some(freeze) = &mut self.state.freeze {
                freeze.extension_ms = earlier_ms.map(|it| it.max(run.order.options.extension_ms()));
            }
        }
    }

    fn thaw_after_upgrade(&mut self) {
        if self
            .state
            .freeze
            .as_ref()
            .is_some_and(|it| !it.over && it.reason.as_deref() == Some(FREEZE_REASON))
        {
            self.set_freeze(&SetFreeze { for_ms: None, reason: None }).expect("the freeze is in force");
        }
    }

    fn report_upgrade(
        &mut self,
        mut run: Upgrade,
        id: NodeId,
        report: &UpgradeReport,
    ) -> Result<Upgrade, Reason> {
        let name = self.state.nodes.get(&id).ok_or_else(|| not_found(Kind::Node, id))?.name.clone();
        let stage = match (report, run.stage(id)) {
            (UpgradeReport::Undone(_), stage) if stage.is_on_trial() || stage == NodeStage::Unconfirmed => {
                NodeStage::Undone
            }
            _ if !run.is_running() => return Err(Reason::StaleReport),
            (UpgradeReport::Undone(_), NodeStage::Pending) => NodeStage::Undone,
            (UpgradeReport::Staged, NodeStage::Pending) => NodeStage::Staged,
            (UpgradeReport::Ready, NodeStage::Trying) => NodeStage::Ready,
            (UpgradeReport::Committed, NodeStage::Pending | NodeStage::Staged | NodeStage::Trying) => {
                NodeStage::Committed
            }
            (UpgradeReport::Committed, NodeStage::Passed) if run.phase == Phase::Committing => {
                NodeStage::Committed
            }
            _ => return Err(Reason::StaleReport),
        };
        self.set_stage(&mut run, id, stage);
        if let UpgradeReport::Undone(reason) = report {
            let entry = run.nodes.entry(id).or_default();
            entry.reason = (!reason.is_empty()).then(|| limits::clip(reason).into());
            let stop = UpgradeStop::Failed(codes::upgrade_node_failed(&name, reason).clip());
            match run.phase {
                _ if !run.is_running() => {}
                Phase::Committing | Phase::Finishing => _ = run.stop.get_or_insert(stop),
                _ => self.stop_upgrade(&mut run, stop),
            }
        }
        Ok(run)
    }

    fn set_stage(&mut self, run: &mut Upgrade, node: NodeId, stage: NodeStage) {
        run.nodes.entry(node).or_default().stage = stage;
        if run.turn == Some(node) && stage > NodeStage::Ready {
            (run.turn, run.since, run.healthy_since) = (None, self.at, None);
        }
        let name = self.state.nodes.get(&node).map(|node| node.name.clone()).unwrap_or_default();
        self.event(
            Kind::Node,
            node,
            &name,
            &format!("upgrade-{}", stage.as_str()),
            run.order.release.as_str(),
        );
    }

    fn enter_phase(&self, run: &mut Upgrade, phase: Phase) {
        (run.phase, run.since, run.turn, run.healthy_since) = (phase, self.at, None, None);
    }

    /// The first reason counts.
    fn stop_upgrade(&mut self, run: &mut Upgrade, stop: UpgradeStop) {
        if run.stop.is_some() {
            return;
        }
        run.stop = Some(stop);
        match run.has_switched() {
            true => self.enter_phase(run, Phase::Returning),
            false => self.end_upgrade(run),
        }
    }

    fn end_upgrade(&mut self, run: &mut Upgrade) {
        self.thaw_after_upgrade();
        (run.ended_at, run.turn) = (Some(self.at), None);
        match &run.stop {
            None => self.cluster_event("upgrade-succeeded", run.order.release.as_str().into()),
            Some(UpgradeStop::Failed(reason)) => self.cluster_event("upgrade-failed", reason.clone()),
            Some(UpgradeStop::Cancelled(_)) => self.cluster_event("upgrade-cancelled", Message::default()),
        }
    }

    /// A recovered state can be old, and must not restart daemons without a new request. Nodes on trial then return by themselves.
    pub(super) fn end_upgrade_after_recovery(&mut self) {
        if let Some(mut run) = self.state.running_upgrade().cloned() {
            run.stop.get_or_insert(UpgradeStop::Failed(codes::upgrade_cluster_recovered()));
            self.end_upgrade(&mut run);
            self.state.upgrade = Some(Upgrade { revision: self.revision, ..run }.into());
        }
    }
}

/// Checks the ranges of the times.
///
/// # Errors
/// Names the REST field that is out of range.
pub fn check_upgrade_options(options: UpgradeOptions) -> Result<(), Reason> {
    for (field, value, allowed) in [
        ("node_timeout_s", options.timeout_s, TIMEOUT_S),
        ("settle_s", options.settle_s, 0..=SETTLE_S_MAX),
        ("soak_s", options.soak_s, 0..=SOAK_S_MAX),
    ] {
        if !allowed.contains(&value) {
            return Err(invalid(field, codes::reboot_time_range(allowed.start(), allowed.end())));
        }
    }
    Ok(())
}

//! The stages of the nodes in a rolling reboot that [updates their hosts](crate::host_update).

use uuid::Uuid;

use crate::apply::context::{Cx, not_found};
use crate::command::DrainRequest;
use crate::records::host_software::TEXTS_MAX;
use crate::records::host_update::{HostUpdate, NodeUpdate, UpdateReport, UpdateStage, UpdateWork};
use crate::records::rolling_reboot::{RebootOptions, RebootResult, RebootStep, RollingReboot};
use crate::rules::guests::longest_stop_timeout_s;
use crate::values::codes;
use crate::values::id::NodeId;
use crate::values::limits::clip;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn proceed_with_update(&mut self, mut run: RollingReboot) -> Result<(), Reason> {
        run.update.as_ref().filter(|it| it.order.is_waiting).ok_or(Reason::StaleReport)?;
        update(&mut run).order.is_waiting = false;
        self.put_reboot(run);
        Ok(())
    }

    pub(super) fn approve_update(&mut self, mut run: RollingReboot, node: NodeId) -> Result<(), Reason> {
        let Some(UpdateStage::Booted { .. }) = run.stage(node) else { return Err(Reason::StaleReport) };
        enter(&mut run, node, UpdateStage::Approved);
        self.put_reboot(run);
        Ok(())
    }

    /// Returns false if no kernel awaits the cluster's verdict.
    pub(super) fn reject_kernel_on_trial(&mut self, run: &mut RollingReboot, reason: Message) -> bool {
        let node = run.turn.as_ref().and_then(|turn| self.state.nodes.get(&turn.node));
        let is_on_trial =
            node.is_some_and(|node| run.stage(node.id) == Some(UpdateStage::Booted { is_on_trial: true }));
        if is_on_trial {
            self.reject_kernel(run, reason);
        }
        is_on_trial
    }

    /// Empties the node again. Its host reboots in any case, so the guests that cannot migrate stop.
    fn reject_kernel(&mut self, run: &mut RollingReboot, reason: Message) {
        let mut turn = run.turn.take().expect("only the node with the turn has a trial");
        enter(run, turn.node, UpdateStage::Rejected).reason = Some(reason);
        if self.state.nodes[&turn.node].maintenance.is_none() {
            let timeout_s = longest_stop_timeout_s(self.state, self.state.vms_on(turn.node));
            let drain =
                DrainRequest::for_reboot(RebootOptions { allows_restart: true, ..run.options }, timeout_s);
            self.begin_reboot_maintenance(&turn, drain)
                .expect("the node exists, and the options were checked");
        }
        self.enter_step(&mut turn, RebootStep::Rebooting);
        run.turn = Some(turn);
    }

    pub(super) fn report_update(
        &mut self,
        mut run: RollingReboot,
        node: NodeId,
        id: Uuid,
        report: &UpdateReport,
    ) -> Result<Outcome, Reason> {
        let name = self.state.nodes.get(&node).ok_or_else(|| not_found(Kind::Node, node))?.name.clone();
        let stage = run.stage_after(node, id, report).ok_or(Reason::StaleReport)?;
        let entry = enter(&mut run, node, stage);
        match report {
            UpdateReport::Prepared { work, versions } => {
                let omissions = work.omissions.iter().take(TEXTS_MAX).map(|it| clip(it)).collect();
                entry.work = UpdateWork { kernel: work.kernel.as_deref().map(clip), omissions, ..*work };
                update(&mut run).versions.add(versions);
                if !work.needs_turn {
                    enter(&mut run, node, UpdateStage::Passed);
                    run.pending.retain(|it| *it != node);
                    run.done.push(node);
                }
            }
            UpdateReport::Installed => {
                run.turn.iter_mut().for_each(|turn| turn.since = self.at);
                self.event(Kind::Node, node, &name, "updates-installed", "");
            }
            UpdateReport::Booted { .. } => {}
            UpdateReport::Passed => self.event(Kind::Node, node, &name, "update-passed", ""),
            UpdateReport::Rejected(reason) => self.reject_kernel(&mut run, clip(reason).into()),
            UpdateReport::Unavailable(reason) | UpdateReport::Failed(reason) => {
                update(&mut run).lacks_versions = matches!(report, UpdateReport::Unavailable(_));
                let reason = codes::update_failed(&name, &clip(reason));
                self.event(Kind::Node, node, &name, "update-failed", reason.clone());
                match run.end.as_mut().map(|end| &mut end.result) {
                    None => {
                        self.end_reboot(run, RebootResult::Failed { reason });
                        return Ok(Outcome::Node(node));
                    }
                    // The host's reason is more exact than a time limit.
                    Some(RebootResult::Failed { reason: earlier }) => *earlier = reason,
                    Some(RebootResult::Succeeded | RebootResult::Cancelled { .. }) => {}
                }
            }
        }
        self.put_reboot(run);
        Ok(Outcome::Node(node))
    }
}

fn update(run: &mut RollingReboot) -> &mut HostUpdate {
    run.update.as_mut().expect("the caller has found the update")
}

fn enter(run: &mut RollingReboot, node: NodeId, stage: UpdateStage) -> &mut NodeUpdate {
    let entry = update(run).nodes.entry(node).and_modify(|it| it.stage = stage);
    entry.or_insert(NodeUpdate { stage, work: UpdateWork::default(), reason: None })
}

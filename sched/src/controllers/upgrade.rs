//! Takes an [upgrade](holm_model::upgrade) through its phases. The nodes do the work, and report it.

use holm_model::command::{ChangeUpgrade, Command, UpgradeDecision as Decision, UpgradeStep};
use holm_model::node::Node;
use holm_model::upgrade::{NodeStage, RENEWAL_S, Upgrade, UpgradePhase as Phase, is_unreachable};
use holm_model::version::CLUSTER_VERSION;
use holm_model::vm::{RestartPolicy, Vm, VmStatus};
use holm_model::{Message, State, codes};

use crate::controllers::controller::{Controller, Facts};
use crate::controllers::fencing::to_fence;
use crate::controllers::node_return::{Trouble, absence, trouble};

/// The time limit for the nodes to fetch, unpack and check the release. It also lets a site that was off finish booting.
pub const STAGING_S: u32 = 600;
/// How long a node's turn waits for its migrations.
const MIGRATION_S: u32 = 1_800;

/// Upgrades nodes in turn.
#[derive(Clone, Copy, Debug)]
pub struct ReleaseUpgrade;

impl Controller for ReleaseUpgrade {
    fn name(&self) -> &'static str {
        "upgrade"
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let (Some(leadership), Some(run)) = (state.leadership, state.running_upgrade()) else {
            return Vec::new();
        };
        let command = |decision| {
            let step =
                UpgradeStep::Decide { leadership: leadership.revision, expected: run.revision, decision };
            Command::ChangeUpgrade(ChangeUpgrade { id: run.id, step })
        };
        let step = Step { state, facts, run };
        Vec::from_iter(step.decision().or_else(|| step.renew_freeze()).map(command))
    }
}

struct Step<'a> {
    state: &'a State,
    facts: &'a Facts,
    run: &'a Upgrade,
}

impl<'a> Step<'a> {
    fn decision(&self) -> Option<Decision> {
        match self.run.phase {
            Phase::Staging => self.staging(),
            Phase::Waiting => self.may_begin().then_some(Decision::Enter(Phase::Trying)),
            Phase::Trying => self.failure().map(Decision::Fail).or_else(|| self.trying()),
            Phase::Soaking => self.failure().map(Decision::Fail).or_else(|| self.soaking()),
            Phase::Committing => self.committing(),
            Phase::Finishing
                if self.run.order.options.keeps_version || self.state.version() >= CLUSTER_VERSION =>
            {
                Some(Decision::End)
            }
            Phase::Finishing => self.wait(self.run.order.options.turn_s(), codes::upgrade_not_raised()),
            Phase::Returning => self.returning(),
        }
    }

    /// The nodes in one of these stages. The leader is last, so that the cluster needs few elections.
    fn nodes(&self, is_wanted: fn(NodeStage) -> bool) -> Vec<&'a Node> {
        let mut nodes =
            Vec::from_iter(self.state.nodes.values().filter(|node| is_wanted(self.run.stage(node.id))));
        nodes.sort_by_key(|node| self.state.leadership.is_some_and(|leadership| leadership.node == node.id));
        nodes
    }

    fn has_lasted(&self, seconds: u32) -> bool {
        self.facts.now.since_ms(self.run.since) >= u64::from(seconds) * 1_000
    }

    /// Fails the upgrade if `reason` still holds at the time limit.
    fn wait(&self, limit_s: u32, reason: Message) -> Option<Decision> {
        self.has_lasted(limit_s).then(|| Decision::Fail(codes::reboot_timed_out(&limit_s, &reason)))
    }

    fn await_staging(&self, node: &Node) -> Option<Decision> {
        let reason = absence(node, self.facts).unwrap_or_else(|| codes::upgrade_not_staged(&node.name));
        self.wait(STAGING_S.max(self.run.order.options.timeout_s), reason)
    }

    fn staging(&self) -> Option<Decision> {
        match self.nodes(|stage| stage == NodeStage::Pending).first() {
            Some(node) => self.await_staging(node),
            None => Some(Decision::Enter(Phase::Waiting)),
        }
    }

    fn may_begin(&self) -> bool {
        !self.state.are_hosts_busy(self.facts.now)
            && !self.run.order.is_held
            && !self.facts.is_upgrade_window_closed
    }

    fn trying(&self) -> Option<Decision> {
        if let Some(id) = self.run.turn {
            let Some(node) = self.state.nodes.get(&id) else {
                return Some(Decision::Fail(codes::reboot_node_removed(&id)));
            };
            return self.judge_turn(node);
        }
        let waiting = self.nodes(|stage| stage <= NodeStage::Staged);
        let Some(next) = waiting.first() else { return Some(Decision::Enter(Phase::Soaking)) };
        if self.run.stage(next.id) == NodeStage::Pending {
            return self.await_staging(next);
        }
        if self.state.holding_shutdown().is_some() {
            return None;
        }
        match (self.migration(next), self.any_problem()) {
            (Some(migration), _) => self.wait(MIGRATION_S, migration),
            (None, Some(problem)) => self.wait(self.run.order.options.turn_s(), problem),
            (None, None) => Some(Decision::Switch(next.id)),
        }
    }

    /// A restart would end a migration of the node, and could leave its guest paused meanwhile.
    fn migration(&self, node: &Node) -> Option<Message> {
        let (operation, _) = self
            .state
            .migrations()
            .into_iter()
            .find(|(_, it)| it.from == node.id || it.to == Some(node.id))?;
        Some(codes::upgrade_migration_running(&operation.target.name, &node.name))
    }

    /// The host of such a node has ended its trial, unless it is off.
    fn is_lost(&self, node: &Node) -> bool {
        !node.up
            && self.facts.now.since_ms(node.up_changed_at)
                >= u64::from(self.run.order.options.turn_s()) * 1_000
    }

    /// A fault that ends the upgrade without any further wait.
    fn failure(&self) -> Option<Message> {
        let of_node = self.nodes(NodeStage::is_on_trial).into_iter().find_map(|node| match &node.fence {
            Some(_) => Some(codes::reboot_node_fenced(&node.name)),
            None => self.is_lost(node).then(|| codes::reboot_node_down(&node.name)),
        });
        let has_failed = |vm: &Vm, restarts: u32| {
            // This policy also restarts a guest that powers itself off. A crash is still noticed, because the VM awaits its restart in ERROR.
            let tolerated = u32::from(vm.spec.policies.restart_policy == RestartPolicy::Always);
            vm.status == VmStatus::Error || vm.recovery.restarts > restarts + tolerated
        };
        of_node.or_else(|| self.state.nodes.values().find_map(|node| self.guest(node, has_failed)))
    }

    /// Keeps the leases longer than a hang and the return of the old daemon.
    fn renew_freeze(&self) -> Option<Decision> {
        let freeze = self.state.freeze.as_ref().filter(|freeze| !freeze.over);
        let left_ms = freeze.map_or(0, |it| it.for_ms.saturating_sub(self.facts.now.since_ms(it.since)));
        let is_short = left_ms < self.run.order.options.extension_ms();
        (is_short && self.run.nodes.values().any(|node| node.stage.is_on_trial())).then_some(Decision::Freeze)
    }

    fn judge_turn(&self, node: &Node) -> Option<Decision> {
        let options = self.run.order.options;
        match (self.problem(node), self.run.healthy_since) {
            (Some(_), Some(_)) => Some(Decision::Settle { is_healthy: false }),
            (Some(problem), None) => self.wait(options.turn_s(), problem),
            (None, None) => Some(Decision::Settle { is_healthy: true }),
            (None, Some(since)) => (self.facts.now.since_ms(since) >= u64::from(options.settle_s) * 1_000)
                .then_some(Decision::Pass),
        }
    }

    /// A node that is not on trial may keep its conditions.
    fn problem(&self, node: &Node) -> Option<Message> {
        let Some(before) = self.run.nodes.get(&node.id).and_then(|it| it.before.as_ref()) else {
            return absence(node, self.facts);
        };
        let is_ready =
            self.run.stage(node.id) > NodeStage::Trying && node.release() == Some(&self.run.order.release);
        match trouble(node, before, self.facts) {
            Some(Trouble::Absent(problem)) => Some(problem),
            _ if !is_ready => Some(codes::upgrade_not_ready(&node.name)),
            Some(Trouble::NewCondition(name, message)) => {
                Some(codes::upgrade_new_condition(&node.name, &name, &message))
            }
            Some(Trouble::OtherHypervisor) => Some(codes::upgrade_hypervisor_changed(&node.name)),
            None => self.guest(node, |vm, _| is_unreachable(vm)),
        }
    }

    fn any_problem(&self) -> Option<Message> {
        self.state.nodes.values().find_map(|node| self.problem(node))
    }

    /// The first guest that ran on the node before its trial, and has a fault. Users may still stop, move and delete their VMs.
    fn guest(&self, node: &Node, has_fault: impl Fn(&Vm, u32) -> bool) -> Option<Message> {
        let before = &self.run.nodes.get(&node.id)?.guests;
        let vm = self
            .state
            .vms_on(node.id)
            .find(|vm| before.get(&vm.id).is_some_and(|restarts| has_fault(vm, *restarts)))?;
        Some(codes::upgrade_guest_stopped(&vm.name, &node.name))
    }

    fn soaking(&self) -> Option<Decision> {
        let options = self.run.order.options;
        if !self.nodes(|stage| stage <= NodeStage::Staged).is_empty() {
            // A node has joined.
            return Some(Decision::Enter(Phase::Trying));
        }
        match self.any_problem() {
            _ if self.run.has_switched() && !self.has_lasted(options.soak_s) => None,
            Some(problem) => self.wait(options.soak_s + options.turn_s(), problem),
            None => Some(Decision::Enter(Phase::Committing)),
        }
    }

    fn committing(&self) -> Option<Decision> {
        let open = self.nodes(|stage| stage < NodeStage::Committed);
        match open.first() {
            Some(node) => {
                self.wait(self.run.order.options.turn_s(), codes::upgrade_not_committed(&node.name))
            }
            None if self.run.stop.is_some() => Some(Decision::End),
            None => Some(Decision::Enter(Phase::Finishing)),
        }
    }

    /// The unhealthy node is first, because the cluster may need it for a quorum while the others restart.
    fn returning(&self) -> Option<Decision> {
        let (mut open, turn_s) = (self.nodes(NodeStage::is_on_trial), self.run.order.options.turn_s());
        // A turn for a dead node would only delay the failover of its VMs.
        let is_gone = |node: &Node| {
            !node.up
                && self.facts.now.since_ms(node.up_changed_at)
                    >= u64::from(self.run.order.options.timeout_s + RENEWAL_S) * 1_000
        };
        if let Some(node) = open.iter().find(|node| is_gone(node)) {
            return Some(Decision::GiveUp(node.id));
        }
        if let Some(node) = self.run.turn.filter(|node| self.state.nodes.contains_key(node)) {
            return self.has_lasted(turn_s).then_some(Decision::GiveUp(node));
        }
        open.sort_by_key(|node| (self.run.stage(node.id) == NodeStage::Passed, node.up));
        let Some(next) = open.first() else { return Some(Decision::End) };
        // A restart can end the leadership, and the next leader would wait for the dead node's lease from the beginning.
        let awaits_fence = to_fence(self.state).any(|node| !node.up);
        if next.up && awaits_fence && !self.has_lasted(self.run.order.options.freeze_s()) {
            return None;
        }
        let may_wait =
            self.run.stage(next.id) == NodeStage::Passed && next.up && !self.has_lasted(MIGRATION_S);
        (!may_wait || self.migration(next).is_none()).then_some(Decision::Switch(next.id))
    }
}

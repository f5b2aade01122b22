//! Takes the nodes of a [rolling reboot](holm_model::rolling_reboot) through their steps. Each step either completes, waits for
//! something until its time limit, or fails the run.

mod copies;
mod returning;
mod update;
mod verdict;

use holm_model::command::{AdvanceReboot, Command, DrainRequest, RebootDecision};
use holm_model::guests::longest_stop_timeout_s;
use holm_model::host_update::UpdateStage;
use holm_model::node::Node;
use holm_model::reboot_guests::{self, halted, to_restore};
use holm_model::rebootable::{check_drained_node, check_now};
use holm_model::rolling_reboot::{RebootOptions, RebootStep, RollingReboot, Turn};
use holm_model::switch_off::may_run;
use holm_model::{Message, State, codes};

use self::verdict::{Delay, Verdict, check_no_guest_restarted};
use crate::controllers::controller::{Controller, Facts};
use crate::controllers::node_return::{Trouble, is_caught_up, is_silent, trouble};
use crate::decide::migrating_drain::{Status, status};
use crate::decide::other_copy;
use crate::decide::reboot::{obstacles_of, running_blockers};

/// The time limit of the steps that need only messages between the nodes.
pub const SHORT_STEP_S: u32 = 60;
/// How long a new problem of a rebooted node may keep its guests off.
const GUESTS_OFF_S: u32 = 120;

/// Reboots nodes in turn.
#[derive(Clone, Copy, Debug)]
pub struct Reboot;

impl Controller for Reboot {
    fn name(&self) -> &'static str {
        "reboot"
    }

    fn decide(&self, state: &State, facts: &Facts) -> Vec<Command> {
        let (Some(leadership), Some(run)) = (state.leadership, state.reboot.as_deref()) else {
            return Vec::new();
        };
        let advance = |decision| {
            let (leadership, expected) = (leadership.revision, run.revision);
            vec![Command::AdvanceReboot(AdvanceReboot { leadership, expected, decision })]
        };
        if !run.is_running() {
            return to_restore(state, facts.now)
                .map(|_| advance(RebootDecision::Restore))
                .unwrap_or_default();
        }
        let Some(turn) = &run.turn else {
            return update::before_turns(state, facts, run).map(advance).unwrap_or_default();
        };
        let Some(node) = state.nodes.get(&turn.node) else {
            return advance(RebootDecision::Fail(codes::reboot_node_removed(&turn.node)));
        };
        let step = Step { state, facts, run, options: run.options, turn, node };
        match step.verdict() {
            Ok(decision) => advance(decision),
            Err(Delay::Settling) => Vec::new(),
            Err(Delay::Return(begin)) => vec![Command::BeginMigration(begin)],
            Err(Delay::Failed(reason)) => advance(RebootDecision::Fail(reason)),
            Err(Delay::Waiting(reason)) if step.has_lasted(step.limit_s()) => {
                advance(RebootDecision::Fail(codes::reboot_timed_out(&step.limit_s(), &reason)))
            }
            Err(Delay::Waiting(_)) => Vec::new(),
        }
    }
}

/// The present step of a node.
struct Step<'a> {
    state: &'a State,
    facts: &'a Facts,
    run: &'a RollingReboot,
    options: RebootOptions,
    turn: &'a Turn,
    node: &'a Node,
}

impl Step<'_> {
    fn verdict(&self) -> Verdict {
        match self.turn.step {
            RebootStep::Checking => self.checking(),
            RebootStep::Draining => self.draining(),
            RebootStep::Requested => self.requested(),
            RebootStep::Rebooting => self.rebooting(),
            RebootStep::Recovering => self.recovering(),
            RebootStep::Returning => self.returning(),
        }
    }

    fn limit_s(&self) -> u32 {
        let RebootOptions { timeout_s, settle_s, .. } = self.options;
        match self.turn.step {
            RebootStep::Checking | RebootStep::Requested => timeout_s.min(SHORT_STEP_S),
            RebootStep::Recovering if self.options.allows_restart => timeout_s.min(GUESTS_OFF_S) + settle_s,
            RebootStep::Recovering => timeout_s + settle_s,
            RebootStep::Draining | RebootStep::Rebooting | RebootStep::Returning => timeout_s,
        }
    }

    fn has_lasted(&self, seconds: u32) -> bool {
        // The time without a quorum does not count, because no node could report.
        let led_since = self
            .state
            .leadership
            .filter(|it| self.turn.loses_quorum && it.at <= self.facts.now)
            .map(|it| it.at);
        self.facts.now.since_ms(self.turn.since.max(led_since.unwrap_or_default()))
            >= u64::from(seconds) * 1_000
    }

    fn checking(&self) -> Verdict {
        fail_at_first(obstacles_of(self.state, self.node, self.options, true))?;
        self.await_voters()?;
        let stop_timeout_s = longest_stop_timeout_s(self.state, self.state.vms_on(self.node.id));
        Ok(RebootDecision::Drain(DrainRequest::for_reboot(self.options, stop_timeout_s)))
    }

    fn draining(&self) -> Verdict {
        let (state, node) = (self.state, self.node);
        check_drained_node(state, node).map_err(Delay::Failed)?;
        check_no_guest_restarted(state, self.turn)?;
        match status(state, node) {
            None if self.turn.loses_quorum => {
                if let Some(vm) = halted(state).find(|vm| may_run(vm) || state.migration_of(vm).is_some()) {
                    return Err(Delay::Waiting(codes::reboot_guest_not_stopped(&vm.name)));
                }
            }
            None => return Err(Delay::Failed(codes::reboot_maintenance_changed(&node.name))),
            Some(Status::Blocked(blockers)) => fail_at_first(running_blockers(node, &blockers))?,
            Some(Status::Done) => {}
            Some(Status::Working) => {
                if let Some(reason) = state.vms_on(node.id).find_map(|vm| other_copy::awaited(state, vm)) {
                    return Err(Delay::Waiting(reason));
                }
                let arriving =
                    state.migrations().into_iter().filter(|(_, migration)| migration.from == node.id);
                let names = arriving.map(|(operation, _)| &operation.target.name);
                let name = names.chain(state.vms_on(node.id).map(|vm| &vm.name)).next().cloned();
                return Err(Delay::Waiting(codes::reboot_vm_remains(&name.unwrap_or_default(), &node.name)));
            }
        }
        // An operator may have given the drain a fallback that keeps guests on the node.
        if let Some(vm) =
            state.vms_on(node.id).find(|vm| may_run(vm)).or_else(|| state.incoming(node.id).next())
        {
            return Err(Delay::Waiting(codes::reboot_vm_remains(&vm.name, &node.name)));
        }
        copies::await_dispensable(state, node)?;
        // A leader in maintenance hands its leadership over by itself.
        check_now(state, node).map_err(Delay::Waiting)?;
        self.await_voters()?;
        Ok(RebootDecision::Request)
    }

    /// Withdraws the request if a guest needs the copy on the node, or a voter falls silent before the state shows it as down.
    fn requested(&self) -> Verdict {
        check_drained_node(self.state, self.node).map_err(Delay::Failed)?;
        let is_needed = copies::await_dispensable(self.state, self.node).is_err();
        if is_needed || self.other_voters().any(|voter| is_silent(voter.id, self.facts)) {
            return Ok(RebootDecision::Withdraw);
        }
        check_now(self.state, self.node).map_err(Delay::Waiting)?;
        Err(Delay::Waiting(codes::reboot_not_accepted(&self.node.name)))
    }

    fn rebooting(&self) -> Verdict {
        update::await_boot(self.run, self.node)?;
        match (self.turn.has_rebooted(self.node), self.node.up) {
            (true, _) => Ok(RebootDecision::Recover),
            (false, true) => Err(Delay::Waiting(codes::reboot_not_begun(&self.node.name))),
            (false, false) => Err(Delay::Waiting(codes::reboot_not_back(&self.node.name))),
        }
    }

    /// A node that lost its vote while it was away recovers as a learner. The next turn checks the voters of its own time.
    fn recovering(&self) -> Verdict {
        self.settle(self.trouble(), RebootDecision::Reopen)
    }

    fn trouble(&self) -> Option<Message> {
        let node = &self.node.name;
        Some(match trouble(self.node, &self.turn.before, self.facts)? {
            Trouble::Absent(problem) => problem,
            Trouble::NewCondition(name, message) => codes::reboot_new_condition(node, &name, &message),
            Trouble::OtherHypervisor => codes::reboot_hypervisor_changed(node),
        })
    }

    /// Makes the decision when there has been no problem for the whole time to settle.
    fn settle(&self, problem: Option<Message>, decision: RebootDecision) -> Verdict {
        let settle_ms = u64::from(self.options.settle_s) * 1_000;
        match (problem, self.turn.healthy_since) {
            (Some(_), Some(_)) => Ok(RebootDecision::Settle { is_healthy: false }),
            (Some(problem), None) => Err(Delay::Waiting(problem)),
            (None, Some(since)) if self.facts.now.since_ms(since) >= settle_ms => Ok(decision),
            (None, Some(_)) => Err(Delay::Settling),
            (None, None) => Ok(RebootDecision::Settle { is_healthy: true }),
        }
    }

    fn returning(&self) -> Verdict {
        let guest = reboot_guests::awaited(self.state, self.turn).map_err(Delay::Failed)?;
        // The loss of another node is no reason to reject a kernel, and to reboot the host with the last copy.
        let is_judged = matches!(self.run.stage(self.node.id), Some(UpdateStage::Booted { .. }));
        if !is_judged || self.state.nodes.values().all(|it| it.up || it.witness) {
            copies::await_current(self.state, self.node)?;
        }
        if self.options.return_vms {
            returning::await_all(self.state, self.turn, self.node, self.options.max_pause_ms)?;
        }
        match (self.run.stage(self.node.id), guest) {
            (Some(UpdateStage::Booted { .. }), guest) => {
                self.settle(guest.or_else(|| self.trouble()), RebootDecision::Approve)
            }
            (_, Some(guest)) => Err(Delay::Waiting(guest)),
            (None | Some(UpdateStage::Passed), None) => Ok(RebootDecision::Next),
            (Some(_), None) => Err(Delay::Waiting(codes::update_not_passed(&self.node.name))),
        }
    }

    /// The state's own checks count the recorded voters, so those must be the ones that Raft uses.
    fn await_voters(&self) -> Result<(), Delay> {
        if !self.state.voters.iter().eq(&self.facts.voters) {
            return Err(Delay::Waiting(codes::reboot_voters_changing()));
        }
        let behind = self.other_voters().find(|voter| !is_caught_up(voter.id, self.facts));
        behind.map_or(Ok(()), |voter| Err(Delay::Waiting(codes::reboot_node_behind(&voter.name))))
    }

    fn other_voters(&self) -> impl Iterator<Item = &Node> {
        let others = self.state.voters.iter().filter(|voter| **voter != self.node.id);
        others.filter_map(|voter| self.state.nodes.get(voter))
    }
}

fn fail_at_first(obstacles: Vec<Message>) -> Result<(), Delay> {
    obstacles.into_iter().next().map_or(Ok(()), |obstacle| Err(Delay::Failed(obstacle)))
}

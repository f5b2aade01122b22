//! Steps of shims, and faults of a machine: starts, exits, kills, pauses, crashes, power cuts.

use super::leader_steps::possible;
use super::migration::Transfer;
use super::replicated::{Command, NodeIndex};
use super::rule::{Rule, Rules};
use super::time::Timing;
use super::world::{Disabled, LeaderState, Step, Violation, World};

impl World {
    /// Lets the shim, after its exec, check the lease and start the VMM, or end.
    pub(super) fn shim_starts(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let node = &self.nodes[n];
        let shim = node.shim.filter(|shim| !shim.running && !shim.paused).ok_or(Disabled)?;
        possible(node.on && !node.frozen)?;
        let held = shim.armed.is_none_or(|armed| node.lease_holds(armed, rules));
        if !held && rules.on(Rule::ShimChecks) {
            self.nodes[n].shim = None;
            return Ok(());
        }
        if self.truth().epoch_on(n) != Some(shim.epoch) {
            self.violation.get_or_insert(Violation::EndedEpochStarted { node: n, epoch: shim.epoch });
        }
        self.take_volume(shim.epoch, rules);
        if let Some(shim) = self.nodes[n].shim.as_mut() {
            shim.running = true;
        }
        Ok(())
    }

    /// Ends the VMM and its shim: the guest powers off, the VMM crashes, or the shim gives up.
    pub(super) fn vmm_exits(&mut self, n: NodeIndex) -> Step {
        possible(!self.nodes[n].frozen && self.nodes[n].shim.take().is_some())
    }

    pub(super) fn shim_dies(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let node = &mut self.nodes[n];
        let shim = node.shim.as_mut().filter(|shim| shim.running && !shim.orphaned).ok_or(Disabled)?;
        shim.orphaned = true;
        shim.paused = false;
        if rules.on(Rule::ParentDeathSignal) {
            node.shim = None;
        }
        Ok(())
    }

    /// Kills the daemon. Its replica, its grants and its leadership were in memory.
    pub(super) fn crash(&mut self, n: NodeIndex) -> Step {
        let node = &mut self.nodes[n];
        possible(node.on && node.up && !node.frozen && !node.shim_paused())?;
        node.up = false;
        self.forget_process(n);
        Ok(())
    }

    pub(super) fn restart(&mut self, n: NodeIndex, back: u8, rules: Rules, timing: &Timing) -> Step {
        let node = &mut self.nodes[n];
        possible(node.on && !node.up && !node.frozen && back <= node.applied)?;
        node.up = true;
        node.process += 1;
        node.process_age = 0;
        node.applied -= back;
        // Without rule 4 a restarted leader keeps its term and believes itself ready.
        if !rules.on(Rule::BeginLeadership) && self.elected == Some(n) {
            let mut lead = LeaderState::elected(self.replica(n).revision, timing);
            lead.begun = true;
            lead.leadership = Some(self.truth().leadership);
            self.leads[n] = Some(lead);
        }
        Ok(())
    }

    pub(super) fn power_off(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let node = &mut self.nodes[n];
        possible(node.on)?;
        node.on = false;
        node.up = false;
        node.frozen = false;
        node.shim = None;
        if let Some(directory) = node.directory.as_mut().filter(|it| it.transfer == Some(Transfer::Unsynced))
        {
            (directory.transfer, directory.is_current) = (Some(Transfer::Partial), false);
        }
        if rules.on(Rule::LeaseFileOfThisBoot) {
            node.lease = None;
        }
        self.forget_process(n);
        Ok(())
    }

    /// Boots the machine; the daemon is started separately. Its clock begins at zero, so a deadline of the last boot,
    /// if the node believes it, is that much further off.
    pub(super) fn power_on(&mut self, n: NodeIndex, timing: &Timing) -> Step {
        let node = &mut self.nodes[n];
        possible(!node.on)?;
        node.on = true;
        if let Some(lease) = &mut node.lease {
            lease.remaining = timing.cap.min(lease.remaining + node.uptime);
        }
        node.uptime = 0;
        Ok(())
    }

    /// The operator correctly confirms that a machine is off.
    pub(super) fn evacuate(&mut self, n: NodeIndex, rules: Rules) -> Step {
        possible(!self.nodes[n].on && self.truth().epoch_on(n).or(self.truth().reserved_on(n)).is_some())?;
        possible(self.elected.is_some_and(|leader| leader != n && self.nodes[leader].daemon_runs()))?;
        self.nodes[n].evacuated = true;
        self.commit(Command::Evacuate { node: n }, rules);
        Ok(())
    }

    pub(super) fn pause(&mut self, n: NodeIndex) -> Step {
        let node = &mut self.nodes[n];
        possible(node.daemon_runs() && !node.shim_paused())?;
        node.paused = true;
        Ok(())
    }

    pub(super) fn resume(&mut self, n: NodeIndex, rules: Rules, timing: &Timing) -> Step {
        let node = &mut self.nodes[n];
        possible(node.paused && !node.frozen)?;
        node.paused = false;
        node.enforce(rules, timing);
        Ok(())
    }

    /// Pauses the shim while the daemon runs: an operator who stops both by hand is beyond the rules.
    pub(super) fn pause_shim(&mut self, n: NodeIndex) -> Step {
        let node = &mut self.nodes[n];
        possible(node.daemon_runs())?;
        let shim = node.shim.as_mut().filter(|shim| !shim.orphaned && !shim.paused).ok_or(Disabled)?;
        shim.paused = true;
        Ok(())
    }

    pub(super) fn resume_shim(&mut self, n: NodeIndex, rules: Rules, timing: &Timing) -> Step {
        let node = &mut self.nodes[n];
        let shim = node.shim.as_mut().filter(|shim| shim.paused).ok_or(Disabled)?;
        shim.paused = false;
        node.enforce(rules, timing);
        Ok(())
    }

    pub(super) fn freeze_machine(&mut self, n: NodeIndex) -> Step {
        possible(self.nodes[n].on && !self.nodes[n].frozen)?;
        self.nodes[n].frozen = true;
        Ok(())
    }

    /// Unfreezes the machine. The clock went on meanwhile, and the shim's timer comes first: the page assumes that
    /// nothing runs before it.
    pub(super) fn thaw_machine(&mut self, n: NodeIndex, rules: Rules, timing: &Timing) -> Step {
        possible(self.nodes[n].frozen)?;
        self.nodes[n].frozen = false;
        self.nodes[n].enforce(rules, timing);
        Ok(())
    }

    fn forget_process(&mut self, n: NodeIndex) {
        let node = &mut self.nodes[n];
        node.paused = false;
        node.starting = None;
        node.releasing = None;
        node.read_index = None;
        node.close_relay();
        self.leads[n] = None;
        for proposal in &mut self.proposals {
            proposal.orphan |= proposal.controller == Some(n);
        }
    }
}

impl super::node::Node {
    fn shim_paused(&self) -> bool {
        self.shim.is_some_and(|shim| shim.paused)
    }
}

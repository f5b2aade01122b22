//! Steps of a node's daemon: heartbeats, leases, starts, stops, releases, directories, availability.

use super::leader_steps::possible;
use super::node::{Directory, Lease, Node, PendingStart, Shim};
use super::replicated::{Availability, Claim, Command, NodeIndex};
use super::rule::{Rule, Rules};
use super::time::Timing;
use super::world::{Disabled, Heartbeat, MESSAGES, Step, Violation, World};

impl World {
    pub(super) fn send_heartbeat(&mut self, n: NodeIndex) -> Step {
        possible(self.nodes[n].daemon_runs())?;
        let heartbeats = &mut self.heartbeats[n];
        let heartbeat = Heartbeat { process: self.nodes[n].process, age: 0 };
        possible(!heartbeats.contains(&heartbeat))?;
        if heartbeats.len() == MESSAGES {
            heartbeats.remove(0);
        }
        heartbeats.push(heartbeat);
        Ok(())
    }

    /// Delivers a heartbeat, which stays on the wire and may arrive again.
    pub(super) fn deliver_heartbeat(&mut self, n: NodeIndex, slot: usize, to: NodeIndex) -> Step {
        possible(self.nodes[to].daemon_runs())?;
        let heartbeat = *self.heartbeats[n].get(slot).ok_or(Disabled)?;
        let lead = self.leads[to].as_mut().ok_or(Disabled)?;
        possible(lead.inbox[n] != Some(heartbeat))?;
        lead.inbox[n] = Some(heartbeat);
        Ok(())
    }

    /// Delivers a grant, which stays on the wire and may arrive again.
    pub(super) fn deliver_grant(&mut self, n: NodeIndex, slot: usize, rules: Rules, timing: &Timing) -> Step {
        let grant = *self.grants[n].get(slot).ok_or(Disabled)?;
        let node = &mut self.nodes[n];
        let sender = grant.heartbeat.process == node.process || !rules.on(Rule::GrantToItsSender);
        possible(node.daemon_runs() && sender)?;
        let age = if rules.on(Rule::DeadlineFromSend) { grant.heartbeat.age } else { 0 };
        let remaining = grant.ttl.saturating_sub(age);
        possible(remaining > 0)?;
        node.accept(remaining, rules);
        node.read_index = node.read_index.max(Some(grant.read_index));
        node.enforce(rules, timing);
        Ok(())
    }

    pub(super) fn apply(&mut self, n: NodeIndex, rules: Rules, timing: &Timing) -> Step {
        let node = &mut self.nodes[n];
        possible(node.daemon_runs() && (node.applied as usize) + 1 < self.log.len())?;
        node.applied += 1;
        let state = &self.log[node.applied as usize];
        if state.freeze == Some(node.applied)
            && !rules.on(Rule::FreezeFromSend)
            && let Some(lease) = node.lease.as_mut().filter(|lease| lease.remaining > 0)
        {
            lease.remaining = lease.remaining.max(timing.freeze);
        }
        self.applied_as_leader(n);
        Ok(())
    }

    /// Whether the agent may start the VM now: returns its epoch, and the lease that it needs.
    fn may_start(&self, n: NodeIndex, rules: Rules, timing: &Timing) -> Result<(u8, Option<u8>), Disabled> {
        let (node, record) = (&self.nodes[n], self.replica(n));
        let epoch = record.epoch_on(n).ok_or(Disabled)?;
        possible(node.daemon_runs() && node.seen_absent(rules) && !node.is_beyond(epoch, rules))?;
        possible(!record.must_leave)?;
        let here = node.directory_of(epoch);
        let sealed = here.is_some_and(|directory| directory.sealed_for.is_some());
        possible(!sealed || !rules.on(Rule::SealedNeverStarts))?;
        let released = here.is_some_and(|directory| directory.released) || node.releasing == Some(epoch);
        possible(!released || !rules.on(Rule::ReleasedNeverStarts))?;
        if node.must_arm(record, rules) {
            let lease = node.live_lease().ok_or(Disabled)?;
            possible(node.fresh() || !rules.on(Rule::AppliedReadIndex))?;
            return Ok((epoch, Some(lease.id)));
        }
        if !node.fresh() {
            possible(here.is_some() || !rules.on(Rule::ColdNeedsDirectory))?;
            possible(node.process_age >= timing.autostart_wait || !rules.on(Rule::ColdWaits))?;
            // By the operator's confirmation, a machine said to be off comes back with a connection to a quorum, so
            // within the wait it has learnt where its VM is now.
            possible(!node.evacuated || !rules.on(Rule::ColdWaits))?;
        }
        Ok((epoch, None))
    }

    pub(super) fn decide_start(&mut self, n: NodeIndex, rules: Rules, timing: &Timing) -> Step {
        possible(self.nodes[n].starting.is_none())?;
        let (epoch, _) = self.may_start(n, rules, timing)?;
        self.nodes[n].starting = Some(PendingStart { epoch });
        Ok(())
    }

    pub(super) fn exec(&mut self, n: NodeIndex, rules: Rules, timing: &Timing) -> Step {
        possible(self.nodes[n].daemon_runs())?;
        let starting = self.nodes[n].starting.ok_or(Disabled)?;
        self.nodes[n].starting = None;
        let armed = match self.may_start(n, rules, timing) {
            Ok((epoch, armed)) if epoch == starting.epoch => armed,
            _ if rules.on(Rule::CheckBeforeExec) => return Ok(()),
            _ => {
                let under = self.replica(n).effective == Availability::Failover;
                self.nodes[n].lease.filter(|_| under).map(|lease| lease.id)
            }
        };
        let node = &mut self.nodes[n];
        possible(node.shim.is_none())?;
        let epoch = starting.epoch;
        let new = Directory { bound: armed.is_some(), ..Directory::new(epoch) };
        node.directory = Some(node.directory_of(epoch).unwrap_or(new));
        node.shim = Some(Shim::new(epoch, armed));
        Ok(())
    }

    /// Stops a VMM that is not the node's own, or no longer, by its replica.
    pub(super) fn stop(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let node = &self.nodes[n];
        let shim = node.shim.filter(|shim| shim.running).ok_or(Disabled)?;
        possible(node.daemon_runs() && !self.replica(n).keeps(n, shim.epoch, rules))?;
        possible(shim.epoch <= node.applied || !rules.on(Rule::NewerEpochWaits))?;
        if self.truth().epoch_on(n) == Some(shim.epoch) {
            self.violation.get_or_insert(Violation::OwnedVmmStopped { node: n });
        }
        self.nodes[n].shim = None;
        Ok(())
    }

    /// Gives the node's claim back: after a failed build, or for a drain.
    pub(super) fn mark_released(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let (node, record) = (&self.nodes[n], self.replica(n));
        let epoch = record.epoch_on(n).ok_or(Disabled)?;
        possible(node.daemon_runs() && node.seen_absent(rules) && node.starting.is_none())?;
        possible(rules.on(Rule::MarkBeforeProposal) || node.releasing == Some(epoch))?;
        let here = node.directory_of(epoch).unwrap_or(Directory::new(epoch));
        possible(!here.released && !node.is_beyond(epoch, rules))?;
        let node = &mut self.nodes[n];
        node.directory = Some(Directory { released: true, ..here });
        node.releasing = Some(epoch);
        Ok(())
    }

    pub(super) fn propose_release(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let node = &self.nodes[n];
        let epoch = self.replica(n).epoch_on(n).ok_or(Disabled)?;
        possible(node.daemon_runs() && node.seen_absent(rules) && node.starting.is_none())?;
        let marked = node.directory.is_some_and(|directory| directory.epoch == epoch && directory.released);
        possible(marked || !rules.on(Rule::MarkBeforeProposal))?;
        self.propose(None, Command::Released(Claim { node: n, epoch }))?;
        self.nodes[n].releasing = Some(epoch);
        Ok(())
    }

    /// Gives the claim back from a node that cannot write to its storage.
    pub(super) fn release_unmarked(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let (node, record) = (&self.nodes[n], self.replica(n));
        let epoch = record.epoch_on(n).ok_or(Disabled)?;
        possible(node.daemon_runs() && node.starting.is_none())?;
        possible(record.must_leave || !rules.on(Rule::UnmarkedNeedsOrder))?;
        possible(record.effective == Availability::Failover || !rules.on(Rule::UnmarkedNeedsFailover))?;
        possible(node.seen_absent(rules) || !rules.on(Rule::UnmarkedNeedsStop))?;
        self.propose(None, Command::Released(Claim { node: n, epoch }))
    }

    /// Without rule 1a a report of failure frees the claim, and the agent tries again.
    pub(super) fn propose_build_failed(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let node = &self.nodes[n];
        let epoch = self.replica(n).epoch_on(n).ok_or(Disabled)?;
        possible(!rules.on(Rule::ClaimEndsByRelease) && node.daemon_runs() && node.shim.is_none())?;
        possible(node.starting.is_none())?;
        self.propose(None, Command::BuildFailed(Claim { node: n, epoch }))
    }

    pub(super) fn delete_directory(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let directory = self.deletable(n, rules)?;
        let alive = self.nodes[n].shim.is_some_and(|shim| shim.running && shim.epoch == directory.epoch);
        if self.truth().epoch_on(n) == Some(directory.epoch) || alive {
            self.violation.get_or_insert(Violation::DiskDeleted { node: n });
        }
        self.nodes[n].directory = None;
        Ok(())
    }

    /// Without rule 14b the files are removed one by one, the mark before the rest.
    pub(super) fn forget_mark(&mut self, n: NodeIndex, rules: Rules) -> Step {
        possible(!rules.on(Rule::DirectoryLeavesWhole))?;
        let directory = self.deletable(n, rules)?;
        possible(directory.released)?;
        self.nodes[n].directory = Some(Directory { released: false, ..directory });
        Ok(())
    }

    fn deletable(&self, n: NodeIndex, rules: Rules) -> Result<Directory, Disabled> {
        let node = &self.nodes[n];
        let directory = node.directory.ok_or(Disabled)?;
        possible(node.daemon_runs() && node.starting.is_none())?;
        possible(!self.replica(n).keeps(n, directory.epoch, rules))?;
        if rules.on(Rule::DeleteAfterEnd) {
            possible(directory.epoch <= node.applied && node.seen_absent(rules))?;
        }
        Ok(directory)
    }

    /// Arms a running shim because the user asks for failover.
    pub(super) fn arm(&mut self, n: NodeIndex) -> Step {
        let record = self.replica(n);
        let asked = record.requested == Availability::Failover;
        let epoch = record.epoch_on(n).ok_or(Disabled)?;
        let node = &mut self.nodes[n];
        possible(node.daemon_runs() && asked)?;
        let lease = node.live_lease().ok_or(Disabled)?;
        let shim = node.shim.as_mut().filter(|shim| shim.running && shim.epoch == epoch).ok_or(Disabled)?;
        possible(!shim.orphaned && !shim.paused && shim.armed.is_none())?;
        shim.armed = Some(lease.id);
        Ok(())
    }

    pub(super) fn report_failover(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let record = self.replica(n).clone();
        let epoch = record.epoch_on(n).ok_or(Disabled)?;
        let node = &mut self.nodes[n];
        possible(node.daemon_runs() && node.starting.is_none())?;
        possible(record.requested == Availability::Failover && record.effective == Availability::Pinned)?;
        let ready = match node.shim {
            None => true,
            Some(shim) if shim.running => shim.armed.is_some_and(|armed| node.lease_holds(armed, rules)),
            Some(_) => node.seen_absent(rules),
        };
        possible(ready || !rules.on(Rule::ArmBeforeReport))?;
        if let Some(directory) = node.directory.as_mut().filter(|directory| directory.epoch == epoch) {
            directory.bound = true;
        }
        let claim = Claim { node: n, epoch };
        let (availability, request) = (Availability::Failover, record.request);
        self.propose(None, Command::Report { claim, availability, request })
    }

    pub(super) fn report_pinned(&mut self, n: NodeIndex) -> Step {
        let record = self.replica(n);
        let epoch = record.epoch_on(n).ok_or(Disabled)?;
        possible(self.nodes[n].daemon_runs())?;
        possible(record.requested == Availability::Pinned && record.effective == Availability::Failover)?;
        let (availability, request) = (Availability::Pinned, record.request);
        let claim = Claim { node: n, epoch };
        self.propose(None, Command::Report { claim, availability, request })
    }

    pub(super) fn disarm(&mut self, n: NodeIndex, rules: Rules) -> Step {
        self.may_free(n, rules)?;
        let shim = self.nodes[n].shim.as_mut().filter(|shim| shim.running && !shim.paused).ok_or(Disabled)?;
        possible(shim.armed.is_some() && shim.doom.is_none())?;
        shim.armed = None;
        Ok(())
    }

    /// Removes the mark by which runs from this directory need a lease.
    pub(super) fn unbind(&mut self, n: NodeIndex, rules: Rules) -> Step {
        self.may_free(n, rules)?;
        let directory = self.nodes[n].directory.as_mut().filter(|directory| directory.bound);
        directory.ok_or(Disabled)?.bound = false;
        Ok(())
    }

    fn may_free(&self, n: NodeIndex, rules: Rules) -> Step {
        let (node, record) = (&self.nodes[n], self.replica(n));
        possible(node.daemon_runs() && record.epoch_on(n).is_some() && !record.must_leave)?;
        possible(record.requested == Availability::Pinned)?;
        possible(record.effective == Availability::Pinned || !rules.on(Rule::DisarmAfterApplied))?;
        possible(node.fresh() || !rules.on(Rule::DisarmCaughtUp))
    }

    /// Reports that a fenced node runs none of the VMs that it lost.
    pub(super) fn report_clean(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let (node, record) = (&self.nodes[n], self.replica(n));
        possible(node.daemon_runs() && self.truth().fenced[n].is_some())?;
        if rules.on(Rule::UnfenceAfterReport) {
            possible(record.fenced[n].is_some())?;
            let running = node.shim.filter(|shim| shim.running).map(|shim| shim.epoch);
            possible(running.is_none() || running == record.epoch_on(n))?;
            possible(node.seen_absent(rules) || running.is_some())?;
        }
        let seen = node.applied;
        self.propose(None, Command::Unfence { node: n, seen })
    }
}

impl Node {
    /// Writes a grant into the lease file.
    fn accept(&mut self, remaining: u8, rules: Rules) {
        let lapsed = self.live_lease().is_none();
        match &mut self.lease {
            Some(lease) => {
                if lapsed && rules.on(Rule::NewIdAfterLapse) {
                    lease.id = self.next_lease;
                    self.next_lease += 1;
                }
                lease.remaining = lease.remaining.max(remaining);
            }
            None => {
                self.lease = Some(Lease { id: self.next_lease, remaining });
                self.next_lease += 1;
            }
        }
    }
}

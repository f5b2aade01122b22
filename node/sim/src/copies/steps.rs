//! The ordinary events: agents, Raft, the leader, the guest and DRBD make progress.
//!
//! Rules 1 to 25 are assumed here. A guest starts only under a valid claim and lease, and a fence follows its death.

use super::action::Action;
use super::plan::{Step, next_step};
use super::record::{Change, Command, CopyState, Member};
use super::rule::{Rule, Rules};
use super::status::{DiskState, Link};
use super::world::{Storage, World, node};

/// Continues an event only if `condition` holds.
pub fn when(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl World {
    /// The state after `action`, unless the action is impossible or changes nothing.
    pub fn after(&self, action: Action, rules: Rules) -> Option<Self> {
        when(self.enables(action, rules))?;
        let mut next = *self;
        next.happen(action, rules)?;
        if next.unmarked.is_some_and(|n| next.drbd.ahead(n)) {
            next.unmarked = None;
        }
        for n in 0..3 {
            let status = next.drbd.status(n);
            next.hosts[n].peer_overdue &= matches!(status.link, Link::Connecting(_));
            let peer_is_primary = next.drbd.peer(n).is_some_and(|peer| next.drbd.status(peer).primary);
            next.hosts[n].peer_keeps_role &= peer_is_primary && !status.primary;
        }
        (next != *self).then_some(next)
    }

    /// The conditions that are checked before the state is copied, because most events are impossible at any time.
    pub fn enables(&self, action: Action, rules: Rules) -> bool {
        let record = &self.record;
        match action {
            Action::Decide(n) => {
                self.hosts[n].has_daemon()
                    && self.hosts[n].decided.is_none()
                    && self.intention(n, rules).is_some()
            }
            Action::Perform(n) => self.hosts[n].decided.is_some(),
            Action::Commit(n, slot) => self.hosts[n].proposals[slot].is_some(),
            Action::Apply(n) => self.hosts[n].replica.as_ref().is_some_and(|replica| {
                // A node that is not involved decides nothing, so its lag would only multiply the states.
                let involved = || replica.pair(node(n)).or(record.pair(node(n))).is_some();
                replica.generation != record.generation && (self.drbd.0[n].files.is_some() || involved())
            }),
            Action::Renew(n) => {
                let host = &self.hosts[n];
                host.has_daemon() && if host.leased { host.replica.is_none() } else { !host.guest }
            }
            Action::Fence => record.owner.is_some_and(|owner| {
                let host = &self.hosts[owner.0 as usize];
                !host.leased && !host.guest
            }),
            Action::Place(n) => record.owner.is_none() && self.hosts[n].leased,
            Action::HandOver | Action::FailMigration | Action::CancelMigration => {
                record.destination.is_some()
            }
            Action::MigrateToCopy => {
                let dropped = |m: &Member| m.state == CopyState::Dropped && record.owner == Some(m.node);
                record.destination.is_none() && record.members.iter().any(dropped)
            }
            Action::Write(n) => self.hosts[n].guest && self.serves(n),
            Action::Handshake(n) => matches!(self.drbd.status(n).link, Link::Connecting(_)),
            Action::FinishResync(n) => self.drbd.status(n).disk == DiskState::Inconsistent,
            Action::Boot(n) => !self.hosts[n].on,
            Action::StartDaemon(n) => self.hosts[n].unattended,
            Action::RepairDisk(n) => self.hosts[n].storage != Storage::Working,
            Action::HealLink => self.link_cut,
            Action::EndIsolation => self.isolating,
            Action::Force(_) => {
                let diverged =
                    |m: &Member| m.state == CopyState::Unverified && self.drbd.ahead(m.node.0 as usize);
                record.in_doubt || record.members.iter().all(diverged)
            }
            _ => true,
        }
    }

    fn happen(&mut self, action: Action, rules: Rules) -> Option<()> {
        let synchronous = rules.on(Rule::SynchronousFiles);
        match action {
            Action::Decide(n) => self.decide(n, rules)?,
            Action::Perform(n) => {
                let step = self.hosts[n].decided.take()?;
                let mut done = *self;
                if done.perform(n, step).is_some() {
                    *self = done;
                }
            }
            Action::Commit(n, slot) => {
                let command = self.hosts[n].proposals[slot].take()?;
                // The proposer does not learn of a refusal.
                let _ = self.commit(command, rules);
            }
            Action::Apply(n) => self.hosts[n].replica = Some(self.record),
            Action::Renew(n) => (self.hosts[n].leased, self.hosts[n].replica) = (true, Some(self.record)),
            Action::Fence => self.request(Change::EndClaim, rules)?,
            Action::Place(n) => self.request(Change::Place(node(n)), rules)?,
            Action::HandOver => {
                let source = self.record.owner?.0 as usize;
                when(
                    self.hosts[source].guest && self.drbd.status(self.record.destination?.0 as usize).primary,
                )?;
                self.request(Change::HandOver, rules)?;
                self.hosts[source].guest = false;
            }
            Action::MigrateToCopy => {
                let (own, peer) = self.record.pair(self.record.owner?)?;
                when(self.hosts[own.node.0 as usize].guest && self.hosts[peer.node.0 as usize].leased)?;
                self.request(Change::SetDestination(Some(peer.node)), rules)?;
            }
            Action::FailMigration => {
                when(self.hosts.iter().all(|host| !host.guest))?;
                self.request(Change::SetDestination(None), rules)?;
            }
            Action::Write(n) => self.drbd.write(n, synchronous),
            Action::Handshake(n) => self.handshake(n, synchronous)?,
            Action::FinishResync(n) => {
                when(self.responds(n) && self.responds(self.drbd.peer(n)?))?;
                self.drbd.finish_resync(n, true, synchronous)?;
            }
            Action::Boot(n) => self.hosts[n].on = true,
            Action::StartDaemon(n) => self.hosts[n].unattended = false,
            Action::RepairDisk(n) => self.hosts[n].storage = Storage::Working,
            Action::HealLink => self.link_cut = false,
            Action::EndIsolation => self.isolating = false,
            Action::Force(n) => self.force(n, rules)?,
            fault => self.inject(fault, rules)?,
        }
        Some(())
    }

    /// The step that the agent on `n` would decide now.
    pub fn intention(&self, n: usize, rules: Rules) -> Option<Step> {
        let (record, local) = (self.hosts[n].replica.as_ref(), self.observe(n));
        let step = next_step(record, &local, rules);
        let is_owner = local.leased && record.is_some_and(|record| record.owner == Some(local.node));
        if !(self.isolating && is_owner && local.drbd.primary && local.drbd.disk == DiskState::UpToDate) {
            return step;
        }
        // The agent adds this to the plan, which then drops the peer as after a failure of the link (37).
        match step {
            _ if local.drbd.link != Link::StandAlone => Some(Step::Disconnect),
            Some(Step::Propose(Command { change: Change::Admit(..), .. })) => None,
            step => step,
        }
    }

    fn decide(&mut self, n: usize, rules: Rules) -> Option<()> {
        let step = self.intention(n, rules)?;
        let host = &mut self.hosts[n];
        if let Step::Propose(command) = step {
            // A command that apply is certain to refuse has no effect, so the model does not store it.
            when(command.generation == self.record.generation || !rules.on(Rule::GenerationChecked))?;
            when(!host.proposals.contains(&Some(command)))?;
            host.proposals[usize::from(host.proposals[0].is_some())] = Some(command);
        } else {
            host.decided = Some(step);
        }
        Some(())
    }

    fn perform(&mut self, n: usize, step: Step) -> Option<()> {
        let host = &mut self.hosts[n];
        match step {
            Step::Propose(_) => return None,
            Step::Attach => {
                when(host.storage == Storage::Working)?;
                host.attachment.0 += 1;
                self.drbd.attach(n)?;
            }
            Step::Connect { peer, discard } => {
                host.ticket.0 += u32::from(self.drbd.status(n).primary);
                self.drbd.connect(n, peer, discard);
            }
            Step::Disconnect => self.drbd.disconnect(n),
            Step::SetFencing(fencing) => self.drbd.0[n].status.fencing = fencing,
            Step::Promote | Step::PromoteForMigration => {
                self.drbd.promote(n, step == Step::PromoteForMigration)?;
                self.stale_promoted |= self.reads_stale(n);
            }
            Step::Demote => when(!host.guest).and_then(|()| self.drbd.demote(n))?,
            Step::Resume => self.drbd.resume(n),
            Step::StartGuest => {
                when(host.leased && self.record.owner == Some(node(n)))?;
                host.guest = true;
            }
            Step::StopGuest => host.guest = false,
            Step::Delete => {
                self.drbd.power_off(n);
                self.drbd.0[n].files = None;
            }
        }
        Some(())
    }

    /// Commits a change that the leader or a user decided on the latest record.
    pub fn request(&mut self, change: Change, rules: Rules) -> Option<()> {
        self.commit(Command { generation: self.record.generation, change }, rules)
    }

    fn commit(&mut self, command: Command, rules: Rules) -> Option<()> {
        self.record = self.record.apply(command, rules).ok()?;
        if rules.on(Rule::GenerationChecked) {
            self.hosts.iter_mut().for_each(|host| host.proposals = [None; 2]);
        }
        Some(())
    }

    fn responds(&self, n: usize) -> bool {
        self.hosts[n].storage != Storage::Hanging
    }

    fn handshake(&mut self, n: usize, synchronous: bool) -> Option<()> {
        let Link::Connecting(peer) = self.drbd.status(n).link else { return None };
        let peer = peer.0 as usize;
        when(n < peer && self.drbd.status(peer).link == Link::Connecting(node(n)))?;
        when(!self.link_cut && self.responds(n) && self.responds(peer))?;
        for (own, other) in [(n, peer), (peer, n)] {
            if self.hosts[own].guest && self.drbd.aborts_handshake(own, other) {
                self.drbd.write(own, synchronous);
            }
        }
        self.drbd.handshake(n, peer);
        Some(())
    }

    /// The operator acts only where the rules require one, and never chooses an incomplete copy.
    fn force(&mut self, n: usize, rules: Rules) -> Option<()> {
        let files = self.drbd.0[n].files?;
        when(files.complete && files.state == DiskState::Consistent)?;
        when((0..3).all(|host| !self.drbd.status(host).primary && !self.drbd.status(host).connected()))?;
        for host in 0..3 {
            self.drbd.disconnect(host);
            self.restart_daemon(host, Rules::ALL);
        }
        let other = self.record.members.iter().find(|member| member.node != node(n))?.node;
        self.request(Change::Force { keep: node(n), other }, rules)
    }
}

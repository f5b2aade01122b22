//! A node's next step for one disk. The function is level-triggered: the agent reads the record, observes the host,
//! performs one step and starts again. A step may fail, and the outcome of a proposal may remain unknown.

use super::record::CopyState::{Dropped, Joining, Unverified, Verified};
use super::record::{Change, Command, Member, NodeId, Record};
use super::rule::{Rule, Rules};
use super::status::DiskState::{Consistent, Diskless, Inconsistent, UpToDate};
use super::status::{Link, Observation, Status};

/// One action of a node. The steps for one disk must not overlap, including those of the shim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Step {
    /// Propose a command. The node does not need the result.
    Propose(Command),
    /// Choose a new attachment id, create the files if they are missing, and attach them.
    /// A primary attaches with `--fencing=dont-care`.
    Attach,
    /// Run `drbdsetup connect`, with `--discard-my-data` if `discard` is set. A primary first chooses a new ticket.
    Connect { peer: NodeId, discard: bool },
    /// Run `drbdsetup disconnect --force`.
    Disconnect,
    /// Set the fencing policy to `resource-and-stonith` or to `dont-care`.
    SetFencing(bool),
    /// Run `drbdsetup primary`, never with `--force`.
    Promote,
    /// Allow two primaries, and run `drbdsetup primary`.
    PromoteForMigration,
    /// Run `drbdsetup secondary`.
    Demote,
    /// Run `drbdsetup resume-io`.
    Resume,
    /// Start the guest, or resume it after a migration, under rules 11 and 21.
    StartGuest,
    /// Stop the guest, or kill its VMM.
    StopGuest,
    /// Remove the resource and its files.
    Delete,
}

/// The next step, or `None` if the node has to wait. `record` is `None` until the process has caught up (27b).
pub fn next_step(record: Option<&Record>, local: &Observation, rules: Rules) -> Option<Step> {
    let drbd = local.drbd;
    if drbd.primary && !local.leased {
        return step_down(local, rules);
    }
    let record = record?;
    match record.pair(local.node) {
        Some((own, peer)) if !record.in_doubt => Planner { record, local, drbd, own, peer, rules }.next(),
        _ if drbd.primary => step_down(local, rules),
        _ => disconnect(drbd).or((local.has_files && !record.in_doubt).then_some(Step::Delete)),
    }
}

/// Gives up the primary role (33). This needs neither the record nor a quorum, so the shim can do it.
fn step_down(local: &Observation, rules: Rules) -> Option<Step> {
    if local.guest && (rules.on(Rule::KillBeforeResume) || !local.drbd.held) {
        Some(Step::StopGuest)
    } else if local.drbd.held || !local.drbd.has_data() && local.drbd.link != Link::StandAlone {
        disconnect(local.drbd).or(rules.on(Rule::ResumeToStepDown).then_some(Step::Resume))
    } else {
        Some(Step::Demote)
    }
}

fn disconnect(drbd: Status) -> Option<Step> {
    (drbd.link != Link::StandAlone).then_some(Step::Disconnect)
}

/// The input of a decision on a node that has a copy.
struct Planner<'a> {
    record: &'a Record,
    local: &'a Observation,
    drbd: Status,
    own: Member,
    peer: Member,
    rules: Rules,
}

impl Planner<'_> {
    fn next(&self) -> Option<Step> {
        let drbd = self.drbd;
        if drbd.link.peer().is_some_and(|node| node != self.peer.node) {
            return Some(Step::Disconnect);
        }
        if drbd.disk == Diskless && !drbd.primary && self.local.storage_usable {
            return disconnect(drbd).or(Some(Step::Attach));
        }
        let owner = self.record.owner == Some(self.own.node) && self.local.leased;
        let destination = self.record.destination == Some(self.own.node) && self.local.leased;
        let deposed = drbd.primary && !owner && !(destination && drbd.connected());
        if self.must_report() && !(deposed && self.on(Rule::StepDownFirst)) {
            return self.propose(Change::Report(self.own.node, self.local.attachment));
        }
        if owner && drbd.disk == Diskless && self.both_current() && !self.on(Rule::SelfDropNeedsPeer) {
            return self.propose(Change::Drop(self.own.node));
        }
        match drbd.primary {
            true if owner => self.serve(),
            true if deposed => step_down(self.local, self.rules),
            true => None,
            false if owner => self.take_over(),
            false if destination && drbd.connected() && drbd.disk == UpToDate && self.is_proven() => {
                self.restore_fencing().or(Some(Step::PromoteForMigration))
            }
            false if self.record.owner == Some(self.own.node) && self.on(Rule::OwnerNeedsLease) => None,
            false => self.follow(),
        }
    }

    /// Whether the record shows that this copy is complete. DRBD's `UpToDate` alone does not (30d).
    fn is_proven(&self) -> bool {
        self.own.state == Verified || self.peer.state == Dropped || !self.on(Rule::DestinationIsProven)
    }

    /// Whether the record overstates this copy (30). No other decision is made until the record is corrected.
    fn must_report(&self) -> bool {
        let (recorded, actual) = (self.own.attachment, self.local.attachment);
        let changed = match self.on(Rule::SameAttachment) {
            true => recorded != actual,
            false => recorded.is_some() != actual.is_some(),
        };
        changed
            || self.own.state == Verified && self.drbd.disk != UpToDate && self.on(Rule::VerifiedIsUpToDate)
    }

    /// The next step of an owner that is primary.
    fn serve(&self) -> Option<Step> {
        let (drbd, local) = (self.drbd, self.local);
        let alone = self.peer.state == Dropped;
        if local.guest && !self.record.run {
            return Some(Step::StopGuest);
        }
        if !drbd.has_data() {
            // The guest waits for its last copy. In all other cases, the other node may have later writes.
            return match alone && drbd.disk == Diskless && !local.attach_refused {
                true => disconnect(drbd).or(local.storage_usable.then_some(Step::Attach)),
                false => step_down(local, self.rules),
            };
        }
        if let Some(step) = self.restore_fencing().or_else(|| self.clear_clean()) {
            return Some(step);
        }
        let covered = alone || drbd.connected() || !self.on(Rule::DropBeforeStart);
        if self.record.run && !local.guest && !drbd.held && covered {
            return Some(Step::StartGuest);
        }
        match drbd.link {
            Link::Connected(_) => self.serve_connected(),
            Link::Connecting(_) if !drbd.held && !local.peer_overdue => None,
            Link::Connecting(_) if alone || self.on(Rule::DisconnectBeforeDrop) => Some(Step::Disconnect),
            _ if drbd.held && (alone || !self.on(Rule::DropBeforeResume)) => Some(Step::Resume),
            _ if alone => self.admit_peer(),
            Link::StandAlone if self.admitted() => self.connect(),
            _ => self.propose(Change::Drop(self.peer.node)),
        }
    }

    fn serve_connected(&self) -> Option<Step> {
        let drbd = self.drbd;
        if drbd.peer_disk == Diskless {
            return self.on(Rule::DropFailedDisk).then_some(Step::Disconnect);
        }
        if drbd.disk == Diskless && !self.record.run {
            return Some(Step::Demote);
        }
        if drbd.disk == Diskless {
            // The guest uses the peer's copy until a controller migrates the VM there.
            let due = self.own.state != Dropped && self.on(Rule::DropFailedDisk);
            return self.propose(Change::Drop(self.own.node)).filter(|_| due);
        }
        if !drbd.mirrored() && self.on(Rule::ConfirmWhenEqual) {
            None
        } else if self.record.both_verified() {
            (!self.record.run).then_some(Step::Demote)
        } else {
            self.peer.attachment.and(self.propose(Change::Confirm))
        }
    }

    /// The next step of an owner that is secondary. It also becomes primary to repair the disk of a stopped VM.
    fn take_over(&self) -> Option<Step> {
        let (drbd, record) = (self.drbd, self.record);
        if !record.eligible(self.own.node) {
            return self.propose(Change::EndClaim);
        }
        if !record.run && record.clean {
            return self.follow();
        }
        if !record.run && record.both_verified() && (drbd.mirrored() || !self.on(Rule::StopWhenEqual)) {
            return self.propose(Change::RecordStop);
        }
        let is_blocked = self.local.peer_keeps_role && self.has_every_write();
        if drbd.mirrored() && self.both_current() && !is_blocked {
            return self.clear_clean().or(self.restore_fencing()).or(Some(Step::Promote));
        }
        if !self.has_every_write() {
            return self.follow();
        }
        if drbd.link != Link::StandAlone {
            Some(Step::Disconnect)
        } else if !self.on(Rule::PrimaryAdmits) && self.admitted() {
            self.connect()
        } else if !self.on(Rule::PrimaryAdmits)
            && self.peer.state == Dropped
            && self.peer.attachment.is_some()
        {
            self.admit_peer()
        } else if self.peer.state != Dropped && self.on(Rule::DropBeforeStart) {
            self.propose(Change::Drop(self.peer.node))
        } else if drbd.fencing {
            Some(Step::SetFencing(false))
        } else {
            Some(Step::Promote)
        }
    }

    /// Whether this copy provably has every flushed write, so that it may run without its peer (30, 31, 32).
    fn has_every_write(&self) -> bool {
        let drbd = self.drbd;
        let clean = self.record.clean && self.on(Rule::CleanStartsAlone);
        if self.peer.state == Dropped || clean || !self.on(Rule::CompareFirst) {
            return matches!(drbd.disk, Consistent | UpToDate);
        }
        let chosen = drbd.peer_disk == Inconsistent || !self.on(Rule::CompareNeedsBothDisks);
        match self.own.state {
            Verified => drbd.disk == UpToDate || !self.on(Rule::VerifiedIsUpToDate),
            Unverified => drbd.disk == UpToDate && chosen,
            // The peer's disk state may date from before this copy was dropped.
            Joining | Dropped => false,
        }
    }

    /// The next step of a secondary that cannot become primary now.
    fn follow(&self) -> Option<Step> {
        if self.drbd.link != Link::StandAlone || self.drbd.disk == Diskless {
            return None;
        }
        let allowed = match (self.own.state, self.peer.state) {
            (_, Dropped) => false,
            (Dropped, _) => !self.on(Rule::AdmitBeforeConnect),
            (Unverified, Verified) => self.record.clean || !self.on(Rule::VerifiedGoesFirst),
            _ => true,
        };
        self.restore_fencing().or(self.connect().filter(|_| allowed))
    }

    fn admit_peer(&self) -> Option<Step> {
        self.peer.attachment?;
        match self.on(Rule::AdmitBeforeConnect) {
            true => self.propose(Change::Admit(self.peer.node, self.local.ticket)),
            false => self.connect(),
        }
    }

    /// Whether this process has just admitted its peer, which proves that no earlier drop can still be applied.
    fn admitted(&self) -> bool {
        self.peer.state == Joining && self.record.admission == Some(self.local.ticket)
    }

    fn connect(&self) -> Option<Step> {
        let joining = matches!(self.own.state, Joining | Dropped) && !self.drbd.primary;
        Some(Step::Connect { peer: self.peer.node, discard: joining && self.on(Rule::JoinerDiscards) })
    }

    fn restore_fencing(&self) -> Option<Step> {
        (!self.drbd.fencing && self.on(Rule::FencingRestored)).then_some(Step::SetFencing(true))
    }

    fn clear_clean(&self) -> Option<Step> {
        self.propose(Change::RecordStart).filter(|_| self.record.clean && self.on(Rule::StartClearsClean))
    }

    fn both_current(&self) -> bool {
        self.own.state != Dropped && self.peer.state != Dropped
    }

    fn propose(&self, change: Change) -> Option<Step> {
        Some(Step::Propose(Command { generation: self.record.generation, change }))
    }

    fn on(&self, rule: Rule) -> bool {
        self.rules.on(rule)
    }
}

//! The faults of hosts, disks and networks, and the requests of users and operators.

use super::action::Action;
use super::record::{Change, Generation, Ticket};
use super::rule::{Rule, Rules};
use super::status::{DiskState, Link};
use super::steps::when;
use super::world::{Storage, World, node};

impl World {
    /// Applies a fault or a request. The result is `None` if it is impossible.
    pub fn inject(&mut self, fault: Action, rules: Rules) -> Option<()> {
        let synchronous = rules.on(Rule::SynchronousFiles);
        match fault {
            Action::PowerCut(n) => self.power_cut(n, rules)?,
            Action::PowerCutEverywhere => {
                when(self.unmarked.is_none())?;
                (0..3).filter_map(|n| self.power_cut(n, rules)).last()?;
            }
            Action::RestartDaemon(n) => {
                when(self.hosts[n].has_daemon()).map(|()| self.restart_daemon(n, rules))?
            }
            Action::KillDaemon(n) => {
                when(self.hosts[n].has_daemon())?;
                self.restart_daemon(n, rules);
                let host = &mut self.hosts[n];
                (host.unattended, host.leased, host.guest) = (true, false, false);
            }
            Action::ExpireLease(n) => self.hosts[n].leased = false,
            Action::LoseProposals(n) => self.hosts[n].proposals = [None; 2],
            Action::CutLink => {
                self.link_cut = true;
                (0..3).for_each(|n| self.drbd.break_link(n));
            }
            Action::ResetLink(n) => self.drbd.break_link(n),
            Action::FailDisk(n) => {
                when(self.drbd.status(n).disk != DiskState::Diskless && self.unmarked != Some(n))?;
                self.hosts[n].storage = Storage::Failed;
                self.drbd.detach(n);
            }
            Action::HangDisk(n) => {
                when(self.drbd.status(n).disk != DiskState::Diskless)?;
                self.hosts[n].storage = Storage::Hanging;
                if !self.drbd.status(n).primary {
                    self.drbd.break_link(n);
                }
            }
            Action::FailDiskUnnoticed(n) => self.fail_disk_unnoticed(n)?,
            Action::FinishResyncUnnoticed(n) => self.drbd.finish_resync(n, false, synchronous)?,
            Action::Leave(n) => self.drbd.leave(n)?,
            Action::TimeOut(n) => self.time_out(n)?,
            Action::Isolate => self.isolating = true,
            Action::SetRun(run) => {
                when(self.record.run != run)?;
                self.request(Change::SetRun(run), rules)?;
            }
            Action::Migrate(n) => {
                when(self.record.destination.is_none())?;
                self.request(Change::SetDestination(Some(node(n))), rules)?;
            }
            Action::CancelMigration => self.request(Change::SetDestination(None), rules)?,
            Action::Replace(n) => {
                when(self.drbd.0[2].files.is_none())?;
                self.request(Change::Replace { old: node(n), new: node(2) }, rules)?;
            }
            Action::Backup => self.backup = self.record,
            Action::Recover => self.recover(rules),
            _ => return None,
        }
        Some(())
    }

    /// Replaces the daemon's process. Its replica restarts at an older state, and its proposals remain under way.
    pub fn restart_daemon(&mut self, n: usize, rules: Rules) {
        let host = &mut self.hosts[n];
        host.replica = (!rules.on(Rule::CatchUpFirst)).then_some(self.backup);
        host.decided = None;
        let inherited = self.record.admission.filter(|_| !rules.on(Rule::OwnAdmission));
        host.ticket = inherited.unwrap_or(Ticket(host.ticket.0 + 1));
    }

    fn power_cut(&mut self, n: usize, rules: Rules) -> Option<()> {
        when(self.hosts[n].on && self.unmarked != Some(n))?;
        self.drbd.power_off(n);
        self.restart_daemon(n, rules);
        let host = &mut self.hosts[n];
        (host.on, host.unattended, host.leased, host.guest) = (false, false, false, false);
        Some(())
    }

    /// A timeout can end at any moment, even while the peer is about to act.
    fn time_out(&mut self, n: usize) -> Option<()> {
        let status = self.drbd.status(n);
        if status.primary {
            when(matches!(status.link, Link::Connecting(_)))?;
            self.hosts[n].peer_overdue = true;
        } else {
            let is_owner = self.hosts[n].replica?.owner == Some(node(n));
            when(is_owner && self.drbd.status(self.drbd.peer(n)?).primary)?;
            self.hosts[n].peer_keeps_role = true;
        }
        Some(())
    }

    /// The rules survive this fault only if the peer is verified and stays attached. `node/FENCING.md` lists the other
    /// cases as not protected, so `unmarked` excludes them from the search.
    fn fail_disk_unnoticed(&mut self, n: usize) -> Option<()> {
        let peer = self.drbd.peer(n)?;
        let recorded = self.record.pair(node(peer))?.0.attachment == Some(self.hosts[peer].attachment);
        when(self.serves(n) && self.drbd.status(n).mirrored() && self.record.both_verified() && recorded)?;
        self.drbd.break_link(n);
        self.drbd.detach(n);
        self.hosts[n].storage = Storage::Failed;
        self.drbd.0[n].files.as_mut()?.complete = false;
        self.unmarked = Some(peer);
        Some(())
    }

    /// The cluster lost its quorum for longer than a lease, and continues from the older record.
    fn recover(&mut self, rules: Rules) {
        self.record = self.backup.recovered(Generation(self.record.generation.0 + 1), rules);
        self.backup = self.record;
        for n in 0..3 {
            self.restart_daemon(n, rules);
            let host = &mut self.hosts[n];
            (host.leased, host.guest, host.proposals) = (false, false, [None; 2]);
        }
    }
}

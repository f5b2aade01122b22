//! The steps of the source and the destination of a migration, and the checks of the VM's data.
//!
//! A guest is assumed to write and flush whenever it runs, so every other copy of its disk is outdated from then on.

use super::leader_steps::possible;
use super::migration::{Departure, Guest, MigrationStep, Mode, Transfer};
use super::node::{Directory, Node, Shim};
use super::replicated::{Claim, Command, NodeIndex};
use super::rule::{Rule, Rules};
use super::world::{Disabled, Step, Violation, World};

impl World {
    pub(super) fn migrate(&mut self, n: NodeIndex, step: MigrationStep, rules: Rules) -> Step {
        match step {
            MigrationStep::Reserve(mode) => self.user(Command::Reserve { node: n, mode }, rules),
            MigrationStep::Cancel => self.user(Command::Cancel { node: n }, rules),
            MigrationStep::CloseRelay => {
                possible(self.nodes[n].departure.is_some() && !self.nodes[n].frozen)?;
                self.nodes[n].close_relay();
                Ok(())
            }
            _ if !self.nodes[n].daemon_runs() => Err(Disabled),
            MigrationStep::Depart => self.depart(n, rules),
            MigrationStep::SendRound => {
                let to = self.departure(n)?.to;
                possible(self.rounds[1 - n].early.replace(to) != Some(to))
            }
            MigrationStep::Seal => self.seal(n, rules),
            MigrationStep::HoldGuest => self.change_source(n, Guest::Running, Guest::Held),
            MigrationStep::SendLastRound => self.send_last_round(n, rules),
            MigrationStep::ReadConfirmation => self.read_confirmation(n),
            MigrationStep::StopVmm => self.change_source(n, Guest::Held, Guest::Stopped),
            MigrationStep::ProposeHandOver => self.propose_hand_over(n, rules),
            MigrationStep::Unseal => self.unseal(n, rules),
            MigrationStep::StoreRound => self.store(n, Transfer::Partial, rules),
            MigrationStep::StoreLastRound => self.store(n, Transfer::Unsynced, rules),
            MigrationStep::SyncDisks => {
                let directory = self.nodes[n].directory.as_mut().ok_or(Disabled)?;
                possible(directory.transfer.replace(Transfer::Complete) == Some(Transfer::Unsynced))
            }
            MigrationStep::StartReceiver => self.start_receiver(n, rules),
            MigrationStep::ResumeGuest => self.resume_guest(n, rules),
        }
    }

    fn departure(&mut self, n: NodeIndex) -> Result<&mut Departure, Disabled> {
        self.nodes[n].departure.as_mut().ok_or(Disabled)
    }

    fn depart(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let (node, record) = (&self.nodes[n], self.replica(n));
        let from = record.epoch_on(n).ok_or(Disabled)?;
        let (reservation, mode) = record.reservation.ok_or(Disabled)?;
        possible(node.directory_of(from).is_some_and(|directory| !directory.released))?;
        let to = reservation.epoch;
        let was_tried = mode == Mode::Live && node.attempted >= Some(to);
        possible(node.departure.is_none() && (!was_tried || !rules.on(Rule::LiveAttemptedOnce)))?;
        self.nodes[n].attempted = node.attempted.max(Some(to));
        self.nodes[n].departure = Some(Departure {
            from,
            to,
            mode,
            has_sealed: false,
            has_sent_last_round: false,
            is_confirmed: false,
        });
        Ok(())
    }

    fn seal(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let Departure { from, to, has_sealed, .. } = *self.departure(n)?;
        let directory = self.nodes[n].directory_of(from).ok_or(Disabled)?;
        possible(!has_sealed && (directory.sealed_for <= Some(to) || !rules.on(Rule::SealOnlyGrows)))?;
        self.nodes[n].directory = Some(Directory { sealed_for: Some(to), ..directory });
        self.departure(n)?.has_sealed = true;
        Ok(())
    }

    fn change_source(&mut self, n: NodeIndex, before: Guest, after: Guest) -> Step {
        let Departure { from, mode, .. } = *self.departure(n)?;
        let shim = self.nodes[n].shim.as_mut().ok_or(Disabled)?;
        possible(mode == Mode::Live && shim.running && shim.epoch == from && shim.guest == before)?;
        shim.guest = after;
        Ok(())
    }

    fn send_last_round(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let departure = *self.departure(n)?;
        let node = &self.nodes[n];
        let is_quiet = match departure.mode {
            Mode::Live => node.guest() == Some(Guest::Held),
            Mode::Cold => node.seen_absent(rules),
        };
        possible(is_quiet && !departure.has_sent_last_round)?;
        possible(
            departure.has_sealed || departure.mode == Mode::Live || !rules.on(Rule::SealBeforeLastRound),
        )?;
        let directory = node.directory_of(departure.from).ok_or(Disabled)?;
        self.rounds[1 - n].last = Some(departure.to);
        self.rounds[1 - n].is_current = directory.is_current;
        self.departure(n)?.has_sent_last_round = true;
        Ok(())
    }

    fn read_confirmation(&mut self, n: NodeIndex) -> Step {
        let departure = *self.departure(n)?;
        let destination = &self.nodes[1 - n];
        let directory = destination.directory_of(departure.to).ok_or(Disabled)?;
        possible(destination.daemon_runs() && directory.transfer == Some(Transfer::Complete))?;
        possible(departure.has_sent_last_round && !departure.is_confirmed)?;
        self.departure(n)?.is_confirmed = true;
        Ok(())
    }

    fn propose_hand_over(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let Departure { from, to, has_sealed, is_confirmed, .. } = *self.departure(n)?;
        let node = &self.nodes[n];
        let cannot_run = node.seen_absent(rules) || node.guest() == Some(Guest::Stopped);
        possible(has_sealed && (cannot_run || !rules.on(Rule::StopBeforeHandOver)))?;
        possible(is_confirmed || !rules.on(Rule::DurableBeforeHandOver))?;
        self.propose(None, Command::HandOver { from: Claim { node: n, epoch: from }, to })
    }

    fn unseal(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let (node, record) = (&self.nodes[n], self.replica(n));
        let directory = node.directory.ok_or(Disabled)?;
        let to = directory.sealed_for.ok_or(Disabled)?;
        let has_ended = record.revision >= to && record.reserved_on(1 - n) != Some(to);
        let stays = has_ended && record.epoch_on(n) == Some(directory.epoch);
        possible(stays || !rules.on(Rule::UnsealAfterVerdict))?;
        let node = &mut self.nodes[n];
        node.directory = Some(Directory { sealed_for: None, ..directory });
        if let Some(shim) = node.shim.as_mut().filter(|shim| shim.guest == Guest::Stopped) {
            shim.guest = Guest::Running;
        }
        Ok(())
    }

    /// Writes a round into the directory of the reservation, which replaces the directory of another epoch.
    fn store(&mut self, n: NodeIndex, transfer: Transfer, rules: Rules) -> Step {
        let (node, rounds) = (&self.nodes[n], self.rounds[n]);
        let is_last = transfer == Transfer::Unsynced;
        let epoch = self.replica(n).reserved_on(n).ok_or(Disabled)?;
        possible(Some(epoch) == if is_last { rounds.last } else { rounds.early })?;
        let here = node.directory_of(epoch);
        if let Some(here) = here {
            possible(!here.released)?;
            possible(here.transfer != Some(Transfer::Complete) || !rules.on(Rule::CompleteIsFinal))?;
        } else if let Some(other) = node.directory {
            possible(node.shim.is_none() && (other.epoch < epoch || !rules.on(Rule::DirectoryOnlyGrows)))?;
            if self.truth().epoch_on(n) == Some(other.epoch) {
                self.violation.get_or_insert(Violation::DiskDeleted { node: n });
            }
        }
        self.nodes[n].directory = Some(Directory {
            transfer: Some(transfer),
            is_current: is_last && rounds.is_current,
            ..here.unwrap_or(Directory::new(epoch))
        });
        Ok(())
    }

    fn start_receiver(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let (node, source, record) = (&self.nodes[n], &self.nodes[1 - n], self.replica(n));
        let epoch = record.reserved_on(n).ok_or(Disabled)?;
        let is_sending = matches!(source.guest(), Some(Guest::Running | Guest::Held));
        let departure = source.departure.filter(|_| is_sending).ok_or(Disabled)?;
        possible(departure.to == epoch && departure.mode == Mode::Live && node.shim.is_none())?;
        possible(node.directory_of(epoch).is_some_and(|directory| !directory.released))?;
        let armed = match node.must_arm(record, rules) && rules.on(Rule::ReceiverArmed) {
            true => Some(node.live_lease().ok_or(Disabled)?.id),
            false => None,
        };
        self.nodes[n].shim = Some(Shim { running: true, guest: Guest::Incoming, ..Shim::new(epoch, armed) });
        if !rules.on(Rule::VolumeTakenAfterCommit) {
            self.take_volume(epoch, rules);
        }
        Ok(())
    }

    fn resume_guest(&mut self, n: NodeIndex, rules: Rules) -> Step {
        let (node, record) = (&self.nodes[n], self.replica(n));
        let shim = node.shim.filter(|shim| shim.guest == Guest::Incoming && !shim.paused).ok_or(Disabled)?;
        let reserved = record.reserved_on(n).filter(|_| !rules.on(Rule::ReservationNeverRuns));
        possible(record.epoch_on(n).or(reserved) == Some(shim.epoch))?;
        possible(!node.must_arm(record, rules) || node.live_lease().is_some() && node.fresh())?;
        if self.truth().epoch_on(n) != Some(shim.epoch) {
            self.violation.get_or_insert(Violation::EndedEpochStarted { node: n, epoch: shim.epoch });
        }
        self.take_volume(shim.epoch, rules);
        self.nodes[n].shim = Some(Shim { guest: Guest::Running, ..shim });
        Ok(())
    }

    /// Makes `epoch` the holder of the shared volume, unless a newer epoch holds it. The refusal does not stop a start
    /// here, because the other rules must also protect a VM without a volume.
    pub(super) fn take_volume(&mut self, epoch: u8, rules: Rules) {
        if rules.on(Rule::VolumeTakenOver) || self.volume_holder.is_none() {
            self.volume_holder = self.volume_holder.max(Some(epoch));
        }
    }

    /// Lets a running guest write, and records a violation if the owner of the claim lacks a write or cannot make one.
    pub(super) fn write_and_check_data(&mut self) {
        for n in 0..2 {
            if self.nodes[n].guest_runs() {
                self.rounds.iter_mut().for_each(|rounds| rounds.is_current = false);
                self.nodes[1 - n].directory.iter_mut().for_each(|directory| directory.is_current = false);
            }
        }
        let Some(Claim { node: n, epoch }) = self.truth().claim else { return };
        let node = &self.nodes[n];
        let is_current = node.directory_of(epoch).is_some_and(|directory| directory.is_current);
        if self.truth().was_handed_over && !is_current {
            self.violation.get_or_insert(Violation::WriteLost { node: n });
        }
        let owner_runs = node.guest_runs() && node.shim.is_some_and(|shim| shim.epoch == epoch);
        if owner_runs && self.volume_holder != Some(epoch) {
            self.violation.get_or_insert(Violation::OwnerLockedOut { node: n });
        }
    }
}

impl Node {
    /// Ends the source's part in a migration. A VMM that is not stopped resumes its guest.
    pub(super) fn close_relay(&mut self) {
        self.departure = None;
        if let Some(shim) = self.shim.as_mut().filter(|shim| shim.guest == Guest::Held) {
            shim.guest = Guest::Running;
        }
    }
}

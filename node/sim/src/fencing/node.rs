//! One node of the model: its daemon, the VM's directory, the shim, and the lease file; and the effects of a tick of
//! the clock on them.

use super::migration::{Departure, Guest, Transfer};
use super::replicated::{Availability, ReplicatedState};
use super::rule::{Rule, Rules};
use super::time::Timing;

/// A start that the daemon has decided on but not made yet: it fetches the image, waits for a slot …
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PendingStart {
    pub epoch: u8,
}

/// The VM's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Directory {
    pub epoch: u8,
    /// Whether the epoch was given back; durable: survives every fault.
    pub released: bool,
    /// Whether a run from this directory needs a lease, whatever the replica says; durable.
    pub bound: bool,
    /// The reservation for which the epoch is sealed; durable.
    pub sealed_for: Option<u8>,
    /// The state of the transfer, if a migration created the directory.
    pub transfer: Option<Transfer>,
    /// Whether the disk contains every write that the guest has flushed.
    pub is_current: bool,
}

impl Directory {
    /// The directory of a new placement, whose disk comes from the image.
    pub fn new(epoch: u8) -> Self {
        Self { epoch, released: false, bound: false, sealed_for: None, transfer: None, is_current: true }
    }
}

/// The shim of the VM and its VMM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Shim {
    pub epoch: u8,
    /// Whether the VMM runs; until then the shim is between its exec and its check.
    pub running: bool,
    /// Whether the shim has died and its VMM has not.
    pub orphaned: bool,
    pub paused: bool,
    /// The lease with which the VMM ends.
    pub armed: Option<u8>,
    /// Ticks until the VMM is dead, once its lease has ended.
    pub doom: Option<u8>,
    /// The state of the guest, once the VMM runs.
    pub guest: Guest,
}

impl Shim {
    /// A shim directly after its exec.
    pub fn new(epoch: u8, armed: Option<u8>) -> Self {
        Self {
            epoch,
            running: false,
            orphaned: false,
            paused: false,
            armed,
            doom: None,
            guest: Guest::Running,
        }
    }
}

/// The lease file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Lease {
    pub id: u8,
    /// Ticks until its deadline on this node's clock.
    pub remaining: u8,
}

/// One node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Node {
    /// Whether the machine is on.
    pub on: bool,
    /// Whether the whole machine is frozen.
    pub frozen: bool,
    /// Whether the daemon runs.
    pub up: bool,
    pub paused: bool,
    /// Number of the daemon's process.
    pub process: u8,
    /// Ticks since the daemon started, and since boot.
    pub process_age: u8,
    pub uptime: u8,
    /// Index that its replica has applied. Lost at a restart: the replica starts again from any earlier state.
    pub applied: u8,
    /// The greatest read index in a grant to this process.
    pub read_index: Option<u8>,
    pub starting: Option<PendingStart>,
    /// The epoch that this process is giving back.
    pub releasing: Option<u8>,
    pub departure: Option<Departure>,
    /// The latest reservation that this node has sent to. A real daemon has no such record, and assumes an attempt for every
    /// reservation that is older than its process.
    pub attempted: Option<u8>,
    pub lease: Option<Lease>,
    pub next_lease: u8,
    pub directory: Option<Directory>,
    pub shim: Option<Shim>,
    /// Whether the operator has confirmed that this machine is off, and it has been switched on since.
    pub evacuated: bool,
}

impl Default for Node {
    fn default() -> Self {
        Self {
            on: true,
            frozen: false,
            up: true,
            paused: false,
            process: 0,
            process_age: 0,
            uptime: 0,
            applied: 0,
            read_index: None,
            starting: None,
            releasing: None,
            departure: None,
            attempted: None,
            lease: None,
            next_lease: 1,
            directory: None,
            shim: None,
            evacuated: false,
        }
    }
}

impl Node {
    /// Whether the daemon can take a step.
    pub fn daemon_runs(&self) -> bool {
        self.on && self.up && !self.paused && !self.frozen
    }

    /// The state of the guest, if the node has a VMM.
    pub fn guest(&self) -> Option<Guest> {
        self.shim.filter(|shim| shim.running).map(|shim| shim.guest)
    }

    /// Whether the guest runs here. A frozen machine runs nothing.
    pub fn guest_runs(&self) -> bool {
        !self.frozen && self.guest() == Some(Guest::Running)
    }

    /// The VM's directory, if it belongs to `epoch`.
    pub fn directory_of(&self, epoch: u8) -> Option<Directory> {
        self.directory.filter(|directory| directory.epoch == epoch)
    }

    /// Whether the directory is newer than `epoch`, so that the agent waits for its replica.
    pub fn is_beyond(&self, epoch: u8, rules: Rules) -> bool {
        self.directory.is_some_and(|directory| directory.epoch > epoch) && rules.on(Rule::NewerEpochWaits)
    }

    /// The lease in the file, if its deadline has not passed.
    pub fn live_lease(&self) -> Option<Lease> {
        self.lease.filter(|lease| lease.remaining > 0)
    }

    /// Whether the replica has applied the read index of the latest grant to this process.
    pub fn fresh(&self) -> bool {
        self.read_index.is_some_and(|read_index| self.applied >= read_index)
    }

    /// Whether the daemon sees nothing of the VM here. A shim that has not started its VMM is visible by the lock it
    /// holds; without the lock it is invisible.
    pub fn seen_absent(&self, rules: Rules) -> bool {
        match self.shim {
            None => true,
            Some(shim) => !shim.running && !rules.on(Rule::ShimHoldsDirectory),
        }
    }

    /// Whether the VM must not outlive the lease, as far as this node knows: the record says so, or is about to; or the
    /// directory does, whatever the record.
    pub fn must_arm(&self, record: &ReplicatedState, rules: Rules) -> bool {
        let recorded =
            record.effective == Availability::Failover || record.requested == Availability::Failover;
        let bound = self.directory.is_some_and(|directory| directory.bound);
        recorded || (bound && rules.on(Rule::DirectoryBoundFirst))
    }

    /// Whether the lease `armed` is still in force.
    pub fn lease_holds(&self, armed: u8, rules: Rules) -> bool {
        let same = |lease: Lease| lease.id == armed || !rules.on(Rule::NewIdAfterLapse);
        self.live_lease().is_some_and(same)
    }

    /// Advances this node's clock by one tick; it goes on while the machine is frozen.
    pub fn tick(&mut self, rules: Rules, timing: &Timing) {
        self.process_age = timing.older(self.process_age);
        if self.on {
            self.uptime = timing.older(self.uptime);
            if let Some(lease) = &mut self.lease {
                lease.remaining = lease.remaining.saturating_sub(1);
            }
            if let Some(shim) = self.shim.as_mut() {
                shim.doom = shim.doom.map(|doom| doom.saturating_sub(1));
            }
            self.enforce(rules, timing);
        }
    }

    /// Dooms a VMM whose lease has ended or changed, and ends one whose time is up if shim or daemon can.
    pub fn enforce(&mut self, rules: Rules, timing: &Timing) {
        let Some(shim) = self.shim.filter(|shim| shim.running) else { return };
        let ended = shim.armed.is_some_and(|armed| !self.lease_holds(armed, rules));
        let doom = if ended { Some(shim.doom.unwrap_or(timing.kill)) } else { None };
        let by_shim = rules.on(Rule::ShimEnforces) && !shim.paused && !shim.orphaned;
        let by_daemon = rules.on(Rule::DaemonEnforces) && self.daemon_runs();
        let killed = doom == Some(0) && !self.frozen && (by_shim || by_daemon);
        self.shim = if killed { None } else { Some(Shim { doom, ..shim }) };
    }
}

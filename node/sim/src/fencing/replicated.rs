//! The replicated state of the model: one record of the one VM, and the commands that change it. Revision and log index
//! are the same here: the number of entries up to and including this one.

use super::migration::Mode;
use super::rule::{Rule, Rules};

/// One of the two nodes, 0 or 1; printed as A and B.
pub type NodeIndex = usize;

/// The fate of the VM when its node is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Availability {
    Pinned,
    Failover,
}

/// The VM's allocation on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Claim {
    pub node: NodeIndex,
    pub epoch: u8,
}

/// The replicated state after some entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ReplicatedState {
    /// Number of entries applied so far.
    pub revision: u8,
    /// The revision of the latest `BeginLeadership`.
    pub leadership: u8,
    pub claim: Option<Claim>,
    /// Whether the claim began with a hand-over, so that its disk must come from the previous node.
    pub was_handed_over: bool,
    /// Whether the VM was ordered to leave its node. The order lasts as long as the claim.
    pub must_leave: bool,
    /// The destination of a migration.
    pub reservation: Option<(Claim, Mode)>,
    /// The availability that the user asked for last, and the entry that did.
    pub requested: Availability,
    pub request: u8,
    /// The availability in force.
    pub effective: Availability,
    /// For each node the entry that fenced it, if it is fenced.
    pub fenced: [Option<u8>; 2],
    /// The entry that froze fencing, if it is frozen.
    pub freeze: Option<u8>,
}

/// A change of the replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Command {
    BeginLeadership,
    Place {
        node: NodeIndex,
        leadership: u8,
    },
    Fence {
        node: NodeIndex,
        leadership: u8,
    },
    Released(Claim),
    /// Frees the claim, if rule 1a is left out.
    BuildFailed(Claim),
    Unfence {
        node: NodeIndex,
        seen: u8,
    },
    Request(Availability),
    Report {
        claim: Claim,
        availability: Availability,
        request: u8,
    },
    Evacuate {
        node: NodeIndex,
    },
    Freeze,
    Vacate,
    Reserve {
        node: NodeIndex,
        mode: Mode,
    },
    /// Ends the reservation, as `CancelOperation` and `FailMigration` do.
    Cancel {
        node: NodeIndex,
    },
    HandOver {
        from: Claim,
        to: u8,
    },
}

impl ReplicatedState {
    /// The state before the first entry.
    pub fn new(availability: Availability) -> Self {
        Self {
            revision: 0,
            leadership: 0,
            claim: None,
            was_handed_over: false,
            must_leave: false,
            reservation: None,
            requested: availability,
            request: 0,
            effective: availability,
            fenced: [None, None],
            freeze: None,
        }
    }

    /// The state after `command`; a command that is refused changes the revision alone.
    #[must_use]
    pub fn apply(&self, command: Command, rules: Rules) -> Self {
        let mut next = self.clone();
        next.revision += 1;
        match command {
            Command::BeginLeadership => next.leadership = next.revision,
            Command::Freeze => next.freeze = Some(next.revision),
            Command::Vacate => (next.must_leave, next.reservation) = (true, None),
            Command::Place { node, leadership } => {
                let free = self.claim.is_none() || !rules.on(Rule::PlaceAfterCommit);
                if self.decided_now(leadership, rules) && free && self.fenced[node].is_none() {
                    next.claim = Some(Claim { node, epoch: next.revision });
                }
            }
            Command::Fence { node, leadership } => {
                if self.decided_now(leadership, rules) && self.fenced[node].is_none() {
                    next.fence(node, rules);
                }
            }
            Command::Released(claim) | Command::BuildFailed(claim) => {
                if self.claim == Some(claim) {
                    next.end_claim();
                }
            }
            Command::Unfence { node, seen } => {
                let reported_beyond = self.fenced[node].is_some_and(|fence| seen >= fence);
                if reported_beyond || !rules.on(Rule::UnfenceAfterReport) {
                    next.fenced[node] = None;
                }
            }
            Command::Request(availability) => {
                next.requested = availability;
                next.request = next.revision;
                if self.claim.is_none() {
                    next.effective = availability;
                }
            }
            Command::Report { claim, availability, request } => {
                let answers = request == self.request || !rules.on(Rule::ReportNamesRequest);
                if self.claim == Some(claim) && self.requested == availability && answers {
                    next.effective = availability;
                }
            }
            Command::Reserve { node, mode } => {
                next.reservation = Some((Claim { node, epoch: next.revision }, mode));
            }
            Command::Cancel { .. } => next.reservation = None,
            Command::HandOver { from, to } => {
                let node = 1 - from.node;
                let is_reserved =
                    self.reserved_on(node) == Some(to) || !rules.on(Rule::HandOverNeedsReservation);
                if self.claim == Some(from) && is_reserved {
                    next.claim = Some(Claim { node, epoch: to });
                    (next.reservation, next.was_handed_over) = (None, true);
                    next.effective = self.requested;
                }
            }
            Command::Evacuate { node } => {
                next.reservation = None;
                if self.claim.is_some_and(|claim| claim.node == node) {
                    next.end_claim();
                }
            }
        }
        next
    }

    /// The epoch of the VM's claim on `node`.
    pub fn epoch_on(&self, node: NodeIndex) -> Option<u8> {
        self.claim.filter(|claim| claim.node == node).map(|claim| claim.epoch)
    }

    /// The epoch of the VM's reservation on `node`.
    pub fn reserved_on(&self, node: NodeIndex) -> Option<u8> {
        self.reservation.filter(|(claim, _)| claim.node == node).map(|(claim, _)| claim.epoch)
    }

    /// Whether `node` must keep the VMM and the files of `epoch`.
    pub fn keeps(&self, node: NodeIndex, epoch: u8, rules: Rules) -> bool {
        let reserved = self.reserved_on(node).filter(|_| rules.on(Rule::ReservationKeepsFiles));
        self.epoch_on(node).or(reserved) == Some(epoch)
    }

    /// Whether a migration to `node` can begin.
    pub fn can_reserve(&self, node: NodeIndex) -> bool {
        self.epoch_on(1 - node).is_some()
            && self.reservation.is_none()
            && self.fenced == [None, None]
            && !self.must_leave
    }

    /// Whether the user may change the availability.
    pub fn allows_request(&self, rules: Rules) -> bool {
        self.reservation.is_none() || !rules.on(Rule::AvailabilityFixed)
    }

    fn decided_now(&self, leadership: u8, rules: Rules) -> bool {
        leadership == self.leadership || !rules.on(Rule::CommandsCarryLeadership)
    }

    fn fence(&mut self, node: NodeIndex, rules: Rules) {
        self.fenced[node] = Some(self.revision);
        let needs_no_lease =
            |(_, mode): &(Claim, Mode)| *mode == Mode::Cold && self.requested == Availability::Pinned;
        self.reservation = self.reservation.filter(needs_no_lease);
        let spared = self.effective == Availability::Pinned && rules.on(Rule::FenceSparesPinned);
        if self.epoch_on(node).is_some() && !spared {
            self.end_claim();
        }
    }

    /// Ends the claim: the VM has no node, so the requested availability comes into force.
    fn end_claim(&mut self) {
        (self.claim, self.reservation, self.was_handed_over) = (None, None, false);
        self.must_leave = false;
        self.effective = self.requested;
    }
}

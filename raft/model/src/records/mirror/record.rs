//! The replicated record of a disk with two copies, its commands and their checks. Apply has no side effects.
//!
//! ```text
//! Dropped ─Admit─► Joining ─Confirm─► Verified ─Report─► Unverified ─Confirm─► Verified
//!    ▲                └──────────────────┴───────────────────┴─ Drop
//! ```
//!
//! Two invariants hold. At least one copy that is not dropped has every flushed write. A verified copy has every flushed
//! write as long as it keeps its recorded attachment and is `UpToDate`.

use serde::{Deserialize, Serialize};

use super::rule::{Rule, Rules};
pub use crate::values::id::NodeId;

/// The number of changes to a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Generation(pub u64);

/// Identifies one `drbdsetup attach`. The node stores it on tmpfs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AttachmentId(pub u32);

/// Identifies one admission. A daemon keeps it in memory and uses it once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Ticket(pub u32);

/// The state of a copy. The copies that are not dropped form the current set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum CopyState {
    /// The copy has no write that the other copy lacks.
    Dropped,
    /// The copy may be resynchronising. If it has finished, it may be the only copy with the latest writes.
    Joining,
    /// The copy may have missed writes.
    Unverified,
    /// The recorded attachment was equal to the other copy.
    Verified,
}

impl CopyState {
    /// Higher for a copy that is more likely to have every write.
    pub fn rank(self) -> u8 {
        self as u8
    }
}

/// One copy of the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Member {
    pub node: NodeId,
    pub state: CopyState,
    /// The attachment that the node last reported. A drop clears it, so a new report shows that the node is back.
    pub attachment: Option<AttachmentId>,
}

/// The replicated state of one disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record {
    pub generation: Generation,
    pub members: [Member; 2],
    /// The node with the VM's claim.
    pub owner: Option<NodeId>,
    /// The node with the reservation of a live migration.
    pub destination: Option<NodeId>,
    /// Whether the user wants the VM to run.
    pub run: bool,
    /// The copies were equal when the VM stopped, and it has not started since.
    pub clean: bool,
    /// Later changes of this record may have been lost.
    pub in_doubt: bool,
    /// The ticket of the last change, if that was an admission.
    pub admission: Option<Ticket>,
}

/// A change of the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Change {
    /// A node reports its attachment, or that it has none. The copy is no longer verified.
    Report(NodeId, Option<AttachmentId>),
    /// The owner removes a copy from the current set.
    Drop(NodeId),
    /// The owner adds a copy to the current set, before DRBD can write to it.
    Admit(NodeId, Ticket),
    /// The owner has observed that both copies are equal.
    Confirm,
    /// The owner has observed that both copies are equal after the VM stopped.
    RecordStop,
    /// The owner is about to start the VM after a clean stop.
    RecordStart,
    /// The claim begins. This and the next four changes are part of the commands that change the VM.
    Place(NodeId),
    /// The claim ends through a release or a fence.
    EndClaim,
    /// A live migration begins or is cancelled.
    SetDestination(Option<NodeId>),
    /// A live migration moves the claim.
    HandOver,
    /// The user starts or stops the VM.
    SetRun(bool),
    /// A controller replaces a copy with an empty one on another node.
    Replace { old: NodeId, new: NodeId },
    /// An operator chooses the copy to keep, and accepts the loss of any write that it lacks.
    Force { keep: NodeId, other: NodeId },
}

/// A change, with the generation of the record on which it was decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Command {
    pub generation: Generation,
    pub change: Change,
}

/// The reason why apply refuses a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The record has changed since the decision.
    OtherGeneration,
    /// The node has no copy of this disk.
    NotAMember(NodeId),
    /// The current set would become empty.
    LastCopy,
    /// The disk waits for an operator.
    InDoubt,
    /// The claim or the states of the copies do not allow the change.
    WrongState,
}

impl Record {
    /// A record in which only the copy on `kept` is current.
    pub fn new(generation: u64, kept: NodeId, dropped: NodeId) -> Self {
        let member = |node, state| Member { node, state, attachment: None };
        Self {
            generation: Generation(generation),
            members: [member(kept, CopyState::Unverified), member(dropped, CopyState::Dropped)],
            owner: None,
            destination: None,
            run: false,
            clean: false,
            in_doubt: false,
            admission: None,
        }
    }

    /// Begins the next generation, which outdates every decision that was made on this one.
    pub fn touch(&mut self) {
        self.generation.0 += 1;
        self.admission = None;
    }

    /// The copy on `node`, followed by the other copy.
    pub fn pair(&self, node: NodeId) -> Option<(Member, Member)> {
        let index = self.index(node).ok()?;
        Some((self.members[index], self.members[1 - index]))
    }

    /// Whether the record shows that the VM can survive the loss of either node.
    pub fn both_verified(&self) -> bool {
        self.members.iter().all(|member| member.state == CopyState::Verified)
    }

    /// Whether the VM may be placed on `node`. The node still has to prove that its copy is complete.
    pub fn eligible(&self, node: NodeId) -> bool {
        self.pair(node).is_some_and(|(own, peer)| {
            let preferred = own.state == CopyState::Verified || peer.state != CopyState::Verified;
            own.state != CopyState::Dropped && own.attachment.is_some() && (preferred || self.clean)
        })
    }

    /// The record after `command`.
    ///
    /// # Errors
    /// If the command is outdated or would break an invariant.
    pub fn apply(mut self, command: Command, rules: Rules) -> Result<Self, Refusal> {
        if command.generation != self.generation && rules.on(Rule::GenerationChecked) {
            return Err(Refusal::OtherGeneration);
        }
        if self.in_doubt && !matches!(command.change, Change::Force { .. } | Change::SetRun(_)) {
            return Err(Refusal::InDoubt);
        }
        self.touch();
        self.change(command.change, rules)?;
        Ok(self)
    }

    /// The record after the cluster was recovered or restored from this state. `generation` exceeds all lost ones.
    #[must_use]
    pub fn recovered(self, generation: Generation, rules: Rules) -> Self {
        let in_doubt = rules.on(Rule::RecoveryWaits);
        Self { generation, owner: None, destination: None, admission: None, in_doubt, ..self }
    }

    fn change(&mut self, change: Change, rules: Rules) -> Result<(), Refusal> {
        match change {
            Change::Report(node, attachment) => {
                let member = &mut self.members[self.index(node)?];
                member.attachment = attachment;
                if member.state == CopyState::Verified {
                    member.state = CopyState::Unverified;
                }
            }
            Change::Drop(node) => self.drop_copy(node, rules)?,
            Change::Admit(node, ticket) => {
                let member = &mut self.members[self.index(node)?];
                require(member.state == CopyState::Dropped)?;
                member.state = CopyState::Joining;
                self.admission = Some(ticket);
            }
            Change::Confirm => {
                require(self.members.iter().all(|member| member.attachment.is_some()))?;
                self.members.iter_mut().for_each(|member| member.state = CopyState::Verified);
            }
            Change::RecordStop => {
                require(!self.run && self.both_verified())?;
                self.clean = true;
            }
            Change::RecordStart => self.clean = false,
            Change::Place(node) => {
                require(self.owner.is_none() && self.eligible(node))?;
                self.owner = Some(node);
            }
            Change::EndClaim => (self.owner, self.destination) = (None, None),
            Change::SetDestination(None) => self.destination = None,
            Change::SetDestination(Some(node)) => {
                let source = self.members[1 - self.index(node)?];
                require(self.owner == Some(source.node) && self.run && !self.clean)?;
                require(self.both_verified() || source.state == CopyState::Dropped)?;
                self.destination = Some(node);
            }
            Change::HandOver => self.owner = Some(self.destination.take().ok_or(Refusal::WrongState)?),
            Change::SetRun(run) => (self.run, self.destination) = (run, None),
            Change::Replace { old, new } => {
                let index = self.index(old)?;
                require(self.index(new).is_err() && self.owner != Some(old))?;
                require(
                    self.members[index].state == CopyState::Dropped || !rules.on(Rule::ReplaceOnlyDropped),
                )?;
                self.drop_copy(old, rules)?;
                self.members[index].node = new;
            }
            Change::Force { keep, other } => {
                require(keep != other)?;
                let member = |node, state| Member { node, state, attachment: None };
                self.members = [member(keep, CopyState::Unverified), member(other, CopyState::Dropped)];
                (self.owner, self.destination, self.clean, self.in_doubt) = (None, None, false, false);
            }
        }
        Ok(())
    }

    fn drop_copy(&mut self, node: NodeId, rules: Rules) -> Result<(), Refusal> {
        let index = self.index(node)?;
        let kept = &mut self.members[1 - index].state;
        match kept {
            CopyState::Dropped => return Err(Refusal::LastCopy),
            CopyState::Joining => *kept = CopyState::Unverified,
            CopyState::Unverified | CopyState::Verified => {}
        }
        self.members[index] = Member { node, state: CopyState::Dropped, attachment: None };
        self.clean = false;
        if rules.on(Rule::DropEndsMigration) {
            self.destination = None;
        }
        Ok(())
    }

    fn index(&self, node: NodeId) -> Result<usize, Refusal> {
        self.members.iter().position(|member| member.node == node).ok_or(Refusal::NotAMember(node))
    }
}

fn require(condition: bool) -> Result<(), Refusal> {
    condition.then_some(()).ok_or(Refusal::WrongState)
}

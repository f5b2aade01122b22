//! One step of the adversary: an action of a process, or a fault. A trace is a list of these.

use std::fmt;

use super::migration::MigrationStep;
use super::replicated::{Availability, NodeIndex};

/// One step. Nodes are numbered 0 and 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    Tick,
    Elect(NodeIndex),
    CommitBegin(NodeIndex),
    BeginRound(NodeIndex),
    ConfirmRound(NodeIndex),
    SendGrant(NodeIndex, NodeIndex),
    DecideFence(NodeIndex, NodeIndex),
    DecidePlace(NodeIndex, NodeIndex),
    Commit(usize),
    Lose(usize),
    Request(Availability),
    Freeze,
    Vacate,
    Evacuate(NodeIndex),
    SendHeartbeat(NodeIndex),
    DeliverHeartbeat(NodeIndex, usize, NodeIndex),
    DeliverGrant(NodeIndex, usize),
    Apply(NodeIndex),
    DecideStart(NodeIndex),
    Exec(NodeIndex),
    ShimStarts(NodeIndex),
    VmmExits(NodeIndex),
    ShimDies(NodeIndex),
    Stop(NodeIndex),
    MarkReleased(NodeIndex),
    ProposeRelease(NodeIndex),
    ReleaseUnmarked(NodeIndex),
    ProposeBuildFailed(NodeIndex),
    ForgetMark(NodeIndex),
    DeleteDirectory(NodeIndex),
    Arm(NodeIndex),
    ReportFailover(NodeIndex),
    ReportPinned(NodeIndex),
    Disarm(NodeIndex),
    Unbind(NodeIndex),
    ReportClean(NodeIndex),
    Crash(NodeIndex),
    Restart(NodeIndex, u8),
    PowerOff(NodeIndex),
    PowerOn(NodeIndex),
    Pause(NodeIndex),
    Resume(NodeIndex),
    PauseShim(NodeIndex),
    ResumeShim(NodeIndex),
    FreezeMachine(NodeIndex),
    ThawMachine(NodeIndex),
    Migrate(NodeIndex, MigrationStep),
}

impl Action {
    /// All possible steps, each once.
    pub fn every() -> Vec<Action> {
        let mut all = vec![
            Self::Tick,
            Self::Freeze,
            Self::Vacate,
            Self::Request(Availability::Failover),
            Self::Request(Availability::Pinned),
        ];
        for slot in 0..super::world::PROPOSALS {
            all.extend([Self::Commit(slot), Self::Lose(slot)]);
        }
        for node in 0..2 {
            all.extend(Self::of_node(node));
        }
        all
    }

    fn of_node(node: NodeIndex) -> Vec<Action> {
        let plain: [fn(NodeIndex) -> Action; 33] = [
            Self::Elect,
            Self::CommitBegin,
            Self::BeginRound,
            Self::ConfirmRound,
            Self::Evacuate,
            Self::SendHeartbeat,
            Self::Apply,
            Self::DecideStart,
            Self::Exec,
            Self::ShimStarts,
            Self::VmmExits,
            Self::ShimDies,
            Self::Stop,
            Self::MarkReleased,
            Self::ProposeRelease,
            Self::ReleaseUnmarked,
            Self::ProposeBuildFailed,
            Self::ForgetMark,
            Self::DeleteDirectory,
            Self::Arm,
            Self::ReportFailover,
            Self::ReportPinned,
            Self::Disarm,
            Self::Unbind,
            Self::ReportClean,
            Self::Crash,
            Self::PowerOff,
            Self::PowerOn,
            Self::Pause,
            Self::Resume,
            Self::PauseShim,
            Self::ResumeShim,
            Self::FreezeMachine,
        ];
        let mut all: Vec<Action> = plain.iter().map(|action| action(node)).collect();
        all.push(Self::ThawMachine(node));
        all.extend(MigrationStep::ALL.map(|step| Self::Migrate(node, step)));
        all.extend([0, 1, 2, 4, 8].map(|back| Self::Restart(node, back)));
        for other in 0..2 {
            all.extend([
                Self::SendGrant(node, other),
                Self::DecideFence(node, other),
                Self::DecidePlace(node, other),
            ]);
        }
        for slot in 0..super::world::MESSAGES {
            all.push(Self::DeliverGrant(node, slot));
            all.extend([0, 1].map(|to| Self::DeliverHeartbeat(node, slot, to)));
        }
        all
    }

    /// Whether the step is a fault: each walk draws which kinds of faults it has.
    pub fn is_fault(self) -> bool {
        matches!(
            self,
            Self::Lose(_)
                | Self::VmmExits(_)
                | Self::ShimDies(_)
                | Self::ForgetMark(_)
                | Self::Crash(_)
                | Self::PowerOff(_)
                | Self::Pause(_)
                | Self::PauseShim(_)
                | Self::FreezeMachine(_)
                | Self::Evacuate(_)
                | Self::Freeze
                | Self::Request(_)
                | Self::MarkReleased(_)
                | Self::Vacate
                | Self::ReleaseUnmarked(_)
                | Self::ProposeBuildFailed(_)
                | Self::Elect(_)
                | Self::Migrate(
                    _,
                    MigrationStep::Reserve(_) | MigrationStep::Cancel | MigrationStep::CloseRelay
                )
        )
    }
}

/// Name of a node, A or B.
pub fn name(node: NodeIndex) -> char {
    if node == 0 { 'A' } else { 'B' }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let n = name;
        match *self {
            Self::Tick => write!(f, "one tick passes"),
            Self::Elect(a) => write!(f, "{} is elected", n(a)),
            Self::CommitBegin(a) => write!(f, "{}'s BeginLeadership is committed", n(a)),
            Self::BeginRound(a) => write!(f, "{} begins a quorum round", n(a)),
            Self::ConfirmRound(a) => write!(f, "a quorum answers {}'s round", n(a)),
            Self::SendGrant(a, b) => write!(f, "{} grants {} a lease", n(a), n(b)),
            Self::DecideFence(a, b) => write!(f, "{} proposes FenceNode({})", n(a), n(b)),
            Self::DecidePlace(a, b) => write!(f, "{} proposes PlaceVms(on {})", n(a), n(b)),
            Self::Commit(slot) => write!(f, "proposal #{slot} is committed"),
            Self::Lose(slot) => write!(f, "proposal #{slot} is lost"),
            Self::Request(availability) => write!(f, "the user asks for {availability:?}"),
            Self::Freeze => write!(f, "the operator freezes fencing"),
            Self::Evacuate(a) => write!(f, "the operator says that {} is off, and evacuates it", n(a)),
            Self::SendHeartbeat(a) => write!(f, "{} sends a heartbeat", n(a)),
            Self::DeliverHeartbeat(a, slot, to) => {
                write!(f, "heartbeat #{slot} of {} arrives at {}", n(a), n(to))
            }
            Self::DeliverGrant(a, slot) => write!(f, "grant #{slot} arrives at {}", n(a)),
            Self::Apply(a) => write!(f, "{} applies the next entry", n(a)),
            Self::DecideStart(a) => write!(f, "{}'s agent decides to start the VM", n(a)),
            Self::Exec(a) => write!(f, "{}'s agent starts the shim", n(a)),
            Self::ShimStarts(a) => write!(f, "{}'s shim goes on to start the VMM", n(a)),
            Self::VmmExits(a) => write!(f, "{}'s VMM exits by itself", n(a)),
            Self::ShimDies(a) => write!(f, "{}'s shim is killed", n(a)),
            Self::Stop(a) => write!(f, "{}'s agent stops the VM as not its own", n(a)),
            Self::MarkReleased(a) => write!(f, "{} marks the epoch released", n(a)),
            Self::Vacate => write!(f, "the leader orders the VM to leave its node"),
            Self::ReleaseUnmarked(a) => write!(f, "{} cannot write the mark, and proposes Released", n(a)),
            Self::ProposeRelease(a) => write!(f, "{} proposes Released", n(a)),
            Self::ProposeBuildFailed(a) => write!(f, "{} reports that the build failed", n(a)),
            Self::ForgetMark(a) => write!(f, "{} deletes the released mark, the directory still there", n(a)),
            Self::DeleteDirectory(a) => write!(f, "{} deletes the VM's directory", n(a)),
            Self::Arm(a) => write!(f, "{} arms its shim", n(a)),
            Self::ReportFailover(a) => write!(f, "{} reports failover", n(a)),
            Self::ReportPinned(a) => write!(f, "{} reports pinned", n(a)),
            Self::Disarm(a) => write!(f, "{} disarms its shim", n(a)),
            Self::Unbind(a) => write!(f, "{} frees the VM's directory from the lease", n(a)),
            Self::ReportClean(a) => write!(f, "{} reports that no lost VMM is alive", n(a)),
            Self::Crash(a) => write!(f, "{}'s daemon is killed", n(a)),
            Self::Restart(a, back) => {
                write!(f, "{}'s daemon starts, its replica {back} entries back", n(a))
            }
            Self::PowerOff(a) => write!(f, "{} loses power", n(a)),
            Self::PowerOn(a) => write!(f, "{} boots", n(a)),
            Self::Pause(a) => write!(f, "{}'s daemon is paused", n(a)),
            Self::Resume(a) => write!(f, "{}'s daemon goes on", n(a)),
            Self::PauseShim(a) => write!(f, "{}'s shim is paused", n(a)),
            Self::ResumeShim(a) => write!(f, "{}'s shim goes on", n(a)),
            Self::FreezeMachine(a) => write!(f, "{} stands still as a whole", n(a)),
            Self::ThawMachine(a) => write!(f, "{} goes on as a whole", n(a)),
            Self::Migrate(a, step) => write!(f, "{} {step}", n(a)),
        }
    }
}

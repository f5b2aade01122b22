//! Everyday operations of a cluster as short sequences of steps: lead, grant, place, start, fence. Impossible steps are
//! skipped, so a sequence need not know in which slot a message is.

use super::action::Action;
use super::migration::{MigrationStep, Mode};
use super::replicated::{Availability, NodeIndex};
use super::world::{MESSAGES, PROPOSALS};

/// `node` applies all committed entries.
pub fn catch_up(node: NodeIndex) -> Vec<Action> {
    vec![Action::Apply(node); 24]
}

/// All proposals are committed.
pub fn commit() -> Vec<Action> {
    (0..PROPOSALS).rev().map(Action::Commit).collect()
}

/// `leader` is elected and serves.
pub fn lead(leader: NodeIndex) -> Vec<Action> {
    [vec![Action::Elect(leader), Action::CommitBegin(leader)], catch_up(leader)].concat()
}

/// A heartbeat of `node` reaches `leader`.
pub fn beat(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    let arrive = (0..MESSAGES).map(|slot| Action::DeliverHeartbeat(node, slot, leader));
    [Action::SendHeartbeat(node)].into_iter().chain(arrive).collect()
}

/// `leader` sends all grants that it may, and they arrive.
pub fn grant(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    let arrive = (0..MESSAGES).rev().map(|slot| Action::DeliverGrant(node, slot));
    [Action::SendGrant(leader, node)].into_iter().chain(arrive).collect()
}

/// `node` gets a lease, or a longer one.
pub fn lease(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    let round = vec![Action::BeginRound(leader), Action::ConfirmRound(leader)];
    [beat(node, leader), round, grant(node, leader)].concat()
}

/// The leader places the VM on `node`.
pub fn place(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    [vec![Action::DecidePlace(leader, node)], commit(), catch_up(leader)].concat()
}

/// `node` starts the VM, as far as its replica allows.
pub fn start(node: NodeIndex) -> Vec<Action> {
    vec![Action::DecideStart(node), Action::Exec(node), Action::ShimStarts(node)]
}

/// The leader fences `node`.
pub fn fence(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    [vec![Action::DecideFence(leader, node)], commit(), catch_up(leader)].concat()
}

/// `node` is ordered to give up the VM, and does so although it cannot write.
pub fn leave_unmarked(node: NodeIndex) -> Vec<Action> {
    let release = vec![Action::VmmExits(node), Action::ReleaseUnmarked(node)];
    [vec![Action::Vacate], catch_up(node), release, commit()].concat()
}

/// The VM is placed on `node`, which starts it.
pub fn run(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    [place(node, leader), lease(node, leader), catch_up(node), start(node)].concat()
}

/// `node` reports that no lost VM is alive, and is unfenced.
pub fn unfence(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    [catch_up(node), vec![Action::ReportClean(node)], commit(), catch_up(leader)].concat()
}

/// The user asks for failover, and `node` binds the VM.
pub fn to_failover(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    let request = vec![Action::Request(Availability::Failover)];
    let report = vec![Action::Arm(node), Action::ReportFailover(node)];
    [request, catch_up(node), lease(node, leader), report].concat()
}

/// `node` is reserved as the destination, and both nodes learn of it.
pub fn reserve(node: NodeIndex, leader: NodeIndex, mode: Mode) -> Vec<Action> {
    let reserve = vec![Action::Migrate(node, MigrationStep::Reserve(mode))];
    [reserve, lease(node, leader), catch_up(node), catch_up(1 - node)].concat()
}

/// `source` sends the VM to the other node, and proposes `HandOver`.
pub fn transfer(source: NodeIndex, mode: Mode) -> Vec<Action> {
    let here = |step| Action::Migrate(source, step);
    let there = |step| Action::Migrate(1 - source, step);
    vec![
        here(MigrationStep::Depart),
        here(MigrationStep::SendRound),
        there(MigrationStep::StoreRound),
        there(MigrationStep::StartReceiver),
        here(MigrationStep::Seal),
        if mode == Mode::Live { here(MigrationStep::HoldGuest) } else { Action::VmmExits(source) },
        here(MigrationStep::SendLastRound),
        there(MigrationStep::StoreLastRound),
        there(MigrationStep::SyncDisks),
        here(MigrationStep::ReadConfirmation),
        here(MigrationStep::StopVmm),
        here(MigrationStep::ProposeHandOver),
    ]
}

/// `node` resumes the guest, or boots it if there is no receiver.
pub fn arrive(node: NodeIndex, leader: NodeIndex) -> Vec<Action> {
    let resume = vec![Action::Migrate(node, MigrationStep::ResumeGuest)];
    [lease(node, leader), catch_up(node), resume, start(node)].concat()
}

/// The VM migrates from `source` to the other node.
pub fn migrate(source: NodeIndex, leader: NodeIndex, mode: Mode) -> Vec<Action> {
    [reserve(1 - source, leader, mode), transfer(source, mode), commit(), arrive(1 - source, leader)].concat()
}

/// `node` ends its part in a migration as its replica requires. It continues with the VM, or removes its copy.
pub fn settle(node: NodeIndex) -> Vec<Action> {
    let end = [MigrationStep::CloseRelay, MigrationStep::Unseal].map(|step| Action::Migrate(node, step));
    [end, [Action::Stop(node), Action::DeleteDirectory(node)]].concat()
}

/// Time passes.
pub fn ticks(count: usize) -> Vec<Action> {
    vec![Action::Tick; count]
}

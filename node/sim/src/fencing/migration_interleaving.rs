//! The interleavings that the parts of rules 21 and 22 prevent. A leads, and the VM migrates from B to A.

use super::action::Action;
use super::interleaving::{A, B, Interleaving, set_back};
use super::migration::MigrationStep::{
    Cancel, CloseRelay, Depart, ProposeHandOver, ResumeGuest, Seal, StopVmm, StoreRound, Unseal,
};
use super::migration::{MigrationStep, Mode};
use super::piece::{
    arrive, catch_up, commit, fence, lead, migrate, reserve, run, start, ticks, to_failover, transfer,
};
use super::replicated::{Availability, NodeIndex};

/// Every interleaving with a migration.
pub fn every() -> Vec<Interleaving> {
    let pinned = [
        ("21a", [sent(Mode::Live), on(A, ResumeGuest)].concat()),
        ("21b", relay_closes_during_the_commit()),
        ("21c", source_reboots_after_the_commit()),
        ("21d", destination_loses_power_before_its_sync()),
        ("21e", [sent(Mode::Live), on(B, Unseal), commit(), arrive(A, A)].concat()),
        ("21f", [sent(Mode::Live), cancelled(), commit(), arrive(A, A)].concat()),
        ("21g", [sent(Mode::Cold), vec![Action::DeleteDirectory(A)], commit()].concat()),
        ("21h", sent(Mode::Live)),
        ("21i", guest_starts_after_the_last_round()),
        ("21j", live_migration_is_tried_again()),
        ("21k", [sent(Mode::Cold), on(A, StoreRound), commit()].concat()),
        ("21l", old_replica_seals_again()),
        ("21m", old_replica_accepts_a_late_round()),
        ("21o", failover_is_requested_during_the_migration()),
        ("22b", [running(), migrate(B, A, Mode::Live)].concat()),
    ];
    let unarmed = [running(), migrate(B, A, Mode::Live), destination_is_fenced()].concat();
    let pinned = pinned.into_iter().map(|(rules, steps)| (rules, Availability::Pinned, steps));
    pinned.chain([("21n", Availability::Failover, unarmed)]).collect()
}

fn on(node: NodeIndex, step: MigrationStep) -> Vec<Action> {
    vec![Action::Migrate(node, step)]
}

fn except(mut steps: Vec<Action>, omitted: MigrationStep) -> Vec<Action> {
    steps.retain(|action| !matches!(action, Action::Migrate(_, step) if *step == omitted));
    steps
}

fn running() -> Vec<Action> {
    [lead(A), run(B, A)].concat()
}

/// B has done its part, and `HandOver` is proposed.
fn sent(mode: Mode) -> Vec<Action> {
    [running(), reserve(A, A, mode), transfer(B, mode)].concat()
}

/// The reservation ends, and B continues with the VM.
fn cancelled() -> Vec<Action> {
    [on(A, Cancel), catch_up(B), on(B, CloseRelay), on(B, Unseal)].concat()
}

fn destination_is_fenced() -> Vec<Action> {
    let source_is_clean = [catch_up(B), vec![Action::Stop(B)]].concat();
    [source_is_clean, lead(B), ticks(5), fence(A, B), run(B, B)].concat()
}

fn relay_closes_during_the_commit() -> Vec<Action> {
    [except(sent(Mode::Live), StopVmm), on(B, CloseRelay), commit(), arrive(A, A)].concat()
}

fn source_reboots_after_the_commit() -> Vec<Action> {
    let reboot = vec![Action::PowerOff(B), Action::PowerOn(B), Action::Restart(B, 0)];
    [running(), migrate(B, A, Mode::Live), reboot, ticks(3), start(B)].concat()
}

fn destination_loses_power_before_its_sync() -> Vec<Action> {
    [except(sent(Mode::Cold), MigrationStep::SyncDisks), commit(), vec![Action::PowerOff(A)]].concat()
}

fn guest_starts_after_the_last_round() -> Vec<Action> {
    let unsealed = except(sent(Mode::Cold), Seal);
    let runs_again = [set_back(B, 1), ticks(3), start(B), catch_up(B)].concat();
    [unsealed, runs_again, transfer(B, Mode::Cold), commit()].concat()
}

fn live_migration_is_tried_again() -> Vec<Action> {
    [except(sent(Mode::Live), StopVmm), set_back(B, 0), transfer(B, Mode::Live), commit()].concat()
}

/// The first migration is cancelled, and the second one is committed.
fn second_attempt(first: Vec<Action>, second: Vec<Action>) -> Vec<Action> {
    [first, cancelled(), reserve(A, A, Mode::Cold), second, commit()].concat()
}

fn old_replica_seals_again() -> Vec<Action> {
    let moved = second_attempt([running(), reserve(A, A, Mode::Cold)].concat(), transfer(B, Mode::Cold));
    let old = [set_back(B, 2), on(B, Depart), on(B, Seal), vec![Action::Apply(B)], on(B, Unseal)].concat();
    [moved, old, ticks(3), start(B)].concat()
}

fn old_replica_accepts_a_late_round() -> Vec<Action> {
    let first = except(sent(Mode::Cold), ProposeHandOver);
    let moved = second_attempt(first, except(transfer(B, Mode::Cold), MigrationStep::SendRound));
    [moved, set_back(A, 2), on(A, StoreRound)].concat()
}

fn failover_is_requested_during_the_migration() -> Vec<Action> {
    let stopped = except(sent(Mode::Live), ProposeHandOver);
    let handed_over = [on(B, ProposeHandOver), commit(), arrive(A, A)].concat();
    [stopped, to_failover(B, A), commit(), handed_over, destination_is_fenced()].concat()
}

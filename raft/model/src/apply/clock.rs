//! The clock of the log. Timestamps are for people and for time-outs. A new leader continues the clock of the leader
//! before it, and `SetClock` records when the clock is moved to the leader's own. Time-outs move along: a VM that has
//! waited nine minutes has waited nine minutes, whatever a clock says. Past times keep their value and their order: the
//! VM that was created first stays the oldest. Tokens follow [`crate::token_expiry`].

use imbl::OrdMap;

use crate::apply::context::Cx;
use crate::command::SetClock;
use crate::records::cell_vm::CellRefusal;
use crate::records::node::Node;
use crate::records::token_expiry::ClockStep;
use crate::records::trash::Hold;
use crate::records::vm::Vm;
use crate::values::codes;
use crate::values::id::Timestamp;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    /// Moves the clock. `is_agreed`: most members' clocks show the new time.
    pub(super) fn set_clock(&mut self, c: &SetClock, is_agreed: bool) -> Result<Outcome, Reason> {
        self.check_leadership(c.leadership)?;
        let now = moved(self.at, c.by_ms);
        if self.supports(Feature::AgreedClock) {
            self.step_tokens(ClockStep { from: self.at, to: now, is_agreed });
            // The event records the new time, from which a node continues after a restart.
            self.at = now;
            if c.by_ms == 0 {
                self.event(Kind::Cluster, "clock", "clock", "tokens-checked", codes::token_expiry_checked());
                return Ok(Outcome::Nothing);
            }
        } else {
            self.move_tokens(now, c.by_ms);
        }
        let moves_all_waits = self.supports(Feature::MovedWaits);
        if moves_all_waits {
            self.move_waits_for_cells(c.by_ms);
        }
        let vms: Vec<Vm> = self.state.vms.values().cloned().collect();
        for mut vm in vms {
            if self.supports(Feature::FixedPastTimes) {
                // Past times stay, however long all nodes were off. A time after `now` was stamped by a clock that was
                // ahead.
                vm.created_at = vm.created_at.min(now);
                vm.updated_at = vm.updated_at.min(now);
            } else {
                vm.created_at = moved(vm.created_at, c.by_ms);
                vm.updated_at = moved(vm.updated_at, c.by_ms);
            }
            move_vm(&mut vm, c.by_ms);
            if let Some(mirror) = vm.mirror.as_deref_mut().filter(|_| moves_all_waits) {
                mirror.behind_since.values_mut().for_each(|at| *at = moved(*at, c.by_ms));
            }
            self.state.vms.insert(vm.id, vm);
        }
        let nodes: Vec<Node> = self.state.nodes.values().cloned().collect();
        for mut node in nodes {
            node.up_changed_at = moved(node.up_changed_at, c.by_ms);
            node.cloned_at = node.cloned_at.map(|at| moved(at, c.by_ms));
            node.fenced_at = node.fenced_at.map(|at| moved(at, c.by_ms));
            for at in node.network_changed_at.values_mut().chain(&mut node.storage_changed_at) {
                *at = moved(*at, c.by_ms);
            }
            if let Some(fence) = &mut node.fence {
                fence.at = moved(fence.at, c.by_ms);
            }
            self.state.nodes.insert(node.id, node);
        }
        if self.supports(Feature::FixedPastTimes)
            && let Some(freeze) = &mut self.state.freeze
        {
            freeze.since = moved(freeze.since, c.by_ms);
        }
        let moves_settling = self.supports(Feature::HostUpdates);
        if let Some(turn) = self.state.reboot.as_mut().and_then(|run| run.turn.as_mut()) {
            turn.since = moved(turn.since, c.by_ms);
            if moves_settling {
                turn.healthy_since = turn.healthy_since.map(|at| moved(at, c.by_ms));
            }
        }
        if let Some(run) = self.state.upgrade.as_mut() {
            run.since = moved(run.since, c.by_ms);
            run.healthy_since = run.healthy_since.map(|at| moved(at, c.by_ms));
        }
        self.step_trash_clock(now, c.by_ms);
        // A backup that seems to be in the future would never become too old.
        self.state.backups = self.state.backups.iter().map(|(vm, at)| (*vm, now.min(*at))).collect();
        self.step_backup_clock(now, c.by_ms);
        self.step_fleet_clock(|at| moved(at, c.by_ms));
        self.step_shutdown_clock(|at| moved(at, c.by_ms));
        if self.state.alerts.is_enabled() {
            self.state.alerts.enabled_at = moved(self.state.alerts.enabled_at, c.by_ms);
        }
        let message = codes::clock_moved(&(c.by_ms / 1_000));
        self.event(Kind::Cluster, "clock", "clock", "clock-moved", message);
        Ok(Outcome::Nothing)
    }

    /// An item keeps the dates of its deletion and its expiry. If the step passes the expiry, the item keeps its remaining time
    /// instead, so that neither a downtime nor a wrong clock empties the trash. A date stays even if it is now in the future,
    /// because the new time may be the wrong one.
    fn step_trash_clock(&mut self, now: Timestamp, by_ms: i64) {
        let (keeps_dates, trash_ms) = (self.supports(Feature::KeptTrash), self.state.policy.trash_ms);
        for id in self.state.trash.keys().copied().collect::<Vec<_>>() {
            let item = self.state.trash.get_mut(&id).expect("the item was just listed");
            if !keeps_dates {
                item.since = moved(item.since, by_ms);
                if let Some(Hold::Undoable(at) | Hold::Ended(at)) = &mut item.hold {
                    *at = moved(*at, by_ms);
                }
            } else if by_ms > 0 && now.0 >= item.kept_since().0.saturating_add(trash_ms) {
                item.counts_from = Some(moved(item.kept_since(), by_ms));
            }
        }
        for (node, mut evictions) in self.state.alerts.evictions.clone() {
            evictions.last_at = moved(evictions.last_at, by_ms);
            self.state.alerts.evictions.insert(node, evictions);
        }
    }

    /// Moves the build timeout of each VM that needs a cell, the pauses after refusals, and the reservations of quota.
    fn move_waits_for_cells(&mut self, by_ms: i64) {
        let move_all = |all: &mut [CellRefusal]| all.iter_mut().for_each(|it| it.at = moved(it.at, by_ms));
        let waiting =
            self.state.cells.vms().values().filter(|vm| vm.request.is_some() || vm.moving.is_some());
        for mut vm in waiting.cloned().collect::<Vec<_>>() {
            if let Some(request) = vm.request.as_deref_mut() {
                request.waiting_since = moved(request.waiting_since, by_ms);
                move_all(&mut request.refusals);
            }
            if let Some(moving) = vm.moving.as_deref_mut() {
                move_all(&mut moving.refusals);
            }
            self.state.cells.put(vm);
        }
        for (vm, mut quota) in self.state.cells.reserved.clone() {
            quota.at = moved(quota.at, by_ms);
            self.state.cells.reserved.insert(vm, quota);
        }
    }

    /// Adjusts the expiry of all tokens to a step of the clock.
    pub(super) fn step_tokens(&mut self, step: ClockStep) {
        // Sessions contain their expiry, which cannot be adjusted.
        if step.from != step.to {
            self.end_sessions();
        }
        let before = self.state.access.clone();
        let mut dates = OrdMap::new();
        let mut stepped = |secret, at| {
            let expiry = before.expiry(secret, at).after(step);
            if expiry.date != expiry.at {
                dates.insert(secret, expiry.date);
            }
            expiry.at
        };
        let access = &mut self.state.access;
        for (id, token) in &before.join_tokens {
            let mut token = token.clone();
            token.created_at = token.created_at.min(step.to);
            token.expires_at = stepped(token.secret, token.expires_at);
            access.join_tokens.insert(*id, token);
        }
        for (name, unchanged) in &before.access_tokens {
            let mut token = unchanged.clone();
            token.created_at = token.created_at.min(step.to);
            token.expires_at = token.expires_at.map(|at| stepped(token.secret, at));
            // A top sends this table to its cells whenever it is written.
            if token != *unchanged {
                access.access_tokens.insert(name.clone(), token);
            }
        }
        for (secret, sign_in) in &before.sign_ins {
            let mut sign_in = sign_in.clone();
            sign_in.created_at = sign_in.created_at.min(step.to);
            sign_in.expires_at = sign_in.expires_at.map(|at| stepped(*secret, at));
            access.sign_ins.insert(*secret, sign_in);
        }
        access.token_dates = dates;
    }

    /// Before rules 7: moves the expiry of tokens with the clock, so that each keeps its remaining lifetime.
    fn move_tokens(&mut self, now: Timestamp, by_ms: i64) {
        let access = &mut self.state.access;
        for (id, mut token) in access.join_tokens.clone() {
            token.created_at = token.created_at.min(now);
            token.expires_at = moved(token.expires_at, by_ms);
            access.join_tokens.insert(id, token);
        }
        for (name, mut token) in access.access_tokens.clone() {
            token.created_at = token.created_at.min(now);
            token.expires_at = token.expires_at.map(|at| moved(at, by_ms));
            access.access_tokens.insert(name, token);
        }
    }
}

fn move_vm(vm: &mut Vm, by_ms: i64) {
    if let Some(record) = vm.readiness.as_deref_mut() {
        for at in record.reboots.iter_mut().chain(record.last_failure.as_mut().map(|(at, _)| at)) {
            *at = moved(*at, by_ms);
        }
    }
    let recovery = &mut vm.recovery;
    let running_out = [
        &mut vm.waiting_since,
        &mut recovery.task_since,
        &mut recovery.next_restart_at,
        &mut recovery.restarts_since,
        &mut recovery.retry_at,
        &mut recovery.left_fault_at,
    ];
    for at in running_out.into_iter().flatten() {
        *at = moved(*at, by_ms);
    }
    if vm.task_state.is_none() {
        return;
    }
    if let Some(observed) = &mut vm.observed {
        observed.at = moved(observed.at, by_ms);
    }
    if let Some(fault) = &mut vm.fault {
        fault.at = moved(fault.at, by_ms);
    }
}

fn moved(at: Timestamp, by_ms: i64) -> Timestamp {
    Timestamp(at.0.saturating_add_signed(by_ms))
}

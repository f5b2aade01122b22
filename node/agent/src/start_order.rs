//! The order in which VMs start when a host comes back or takes over failover VMs: lower start order first,
//! and each VM waits its own delay after
//! the VMs of lower order have had their turn. No VM waits for ever: one that cannot start delays the others for a
//! bounded time only.

use std::collections::BTreeMap;
use std::time::Instant;

use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_model::{Epoch, NodeId, State, VmId};
use parking_lot::{Mutex, MutexGuard};

/// How long a VM waits for those of lower order, beyond their own delays.
const MAX_WAIT_MS: u64 = 120_000;

/// A VM's place in the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub order: i32,
    pub delay_ms: u64,
}

impl Position {
    fn of(vm: &Vm) -> Self {
        let policies = vm.spec.policies;
        Self { order: policies.start_order, delay_ms: u64::from(policies.start_delay_s) * 1_000 }
    }
}

/// Whether it is the turn of the VM at `place`, which first asked at `asked_ms`. `others`: the places of the other VMs
/// of this host, and when each had its turn, if it had.
pub fn is_turn(
    place: Position,
    asked_ms: u64,
    others: impl Iterator<Item = (Position, Option<u64>)>,
    now_ms: u64,
) -> bool {
    let mut last_ms = None;
    let mut longest_delay_ms = 0;
    for (other, had_turn_ms) in others.filter(|(other, _)| other.order < place.order) {
        last_ms = last_ms.max(Some(had_turn_ms.unwrap_or(u64::MAX)));
        longest_delay_ms = longest_delay_ms.max(other.delay_ms);
    }
    let deadline_ms = asked_ms.saturating_add(MAX_WAIT_MS + longest_delay_ms);
    // No VM goes before it: its delay counts from when it could have started.
    let from_ms = last_ms.unwrap_or(asked_ms).min(deadline_ms);
    now_ms >= from_ms.saturating_add(place.delay_ms)
}

/// VMs that have had their turn since this process began.
pub struct StartOrder {
    began: Instant,
    turns: Mutex<Turns>,
}

#[derive(Default)]
struct Turns {
    asked_ms: BTreeMap<(VmId, Option<Epoch>), u64>,
    had_ms: BTreeMap<(VmId, Option<Epoch>), u64>,
}

impl StartOrder {
    /// An order in which no VM has had its turn.
    pub fn new() -> Self {
        Self { began: Instant::now(), turns: Mutex::default() }
    }

    /// Whether `vm`, which is down because this host or its previous one was, may start.
    pub fn is_turn(&self, vm: &Vm, state: &State, me: NodeId) -> bool {
        let arriving = || {
            state.vms.values().take_while(|_| vm.recovery.failing_over).filter(|other| is_arriving(other, me))
        };
        let others =
            || state.vms_on(me).filter(|other| other.id != vm.id && comes_back(other)).chain(arriving());
        if vm.recovery.failing_over
            && others().all(|other| Position::of(other).order >= Position::of(vm).order)
        {
            // A delay would only prolong the outage.
            return true;
        }
        let now_ms = self.now_ms();
        let mut turns = self.turns();
        let asked_ms = *turns.asked_ms.entry((vm.id, epoch_of(vm))).or_insert(now_ms);
        let others = others()
            .map(|other| (Position::of(other), turns.had_ms.get(&(other.id, epoch_of(other))).copied()));
        is_turn(Position::of(vm), asked_ms, others, now_ms)
    }

    /// Records that `vm` runs or failed to start, so that later VMs need not wait for it. True if that was not yet
    /// known.
    pub fn had_turn(&self, vm: VmId, epoch: Option<Epoch>) -> bool {
        let now_ms = self.now_ms();
        let mut turns = self.turns();
        let is_new = !turns.had_ms.contains_key(&(vm, epoch));
        turns.had_ms.entry((vm, epoch)).or_insert(now_ms);
        is_new
    }

    /// Begins all waits again, so that the order outlasts a time in which no VM may start.
    pub fn postpone(&self) {
        self.turns().asked_ms.clear();
    }

    /// Forgets all turns, because the guests of the host are being powered off.
    pub fn reset(&self) {
        *self.turns() = Turns::default();
    }

    /// Forgets a `vm` that has left this host.
    pub fn forget(&self, vm: VmId) {
        let mut turns = self.turns();
        turns.asked_ms.retain(|(id, _), _| *id != vm);
        turns.had_ms.retain(|(id, _), _| *id != vm);
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn turns(&self) -> MutexGuard<'_, Turns> {
        self.turns.lock()
    }
}

impl Default for StartOrder {
    fn default() -> Self {
        Self::new()
    }
}

/// Each claim has its own turn, because a VM can return to a node.
pub fn epoch_of(vm: &Vm) -> Option<Epoch> {
    vm.claim.as_ref().map(|claim| claim.epoch)
}

/// Whether `vm` is on its way to this node. The VMs that leave an unfit node take different times to stop.
fn is_arriving(vm: &Vm, me: NodeId) -> bool {
    let waiting = vm.recovery.move_to.filter(|_| vm.waits() && vm.refusals.is_empty());
    vm.should_run() && vm.recovery.vacate.as_ref().and_then(|it| it.to).or(waiting) == Some(me)
}

/// Whether `vm` starts by itself, and is not new.
fn comes_back(vm: &Vm) -> bool {
    vm.power.want == WantPower::On
        && vm.recovery.vacate.is_none()
        && vm.status != VmStatus::Deleting
        && (vm.status != VmStatus::Build || vm.recovery.failing_over)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(order: i32, delay_s: u64) -> Position {
        Position { order, delay_ms: delay_s * 1_000 }
    }

    #[test]
    fn lower_orders_go_first_then_the_delay_passes() {
        let first = place(0, 0);
        let slow = place(0, 30);
        let table = [
            ("alone", place(5, 0), vec![], 10, true),
            ("alone with a delay", place(5, 3), vec![], 12, false),
            ("alone, its delay over", place(5, 3), vec![], 13, true),
            ("beside its equals", place(0, 0), vec![(first, None)], 10, true),
            ("those of higher order do not matter", place(0, 0), vec![(place(1, 0), None)], 10, true),
            ("one of lower order is to come", place(1, 0), vec![(first, Some(11)), (first, None)], 60, false),
            (
                "all of lower order had their turn",
                place(1, 0),
                vec![(first, Some(11)), (first, Some(14))],
                14,
                true,
            ),
            ("its delay counts from the last of them", place(1, 5), vec![(first, Some(14))], 18, false),
            ("and is over", place(1, 5), vec![(first, Some(14))], 19, true),
            ("negative orders count", place(0, 0), vec![(place(-1, 0), None)], 11, false),
            ("what cannot start is waited for", place(1, 0), vec![(first, None)], 129, false),
            ("but not for ever", place(1, 0), vec![(first, None)], 130, true),
            ("its own delay is no failure", place(1, 0), vec![(slow, None)], 159, false),
            ("until that is over too", place(1, 0), vec![(slow, None)], 160, true),
        ];
        for (case, place, others, now_s, expected) in table {
            let others = others.into_iter().map(|(place, had_s)| (place, had_s.map(|s: u64| s * 1_000)));
            assert_eq!(is_turn(place, 10_000, others, now_s * 1_000), expected, "{case}");
        }
    }
}

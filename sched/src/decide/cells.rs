//! Which cell gets a VM, and what a top then has to do there. Cells are judged by what they last reported, so a choice can
//! prove wrong: the cell refuses then, and the next one is tried.

use std::collections::BTreeMap;

use holm_model::cell::{Amounts, Cell, ZoneRoom};
use holm_model::cell_vm::{CellRefusal, CellRequest, CellVm, Demands};
use holm_model::command::{ChooseCells, ChosenCell, DeleteCellVm, MoveCellVm, NoCell};
use holm_model::flavor::Size;
use holm_model::vm::VmStatus;
use holm_model::{ClusterId, Message, State, Timestamp, VmId, codes};
use holm_wording::Worded;

/// A cell that refused a VM is asked again after this long.
pub const ASK_AGAIN_MS: u64 = 60_000;
/// Most VMs in one decision; the rest follows in the next.
pub const CHOICES_AT_ONCE: usize = 500;

/// The rule by which a cell is out of the question, and its words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub by: &'static str,
    pub message: Message,
}

/// What a VM wants of its next cell, and which cells have refused it.
struct CellDemands<'a> {
    demands: &'a Demands,
    refusals: &'a [CellRefusal],
}

impl<'a> CellDemands<'a> {
    fn of(request: &'a CellRequest) -> Self {
        Self { demands: &request.demands, refusals: &request.refusals }
    }
}

/// What cells have promised to VMs that they have not reported yet.
type PromisedCapacity = BTreeMap<ClusterId, Amounts>;

/// Chooses cells for the waiting VMs, in the order in which they were created. None if there is nothing to decide.
pub fn choose(state: &State, now: Timestamp) -> Option<ChooseCells> {
    let leadership = state.leadership?.revision;
    let waiting: Vec<&CellVm> = state
        .cells
        .pending_in(None)
        .filter(|vm| vm.waits() && !vm.delete_asked)
        .take(CHOICES_AT_ONCE)
        .collect();
    if waiting.is_empty() {
        return None;
    }
    let mut promised = promised(state);
    let (mut chosen, mut refused) = (Vec::new(), Vec::new());
    for vm in waiting {
        let Some(request) = &vm.request else { continue };
        let unheard: Vec<&str> = state.may_have_built(vm).map(|cell| cell.name.as_str()).collect();
        if !unheard.is_empty() {
            refused.extend(held(state, vm, &unheard));
            continue;
        }
        match best(state, vm, &CellDemands::of(request), &promised, now) {
            Some(cell) => {
                promise(&mut promised, cell, vm);
                chosen.push(ChosenCell { vm: vm.id, cell });
            }
            None => refused.extend(no_cell(state, vm, request, &promised, now)),
        }
    }
    let is_news = !chosen.is_empty() || !refused.is_empty();
    is_news.then_some(ChooseCells { leadership, chosen, refused })
}

fn held(state: &State, vm: &CellVm, unheard: &[&str]) -> Option<NoCell> {
    let message = codes::cells_may_run_vm(&unheard);
    let message = holm_wording::for_cluster(state, message);
    let is_known = vm.fault.as_ref().is_some_and(|fault| **fault == message.clip());
    (!is_known).then_some(NoCell { vm: vm.id, message, give_up: false })
}

/// VMs that are deleted for good, now that no cell can have them any more.
pub fn deletions(state: &State) -> impl Iterator<Item = DeleteCellVm> {
    let deleted = state.cells.pending_in(None).filter(|vm| vm.delete_asked);
    let deleted = deleted.filter(|vm| state.may_have_built(vm).next().is_none());
    deleted.map(|vm| DeleteCellVm { vm: vm.id, expected: None })
}

/// Judges each cell for a VM: its score, the highest is chosen, or why it is out of the question.
pub fn judge<'a>(
    state: &'a State,
    vm: &'a CellVm,
    now: Timestamp,
) -> impl Iterator<Item = (&'a Cell, Result<u64, Refusal>)> {
    let promised = promised(state);
    let request = vm.request.as_deref();
    state.cells.cells.values().filter_map(move |cell| {
        Some((cell, verdict(cell, &vm.size, &CellDemands::of(request?), promised.get(&cell.id), now)))
    })
}

fn promised(state: &State) -> PromisedCapacity {
    let mut promised = PromisedCapacity::new();
    for vm in state.cells.pending() {
        let coming = vm.cell.filter(|_| vm.reported.0 == 0);
        let moving = vm.move_under_way().map(|moving| moving.to);
        for cell in coming.into_iter().chain(moving) {
            promise(&mut promised, cell, vm);
        }
    }
    promised
}

fn promise(promised: &mut PromisedCapacity, cell: ClusterId, vm: &CellVm) {
    let of_cell = promised.entry(cell).or_default();
    of_cell.vcpus += u64::from(vm.size.vcpus);
    of_cell.memory_mib += vm.size.memory_mib;
    of_cell.disk_gib += vm.size.disk_gib;
}

fn best(
    state: &State,
    vm: &CellVm,
    wish: &CellDemands<'_>,
    promised: &PromisedCapacity,
    now: Timestamp,
) -> Option<ClusterId> {
    let scored = state.cells.cells.values().filter(|cell| vm.cell != Some(cell.id)).filter_map(|cell| {
        let score = verdict(cell, &vm.size, wish, promised.get(&cell.id), now).ok()?;
        Some((score, std::cmp::Reverse(cell.id)))
    });
    scored.max().map(|(_, std::cmp::Reverse(cell))| cell)
}

/// The free memory that the cell would have left. A cell that holds the image counts a quarter more, since the others must fetch
/// it first.
fn verdict(
    cell: &Cell,
    size: &Size,
    wish: &CellDemands<'_>,
    promised: Option<&Amounts>,
    now: Timestamp,
) -> Result<u64, Refusal> {
    let refuse = |by, message: Message| Err(Refusal { by, message });
    let demands = wish.demands;
    if demands.cell.is_some_and(|wanted| wanted != cell.id) {
        return refuse("Asked", codes::other_cell_requested());
    }
    if !cell.enabled {
        return refuse("Enabled", codes::cell_disabled());
    }
    if !cell.up {
        return refuse("Up", codes::cell_down());
    }
    let Some(summary) = &cell.summary else { return refuse("Up", codes::cell_not_reported()) };
    let refused = wish.refusals.iter().find(|refusal| refusal.cell == cell.id);
    if let Some(refusal) = refused.filter(|refusal| now.since_ms(refusal.at) < ASK_AGAIN_MS) {
        return refuse("Cell", refusal.message.clone());
    }
    if let Some(missing) = demands.traits.iter().find(|wanted| !summary.traits.contains(*wanted)) {
        return refuse("Traits", codes::cell_lacks_trait(&missing));
    }
    let zones: Vec<&ZoneRoom> = match &demands.zone {
        Some(zone) => summary.zones.get(zone).into_iter().collect(),
        None => summary.zones.values().collect(),
    };
    if let Some(zone) = demands.zone.as_ref().filter(|_| zones.is_empty()) {
        return refuse("Zone", codes::cell_lacks_zone(&zone));
    }
    let takes = |room: &&ZoneRoom| {
        u64::from(size.vcpus) <= room.largest.vcpus
            && size.memory_mib <= room.largest.memory_mib
            && size.disk_gib <= room.largest.disk_gib
    };
    if zones.is_empty() {
        return refuse("Room", codes::cell_has_no_nodes());
    }
    if !zones.iter().any(takes) {
        let freest =
            zones.iter().map(|room| room.largest).max_by_key(|room| room.memory_mib).unwrap_or_default();
        return refuse("Room", codes::cell_too_small(&freest.vcpus, &freest.memory_mib, &freest.disk_gib));
    }
    let free: u64 = zones.iter().filter(|room| takes(room)).map(|room| room.free.memory_mib).sum();
    let promised = promised.copied().unwrap_or_default();
    let Some(left) = free.checked_sub(promised.memory_mib + size.memory_mib) else {
        return refuse("Room", codes::cell_capacity_promised());
    };
    let has_image = demands.image.is_some_and(|image| summary.images.contains(&image));
    Ok(if has_image { left + left / 4 } else { left })
}

/// The news for a VM that no cell takes; none if its record says so already.
fn no_cell(
    state: &State,
    vm: &CellVm,
    request: &CellRequest,
    promised: &PromisedCapacity,
    now: Timestamp,
) -> Option<NoCell> {
    let waited = now.since_ms(request.waiting_since);
    let give_up = request.demands.fail || waited >= state.scheduler.build_timeout_ms();
    let cells =
        state.cells.cells.values().filter(|cell| request.demands.cell.is_none_or(|one| one == cell.id));
    let mut reasons: Vec<Message> = cells
        .filter_map(|cell| {
            let refusal =
                verdict(cell, &vm.size, &CellDemands::of(request), promised.get(&cell.id), now).err()?;
            Some(codes::labelled(&cell.name, &refusal.message))
        })
        .collect();
    let more = reasons.len().saturating_sub(REASONS);
    reasons.truncate(REASONS);
    if more > 0 {
        reasons.push(codes::more(&more));
    }
    let message = match reasons.as_slice() {
        [] => codes::no_cells(),
        reasons => codes::no_cell_fits(&reasons),
    };
    let message = holm_wording::for_cluster(state, message);
    let is_known = vm.fault.as_ref().is_some_and(|fault| **fault == message.clip());
    (give_up || !is_known).then_some(NoCell { vm: vm.id, message, give_up })
}

/// Most cells whose reasons are in a message; `holm vm explain` has all.
const REASONS: usize = 5;

/// Most VMs that leave a draining cell at the same time: their disks share its link.
const MOVES_AT_ONCE: usize = 2;

/// The next VMs that leave draining cells, with the cells that they go to.
pub fn drains(state: &State, now: Timestamp) -> Vec<MoveCellVm> {
    let cells = state.cells.cells.values().filter(|cell| cell.draining && cell.up);
    let cells = cells.filter(|cell| state.cells.tally(cell.id).vms > 0);
    let nothing = Demands::default();
    let mut moves = Vec::new();
    for cell in cells {
        let leaving = state.cells.pending_in(Some(cell.id)).filter(|vm| vm.move_under_way().is_some());
        let free = MOVES_AT_ONCE.saturating_sub(leaving.count());
        if free == 0 {
            continue;
        }
        let mut promised = promised(state);
        let may_leave = |vm: &&CellVm| state.share_prevents_move(vm, &cell.name).is_none();
        let candidates = state.cells.vms_in(cell.id).filter(waits_to_leave).filter(may_leave);
        let chosen = candidates.filter_map(|vm| {
            let refusals = vm.moving.as_ref().map_or(&[][..], |moving| &moving.refusals);
            let to = best(state, vm, &CellDemands { demands: &nothing, refusals }, &promised, now)?;
            promise(&mut promised, to, vm);
            Some(MoveCellVm { vm: vm.id, to, expected: Some(vm.revision) })
        });
        moves.extend(chosen.take(free));
    }
    moves
}

/// Whether a VM of a draining cell still needs a move.
fn waits_to_leave(vm: &&CellVm) -> bool {
    vm.is_built() && !vm.is_pending() && vm.status != VmStatus::Deleting
}

/// Why a draining cell cannot be emptied now. None if another cell can take each of its VMs.
pub fn drain_waits_for(state: &State, cell: &Cell, now: Timestamp) -> Option<String> {
    if !cell.draining || state.cells.tally(cell.id).vms == 0 {
        return None;
    }
    if !cell.up {
        return Some(codes::cell_down().worded());
    }
    // The copy of a moving VM counts both as promised and as used in its new cell, so sums are exact only between moves.
    let is_exact = state.cells.pending().all(|vm| vm.move_under_way().is_none());
    let mut promised = if is_exact { promised(state) } else { PromisedCapacity::new() };
    let nothing = Demands::default();
    let mut obstacles = state.cells.vms_in(cell.id).filter(waits_to_leave).filter_map(|vm| {
        if let Some(why) = state.share_prevents_move(vm, &cell.name) {
            return Some(why.worded());
        }
        let refusals = vm.moving.as_ref().map_or(&[][..], |moving| &moving.refusals);
        let wish = CellDemands { demands: &nothing, refusals };
        let Some(to) = best(state, vm, &wish, &promised, now) else {
            return Some(why_no_other_cell(state, vm, &wish, &promised, now));
        };
        if is_exact {
            promise(&mut promised, to, vm);
        }
        None
    });
    let first = obstacles.next()?;
    Some(match obstacles.count() {
        0 => first,
        1 => format!("{first} (1 more VM cannot move either)"),
        more => format!("{first} ({more} more VMs cannot move either)"),
    })
}

fn why_no_other_cell(
    state: &State,
    vm: &CellVm,
    wish: &CellDemands<'_>,
    promised: &PromisedCapacity,
    now: Timestamp,
) -> String {
    let others = state.cells.cells.values().filter(|other| Some(other.id) != vm.cell);
    let reasons = others.filter_map(|other| {
        let refusal = verdict(other, &vm.size, wish, promised.get(&other.id), now).err()?;
        Some(format!("{}: {}", other.name, refusal.message.worded()))
    });
    let reasons: Vec<String> = reasons.take(REASONS).collect();
    let reasons = if reasons.is_empty() { "there is no other cell".to_owned() } else { reasons.join("; ") };
    format!("no cell accepts VM {}: {reasons}", vm.name())
}

/// Something that the top has to do in a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellTask {
    /// Have the cell copy what the top writes for all its cells.
    Share,
    /// Have the cell create the VM, under its id.
    HandOver(VmId),
    /// Make sure that the cell has nothing of the VM and creates it no more, unless it has built it.
    TakeBack(VmId),
    /// Have the cell delete the VM.
    Delete(VmId),
    /// Take the next step of the VM's move to another cell.
    Move(VmId),
}

impl CellTask {
    /// The VM that it is about.
    pub fn vm(self) -> Option<VmId> {
        match self {
            Self::Share => None,
            Self::HandOver(vm) | Self::TakeBack(vm) | Self::Delete(vm) | Self::Move(vm) => Some(vm),
        }
    }
}

/// What the top has to do in `cell` now. Each may be done again, by this leader or the next.
pub fn pending_tasks(state: &State, cell: ClusterId) -> impl Iterator<Item = CellTask> {
    let common = state.cells.cells.get(&cell).map(|cell| cell.common).unwrap_or_default();
    let is_current = common >= state.common_as_of();
    let of_vms = state.cells.pending_in(Some(cell)).filter_map(move |vm| {
        if vm.move_under_way().is_some() {
            return Some(CellTask::Move(vm.id));
        }
        if vm.delete_asked {
            return Some(if vm.is_built() { CellTask::Delete(vm.id) } else { CellTask::TakeBack(vm.id) });
        }
        match vm.status {
            // The request names flavor and project.
            _ if vm.reported.0 == 0 => is_current.then_some(CellTask::HandOver(vm.id)),
            // The cell found no host, or could not build it on any.
            VmStatus::Error => Some(CellTask::TakeBack(vm.id)),
            _ => None,
        }
    });
    (!is_current).then_some(CellTask::Share).into_iter().chain(of_vms)
}

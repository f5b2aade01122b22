//! Decides which VMs a schedule covers, and which node works on a repository next.

pub mod volumes;

use std::collections::{BTreeMap, BTreeSet};

use crate::records::alert::NO_BACKUP_TAG;
use crate::records::backup::{Backup, NO_DRILL_TAG, Run, Schedule, ScheduleSettings, Task};
use crate::records::cell::BackupAge;
use crate::records::operation::Operation;
use crate::records::vm::{Vm, VmStatus};
use crate::state::replicated::State;
use crate::values::id::{NodeId, RepositoryId, Timestamp, VmId};
use crate::values::version::Feature;

/// A run that has lasted this long gives way to the next planned one.
const RUN_MS_MAX: u64 = 23 * 3_600_000;

/// The clocks of two nodes or clusters may differ by this much.
const CLOCK_TOLERANCE_MS: u64 = 3_600_000;

/// Whether a backup or a drill is dated in the future. One of the two clocks was wrong, so its age is unknown.
pub fn is_misdated(at: Timestamp, now: Timestamp) -> bool {
    at.since_ms(now) > CLOCK_TOLERANCE_MS
}

/// The latest credible date among `backup` and those before it in its repository. A wrong date therefore neither puts a backup
/// ahead of other repositories, nor behind its own predecessors.
pub fn known_time(state: &State, backup: &Backup) -> Option<Timestamp> {
    let now = state.events.last().map(|event| event.at);
    let until = state.vault.in_repository(backup.repository).filter(|it| it.sequence <= backup.sequence);
    until.map(|it| it.content.taken_at).filter(|at| now.is_none_or(|now| !is_misdated(*at, now))).max()
}

/// Sequence numbers order the backups within a repository, and [`known_time`] does that between repositories.
pub fn newest<'a>(state: &State, backups: impl Iterator<Item = &'a Backup>) -> Option<&'a Backup> {
    let time = |it: &Backup| (known_time(state, it), it.content.taken_at);
    newest_of_each(backups).into_values().max_by(|one, other| time(one).cmp(&time(other)))
}

pub(crate) fn newest_of_each<'a>(
    backups: impl Iterator<Item = &'a Backup>,
) -> BTreeMap<RepositoryId, &'a Backup> {
    let mut of_each: BTreeMap<RepositoryId, &Backup> = BTreeMap::new();
    for backup in backups {
        if of_each.get(&backup.repository).is_none_or(|other| other.sequence < backup.sequence) {
            of_each.insert(backup.repository, backup);
        }
    }
    of_each
}

/// The running operations on a repository.
pub fn runs(state: &State, repository: RepositoryId) -> impl Iterator<Item = (&Operation, &Run)> {
    let running = state.operations.values().filter(|operation| operation.is_running());
    running
        .filter_map(|operation| Some((operation, operation.backup_run()?)))
        .filter(move |(_, run)| run.repository == repository)
}

/// The running run of a schedule.
pub fn running_run<'a>(state: &'a State, schedule: &Schedule) -> Option<&'a Operation> {
    state.operations.get(&schedule.last_run?).filter(|operation| operation.is_running())
}

/// Whether a planned time may end this run of its schedule. One large VM must not keep the others from their daily backups.
pub fn gives_way(run: &Operation, now: Timestamp) -> bool {
    now.since_ms(run.started_at) >= RUN_MS_MAX
}

/// The operations that have a turn or get the next one, with their nodes. The drill comes last.
pub fn next_turns(
    state: &State,
    repository: RepositoryId,
    is_window_open: bool,
) -> impl Iterator<Item = (&Operation, NodeId)> {
    [false, true]
        .into_iter()
        .filter_map(move |is_drill| next_turn(state, repository, is_window_open, is_drill))
}

/// A turn passes on only when its node is down.
fn next_turn(
    state: &State,
    repository: RepositoryId,
    is_window_open: bool,
    is_drill: bool,
) -> Option<(&Operation, NodeId)> {
    let queue = || runs(state, repository).filter(|(_, run)| run.task.is_drill() == is_drill);
    if let Some((operation, run, turn)) =
        queue().find_map(|(operation, run)| Some((operation, run, run.turn?)))
    {
        return Some((operation, if is_up(state, turn.node) { turn.node } else { worker(state, run)? }));
    }
    let ready = queue().filter(|(_, run)| run.is_requested || is_window_open);
    let needs_space = state.vault.repositories.get(&repository).is_some_and(|it| it.problems.needs_space);
    let (operation, run) = ready.min_by_key(|(operation, run)| {
        let urgency = match run.task {
            Task::Check { .. } if needs_space => 0,
            Task::Prune if needs_space => 1,
            _ => 2,
        };
        (urgency, !run.is_requested, operation.began, matches!(run.task, Task::Save(_)))
    })?;
    Some((operation, worker(state, run)?))
}

/// The node of the VM that is next. Other work always goes to the same node, which has the repository's metadata in its cache.
pub fn worker(state: &State, run: &Run) -> Option<NodeId> {
    node_for(
        state,
        match &run.task {
            Task::Save(save) => save.pending.front().and_then(|item| item.vm),
            Task::Drill(drill) => Some(drill.vm),
            Task::RestoreVolume(it) if is_up(state, it.volume.node) => return Some(it.volume.node),
            Task::Check { .. } | Task::Prune | Task::Scan { .. } | Task::RestoreVolume(_) => None,
        },
    )
}

pub(crate) fn node_for(state: &State, vm: Option<VmId>) -> Option<NodeId> {
    let holder = vm.and_then(|id| match state.vms.get(&id) {
        Some(vm) => Some(vm.claim.as_ref()?.node),
        None => volumes::node_of(state, volumes::of_item(state, id)?),
    });
    let holder = holder.filter(|node| is_up(state, *node));
    holder.or_else(|| {
        state
            .nodes
            .values()
            .filter(|node| node.up)
            .min_by_key(|node| (node.witness, node.id))
            .map(|node| node.id)
    })
}

fn is_up(state: &State, node: NodeId) -> bool {
    state.nodes.get(&node).is_some_and(|node| node.up)
}

/// Whether a VM is in the scope of a schedule, or of a backup of everything.
pub fn covers(state: &State, settings: Option<&ScheduleSettings>, vm: &Vm) -> bool {
    let is_selected = |it: &ScheduleSettings| {
        it.project.as_ref().is_none_or(|project| *project == vm.project)
            && (it.vms.is_empty() || lineage(state, vm.id).any(|id| it.vms.contains(&id)))
    };
    vm.status != VmStatus::Deleting
        && !state.vault.drill_vms.contains_key(&vm.id)
        && settings.is_none_or(is_selected)
}

/// A VM, and the deleted VMs from whose backups it was restored.
pub fn lineage(state: &State, vm: VmId) -> impl Iterator<Item = VmId> {
    std::iter::once(vm).chain(state.vms.get(&vm).into_iter().flat_map(|vm| predecessors(state, vm)))
}

/// The predecessors whose root disk `vm` has got. It has merely replaced its other ones.
pub fn restored_from(state: &State, vm: &Vm) -> impl Iterator<Item = VmId> {
    predecessors(state, vm).filter(|id| state.vault.replaced.get(id) != Some(&vm.id))
}

fn predecessors(state: &State, vm: &Vm) -> impl Iterator<Item = VmId> {
    let earlier = vm.origin.iter().flat_map(|origin| &origin.predecessors).map(|earlier| earlier.vm);
    earlier.filter(|id| !state.vms.contains_key(id))
}

/// Whether a backup counts as one of `vm`. Clients name the predecessors, so those of other projects do not count.
pub fn is_backup_of(state: &State, backup: &Backup, vm: &Vm) -> bool {
    backup.content.vm.as_ref().is_some_and(|saved| {
        saved.id == vm.id || saved.project == vm.project && predecessors(state, vm).any(|id| id == saved.id)
    })
}

/// The ids of the backups that running restores and drills read, in hexadecimal.
pub fn in_use(state: &State) -> BTreeSet<String> {
    let mut ids = BTreeSet::new();
    for operation in state.operations.values().filter(|operation| operation.is_running()) {
        if let Some(restore) = operation.restore() {
            ids.extend(restore.request.disk_sha256.clone());
            ids.extend(restore.request.volumes.iter().map(|volume| volume.sha256.clone()));
        }
        if let Some(Task::Drill(drill)) = operation.backup_run().map(|run| &run.task) {
            ids.insert(drill.backup.to_string());
        }
        ids.extend(volumes::restore_in(operation).map(|it| it.backup.to_string()));
    }
    ids
}

/// The ids for [`SavedVms`](crate::backup::SavedVms).
pub fn existing_items(state: &State) -> impl Iterator<Item = VmId> {
    let volumes = state.volumes.values().filter(|_| state.supports(Feature::DetachedBackups));
    state.vms.keys().copied().chain(volumes.filter(|it| !it.file.is_deleting).map(|it| VmId(it.id.0)))
}

/// The newest backup of the schedule's VM that has waited longest for a drill.
pub fn drill_candidate<'a>(state: &'a State, schedule: &Schedule) -> Option<&'a Backup> {
    let waited = |backup: &'a Backup| {
        let vm = state.vms.get(&backup.vm()?).filter(|vm| !vm.metadata.tags.contains(NO_DRILL_TAG))?;
        let attempted = state.vault.results.get(&vm.id).and_then(|it| it.drill_attempted_at);
        covers(state, Some(&schedule.settings), vm)
            .then_some(((attempted, u64::MAX - backup.sequence), backup))
    };
    let intact = state.vault.in_repository(schedule.repository).filter(|backup| backup.damage.is_none());
    intact.filter_map(waited).min_by_key(|(order, _)| *order).map(|(_, backup)| backup)
}

/// The temporary VMs whose drills have ended.
pub fn spent_drill_vms(state: &State) -> impl Iterator<Item = &Vm> {
    let has_ended = |id| state.operations.get(id).is_none_or(|operation| !operation.is_running());
    let spent = state.vault.drill_vms.iter().filter(move |(_, operation)| has_ended(*operation));
    spent.filter_map(|(vm, _)| state.vms.get(vm)).filter(|vm| vm.status != VmStatus::Deleting)
}

/// The age of the backups, for the top of this cluster.
pub fn age(state: &State) -> Option<BackupAge> {
    let needy =
        state.vms.values().filter(|vm| covers(state, None, vm) && !vm.metadata.tags.contains(NO_BACKUP_TAG));
    needy.fold(None, |age: Option<BackupAge>, vm| {
        let mut age = age.unwrap_or_default();
        match state.backups.get(&vm.id).map(|at| Timestamp(at.0 - at.0 % 60_000)) {
            Some(at) => age.oldest_at = Some(age.oldest_at.map_or(at, |oldest| oldest.min(at))),
            None => age.vms_without_backup += 1,
        }
        Some(age)
    })
}

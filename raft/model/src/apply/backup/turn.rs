//! The turns of the operations on a repository, and their reports.

use super::run::omit;
use crate::apply::context::Cx;
use crate::command::{BackupReport, TurnEnd};
use crate::records::backup::{BACKUPS_MAX, Backup, Content, Item, Run, Save, SavedVms, Task, Turn};
use crate::records::operation::{OperationResult, Work};
use crate::rules::backups::{existing_items, next_turns, node_for};
use crate::rules::names::qualified_name;
use crate::values::codes;
use crate::values::id::{NodeId, OperationId, VmId, VolumeId};
use crate::values::limits::clip;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::secret::Digest;
use crate::values::version::Feature;

/// A repository remembers this many open turns, and this many unchecked files.
const REMEMBERED_MAX: usize = 1_000;

/// The end of the operation, if the turn was its last.
type Ending = Option<Result<(), String>>;

impl Cx<'_> {
    pub(super) fn begin_backup_turn(&mut self, id: OperationId, node: NodeId) -> Result<Outcome, Reason> {
        let mut run = self.running_backup(id)?;
        // Only the proposer knows whether the window is open.
        let is_next = |is_open| {
            next_turns(self.state, run.repository, is_open).any(|(it, at)| (it.id, at) == (id, node))
        };
        if !is_next(true) && !is_next(false) {
            return Err(Reason::StaleReport);
        }
        let opened_at =
            (self.supports(Feature::BackupSeries) && matches!(run.task, Task::Save(_))).then_some(self.at);
        let repository = self.repository_mut(run.repository);
        repository.last_sequence = repository.last_sequence.saturating_add(1);
        repository.open_turns.extend(opened_at.map(|at| (repository.last_sequence, at)));
        if repository.open_turns.len() > REMEMBERED_MAX {
            repository.open_turns = repository.open_turns.without_min().1;
        }
        run.turn = Some(Turn { node, sequence: repository.last_sequence });
        self.put_run(id, run);
        self.change_operation(id).node = Some(node);
        Ok(Outcome::Operation(id))
    }

    pub(super) fn report_backup_turn(
        &mut self,
        id: OperationId,
        sequence: u64,
        report: &BackupReport,
    ) -> Result<Outcome, Reason> {
        let run = self.running_backup(id)?;
        if run.turn.is_none_or(|turn| turn.sequence != sequence) {
            return Err(Reason::StaleReport);
        }
        match (report, &run.task) {
            (BackupReport::Index(index), Task::Save(save)) => {
                let vm = save.pending.front().and_then(|item| item.vm);
                self.repository_mut(run.repository).indexes.insert(*index, vm);
                self.mark_unchecked(&run, *index);
            }
            (BackupReport::ReplaceIndexes { added, removed }, Task::Prune) => {
                let indexes = &mut self.repository_mut(run.repository).indexes;
                removed.iter().for_each(|index| _ = indexes.remove(index));
                indexes.extend(added.iter().map(|index| (*index, None)));
            }
            (BackupReport::Found { backups, saved_vms }, Task::Scan { .. }) => {
                self.add_found(&run, backups, saved_vms.as_ref())?
            }
            (BackupReport::Surveyed { unlisted, last_sequence, is_ahead }, _) => {
                self.record_survey(run.repository, unlisted, *last_sequence, *is_ahead)
            }
            (BackupReport::End(end), _) => self.end_turn(id, run, sequence, end)?,
            _ => return Err(Reason::StaleReport),
        }
        Ok(Outcome::Operation(id))
    }

    fn mark_unchecked(&mut self, run: &Run, file: Digest) {
        if self.supports(Feature::BackupSeries)
            && self.repository_mut(run.repository).unchecked.len() < REMEMBERED_MAX
        {
            self.repository_mut(run.repository).unchecked.insert(file);
        }
    }

    fn running_backup(&self, id: OperationId) -> Result<Run, Reason> {
        let running = self.state.operations.get(&id).filter(|operation| operation.is_running());
        running.and_then(|operation| operation.backup_run()).cloned().ok_or(Reason::StaleReport)
    }

    fn put_run(&mut self, id: OperationId, run: Run) {
        self.change_operation(id).work = Work::Backup(Box::new(run));
    }

    fn end_turn(
        &mut self,
        id: OperationId,
        mut run: Run,
        sequence: u64,
        end: &TurnEnd,
    ) -> Result<(), Reason> {
        let ending = match run.task.clone() {
            Task::Save(mut save) => {
                let ending = self.end_save_turn(&run, &mut save, sequence, end)?;
                run.task = Task::Save(save);
                ending
            }
            _ => self.end_other_turn(&mut run, end)?,
        };
        let repository = self.repository_mut(run.repository);
        repository.problems.needs_space &= run.task != Task::Prune || ending.is_none();
        if matches!(end, TurnEnd::Saved { .. } | TurnEnd::Skipped(_) | TurnEnd::Deferred) {
            repository.open_turns.remove(&sequence);
        }
        run.turn = None;
        self.put_run(id, run.clone());
        let Some(result) = ending else { return Ok(()) };
        let result = result.map_or_else(
            |reason| OperationResult::Failed { reason: clip(&reason) },
            |()| OperationResult::Succeeded,
        );
        self.end_backup_run(id, result);
        match (&run.task, end) {
            (Task::Save(save), _) => self.after_scheduled_save(&run, save),
            (_, TurnEnd::Checked(_)) => self.after_scheduled_check(&run),
            _ => {}
        }
        Ok(())
    }

    fn end_save_turn(
        &mut self,
        run: &Run,
        save: &mut Save,
        sequence: u64,
        end: &TurnEnd,
    ) -> Result<Ending, Reason> {
        let item = save.pending.pop_front().ok_or(Reason::StaleReport)?;
        let name = item.vm.map(|vm| self.name_of_saved(vm));
        let volume = self.name_of_saved_volume(save, item.vm);
        let not_saved = |name: &Option<String>, cause: &String| match (&volume, name) {
            (Some(volume), _) => codes::omitted_detached_volume(volume, cause),
            (None, Some(name)) => codes::omitted_vm(name, cause),
            (None, None) => codes::omitted_state(cause),
        };
        match end {
            TurnEnd::Saved { content, .. } if content.item() != item.vm => {
                return Err(Reason::StaleReport);
            }
            TurnEnd::Saved { snapshot, content } => {
                self.record_saved(run, sequence, *snapshot, content)?;
                for part in &content.left_out {
                    omit(
                        save,
                        name.as_ref()
                            .map_or_else(|| part.as_str().into(), |name| codes::omitted_part(name, part)),
                        false,
                    );
                }
                save.uploaded_bytes = save.uploaded_bytes.saturating_add(content.uploaded_bytes);
                save.saved_vms += u32::from(content.vm.is_some());
                save.saved_volumes += u32::from(content.volume.is_some());
                save.has_saved_state |= item.vm.is_none();
            }
            TurnEnd::Skipped(cause) => omit(save, not_saved(&name, cause), false),
            // A large VM that does not fit the window must not keep the others from their backups.
            TurnEnd::Deferred | TurnEnd::Yielded => {
                let item = self.follow_attachment(save, item);
                let place =
                    save.pending.iter().position(|other| other.vm.is_none()).unwrap_or(save.pending.len());
                save.pending.insert(
                    place,
                    Item { deferrals: item.deferrals + u32::from(*end == TurnEnd::Deferred), ..item },
                );
            }
            TurnEnd::Failed(cause) => {
                omit(save, not_saved(&name, cause), true);
                save.failed.extend(item.vm);
                match item.vm {
                    Some(id) if volume.is_some() => self.record_volume_failure(run.repository, id, cause),
                    Some(vm) => {
                        self.change_results(vm, |it| drop(it.failures.insert(run.repository, clip(cause))))
                    }
                    None => save.problem = Some(clip(cause)),
                }
            }
            TurnEnd::StoreFull(_) if self.make_space(run, save, item.vm) => save.pending.push_front(item),
            TurnEnd::StoreFailed(cause) | TurnEnd::StoreFull(cause) | TurnEnd::DoesNotFit(cause) => {
                if !matches!(end, TurnEnd::StoreFailed(_)) {
                    self.give_up_upload(run, item.vm);
                }
                save.problem = Some(clip(cause));
                // The other VMs may still fit into a full store.
                let is_here = |item: &Item| {
                    matches!(end, TurnEnd::StoreFailed(_))
                        && node_for(self.state, item.vm) == run.turn.map(|turn| turn.node)
                };
                let (here, elsewhere): (Vec<Item>, Vec<Item>) =
                    save.pending.iter().partition(|item| is_here(item));
                save.pending = elsewhere.into();
                for Item { vm, .. } in [item].into_iter().chain(here) {
                    let omission = match (self.name_of_saved_volume(save, vm), vm) {
                        (Some(volume), _) => codes::omitted_unsaved_volume(&volume),
                        (None, Some(vm)) => codes::omitted_vm_for_store(&self.name_of_saved(vm)),
                        (None, None) => codes::omitted_state_for_store(),
                    };
                    omit(save, omission, true);
                    save.failed.extend(vm);
                }
            }
            _ => return Err(Reason::StaleReport),
        }
        self.queue_late_volumes(run, save);
        if !save.pending.is_empty() {
            return Ok(None);
        }
        let has_saved = save.saved_vms > 0 || save.saved_volumes > 0 || save.has_saved_state;
        if has_saved || save.problem.is_some() {
            self.repository_mut(run.repository).problems.backup.clone_from(&save.problem);
        }
        // The omissions have the reasons of single VMs.
        let has_succeeded = has_saved && save.failed.is_empty() && save.problem.is_none();
        Ok(Some(if has_succeeded { Ok(()) } else { Err(save.problem.clone().unwrap_or_default()) }))
    }

    pub(super) fn name_of_saved(&self, vm: VmId) -> String {
        self.state.vms.get(&vm).map_or_else(|| vm.to_string(), |vm| qualified_name(&vm.project, &vm.name))
    }

    fn record_saved(
        &mut self,
        run: &Run,
        sequence: u64,
        id: Digest,
        content: &Content,
    ) -> Result<(), Reason> {
        let backup =
            Backup { id, repository: run.repository, sequence, content: content.clone(), damage: None };
        // A schedule must be able to replace its oldest backup.
        if run.schedule.is_none() {
            self.check_catalog_fits(1, BACKUPS_MAX)?;
        }
        let vm = content.item();
        self.event(Kind::Backup, id, &backup.short_id(), "created", "");
        self.state.vault.catalog.insert((run.repository, id), backup);
        self.mark_unchecked(run, id);
        self.repository_mut(run.repository).release_uploads(|of| Some(of) == vm);
        for disk in content.chunk_bytes.keys() {
            self.repository_mut(run.repository).problems.volumes.remove(&VolumeId(disk.0));
        }
        match vm {
            None => {
                self.repository_mut(run.repository).saved_vms =
                    SavedVms { sequence, ids: existing_items(self.state).collect() }
            }
            Some(vm) => self.change_results(vm, |it| drop(it.failures.remove(&run.repository))),
        }
        if let Some((vm, name)) = vm.and_then(|vm| Some((vm, self.state.vms.get(&vm)?.name.clone()))) {
            self.state.backups.insert(vm, content.taken_at.min(self.at));
            if let Some(paused_ms) = content.paused_ms {
                self.record_pause(vm, paused_ms);
            }
            self.event(Kind::Vm, vm, &name, "backed-up", "");
        }
        Ok(())
    }

    pub(super) fn check_catalog_fits(&self, more: usize, max: usize) -> Result<(), Reason> {
        match self.state.vault.catalog.len() + more > max {
            true => Err(Reason::Limit { message: codes::too_many_backups(&max) }),
            false => Ok(()),
        }
    }

    fn end_other_turn(&mut self, run: &mut Run, end: &TurnEnd) -> Result<Ending, Reason> {
        let (id, at) = (run.repository, self.at);
        let (summary, result) = match (&run.task, end) {
            (_, TurnEnd::Yielded) => return Ok(None),
            (task, TurnEnd::Failed(cause) | TurnEnd::StoreFailed(cause)) => {
                let problem = Some(clip(cause));
                match task {
                    Task::Check { .. } => {
                        let problems = &mut self.repository_mut(id).problems;
                        (problems.check, problems.is_unreadable) = (problem, true);
                    }
                    Task::Prune => self.repository_mut(id).problems.prune = problem,
                    Task::Drill(drill) => self.change_results(drill.source, |it| {
                        (it.drill_attempted_at, it.drill_failure) = (Some(at), problem)
                    }),
                    Task::Save(_) | Task::Scan { .. } | Task::RestoreVolume(_) => {}
                }
                return Ok(Some(Err(cause.clone())));
            }
            (Task::Check { .. }, TurnEnd::Checked(checked)) => {
                self.record_check(run, checked);
                (&checked.summary, checked.problem.clone().map_or(Ok(()), Err))
            }
            (Task::Prune, TurnEnd::Pruned { forgotten, dropped_packs, stored_bytes, summary }) => {
                let repository = self.repository_mut(id);
                forgotten.iter().for_each(|backup| _ = repository.forgotten.remove(backup));
                dropped_packs.iter().for_each(|pack| _ = repository.damaged_packs.remove(pack));
                (repository.pruned_at, repository.stored_bytes, repository.problems.prune) =
                    (Some(at), Some(*stored_bytes), None);
                (summary, Ok(()))
            }
            (Task::Drill(drill), TurnEnd::Drilled { summary }) => {
                self.change_results(drill.source, |it| {
                    (it.drill_attempted_at, it.drill_passed_at, it.drill_failure) =
                        (Some(at), Some(at), None);
                    it.proved_backup = Some(drill.backup);
                });
                (summary, Ok(()))
            }
            (Task::Scan { writer }, TurnEnd::Scanned { indexes, missing, summary }) => {
                self.record_scan(id, *writer, indexes, missing);
                (summary, Ok(()))
            }
            (Task::RestoreVolume(restore), TurnEnd::VolumeRestored) => {
                self.record_restored_volume(&restore.volume)?;
                return Ok(Some(Ok(())));
            }
            _ => return Err(Reason::StaleReport),
        };
        run.summary = clip(summary);
        Ok(Some(result))
    }
}

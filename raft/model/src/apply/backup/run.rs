//! The beginning and the end of the operations on a repository.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::apply::context::{Cx, invalid, not_found, wrong_state};
use crate::command::BackupRequest;
use crate::records::alert::NO_BACKUP_TAG;
use crate::records::backup::{
    Drill, Item, NAMED_VMS_MAX, OMISSIONS_MAX, Omission, RUNS_MAX, Run, Save, ScheduleSettings, Task,
};
use crate::records::operation::{End, Operation, OperationResult, Target, Work};
use crate::records::project::DEFAULT;
use crate::rules::backups::{covers, is_backup_of, runs, volumes};
use crate::rules::names::qualified_name;
use crate::values::codes;
use crate::values::id::{OperationId, RepositoryId, VmId};
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

impl Cx<'_> {
    pub(super) fn begin_requested_run(
        &mut self,
        repository: RepositoryId,
        request: &BackupRequest,
    ) -> Result<Outcome, Reason> {
        let (task, project) = self.requested_task(repository, request)?;
        if task.needs_writer() {
            self.check_writable(repository)?;
        }
        if runs(self.state, repository).count() >= RUNS_MAX {
            return Err(Reason::Limit { message: codes::too_many_backup_runs(&RUNS_MAX) });
        }
        if task == Task::Prune {
            self.release_due_backups(repository, true);
        }
        let is_cluster_wide = project.is_none();
        let run = Run {
            repository,
            schedule: None,
            is_requested: true,
            is_cluster_wide,
            task,
            turn: None,
            summary: String::new(),
        };
        Ok(Outcome::Operation(self.begin_backup_run(run, project)))
    }

    /// The task, and its project if it has only one.
    pub(super) fn requested_task(
        &self,
        id: RepositoryId,
        request: &BackupRequest,
    ) -> Result<(Task, Option<String>), Reason> {
        let repository = self.repository(id)?;
        Ok(match *request {
            BackupRequest::SaveVms { ref vms, max_pause_s } => {
                if !(1..=NAMED_VMS_MAX).contains(&vms.len()) {
                    return Err(invalid("vms", codes::out_of_range(&vms.len(), &1, &NAMED_VMS_MAX)));
                }
                let mut save = Save { max_pause_s, ..save_of(BTreeSet::from_iter(vms.clone()), false) };
                let mut projects = BTreeSet::new();
                for vm in vms {
                    let volume =
                        volumes::of_item(self.state, *vm).filter(|_| self.supports(Feature::DetachedBackups));
                    save.volumes.extend(volume.map(|it| it.id));
                    let project =
                        self.state.vms.get(vm).map(|it| &it.project).or(volume.map(|it| &it.project));
                    projects.insert(project.ok_or_else(|| not_found(Kind::Vm, vm))?);
                }
                let project =
                    projects.first().filter(|_| projects.len() == 1).map(|project| (*project).clone());
                (Task::Save(save), project)
            }
            BackupRequest::SaveAll { max_pause_s } => {
                (Task::Save(Save { max_pause_s, ..self.save_of_all(None) }), None)
            }
            BackupRequest::Check { read_bytes, suspect } => (Task::Check { read_bytes, suspect }, None),
            BackupRequest::Prune => (Task::Prune, None),
            BackupRequest::Drill { backup } => {
                let found = self
                    .state
                    .vault
                    .catalog
                    .get(&(id, backup))
                    .ok_or_else(|| not_found(Kind::Backup, backup))?;
                let source = found
                    .content
                    .vm
                    .as_ref()
                    .ok_or_else(|| wrong_state(codes::backup_of_state(&found.short_id())))?;
                let vm = VmId(Operation::id_for(source.id.0, self.revision).0);
                let source_name = qualified_name(&source.project, &source.name);
                let project = Some(source.project.clone()).filter(|project| self.state.has_project(project));
                let heir = self.state.vms.values().find(|vm| is_backup_of(self.state, found, vm));
                let source = heir.map_or(source.id, |vm| vm.id);
                (Task::Drill(Drill { backup, source, source_name, vm }), project)
            }
            BackupRequest::Scan { writer: Some(_) } if repository.location.reads_earlier_versions() => {
                return Err(wrong_state(codes::repository_of_versions(&repository.name)));
            }
            BackupRequest::Scan { writer } => (Task::Scan { writer }, None),
            BackupRequest::RestoreVolume(ref restore) => {
                self.check_new_volume_restore(id, restore)?;
                (Task::RestoreVolume(restore.clone()), Some(restore.volume.project.clone()))
            }
        })
    }

    /// The backup of the cluster state and of all data in the scope of `settings`. It names the parts that it leaves out.
    pub(super) fn save_of_all(&self, settings: Option<&ScheduleSettings>) -> Save {
        let state = &*self.state;
        let names_vms = settings.is_some_and(|it| !it.vms.is_empty());
        let covered = state.vms.values().filter(|vm| covers(state, settings, vm));
        let (tagged, wanted): (Vec<_>, Vec<_>) =
            covered.partition(|vm| !names_vms && vm.metadata.tags.contains(NO_BACKUP_TAG));
        let mut save = save_of(wanted.iter().map(|vm| vm.id), true);
        for vm in tagged {
            omit(
                &mut save,
                codes::omitted_tagged_vm(&qualified_name(&vm.project, &vm.name), &NO_BACKUP_TAG),
                false,
            );
        }
        if let Some(settings) = settings.filter(|_| names_vms) {
            if wanted.len() < settings.vms.len() {
                omit(&mut save, codes::omitted_deleted_vms(&(settings.vms.len() - wanted.len())), false);
            }
            return save;
        }
        let project = settings.and_then(|it| it.project.as_ref());
        if self.supports(Feature::DetachedBackups) {
            self.queue_volumes(&mut save, project);
            self.omit_excluded_volumes(&mut save, project);
        } else {
            let attached: BTreeSet<_> = state.vms.values().flat_map(|vm| &vm.spec.volumes).collect();
            for volume in
                state.volumes.values().filter(|it| !attached.contains(&it.id) && !it.file.is_deleting)
            {
                if project.is_none_or(|project| *project == volume.project) {
                    omit(
                        &mut save,
                        codes::omitted_volume(&qualified_name(&volume.project, &volume.name)),
                        false,
                    );
                }
            }
        }
        if !state.cells.cells.is_empty() {
            omit(&mut save, codes::omitted_cells(), false);
        }
        save
    }

    pub(super) fn begin_backup_run(&mut self, run: Run, project: Option<String>) -> OperationId {
        // One entry can begin a prune, a check, and a drill or a backup.
        let salt = match run.task {
            Task::Prune if self.supports(Feature::BackupSeries) => 2,
            Task::Prune | Task::Check { .. } => 1,
            _ => 0,
        };
        let id = Operation::id_for(Uuid::from_u128(run.repository.0.as_u128() ^ salt), self.revision);
        if let Task::Drill(drill) = &run.task {
            let state = &*self.state;
            let is_needed = |(vm, operation): &(VmId, OperationId)| {
                state.vms.contains_key(vm)
                    || state.operations.get(operation).is_some_and(Operation::is_running)
            };
            let needed =
                state.vault.drill_vms.clone().into_iter().filter(is_needed).chain([(drill.vm, id)]).collect();
            self.state.vault.drill_vms = needed;
        }
        let name = self.repository_mut(run.repository).name.clone();
        let target = Target { kind: Kind::Repository, id: run.repository.0, name: name.clone() };
        let operation = self.new_operation(
            id,
            project.as_deref().unwrap_or(DEFAULT),
            target,
            Work::Backup(Box::new(run)),
        );
        self.state.operations.insert(id, operation);
        self.event(Kind::Operation, id, &name, "started", "");
        id
    }

    /// Its turn ends with it. A drill's VM is deleted by the next look at the state.
    pub(in crate::apply) fn end_backup_run(&mut self, id: OperationId, result: OperationResult) {
        self.remove_old_operations();
        let (name, at) = (self.state.operations[&id].target.name.clone(), self.at);
        self.event(Kind::Operation, id, &name, result.state().as_str(), "");
        let operation = self.change_operation(id);
        operation.end = Some(End { at, result });
        if let Work::Backup(run) = &mut operation.work {
            run.turn = None;
        }
    }
}

/// The cluster state comes last, so that its catalogue includes the VMs of the run.
pub fn save_of(vms: impl IntoIterator<Item = VmId>, has_state: bool) -> Save {
    let items = vms.into_iter().map(Some).chain(has_state.then_some(None));
    Save { pending: items.map(|vm| Item { vm, deferrals: 0 }).collect(), ..Save::default() }
}

pub fn omit(save: &mut Save, message: Message, is_failure: bool) {
    if save.omissions.len() < OMISSIONS_MAX {
        save.omissions.push_back(Omission { message: message.clip(), is_failure });
    } else {
        save.more_omissions += 1;
    }
}

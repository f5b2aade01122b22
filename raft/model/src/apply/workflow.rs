//! The records of workflows. They follow each accepted entry, so a result is stored in the entry that decides it.

use std::collections::BTreeSet;

use crate::apply::context::{Cx, first_ten, not_found};
use crate::command::{
    BeginMigration, Command, FleetChange, RolloutChange, SetNodeMaintenance, SiteChange, UpgradeStep,
    WorkflowChange,
};
use crate::records::operation::{MigrationRequest, Operation, OperationResult, Target};
use crate::records::vm::Vm;
use crate::records::workflow::{Ending, FINISHED_MAX, MoveStage, MovedVm, Task, Workflow};
use crate::rules::workflows::{advanced, displaced, drained, ending, notes, rebalancing, site_of};
use crate::state::replicated::State;
use crate::state::table::Table;
use crate::values::id::{NodeId, Revision, VmId};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;

/// The VMs before an entry, if an evacuation is running. Hundreds of evacuations can wait for capacity, so an entry examines only
/// those whose VM it changes.
pub(super) fn watched_vms(state: &State) -> Option<Table<VmId, Vm>> {
    state
        .workflows
        .running
        .values()
        .any(|it| matches!(it.task, Task::Evacuation(_)))
        .then(|| state.vms.clone())
}

impl Cx<'_> {
    /// Begins the workflow that an accepted command requests, and ends those whose work is over.
    pub(super) fn follow_workflows(
        &mut self,
        command: &Command,
        outcome: &Outcome,
        vms_before: Option<&Table<VmId, Vm>>,
    ) {
        if !self.supports(Feature::Workflows) || !self.state.supports(Feature::Workflows) {
            return;
        }
        if let Some((task, vms)) = self.requested_workflow(command, outcome) {
            self.begin_workflow(task, vms);
        }
        if self.state.workflows.running.is_empty() {
            return;
        }
        // The record of a site shows a cancellation as a failure.
        let cancels_site = matches!(command, Command::ChangeFleet(c) if matches!(**c, FleetChange::Site { change: SiteChange::Cancel, .. }));
        let running = self.state.workflows.running.clone();
        let changed: BTreeSet<VmId> = vms_before
            .into_iter()
            .flat_map(|before| self.state.vms.changes_since(before))
            .filter_map(|(before, _)| before.map(|vm| vm.id))
            .collect();
        for workflow in running.values() {
            let is_unchanged = matches!(workflow.task, Task::Evacuation(vm) if !changed.contains(&vm));
            if is_unchanged && workflow.began != self.revision {
                continue;
            }
            let vms = advanced(self.state, &workflow.vms);
            let end = ending(self.state, workflow.task, workflow.began, &vms, &self.actor.name);
            let end =
                end.map(|end| if cancels_site { Ending::Cancelled(self.actor.name.clone()) } else { end });
            if end.is_some() || vms != workflow.vms {
                self.put_workflow(Workflow { vms, ..workflow.clone() }, end);
            }
        }
    }

    fn requested_workflow(&self, command: &Command, outcome: &Outcome) -> Option<(Task, Vec<MovedVm>)> {
        let state = &*self.state;
        let task = match command {
            Command::SetNodeDrain(c) if c.drain.is_some() => Task::Drain(c.node),
            Command::SetNodeMaintenance(c) if c.drain.is_some() => Task::Drain(c.node),
            Command::EvacuateVm(c) => {
                return Some((
                    Task::Evacuation(c.vm),
                    vec![MovedVm { vm: c.vm, stage: MoveStage::Placing(None) }],
                ));
            }
            Command::MoveVms(c) => {
                let (task, mut vms) = rebalancing(state, self.revision, outcome)?;
                for moved in vms.iter_mut().filter(|it| matches!(it.stage, MoveStage::Placing(_))) {
                    if let Some((later, options)) =
                        c.later.iter().find(|it| it.vm == moved.vm).zip(c.migration)
                    {
                        let options = MigrationRequest { cold: options.cold || later.cold, ..options };
                        moved.stage = MoveStage::Planned { epoch: later.epoch, to: later.to, options };
                    }
                }
                return Some((task, vms));
            }
            Command::BeginReboot(_) | Command::ResumeReboot(_) => {
                Task::RollingReboot(state.reboot.as_ref()?.began)
            }
            Command::ChangeShutdown(_) if state.shutdown.as_ref()?.began == self.revision => Task::Shutdown,
            Command::ChangeUpgrade(c) if matches!(c.step, UpgradeStep::Begin(_)) => Task::Upgrade(c.id),
            Command::RotateKeys(_) => Task::KeyRotation,
            Command::MoveCellVm(c) => Task::Move { vm: c.vm, to: c.to },
            Command::ChangeFleet(c)
                if matches!(
                    **c,
                    FleetChange::Site {
                        change: SiteChange::Request { .. } | SiteChange::Take { order: Some(_), .. },
                        ..
                    }
                ) =>
            {
                Task::SiteApplication
            }
            Command::ChangeFleet(c)
                if matches!(
                    **c,
                    FleetChange::StartRollout(_)
                        | FleetChange::Rollout {
                            change: RolloutChange::Resume { .. }
                                | RolloutChange::AcceptProblems { .. }
                                | RolloutChange::Undo { .. },
                            ..
                        },
                ) =>
            {
                let Outcome::Rollout(number) = *outcome else { return None };
                Task::Rollout { number, is_undo: state.fleet.rollouts.get(&number)?.is_undo }
            }
            _ => return None,
        };
        Some((task, Vec::new()))
    }

    pub(super) fn begin_workflow(&mut self, task: Task, vms: Vec<MovedVm>) {
        let same =
            self.state.workflows.running.values().find(|it| it.task == task && task.is_repeatable()).cloned();
        if let Some(same) = same {
            return self.put_workflow(same, None);
        }
        let Some((project, target)) = self.target_of_workflow(task) else { return };
        let Some(cluster) = &self.state.cluster else { return };
        let workflow = Workflow {
            id: Operation::id_for(cluster.id.0, self.revision),
            task,
            project,
            target,
            actor: self.actor.name.clone(),
            began: self.revision,
            started_at: self.at,
            vms,
            notes: Vec::new(),
            end: None,
            revision: self.revision,
            adoption: None,
            cell_adoption: None,
        };
        self.put_workflow(workflow, None);
    }

    /// The project and the target. A target without a UUID of its own has that of the cluster.
    fn target_of_workflow(&self, task: Task) -> Option<(Option<String>, Target)> {
        let state = &*self.state;
        let cluster = state.cluster.as_ref()?;
        let (project, kind, id, name) = match task {
            Task::Drain(node) | Task::Return(node) | Task::Adoption(node) => {
                (None, Kind::Node, cluster.id.0, state.nodes.get(&node)?.name.as_str())
            }
            Task::Evacuation(vm) => {
                state.vms.get(&vm).map(|it| (Some(it.project.as_str()), Kind::Vm, vm.0, it.name.as_str()))?
            }
            Task::Move { vm, .. } => {
                state.cells.vms().get(&vm).map(|it| (Some(it.project()), Kind::Vm, vm.0, it.name()))?
            }
            Task::SiteApplication => {
                let site = site_of(state, self.revision)?;
                (Some(site.project.as_str()), Kind::Site, cluster.id.0, site.name.as_str())
            }
            Task::Rollout { number, .. } => {
                (None, Kind::Rollout, cluster.id.0, state.fleet.rollouts.get(&number)?.site.as_str())
            }
            Task::Rebalance { .. }
            | Task::RollingReboot(_)
            | Task::Shutdown
            | Task::KeyRotation
            | Task::CellAdoption
            | Task::Upgrade(_) => (None, Kind::Cluster, cluster.id.0, cluster.name.as_str()),
        };
        Some((project.map(str::to_owned), Target { kind, id, name: name.to_owned() }))
    }

    pub(super) fn put_workflow(&mut self, mut workflow: Workflow, end: Option<Ending>) {
        workflow.revision = self.revision;
        let Some(end) = end else {
            self.state.workflows.running.insert(workflow.began, workflow);
            return;
        };
        workflow.notes = first_ten(&mut notes(self.state, workflow.task, workflow.began).into_iter());
        workflow.end = Some((self.at, end));
        let workflows = &mut self.state.workflows;
        let oldest = workflows.finished.values().min_by_key(|it| it.revision).map(|it| it.began);
        if let Some(oldest) = oldest.filter(|_| workflows.finished.len() >= FINISHED_MAX) {
            workflows.finished.remove(&oldest);
        }
        workflows.running.remove(&workflow.began);
        workflows.finished.insert(workflow.began, workflow);
    }

    pub(super) fn change_workflow(&mut self, change: WorkflowChange) -> Result<Outcome, Reason> {
        match change {
            WorkflowChange::BeginReturn(node) => return self.begin_return_of_vms(node),
            WorkflowChange::ReturnVm { began, vm } => self.migrate_back(began, vm)?,
            WorkflowChange::FinishDrain { began, seen } => {
                let workflow = self.running_workflow(began)?;
                let end = match workflow.task {
                    Task::Drain(node) if workflow.revision == seen => drained(self.state, node),
                    _ => return Err(Reason::StaleReport),
                };
                self.put_workflow(workflow, Some(end));
            }
            WorkflowChange::ContinueRebalance { began, vm, admitted } => {
                let mut workflow = self.running_workflow(began)?;
                let moved = workflow.vms.iter_mut().find(|it| it.vm == vm).ok_or(Reason::StaleReport)?;
                self.begin_planned_migration(moved, admitted)?;
                self.put_workflow(workflow, None);
            }
            WorkflowChange::AbandonRebalance { began, seen } => {
                let workflow = self.running_workflow(began)?;
                if workflow.revision != seen || !matches!(workflow.task, Task::Rebalance { .. }) {
                    return Err(Reason::StaleReport);
                }
                self.put_workflow(workflow, Some(Ending::Incomplete));
            }
            WorkflowChange::CancelMigrations(began) => {
                let (workflow, by) = (self.running_workflow(began)?, self.actor.name.clone());
                for moved in &workflow.vms {
                    let MoveStage::Migrating(id) = moved.stage else { continue };
                    let migration =
                        self.state.operations.get(&id).filter(|it| it.is_running() && !it.is_committing);
                    if let Some(migration) = migration.cloned() {
                        self.end_job(&migration, OperationResult::Cancelled { by: by.clone() });
                    }
                }
                self.put_workflow(workflow, Some(Ending::Cancelled(by)));
            }
        }
        Ok(Outcome::Nothing)
    }

    pub(super) fn running_workflow(&self, began: Revision) -> Result<Workflow, Reason> {
        self.state.workflows.running.get(&began).cloned().ok_or(Reason::StaleReport)
    }

    fn begin_return_of_vms(&mut self, node: NodeId) -> Result<Outcome, Reason> {
        let record = self.state.nodes.get(&node).ok_or_else(|| not_found(Kind::Node, node))?;
        let vms =
            displaced(self.state, record).map(|vm| MovedVm { vm: vm.id, stage: MoveStage::Queued }).collect();
        if record.maintenance.is_some() {
            self.set_node_maintenance(&SetNodeMaintenance {
                node,
                on: false,
                reason: None,
                drain: None,
                expected: None,
            })?;
        }
        self.begin_workflow(Task::Return(node), vms);
        Ok(Outcome::Node(node))
    }

    /// Each VM gets one attempt, as in a rolling reboot.
    fn migrate_back(&mut self, began: Revision, vm: VmId) -> Result<(), Reason> {
        let mut workflow = self.running_workflow(began)?;
        let queued = workflow.vms.iter_mut().find(|it| it.vm == vm && it.stage == MoveStage::Queued);
        let (Task::Return(node), Some(queued)) = (workflow.task, queued) else {
            return Err(Reason::StaleReport);
        };
        let is_there = self.state.vms_on(node).any(|it| it.id == vm);
        let request = MigrationRequest { node: Some(node), ..MigrationRequest::default() };
        queued.stage =
            match self.begin_migration(&BeginMigration { vm, request, leadership: None, expected: None }) {
                Ok(_) => MoveStage::Migrating(Operation::id_for(vm.0, self.revision)),
                Err(_) if is_there => MoveStage::Arrived,
                Err(reason) => MoveStage::Refused(reason),
            };
        self.put_workflow(workflow, None);
        Ok(())
    }

    /// Lost entries may have ended any workflow. Only drains and key rotations continue by themselves.
    pub(super) fn end_workflows_after_recovery(&mut self) {
        let running = self.state.workflows.running.clone();
        for workflow in running.values().filter(|it| !matches!(it.task, Task::Drain(_) | Task::KeyRotation)) {
            self.put_workflow(workflow.clone(), Some(Ending::Recovered));
        }
    }

    /// A later project with this name must not see them.
    pub(super) fn remove_workflows_of(&mut self, project: &str) {
        let workflows = &mut self.state.workflows;
        let owned: Vec<_> =
            workflows.all().filter(|it| it.project.as_deref() == Some(project)).map(|it| it.began).collect();
        for began in owned {
            workflows.running.remove(&began);
            workflows.finished.remove(&began);
        }
    }
}

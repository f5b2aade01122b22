//! The next step of each VM on a node that is being drained. The drain controller acts on this plan, and operators see it.
//!
//! No step discards a disk. By default, the running failover VMs migrate, cold if necessary, and the other VMs stop or stay. With
//! [`Drain::migration`], all VMs migrate: a running one live, and a stopped one cold. A VM that cannot move blocks the drain, unless
//! the operator chose a fallback. The plan is computed from the state alone, so a blocked drain continues as soon as its obstacle
//! is gone.

mod attempts;
mod hindrance;
mod restart;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use holm_model::disk_snapshot::SnapshotState;
use holm_model::node::{Drain, DrainMigration, DrainPinned, Node};
use holm_model::operation::{MigrationCause, MigrationRequest};
use holm_model::switch_off::{may_run, takes_part_in_migration};
use holm_model::version::Feature;
use holm_model::vm::{Availability, DEFAULT_STOP_TIMEOUT_S, HostReason, TaskState, Vm, VmStatus, WantPower};
use holm_model::volume::Volume;
use holm_model::{Message, NodeId, OperationId, State, Timestamp, VmId, codes};

pub use self::attempts::ATTEMPTS_MAX;
use self::attempts::Attempts;
pub use self::hindrance::{Blocker, Hindrance, HindranceKind};
pub use self::restart::{companions, keeps_data};
use crate::decide::hypothetical_state::{change, complete_migrations, migrate};
use crate::decide::migration::{fixed_node, outlook};
use crate::decide::{other_copy, queue};
use crate::rules::policy::Policy;

/// The state of a drain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    /// All migrations have finished. Only VMs that the operator's fallback covers are left.
    Done,
    /// The drain continues by itself. Some VMs may block it later.
    Working,
    /// The drain has done all that it can, and these VMs remain.
    Blocked(Vec<Blocker>),
}

/// A VM that the drain has not finished with, or that stays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Departure<'a> {
    pub vm: &'a Vm,
    pub step: Step,
}

/// The next step of a VM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// A migration of the VM is running.
    Migrating {
        operation: OperationId,
    },
    /// The VM migrates after those before it. `to` has capacity for it now.
    Migrates {
        to: NodeId,
        is_live: bool,
    },
    /// The VM cannot migrate, and [loses no data](keeps_data) by a restart on `to`.
    Restarts {
        to: NodeId,
    },
    /// The VM is being deleted or moved, or must first finish a job, a start or a stop.
    Waits,
    /// The VM is replicated, and migrates when its other copy is current.
    AwaitsCopy(Message),
    /// The VM does not migrate, and is shut down after the other VMs have left.
    Stops(Hindrance),
    /// The VM does not migrate, and is being shut down.
    Stopping,
    /// The VM does not migrate, and the operator lets it stay.
    Stays(Hindrance),
    Blocked(Hindrance),
}

/// The state of the drain of `node`. None if the node has no drain that migrates all VMs.
pub fn status(state: &State, node: &Node) -> Option<Status> {
    let drain = node.drain.filter(|drain| drain.migration.is_some())?;
    Some(status_of(state, &plan(state, node, drain)))
}

/// Whether the drain has no more work. Without a fallback this needs no plan, which keeps lists of nodes quick.
pub fn is_done(state: &State, node: &Node, drain: Drain) -> bool {
    let mut vms = state.vms_on(node.id);
    let has_no_work = match drain.migration {
        None => vms.all(|vm| !may_run(vm) || is_kept(vm, drain.pinned)),
        Some(options) if options.has_fallback => status_of(state, &plan(state, node, drain)) == Status::Done,
        Some(_) => vms.next().is_none(),
    };
    has_no_work && !takes_part_in_migration(state, node.id)
}

/// Whether every drain moves `vm`.
pub fn always_leaves(vm: &Vm) -> bool {
    vm.spec.availability == Availability::Failover && vm.power.want == WantPower::On
}

/// Whether a drain that moves only failover VMs lets `vm` run.
fn is_kept(vm: &Vm, pinned: DrainPinned) -> bool {
    pinned == DrainPinned::Keep && vm.power.want == WantPower::On && !always_leaves(vm) && !is_leaving(vm)
}

/// The options with which `drain` migrates VMs.
pub fn options(drain: Drain) -> DrainMigration {
    drain.migration.unwrap_or(DrainMigration { allows_cold: true, ..DrainMigration::default() })
}

/// Why the nodes refuse each VM of `plan` that has no destination, after the other VMs have moved.
pub fn refusals(state: &State, plan: &[Departure<'_>]) -> BTreeMap<VmId, Vec<HostReason>> {
    let after = carried_out(state, plan);
    let policy = Policy::of(&after.scheduler);
    let batch = queue::run(&after, &policy, &BTreeSet::new()).batch.for_migrations();
    let stuck = plan.iter().filter(|it| it.step.lacks_destination());
    stuck.map(|it| (it.vm.id, batch.reasons(it.vm).refusals)).collect()
}

/// `state` after the moves of `plan`.
pub(crate) fn carried_out(state: &State, plan: &[Departure<'_>]) -> State {
    let mut after = complete_migrations(state);
    for departure in plan {
        if let Step::Migrates { to, .. } | Step::Restarts { to } = departure.step {
            migrate(&mut after, departure.vm.id, to);
        }
    }
    after
}

impl Step {
    pub(crate) fn lacks_destination(&self) -> bool {
        matches!(self, Self::Blocked(hindrance) if hindrance.kind == HindranceKind::NoDestination)
    }
}

/// The VMs that would block a new drain of `node` that migrates without a fallback. If there are none, the node can be emptied.
/// VMs that are busy now are expected to become free.
pub fn blockers_of_emptying(state: &State, node: &Node) -> Vec<Blocker> {
    let migration = DrainMigration { round: state.revision, ..DrainMigration::default() };
    let (since, stop_timeout_s) = (Timestamp::default(), DEFAULT_STOP_TIMEOUT_S);
    let drain = Drain { since, stop_timeout_s, pinned: DrainPinned::Keep, migration: Some(migration) };
    blockers(state, &plan(state, node, drain))
}

/// The local volumes on `node` that no VM has. A drain does not move them.
pub fn unattached_volumes(state: &State, node: NodeId) -> Vec<&Volume> {
    let attached: BTreeSet<_> = state.vms_on(node).flat_map(Vm::used_volumes).collect();
    let volumes = state.volumes_on(node).map(|(volume, _)| volume);
    volumes.filter(|volume| !attached.contains(&volume.id) && !volume.file.is_deleting).collect()
}

/// The state of the drain that has this plan.
pub fn status_of(state: &State, plan: &[Departure<'_>]) -> Status {
    if plan.iter().any(|of| !matches!(of.step, Step::Stays(_) | Step::Blocked(_))) {
        return Status::Working;
    }
    let blockers = blockers(state, plan);
    if blockers.is_empty() { Status::Done } else { Status::Blocked(blockers) }
}

fn blockers(state: &State, plan: &[Departure<'_>]) -> Vec<Blocker> {
    let blocker = |of: &Departure<'_>| match &of.step {
        Step::Blocked(hindrance) => Some(Blocker::new(state, of.vm, hindrance)),
        _ => None,
    };
    plan.iter().filter_map(blocker).collect()
}

/// The VMs of `node` in the order in which they leave, after those that have been handed over and are still arriving.
pub fn plan<'a>(state: &'a State, node: &Node, drain: Drain) -> Vec<Departure<'a>> {
    let (migration, moves_all) = (options(drain), drain.migration.is_some());
    let mut after = complete_migrations(state);
    restart::complete(state, &mut after);
    let mut planner = Planner {
        state,
        after,
        node,
        pinned: migration.has_fallback.then_some(drain.pinned),
        unmoved: (!moves_all).then_some(drain.pinned),
        migration,
        attempts: Attempts::of(state, node, migration.round),
        restarts: BTreeMap::new(),
    };
    let is_concerned = |vm: &&Vm| moves_all || may_run(vm) || state.migration_of(vm).is_some();
    let mut vms: Vec<&Vm> = state.vms_on(node.id).filter(is_concerned).collect();
    // Running VMs get the free capacity first.
    vms.sort_by_key(|vm| {
        let (priority, order) = (vm.spec.scheduling.priority, vm.spec.policies.start_order);
        (!may_run(vm), Reverse(priority), Reverse(order), vm.created_at, vm.id)
    });
    let arriving = state
        .migrations()
        .into_iter()
        .filter(|(operation, of)| of.from == node.id && operation.is_committing);
    let arriving = arriving.filter_map(|(operation, _)| state.vms.get(&operation.vm()?));
    arriving.chain(vms).map(|vm| Departure { vm, step: planner.step(vm) }).collect()
}

/// The request with which a drain migrates a VM.
pub(crate) fn request(migration: DrainMigration, cold: bool) -> MigrationRequest {
    let usual = MigrationRequest::default();
    let max_pause_ms = migration.max_pause_ms.unwrap_or(usual.max_pause_ms);
    MigrationRequest { cold, max_pause_ms, cause: MigrationCause::Drain, ..usual }
}

struct Planner<'a> {
    state: &'a State,
    /// The state after the migrations that are running or planned so far.
    after: State,
    node: &'a Node,
    migration: DrainMigration,
    /// The fallback for VMs that cannot migrate.
    pinned: Option<DrainPinned>,
    /// The choice for pinned VMs, if the drain moves only failover VMs.
    unmoved: Option<DrainPinned>,
    attempts: Attempts,
    /// The restarts that are planned so far, with their nodes.
    restarts: BTreeMap<VmId, NodeId>,
}

impl Planner<'_> {
    fn step(&mut self, vm: &Vm) -> Step {
        let node = vm.claim.as_ref().and_then(|claim| self.state.nodes.get(&claim.node)).unwrap_or(self.node);
        if let Some((operation, _)) = self.state.migration_of(vm)
            && (node.up || !operation.is_committing)
        {
            return Step::Migrating { operation: operation.id };
        }
        let pinned = || Hindrance::new(HindranceKind::Vm, codes::drain_pinned_vm());
        if node.id == self.node.id && self.unmoved.is_some_and(|choice| is_kept(vm, choice)) {
            return Step::Stays(pinned());
        }
        if !node.up {
            let hindrance = Hindrance::new(HindranceKind::NodeDown, codes::drain_node_down(&node.name));
            return if self.may_stay_while_down(vm) {
                Step::Stays(hindrance)
            } else {
                Step::Blocked(hindrance)
            };
        }
        // A step that has met a problem may never end, and no fallback helps a VM that is already on its way out.
        let is_ending = is_leaving(vm) || vm.task_state == Some(TaskState::PoweringOff);
        if let Some(problem) = problem_of_step(vm).filter(|_| is_ending) {
            return Step::Blocked(Hindrance::new(HindranceKind::StuckStep, problem.clone()));
        }
        let is_stopped_here = vm.recovery.stopped_for == Some(self.node.id);
        if is_stopped_here && may_run(vm) {
            return Step::Stopping;
        }
        // The migration would start the VM on its destination, which makes it the cold migration of a running VM.
        if is_stopped_here && self.pinned.is_some() && !self.migration.allows_cold {
            return Step::Stays(Hindrance::new(HindranceKind::Vm, codes::drain_stopped_vm()));
        }
        if self.unmoved.is_some() && !always_leaves(vm) && !is_leaving(vm) {
            return if vm.power.want == WantPower::Off { Step::Stopping } else { Step::Stops(pinned()) };
        }
        // Nodes report these facts as soon as their cluster has migrations.
        let must_restart = self.node.migration_facts().is_none() || self.restarts.contains_key(&vm.id);
        if must_restart && let Some(to) = self.restart(vm) {
            return Step::Restarts { to };
        }
        if self.is_busy(vm) {
            return Step::Waits;
        }
        if let Some(reason) = other_copy::awaited(self.state, vm) {
            return Step::AwaitsCopy(reason);
        }
        match self.destination(vm) {
            Ok((to, is_live)) => {
                migrate(&mut self.after, vm.id, to);
                Step::Migrates { to, is_live }
            }
            Err(hindrance) if hindrance.kind == HindranceKind::Cancelled => self.fall_back(vm, hindrance),
            Err(hindrance) => {
                self.restart(vm).map_or_else(|| self.fall_back(vm, hindrance), |to| Step::Restarts { to })
            }
        }
    }

    /// The node on which `vm` can restart. A drain of all VMs stops a guest only if the operator chose that.
    fn restart(&mut self, vm: &Vm) -> Option<NodeId> {
        if self.unmoved.is_none() || is_leaving(vm) {
            return None;
        }
        if !self.restarts.contains_key(&vm.id) {
            self.restarts.extend(restart::plan(self.state, &mut self.after, vm)?);
        }
        self.restarts.get(&vm.id).copied()
    }

    /// A drain that is done stays done when its node is switched off.
    fn may_stay_while_down(&self, vm: &Vm) -> bool {
        let is_covered = self.pinned.is_some_and(|pinned| pinned == DrainPinned::Keep || !may_run(vm));
        is_covered && self.state.migration_of(vm).is_none()
    }

    /// Whether the VM is in a step that ends by itself. A restore does not, because it waits for a client.
    fn is_busy(&self, vm: &Vm) -> bool {
        let has_job = self.state.operation_on(vm).is_some_and(|operation| operation.job().is_some());
        let is_changing = vm.task_state.is_some()
            || self.state.cloning_of(vm).is_some()
            || self.state.snapshots_of(vm).any(|snapshot| snapshot.state != SnapshotState::Ready);
        let is_restoring = self.state.awaited_restore(vm).is_some();
        is_leaving(vm) || has_job || (is_changing && !is_restoring && problem_of_step(vm).is_none())
    }

    fn destination(&self, vm: &Vm) -> Result<(NodeId, bool), Hindrance> {
        if !self.state.supports(Feature::Migrations) {
            return Err(Hindrance::new(HindranceKind::Vm, codes::drain_needs_migrations()));
        }
        let request = request(self.migration, false);
        if let Some(reason) = fixed_node(self.state, vm, &request) {
            return Err(Hindrance::new(HindranceKind::FixedNode, reason));
        }
        // The destination of a failed attempt may be the cause, for example with a full disk.
        let tried = self.attempts.nodes(vm.id);
        let elsewhere = (!tried.is_empty()).then(|| {
            let mut others = self.after.clone();
            change(&mut others, &tried, |node| node.enabled = false);
            outlook(&others, vm, &request)
        });
        let elsewhere = elsewhere.filter(|it| it.destination.is_some());
        let outlook = elsewhere.unwrap_or_else(|| outlook(&self.after, vm, &request));
        let cold = outlook.cold_destination.filter(|_| {
            outlook.is_live && (outlook.destination.is_none() || !self.attempts.has_failed_on_disks(vm.id))
        });
        let hindrance = |kind, reason| Hindrance { kind, reason, can_migrate_cold: cold.is_some() };
        if let Some((kind, reason)) = self.attempts.exhausted(vm.id) {
            return Err(hindrance(kind, reason));
        }
        let allowed_cold = cold.filter(|_| self.migration.allows_cold);
        // The last attempt is a cold one if that is allowed, because a live migration that failed once usually fails again.
        let live = outlook.destination.filter(|_| allowed_cold.is_none() || !self.attempts.is_last(vm.id));
        let chosen = live.map(|to| (to, outlook.is_live)).or(allowed_cold.map(|to| (to, false)));
        chosen.ok_or_else(|| {
            let kind = if outlook.source_refusal.is_some() {
                HindranceKind::Vm
            } else {
                HindranceKind::NoDestination
            };
            hindrance(kind, outlook.failure(self.state).unwrap_or_default())
        })
    }

    fn fall_back(&self, vm: &Vm, hindrance: Hindrance) -> Step {
        match self.pinned {
            None => Step::Blocked(hindrance),
            Some(DrainPinned::Keep) => Step::Stays(hindrance),
            Some(DrainPinned::Stop) if !may_run(vm) => Step::Stays(hindrance),
            // A user who cancels a migration does not expect the guest to be shut down instead.
            Some(DrainPinned::Stop) if hindrance.kind == HindranceKind::Cancelled => Step::Blocked(hindrance),
            Some(DrainPinned::Stop) if vm.power.want == WantPower::Off => Step::Stopping,
            Some(DrainPinned::Stop) => Step::Stops(hindrance),
        }
    }
}

fn is_leaving(vm: &Vm) -> bool {
    vm.status == VmStatus::Deleting || vm.recovery.vacate.is_some()
}

/// The fault that the VM has got since its present step began, for example because the step is overdue.
fn problem_of_step(vm: &Vm) -> Option<&Message> {
    let since = vm.task_state.and(vm.recovery.task_since)?;
    vm.fault.as_ref().filter(|fault| fault.at > since).map(|fault| &fault.message)
}

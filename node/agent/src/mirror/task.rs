//! The task of one VM's copy. It performs the actions of [`decide`](super::decide), and makes no decisions about them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use holm_model::command::{ChangeMirror, Command, MirrorChange, MirrorReport, ReportMirror};
use holm_model::mirror::plan::Step;
use holm_model::mirror::record::AttachmentId;
use holm_model::mirror::{Mirror, MirrorWork};
use holm_model::operation::{self, Progress, Work};
use holm_model::vm::Vm;
use holm_model::{DiskId, Disposal, OperationId, Reply, VmId};
use holm_node_base::app::Shared;
use holm_node_base::app::mirrors::{Gate, Turn};
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_raft::ProgressTracker;
use holm_vmm::drbd::{self, Observed, Resource};
use holm_vmm::hypervisor;
use holm_vmm::storage::Placement;
use holm_wording::Worded;

use super::decide::{Action, Local, View};
use super::memory::Memory;
use super::{gate, layout};
use crate::images::Images;
use crate::volumes;

/// The longest time between two passes.
const IDLE: Duration = Duration::from_secs(5);
/// The time between two passes while an operation or a time limit is running.
const BUSY: Duration = Duration::from_millis(500);

struct Task {
    app: Shared,
    images: Images,
    vm: VmId,
    gate: Arc<Gate>,
    memory: Memory,
    tracker: Option<(OperationId, ProgressTracker)>,
    /// The verification that DRBD has been running without an interruption.
    verifying: Option<OperationId>,
}

/// Works on the copy of `vm` until this node has none and should have none.
pub async fn run(app: Shared, images: Images, vm: VmId, gate: Arc<Gate>) -> VmId {
    let (mut hints, mut lease) = (app.mirrors.drbd.hints(), app.lease.watch());
    let (mut caught_up, mut links) = (app.watch_caught_up(), app.replication_links.watch());
    let mut task = Task { app, images, vm, gate, memory: Memory::new(), tracker: None, verifying: None };
    while let Some(pause) = Box::pin(task.pass()).await {
        task.gate.passes.send_modify(|_| ());
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            () = task.gate.wake.notified() => {}
            Ok(()) = hints.changed() => {}
            Ok(()) = lease.changed() => {}
            Ok(()) = caught_up.changed() => {}
            Ok(()) = links.changed() => {}
        }
    }
    vm
}

impl Task {
    /// Performs at most one action. Returns the pause before the next pass, or None if no work remains.
    async fn pass(&mut self) -> Option<Duration> {
        let turn = self.gate.try_turn();
        let local = gate::local(&self.app, self.vm);
        // The record is read before DRBD is observed (rule 27a).
        let published = self.app.raft.state();
        let state = &published.state;
        let record = state.vms.get(&self.vm);
        let mirror = record.and_then(|it| it.mirror.as_deref()).filter(|it| it.has_member(local.me));
        let observed = match self.app.mirrors.observe(self.vm).await {
            Ok(observed) => observed,
            Err(cause) => {
                tracing::warn!(vm = %self.vm, cause, "cannot observe the DRBD resource of a VM");
                self.memory.fail_to_observe(&cause);
                self.report_problem(local, mirror, None).await;
                return Some(IDLE);
            }
        };
        self.gate.passes.send_if_modified(|disks| {
            *disks = observed.disks.iter().map(|disk| disk.id).collect();
            false
        });
        if mirror.is_none() && observed.home.is_none() && !observed.is_configured {
            return None;
        }
        let local = Local {
            // The holder of the turn may be starting a guest.
            guest: local.guest || turn.is_none(),
            is_link_outdated: observed
                .peer
                .as_ref()
                .is_some_and(|peer| layout::is_outdated(&self.app, state, peer)),
            ..self.memory.observe(local, state, mirror, &observed, Instant::now())
        };
        let view = View { state, id: self.vm, vm: record, observed: &observed, local };
        let action = view.decide();
        let due_at = action.as_ref().and_then(|action| self.memory.due_at(action));
        let wait = due_at.and_then(|at| at.checked_duration_since(Instant::now()));
        let wait =
            if turn.is_none() && action.as_ref().is_some_and(needs_turn) { Some(BUSY / 5) } else { wait };
        if let Some(action) = action.filter(|_| wait.is_none()) {
            self.act(view, action, turn).await;
            return Some(Duration::ZERO);
        }
        let is_busy =
            turn.is_none() || self.memory.is_timing() || mirror.is_some_and(|it| it.operation.is_some());
        drop(turn);
        self.report_problem(local, mirror, Some(&observed)).await;
        self.follow_operation(view, mirror.filter(|it| local.caught_up && it.record.owner == Some(local.me)))
            .await;
        Some(wait.unwrap_or(IDLE).min(if is_busy { BUSY } else { IDLE }))
    }

    async fn act(&mut self, view: View<'_>, action: Action, turn: Option<Turn>) {
        self.memory.begin(&action, Instant::now());
        tracing::info!(vm = %self.vm, ?action, status = ?view.observed.status, "changing the copy of a VM's disks");
        // A proposal can take long, and a guest that starts meanwhile changes the generation or is covered by it.
        let is_proposal = matches!(action, Action::Step(Step::Propose(_)));
        let turn = turn.filter(|_| !is_proposal);
        let result = match &action {
            Action::Step(Step::StopGuest) => self.kill_and_step_down(view).await,
            action => self.perform(view, action).await,
        };
        drop(turn);
        if self.memory.end(&action, &result) {
            tracing::warn!(vm = %self.vm, ?action, cause = result.err(), "could not change the copy of a VM's disks");
        }
    }

    /// A VMM with held I/O outlives its kill. The next step must therefore follow within the same turn (rule 33).
    async fn kill_and_step_down(&mut self, view: View<'_>) -> Result<(), String> {
        self.app.hypervisor.kill(self.vm).await.map_err(|error| chain(&error))?;
        let observed = self.app.mirrors.observe(self.vm).await?;
        let view =
            View { observed: &observed, local: Local { guest: false, leased: false, ..view.local }, ..view };
        match view.decide().filter(|_| observed.status.primary) {
            Some(action) => self.perform(view, &action).await,
            None => Ok(()),
        }
    }

    async fn perform(&mut self, view: View<'_>, action: &Action) -> Result<(), String> {
        let (state, me) = (view.state, view.local.me);
        let member = view.vm.and_then(|vm| Some((vm, vm.mirror.as_deref()?))).ok_or("the VM has no mirror");
        let is_needed = |disk: DiskId| {
            let is_mirrored =
                state.mirror_with(disk).is_some_and(|(vm, it)| vm.id != self.vm && it.has_member(me));
            is_mirrored || volumes::is_stored_or_arriving(state, me, disk)
        };
        match *action {
            Action::Step(Step::Propose(command)) => {
                self.change(member?.1, MirrorChange::Planned(command.change)).await
            }
            Action::Change(ref change) => self.change(member?.1, change.clone()).await,
            Action::Seed => self.seed(view, member?).await,
            Action::Step(Step::Attach) => self.attach(view, member?).await.map(drop),
            Action::Step(Step::Connect { peer, discard }) => {
                let peer = layout::peer(&self.app, state, member?, peer)?;
                self.drbd(move |it| it.connect(&peer, discard)).await
            }
            Action::Step(Step::Disconnect) => self.drbd(Resource::disconnect).await,
            Action::Step(Step::SetFencing(on)) => self.drbd(move |it| it.set_fencing(on)).await,
            Action::Step(Step::Promote) => self.drbd(Resource::promote).await,
            Action::Step(Step::PromoteForMigration) => {
                self.drbd(|it| it.allow_two_primaries(true).and_then(|()| it.promote())).await
            }
            Action::Step(Step::Demote) => self.drbd(Resource::demote).await,
            Action::Step(Step::Resume) => self.drbd(Resource::resume).await,
            Action::Step(Step::StartGuest | Step::StopGuest) => {
                Err("the VM's worker starts and stops its guest".to_owned())
            }
            Action::Step(Step::Delete) => {
                let stored = view.observed.home.iter().flat_map(|home| &home.disks);
                // The trash removes the volumes that have left a copy.
                let kept = stored.filter(|(id, lineage)| {
                    state.has_trash() || is_needed(*id) || state.is_lost(holm_model::Epoch(*lineage))
                });
                let kept: Vec<DiskId> = kept.map(|(id, _)| *id).collect();
                let began = view.observed.home.as_ref().map(|home| home.began);
                let disposal = began.and_then(|began| state.disposal_of_copy(self.vm, me, began));
                self.drbd(move |it| match disposal {
                    Some(disposal) => it.delete(&kept, &disposal),
                    None => it.down(),
                })
                .await
            }
            Action::Detach => self.drbd(Resource::detach).await,
            Action::Down => self.drbd(Resource::down).await,
            Action::Dissolve => {
                let (vm, mirror) = member?;
                let epoch = vm.claim.as_ref().ok_or("the VM has no node")?.epoch;
                let placement = Placement { vm: vm.id, epoch, cluster: self.app.raft.identity().cluster };
                self.settle_files(vm).await?;
                self.drbd(move |it| it.dissolve(placement)).await?;
                self.change(mirror, MirrorChange::Dissolve).await
            }
            Action::ForgetDisk(disk) => {
                let disposal = state.disposal_before_trash().filter(|_| !is_needed(disk));
                self.drbd(move |it| it.forget_disk(disk, &disposal.unwrap_or(Disposal::NOTHING))).await
            }
            Action::GrowBacking(disk, gib) => self.drbd(move |it| it.grow_backing(disk, gib)).await,
            Action::GrowDevice(disk) => self.drbd(move |it| it.grow_device(disk)).await,
            Action::AllowTwoPrimaries(on) => self.drbd(move |it| it.allow_two_primaries(on)).await,
            Action::SetRate(rate) => self.drbd(move |it| it.set_rate(rate)).await,
            Action::SaveBlocks(verification) => {
                self.drbd(Resource::keep_differing_blocks).await?;
                self.report(MirrorReport::SavedBlocks(verification)).await
            }
        }
    }

    async fn seed(&mut self, view: View<'_>, (vm, mirror): (&Vm, &Mirror)) -> Result<(), String> {
        if !view.observed.status.primary {
            self.settle_files(vm).await?;
        }
        if mirror.record.owner == Some(view.local.me) {
            volumes::prepare(&self.app, &self.images, view.state, vm).await.map_err(|error| chain(&error))?;
        }
        let attachment = self.attach(view, (vm, mirror)).await?;
        let disks = self.app.mirrors.observe(vm.id).await?.disks;
        let pristine = disks.iter().filter(|disk| disk.is_pristine).map(|disk| disk.id).collect();
        // The leader has usually placed the second copy meanwhile, which does not affect these files.
        let now = self.app.raft.state().state.vms.get(&vm.id).and_then(|vm| vm.mirror.clone());
        let now = now.filter(|now| (now.began, &now.disks) == (mirror.began, &mirror.disks));
        self.change(now.as_deref().unwrap_or(mirror), MirrorChange::Seeded { attachment, pristine }).await
    }

    /// Checks that the VM's directory has no root disk of an earlier claim, and completes an interrupted replacement.
    async fn settle_files(&self, vm: &Vm) -> Result<(), String> {
        let is_earlier = match self.app.hypervisor.observe(vm.id).await {
            hypervisor::Observation::Absent => false,
            hypervisor::Observation::Known(here) => {
                vm.claim.as_ref().is_none_or(|claim| claim.epoch != here.epoch)
            }
            hypervisor::Observation::Unknown { reason } => return Err(reason),
        };
        if is_earlier {
            return Err("the node still has files from an earlier placement of the VM".to_owned());
        }
        let (storage, vm) = (self.app.hypervisor.storage(), vm.id);
        let settled = holm_vmm::task::spawn_blocking(move || storage.settle(vm)).await;
        settled.map_err(|error| error.to_string())?.map_err(|error| chain(&error))
    }

    async fn attach(&mut self, view: View<'_>, member: (&Vm, &Mirror)) -> Result<AttachmentId, String> {
        let layout = layout::layout(&self.app, &self.images, view.state, member, view.observed).await?;
        let attached = self.drbd(move |it| Ok(it.attach(&layout))).await?;
        if let Err(drbd::Error::AttachRefused { .. }) = attached {
            self.memory.refuse_attach();
        }
        attached.map_err(|error| chain(&error))
    }

    /// Reports the progress of the mirror's operation, and runs a verification. `mirror` is None unless this node owns it.
    async fn follow_operation(&mut self, view: View<'_>, mirror: Option<&Mirror>) {
        let observed = view.observed;
        let operation = mirror.and_then(|mirror| view.state.operations.get(&mirror.operation?));
        let verification = operation.filter(|it| it.work == Work::Mirror(MirrorWork::Verify)).map(|it| it.id);
        let step = if verification.is_some() {
            operation::Step::ComparingCopies
        } else {
            operation::Step::CopyingDisks
        };
        self.tracker = operation.map(|operation| {
            let running = self.tracker.take().filter(|(id, _)| *id == operation.id);
            running.unwrap_or_else(|| {
                (operation.id, self.app.raft.track_progress(operation.id, Progress::at(step)))
            })
        });
        if let Some(((_, tracker), (done_bytes, total))) = self.tracker.as_ref().zip(observed.progress) {
            tracker.update(|shown| *shown = Progress { step, done_bytes, total_bytes: Some(total) });
        }
        // A lost connection also ends a verification, which must then begin again.
        let wanted = verification.filter(|_| observed.status.mirrored());
        self.verifying = self.verifying.filter(|id| wanted == Some(*id));
        let result = match (wanted, self.verifying, observed.is_verifying) {
            (_, None, true) if mirror.is_some() => self.drbd(Resource::stop_verifying).await,
            (Some(id), None, false) => self.drbd(Resource::verify).await.map(|()| self.verifying = Some(id)),
            (Some(operation), Some(_), false) => {
                self.report(MirrorReport::Verified { operation, differing_bytes: observed.out_of_sync_bytes })
                    .await
            }
            _ => Ok(()),
        };
        if let Err(cause) = result {
            tracing::warn!(vm = %self.vm, cause, "a step in the verification of a VM's copies failed");
        }
    }

    async fn report_problem(&self, local: Local, mirror: Option<&Mirror>, observed: Option<&Observed>) {
        let Some(mirror) = mirror.filter(|_| local.caught_up) else { return };
        let problem = self.memory.problem(local.me, mirror, observed);
        if problem.as_ref() != mirror.problems.get(&local.me) {
            // The next pass repeats a report that was lost.
            let _ = self.report(MirrorReport::Problem(problem)).await;
        }
        let obstacle = observed.and_then(|observed| self.memory.obstacle(observed, Instant::now()));
        if obstacle.as_ref() != mirror.obstacles.get(&local.me) {
            let _ = self.report(MirrorReport::Obstacle(obstacle)).await;
        }
    }

    async fn change(&self, mirror: &Mirror, change: MirrorChange) -> Result<(), String> {
        let (node, generation) = (self.app.raft.node_id(), mirror.record.generation);
        self.submit(Command::ChangeMirror(ChangeMirror { vm: self.vm, node, generation, change })).await
    }

    async fn report(&self, report: MirrorReport) -> Result<(), String> {
        self.submit(Command::ReportMirror(ReportMirror {
            vm: self.vm,
            node: self.app.raft.node_id(),
            report,
        }))
        .await
    }

    /// Proposes a command, and waits briefly until this node has applied it, so that the next pass does not repeat it.
    async fn submit(&self, command: Command) -> Result<(), String> {
        match propose(&self.app.raft, command).await {
            Some(Reply::Done(done)) => {
                let mut states = self.app.raft.watch();
                let applied =
                    async { states.wait_for(|now| now.state.revision >= done.revision).await.is_ok() };
                let _ = tokio::time::timeout(BUSY, applied).await;
                Ok(())
            }
            Some(Reply::Rejected(reason)) => Err(reason.worded()),
            _ => Err("the cluster did not respond".to_owned()),
        }
    }

    async fn drbd<T: Send + 'static>(
        &self,
        call: impl FnOnce(&Resource) -> Result<T, drbd::Error> + Send + 'static,
    ) -> Result<T, String> {
        let resource = self.app.mirrors.drbd.resource(self.vm);
        let done = holm_vmm::task::spawn_blocking(move || call(&resource)).await;
        done.map_err(|error| error.to_string())?.map_err(|error| chain(&error))
    }
}

/// Whether `action` must not overlap with the start of a guest or the replacement of files.
fn needs_turn(action: &Action) -> bool {
    matches!(
        action,
        Action::Seed
            | Action::Down
            | Action::Dissolve
            | Action::Step(Step::StopGuest | Step::Attach | Step::Delete)
    )
}

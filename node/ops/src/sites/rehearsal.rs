//! Tries the steps of a plan on a copy of the state, with the code of the real requests.
//!
//! Some steps end only when a node has done its part. The rehearsal does that part on the copy, so the later steps meet the state
//! that they will really meet, and every refusal counts.

use std::collections::BTreeMap;
use std::sync::Arc;

use holm_api::Code;
use holm_model::command::{CreateImage, ReleaseCause, Released, ReportHardware};
use holm_model::disk_snapshot::SNAPSHOTS_MAX;
use holm_model::limits::CATALOG_MAX;
use holm_model::vm::{Vm, VmStatus, WantPower};
use holm_model::{Command, Reason, State, VmId, codes};
use holm_node_base::app::Shared;
use holm_site_file::{Site, Step, VmStep, Work};
use parking_lot::Mutex;

use super::missing_images::StandIns;
use super::order::Order;
use super::step;
use crate::{Basis, Failure, Intent, Project, Rehearsal, Result, images, perform};

struct Trial<'a> {
    app: &'a Shared,
    before: &'a State,
    copy: Rehearsal,
    intent: Intent,
    stand_ins: StandIns<'a>,
}

/// Returns the state after the steps, and the first refusal of each record.
pub async fn rehearse(
    app: &Shared,
    state: &State,
    order: &Order,
    project: &Project,
    site: &Site,
    steps: &[Step],
    expects_imports: bool,
) -> Result<(State, BTreeMap<String, Failure>)> {
    let copy: Rehearsal = Arc::new(Mutex::new(state.clone()));
    let mut intent = order.intent(project);
    intent.rehearsal = Some(copy.clone());
    let trial =
        Trial { app, before: state, copy, intent, stand_ins: StandIns::new(order, site, expects_imports) };
    let freeing: Vec<VmId> = state
        .vms
        .values()
        .filter(|vm| vm.project == project.name() && step::is_freeing(vm))
        .map(|vm| vm.id)
        .collect();
    for vm in freeing {
        trial.confirm(vm).await?;
    }
    let mut refusals = BTreeMap::new();
    for step in steps {
        if let Err(failure) = Box::pin(trial.try_step(step)).await {
            refusals.entry(step.record.clone()).or_insert(failure);
        }
        // No step waits, so a large file would keep other tasks from this thread.
        tokio::task::yield_now().await;
    }
    Ok((trial.state(), refusals))
}

impl Trial<'_> {
    fn state(&self) -> State {
        self.copy.lock().clone()
    }

    async fn write(&self, command: Command) -> Result<()> {
        perform(&self.app.raft, &self.intent, Basis::Local, move |_| Ok(command.clone())).await.map(drop)
    }

    async fn make(&self, step: &Step) -> Result<()> {
        let state = Box::new(self.state());
        Box::pin(step::make(self.app, &self.intent, &state, step)).await.map(drop)
    }

    fn edit(&self, vm: VmId, change: impl FnOnce(&mut Vm)) {
        if let Some(vm) = self.copy.lock().vms.get_mut(&vm) {
            change(vm);
        }
    }

    async fn try_step(&self, step: &Step) -> Result<()> {
        if let Work::ImportImage(image) = &step.work
            && let Some(create) = self.stand_ins.of(self.app, image)?
        {
            return self.add_image(create).await;
        }
        let project = self.intent.project.name();
        let vm = self.copy.lock().find_vm(project, step.name()).cloned();
        let (Work::Vm(work), Some(vm)) = (&step.work, vm) else { return self.make(step).await };
        let is_stopped_first = matches!(work, VmStep::Readdress(_));
        let refusal = self.make(step).await.err();
        match refusal {
            None => {}
            Some(failure) if failure.code == Code::WrongState && (is_stopped_first || step::is_busy(&vm)) => {
                self.make_when_idle(step, &vm, is_stopped_first).await?
            }
            Some(failure) => return Err(failure),
        }
        match work {
            VmStep::Delete | VmStep::DetachVolume(_) | VmStep::DetachInterface(_) => {
                self.confirm(vm.id).await
            }
            // Only the VM's node can measure the space for the snapshot that precedes the update.
            VmStep::UpdateImage(_) if vm.snapshots.ids.len() >= SNAPSHOTS_MAX => {
                Err(Reason::Limit { message: codes::too_many_snapshots(&vm.name, &SNAPSHOTS_MAX) }.into())
            }
            VmStep::UpdateImage(name) => {
                let image = images::find_for_vm(&self.state(), project, "image", name)?.id;
                self.edit(vm.id, |it| it.spec.image = image);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// The real step waits for the end of the VM's present change, which must not hide another refusal.
    async fn make_when_idle(&self, step: &Step, vm: &Vm, is_off: bool) -> Result<()> {
        self.edit(vm.id, |it| {
            (it.operation, it.task_state) = (None, None);
            if it.claim.is_some() && matches!(it.status, VmStatus::Build | VmStatus::Migrating) {
                it.status = VmStatus::Active;
            }
            if is_off {
                it.power.want = WantPower::Off;
            }
        });
        let made = self.make(step).await;
        self.edit(vm.id, |it| {
            if it.status != VmStatus::Deleting {
                (it.operation, it.task_state) = (vm.operation, vm.task_state);
                (it.status, it.power.want) = (vm.status, vm.power.want);
            }
        });
        made
    }

    async fn confirm(&self, vm: VmId) -> Result<()> {
        let report = confirmation(&self.copy.lock(), vm);
        match report {
            Some(report) => self.write(report).await,
            None => Ok(()),
        }
    }

    /// The command compares its name with that of every image. The plan has already found the name unused, so the other images are
    /// set aside, unless they matter for the limit.
    async fn add_image(&self, create: CreateImage) -> Result<()> {
        let (id, mut all) = (create.id, self.copy.lock().images.clone());
        if all.len() + self.before.queued_images.len() < CATALOG_MAX / 2 {
            self.copy.lock().images = Default::default();
        }
        let written = self.write(Command::CreateImage(create)).await;
        let mut copy = self.copy.lock();
        if let Some(image) = copy.images.get(&id) {
            all.insert(id, image.clone());
        }
        copy.images = all;
        written
    }
}

/// The report with which a VM's node will end its deletion or the change of its hardware. A node that is down sends none.
fn confirmation(state: &State, id: VmId) -> Option<Command> {
    let vm = state.vms.get(&id)?;
    let claim = vm.claim.as_ref().filter(|claim| state.nodes.get(&claim.node).is_some_and(|node| node.up))?;
    let (node, epoch) = (claim.node, claim.epoch);
    Some(if vm.status == VmStatus::Deleting {
        Command::Released(Released { node, vm: id, epoch, cause: ReleaseCause::Deleted })
    } else {
        let (run, revision) = (vm.power.run, vm.hardware_revision());
        Command::ReportHardware(ReportHardware {
            node,
            vm: id,
            epoch,
            run,
            revision,
            obstacle: None,
            has: None,
        })
    })
}

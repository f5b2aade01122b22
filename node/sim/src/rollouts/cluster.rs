//! A real state with one simulated node. The node finishes its work at once, and a disk is only the identity of its content.

use std::collections::{BTreeMap, BTreeSet};

use holm_model::command::*;
use holm_model::image::ImageKind;
use holm_model::node_files::FoundDisk;
use holm_model::operation::{Job, JobResult};
use holm_model::site::Site;
use holm_model::trash::{Stage, TrashItem};
use holm_model::vm::{ObservedState, Vm, VmStatus, WantPower};
use holm_model::{ImageId, Reply, State, Timestamp, TrashId, VmId, begin_generation, project};
use holm_node_ops::Result;
use holm_sched::Facts;
use holm_sched::controllers::controller::Controller;
use holm_sched::controllers::{self, ClusterShutdown};
use uuid::Uuid;

use super::file::{LOCAL, NAMES, Name, SITE, Spec, number};
use crate::cells::cell::{BOOT, NODE, SimCluster};

/// The revision at which a disk was made from its image.
pub type Content = u64;
pub type Guests = BTreeMap<Name, Guest>;

/// A VM as its user sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Guest {
    pub id: VmId,
    pub spec: Spec,
    pub content: Content,
    /// Whether it runs, or is off only for a shutdown of the cluster.
    pub is_on: bool,
}

#[derive(Clone)]
pub struct Cluster {
    pub model: SimCluster,
    pub now: u64,
    actor: &'static str,
    disks: BTreeMap<VmId, Content>,
    trash: BTreeMap<TrashId, Content>,
}

impl Cluster {
    pub fn new(id: u128, now: u64, version: u32) -> Self {
        let mut model = SimCluster::at_version(id, now, version);
        for number in 0..=LOCAL {
            let image = CreateImage {
                id: ImageId(Uuid::from_u64_pair(1, number)),
                name: format!("v{number}"),
                kind: ImageKind::Kernel,
                size_bytes: 1,
                sha256: format!("{number:064}"),
                holder: NODE,
                properties: BTreeMap::new(),
                disk: None,
            };
            model.done(now, Command::CreateImage(image));
        }
        Self { model, now, actor: "top", disks: BTreeMap::new(), trash: BTreeMap::new() }
    }

    pub fn state(&self) -> &State {
        &self.model.state
    }

    pub fn site(&self) -> Option<&Site> {
        self.state().fleet.site(project::DEFAULT, SITE)
    }

    pub fn is_shut_down(&self) -> bool {
        self.state().holding_shutdown().is_some()
    }

    pub fn has_in_trash(&self, content: Content) -> bool {
        self.trash.values().any(|it| *it == content)
    }

    pub fn guests(&self) -> Guests {
        let state = self.state();
        let guest = |name| {
            let vm = state.find_vm(project::DEFAULT, name)?;
            let spec = Spec {
                image: number(&state.images[&vm.spec.image].name),
                cmdline: number(vm.spec.cmdline.as_deref().unwrap_or_default()),
                description: number(&vm.metadata.description),
                is_protected: vm.metadata.protected,
            };
            let is_on = vm.power.want == WantPower::On || state.starts_again(vm);
            Some((name, Guest { id: vm.id, spec, content: self.disks[&vm.id], is_on }))
        };
        NAMES.into_iter().filter_map(guest).collect()
    }

    pub fn write(&mut self, command: Command) -> Result<()> {
        assert!(command.needs_version() <= self.state().version(), "{command:?}");
        self.now += 1;
        let actor = Actor { name: self.actor.to_owned(), project: project::DEFAULT.to_owned() };
        let proposal = Proposal { key: None, seen: self.state().revision, actor, command };
        match self.model.propose(self.now, proposal) {
            Reply::Rejected(reason) => Err(reason.into()),
            _ => Ok(()),
        }
    }

    /// Makes the writes of `work` in the name of a user of the cell.
    pub fn locally<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let actor = std::mem::replace(&mut self.actor, "user");
        let result = work(self);
        self.actor = actor;
        result
    }

    /// Writes a command, and lets the controllers and the node finish its work.
    pub fn perform(&mut self, command: Command) -> Result<()> {
        self.write(command).map(|()| self.settle())
    }

    /// Returns the disks that were deleted.
    pub fn expire_trash(&mut self) -> Vec<Content> {
        let (state, now) = (self.state(), Timestamp(self.now));
        let expired =
            Vec::from_iter(state.trash.values().filter(|it| state.has_expired(it, now)).map(|it| it.id));
        let mut contents = Vec::from_iter(expired.iter().filter_map(|id| self.trash.get(id).copied()));
        if !expired.is_empty() {
            self.report(Command::ReportTrash(ReportTrash { node: NODE, expired, ..ReportTrash::default() }));
            self.tend_trash();
        }
        contents.retain(|it| !self.has_in_trash(*it));
        contents
    }

    /// Begins a new generation in a copy that was kept as a backup.
    pub fn recover(&mut self, now: u64) {
        self.now = now;
        begin_generation(&mut self.model.state, Timestamp(now), &"a backup".into(), false, &BTreeSet::new());
        self.report_vms(Vec::new());
        self.settle();
    }

    fn settle(&mut self) {
        let facts =
            Facts { now: Timestamp(self.now), silent_ms: BTreeMap::from([(NODE, 0)]), ..Facts::default() };
        for _ in 0..20 {
            let state = self.state().clone();
            for controller in [&controllers::Placement as &dyn Controller, &ClusterShutdown] {
                controller.decide(self.state(), &facts).into_iter().for_each(|it| self.report(it));
            }
            self.state().vms.clone().values().for_each(|vm| self.tend_vm(vm));
            self.tend_trash();
            if self.state().revision == state.revision {
                return;
            }
        }
        panic!("the node does not finish its work: {:?}", self.state().vms);
    }

    fn report(&mut self, command: Command) {
        self.write(command).expect("the report is made from the present state");
    }

    fn report_vms(&mut self, reports: Vec<VmReport>) {
        let sequence = self.state().revision.0;
        self.report(Command::ReportVms(ReportVms { node: NODE, boot_id: BOOT, sequence, reports }));
    }

    fn tend_vm(&mut self, vm: &Vm) {
        let Some(epoch) = vm.claim.as_ref().map(|claim| claim.epoch) else { return };
        let (state, blank) = (self.state(), self.state().revision.0);
        let job = state.operation_on(vm).filter(|it| state.is_at_work(it) && !vm.is_powering_off()).cloned();
        if vm.status == VmStatus::Deleting {
            let item = TrashItem::id_of_placement(vm.id, NODE, epoch);
            self.trash.extend(self.disks.remove(&vm.id).map(|content| (item, content)));
            self.report(Command::Released(Released {
                node: NODE,
                vm: vm.id,
                epoch,
                cause: ReleaseCause::Deleted,
            }));
        } else if let Some(job) = job {
            let content =
                if let Some(Job::RestoreTrash(it)) = job.job() { self.trash[&it.item] } else { blank };
            let (operation, milestone) = (job.id, Milestone::Commit);
            self.report(Command::AdvanceOperation(AdvanceOperation {
                operation,
                node: NODE,
                milestone,
                losses: Vec::new(),
            }));
            self.trash.extend(self.disks.insert(vm.id, content).map(|old| (TrashId(operation.0), old)));
            self.report(Command::FinishJob(FinishJob { operation, node: NODE, result: JobResult::Done }));
        } else if vm.task_state.is_some() {
            self.disks.entry(vm.id).or_insert(blank);
            let state =
                if vm.power.want == WantPower::On { ObservedState::Running } else { ObservedState::Stopped };
            self.report_vms(vec![VmReport {
                vm: vm.id,
                epoch,
                run: vm.power.run,
                state,
                armed_for: None,
                note: None,
            }]);
        }
    }

    fn tend_trash(&mut self) {
        let mut report = ReportTrash { node: NODE, ..ReportTrash::default() };
        for item in self.model.state.trash.values() {
            match item.stage {
                Stage::Pending if self.trash.contains_key(&item.id) => {
                    let disks =
                        item.disks.iter().map(|it| FoundDisk { id: it.id, size_gib: it.size_gib }).collect();
                    report.found.push(TrashContent { id: item.id, disks, snapshots: Vec::new() });
                }
                Stage::Pending | Stage::Deleting => {
                    self.trash.remove(&item.id);
                    report.gone.push(item.id);
                }
                Stage::Stored | Stage::Restoring => {}
            }
        }
        if !report.found.is_empty() || !report.gone.is_empty() {
            self.report(Command::ReportTrash(report));
        }
    }
}

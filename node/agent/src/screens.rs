//! Reports whether each run has a screen, and makes its CD drives match the VM's record.
//!
//! This is separate from a VM's worker, so that the transfer of an ISO delays no stop, start or failover. A VM is examined when
//! its [`Basis`] changes, and repeatedly only while its drives or its report are unsettled.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use holm_model::command::ReportScreen;
use holm_model::image::Image;
use holm_model::limits::clip;
use holm_model::screen::{self, CdResult, Drive, ScreenDevices, ScreenRecord, ScreenRun};
use holm_model::version::Feature;
use holm_model::vm::{Observed, Vm, VmStatus};
use holm_model::{Command, Epoch, ImageId, Reply, Revision, State, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose;
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::{Cd, Observation, ScreenStatus};
use tokio_util::sync::CancellationToken;

use super::images::Images;
use super::plan::alive;

const RETRY: Duration = Duration::from_secs(5);
const LOST_DRIVES: &str = "the guest has lost its CD drives, and gets the CD only after a reboot";

/// Runs until cancelled.
pub async fn run(app: Shared, images: Images, stop: CancellationToken) {
    let mut states =
        app.raft.watch_part(|before, now| before.vms.ptr_eq(&now.vms) && before.version() == now.version());
    let mut caught_up = app.watch_caught_up();
    let mut settled: BTreeMap<VmId, Basis> = BTreeMap::new();
    let (mut busy, mut tasks) = (BTreeSet::new(), FuturesUnordered::new());
    loop {
        let published = app.raft.state();
        let state = &published.state;
        settled.retain(|vm, basis| state.vms.get(vm).is_some_and(|vm| Basis::of(&app, state, vm) == *basis));
        // This includes VMs without the setting, which a recovery of the cluster may have lost.
        for vm in state.vms_on(app.raft.node_id()) {
            if !settled.contains_key(&vm.id) && goal(&app, state, vm).is_some() && busy.insert(vm.id) {
                tasks.push(Drives { app: &app, images: &images, fetch_failures: [None, None] }.settle(vm.id));
            }
        }
        drop(published);
        tokio::select! {
            () = stop.cancelled() => return,
            changed = states.changed() => if changed.is_err() { return },
            Ok(()) = caught_up.changed() => {}
            Some((vm, basis)) = tasks.next() => {
                busy.remove(&vm);
                settled.extend(basis.map(|basis| (vm, basis)));
            }
        }
    }
}

/// The run and the changes of CDs that this node must confirm.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Goal {
    epoch: Epoch,
    run: u64,
    cd_changes: [Revision; 2],
}

/// The parts of a record on which an examination depends. Other changes, such as tags, must not cost a read of the VM's files.
#[derive(PartialEq)]
struct Basis {
    goal: Option<Goal>,
    has_screen: bool,
    isos: [Option<ImageId>; 2],
    reported: Option<Box<ScreenRecord>>,
    /// A guest that resets can lose or regain its drives.
    observed: Option<Observed>,
}

impl Basis {
    fn of(app: &App, state: &State, vm: &Vm) -> Self {
        Self {
            goal: goal(app, state, vm),
            has_screen: vm.spec.has_screen,
            isos: [vm.iso, vm.second_iso],
            reported: vm.screen.clone(),
            observed: vm.observed.clone(),
        }
    }
}

/// None unless the guest runs here. An outdated replica would undo later changes of CDs.
fn goal(app: &App, state: &State, vm: &Vm) -> Option<Goal> {
    let epoch = vm.claim.as_ref().filter(|claim| claim.node == app.raft.node_id())?.epoch;
    let runs = screen::has_run(vm)
        && matches!(vm.status, VmStatus::Active | VmStatus::Paused)
        && (vm.task_state.is_none() || vm.is_powering_off());
    let goal = Goal { epoch, run: vm.power.run, cd_changes: Drive::ALL.map(|drive| vm.cd_change(drive)) };
    (runs && app.caught_up() && state.supports(Feature::Screen)).then_some(goal)
}

/// The work on one VM's goal.
struct Drives<'a> {
    app: &'a App,
    images: &'a Images,
    fetch_failures: [Option<String>; 2],
}

impl Drives<'_> {
    /// Returns the basis of the record that is settled, or none if the goal has changed first.
    async fn settle(mut self, id: VmId) -> (VmId, Option<Basis>) {
        let app = self.app;
        let goal_in = |state: &State| goal(app, state, state.vms.get(&id)?);
        let (mut states, mut published) = (app.raft.watch(), app.raft.state());
        let Some(wanted) = goal_in(&published.state) else { return (id, None) };
        while goal_in(&published.state) == Some(wanted) {
            let (state, vm) = (&published.state, &published.state.vms[&id]);
            let found = self.examine(state, vm, wanted).await;
            if found.as_ref().is_some_and(is_settled) {
                return (id, Some(Basis::of(app, state, vm)));
            }
            let superseded =
                async { states.wait_for(|now| goal_in(&now.state) != Some(wanted)).await.is_ok() };
            tokio::select! {
                true = superseded => {}
                () = self.prepare_retry(state, vm, found.as_ref()) => {}
            }
            published = app.raft.state();
        }
        (id, None)
    }

    /// Changes the drives and reports the result. None if the run cannot be observed, or the report was not accepted.
    async fn examine(&self, state: &State, vm: &Vm, Goal { epoch, run, .. }: Goal) -> Option<ScreenDevices> {
        let status = self.app.hypervisor.screen_status(vm.id).await.ok()?;
        if status.is_none() && !vm.spec.has_screen && screen::devices(vm) == Some(&ScreenDevices::Off) {
            return Some(ScreenDevices::Off);
        }
        // A run that has ended has no status either.
        let Observation::Known(here) = self.app.hypervisor.observe(vm.id).await else { return None };
        if (here.epoch, here.run) != (epoch, run) || !alive(&here.state) {
            return None;
        }
        let devices = match status {
            None => ScreenDevices::Off,
            Some(ScreenStatus { missing: Some(reason), .. }) => {
                ScreenDevices::Missing { reason: clip(&reason) }
            }
            Some(ScreenStatus { cds: [first, second], has_lost_usb, .. }) => {
                let first = self.change(state, vm, Drive::First, first, has_lost_usb).await;
                ScreenDevices::Present {
                    drives: [first, self.change(state, vm, Drive::Second, second, has_lost_usb).await],
                }
            }
        };
        if screen::devices(vm) == Some(&devices) {
            return Some(devices);
        }
        let report = ReportScreen { vm: vm.id, found: ScreenRun { epoch, run, devices: devices.clone() } };
        let reply = Box::pin(propose(&self.app.raft, Command::ReportScreen(report))).await;
        matches!(reply, Some(Reply::Done(_))).then_some(devices)
    }

    /// A drive stays empty until its image is here. It has no result before the first attempt to fetch that has ended.
    async fn change(
        &self,
        state: &State,
        vm: &Vm,
        drive: Drive,
        has: Option<Cd>,
        is_lost: bool,
    ) -> Option<CdResult> {
        let (change, file) =
            (vm.cd_change(drive), image_in(state, vm, drive).and_then(|it| self.images.stored(it)));
        let lacks_image = vm.cd(drive).is_some() && file.is_none();
        // A CD that the guest has ejected returns only if a user inserts it again.
        let is_new = change != Revision::default() && screen::cd_result(vm, drive) != Some(Ok(()));
        if has.filter(|cd| !(cd.is_ejected_by_guest && is_new && file.is_some())).map(|cd| cd.path) != file
            && let Err(error) = self.app.hypervisor.set_cd(vm.id, drive.index(), file).await
        {
            return Some(CdResult { change, failure: Some(clip(&chain(&error))) });
        }
        let failure = if lacks_image { Some(self.fetch_failures[drive.index()].clone()?) } else { None };
        let is_unseen = is_lost && is_new && vm.cd(drive).is_some();
        Some(CdResult { change, failure: failure.or_else(|| is_unseen.then(|| LOST_DRIVES.to_owned())) })
    }

    /// Fetches the image of a drive that waits for one. Otherwise it pauses, and repeats the failed transfers.
    async fn prepare_retry(&mut self, state: &State, vm: &Vm, found: Option<&ScreenDevices>) {
        let waits = |drive: &Drive| matches!(found, Some(ScreenDevices::Present { drives }) if drives[drive.index()].is_none());
        if let Some(drive) = Drive::ALL.into_iter().find(waits) {
            return self.fetch(state, vm, drive).await;
        }
        tokio::time::sleep(RETRY).await;
        for drive in Drive::ALL {
            if self.fetch_failures[drive.index()].is_some() {
                self.fetch(state, vm, drive).await;
            }
        }
    }

    async fn fetch(&mut self, state: &State, vm: &Vm, drive: Drive) {
        self.fetch_failures[drive.index()] = match image_in(state, vm, drive) {
            Some(image) => {
                self.images.ensure(image, |_| async {}).await.err().map(|error| clip(&chain(&error)))
            }
            None => Some("its image no longer exists".to_owned()),
        };
    }
}

fn image_in<'a>(state: &'a State, vm: &Vm, drive: Drive) -> Option<&'a Image> {
    state.images.get(&vm.cd(drive)?)
}

fn is_settled(devices: &ScreenDevices) -> bool {
    let ScreenDevices::Present { drives } = devices else { return true };
    drives.iter().all(|result| result.as_ref().is_some_and(|it| it.failure.is_none()))
}

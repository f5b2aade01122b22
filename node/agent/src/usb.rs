//! Finds the host's USB devices, gives each run the list of those that it should have, and collects both for the node's report.
//!
//! The shims attach the devices by themselves, so a replug does not depend on this task.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use futures::future::join_all;
use holm_model::limits::clip;
use holm_model::node::HypervisorKind;
use holm_model::usb::{
    self, Attachment, Controller, PLUGGED_DEVICES_MAX, PluggedDevice, Refusal, UsbReport, UsbRun,
};
use holm_model::vm::{Vm, VmStatus};
use holm_model::{Epoch, NodeId, State, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::{Error, Observation};
use holm_vmm::usb::{SYSFS, Uevents, WantedDevice};
use tokio::io::unix::AsyncFd;
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::plan::alive;

/// No event reports that the host has mounted a disk, or that a shim has lost a device.
const PERIOD: Duration = Duration::from_secs(10);
const QUICK_PERIOD: Duration = Duration::from_secs(1);
/// How long after a change of the host's devices the shims are asked often.
const QUICK_TIME: Duration = Duration::from_secs(5);
/// The least time between two rounds, however often VMs change.
const REST: Duration = Duration::from_millis(100);

/// Runs until cancelled. `report` stays empty until the first complete round.
pub async fn run(
    app: Shared,
    sysfs: PathBuf,
    report: watch::Sender<Option<UsbReport>>,
    stop: CancellationToken,
) {
    // A device that hangs delays only the list.
    let (found, plugged) = watch::channel(None);
    tokio::select! {
        () = stop.cancelled() => {}
        () = list_devices(&sysfs, &found) => {}
        () = follow_runs(&app, plugged, &report) => {}
    }
}

/// The devices that `vm` should have on `node`.
pub fn wanted(state: &State, vm: &Vm, node: NodeId) -> Vec<WantedDevice> {
    let node = state.nodes.get(&node).map_or("", |node| &node.name);
    usb::devices_of(state, vm)
        .map(|it| WantedDevice { name: it.name.clone(), selector: it.selector.on(node) })
        .collect()
}

fn watch_uevents() -> std::io::Result<AsyncFd<Uevents>> {
    let socket = Uevents::listen()?;
    // SAFETY: The value owns its descriptor, and never replaces it.
    Ok(unsafe { AsyncFd::register(socket) }?)
}

async fn list_devices(sysfs: &Path, found: &watch::Sender<Option<Vec<PluggedDevice>>>) {
    let is_real = sysfs == Path::new(SYSFS);
    let mut uevents = is_real.then(|| watch_uevents().ok()).flatten();
    loop {
        let root = sysfs.to_owned();
        let listed = holm_vmm::task::spawn_blocking(move || holm_vmm::usb::list(&root)).await;
        let devices = listed.map_err(std::io::Error::from).flatten().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot list the USB devices");
            Vec::new()
        });
        let devices =
            Some(Vec::from_iter(devices.into_iter().map(|it| it.plugged).take(PLUGGED_DEVICES_MAX)));
        found.send_if_modified(|known| std::mem::replace(known, devices.clone()) != devices);
        let replug = async {
            while let Some(Ok(mut ready)) =
                futures::future::OptionFuture::from(uevents.as_mut().map(|it| it.readable())).await
            {
                ready.clear_ready();
                if ready.get_inner().take() {
                    return sleep(QUICK_PERIOD).await;
                }
            }
            std::future::pending().await
        };
        let _ = tokio::time::timeout(if is_real { PERIOD } else { QUICK_PERIOD }, replug).await;
    }
}

async fn follow_runs(
    app: &App,
    mut plugged: watch::Receiver<Option<Vec<PluggedDevice>>>,
    report: &watch::Sender<Option<UsbReport>>,
) {
    let mut states = app
        .raft
        .watch_part(|before, now| before.vms.ptr_eq(&now.vms) && before.usb_devices.ptr_eq(&now.usb_devices));
    let mut caught_up = app.watch_caught_up();
    let (mut plain_runs, mut quick_until) = (BTreeSet::new(), Instant::now());
    loop {
        let mut period = None;
        // An outdated replica would undo later assignments.
        if app.caught_up() {
            let (published, devices) = (app.raft.state(), plugged.borrow().clone());
            let runs =
                examine_all(app, &published.state, devices.as_deref().unwrap_or_default(), &mut plain_runs)
                    .await;
            let is_unsettled = |run: &UsbRun| {
                run.controller == Controller::Held
                    || run.devices.values().any(|it| *it == Attachment::Pending)
            };
            let is_quick = Instant::now() < quick_until || runs.values().any(is_unsettled);
            period = (!runs.is_empty()).then_some(if is_quick { QUICK_PERIOD } else { PERIOD });
            let new = devices.map(|devices| UsbReport { plugged: without_claims_of(&runs, devices), runs });
            report.send_if_modified(|known| std::mem::replace(known, new.clone()) != new);
        }
        sleep(REST).await;
        tokio::select! {
            changed = states.changed() => if changed.is_err() { return },
            Ok(()) = caught_up.changed() => {}
            Ok(()) = plugged.changed() => quick_until = Instant::now() + QUICK_TIME,
            () = sleep(period.unwrap_or_default()), if period.is_some() => {}
        }
    }
}

/// A device that a VM has looks as if a program of the host used it.
fn without_claims_of(runs: &BTreeMap<VmId, UsbRun>, mut devices: Vec<PluggedDevice>) -> Vec<PluggedDevice> {
    for device in &mut devices {
        let attached = Attachment::Attached { port: device.port.clone() };
        let is_in_vm = runs.values().flat_map(|run| run.devices.values()).any(|it| *it == attached);
        device.refusal.take_if(|refusal| *refusal == Refusal::OpenInProgram && is_in_vm);
    }
    devices
}

/// `plain_runs` remembers the runs that have no controller, so that ordinary VMs are examined only once.
async fn examine_all(
    app: &App,
    state: &State,
    plugged: &[PluggedDevice],
    plain_runs: &mut BTreeSet<(VmId, Epoch, u64)>,
) -> BTreeMap<VmId, UsbRun> {
    let known = std::mem::take(plain_runs);
    let running = state.vms_on(app.raft.node_id()).filter_map(|vm| {
        let runs =
            vm.is_on() && matches!(vm.status, VmStatus::Active | VmStatus::Paused) && vm.task_state.is_none();
        let claim = vm.claim.as_ref().filter(|claim| runs && claim.node == app.raft.node_id())?;
        Some((vm, (vm.id, claim.epoch, vm.power.run)))
    });
    let (plain, others): (Vec<_>, Vec<_>) =
        running.partition(|(vm, key)| vm.spec.usb.is_empty() && !vm.spec.has_screen && known.contains(key));
    plain_runs.extend(plain.into_iter().map(|(_, key)| key));
    let found =
        join_all(others.iter().map(|(vm, (_, epoch, _))| examine(app, state, vm, *epoch, plugged))).await;
    let mut runs = BTreeMap::new();
    for ((vm, key), found) in others.into_iter().zip(found) {
        let failed = |error: Error| {
            let failed = Attachment::Failed { cause: clip(&chain(&error)) };
            Some((
                Controller::Unknown,
                vm.spec.usb.iter().map(|name| (name.clone(), failed.clone())).collect(),
            ))
        };
        match found.unwrap_or_else(failed) {
            Some((controller, devices)) => {
                drop(runs.insert(vm.id, UsbRun { epoch: key.1, run: key.2, controller, devices }))
            }
            None => drop(plain_runs.insert(key)),
        }
    }
    runs
}

/// None if the run neither has nor needs a controller.
async fn examine(
    app: &App,
    state: &State,
    vm: &Vm,
    epoch: Epoch,
    plugged: &[PluggedDevice],
) -> Result<Option<(Controller, BTreeMap<String, Attachment>)>, Error> {
    let wanted = wanted(state, vm, app.raft.node_id());
    let all =
        |attachment: Attachment| wanted.iter().map(|it| (it.name.clone(), attachment.clone())).collect();
    let status = match app.hypervisor.usb_status(vm.id).await? {
        None if wanted.is_empty() => return Ok(None),
        Some(status) if status.wants(&wanted) => status,
        Some(status) if status.controller != Controller::Unknown => {
            app.hypervisor.set_usb(vm.id, wanted.clone()).await?;
            app.hypervisor.usb_status(vm.id).await?.ok_or(Error::NotHere)?
        }
        // A run that has just ended has no status either.
        _ => {
            let is_alive = matches!(app.hypervisor.observe(vm.id).await,
                Observation::Known(here) if (here.epoch, here.run) == (epoch, vm.power.run) && alive(&here.state));
            return Ok(Some((
                Controller::Unknown,
                all(if is_alive { Attachment::NeedsRestart } else { Attachment::Pending }),
            )));
        }
    };
    let node = state.nodes.get(&app.raft.node_id()).and_then(|node| node.report.as_ref());
    let is_simulated = node.is_some_and(|report| report.hypervisor.kind == HypervisorKind::Simulated);
    let shown = |(device, attachment): (WantedDevice, Attachment)| {
        let attachment = if is_simulated { simulate(&device, plugged) } else { attachment };
        (device.name, attachment)
    };
    Ok(Some((status.controller, status.devices.into_iter().map(shown).collect())))
}

fn simulate(device: &WantedDevice, plugged: &[PluggedDevice]) -> Attachment {
    match device.selector.choose(plugged) {
        Ok(found) => {
            found.refusal.map_or(Attachment::Attached { port: found.port.clone() }, Attachment::Refused)
        }
        Err(attachment) => attachment,
    }
}

//! Runs the readiness checks of this node's VMs. `holm_model::readiness` decides what their results mean.

mod shared_volumes;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use holm_model::readiness::{Attempt, Tracker, active_check, has_passed};
use holm_model::vm::Vm;
use holm_model::{Command, State, VmId};
use holm_node_base::app::{App, Shared};
use holm_node_base::consensus::propose::propose;
use holm_node_ops::vms::readiness::attempt;
use holm_raft::cadence;
use tokio_util::sync::CancellationToken;

use self::shared_volumes::VolumeProbe;

const SCAN_PERIOD: Duration = Duration::from_secs(1);
/// The pause between two attempts, unless a limit of the check is shorter.
const PAUSE_S: u32 = 5;

/// Runs until cancelled. Each VM has its own loop, so that a hung guest delays no other check.
pub async fn run(app: Shared, stop: CancellationToken) {
    let work = async {
        let (mut watched, mut loops) = (BTreeSet::new(), FuturesUnordered::new());
        loop {
            tokio::select! {
                Some(vm) = loops.next() => { watched.remove(&vm); }
                () = cadence::tick(SCAN_PERIOD) => {}
            }
            for vm in app.raft.state().state.vms_on(app.raft.node_id()) {
                if is_checked_here(&app, vm) && watched.insert(vm.id) {
                    loops.push(watch(&app, vm.id));
                }
            }
        }
    };
    stop.run_until_cancelled(work).await;
}

fn is_checked_here(app: &App, vm: &Vm) -> bool {
    vm.spec.readiness.is_some()
        && app.caught_up()
        && vm.claim.as_ref().is_some_and(|it| it.node == app.raft.node_id())
}

async fn watch(app: &App, id: VmId) -> VmId {
    let (mut tracker, mut volumes, began) = (Tracker::default(), VolumeProbe::default(), Instant::now());
    loop {
        let published = app.raft.state();
        let state = &published.state;
        let Some(vm) = state.vms.get(&id).filter(|vm| is_checked_here(app, vm)) else { return id };
        if let Some((boot, result)) = examine(app, state, vm, &mut volumes).await {
            let steady_ms = began.elapsed().as_millis() as u64;
            if let Some(report) = tracker.decide(state, vm, &boot, result, app.raft.now_in(state), steady_ms)
            {
                propose(&app.raft, Command::ReportReadiness(report)).await;
            }
        } else {
            tracker.interrupt();
        }
        let limits = vm.spec.readiness.iter().map(|it| it.limit_s(false).min(it.limit_s(true)));
        let pause = Duration::from_secs(limits.fold(PAUSE_S, u32::min).into());
        tokio::time::sleep(pause).await;
    }
}

/// The guest's boot and the result. None if no attempt is due, or the guest was paused or has reset meanwhile.
async fn examine(app: &App, state: &State, vm: &Vm, volumes: &mut VolumeProbe) -> Option<(String, Attempt)> {
    let check = active_check(state, vm)?;
    let boot =
        app.hypervisor.guest_boot(vm.id).await.filter(|boot| check.permanent || !has_passed(vm, boot))?;
    let result = match attempt(app, vm.id, check).await {
        Attempt::Failed(cause) => match storage_fault(app, vm).await.or(volumes.fault(state, vm).await) {
            Some(fault) => Attempt::Obstructed(format!("{cause}, and {fault}")),
            None => Attempt::Failed(cause),
        },
        result => result,
    };
    (app.hypervisor.guest_boot(vm.id).await? == boot).then_some((boot, result))
}

/// The faults that the cluster state does not show.
async fn storage_fault(app: &App, vm: &Vm) -> Option<String> {
    if !vm.keeps_disks() {
        return app.storage_problem();
    }
    match app.mirrors.observe(vm.id).await {
        Ok(drbd) if drbd.status.held || !drbd.status.has_data() => Some("DRBD holds its I/O".to_owned()),
        Ok(_) => app.storage_problem(),
        Err(error) => Some(format!("the state of its disks is unknown: {error}")),
    }
}

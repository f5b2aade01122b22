//! The destination's side of a migration: stores the disks, and holds the paused guest in a receiver.
//!
//! The source decides about the migration, so an error here is only sent to it and logged.

use std::sync::Arc;
use std::time::Duration;

use holm_model::image::ImageKind;
use holm_model::vm::Vm;
use holm_model::{Epoch, VmId, hypervisor_versions, limits};
use holm_node_base::app::networks::Interfaces;
use holm_node_base::app::transfers::{Channel, IncomingLink};
use holm_node_base::app::{App, Shared};
use holm_node_base::diagnostics::error_chain::chain;
use holm_vmm::hypervisor::{Observation, StartSpec};
use holm_vmm::lease::Lease;
use holm_vmm::storage::Placement;
use holm_vmm::transfer;
use holm_wording::Worded;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::greeting::{self, Request, Response};
use super::reservation::{self, until_observed};
use crate::mirror::gate::{self, Use};
use crate::plan::needs_lease;
use crate::start_spec::{self, Boots};

/// The time limit of each wait in the preparation.
pub(super) const PREPARATION_LIMIT: Duration = Duration::from_secs(30);

/// Serves the connections of other nodes until cancelled.
pub async fn run(app: Shared, stop: CancellationToken) {
    let mut tasks = JoinSet::new();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            Some(link) = app.transfers.accept() => drop(tasks.spawn(serve(app.clone(), link))),
            Some(ended) = tasks.join_next() => if let Err(error) = ended {
                tracing::error!(%error, "the transfer of a VM panicked");
            },
        }
    }
}

async fn serve(app: Shared, incoming: IncomingLink) {
    let IncomingLink { vm, epoch, channel, .. } = incoming;
    let work = async {
        if let Err(error) = receive(&app, incoming).await {
            tracing::warn!(%vm, %epoch, channel = channel.as_str(), error, "could not receive a migrating VM");
        }
    };
    reservation::during(&app, vm, epoch, Box::pin(work)).await;
}

async fn receive(
    app: &App,
    IncomingLink { vm, epoch, channel, mut link }: IncomingLink,
) -> Result<(), String> {
    let request = tokio::time::timeout(PREPARATION_LIMIT, greeting::receive(&mut link)).await;
    let request = request.map_err(|_| "the source sent no request")?.map_err(|error| chain(&error))?;
    let prepared = prepare(app, vm, epoch, channel, request).await;
    let prepared = match prepared {
        Ok(Some(spec)) => {
            gate::enter(app, vm, Use::Receive, PREPARATION_LIMIT).await.map(|turn| Some((spec, turn)))
        }
        other => other.map(|_| None),
    };
    let response: Response = prepared.as_ref().map(drop).map_err(|cause| limits::clip(cause));
    greeting::send(&mut link, &response).await.map_err(|error| chain(&error))?;
    match prepared? {
        Some((spec, _turn)) => app.hypervisor.receive(spec, link).await.map_err(|error| chain(&error)),
        None => {
            let placement = Placement { vm, epoch, cluster: app.raft.identity().cluster };
            let received =
                transfer::receive(&app.hypervisor.storage(), placement, link, Arc::default()).await;
            received.map_err(|error| chain(&error))
        }
    }
}

/// Waits until this node can receive. Returns the specification of the receiver, if `channel` needs one.
async fn prepare(
    app: &App,
    vm: VmId,
    epoch: Epoch,
    channel: Channel,
    request: Request,
) -> Result<Option<StartSpec>, String> {
    let mut caught_up = app.watch_caught_up();
    let caught_up =
        tokio::time::timeout(PREPARATION_LIMIT, async { caught_up.wait_for(|it| *it).await.is_ok() });
    if caught_up.await != Ok(true) {
        return Err("the node has not caught up with the cluster since its daemon started".to_owned());
    }
    app.storage.until_examined().await;
    app.storage_problem().map_or(Ok(()), Err)?;
    // The VM's worker removes an earlier epoch.
    let is_free = |observed: &Observation| match observed {
        Observation::Absent => true,
        Observation::Known(here) => here.epoch == epoch && !here.released,
        Observation::Unknown { .. } => false,
    };
    if !until_observed(app, vm, PREPARATION_LIMIT, is_free).await {
        return Err(
            "the node still has files from an earlier placement of the VM, which `holm orphan list` may show"
                .to_owned(),
        );
    }
    match channel {
        Channel::Disks => {
            until_volumes_have_left(app, vm).await?;
            // A clean-up that began before this reservation may be deleting one of the volumes.
            drop(app.transfers.lock_volume_files().await);
            Ok(None)
        }
        Channel::Guest => receiver(app, vm, epoch, request).await.map(Some),
    }
}

/// Waits until the trash has taken the files that earlier migrations have left of the volumes of `vm`.
async fn until_volumes_have_left(app: &App, vm: VmId) -> Result<(), String> {
    let (mut states, me) = (app.raft.watch(), app.raft.node_id());
    let have_left = states.wait_for(|now| {
        let mut volumes = now.state.vms.get(&vm).into_iter().flat_map(|vm| &vm.spec.volumes);
        !volumes.any(|volume| crate::volumes::is_leaving(&now.state, me, (*volume).into()))
    });
    let waited = tokio::time::timeout(PREPARATION_LIMIT, async { have_left.await.is_ok() }).await;
    waited
        .map(drop)
        .map_err(|_| "the node has not removed an earlier copy of one of the VM's volumes yet".to_owned())
}

/// The specification of the VM's present run on this node.
async fn receiver(app: &App, vm: VmId, epoch: Epoch, request: Request) -> Result<StartSpec, String> {
    if app.held() {
        return Err("its host is shutting down".to_owned());
    }
    let published = app.raft.state();
    let state = &published.state;
    let (record, reserved) = reservation::find(state, vm, epoch).ok_or("the reservation has ended")?;
    // A leader and a source of 0.7.0 do not know this fault.
    if let Some(fault) = hypervisor_versions::live_obstacle(state, record) {
        return Err(format!("{}. Use --cold", fault.worded()));
    }
    let record = Vm { claim: Some(reserved.clone()), ..record.clone() };
    let Interfaces { nics, .. } =
        app.networks.ensure(state.ports_of(vm), vm, request.has_multi_queue_nics).await?;
    let lease = match needs_lease(&record) {
        true => Some(lease(app).await.ok_or("the node has no lease, which a failover VM needs")?),
        false => None,
    };
    // The disk and the kernel come from the source, so this node needs no image.
    let image = state.images.get(&record.spec.image).ok_or("the VM's image no longer exists")?;
    let storage = app.hypervisor.storage();
    let source =
        if image.kind == ImageKind::Kernel { storage.kernel_path(vm) } else { storage.root_path(vm) };
    let own = start_spec::boot(image, source, record.spec.kernel.map(|_| storage.kernel_path(vm)));
    let initramfs = record.spec.initramfs.map(|_| storage.initramfs_path(vm));
    start_spec::build(
        app,
        state,
        &record,
        epoch,
        Boots { own, rescue: None, isos: [None, None], initramfs },
        nics,
        lease,
    )
    .map_err(|error| chain(&error))
}

/// This node's lease. The receiver is bound to it, and the plan checks rule 11 before the guest resumes.
async fn lease(app: &App) -> Option<Lease> {
    let mut changes = app.lease.watch();
    let granted = async {
        loop {
            match app.lease.status(app.raft.state().log_index).id() {
                Some(id) => return Some(app.lease.of(id)),
                None => changes.changed().await.ok()?,
            }
        }
    };
    tokio::time::timeout(PREPARATION_LIMIT, granted).await.ok()?
}

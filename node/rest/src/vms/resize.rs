//! `POST /v1/vms/{vm}/resize`, and the pending changes of hardware as REST shows them.

use axum::Extension;
use axum::extract::State;
use axum::http::StatusCode;
use holm_api::{PendingHardware, ResizeVm, Vm};
use holm_macros::documented;
use holm_model::port::Port;
use holm_model::vm::{self, Hardware, Obstacle};
use holm_model::{State as Model, VolumeId};
use holm_node_base::app::Shared;
use holm_node_base::listen::Origin;
use holm_node_ops::waits::Setting;
use holm_node_ops::{self as ops, Result};
use holm_node_server::{Answer, Change, MatchHeader, Named, Route, WriteHeaders, route};
use holm_wording::Worded;

use crate::record::changed;

pub fn routes() -> Vec<Route> {
    vec![route!(resize, Operator, Project, OwnCells, Resize => "Resize {VM}", Vm(Reconfigured))]
}

/// Change the vCPUs, the memory or the root disk of a VM.
///
/// The change is complete when the VM no longer has the field `pending`. If `pending.needs_restart` is true, reboot the VM
/// to complete it. A disk cannot shrink.
#[documented(post, path = "/v1/vms/{vm}/resize", tag = "vms",
    params(("vm" = String, Path, description = "Name or id"), WriteHeaders, MatchHeader),
    request_body = ResizeVm,
    responses((status = 202, body = Vm)))]
async fn resize(
    State(app): State<Shared>,
    Extension(origin): Extension<Origin>,
    name: Named,
    change: Change<ResizeVm>,
) -> Result<Answer<Vm>> {
    let Change { body, intent } = change;
    let admitted = ops::vms::resize::resize(&app, &intent, &name, &body, origin == Origin::Top).await?;
    let mut answer = changed::<Vm>(&app, &intent, StatusCode::ACCEPTED, &admitted.accepted)?;
    answer.body.warnings = admitted.warnings;
    let flavor = body.flavor.as_ref().map(|_| &answer.body.flavor);
    let size = Setting::Size {
        vcpus: body.vcpus.or(flavor.map(|it| it.vcpus)),
        memory_mib: body.memory_mib.or(flavor.map(|it| it.memory_mib)),
    };
    Ok(answer.setting(Some(size)))
}

/// The changes of hardware that the node of `vm` has not completed.
pub fn pending(state: &Model, vm: &vm::Vm) -> Option<PendingHardware> {
    let pending = vm.pending.as_deref()?;
    let name =
        |id: VolumeId| state.volumes.get(&id).map_or_else(|| id.to_string(), |volume| volume.name.clone());
    let (has, obstacle) = (&pending.has, pending.obstacle.as_ref());
    let wanted = state.wanted_hardware(vm);
    let mut changes = changes(has, &wanted, &name);
    changes.extend(interface_changes(state, vm, has, &wanted));
    Some(PendingHardware {
        changes,
        needs_restart: obstacle.is_some_and(Obstacle::needs_restart),
        obstacle: obstacle.map(|obstacle| obstacle.code().to_owned()),
        reason: obstacle.map(|obstacle| obstacle.message().worded()),
        current_vcpus: has.vcpus,
        current_memory_mib: has.memory_mib,
        current_disk_gib: has.disk_gib,
        current_volumes: has.volumes.iter().map(|volume| name(volume.id)).collect(),
    })
}

fn changes(has: &Hardware, wanted: &Hardware, name: &dyn Fn(VolumeId) -> String) -> Vec<String> {
    let mut changes = Vec::new();
    if has.vcpus != wanted.vcpus {
        changes.push(format!("vCPUs from {} to {}", has.vcpus, wanted.vcpus));
    }
    if has.memory_mib != wanted.memory_mib {
        changes.push(format!("memory from {} to {}", memory(has.memory_mib), memory(wanted.memory_mib)));
    }
    if has.disk_gib < wanted.disk_gib {
        changes.push(format!("root disk from {} GiB to {} GiB", has.disk_gib, wanted.disk_gib));
    }
    for volume in &wanted.volumes {
        let (name, gib) = (name(volume.id), volume.size_gib);
        match has.volumes.iter().find(|attached| attached.id == volume.id) {
            None => changes.push(format!("attach volume {name}")),
            Some(attached) if attached.size_gib < gib => {
                changes.push(format!("volume {name} from {} GiB to {gib} GiB", attached.size_gib));
            }
            Some(_) => {}
        }
    }
    let detached = has.volumes.iter().filter(|volume| !wanted.has_volume(volume.id));
    changes.extend(detached.map(|volume| format!("detach volume {}", name(volume.id))));
    changes
}

/// The port of a detached interface no longer exists, so only its MAC address is known.
fn interface_changes(state: &Model, vm: &vm::Vm, has: &Hardware, wanted: &Hardware) -> Vec<String> {
    let is_missing =
        |port: &&Port| wanted.interfaces.contains(&port.mac) && !has.interfaces.contains(&port.mac);
    let networks =
        state.ports_of(vm.id).iter().filter(is_missing).filter_map(|port| state.networks.get(&port.network));
    let attached = networks.map(|network| format!("attach interface on network {}", network.name));
    let detached = has.interfaces.iter().filter(|mac| !wanted.interfaces.contains(mac));
    attached.chain(detached.map(|mac| format!("detach interface {mac}"))).collect()
}

fn memory(mib: u64) -> String {
    if mib.is_multiple_of(1024) { format!("{} GiB", mib / 1024) } else { format!("{mib} MiB") }
}

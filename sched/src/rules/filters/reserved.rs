//! A host reserved for a VM that has long waited takes VMs behind it in the queue only if the room that it needs stays
//! free. The filter is not part of the policy's list: `reserve_after_s` there switches it off.

use holm_model::codes;
use holm_model::device_request;
use holm_model::feasible::{self, Refusal};
use holm_model::vm::Vm;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::queue_order::rank;
use crate::rules::request::Request;
use crate::rules::reservation::Reservation;

/// The host is reserved for no VM ahead in the queue, or has room beside that VM.
#[derive(Clone, Copy, Debug)]
pub struct Reserved;

impl Filter for Reserved {
    fn name(&self) -> &'static str {
        "Reserved"
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        match host.reservation() {
            Some(reservation) if !has_room_beside(reservation, host, request) => {
                Err(refusal(reservation, host, request))
            }
            _ => Ok(()),
        }
    }

    fn fix(&self, _request: &Request<'_>, _host: &Host<'_>) -> String {
        "wait, or create the VM with a higher `--priority N`. To disable reservations, run \
         `holm scheduler set --reserve-after-s 0`"
            .to_owned()
    }

    #[inline]
    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        host.reservation().is_none_or(|reservation| has_room_beside(reservation, host, request))
    }

    fn passes_under_any_load(&self, _request: &Request<'_>, host: &Host<'_>) -> bool {
        host.reservation().is_none()
    }
}

/// Whether `host` has room for `request` beside the reservation.
fn has_room_beside(reservation: &Reservation<'_>, host: &Host<'_>, request: &Request<'_>) -> bool {
    !reservation.in_force
        || rank(request.vm) <= rank(reservation.holder)
        || !reservation.is_being_emptied
            && feasible::has_capacity(host.node, &reservation.needed, &request.claim, &request.vm.spec)
            && leaves_parts(reservation, host, request.vm).is_ok()
}

/// Whether the holder still finds its parts once the VMs that were here before have gone and `vm` has taken its own:
/// which parts those are depends on what is free now.
fn leaves_parts(reservation: &Reservation<'_>, host: &Host<'_>, vm: &Vm) -> Result<(), Refusal> {
    let Some(room) = reservation.parts.as_ref().filter(|_| device_request::asks(&vm.spec)) else {
        return Ok(());
    };
    // If `vm` finds no parts, another filter refuses it.
    let Ok(taken) = feasible::devices_for(host.node, host.parts(), vm) else { return Ok(()) };
    let mut room = room.clone();
    room.take(&taken, host.node.offer());
    let left = feasible::devices_for(host.node, &room, reservation.holder);
    left.map(|_| ()).map_err(|(_, refusal)| refusal)
}

fn refusal(reservation: &Reservation<'_>, host: &Host<'_>, request: &Request<'_>) -> Refusal {
    // The project of the VM reads this, and may know nothing of others.
    let holder = reservation.holder;
    let is_known = holder.project == request.vm.project;
    let name = if is_known { holder.name.clone() } else { holder.id.to_string() };
    if reservation.is_being_emptied {
        return codes::reserved_during_eviction(&name);
    }
    if let Err(short) = leaves_parts(reservation, host, request.vm) {
        return codes::reserved_devices(&name, &short);
    }
    let short = feasible::capacity(host.node, &reservation.needed, &request.claim, &request.vm.spec)
        .err()
        .unwrap_or_default();
    codes::reserved_capacity(&name, &short)
}

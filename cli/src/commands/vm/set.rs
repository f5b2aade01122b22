//! `holm vm set`: changes a VM's networks, tags, description and protection, and how it is kept running.

use holm_api::replication::COPIES;
use holm_api::vm::{Availability, DiskLoss, PatchVm, RestartPolicy, Vm};
use hyper::Method;

use super::networks;
use super::power::seconds;
use crate::args::value::once;
use crate::args::vm_settings::{self as typed, Recovery, Set};
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;
use crate::output::record::replication::{deleted_copies, with_one_copy, with_two_copies};
use crate::output::record::vm::start_order;

pub async fn run(cx: &Context, typed: &Set) -> Result<(), Error> {
    let target = path::of("vms", &typed.vm, "")?;
    let hardware = &typed.hardware;
    let (mut smbios, mut limits) = (None, None);
    if !hardware.smbios.is_empty() || hardware.has_limits() {
        let present: Vm = cx.client.get(&target).await?;
        smbios = (!hardware.smbios.is_empty()).then(|| hardware.changed(present.smbios.unwrap_or_default()));
        limits = hardware.has_limits().then(|| hardware.limits(present.limits.unwrap_or_default()));
    }
    let body = PatchVm {
        add_usb: typed.hardware.usb.clone(),
        remove_usb: typed.remove_usb.clone(),
        smbios,
        limits,
        any_node: typed.any_node,
        screen: typed.screen,
        description: typed.metadata.description.clone(),
        add_tags: typed.metadata.tags.clone(),
        remove_tags: typed.untag.clone(),
        metadata: once(typed.metadata.pairs.clone())?,
        protected: (typed.metadata.protected || typed.unprotect).then_some(typed.metadata.protected),
        ..request(&typed.keep)?
    };
    let mut closed_ports = Vec::new();
    if let Some(changed) = networks::set(cx, typed).await? {
        let losses = changed.losses();
        if body == PatchVm::default() {
            return cx.output.done_with_losses(
                &changed.vm,
                &format!("VM {} changed", changed.vm.full_name()),
                &losses,
            );
        }
        // Report them now, because the second request may fail.
        output::warn(&losses);
        closed_ports = changed.vm.closed_ports;
    }
    let look = format!("holm vm show {}", typed.vm);
    // The response no longer shows the copy that the request deletes.
    let before: Option<Vm> = match body.copies {
        Some(1) => Some(cx.client.get(&target).await?),
        _ => None,
    };
    let vm: Vm = cx.client.write(Method::PATCH, &target, &body, &look).await?;
    let vm = Vm { closed_ports, ..vm };
    output::warn(&vm.warnings);
    advise_restart(&typed.keep, &vm);
    match (before.filter(|before| before.copies > Some(1)), body.copies) {
        (Some(before), _) => {
            cx.output.done_with_losses(&vm, &with_one_copy(&vm), &deleted_copies(&before, &vm))
        }
        (None, Some(COPIES)) => cx.output.done(&vm, &with_two_copies(&vm)),
        (None, _) => cx.output.done(&vm, &sentence(&vm)),
    }
}

/// The typed options as the API takes them; a creation takes the same.
pub fn request(keep: &Recovery) -> Result<PatchVm, Error> {
    Ok(PatchVm {
        availability: keep.availability.map(|availability| match availability {
            typed::Availability::Pinned => Availability::Pinned,
            typed::Availability::Failover => Availability::Failover,
        }),
        copies: keep.copies,
        disk_loss: keep.disk_loss.map(|disk_loss| match disk_loss {
            typed::DiskLoss::Refuse => DiskLoss::Refuse,
            typed::DiskLoss::Recreate => DiskLoss::Recreate,
        }),
        restart_policy: keep.restart_policy.map(|restart| match restart {
            typed::Restart::Always => RestartPolicy::Always,
            typed::Restart::OnFailure => RestartPolicy::OnFailure,
            typed::Restart::Never => RestartPolicy::Never,
        }),
        start_order: keep.start_order,
        start_delay_s: keep.start_delay.map(|time| seconds("--start-delay", time)).transpose()?,
        readiness: keep.readiness.clone(),
        ..PatchVm::default()
    })
}

/// Failover covers only the loss of a node. A user who has typed a policy needs no advice.
fn advise_restart(keep: &Recovery, vm: &Vm) {
    let asks_for_failover =
        keep.availability == Some(typed::Availability::Failover) || keep.copies == Some(COPIES);
    if asks_for_failover && keep.restart_policy.is_none() && vm.restart_policy == RestartPolicy::Never {
        output::warn(&[format!(
            "VM {0} fails over, but stays off after a crash of Cloud Hypervisor. To change that, run `holm vm set {0} --restart on-failure`",
            vm.full_name()
        )]);
    }
}

fn sentence(vm: &Vm) -> String {
    match vm.availability_in_force {
        Some(now) if now != vm.availability => format!(
            "VM {} changed. It stays {} until its node has applied the new availability to the running VM",
            vm.full_name(),
            now.as_str()
        ),
        _ => match start_order(vm) {
            Some(order) => format!("VM {} changed. Its start order is {order}", vm.full_name()),
            None => format!("VM {} changed", vm.full_name()),
        },
    }
}

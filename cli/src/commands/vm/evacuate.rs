//! `holm vm evacuate` and `holm vm reset-state`: remedies for VMs whose node is off, or that are stuck.

use std::time::Instant;

use holm_api::evacuation::{EvacuateVms, EvacuatedVms};
use holm_api::vm::{EvacuateVm, Power};
use holm_api::{Availability, Code, Vm, VmListQuery, VmStatus};
use hyper::Method;

use super::wait::{self, Goal};
use crate::args::delete::IfExists;
use crate::args::vm::{Evacuate, Target};
use crate::client::{Ticket, path};
use crate::commands::Context;
use crate::commands::named::{self, ResolvedName};
use crate::error::Error;
use crate::output::warn;

pub async fn run(cx: &Context, typed: &Evacuate) -> Result<(), Error> {
    let (start, limit) = (Instant::now(), typed.wait.limit());
    let mut accepted: Vec<(Ticket, Vm)> = Vec::new();
    let mut refused: Option<Error> = None;
    // A refusal does not stop the other evacuations: each error is printed, the last one at the end.
    let mut refuse = |error: Error| {
        if let Some(earlier) = refused.replace(error) {
            earlier.print(cx.output.format);
        }
    };
    let body = EvacuateVm { confirm_node_off: typed.confirm_node_off };
    let mut unsent = which(cx, typed).await?;
    if let Some(all) = send_together(cx, typed, &unsent).await? {
        for refusal in all.refused {
            refuse(Error::Failed { detail: refusal.detail, hint: refusal.hint });
        }
        accepted.extend(all.items.into_iter().map(|vm| (Ticket::default(), vm)));
        unsent.clear();
    }
    for ResolvedName { id, name, .. } in unsent {
        let target = path::of("vms", &id, "/evacuate")?;
        match cx.client.begin::<Vm>(Method::POST, &target, &body, &format!("holm vm show {name}")).await {
            Ok((vm, ticket)) => accepted.push((ticket, vm)),
            Err(error) => refuse(error),
        }
    }
    accepted.iter().for_each(|(_, vm)| warn(&vm.warnings));
    for (ticket, vm) in accepted {
        let Some(limit) = limit.filter(|_| vm.status == VmStatus::Build) else {
            let (name, status) = (vm.full_name(), vm.status);
            let is_held = vm.lost_disks.is_some() && vm.power == Power::Off;
            let rest = if is_held { ", and stays off until you restore it or accept the loss" } else { "" };
            cx.output.done(&vm, &format!("VM {name} is evacuated ({status}){rest}"))?;
            continue;
        };
        match wait::follow(cx, (vm, ticket), Goal::Running, limit.saturating_sub(start.elapsed())).await {
            Ok(vm) => {
                let node = vm.node.as_deref().unwrap_or("?");
                cx.output.done(&vm, &format!("VM {} is {} on {node}", vm.full_name(), vm.status))?;
            }
            Err(error) => refuse(error),
        }
    }
    refused.map_or(Ok(()), Err)
}

/// Evacuates the VMs of a node with one request. None for named VMs, which may be in cells, and with an older daemon.
async fn send_together(
    cx: &Context,
    typed: &Evacuate,
    vms: &[ResolvedName],
) -> Result<Option<EvacuatedVms>, Error> {
    if typed.node.is_none() || vms.len() < 2 {
        return Ok(None);
    }
    let vms = vms.iter().map(|vm| vm.id.parse().expect("a listed VM has a UUID")).collect();
    let body = EvacuateVms { vms, confirm_node_off: typed.confirm_node_off };
    match cx
        .client
        .write::<EvacuatedVms>(Method::POST, "/v1/evacuations", &body, "holm vm list --all-projects")
        .await
    {
        Err(Error::Problem(problem)) if problem.code == Code::NoSuchRoute => Ok(None),
        response => response.map(Some),
    }
}

/// The VMs to evacuate.
async fn which(cx: &Context, typed: &Evacuate) -> Result<Vec<ResolvedName>, Error> {
    let Some(node) = &typed.node else {
        let missing = IfExists { if_exists: false };
        return named::all(cx, "vms", &typed.vms, missing, "no VMs were evacuated").await;
    };
    let query = VmListQuery { node: Some(node.clone()), all_projects: true, ..VmListQuery::default() };
    let vms: Vec<Vm> = cx.client.list("/v1/vms", &query).await?;
    let pinned = vms.iter().filter(|vm| vm.availability == Availability::Pinned);
    let found: Vec<_> = pinned
        .map(|vm| ResolvedName {
            name_with_cell: None,
            cell: None,
            incomplete_in: None,
            id: vm.id.to_string(),
            name: vm.name.clone(),
            project: None,
            snapshots: Vec::new(),
        })
        .collect();
    if found.is_empty() {
        let hint = Some(format!("run `holm vm list --node {node}` to see its VMs"));
        return Err(Error::Failed { detail: format!("node {node} has no pinned VMs"), hint });
    }
    Ok(found)
}

pub async fn reset_state(cx: &Context, typed: &Target) -> Result<(), Error> {
    let target = path::of("vms", &typed.vm, "/reset-state")?;
    let look = format!("holm vm show {}", typed.vm);
    let vm: Vm = cx.client.write(Method::POST, &target, &(), &look).await?;
    cx.output
        .done(&vm, &format!("VM {} is {} until its node sends the next report", vm.full_name(), vm.status))
}

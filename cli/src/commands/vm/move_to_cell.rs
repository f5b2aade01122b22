//! `holm vm move`: brings a VM with its disk to another cell.

use std::time::Instant;

use holm_api::{MoveVm, Vm};
use hyper::Method;

use super::wait;
use crate::args::vm::Move;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{self, text};
use crate::work::Work;

pub async fn run(cx: &Context, typed: &Move) -> Result<(), Error> {
    let begin = Instant::now();
    let body = MoveVm { cell: typed.cell.clone() };
    let before: Vm = cx.client.get(&path::of("vms", &typed.vm, "")?).await?;
    // `NAME@CELL` no longer finds the VM once it has moved.
    let (target, look) = (format!("/v1/vms/{}/move", before.id), format!("holm vm show {}", before.id));
    let (vm, ticket) = cx.client.begin::<Vm>(Method::POST, &target, &body, &look).await?;
    let Some(limit) = typed.wait.limit() else {
        let next =
            format!("`{look}` shows the progress, and any address or port that the VM could not keep.");
        return cx
            .output
            .done(&vm, &format!("VM {} is moving to cell {}\n{next}", vm.full_name(), typed.cell));
    };
    let record = path::of("vms", &vm.id.to_string(), "")?;
    wait::of(cx, &vm, ticket, Work::Move(vm.id)).limit(limit).succeed().await?;
    let vm: Vm = cx.client.get(&record).await?;
    output::warn(&vm.warnings);
    output::warn(&changes(&before, &vm));
    let cell = vm.cell.as_deref().unwrap_or(&typed.cell);
    let took = text::short(begin.elapsed());
    cx.output.done(&vm, &format!("VM {} is in cell {cell} after {took}, and is {}", vm.name, vm.status))
}

/// The settings that the VM lost in its move. A top before cluster version 6 does not record them, so the VM's network settings
/// are compared instead.
fn changes(before: &Vm, after: &Vm) -> Vec<String> {
    if !after.move_changes.is_empty() {
        return after.move_changes.clone();
    }
    let mut changes = Vec::new();
    for (old, new) in before.ports.iter().zip(&after.ports) {
        if old.mac != new.mac {
            changes.push(format!("MAC address {} on network `{}` is now {}", old.mac, old.network, new.mac));
        }
        if let Some(ip) = old.ip.as_ref().filter(|_| old.ip != new.ip) {
            let now = new.ip.as_deref().unwrap_or("assigned by the site's DHCP server");
            changes.push(format!("address {ip} on network `{}` is now {now}", old.network));
        }
        let is_closed = |publish: &&String| after.ports.iter().all(|port| !port.publish.contains(publish));
        let closed = old.publish.iter().filter(is_closed);
        changes.extend(closed.map(|publish| format!("published port {publish} is closed")));
    }
    changes
}

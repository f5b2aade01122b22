//! `holm vm resize`: changes the vCPUs, the memory and the root disk of a VM.

use holm_api::{ResizeVm, Vm};
use hyper::Method;

use super::pending;
use crate::args::resize::Resize;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{self, text};

pub async fn run(cx: &Context, typed: &Resize) -> Result<(), Error> {
    let body = ResizeVm {
        flavor: typed.flavor.clone(),
        vcpus: typed.vcpus,
        memory_mib: typed.memory_mib,
        disk_gib: typed.disk_gib,
        restart: typed.restart,
    };
    let (target, look) = (path::of("vms", &typed.vm, "/resize")?, format!("holm vm show {}", typed.vm));
    let (accepted, ticket) = cx.client.begin::<Vm>(Method::POST, &target, &body, &look).await?;
    output::warn(&accepted.warnings);
    let (run, disk_before) =
        (accepted.run, accepted.pending.as_ref().map(|pending| pending.current_disk_gib));
    let vm = pending::wait(cx, accepted, ticket, typed.wait.limit()).await?;
    let was_restarted = typed.restart && vm.run != run;
    let restarted = if was_restarted { " was restarted and" } else { "" };
    let mut sentence = format!("VM {}{restarted} has {}", vm.full_name(), sizes(&vm));
    if disk_before.is_some_and(|gib| gib < vm.flavor.disk_gib) {
        sentence += "\nTo use the new disk space, grow the partition and the file system in the guest. Most cloud images \
                     do this when they boot";
    }
    pending::done(cx, &vm, &sentence)
}

fn sizes(vm: &Vm) -> String {
    let vcpus = text::count(vm.flavor.vcpus as usize, "vCPU");
    let memory = text::amount("MEMORY_MB", vm.flavor.memory_mib);
    match vm.flavor.disk_gib {
        0 => format!("{vcpus} and {memory} of memory"),
        gib => format!("{vcpus}, {memory} of memory and a root disk of {}", text::amount("DISK_GB", gib)),
    }
}

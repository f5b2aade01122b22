//! `holm vm rescue` and `holm vm unrescue`.

use std::time::Duration;

use holm_api::{ImageChoice, Vm};
use hyper::Method;

use super::wait::{self, Goal};
use crate::args::vm_copy::{Unrescue, WithImage};
use crate::client::{Ticket, path};
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::name_among_all;
use crate::output::record::vm::place;
use crate::output::warn;

pub async fn rescue(cx: &Context, typed: &WithImage) -> Result<(), Error> {
    let (target, look) = (path::of("vms", &typed.vm, "/rescue")?, format!("holm vm show {}", typed.vm));
    let body = ImageChoice { image: typed.image.clone() };
    let begun = cx.client.begin(Method::POST, &target, &body, &look).await?;
    Box::pin(finish(cx, begun, "rescue", typed.wait.limit())).await
}

pub async fn unrescue(cx: &Context, typed: &Unrescue) -> Result<(), Error> {
    let (target, look) = (path::of("vms", &typed.vm, "/unrescue")?, format!("holm vm show {}", typed.vm));
    let begun = cx.client.begin(Method::POST, &target, &(), &look).await?;
    Box::pin(finish(cx, begun, "unrescue", typed.wait.limit())).await
}

async fn finish(
    cx: &Context,
    (vm, ticket): (Vm, Ticket),
    verb: &str,
    limit: Option<Duration>,
) -> Result<(), Error> {
    warn(&vm.warnings);
    let Some(limit) = limit else {
        return cx.output.done(&vm, &format!("VM {}: {verb} accepted", vm.full_name()));
    };
    let vm = wait::follow(cx, (vm, ticket), Goal::Running, limit).await?;
    let (name, node) = (name_among_all(&vm.project, &vm.full_name()), place(&vm));
    let sentence = match &vm.rescue {
        Some(image) => format!(
            "VM {name} is running the rescue image {} on {node}. Its root disk is /dev/disk/by-id/virtio-holm-root. When you \
             are done, run `holm vm unrescue {name}`",
            image.name
        ),
        None => format!("VM {name} is {} on {node}, and has booted from its root disk", vm.status),
    };
    cx.output.done(&vm, &sentence)
}

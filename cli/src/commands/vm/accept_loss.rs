//! `holm vm accept-loss`

use holm_api::Vm;
use hyper::Method;

use crate::args::vm::Target;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: &Target) -> Result<(), Error> {
    let target = path::of("vms", &typed.vm, "/accept-loss")?;
    let before: Vm = cx.client.get(&path::of("vms", &typed.vm, "")?).await?;
    let vm: Vm = cx.client.write(Method::POST, &target, &(), &format!("holm vm show {}", typed.vm)).await?;
    let result = if before.lost_disks.is_some() {
        "no longer awaits a restore"
    } else {
        "has no lost data to give up"
    };
    cx.output.done(&vm, &format!("VM {} {result}. No backup was deleted", vm.full_name()))
}

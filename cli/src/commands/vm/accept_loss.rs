//! `holm vm accept-loss`

use holm_api::Vm;
use hyper::Method;

use crate::args::vm::Target;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: &Target) -> Result<(), Error> {
    let target = path::of("vms", &typed.vm, "/accept-loss")?;
    let vm: Vm = cx.client.write(Method::POST, &target, &(), &format!("holm vm show {}", typed.vm)).await?;
    cx.output.done(&vm, &format!("VM {} no longer awaits a restore. No backup was deleted", vm.name))
}

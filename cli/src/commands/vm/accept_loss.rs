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
    let may_start = |vm: &Vm| vm.allowed_actions.iter().any(|action| action == "start");
    let result = if before.lost_disks.is_some() {
        "no longer awaits a restore"
    } else if before.fault.is_some() && vm.revision != before.revision {
        "no longer awaits its missing parts"
    } else {
        "has no lost data to give up"
    };
    let name = vm.full_name();
    let start = match may_start(&vm) && !may_start(&before) {
        true => format!(". To start it, run `holm vm start {}`", typed.vm),
        false => String::new(),
    };
    cx.output.done(&vm, &format!("VM {name} {result}. No backup was deleted{start}"))
}

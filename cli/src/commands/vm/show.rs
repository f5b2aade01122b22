//! `holm vm show`

use holm_api::Vm;
use holm_api::vm::ScreenStatus;

use crate::args::vm::Target;
use crate::client::path;
use crate::commands::{Context, usage};
use crate::error::Error;
use crate::output::record::usage::WithUsage;
use crate::output::record::vm::WithScreen;
use crate::output::warn;

pub async fn run(cx: &Context, typed: &Target) -> Result<(), Error> {
    let vm: Vm = cx.client.get(&path::of("vms", &typed.vm, "")?).await?;
    let (usage, screen_status) =
        tokio::join!(Box::pin(usage::of_vm(cx, &vm)), Box::pin(screen_status(cx, &vm)));
    cx.output.one(&WithUsage { record: WithScreen { vm, screen_status }, usage })
}

/// None if the guest has no screen. A failure becomes a warning, so that the record is still shown.
async fn screen_status(cx: &Context, vm: &Vm) -> Option<ScreenStatus> {
    vm.run_screen.as_ref().filter(|run| vm.node.is_some() && run.present != Some(false))?;
    let target = format!("/v1/vms/{}/screen/status", vm.id);
    let cause = match tokio::time::timeout(usage::TIMEOUT, cx.client.get(&target)).await {
        Ok(Ok(status)) => return Some(status),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the request timed out".to_owned(),
    };
    warn(&[format!("the state of the screen is unknown: {cause}")]);
    None
}

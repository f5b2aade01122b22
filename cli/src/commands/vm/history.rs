//! `holm vm history`

use holm_api::event::VmHistory;

use crate::args::vm::Target;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::event::OfVm;
use crate::output::warn;

pub async fn run(cx: &Context, typed: &Target) -> Result<(), Error> {
    let history: VmHistory = cx.client.get(&path::of("vms", &typed.vm, "/history")?).await?;
    cx.output.list(&history.items.iter().map(OfVm).collect::<Vec<_>>())?;
    warn(&history.gaps);
    Ok(())
}

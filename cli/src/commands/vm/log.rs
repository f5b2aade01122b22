//! `holm vm log`: prints the guest's output, byte for byte.

use holm_api::LogQuery;

use crate::args::Format;
use crate::args::vm::Log;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{note, print_bytes};

pub async fn run(cx: &Context, typed: &Log) -> Result<(), Error> {
    let query = LogQuery { bytes: Some(typed.bytes), follow: typed.follow };
    let target = path::with_query(&path::of("vms", &typed.vm, "/log")?, &query, &[]);
    let mut log = cx.client.open_log(&target).await?;
    let mut is_empty = true;
    loop {
        let next = tokio::select! {
            next = log.next() => next.map_err(|cut| cut.into_error("the log", &typed.vm))?,
            _ = tokio::signal::ctrl_c() => return Ok(()),
        };
        let Some(output) = next else { break };
        is_empty &= output.is_empty();
        print_bytes(&output)?;
    }
    if is_empty && cx.output.format == Format::Table {
        note(&format!("the log of VM {} is empty", typed.vm));
    }
    Ok(())
}

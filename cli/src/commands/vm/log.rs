//! `holm vm log`: prints the guest's output, byte for byte.

use holm_api::LogQuery;
use http_body_util::BodyExt;

use crate::args::Format;
use crate::args::vm::Log;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{note, print_bytes};

pub async fn run(cx: &Context, typed: &Log) -> Result<(), Error> {
    let query = LogQuery { bytes: Some(typed.bytes), follow: typed.follow };
    let target = path::with_query(&path::of("vms", &typed.vm, "/log")?, &query, &[]);
    let mut body = cx.client.open(&target).await?.into_body();
    let mut is_empty = true;
    loop {
        let frame = tokio::select! {
            frame = body.frame() => frame,
            _ = tokio::signal::ctrl_c() => return Ok(()),
        };
        match frame {
            Some(Ok(frame)) => {
                if let Ok(bytes) = frame.into_data() {
                    is_empty &= bytes.is_empty();
                    print_bytes(&bytes)?;
                }
            }
            None => {
                if is_empty && cx.output.format == Format::Table {
                    note(&format!("the log of VM {} is empty", typed.vm));
                }
                return Ok(());
            }
            Some(Err(error)) => {
                return Err(Error::Unreachable {
                    detail: format!("the log broke off: {error}"),
                    hint: Some(format!("the VM's node may be down; see `holm vm show {}`", typed.vm)),
                });
            }
        }
    }
}

//! The action `os-getConsoleOutput`.

use holm_api::Code;
use holm_model::vm::Vm;
use holm_node_base::diagnostics::error_chain::chain;
use holm_node_ops::vms::location::{Place, place};
use holm_node_ops::{Failure, Result};
use holm_vmm::hypervisor;
use holm_vmm::task::may_block;
use serde_json::json;

use crate::call::{Call, Reply, ok};
use crate::fields::Fields;

/// Nova returns as much of a log.
const LOG_BYTES: u64 = 100 * 1024;

pub async fn output(call: &Call, vm: &Vm, mut options: Fields) -> Reply {
    let lines = options.number::<i64>("length")?.and_then(|length| usize::try_from(length).ok());
    options.finish()?;
    let id = vm.id.to_string();
    let log = call.retry(|| read(call, &id)).await?;
    let text = String::from_utf8_lossy(&log);
    ok(json!({"output": lines.map_or(&*text, |lines| last_lines(&text, lines))}))
}

async fn read(call: &Call, vm: &str) -> Result<Vec<u8>> {
    let node = match place(&call.app, &call.project, vm).await? {
        Place::There(node) => node,
        Place::Here(vm) => {
            return match may_block(call.app.hypervisor.log(vm, LOG_BYTES)).await {
                Err(hypervisor::Error::NotHere) => Ok(Vec::new()),
                log => log.map_err(|error| Failure::new(Code::Internal, chain(&error))),
            };
        }
    };
    let response = call.get_from(&node, &format!("/v1/vms/{vm}/log?bytes={LOG_BYTES}")).await?;
    let log = axum::body::to_bytes(response.into_body(), LOG_BYTES as usize).await;
    log.map(Vec::from).map_err(|error| {
        Failure::new(
            Code::NodeUnreachable,
            format!("node `{}` sent only a part of the log: {error}", node.name),
        )
    })
}

fn last_lines(text: &str, count: usize) -> &str {
    let text = text.trim_end_matches(['\r', '\n']);
    match count.checked_sub(1) {
        Some(skipped) => text.rmatch_indices('\n').nth(skipped).map_or(text, |(at, _)| &text[at + 1..]),
        None => "",
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_last_lines_have_no_final_newline() {
        let last = |count| super::last_lines("one\ntwo\nthree\n", count);
        assert_eq!([0, 1, 2, 9].map(last), ["", "three", "two\nthree", "one\ntwo\nthree"]);
    }
}

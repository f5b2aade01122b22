//! `holm snapshot restore`: waits for the operation, and then for the start of a VM that was running.

use std::time::Instant;

use holm_api::vm::Power;
use holm_api::{Operation, RestoreSnapshot, Vm};
use hyper::Method;

use super::target;
use crate::args::snapshot::{Restore, Target};
use crate::client::path;
use crate::commands::Context;
use crate::commands::vm::copy::started;
use crate::error::Error;
use crate::output::record::operation::accepted;
use crate::output::{text, warn};

/// The details of the operation that list volumes, each with the reason why they keep their data.
const UNTOUCHED: [(&str, &str); 4] = [
    ("skipped_volumes", "it is no longer attached to the VM"),
    ("newer_volumes", "it is not in the snapshot"),
    ("shared_volumes", "it is a shared volume"),
    (
        "excluded_volumes",
        "it is left out of backups. To overwrite it, first run `holm volume set VOLUME --backup on`",
    ),
];

pub async fn run(cx: &Context, typed: &Restore) -> Result<(), Error> {
    let start = Instant::now();
    let Target { vm, snapshot } = &typed.target;
    let before: Vm = cx.client.get(&path::of("vms", vm, "")?).await?;
    let (id, name) = (before.id.to_string(), before.full_name());
    let body = RestoreSnapshot { skip_missing_volumes: typed.skip_missing_volumes };
    let look = format!("holm operation list --vm {vm}");
    let begun: Operation =
        cx.client.write(Method::POST, &target(&id, snapshot, "/restore")?, &body, &look).await?;
    warn(&untouched(&begun));
    if before.power == Power::On {
        cx.output.tell(&format!("VM {name} is shut down for the restore, and is started again afterwards"));
    }
    let Some(limit) = typed.wait.limit() else {
        return cx.output.done(&begun, &accepted(&begun));
    };
    let restored =
        format!("VM {name} was restored to snapshot {}", begun.details.get("snapshot").unwrap_or(snapshot));
    let (done, now) = Box::pin(started(cx, &begun, limit, &restored)).await?;
    cx.output
        .done(&done, &format!("{restored}, and is {} after {}", now.status, text::short(start.elapsed())))
}

fn untouched(operation: &Operation) -> Vec<String> {
    let mut warnings = Vec::new();
    for (key, reason) in UNTOUCHED {
        let volumes = operation.details.get(key).into_iter().flat_map(|names| names.split(','));
        warnings.extend(volumes.map(|volume| {
            format!("volume {volume} is not restored, because {}", reason.replace("VOLUME", volume))
        }));
    }
    warnings
}

//! Has the node of the VM read the disks from a repository, and shows its progress.

use std::time::{Duration, Instant};

use holm_api::backups::{FetchBackup, FetchProgress};
use holm_api::{Code, Vm};
use hyper::Method;
use uuid::Uuid;

use super::has_code;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::progress::Progress;

/// The VM's node may restart for this long. It then begins again.
const UNREACHABLE_MAX: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(500);

pub async fn run(
    cx: &Context,
    backup: &str,
    vm: &Vm,
    operation: Option<Uuid>,
    salvage: bool,
) -> Result<(), Error> {
    let operation = operation.ok_or_else(|| {
        Error::failed("the cluster has not recorded the restore. Run `holm cluster upgrade`")
    })?;
    let body = FetchBackup { backup: backup.to_owned(), operation, salvage };
    let (target, look) =
        (path::of("vms", &vm.id.to_string(), "/restore/fetch")?, format!("holm vm show {}", vm.name));
    let follow = async {
        let (progress, mut responded) = (Progress::new(), Instant::now());
        loop {
            match cx.client.write(Method::POST, &target, &body, &look).await {
                Ok(FetchProgress { done: true, .. }) => return Ok(()),
                Ok(FetchProgress { done_bytes, total_bytes, .. }) => {
                    progress.bar("restoring the disk", done_bytes, total_bytes);
                    responded = Instant::now();
                }
                Err(error) if is_passing(&error) && responded.elapsed() < UNREACHABLE_MAX => {
                    tokio::time::sleep(PAUSE).await
                }
                Err(error) => return Err(error),
            }
        }
    };
    tokio::select! {
        followed = follow => followed,
        _ = tokio::signal::ctrl_c() => Err(Error::failed(format!("you interrupted the wait. The node continues to read the disks of VM {}", vm.name))),
    }
}

fn is_passing(error: &Error) -> bool {
    matches!(error, Error::Unreachable { .. } | Error::OutcomeUnknown { .. })
        || has_code(error, Code::NodeUnreachable)
}

//! Tells the cluster that a backup is complete, which only the client knows. Alerts about old backups depend on it.

use std::time::Duration;

use holm_api::{Code, Vm};
use hyper::Method;

use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

/// A pinned VM can be saved without a quorum, and its report must not delay the next VM for long.
const RETRY_LIMIT: Duration = Duration::from_secs(10);

/// Reports the backup of the VM with this `id`. A failure is only a warning, because the backup itself is complete.
pub async fn stored(cx: &Context, id: &str, shown: &str) {
    let client = cx.client.with_endpoints(cx.client.endpoints().to_vec()).with_retry_limit(RETRY_LIMIT);
    let report = async {
        let route = path::of("vms", id, "/backup/stored")?;
        client.write::<Vm>(Method::POST, &route, &(), &format!("holm vm show {shown}")).await
    };
    match report.await {
        Ok(_) => {}
        // A cluster that runs an earlier release, or has not finished its upgrade, has no alerts.
        Err(Error::Problem(problem)) if matches!(problem.code, Code::NoSuchRoute | Code::WrongState) => {}
        Err(error) => output::note(&format!(
            "warning: the cluster did not record the backup of VM {shown}, and may report that it is too old: {error}"
        )),
    }
}

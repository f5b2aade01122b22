//! `holm node accept-storage`

use std::time::Duration;

use holm_api::Node;
use hyper::Method;

use crate::client::path;
use crate::commands::Context;
use crate::commands::wait::Wait;
use crate::error::Error;
use crate::work::Work;

/// How long the node may take to mark its file system and to report that.
const PATIENCE: Duration = Duration::from_secs(30);

pub async fn accept(cx: &Context, name: &str) -> Result<(), Error> {
    let (record, look) = (path::of("nodes", name, "")?, format!("holm node show {name}"));
    let (node, ticket) =
        cx.client.begin::<Node>(Method::POST, &format!("{record}/accept-storage"), &(), &look).await?;
    let mut wait =
        Wait::new(cx, ticket, Work::Storage(&record), &format!("node {name}"), &format!("check `{look}`"))
            .failing_after(PATIENCE);
    wait.succeed().await?;
    let node = wait.record().unwrap_or(node);
    cx.output.done(
        &node,
        &format!("node {name} uses its present storage. `holm check` lists the disks that it lacks"),
    )
}

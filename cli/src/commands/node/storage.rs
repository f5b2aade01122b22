//! `holm node accept-storage`

use std::time::Duration;

use holm_api::Node;
use holm_api::operation::WaitStatus;
use hyper::Method;

use crate::client::path;
use crate::commands::Context;
use crate::commands::wait::{Fallback, Wait};
use crate::error::Error;

/// How long the node may take to mark its file system and to report that.
const PATIENCE: Duration = Duration::from_secs(30);

pub async fn accept(cx: &Context, name: &str) -> Result<(), Error> {
    let (record, look) = (path::of("nodes", name, "")?, format!("holm node show {name}"));
    let (node, ticket) =
        cx.client.begin::<Node>(Method::POST, &format!("{record}/accept-storage"), &(), &look).await?;
    let fallback = Fallback::new(record).described_by(|node: &Node| {
        node.conditions
            .contains_key("StorageUnrecognised")
            .then(|| WaitStatus::running("unknown", "not confirmed"))
    });
    let mut wait = Wait::new(cx, ticket, &format!("node {name}"), &format!("check `{look}`"))
        .fallback(fallback)
        .failing_after(PATIENCE);
    wait.succeed().await?;
    let node = wait.record().unwrap_or(node);
    cx.output.done(
        &node,
        &format!("node {name} uses its present storage. `holm check` lists the disks that it lacks"),
    )
}

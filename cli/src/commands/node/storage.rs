//! `holm node accept-storage`

use std::time::{Duration, Instant};

use holm_api::Node;
use hyper::Method;

use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

/// How long the node may take to mark its file system and to report that.
const PATIENCE: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(200);

pub async fn accept(cx: &Context, name: &str) -> Result<(), Error> {
    let (start, look) = (Instant::now(), format!("holm node show {name}"));
    let mut node: Node =
        cx.client.write(Method::POST, &path::of("nodes", name, "/accept-storage")?, &(), &look).await?;
    while node.conditions.contains_key("StorageUnrecognised") {
        if start.elapsed() >= PATIENCE {
            return Err(Error::failed(format!(
                "node {name} has not confirmed the change yet. Check `{look}`"
            )));
        }
        tokio::time::sleep(POLL).await;
        node = cx.client.get(&path::of("nodes", name, "")?).await?;
    }
    cx.output.done(
        &node,
        &format!("node {name} uses its present storage. `holm check` lists the disks that it lacks"),
    )
}

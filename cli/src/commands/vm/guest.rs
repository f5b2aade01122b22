//! `holm vm guest`

use holm_api::guest::Guest;

use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, vm: &str) -> Result<(), Error> {
    // An agent that does not respond takes longer than a node.
    let guest: Guest = cx.client.for_store().get(&path::of("vms", vm, "/guest")?).await?;
    cx.output.list(&guest.interfaces)
}

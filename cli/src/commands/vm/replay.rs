//! `holm vm replay`

use holm_api::Replay;

use crate::args::vm::Target;
use crate::client::path;
use crate::commands::Context;
use crate::error::Error;

pub async fn run(cx: &Context, typed: &Target) -> Result<(), Error> {
    let replay: Replay = cx.client.get(&path::of("vms", &typed.vm, "/replay")?).await?;
    cx.output.one(&replay)?;
    if replay.same {
        return Ok(());
    }
    let detail = format!("replaying the decision for `{}` gave a different result", typed.vm);
    let hint = "the original decision may have been made by another version of holmd. If the version is the \
                same, run `holm check` to compare the state of the nodes";
    Err(Error::Failed { detail, hint: Some(hint.into()) })
}
